"""What ``size`` concludes, advises and says for each fact of a result. The results are built by hand."""

import math

import pytest

from gxsim.analysis.base.change import format_options
from gxsim.analysis.base.fix_table import MISSING_INPUT, Label, list_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.capacity_fixes import Concern
from gxsim.analysis.capacity.large_pods import PreemptionSaving
from gxsim.analysis.capacity.load.load_result import LoadOverload, OverloadedWorkload
from gxsim.analysis.capacity.load_relief import Lever, Relief
from gxsim.analysis.capacity.pool_limits import POOL_LIMITS, PoolLimitRow
from gxsim.analysis.capacity.requests.request_holds import HoldReason
from gxsim.analysis.capacity.requests.right_sizing import (
    NEW_REQUESTS,
    REQUEST_DECISIONS,
    NewRequestRow,
    RequestDecisionRow,
)
from gxsim.analysis.capacity.sizing.after_rollouts import ROLLOUT_SHORTAGES, LastingPlan, RolloutRisk
from gxsim.analysis.capacity.sizing.limit import RESERVE, RESOURCE, RULE, SizeLimit
from gxsim.analysis.capacity.sizing.load_changes import LoadChanges
from gxsim.analysis.capacity.sizing.mix_table import ShapePlanRow
from gxsim.analysis.capacity.sizing.orders import CheckedPlan, OrderCheck, OrderShortageRow
from gxsim.analysis.capacity.sizing.result import PREEMPTING, SizeArguments
from gxsim.analysis.capacity.sizing.surplus_tables import IDLE_PARTS, NODE_COUNT, CountReason, IdlePartRow, NodeCountRow
from gxsim.analysis.capacity.sizing.unhelped_pods import BLOCKED_REPLACEMENTS, BlockedReplacementRow
from gxsim.analysis.capacity.sizing.verification import CheckDoubt, SavingViolation, Situation
from gxsim.analysis.capacity.spare_replicas import RedundancySaving
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.targets.judge import Status
from gxsim.analysis.fit.placement.cost import COST, CostRow
from gxsim.analysis.fit.placement.price_basis import PriceBasis
from gxsim.analysis.fit.placement.reserves import ReserveCheck, measure_reserves
from gxsim.analysis.fit.sampling import FailureTolerance
from gxsim.analysis.fixes.edits.demand_growth import AddedDemand
from gxsim.commands.capacity.size.concerns import SizeConcern
from gxsim.commands.capacity.size.report.screen import size_answer
from gxsim.commands.capacity.size.shape_plans import SHAPE_PLANS
from gxsim.kube.state.usage import Overuse, UsageCoverage
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.fit_error import Constraint, Violation
from gxsim.model.spec.suite import read_expectation
from gxsim.simulation.results.overloads import Bottleneck, Resource, Shortage
from tests.support import builders as b
from tests.support.answers import assert_transcript
from tests.support.cases.sizings import (
    NODE,
    adding,
    advise,
    build_sizing,
    leave_pending,
    lose_largest_node,
    mix,
    not_fitting,
    place_cluster,
    removing,
    verified,
    with_input,
)

OK, WARNING, UNKNOWN, AT_RISK = Verdict.OK, Verdict.WARNING, Verdict.UNKNOWN, Verdict.AT_RISK
DEGRADED, BLOCKED = Verdict.DEGRADED, Verdict.BLOCKED
WEB = ObjectRef("Deployment", "shop", "web")
OUTAGE = SavingViolation(Situation.NODE, Impact(WEB, Effect.DOWN), "b")


def fix(subject):
    return Label.FIX, subject


def to_do(subject):
    return Label.TO_DO, subject


def needs(subject):
    return Label.NEEDS, subject


def in_orders(*, fails=False, smaller=False, is_cut_short=False, unchecked=0):
    shortages = [OrderShortageRow("a", "shop/db", max_pods=1, orders_affected=3, orders=8)]
    plan = CheckedPlan(
        nodes=5, shortages=shortages if fails else (), orders=8, is_cut_short=is_cut_short, unchecked=unchecked
    )
    other = CheckedPlan(nodes=4, shortages=shortages, orders=8, is_cut_short=False) if smaller else None
    return {"order_check": OrderCheck(recommended=plan, smaller=other), **FOR_FAILURE}


