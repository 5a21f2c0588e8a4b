"""Which differences between two small clusters a trial holds against a fix. Only the scheduler runs."""

from types import SimpleNamespace

import pytest

import gxsim
from gxsim.analysis.base.change import WITH, Change
from gxsim.analysis.base.fix_table import Effort
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.fixes.advice.plan_nodes import count_missing_capacity, find_nodes_for_pods, find_relief_nodes
from gxsim.analysis.fixes.advice.question import ChangedCluster, Question, TrialReply
from gxsim.analysis.fixes.advice.trial import Trial
from gxsim.analysis.fixes.advice.trial_checks import ClusterBefore, ClusterChecks, _as_targets, _count_unready
from gxsim.analysis.fixes.edits.revisions import Revision
from gxsim.analysis.fixes.remediation.fixes import ObjectionCode
from tests.support import builders as k8s
from tests.support.cases.trials import app, candidate, change, cluster, impact

NODES = {"a": "4", "b": "2", "c": "1500m"}
SCALE, SPREAD = candidate(of=["web"]), candidate(of=["web"], spreads_pods=True)
APART = {"pod_spec": {"affinity": k8s.anti_affinity("web")}}


def load(objects, nodes=NODES):
    return gxsim.load(cluster(*objects, **nodes))


def compare(before, after, *candidates, nodes=NODES):
    question = Question(load(before, nodes), TrialReply({}), lambda _: TrialReply({}))
    changed = ChangedCluster(question, Revision.first(load(after, nodes)), (), ())
    return ClusterChecks(ClusterBefore(question), changed, candidates)


def pending(name, cpu="5"):
    return k8s.running(k8s.deployment(f"shop/{name}", 1, cpu=cpu), [None])


def with_broken_pod(objects):
    pod = next(obj for obj in objects if obj["kind"] == "Pod")
    pod["status"]["conditions"] = [{"type": "Ready", "status": "False"}]
    return objects


def quota(**hard):
    return k8s.resource("ResourceQuota", "shop/cap", spec={"hard": hard})


CASES = {
    "a spare replica": (app("web", "a"), app("web", "ab"), SPREAD, None),
    "a new Pending pod": (app("web", "a"), pending("web"), SCALE, ObjectionCode.NOT_READY),
    "an old Pending pod": ([*app("web", "a"), *pending("big")], [*app("web", "ab"), *pending("big")], SCALE, None),
    "spread on one node": (app("web", "a"), app("web", "aa"), SPREAD, ObjectionCode.MOVES_RISK),
    "scaled on one node": (app("web", "a"), app("web", "aa"), SCALE, None),
    "a broken pod": (with_broken_pod(app("web", "aa")), app("web", "ab"), SPREAD, ObjectionCode.HIDES_BROKEN_PODS),
    "no node for a replacement": (
        app("web", "aac", "500m"),
        app("web", "abc", "500m", **APART),
        SPREAD,
        ObjectionCode.BLOCKS_REPLACEMENT,
    ),
    "no node for an added pod": (app("web", "aa", "500m"), app("web", "abc", "500m", **APART), SPREAD, None),
    "the headroom of another": (
        [*app("web", "c"), *app("db", "a", "2")],
        [*app("web", "cb"), *app("db", "a", "2")],
        SCALE,
        ObjectionCode.USES_HEADROOM,
    ),
    "no headroom before": (
        [*app("web", "c"), *app("db", "a", "3")],
        [*app("web", "cb"), *app("db", "a", "3")],
        SCALE,
        None,
    ),
    "its own last place": (
        app("web", "a", "2"),
        app("web", "a", "3") + app("new", "c"),
        SCALE,
        ObjectionCode.USES_HEADROOM,
    ),
    "a full quota": (
        [*app("web", "a"), quota(pods="1")],
        [k8s.deployment("shop/web", 2), quota(pods="1")],
        SCALE,
        ObjectionCode.QUOTA_FULL,
    ),
}


@pytest.mark.parametrize(("before", "after", "fix", "code"), CASES.values(), ids=CASES)
def test_the_pods_must_run_and_leave_others_their_nodes(before, after, fix, code):
    setback = compare(before, after, fix).check_pods()
    assert (setback and setback.objection.code) == code


@pytest.mark.parametrize(("cpu", "code"), [("1", ObjectionCode.BLOCKS_REPLACEMENT), ("3", None)])
def test_a_shortage_that_a_new_node_ends_does_not_excuse_a_rule_that_blocks_a_replacement(cpu, code):
    # With large pods, node b and its copy cannot take over from node a, and so the shortage remains.
    nodes = {"a": "8", "b": "1500m"}
    question = Question(load(app("web", "aa", cpu), nodes), TrialReply({}), lambda _: TrialReply({}))
    after = Revision.first(load(app("web", "ab", cpu, **APART), {"a": "8", "b": "4"}))
    changed = ChangedCluster(question, after, (Change(WITH, "node=b"),), ())
    setback = ClusterChecks(ClusterBefore(question), changed, [SPREAD]).check_pods()
    assert (setback and setback.objection.code) == code


