"""Services that select a role, such as a database primary, which is labelled at run time."""

from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.inputs.case import resolve_case
from gxsim.analysis.questions.drain.drain import drain
from gxsim.commands.failures.survive.survive import survive
from tests.support import builders
from tests.support.builders import Object
from tests.support.cases.shop import NODES, STATEFUL, deployment, made, operated_database, stateful_database

HINT = "recovers sooner if its role label moves to another pod of the workload"


def leader() -> list[Object]:
    """A Deployment one of whose pods leads the others."""
    role = {"app": "web", "role": "leader"}
    return [made("Service", "db", spec={"selector": role, "ports": [{"port": 80}]})]


def written(folder: Path, objects: list[Object], more: str = "") -> Path:
    return builders.write_text(folder / "cluster.yaml", NODES + more + builders.yaml_stream(*objects))


WEB = deployment("web", [0, 1], service=False).replace(
    "name: web-abc-0\n  namespace: shop\n  labels: {app: web,",
    "name: web-abc-0\n  namespace: shop\n  labels: {role: leader, app: web,",
)
WORKLOADS = {
    "StatefulSet": (stateful_database(2), ""),
    "Cluster": (operated_database(2), ""),
    "Deployment": (leader(), WEB),
}


@pytest.mark.slow_variations
@pytest.mark.parametrize("kind", WORKLOADS)
def test_a_drained_primary_is_labelled_again_where_it_starts(tmp_path: Path, kind: str) -> None:
    plan = drain(resolve_case(written(tmp_path, *WORKLOADS[kind])), ["node-0"])
    interrupted = list(plan.services.rows())
    assert [(row["service"], row["lasts"], row["earlier"]) for row in interrupted] == [("shop/db", False, HINT)]
    assert 0 < interrupted[0]["none_s"] < 60


@pytest.mark.slow_variations
@pytest.mark.parametrize("kind", WORKLOADS)
def test_a_primary_is_back_with_its_node_or_where_its_pod_is_made_anew(tmp_path: Path, kind: str) -> None:
    path = written(tmp_path, *WORKLOADS[kind])
    [lost] = gxsim.lose(path, "node-0", duration_s=3600).lost
    assert lost.none_s == pytest.approx(335 if kind == "Deployment" else 3600, abs=60)
    assert lost.none_to_s is not None
    assert str(lost.why).startswith("its only pod runs on node-0")  # the workload has another replica
    assert str(lost.why).endswith(f"; {HINT}")


def test_only_a_pod_that_is_left_may_take_the_role(tmp_path: Path) -> None:
    [lost] = gxsim.lose(written(tmp_path, stateful_database(2)), ["node-0", "node-1"], duration_s=3600).lost
    assert HINT not in str(lost.why)


@pytest.mark.parametrize(
    ("nodes", "verdict"), [(["node-0"], Verdict.UNKNOWN), (["node-0", "node-1"], Verdict.PERMANENT_OUTAGE)]
)
def test_an_outage_is_undecided_while_another_pod_may_take_the_role(tmp_path: Path, nodes, verdict) -> None:
    result = gxsim.lose(written(tmp_path, stateful_database(2)), nodes, advise=False)
    assert [impact.verdict for impact in result.impacts if impact.name == "shop/db" and impact.is_down] == [verdict]


def test_survive_names_services_whose_role_another_pod_may_take(tmp_path: Path) -> None:
    found = survive(resolve_case(written(tmp_path, stateful_database(2))), sizes=(1,), score=False)
    assert [row["back_earlier"] for row in found.matrix.rows()] == [("shop/db",), (), ()]


def test_a_service_of_one_pod_by_its_name_has_no_role(tmp_path: Path) -> None:
    name = {"statefulset.kubernetes.io/pod-name": "db-0"}
    objects = stateful_database(2)
    objects[1]["metadata"]["labels"] |= name
    objects[-1]["spec"]["selector"] = name
    [lost] = gxsim.lose(written(tmp_path, objects), "node-0", duration_s=3600).lost
    assert HINT not in str(lost.why)


def test_a_label_whose_value_was_overwritten_is_a_role(tmp_path: Path) -> None:
    objects = stateful_database(2)
    objects[0]["spec"]["template"]["metadata"] = {"labels": STATEFUL | {"db-role": "candidate"}}
    [lost] = gxsim.lose(written(tmp_path, objects), "node-0", duration_s=3600, advise=False).lost
    assert str(lost.why).endswith(f"; {HINT}")
    assert lost.none_to_s is not None  # the recreated pod gets its role back


@pytest.mark.slow
def test_the_label_of_an_older_revision_is_no_role(tmp_path: Path) -> None:
    objects = stateful_database(2)
    objects[0]["spec"]["template"]["metadata"] = {"labels": STATEFUL | {"db-role": "next"}}
    objects[0]["spec"]["updateStrategy"] = {"type": "OnDelete"}
    objects[0]["status"] = {"updateRevision": "db-new"}
    for pod in (obj for obj in objects if obj["kind"] == "Pod"):
        pod["metadata"]["labels"]["controller-revision-hash"] = "db-old"
    [lost] = gxsim.lose(written(tmp_path, objects), "node-0", duration_s=3600, advise=False).lost
    assert HINT not in str(lost.why)