def lack_cpu(bottleneck=Bottleneck.CPU_LIMIT):
    [workload] = (workload for workload in place_cluster().case.cluster.workloads if workload.name == "web")
    return Shortage(WEB, Resource.CPU_LIMIT, bottleneck, workload=workload)


def overloaded(bottleneck=Bottleneck.CPU_LIMIT):
    return {"overload": lambda: LoadOverload([OverloadedWorkload(WEB, lack_cpu(bottleneck))], None, 3000, 14_000)}


def relieved(lever):
    def build():
        relief = Relief(lever=lever, cause=lack_cpu(), amount=4)
        return LoadChanges(reliefs=[relief], quotas={}, overload=overloaded()["overload"]())

    return {"load_changes": build}


def after_rollouts(cheapest=None, with_nodes=None):
    def build():
        shortages, table = {"shop/db": lose_largest_node()}, ROLLOUT_SHORTAGES.build(())
        return RolloutRisk(shortages=shortages, table=table, cheapest=cheapest, with_nodes=with_nodes)

    return {"rollout_risk": build}


def limited(*limits):
    return {"pool_limits": POOL_LIMITS.build(PoolLimitRow(*limit) for limit in limits)}


def reserving(text):
    return {"reserve_check": lambda: ReserveCheck(measure_reserves(place_cluster().state, [read_expectation(text)]))}


def right_sized(*, has_history=True, known=3):
    row = NewRequestRow(WEB, 500, 250, 2**30, 2**29, 2**28, has_history, "")
    return {"requests": NEW_REQUESTS.build([row]), "usage": UsageCoverage(known, 3)}


def held(reason):
    row = RequestDecisionRow(WEB, reason, "why", 500, 250, 2**30, 2**29, "")
    return {"request_decisions": REQUEST_DECISIONS.build([row]), "usage": UsageCoverage(3, 3)}


def counted_as(pool="web", **nodes):
    rows = (NodeCountRow(pool, reason, nodes.get(reason, 0.0), None, "", "CPU") for reason in CountReason)
    return {"node_counts": (NODE_COUNT.build(rows),)}


def idling(*parts):
    rows = (
        IdlePartRow(pool, part, None, 10 * nodes, nodes, cost, "USD", "a reserve") for pool, part, nodes, cost in parts
    )
    return {"idle": IDLE_PARTS.build(rows)}


def costing(*, spot_in):
    sides = {"before": 400.0, "added": 150.0, "removed": 300.0}
    rows = (CostRow(which, 2, 0, cost, "USD", int(which == spot_in)) for which, cost in sides.items())
    return {"cost": COST.build(rows), "prices": PriceBasis(spot=("spot",))}


def alone(*why_not):
    rows = (ShapePlanRow(f"shape-{i}", 2, 146.0, "USD", True, why) for i, why in enumerate(why_not))
    return {"shape_plans": SHAPE_PLANS.build(rows)}


def pending(**options):
    return leave_pending(b.deployment("shop/big", 1, **options))


ADD, REMOVE, KEEP = adding(mix(2)), removing("c"), removing()
PRICED_ADD = adding(mix(2, cost=146.0)) | {"is_priced": True, "bound": 0.2}
LACK_SPARE = removing(most_saved=None) | {"shortage": lose_largest_node}
POOL = {"replaced_pool": "web", "replaced_nodes": 2}
REPLACE = ADD | POOL | {"survive": NODE}
FOR_FAILURE = {"survive": NODE, "is_loss_asked": True}
GROWN = {"added": AddedDemand(replicas=2, stand_ins=0, caps=(), quotas={}, quota_usage={})}
UNCOUNTED = with_input(b.resource("Widget", "shop/widget", "example.com/v1", spec={"replicas": 2}))
REJECTED = with_input(b.resource("ResourceQuota", "shop/pods", spec={"hard": {"pods": "1"}}))
NOT_REPLACED = {"not_replaced": {"shop/web": "a webhook denies it."}}
ONE_MORE = LastingPlan([mix(1)], 1.0)
PRIORITY = LastingPlan([], 0.0, ("shop/db",))
TOO_LARGE = pending(cpu="20")
ADDITION, REMOVAL, NO_FIT = SizeConcern.ADDITION, SizeConcern.REMOVAL, SizeConcern.NO_FIT
LARGE_PODS, VERIFICATION = SizeConcern.LARGE_PODS, SizeConcern.VERIFICATION


