"""Edits end in a settled cluster, or the answer says that they did not."""

import pytest

import gxsim
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.model.base.notes import GapReason
from tests.support import builders as b
from tests.support.answers import screen

NODES = [b.node(name, cpu="2") for name in "abc"]
CPU = "shop/web:spec.template.spec.containers[0].resources.requests.cpu"
RAISE_QUOTA = "quota/shop/compute:spec.hard[requests.cpu]=8"


def quota(cpu):
    return b.resource("ResourceQuota", "shop/compute", spec={"hard": {"requests.cpu": cpu}})


def requests_milli(cluster):
    state = gxsim.place(cluster.case).state
    return sorted(state.templates[row].requests["cpu"] for row in state.pod_template[state.pod_active])


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet"])
def test_a_later_edit_resumes_a_stalled_rollout(kind):
    stalled = gxsim.cluster([*NODES, quota("1800m"), b.workload(kind, "shop/web", 3, cpu="400m")]).set(f"{CPU}=900m")
    assert 400 in requests_milli(stalled)
    assert requests_milli(stalled.set(RAISE_QUOTA)) == [900] * 3


@pytest.mark.parametrize(
    ("kind", "hold", "release"),
    [
        ("Deployment", {"paused": True}, "spec.paused=false"),
        ("StatefulSet", {"updateStrategy": {"type": "OnDelete"}}, "spec.updateStrategy.type=RollingUpdate"),
    ],
)
def test_a_later_edit_releases_a_held_rollout(kind, hold, release):
    web = b.running(b.workload(kind, "shop/web", 3, cpu="400m", **hold), list("abc"))
    held = gxsim.cluster([*NODES, *web]).set(f"{CPU}=900m")
    assert requests_milli(held) == [400] * 3
    assert requests_milli(held.set(f"shop/web:{release}")) == [900] * 3


@pytest.mark.slow
def test_a_resumed_rollout_can_stall_again():
    objects = [*NODES[:2], quota("2"), b.deployment("shop/web", 3, cpu="400m")]
    result = gxsim.whatif(objects, set=[f"{CPU}=1100m", RAISE_QUOTA])
    assert result.difference.unready_rollouts.columns["stuck"] == [True]
    assert result.fails_on()


def spread_web(**spec):
    """Return a snapshot with one pod on each node, so that a surge pod stays Pending."""
    web = b.deployment("shop/web", 3, cpu="400m", pod_spec={"affinity": b.anti_affinity("web")}, **spec)
    return [*map(b.live, NODES), *b.running(web, list("abc")), b.live(b.service("shop/web"))]


def gap_reasons(result):
    return {gap.reason for gap in result.gaps} & {GapReason.UNFINISHED_CHANGE, GapReason.UNSTARTED_PODS}


@pytest.mark.parametrize(
    ("spec", "changes", "expected"),
    [
        ({}, {"set": f"{CPU}=500m"}, {GapReason.UNFINISHED_CHANGE}),
        ({}, {"set": f"{CPU}=500m", "scale": "shop/web=4"}, {GapReason.UNFINISHED_CHANGE}),
        ({"paused": True}, {"set": f"{CPU}=500m"}, {GapReason.UNFINISHED_CHANGE}),
        ({}, {"scale": "shop/web=4"}, {GapReason.UNSTARTED_PODS}),
        ({}, {"set": f"{CPU}=500m", "add_node": "like=a"}, set()),
        ({}, {"scale": "shop/web=4", "add_node": "like=a"}, set()),
    ],
)
def test_an_edit_that_does_not_settle_is_a_gap(spec, changes, expected):
    result = gxsim.lose(apply_changes(gxsim.load(spread_web(**spec)), changes), "a", advise=False)
    assert gap_reasons(result) == expected
    assert ("does not finish" in screen(result).splitlines()[0]) == (GapReason.UNFINISHED_CHANGE in expected)


@pytest.mark.slow
def test_a_stalled_manifest_is_a_gap_until_an_edit_resumes_it():
    manifest = b.deployment("shop/web", 3, cpu="500m", pod_spec={"affinity": b.anti_affinity("web")})
    case = gxsim.load([*spread_web(), manifest])
    assert gap_reasons(gxsim.lose(case, "a", advise=False)) == {GapReason.UNSTARTED_PODS}
    assert not gap_reasons(gxsim.whatif(case, add_node="like=a"))
    assert not gap_reasons(gxsim.lose(apply_changes(case, {"add_node": "like=a"}), "a", advise=False))


@pytest.mark.parametrize("changes", [{"scale": "shop/web=3", "remove_node": "a"}, {"remove_node": ["b", "a"]}])
def test_a_node_that_will_be_removed_gets_no_new_pods(changes):
    web = b.running(b.deployment("shop/web", 2, cpu="400m"), ["b", "c"])
    result = gxsim.whatif([*map(b.live, NODES), *web], **changes)
    assert result.steps.columns["moved"][-1] == 0
    assert not result.more_waiting()


@pytest.mark.slow
def test_size_says_that_it_counts_a_half_finished_rollout():
    assert gap_reasons(gxsim.size(spread_web(), set=f"{CPU}=500m")) == {GapReason.UNFINISHED_CHANGE}
    assert not gap_reasons(gxsim.size(spread_web(), set=f"{CPU}=500m", add_node="like=a"))
    assert not gap_reasons(gxsim.size(spread_web(), scale="shop/web=4"))
