"""What an answer records that it did with which objects, and which gaps that touches."""

from dataclasses import replace

import pytest

from gxsim.analysis.inputs.gaps.gaps import (
    EVICTED,
    Touch,
    find_touched_gaps,
    touches_of_change,
    touches_of_node_failures,
    touches_of_run,
)
from gxsim.kube.state import ClusterState, Event
from gxsim.loader.nodes.assumed_nodes import SOURCE
from gxsim.model.base.notes import ASSUMED, UNKNOWN, Action, Gap, GapReason, Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.metrics import LoadFactors
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.health import Health
from tests.support.cases.small_states import add_pods, node, pod, record_steps, start_pod, three_nodes

WEB, API, DB = (
    ObjectRef("Deployment", "shop", "web"),
    ObjectRef("Deployment", "shop", "api"),
    ObjectRef("Deployment", "data", "db"),
)
SHOP, NODE = ObjectRef("Namespace", "", "shop"), ObjectRef("Node", "", "a")


@pytest.mark.parametrize(
    ("objects", "namespace", "covered"),
    [
        (None, "", [WEB, API, DB, SHOP, NODE]),
        (None, "shop", [WEB, API, SHOP, NODE]),
        (None, "data", [DB, NODE]),
        ({WEB, DB}, "", [WEB, DB, SHOP]),
        ({DB}, "", [DB]),
        ({WEB, DB}, "shop", [WEB, SHOP]),
        ({DB}, "shop", []),
    ],
)
def test_a_touch_covers_its_objects_within_its_namespace(objects, namespace, covered):
    touch = Touch(Action.STOP, objects, namespace)
    assert ([ref for ref in (WEB, API, DB, SHOP, NODE) if touch.covers(ref)], touch.is_empty) == (covered, not covered)


def note(reason, *objects, about=(), spares=Action.NONE):
    return Note(category=UNKNOWN, subject="", reason="", gap=Gap(objects, reason), objects=about, spares=spares)


@pytest.mark.parametrize(
    ("doubt", "touches", "touched"),
    [
        (note(GapReason.UNKNOWN_CONTROLLER, WEB, API), [Touch(Action.STOP, {WEB}), Touch(Action.STOP, {DB})], (WEB,)),
        (note(GapReason.UNKNOWN_CONTROLLER, WEB), [Touch(Action.SCHEDULE)], None),
        (note(GapReason.UNKNOWN_CONTROLLER, WEB, about=(SHOP,)), [Touch(Action.STOP, {API})], None),
        (note(GapReason.MISSING_PDBS), [Touch(Action.EVICT, {WEB})], ()),
        (note(GapReason.MISSING_PDBS), [Touch(Action.EVICT, frozenset())], None),
        (note(GapReason.UNREAD_FILE), [], ()),
        (note(GapReason.UNREAD_FILE, spares=Action.STOP), [Touch(Action.STOP)], None),
        (note(GapReason.UNRENDERED, WEB), [Touch(Action.SCHEDULE)], None),
        (note(GapReason.UNRENDERED, WEB), [Touch(Action.STOP, {API})], (WEB,)),
        (note(GapReason.UNRENDERED, WEB), [Touch(Action.JUDGE, {API})], None),
        (note(GapReason.UNRENDERED, WEB), [Touch(Action.JUDGE, {WEB})], (WEB,)),
        (note(GapReason.UNRENDERED, WEB, spares=Action.JUDGE), [Touch(Action.JUDGE, {WEB})], None),
        (note(GapReason.UNRENDERED, DB), [Touch(Action.STOP, None, "shop")], None),
        (note(GapReason.UNRENDERED, DB, about=(SHOP,)), [Touch(Action.STOP, None, "shop")], (DB,)),
    ],
)
def test_a_gap_counts_only_for_the_actions_and_objects_that_it_can_change(doubt, touches, touched):
    notes = [Note(category=ASSUMED, subject="", reason=""), doubt]
    assert [gap.objects for gap in find_touched_gaps(notes, touches)] == ([] if touched is None else [touched])


def summarise(touches):
    """Map each action to the names of the objects that it touches, with * for all."""
    names = {}
    for touch in touches:
        for action in () if touch.is_empty else touch.actions:
            names.setdefault(action.name, set()).update(
                ["*"] if touch.objects is None else (ref.name for ref in touch.objects)
            )
    return {action: " ".join(sorted(touched)) for action, touched in names.items()}


def test_node_failures_stop_every_pod_and_reschedule_all_but_those_of_daemon_sets():
    state = three_nodes()
    add_pods(state, "ab", "DaemonSet", "agent")
    add_pods(state, "a", "", "bare")
    assert summarise(touches_of_node_failures(state)) == {
        "COUNT": "*",
        "POWER_OFF": "*",
        "STOP": "agent bare-0",
        "MEASURE": "agent bare-0",
        "SCHEDULE": "bare-0",
    }