@pytest.mark.parametrize(
    ("effort", "selected"), [(Effort.SETTING, {"pods": 3}), (Effort.MIGRATION, {"pods": 3, "requests.storage": 9})]
)
def test_a_fix_gets_the_limits_of_its_namespace_that_its_pods_count_against(effort, selected):
    quotas = {"shop/cap": {"pods": 3, "requests.storage": 9}, "other/cap": {"pods": 3}}
    checks = compare(app("web", "a"), app("web", "ab"))
    assert checks._select_limits(quotas, candidate(of=["web"], effort=effort)) == {"shop/cap": selected}


@pytest.mark.parametrize(("pods", "name", "fits"), [("3", "web", True), ("2", "web", False), ("9", "absent", False)])
def test_the_present_quota_must_admit_the_new_replica_and_a_surge_pod(pods, name, fits):
    checks = compare([*app("web", "a"), quota(pods=pods)], app("web", "ab"))
    assert checks._fits_present_quotas(candidate(of=[name])) is fits


@pytest.mark.parametrize(("on", "nodes"), [("a", ""), ("acbb", "bca")])
def test_the_nodes_with_most_new_pods_fail_first(on, nodes):
    assert "".join(compare(app("web", "a"), app("web", on)).list_nodes_to_fail()) == nodes


BLOCKER = impact("db", None, Effect.BLOCKS_DRAIN)


@pytest.mark.parametrize(
    ("before", "after", "is_worse"),
    [
        ([impact("db", 1000.0)], [impact("db", 1090.0)], False),
        ([impact("db", 1000.0)], [impact("db", 1500.0)], True),
        ([impact("db", 1000.0), BLOCKER], [impact("db", 1500.0)], False),
        ([impact("db", 1000.0), BLOCKER], [impact("db", 1500.0), BLOCKER], True),
        ([], [impact("db")], True),
    ],
)
def test_an_unblocked_drain_may_take_longer(before, after, is_worse):
    objects = [*app("web", "a"), *app("db", "b")]
    assert bool(compare(objects, objects, SCALE).compare_impacts(before, after)) is is_worse


@pytest.mark.parametrize(
    ("lacks_room", "after", "is_harm"),
    [(False, [], False), (False, [impact("db")], True), (True, [impact("db")], False)],
)
def test_a_failure_that_left_pods_pending_before_is_not_compared(monkeypatch, lacks_room, after, is_harm):
    new = SimpleNamespace(impacts=after, failure=SimpleNamespace(nodes=(0,)))
    damages = iter([SimpleNamespace(impacts=[], lacks_room=lacks_room), new])
    monkeypatch.setattr("gxsim.analysis.fixes.advice.trial_checks._fail", lambda *_: next(damages))
    objects = [*app("web", "a"), *app("db", "b")]
    assert bool(compare(objects, objects, SCALE).check_failure("a", TrialReply({}))) is is_harm


def trial(*objects, **nodes):
    case = load(objects, nodes or NODES)
    return Trial(case, (), SimulationStart(case))


def test_jobs_need_not_be_ready():
    objects = (
        *pending("big"),
        *with_broken_pod(app("web", "ab")),
        *k8s.running(k8s.workload("Job", "shop/batch", cpu="5"), [None]),
    )
    assert _count_unready(trial(*objects)) == {"shop/big": 1, "shop/web": 1}


@pytest.mark.parametrize(
    ("objects", "count"),
    [([k8s.deployment("shop/web", 2, cpu="3")], 1), (app("web", "a", "3"), 1), (app("web", "ab", "2"), 0)],
    ids=["Pending", "on its only node", "on two nodes"],
)
def test_a_workload_gets_a_node_for_a_pending_pod_or_as_its_second(objects, count):
    assert find_nodes_for_pods(trial(*objects), _as_targets(["shop/web"])) == ["a"] * count


@pytest.mark.parametrize(
    ("workloads", "crowded", "nodes"), [(["shop/web"], "", "b"), (["shop/web"], "ac", "ac"), ([], "", "")]
)
def test_a_shortage_copies_the_crowded_nodes_or_else_those_of_the_workload(workloads, crowded, nodes):
    assert find_relief_nodes(trial(*app("web", "b")), workloads, crowded) == list(nodes)


@pytest.mark.parametrize(
    ("changes", "nodes", "quotas"),
    [
        ([], [], []),
        (["spread=shop/web"], [], []),
        (["replica=shop/web", "spread=shop/web"], ["a"], ["shop/cap"]),
        (["replica=shop/web", "node=a"], [], ["shop/cap"]),
    ],
)
def test_only_second_replicas_lack_capacity_before_their_rollout(changes, nodes, quotas):
    start = trial(*app("web", "a", "3"), quota(pods="1")).start
    missing = count_missing_capacity(start, list(map(change, changes)))
    assert (list(missing.nodes), list(missing.quotas)) == (nodes, quotas)
