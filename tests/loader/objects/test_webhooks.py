"""A webhook with failurePolicy Fail rejects matching pods while its Service is down."""

import json
from pathlib import Path
from typing import Any

import pytest
import yaml

import gxsim
from gxsim.analysis.questions.drain.drain import drain
from gxsim.commands.failures.lose.lose import build_failure_case
from gxsim.commands.failures.lose.result import LossAnswer
from gxsim.commands.failures.survive.survive import survive
from gxsim.commands.inputs.snapshot.anonymise import anonymise_snapshot
from gxsim.loader.objects.objects import assemble_cluster
from gxsim.model.k8s.snapshot_header import SnapshotHeader
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.graph import WEBHOOK, Vertex, service_vertex
from tests.support import builders
from tests.support.cases.admission import NOT_ITSELF, PODS, configuration
from tests.support.cases.shop import NODES, created, deployment
from tests.support.messages import Like

SHOP = NODES + deployment("gate", [1]) + deployment("web", [0, 1]) + deployment("cart", [1])
REFUSES = Like("...webhook gate.example.com ...rejected")
MESSAGE = (
    'Error creating: Internal error occurred: failed calling webhook "gate.example.com": failed to call webhook: '
    'Post "https://gate.shop.svc:443/check?timeout=10s": no endpoints available for service "gate"'
)


def written(folder: Path, given: dict[str, Any], shop: str = SHOP) -> Path:
    return builders.write_text(folder / "cluster.yaml", shop + builders.yaml_stream(given))


def refused(answer: LossAnswer) -> dict[str, float | None]:
    return {row["workload"]: row["created_s"] for row in answer.refused_by_webhooks.rows()}


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["Validating", "Mutating"])
def test_a_webhook_that_matches_its_own_pods_locks_itself_out(tmp_path: Path, kind: str) -> None:
    answer = gxsim.lose(written(tmp_path, configuration(kind)), "node-1")
    assert refused(answer) == {"shop/cart": None, "shop/gate": None, "shop/web": None}
    assert {row.service: row.none_to_s for row in answer.lost} == {"shop/cart": None, "shop/gate": None}
    assert all(str(row.why) == REFUSES for row in answer.lost)
    assert answer.not_restartable.columns["workload"] == ["shop/gate"]


def test_controllers_try_again_once_the_webhook_is_back(tmp_path: Path) -> None:
    answer = gxsim.lose(written(tmp_path, configuration(objectSelector=NOT_ITSELF)), "node-1")
    back_s = {row.service: row.none_to_s for row in answer.lost}
    assert refused(answer).keys() == {"shop/cart", "shop/web"}
    assert back_s["shop/gate"] <= refused(answer)["shop/cart"] < back_s["shop/cart"] < back_s["shop/gate"] + 60


def test_a_second_pod_of_the_webhook_keeps_it_answering(tmp_path: Path) -> None:
    shop = NODES + deployment("gate", [0, 1]) + deployment("cart", [1])
    assert not refused(gxsim.lose(written(tmp_path, configuration(), shop), "node-1"))


@pytest.mark.slow
def test_a_run_has_the_message_of_the_api_server_and_the_cause(tmp_path: Path) -> None:
    result = gxsim.simulate(build_failure_case(gxsim.lose(written(tmp_path, configuration()), "node-1")))
    causes = {(row["workload"], row["cause"], row["why"]) for row in result.tables["unrecovered"].rows()}
    assert ("shop/cart", "webhook", MESSAGE) in causes


@pytest.mark.slow
def test_survive_names_the_webhook_and_counts_the_pods_that_it_refuses(tmp_path: Path) -> None:
    answer = survive(written(tmp_path, configuration()), sizes=1, score=False)
    lost = {row["lost"]: (row["lost_webhooks"], row["causes"]) for row in answer.matrix.rows()}
    assert lost == {"node-0": ((), ""), "node-1": (("gate.example.com",), "3 webhook"), "node-2": ((), "")}


def test_a_drain_warns_of_a_webhook_that_may_lock_itself_out(tmp_path: Path) -> None:
    (obstacle,) = drain(written(tmp_path, configuration()), ["node-1"]).obstacles.rows()
    assert (obstacle["pod"], obstacle["cause"]) == ("shop/gate-abc-0", "webhook")
    assert obstacle["why"] == Like("...including its own...")