def preempting(*needed, workload="shop/db"):
    saving = PreemptionSaving((workload,), 4, {"large": sum(row.nodes for row in needed)})
    return adding(mix(4, cost=400.0), *needed) | counted_as(requests=4, packing=3) | {"preemption_saving": saving}


# By name: the fields of the result, its verdict, and the label and subject of each fix.
CASES = {
    # Nodes to add
    "add": (ADD, AT_RISK, [fix(ADDITION)]),
    "add with a price": (PRICED_ADD | {"price_dates": ("2026-01-31",)}, AT_RISK, [fix(ADDITION)]),
    "add above the bound": (PRICED_ADD | {"bound": 0.1}, AT_RISK, [fix(ADDITION)]),
    "add in two zones": (adding(mix(1, zone="x"), mix(1, zone="y")), AT_RISK, [fix(ADDITION)]),
    "add many kinds": (adding(mix(2, zone="x", cost=9.0), mix(1, "small")), AT_RISK, [fix(ADDITION)]),
    "add for a failure": (
        ADD | FOR_FAILURE | counted_as(requests=1.54, daemon_sets=0.44, failure=1.02),
        AT_RISK,
        [fix(ADDITION)],
    ),
    "add for any failure": (ADD | FOR_FAILURE | {"survive": FailureTolerance(2, zone=True)}, AT_RISK, [fix(ADDITION)]),
    "add for growth": (ADD | GROWN, AT_RISK, [fix(ADDITION)]),
    "add for a reserve": (ADD | {"limit": SizeLimit(RESERVE, "cpu_percent < 70")}, AT_RISK, [fix(ADDITION)]),
    "add for a rule": (
        ADD
        | counted_as(requests=1, constraints=1)
        | {"limit": SizeLimit(RULE, "", "shop/web", Violation(Constraint.POD_ANTI_AFFINITY))},
        AT_RISK,
        [fix(ADDITION)],
    ),
    "add optional spares": (adding(mix(2), spare_nodes=1) | FOR_FAILURE, AT_RISK, [fix(ADDITION)]),
    "add for spare replicas": (
        ADD | {"redundancy_saving": RedundancySaving(("shop/web",), 2, 1)},
        AT_RISK,
        [fix(ADDITION)],
    ),
    "add until interrupted": (ADD | {"is_interrupted": True}, AT_RISK, [fix(ADDITION)]),
    "add beside uncounted pods": (ADD | UNCOUNTED, AT_RISK, [fix(ADDITION)]),
    "add one of several shapes": (ADD | alone("", ""), AT_RISK, [fix(ADDITION)]),
    "add the only sound shape": (ADD | alone("", "it misses a reserve"), AT_RISK, [fix(ADDITION)]),
    "add for a resource": (
        ADD | counted_as(requests=1, failure=1) | {"limit": SizeLimit(RESOURCE, "cpu", "shop/web")},
        AT_RISK,
        [fix(ADDITION)],
    ),
    "create": (ADD | {"present": 0}, OK, [to_do(ADDITION)]),
    "create in two currencies": (
        ADD | {"present": 0, "currencies": ("EUR", "USD")},
        UNKNOWN,
        [to_do(ADDITION), needs(SizeConcern.CURRENCIES)],
    ),
    "create in one currency": (ADD | {"present": 0, "currencies": ("USD",)}, OK, [to_do(ADDITION)]),
    # Orders of pods
    "add although an order fails": (
        ADD | in_orders(fails=True, smaller=True),
        AT_RISK,
        [to_do(SizeConcern.ORDER), to_do(ADDITION)],
    ),
    "add for some orders": (ADD | in_orders(smaller=True, is_cut_short=True), AT_RISK, [fix(ADDITION)]),
    "add with unchecked failures": (ADD | in_orders(unchecked=5), AT_RISK, [fix(ADDITION)]),
    "keep although an order fails": (
        KEEP | in_orders(fails=True, is_cut_short=True),
        AT_RISK,
        [to_do(SizeConcern.ORDER)],
    ),
    "keep with unchecked failures": (KEEP | in_orders(unchecked=5), UNKNOWN, []),
    # A pool to replace
    "replace": (REPLACE, OK, [to_do(ADDITION)]),
    "replace without a spare": (ADD | POOL, OK, [to_do(ADDITION)]),
    "replace and lose the spare": (ADD | POOL | {"loses_spare_node": True}, AT_RISK, [to_do(ADDITION)]),
    "replace with nothing": (REPLACE | adding(), OK, [to_do(ADDITION)]),
    "replace with empty spares": (REPLACE | adding(mix(3), empty_spares=[mix(1)]), OK, [to_do(ADDITION)]),
    "replace with only spares": (REPLACE | adding(mix(1), empty_spares=[mix(1)]), OK, [to_do(ADDITION)]),
    "replace behind a PDB": (
        REPLACE | {"drain_blockers": ("shop/db",)},
        WARNING,
        [to_do(SizeConcern.BLOCKED_DRAIN), to_do(ADDITION)],
    ),
    "replace local volumes": (
        REPLACE | {"local_volumes": ("pv-1",)},
        WARNING,
        [to_do(SizeConcern.LOCAL_VOLUMES), to_do(ADDITION)],
    ),
    "replace Spot nodes": (REPLACE | PRICED_ADD | costing(spot_in="removed"), OK, [to_do(ADDITION), needs(ADDITION)]),
    "replace beside Spot nodes": (REPLACE | PRICED_ADD | costing(spot_in="before"), OK, [to_do(ADDITION)]),
    "replace with an outage": (REPLACE | verified(OUTAGE), AT_RISK, [to_do(VERIFICATION), to_do(ADDITION)]),
    # Nodes to remove
    "keep": (KEEP, OK, []),
    "keep for growth": (KEEP | GROWN, OK, []),
    "remove": (REMOVE, OK, [fix(REMOVAL)]),
    "remove as many as a drain names": (removing(*"abc", cost=73.0) | {"present": 9}, OK, [fix(REMOVAL)]),
    "remove more than a drain names": (removing(*"abcd") | {"present": 9}, OK, [fix(REMOVAL)]),
    "remove more than a sentence names": (removing(*"abcdefg") | {"present": 9}, OK, [fix(REMOVAL)]),
    "remove after changes": (
        REMOVE | {"arguments": SizeArguments(has_changes=True), "load_factors": (3.0, 2.0)},
        OK,
        [fix(REMOVAL)],
    ),
    "remove at equal load": (REMOVE | {"load_factors": (2.0, 2.0)}, OK, [fix(REMOVAL)]),
    "remove after Jobs": (removing("c", interrupted_jobs=("shop/report",)), OK, [to_do(REMOVAL), fix(REMOVAL)]),
    "remove below minima": (
        REMOVE | limited(("web", "nodes", 3, 2, -1), ("", "cluster-cpu", 14_000, 11_500, -1)),
        OK,
        [to_do(REMOVAL), to_do(REMOVAL), fix(REMOVAL)],
    ),
    "remove beside uncounted pods": (removing(withheld_nodes=1) | UNCOUNTED, UNKNOWN, []),
    "keep idle nodes": (
        KEEP | idling(("web", "failover", 1.0, 73.0), ("web", "stranded", 0.01, 0.01), ("web", "pinned", 0, 0.0)),
        OK,
        [],
    ),
    "keep idle pools": (
        KEEP | idling(("web", "withheld", 1.0, None), ("db", "withheld", 2.0, 9.0), ("db", "pinned", 0.5, 2.0)),
        OK,
        [],
    ),
    "lack a spare": (LACK_SPARE | idling(("web", "failover", 1.0, 73.0)), AT_RISK, [to_do(Concern.NODE_FAILURE)]),
    "lack a spare in some orders": (
        LACK_SPARE | in_orders(fails=True) | {"waits_for_new_node": True},
        AT_RISK,
        [to_do(Concern.NODE_FAILURE)],
    ),
    # The verification of a saving
    "remove unverified": (REMOVE | {"verification": None}, OK, [to_do(REMOVAL)]),
    "remove within targets": (REMOVE | verified(has_targets=True), OK, [fix(REMOVAL)]),
    "remove with an outage": (REMOVE | verified(OUTAGE), AT_RISK, [to_do(VERIFICATION), to_do(REMOVAL)]),
    "remove without a simulation": (REMOVE | verified(unknown=1, error="no node is Ready."), UNKNOWN, [to_do(REMOVAL)]),
    "remove beyond the budget": (
        REMOVE | verified(unknown=2, doubt=CheckDoubt.NOT_SIMULATED),
        UNKNOWN,
        [to_do(REMOVAL)],
    ),
    "remove with an unfollowed HPA": (
        REMOVE | verified(doubt=CheckDoubt.UNFOLLOWED_HPAS, doubted=["shop/web"]),
        UNKNOWN,
        [to_do(VERIFICATION), to_do(REMOVAL)],
    ),
    "remove with a missed target": (
        REMOVE | verified(has_targets=True, violations=[OUTAGE._replace(status=Status.VIOLATED)]),
        AT_RISK,
        [to_do(VERIFICATION), fix(REMOVAL)],
    ),
    "remove with an undecided target": (
        REMOVE | verified(has_targets=True, violations=[OUTAGE._replace(status=Status.UNDECIDED)]),
        UNKNOWN,
        [fix(REMOVAL)],
    ),
    # No set of nodes
    "no fit for DaemonSets": (not_fitting(), BLOCKED, []),
    "no fit on an empty node": (not_fitting(TOO_LARGE, fits_no_node=True), BLOCKED, [to_do(NO_FIT)]),
    "no fit within max": (not_fitting(TOO_LARGE, is_at_max=True) | {"bound": math.inf}, BLOCKED, [to_do(NO_FIT)]),
    "no fit without workers": (not_fitting(TOO_LARGE, lacks_shapes=True), BLOCKED, [to_do(NO_FIT)]),
    "no fit for a label": (not_fitting(pending(pod_spec={"nodeSelector": {"disk": "ssd"}})), BLOCKED, [to_do(NO_FIT)]),
    "no fit for a named node": (
        not_fitting(pending(pod_spec={"nodeSelector": {"kubernetes.io/hostname": "gone"}})),
        BLOCKED,
        [to_do(NO_FIT)],
    ),
    "no fit for a rule": (
        not_fitting(leave_pending(b.deployment("shop/apart", 4, pod_spec={"affinity": b.anti_affinity("apart")}))),
        BLOCKED,
        [to_do(NO_FIT)],
    ),
    "no fit within limits": (
        not_fitting() | limited(("web", "nodes", 3, 5, 2), ("web", "cluster-cpu", 14_000, 21_500, 2)),
        BLOCKED,
        [to_do(NO_FIT), to_do(NO_FIT)],
    ),
    "no fit in two currencies": (
        not_fitting(TOO_LARGE) | POOL | {"currencies": ("EUR", "USD")},
        BLOCKED,
        [to_do(NO_FIT), needs(SizeConcern.CURRENCIES)],
    ),
    # Pods that nodes do not help
    "add beside stuck pods": (
        ADD | {"unplaceable": ("shop/stuck",)},
        AT_RISK,
        [to_do(Concern.STUCK_PODS), fix(ADDITION)],
    ),
    "keep beside rejected pods": (KEEP | REJECTED, DEGRADED, [to_do("shop/web")]),
    "add beside Pending control-plane pods": (
        ADD | {"control_plane_workloads": {"ops/cloud": True}},
        DEGRADED,
        [to_do(SizeConcern.CONTROL_PLANE), to_do(ADDITION)],
    ),
    "add beside control-plane pods": (
        ADD | {"control_plane_workloads": {"ops/cloud": False}},
        AT_RISK,
        [to_do(SizeConcern.CONTROL_PLANE), fix(ADDITION)],
    ),
    "keep a spare that admission wastes": (KEEP | NOT_REPLACED, WARNING, [to_do(SizeConcern.NOT_REPLACED)]),
    "survive although admission rejects": (
        KEEP | NOT_REPLACED | FOR_FAILURE,
        DEGRADED,
        [to_do(SizeConcern.NOT_REPLACED)],
    ),
    "survive with a blocked replacement": (
        KEEP | {"blocked_replacements": BLOCKED_REPLACEMENTS.build([BlockedReplacementRow("a", "shop/db", 1)])},
        WARNING,
        [],
    ),
    # Reserves
    "keep a reserve": (KEEP | reserving("cpu_percent < 90"), OK, []),
    "miss a reserve": (KEEP | reserving("cpu_percent < 10"), AT_RISK, [to_do(Concern.RESERVE)]),
    "miss a zone reserve": (KEEP | reserving("cpu_percent(*, zone) < 90"), AT_RISK, [to_do(Concern.RESERVE)]),
    "miss a node reserve": (KEEP | reserving("cpu_percent(*, node) < 90"), AT_RISK, [to_do(Concern.RESERVE)]),
    # Load and usage
    "add although overloaded": (ADD | overloaded(), AT_RISK, [to_do(SizeConcern.OVERLOAD), to_do(ADDITION)]),
    "remove although overloaded": (REMOVE | overloaded(), AT_RISK, [to_do(SizeConcern.OVERLOAD), to_do(REMOVAL)]),
    "lack a spare for the load": (LACK_SPARE | overloaded(Bottleneck.NODES), AT_RISK, [to_do(Concern.NODE_FAILURE)]),
    "scale up": (KEEP | relieved(Lever.REPLICAS), AT_RISK, [fix(SizeConcern.LOAD)]),
    "scale up on new nodes": (ADD | relieved(Lever.REPLICAS), AT_RISK, [fix(SizeConcern.LOAD)]),
    "scale up in a new pool": (REPLACE | relieved(Lever.REPLICAS), AT_RISK, [to_do(SizeConcern.LOAD)]),
    "decide on the load": (KEEP | relieved(Lever.DECIDE), AT_RISK, [to_do(SizeConcern.OVERLOAD)]),
    "use more than requested": (
        KEEP | {"overuse": Overuse("c", "memory", 1.5, 1)},
        WARNING,
        [to_do(SizeConcern.OVERUSE)],
    ),
    "right-size and remove": (
        REMOVE | right_sized() | {"with_old_requests": lambda: build_sizing(KEEP)},
        OK,
        [to_do(SizeConcern.REQUESTS), to_do(REMOVAL)],
    ),
    "right-size by thin usage": (
        ADD
        | right_sized(has_history=False, known=2)
        | {"with_old_requests": lambda: build_sizing(LACK_SPARE), "withheld": (OUTAGE,)},
        AT_RISK,
        [to_do(SizeConcern.REQUESTS), to_do(ADDITION)],
    ),
    "right-size without nodes": (right_sized() | {"state": None, "present": 0}, OK, [to_do(SizeConcern.REQUESTS)]),
    "right-size without usage": (KEEP | {"usage": UsageCoverage(0, 3)}, UNKNOWN, [needs(SizeConcern.USAGE)]),
    "hold requests for short usage": (KEEP | held(HoldReason.SHORT_USAGE), WARNING, [needs(SizeConcern.USAGE)]),
    "hold requests for a VPA": (KEEP | held(HoldReason.VPA), OK, []),
    # Large pods
    "preempt to add fewer": (
        preempting(mix(1, cost=100.0, plan=PREEMPTING)),
        AT_RISK,
        [fix(ADDITION), fix(LARGE_PODS)],
    ),
    "preempt to add none": (preempting() | after_rollouts(), AT_RISK, [fix(ADDITION), fix(LARGE_PODS)]),
    "preempt without a template": (preempting(workload="shop/bare"), AT_RISK, [fix(ADDITION), to_do(LARGE_PODS)]),
    "outlast rollouts by nothing": (KEEP | after_rollouts(), WARNING, [to_do(LARGE_PODS)]),
    "outlast rollouts by a node": (KEEP | after_rollouts(ONE_MORE, ONE_MORE), WARNING, [fix(LARGE_PODS)]),
    "outlast rollouts by a kept node": (
        REMOVE | after_rollouts(ONE_MORE, ONE_MORE),
        WARNING,
        [fix(REMOVAL), fix(LARGE_PODS)],
    ),
    "outlast rollouts by priority": (KEEP | after_rollouts(PRIORITY), WARNING, [fix(LARGE_PODS)]),
    "outlast rollouts by priority or a node": (KEEP | after_rollouts(PRIORITY, ONE_MORE), WARNING, [fix(LARGE_PODS)]),
    "outlast rollouts in a full pool": (
        KEEP | after_rollouts(LastingPlan([mix(1)], 1.0, full_pools=("web",))),
        WARNING,
        [to_do(LARGE_PODS)],
    ),
    "outlast rollouts in a new pool": (
        REPLACE | after_rollouts(ONE_MORE, ONE_MORE),
        WARNING,
        [to_do(ADDITION), to_do(LARGE_PODS)],
    ),
}


