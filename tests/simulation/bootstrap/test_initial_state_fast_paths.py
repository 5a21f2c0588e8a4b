"""The fast paths that build the initial state give the same state and results as the general path."""

import pytest

import gxsim
from benchmarks.realistic import write_cluster
from benchmarks.snapshots import write_snapshot
from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.inputs import rollout
from gxsim.analysis.inputs.case import resolve_case
from gxsim.kube.state.columns import DETAIL_COLUMNS, POD_COLUMNS
from gxsim.simulation.bootstrap import initial_state as start
from gxsim.simulation.bootstrap import snapshot as restored
from tests.support.paths import TESTS

RECORDED = TESTS / "truth" / "snapshot"
CPU = "spec.template.spec.containers[0].resources.requests.cpu"


@pytest.fixture(scope="module")
def snapshot(tmp_path_factory):
    write_cluster(folder := tmp_path_factory.mktemp("running"), 6)
    write_snapshot(folder / "cluster.yaml", folder / "snapshot.json")
    return folder / "snapshot.json"


def contents(state):
    columns = {name: getattr(state, name).tobytes() for name in (*POD_COLUMNS, *DETAIL_COLUMNS)}
    return columns, state.pod_names, state.journal, state.requested.tolist(), state.storage.claims, state.notes


@pytest.mark.slow
@pytest.mark.parametrize("name", ["", "healthy.json.gz", "node_lost_400s.json.gz"])
def test_pods_that_just_run_start_at_once_as_they_do_one_by_one(snapshot, monkeypatch, name):
    case = resolve_case(RECORDED / name if name else snapshot)
    at_once = contents(place_case(case).state)
    for module in (start, restored):
        monkeypatch.setattr(module, "is_plain_running", lambda pod: False)
    assert at_once == contents(place_case(case).state)


def changed(snapshot):
    cluster = gxsim.cluster(snapshot)
    name = next(one.key for one in cluster.case.cluster.workloads if one.kind == "Deployment")
    larger = cluster.set(name, CPU, "700m").scale(name, 5).grow("50%")
    return contents(larger.place().answer.state), str(cluster.diff(larger))


@pytest.mark.slow
def test_changes_of_workloads_are_rolled_out_from_the_state_before_as_from_a_new_start(snapshot, monkeypatch):
    shared = []
    monkeypatch.setattr(
        rollout,
        "has_same_initial_state",
        lambda *both: shared.append(start.has_same_initial_state(*both)) or shared[-1],
    )
    quick = changed(snapshot)
    monkeypatch.setattr(rollout, "has_same_initial_state", lambda *both: False)
    assert quick == changed(snapshot)
    assert shared[:3] == [True] * 3


def test_a_new_node_needs_a_new_start(snapshot):
    cluster = gxsim.cluster(snapshot)
    assert not start.has_same_initial_state(
        cluster.place().answer.state, cluster.add_nodes("m6i.xlarge", 1).case.cluster
    )
