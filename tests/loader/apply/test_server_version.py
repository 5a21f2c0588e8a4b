"""Which fields and values are rejected, and which are gaps, depends on the version of the cluster."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.errors import ScenarioError
from gxsim.model.base.notes import LEFT_OUT, GapReason
from tests.support import builders as b

NEW_IMAGE = "db:spec.template.spec.containers[0].image=a:2"
OLDER, CURRENT, NEWER = "v1.37.2", "v1.38.0", "v1.39.0"


@pytest.fixture(autouse=True)
def _in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def database(strategy="RollingUpdate", key="shop/db", **spec):
    return b.stateful_set(key, 2, updateStrategy={"type": strategy}, **spec)


def cluster(version, *manifests, live=(), name="all.yaml"):
    nodes = b.snapshot(b.node("small", cpu="2", version=version), b.node("large", cpu="8", version=version))
    running = [obj for workload in live for obj in b.running(workload, ["small", "large"])]
    return b.write_yaml(name, [*nodes, *b.snapshot(*running), *manifests])


def outcome(path):
    """Return the strategy of each simulated workload, the number of rejections, and the gaps for newer values."""
    case = gxsim.place(path).case
    notes = gxsim.place(path).beginning.notes
    return (
        {workload.name: workload.update_strategy for workload in case.cluster.workloads},
        sum(note.category == LEFT_OUT for note in notes),
        sum(note.gap is not None and note.gap.reason is GapReason.NEWER_VALUE for note in notes),
    )


@pytest.mark.parametrize(
    ("version", "strategy", "expected"),
    [
        (OLDER, "Recreate", ({}, 1, 0)),
        (CURRENT, "Recreate", ({"db": "Recreate"}, 0, 0)),
        (None, "Recreate", ({"db": "Recreate"}, 0, 0)),
        (CURRENT, "InPlace", ({}, 1, 0)),
        (None, "InPlace", ({}, 1, 0)),
        (NEWER, "InPlace", ({"db": "RollingUpdate"}, 0, 1)),
        (NEWER, "OnDelete", ({"db": "OnDelete"}, 0, 0)),
    ],
)
def test_a_strategy_is_judged_by_the_version(version, strategy, expected):
    assert outcome(cluster(version, database(strategy))) == expected


def test_a_rejected_update_leaves_the_live_object():
    assert outcome(cluster(OLDER, database("Recreate"), live=[database()])) == ({"db": "RollingUpdate"}, 1, 0)


def test_a_live_stateful_set_shows_that_the_gate_is_on():
    path = cluster(OLDER, database("Recreate"), live=[database("Recreate", "shop/other")])
    assert outcome(path) == ({"db": "Recreate", "other": "Recreate"}, 0, 0)


@pytest.mark.parametrize(("version", "expected"), [(CURRENT, ({}, 1, 0)), (NEWER, ({"db": "RollingUpdate"}, 0, 1))])
def test_an_unknown_field_is_a_gap_on_a_newer_cluster(version, expected):
    assert outcome(cluster(version, database(warmUp=True))) == expected


def test_an_object_that_needs_its_unknown_value_is_a_gap_and_not_simulated():
    term = {"matchExpressions": [{"key": "disk", "operator": "Matches", "values": ["ssd.*"]}]}
    affinity = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}}
    path = cluster(NEWER, database(pod_spec={"affinity": affinity}))
    assert (outcome(path), gxsim.place(path).verdict) == (({}, 0, 1), Verdict.UNKNOWN)


def test_another_mistake_is_still_rejected_on_a_newer_cluster():
    assert outcome(cluster(NEWER, database(minReadySeconds=-1))) == ({}, 1, 0)


@pytest.mark.slow
@pytest.mark.parametrize(("strategy", "is_unknown"), [("InPlace", True), ("RollingUpdate", False)])
def test_the_rollout_of_a_live_workload_with_an_unknown_value_is_unknown(strategy, is_unknown):
    result = gxsim.cluster(cluster(NEWER, live=[database(strategy)])).set(NEW_IMAGE).whatif()
    assert (result.verdict is Verdict.UNKNOWN) == is_unknown


@pytest.mark.parametrize(("version", "strategy"), [(OLDER, "Recreate"), (CURRENT, "InPlace")])
def test_an_edit_is_rejected_like_a_manifest(version, strategy):
    with pytest.raises(ScenarioError, match="updateStrategy"):
        gxsim.cluster(cluster(version, live=[database()])).set(f"db:spec.updateStrategy.type={strategy}").place()


def test_an_unknown_field_is_a_gap_only_in_a_manifest():
    assert outcome(cluster(NEWER, live=[database(warmUp=True)])) == ({"db": "RollingUpdate"}, 0, 0)