def answer(name):
    return advise(build_sizing(CASES[name][0]))


@pytest.mark.parametrize("name", CASES)
def test_verdict_and_fixes(name):
    result, (_, verdict, expected) = answer(name), CASES[name]
    fixes = [(fix.label, fix.subjects[0]) for fix in list_fixes(result.fixes) if fix.subjects != (MISSING_INPUT,)]
    assert (result.verdict, fixes) == (verdict, expected)


@pytest.mark.parametrize(
    ("name", "status", "next_command", "has_bound"),
    [
        ("add", "FULL", None, False),
        ("add for a failure", "AT RISK", None, False),
        ("add for growth", "AT RISK", None, False),
        ("add for a reserve", "AT RISK", None, False),
        ("add although overloaded", "AT RISK", None, False),
        ("add beside uncounted pods", "FULL", None, True),
        ("no fit within max", "NO FIT", None, False),
        ("replace", "OK", "drain", False),
        ("replace without a spare", "OK", "size", False),
        ("replace behind a PDB", "WARNING", None, False),
        ("keep", "OK", None, False),
        ("remove as many as a drain names", "OK", "drain", False),
        ("remove more than a drain names", "OK", None, False),
        ("remove after changes", "OK", None, False),
        ("remove beside uncounted pods", "UNKNOWN", None, True),
        ("right-size and remove", "OK", None, False),
    ],
)
def test_status_next_command_and_bound(name, status, next_command, has_bound):
    report = size_answer(answer(name))
    step = report.foot.next_step
    assert (report.status_word, step and step.command.arguments[0], bool(report.bound)) == (
        status,
        next_command,
        has_bound,
    )