@pytest.mark.parametrize(
    ("nodes", "counts"), [((node("a"),), True), ((replace(node("a"), source=SOURCE),), False), ((), False)]
)
def test_only_real_nodes_have_a_capacity_and_their_failures_can_stop_unseen_pods(nodes, counts):
    actions = summarise(touches_of_node_failures(ClusterState(Cluster(nodes=nodes))))
    assert ("COUNT" in actions, actions["STOP"]) == (counts, "*")


@pytest.mark.parametrize(
    ("kind", "on", "replicas", "may_lose"),
    [
        ("StatefulSet", "aab", 3, True),
        ("StatefulSet", "aabc", 4, True),
        ("StatefulSet", "abc", 3, False),
        ("StatefulSet", "aa", 2, False),
        ("StatefulSet", "", 3, False),
        ("Deployment", "aab", 3, False),
    ],
)
def test_one_node_can_hold_the_majority_of_three_or_more_members(kind, on, replicas, may_lose):
    state = three_nodes()
    add_pods(state, on, kind, replicas=replicas)
    assert ("STOP_MAJORITY" in summarise(touches_of_node_failures(state))) == may_lose


@pytest.mark.parametrize(("failed", "majority"), [(0, {"STOP_MAJORITY": "db"}), (1, {})])
def test_a_run_touches_what_it_stops_and_starts(failed, majority):
    state = three_nodes()
    add_pods(state, "aabc", "StatefulSet", "db")
    add_pods(state, "c", name="idle")
    late = add_pods(state, "", name="late")
    steps = lambda *_: state.fail(failed), lambda *_: start_pod(state, "late-0", "c", pod("late"), owner=late)
    assert summarise(touches_of_run(Health(record_steps(state, *steps), Model()))) == {
        "COUNT": "*",
        "POWER_OFF": "ab"[failed],
        "STOP": "db",
        "MEASURE": "db",
        "SCHEDULE": "db late",
        **majority,
    }


def test_a_run_evicts_only_through_the_eviction_api():
    state = three_nodes()
    for name, reason in (("drained", EVICTED), ("tainted", "TaintManagerEviction")):
        add_pods(state, "a", name=name)
        state.emit(Event(0.0, "Pod", f"default/{name}-0", reason, ""))
    assert summarise(touches_of_run(Health(record_steps(state), Model()))) == {"COUNT": "*", "EVICT": "drained"}


def shop(on="ab", nodes="abc", added=(), load=1.0, **template):
    state = ClusterState(Cluster(nodes=tuple(node(name) for name in nodes), load=LoadFactors(cluster=load)))
    add_pods(state, on, "Deployment", template=pod(**{"cpu": 100, "limits": {"cpu": 200, "memory": 200}} | template))
    add_pods(state, "", "Job", "old-job")
    add_pods(state, "a", "", "old-bare")
    state.delete(start_pod(state, "deleted", "b", pod()))
    if added:
        add_pods(state, *added)
    return state


@pytest.mark.parametrize(
    ("changes", "actions"),
    [
        ({}, {}),
        ({"on": "ac"}, {"SCHEDULE": "web"}),
        ({"on": "abc"}, {"SCHEDULE": "web", "CHANGE": "web", "COUNT": "*"}),
        ({"on": "a"}, {"SCHEDULE": "web", "CHANGE": "web", "MEASURE": "web"}),
        ({"manifest": {"spec": {}}}, {"CHANGE": "web"}),
        ({"limits": {"cpu": 199, "memory": 200}}, {"MEASURE": "web"}),
        ({"limits": {"cpu": 201}}, {}),
        ({"load": 2.0}, {"MEASURE": "*"}),
        ({"added": ("", "Job", "new")}, {"SCHEDULE": "new"}),
        ({"added": ("", "Deployment", "new")}, {}),
        ({"added": ("a", "", "new")}, {"SCHEDULE": "new-0", "COUNT": "*"}),
        ({"added": ("a", "DaemonSet", "new")}, {"COUNT": "*"}),
        ({"nodes": "ab"}, {"POWER_OFF": "c", "COUNT": "*"}),
    ],
)
def test_a_change_touches_only_what_it_changes(changes, actions):
    assert summarise(touches_of_change(shop(), shop(**changes))) == actions


def test_removing_a_node_evicts_its_active_pods():
    before, after = three_nodes(), ClusterState(Cluster(nodes=(node("a"), node("c"))))
    for state, on in ((before, "b"), (after, "c")):
        add_pods(state, "a", name="kept")
        add_pods(state, on, name="moved")
    before.delete(start_pod(before, "deleted", "b", pod()))
    actions = summarise(touches_of_change(before, after))
    assert (actions["EVICT"], actions["STOP"], actions["POWER_OFF"]) == ("moved", "moved", "b")
