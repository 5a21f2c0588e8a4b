"""What ``FitChecker`` answers, and which engine it needs for that."""

import pytest

import gxsim
from gxsim.analysis.fit import checker as checker_module
from gxsim.analysis.fit.checker import FitChecker, find_shortage
from gxsim.analysis.fit.displaced_pods import NodeDisruption
from gxsim.analysis.fit.engines.trial import TrialScheduler
from gxsim.analysis.fit.sampling import FailureTolerance
from gxsim.util.rng import Streams
from tests.support import builders as b

A, B, C = (0,), (1,), (2,)
HIGH = {"priority": 9, "priorityClassName": "high"}


def app(name, cpu, node="a", **pod_spec):
    return b.running(b.deployment(f"shop/{name}", cpu=cpu, pod_spec=pod_spec), [node])


def build_checker(cpus, *objects, disruption=NodeDisruption.FAILOVER, **options):
    """Return the checker for a node a with 8 CPUs, and nodes b and c with these *cpus*, in one zone."""
    nodes = [b.node(name, cpu=str(cpu), zone="west") for name, cpu in zip("abc", (8, *cpus), strict=True)]
    placed = gxsim.place([*b.snapshot(*nodes, b.priority_class("high", 9)), *objects])
    return FitChecker(placed.state, placed.case.profile, disruption, **options)


def large_and_small(cpus, **options):
    return build_checker(cpus, *app("large", "3"), *app("small", "1"), **options)


def list_pending(after):
    return [after.state.pod_key(decision.pod).split("-")[0] for decision in after.pending] if after else []


@pytest.fixture
def engines(monkeypatch):
    """The costly engines that have run, in order."""
    used = []

    def record(owner, attribute, name):
        engine = getattr(owner, attribute)
        monkeypatch.setattr(owner, attribute, lambda *args, **options: used.append(name) or engine(*args, **options))

    record(TrialScheduler, "failing", "trial")
    record(checker_module, "simulate_rescheduling", "rescheduling")
    return used


@pytest.mark.parametrize(
    ("cpus", "objects", "used", "pending"),
    [
        ((16, 4), [*app("large", "3"), *app("small", "1")], [], []),
        ((3, 1), [*app("large", "3"), *app("small", "1")], ["trial"], []),
        ((2, 1), [*app("large", "3"), *app("small", "1")], ["trial", "rescheduling"], ["shop/large"]),
        ((3, 1), [*app("large", "3", **HIGH), *app("low", "1", "b")], ["trial", "rescheduling"], []),
        ((3, 1), [*app("large", "3", **HIGH), *app("low", "2", "b")], ["trial", "rescheduling"], ["shop/low"]),
    ],
    ids=["ample", "tight", "short", "the victim fits", "the victim does not"],
)
def test_the_cheapest_engine_that_can_tell_gives_the_answer(engines, cpus, objects, used, pending):
    after = build_checker(cpus, *objects).find_pending(A)
    assert (engines, list_pending(after), after is None) == (used, pending, not pending)


def test_a_count_is_found_once_and_not_at_all_if_it_is_known(engines):
    checker = large_and_small((2, 1), known={B: 7})
    assert checker.count_pending([A, B]) == checker.count_pending([A, B]) == {A: 1, B: 7}
    assert engines == ["trial", "rescheduling"]


def test_a_rescheduling_of_other_pods_does_not_count_as_that_of_the_failure():
    checker = large_and_small((2, 1))
    assert not checker.reschedule(A, moving=[1]).pending
    assert checker.count_pending([A]) == {A: 1}


@pytest.mark.parametrize(
    ("cpus", "expected"),
    [
        ((16, 4), (True, True, True)),
        ((16, 1), (True, True, True)),
        ((4, 1), (True, True, False)),
        ((3, 1), (False,) * 3),
    ],
    ids=["two hosts", "one large host", "no second copy", "only in one order"],
)
def test_proofs_that_the_order_does_not_matter(cpus, expected):
    checker = large_and_small(cpus)
    assert (checker.is_certain_to_fit(A), checker.fits_in_any_order(A), checker.passes_screen(A)) == expected


