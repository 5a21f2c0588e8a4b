"""One Service for several unreplicated databases, a configured placement, and the first line of the output."""

import math
from pathlib import Path

import pytest

import gxsim
from gxsim.errors import ScenarioError
from gxsim.simulation.dependencies.outages import OutageKind
from tests.support.answers import screen
from tests.support.cases.shop import DATABASE_CLUSTER, IMAGE, SELECTOR, cluster, files, findings, own
from tests.support.messages import Like

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

ONE_POD = "selector: {statefulset.kubernetes.io/pod-name: db-0}"


def test_the_loss_of_one_of_them_is_an_outage(tmp_path):
    answer = gxsim.lose(files(tmp_path), "b", duration_s="1h")
    assert answer.is_outage
    assert "default/db" in {outage.name for outage in answer.outages} - {row.service for row in answer.lost}
    assert [(split.service, len(split.pods)) for split in answer.beginning.separate_databases] == [("default/db", 3)]
    service = next(row for row in answer.failing_objects.rows() if row["kind"] == "Service")
    assert (service["object"], service["state"], service["first_cause"]) == ("default/db", "fails", "Node/b")


@pytest.mark.slow
def test_survive_finds_each_node_with_one_of_them_unsafe(tmp_path):
    unsafe = gxsim.survive(files(tmp_path), score=False).unsafe("1 node")
    assert sorted(damage.label for damage in unsafe if damage.services) == ["a", "b"]


def test_replicas_of_the_model_make_the_loss_harmless(tmp_path):
    answer = gxsim.lose(files(tmp_path, replicas=2), "b", duration_s="1h")
    assert not answer.is_outage
    assert not answer.beginning.separate_databases


@pytest.mark.slow
def test_check_has_an_error_at_the_selector_where_the_model_states_it(tmp_path):
    assert findings(gxsim.check(files(tmp_path))) == [("error", "cluster.yaml", 5)]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("old", "new", "is_found"),
    [
        ("", "", True),
        (IMAGE, "image: redis, args: [--appendonly, 'yes']", True),
        (IMAGE, "image: mongo, args: [--replSet, rs0]", False),
        (IMAGE, "image: bitnami/redis", False),
        (IMAGE, "image: postgres, command: [sh, /start.sh]", False),
        (IMAGE, "image: own-store", False),
        (SELECTOR, ONE_POD, False),
        (SELECTOR, f"{SELECTOR}\n  clusterIP: None", False),
        ("port: 5432", "port: 9187", False),
    ],
)
def test_without_a_model_only_a_plain_image_behind_a_name_for_clients_is_a_warning(tmp_path, old, new, is_found):
    assert findings(gxsim.check(cluster(tmp_path, old, new))) == [("warning", "cluster.yaml", 5)] * is_found


@pytest.mark.slow
def test_diff_names_the_selector_that_brings_it_about_and_nothing_once_it_is_repaired(tmp_path):
    one, several = cluster(tmp_path, SELECTOR, ONE_POD, "one.yaml"), cluster(tmp_path)
    assert findings(gxsim.diff(one, several)) == [("warning", "cluster.yaml", 5)]
    repaired = gxsim.diff(several, one)
    assert not findings(repaired)
    assert not repaired.beginning.separate_databases


def test_requests_fail_on_the_pods_without_the_data(tmp_path):
    scenario = own(tmp_path, "Scenario", horizon="20m", dataPlane=["traffic"])
    result = gxsim.simulate(gxsim.load([*files(tmp_path, podsWithData=["db-0", "db-2"]), scenario]))
    row = next(result.tables["paths"].rows())
    assert row["answered"] / row["sent"] == pytest.approx(2 / 3, abs=0.05)
    assert [list(split.without_data) for split in result.beginning.separate_databases] == [["db-1"]]


def test_a_service_that_nothing_calls_is_listed_and_fails_no_request(tmp_path):
    store = {"name": "own", "namespace": "default", "workload": "db", "podsWithData": ["db-0"], "source": "test"}
    beginning = gxsim.lose([cluster(tmp_path), own(tmp_path, "Model", stores=[store])], "c").beginning
    (split,) = beginning.separate_databases
    assert (split.is_called, list(split.without_data)) == (False, ["db-1", "db-2"])


def test_a_run_in_which_requests_fail_is_not_reported_as_ok(tmp_path):
    scenario = own(tmp_path, "Scenario", horizon="5m", dataPlane=["traffic"])
    result = gxsim.simulate(gxsim.load([*files(tmp_path, podsWithData=["db-0"]), scenario]))
    assert not screen(result).startswith("OK")


def test_a_pod_with_data_that_is_none_of_the_workload_is_refused(tmp_path):
    with pytest.raises(ScenarioError, match=r"podsWithData\[0\].*'dv-0'.*StatefulSet db.*db-0"):
        gxsim.check(files(tmp_path, podsWithData=["dv-0"]))


@pytest.mark.slow_variations
@pytest.mark.parametrize("changes", [{"old": SELECTOR, "new": ONE_POD}, {"podsWithData": ["db-0"]}])
def test_requests_fail_while_the_volume_that_they_need_is_down(tmp_path, changes):
    answer = gxsim.lose(files(tmp_path, **changes), "a", duration_s="4h")
    (path,) = (outage for outage in answer.outages if outage.kind is OutageKind.PATH)
    assert round(path.downtime_s / 3600) == 4
    assert "default/data-db-0" in answer.volumes.columns["claim"]