@pytest.mark.slow
def test_pods_that_a_snapshot_shows_refused_are_created_once_the_webhook_answers(tmp_path: Path) -> None:
    objects = list(yaml.safe_load_all(created(NODES + deployment("gate", [0]) + deployment("cart", [1]))))
    failure = {"type": "ReplicaFailure", "status": "True", "reason": "FailedCreate", "message": MESSAGE}
    for obj in objects:
        if obj["metadata"]["name"] == "gate-abc-0":
            obj["status"] = {"phase": "Pending"}
        elif obj["metadata"]["name"] in ("cart", "cart-abc") and obj["kind"] != "Service":
            obj["spec"]["replicas"], obj["status"] = 2, {"replicas": 1, "conditions": [failure]}
    answer = gxsim.lose(written(tmp_path, configuration(), builders.dump_yaml(objects)), "node-2")
    result = gxsim.simulate(build_failure_case(answer))
    assert {row["workload"]: row["answering_end"] for row in result.tables["workloads"].rows()}["shop/cart"] == 2


def test_the_graph_says_that_a_webhook_needs_its_service(tmp_path: Path) -> None:
    answer = gxsim.lose(written(tmp_path, configuration()), "node-2")
    (need,) = get_graph(answer.state, answer.case.model).direct_dependencies(Vertex(WEBHOOK, "", "gate.example.com"))
    assert need.target == service_vertex("shop/gate")


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("given", "refuses"),
    [
        (configuration(), True),
        (configuration(failurePolicy="Ignore"), False),
        (configuration(version="v1beta1"), False),
        (configuration(version="v1beta1", failurePolicy="Fail"), True),
        (configuration(rules=[dict.fromkeys(PODS, ("*",))]), True),
        (configuration(rules=[PODS | {"resources": ["pods/*"]}]), True),
        (configuration(rules=[PODS | {"resources": ["pods/exec"]}]), False),
        (configuration(rules=[PODS | {"operations": ["UPDATE"]}]), False),
        (configuration(rules=[PODS | {"apiGroups": ["apps"]}]), False),
        (configuration(rules=[PODS | {"scope": "Cluster"}]), False),
        (configuration(namespaceSelector={"matchLabels": {"kubernetes.io/metadata.name": "shop"}}), True),
        (configuration(namespaceSelector={"matchLabels": {"team": "a"}}), True),
        (configuration(namespaceSelector={"matchLabels": {"team": "b"}}), False),
        (configuration(objectSelector={"matchLabels": {"app": "web"}}), False),
    ],
)
def test_rules_selectors_and_policy_decide_which_pods_need_a_webhook(given: dict[str, Any], refuses: bool) -> None:
    namespace = {"kind": "Namespace", "metadata": {"name": "shop", "labels": {"team": "a"}}}
    read = assemble_cluster([*yaml.safe_load_all(SHOP), namespace, given])
    assert any(webhook.matches("shop", {"app": "cart"}, read.namespaces) for webhook in read.webhooks) == refuses


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("fields", "reason"),
    [
        ({}, "...decisions..."),
        ({"clientConfig": {"url": "https://gate.example.com"}}, "...URL"),
        ({"matchConditions": [{"expression": "true"}]}, "...matchConditions..."),
        (
            {"namespaceSelector": {"matchLabels": {"team": "a"}}},
            "...Namespace ... shop...label team",
        ),
    ],
)
def test_what_is_assumed_or_not_modelled_is_listed(fields: dict[str, Any], reason: str) -> None:
    read = assemble_cluster([*yaml.safe_load_all(SHOP), configuration(**fields)])
    assert Like(reason) in [note.reason for note in read.notes]


def test_a_configuration_that_cannot_be_read_is_left_out(tmp_path: Path) -> None:
    answer = gxsim.lose(written(tmp_path, configuration(failurePolicy="fail")), "node-1")
    (note,) = (note for note in answer.case.notes if note.category == "left out")
    assert "failurePolicy" in note.reason
    assert not refused(answer)


def test_an_anonymised_snapshot_has_the_same_webhook_without_its_names() -> None:
    rules = [PODS | {"scope": "*"}, PODS | {"apiGroups": ["acme.example"], "resources": ["rockets/status"]}]
    given = configuration(rules=rules, objectSelector=NOT_ITSELF)
    given["webhooks"][0]["clientConfig"]["caBundle"] = "c2VjcmV0"
    objects = anonymise_snapshot([*yaml.safe_load_all(SHOP), given], SnapshotHeader()).objects
    read = assemble_cluster(objects)
    (webhook,) = read.webhooks
    assert sum(webhook.matches(pod.template.namespace, pod.template.labels, {}) for pod in read.pods) == 3
    assert not [word for word in ("gate", "acme", "rockets", "c2VjcmV0") if word in json.dumps(objects[-1])]