@pytest.mark.parametrize(("objects", "passes"), [([], True), (app("small", "1", "c"), False)])
def test_the_screen_moves_no_pods_for_a_pair(engines, objects, passes):
    checker = build_checker((16, 4), *app("large", "3"), *objects)
    assert (checker.passes_screen(A + C), engines) == (passes, [])
    assert checker.fits_in_any_order(A + C)


@pytest.mark.parametrize(
    ("pod_spec", "cpus", "pending_by_failure", "pending_by_drain"),
    [
        ({"affinity": b.anti_affinity("web", b.ZONE)}, (16, 4), ["shop/web"], []),
        ({"tolerations": [{"operator": "Exists"}]}, (2, 1), [], ["shop/web"]),
    ],
    ids=["repelled by its Terminating self", "never evicted by a failure"],
)
def test_a_drain_leaves_no_pod_behind(pod_spec, cpus, pending_by_failure, pending_by_drain):
    web = app("web", "3", **pod_spec)
    failed, drained = build_checker(cpus, *web), build_checker(cpus, *web, disruption=NodeDisruption.DRAIN)
    assert list_pending(failed.find_pending(A)) == pending_by_failure
    assert list_pending(drained.find_pending(A)) == pending_by_drain
    shortage = find_shortage(failed.state, failed.profile, FailureTolerance(nodes=1), ())
    assert ([shortage.workload] if shortage else []) == pending_by_drain


@pytest.mark.parametrize(
    ("pod_spec", "survive", "is_ignored", "lost"),
    [
        ({}, FailureTolerance(), False, None),
        ({}, FailureTolerance(nodes=1), False, "a"),
        ({}, FailureTolerance(nodes=1, zone=True), False, "zone west"),
        ({}, FailureTolerance(nodes=1), True, None),
        ({"nodeSelector": {b.HOSTNAME: "a"}}, FailureTolerance(nodes=1), False, None),
    ],
    ids=["no failure", "node", "zones first", "ignored", "pinned"],
)
def test_a_shortage_has_only_pods_that_more_nodes_would_help(pod_spec, survive, is_ignored, lost):
    checker = build_checker((2, 1), *app("large", "3", **pod_spec))
    ignored = [checker.state.pod_key(0)] if is_ignored else []
    shortage = find_shortage(checker.state, checker.profile, survive, ignored)
    assert (shortage and shortage.lost) == lost


@pytest.mark.parametrize(
    ("cpus", "moved", "tight", "pending"),
    [((16, 4), [0, 1], [], []), ((3, 1), [0, 1], [0, 1], []), ((2, 1), [1], [], ["shop/large"])],
    ids=["ample", "tight", "short"],
)
def test_a_pod_is_tight_if_no_node_would_take_a_second_copy(cpus, moved, tight, pending):
    slack = large_and_small(cpus).measure_slack(A, [0, 1])
    assert (slack.moved, slack.tight, list_pending(slack.pending)) == (moved, tight, pending)


@pytest.mark.parametrize(("arrivals", "pending"), [([0, 1], []), ([1, 0], ["shop/large"])])
def test_a_small_pod_that_arrives_first_takes_the_place_of_a_large_one(arrivals, pending):
    assert list_pending(large_and_small((3, 1)).find_pending_in_order(A, arrivals, Streams(1))) == pending


@pytest.mark.parametrize(
    ("limit", "simulated", "skipped"), [(3, [B, C, A], []), (2, [A, B], []), (1, [A], []), (0, [], [A])]
)
def test_beyond_the_sample_only_a_failure_without_a_proof_counts_as_skipped(monkeypatch, limit, simulated, skipped):
    monkeypatch.setattr(checker_module, "count_further_failures", lambda _state: limit)
    assert large_and_small((2, 1)).choose_further_failures([B, C, A]) == (simulated, skipped)