def test_a_reassuring_answer_names_the_written_placement_beside_the_verdict(tmp_path):
    answer = gxsim.lose(files(tmp_path, SELECTOR, ONE_POD), "b", duration_s="4h")
    assert not answer.is_outage
    assert screen(answer).count("placement.yaml") == 1


def test_requests_keep_failing_on_the_empty_pods_after_a_force_delete(tmp_path):
    force = {"kind": "Operation", "action": "force-delete", "parameters": {"claims": True}}
    faults = [
        {"name": "loss", "kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["a"]}, "at": "1m"},
        {"name": "anew", "selector": {"workloads": ["default/db"]}, "at": "10m", **force},
    ]
    scenario = own(tmp_path, "Scenario", question="Do pods move?", horizon="20m", faults=faults)
    result = gxsim.simulate(gxsim.load([*files(tmp_path, SELECTOR, ONE_POD), scenario]))
    path = next(row for row in result.tables["failing"].rows() if row["kind"] == "Path")
    assert (path["from_s"], path["failing_s"], path["to_s"]) == (60, math.inf, None)
    assert sorted(result.state.storage.deletions) == ["default/data-db-0", "default/data-db-1"]
    assert not len(result.tables["unrecovered"])


def stated(folder: Path, **fields) -> Path:
    store = {"name": "own", "namespace": "default", "workload": "db", "source": "test"}
    return own(folder, "Model", stores=[store | fields])


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("old", "new", "is_found"),
    [
        ("port: 5432", "port: 80", True),
        ("port: 5432", "name: http, port: 8123}, {name: metrics, port: 9187", True),
        (
            DATABASE_CLUSTER[
                DATABASE_CLUSTER.index("  volumeClaimTemplates") : DATABASE_CLUSTER.index("---\napiVersion: storage")
            ],
            "",
            True,
        ),
        ("port: 5432", "name: http-metrics, port: 9187", False),
        (SELECTOR, f"{SELECTOR}\n  clusterIP: None", False),
    ],
    ids=["any port", "also metrics", "no claims", "only metrics", "headless"],
)
def test_a_stated_store_is_an_error_unless_its_service_is_headless_or_for_metrics(tmp_path, old, new, is_found):
    found = findings(gxsim.check([cluster(tmp_path, old, new), stated(tmp_path)]))
    assert found == [("error", "cluster.yaml", 5)] * is_found


def test_the_service_of_an_exporter_beside_a_stated_store_is_no_finding(tmp_path):
    path = cluster(tmp_path, IMAGE, f"{IMAGE}}}, {{name: e, image: postgres-exporter, ports: [{{containerPort: 9187}}]")
    path.write_text(path.read_text().replace("port: 5432", "port: 9187"))
    assert not findings(gxsim.check([path, stated(tmp_path)]))


@pytest.mark.parametrize(("replicas", "is_separate"), [(1, False), (3, True)])
def test_only_the_standby_that_a_change_adds_is_taken_to_replicate(tmp_path, replicas, is_separate):
    path = cluster(tmp_path, "replicas: 3", f"replicas: {replicas}")
    beginning = gxsim.lose(path, "c", duration_s="10m", changes=["replica=default/db"]).beginning
    assert bool(beginning.separate_databases) == is_separate
    assert any("assumed to be a standby" in note.reason for note in beginning.notes) != is_separate


@pytest.mark.parametrize("has_named_pods", [False, True])
def test_a_second_replica_is_no_standby_where_the_model_names_the_pods_with_data(tmp_path, has_named_pods):
    fields = {"podsWithData": ["db-0"]} if has_named_pods else {}
    paths = [cluster(tmp_path, "replicas: 3", "replicas: 1"), stated(tmp_path, **fields)]
    beginning = gxsim.lose(paths, "c", duration_s="10m", changes=["replica=default/db"]).beginning
    assert bool(beginning.separate_databases) == has_named_pods
    assert any(note.reason == Like("...Model...") for note in beginning.notes) != has_named_pods


@pytest.mark.slow_variations
@pytest.mark.parametrize(("before", "after"), [(1, 3), (3, 1)])
def test_whatif_names_the_databases_that_are_separate_after_the_change(tmp_path, before, after):
    model = own(tmp_path, "Model", stores=[{"name": "own", "namespace": "default", "workload": "db", "source": "test"}])
    answer = gxsim.whatif([cluster(tmp_path, "replicas: 3", f"replicas: {before}"), model], scale=f"sts/db={after}")
    assert [len(one.pods) for one in answer.beginning.separate_databases] == [3] * (after == 3)


def deployment_without_claims(folder: Path, replicas: int) -> list[Path]:
    claims = DATABASE_CLUSTER[
        DATABASE_CLUSTER.index("  volumeClaimT") : DATABASE_CLUSTER.index("---\napiVersion: stor")
    ]
    path = cluster(folder, claims, "")
    text = path.read_text().replace("StatefulSet", "Deployment").replace("  serviceName: db\n", "")
    path.write_text(text.replace("replicas: 3", f"replicas: {replicas}"))
    return [path, stated(folder)]


def test_the_pod_that_a_rollout_adds_is_no_second_database(tmp_path):
    restart = "deploy/db:spec.template.metadata.annotations.restarted=now"
    answer = gxsim.whatif(deployment_without_claims(tmp_path, replicas=1), set=restart)
    assert "down" not in answer.tables["interrupted_services"].columns["effect"]


def test_the_replicas_of_a_deployment_are_separate_databases(tmp_path):
    beginning = gxsim.lose(deployment_without_claims(tmp_path, replicas=3), "c", duration_s="10m").beginning
    assert [len(databases.pods) for databases in beginning.separate_databases] == [3]