@pytest.mark.parametrize(
    ("after_fix", "label"), [(KEEP, Label.FIX), (ADD, Label.TO_DO), (KEEP | relieved(Lever.REPLICAS), Label.TO_DO)]
)
def test_raises_are_a_fix_only_if_nothing_more_is_needed_after_them(after_fix, label):
    result = advise(build_sizing(CASES["scale up"][0]), after_fix)
    assert [fix.label for fix in list_fixes(result.fixes)] == [label]


def describe(name):
    """Yield all that ``size`` itself says in the case *name*, without the layout of a screen."""
    result = answer(name)
    report = size_answer(result)
    yield f"{name}: {report.status_word} {report.headline}"
    for block in report.blocks:
        yield f"  {block.title} | {block.why}"
    for fix in list_fixes(result.fixes):
        measured = [f"{finding.measure.name} {finding.before} → {finding.after}" for finding in fix.findings[:1]]
        parts = [f"{fix.label}: {fix.text}", format_options(fix.changes), *map(str, fix.commands), *measured]
        yield "  " + " | ".join(filter(None, parts))
    for grid in filter(None, [report.table, report.second_table]):
        for cells in [[column.title for column in grid.columns], *([cell.text for cell in row] for row in grid.rows)]:
            yield "    " + " | ".join(cells)
    for label in ("findings", "checked", "assumed", "not_checked", "more"):
        yield from (f"  {label}: {sentence}" for sentence in getattr(report.foot, label))


def test_wording(request):
    assert_transcript(request, "size-cases", "\n\n".join("\n".join(describe(name)) for name in CASES) + "\n")
