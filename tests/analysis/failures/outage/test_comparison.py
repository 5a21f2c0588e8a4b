"""Each exemption of ``compare_sweeps`` excuses its own kind of regression, and no other."""

from math import inf

import pytest

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.comparison import TIMING_NOISE, Exemption, SweepImpacts, Tolerance, compare_sweeps
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.impact import HOST, Impact, ImpactClass
from gxsim.model.base.object_ref import ObjectRef
from gxsim.simulation.dependencies.graph import ENTRY, GROUP

WEB, DB, READS = (ObjectRef("Service", "shop", name) for name in ("web", "db", "db-ro"))
USERS, SITE = ObjectRef(ENTRY, "", "emea"), ObjectRef(HOST, "shop", "shop.example")


def down(subject, downtime_s, **fields):
    return Impact(subject, Effect.DOWN, downtime_s=downtime_s, **fields)


def overloaded(subject, downtime_s):
    return Impact(subject, Effect.OVERLOADED, downtime_s=downtime_s)


def side(*impacts, **fields):
    fields.setdefault("names", {"shop/web", "shop/db", "shop/db-ro"})
    return SweepImpacts(impacts, find_application=lambda subject: subject.name.partition("-")[0], **fields)


@pytest.mark.parametrize(
    ("tolerance", "after_s", "is_worse"),
    [
        (Tolerance(), 1030, False),
        (Tolerance(), 1031, True),
        (Tolerance(30, 0.1), 1100, False),
        (Tolerance(30, 0.1), 1101, True),
    ],
)
def test_the_larger_part_of_the_tolerance_counts(tolerance, after_s, is_worse):
    assert bool(compare_sweeps(side(down(WEB, 1000)), side(down(WEB, after_s)), tolerance)) is is_worse


def test_a_new_quorum_is_compared_with_the_single_instance_that_it_replaces():
    after = side(down(ObjectRef(GROUP, "shop", "db"), inf))
    assert compare_sweeps(side(down(DB, inf)), after) == []
    before = side(down(DB, 60), down(DB, 350), down(WEB, inf))
    assert [regression.before for regression in compare_sweeps(before, after)] == [down(DB, 350)]


@pytest.mark.parametrize(
    ("exemption", "before", "after", "is_exempt"),
    [
        (Exemption.DOWN_ALREADY, side(down_now={"shop/web"}), side(down(WEB, 60)), True),
        (Exemption.DOWN_ALREADY, side(down_now={"shop/db"}), side(down(WEB, 60)), False),
        (Exemption.NEW_OBJECT, side(names={"shop/db"}), side(down(WEB, 60)), True),
        (Exemption.NEW_OBJECT, side(names={"shop/web"}), side(down(WEB, 60, dependency=DB)), False),
        (Exemption.CHANGED_PODS, side(), side(down(WEB, 60, dependency=DB), changed={"shop/db"}), True),
        (Exemption.CHANGED_PODS, side(), side(down(WEB, 60, dependency=DB), changed={"shop/web"}), False),
        (Exemption.CHANGED_PODS, side(names={"shop/web"}), side(down(WEB, 60, dependency=DB)), True),
        (
            Exemption.CHANGED_PODS,
            side(list_workloads=lambda _: ["shop/a"]),
            side(down(WEB, 60), changed={"shop/a"}),
            True,
        ),
        (Exemption.ROUTE, side(), side(down(SITE, 60, is_entry_point=True)), True),
        (Exemption.ROUTE, side(), side(down(WEB, 60, is_entry_point=True)), False),
        (Exemption.WARNING, side(), side(Impact(WEB, Effect.LOSES_MEMBER)), True),
        (Exemption.WARNING, side(), side(down(WEB, 60, impact_class=ImpactClass.BACKGROUND)), False),
        (Exemption.UNNOTICED, side(), side(down(WEB, 60, impact_class=ImpactClass.BACKGROUND)), True),
        (Exemption.UNNOTICED, side(), side(overloaded(WEB, 60)), False),
        (Exemption.UNNOTICED, side(), side(Impact(WEB, Effect.PODS_MISSING, severity=Verdict.DEGRADED)), True),
        (Exemption.UNMEASURED, side(down(WEB, 60), down(WEB, None)), side(down(WEB, inf)), True),
        (Exemption.UNMEASURED, side(down(WEB, 60), down(DB, None)), side(down(WEB, inf)), False),
        (Exemption.HIDDEN_BY_OUTAGE, side(down(WEB, 300)), side(overloaded(WEB, 300)), True),
        (Exemption.HIDDEN_BY_OUTAGE, side(down(WEB, 300)), side(overloaded(WEB, inf)), False),
        (Exemption.HIDDEN_BY_OUTAGE, side(down(DB, 300)), side(overloaded(WEB, 10)), False),
        (Exemption.SHORTER_FOR_APPLICATION, side(down(DB, 300)), side(down(READS, 60)), True),
        (Exemption.SHORTER_FOR_APPLICATION, side(down(DB, 300)), side(down(READS, 60), down(DB, 150)), False),
        (Exemption.SHORTER_FOR_APPLICATION, side(down(WEB, 300)), side(down(READS, 60)), False),
        (Exemption.ADMITTED_USERS, side(down(USERS, inf)), side(overloaded(WEB, 60), down(USERS, 300)), True),
        (Exemption.ADMITTED_USERS, side(down(USERS, 600)), side(overloaded(WEB, 60), down(USERS, 300)), False),
        (Exemption.ADMITTED_USERS, side(down(USERS, 600)), side(overloaded(WEB, 300)), False),
        (Exemption.ADMITTED_USERS, side(down(USERS, inf)), side(down(WEB, 60)), False),
    ],
)
def test_exemptions(exemption, before, after, is_exempt):
    assert [regression.after for regression in compare_sweeps(before, after)] == [after.impacts[0]]
    assert (compare_sweeps(before, after, TIMING_NOISE, [exemption]) == []) is is_exempt
