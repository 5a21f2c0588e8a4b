"""Say what the plan of ``size`` was checked under, what it assumes, and what to run next."""

from collections.abc import Iterator

from gxsim.analysis.base.fix_table import Label, list_fixes, select_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.capacity_fixes import Concern
from gxsim.analysis.capacity.sizing.result import REMOVED, SCHEDULED, Sizing
from gxsim.analysis.capacity.sizing.surplus_tables import IdlePart
from gxsim.analysis.capacity.sizing.verification import SavingVerification
from gxsim.analysis.fit.placement.cost import is_spot_at_list_price
from gxsim.analysis.fit.sampling import MAX_CHECKED_FAILURES
from gxsim.commands.capacity.size.report.grids import group_by_part
from gxsim.commands.capacity.size.report.headline import describe_failures, is_left_to_autoscaler
from gxsim.commands.capacity.size.report.problems import find_assumption
from gxsim.loader.nodes.prices import list_price_regions
from gxsim.model.k8s.metrics import MIN_P95_SAMPLES
from gxsim.report.capacity.devices import describe_devices
from gxsim.report.capacity.names import join_names
from gxsim.report.capacity.prices import describe_list_prices, describe_missing_prices
from gxsim.report.capacity.problems import describe_added_pods
from gxsim.report.capacity.reserves import describe_hidden_pool, describe_kept_reserves
from gxsim.report.common.answer import Essential
from gxsim.report.common.assumed import assumed_caveats
from gxsim.report.common.block import Foot, NextStep
from gxsim.report.common.cost import SPOT_ON_DEMAND
from gxsim.report.text.formatting import counted, listed
from gxsim.util.sentences import Option, Sentence, gxsim_command

MAX_DRAINED_NODES = 3  # that a suggested command names
NO_NODES = Sentence("The input has no nodes, so the pods may not fit. Add them, or ", Option("--shape"), ".")


def build_foot(result: Sizing) -> Foot:
    """Build the foot of an answer that plans nodes."""
    foot = Foot(
        findings=[*_list_findings(result)],
        assumed=[*_list_assumptions(result), *assumed_caveats(find_assumption(result))],
        not_checked=[*_list_gaps(result)],
        next_step=_choose_next_step(result),
    )
    foot += describe_right_sizing(result)
    if result.state is None or result.withholds_removal:  # The rest describes nodes that are not recommended.
        return foot
    setting = result.limit.setting if result.limit and result.is_enough and not result.lacks_n_minus_1 else None
    more = [Sentence("Fewer nodes may suffice with this setting: ", setting.action, ".")] if setting else []
    return foot + Foot(checked=[*_list_checks(result)], more=more) + _describe_prices(result)


def describe_right_sizing(result: Sizing) -> Foot:
    """Say why requests are withheld, and where the usage behind the new ones is thin."""
    findings = [f"Some requests stay as they are; otherwise {violation}." for violation in result.withheld[-1:]]
    not_checked: list[str] = []
    if result.requests and (thin := sum(not row.has_history for row in result.requests.records())):
        samples = f"under {MIN_P95_SAMPLES} samples of usage"
        not_checked.append(Essential(f"With {samples}, the peaks of {counted(thin, 'workload')} may be higher."))
    if (usage := result.usage) and usage.known and usage.is_partial:
        not_checked.append(f"Usage is known for {usage.known} of {usage.pods} pods; the others keep their requests.")
    return Foot(findings=findings, not_checked=not_checked)


def _list_findings(result: Sizing) -> Iterator[str]:
    """Yield the drawbacks of the plan that have no block."""
    if result.blocked_replacements:
        names = join_names([row.workload for row in result.blocked_replacements.records()], 44)
        yield f"After a failure, anti-affinity keeps a new pod of {names} Pending until the old pod is deleted."
    if _replaces_without_spare(result):
        yield "The new nodes keep no capacity for a failure."
    if result.load_factors and result.load_factors[1] < result.load_factors[0]:
        before, after = result.load_factors
        load = "this load" if result.arguments.has_changes else "today's load"
        yield f"With this plan, the load that fits falls from {before:g} to {after:g} times {load}."
    yield from map(describe_hidden_pool, result.hidden_pools[:1])
    yield from describe_devices(result.devices)


def _list_checks(result: Sizing) -> Iterator[str]:
    yield from describe_kept_reserves(result.reserve_check)
    if result.lacks_n_minus_1 or result.depends_on_order:
        return
    yield from _describe_verification(result.verification)
    if result.is_enough and not (result.verification or result.records_of(REMOVED)):
        scope = ", except for pods that cannot move" if result.waiting_pods else ""
        yield f"These nodes have capacity for {describe_failures(result.survive)}{scope}."
    if result.is_proven and not result.is_enough:
        yield f"No {'cheaper' if result.is_priced else 'smaller'} set of these nodes fits."


def _describe_prices(result: Sizing) -> Foot:
    """Say which prices the costs rest on, and how to give missing ones."""
    assert result.state is not None
    nodes, prices, assumed = result.state.nodes, result.prices, []
    if prices.spot or any(map(is_spot_at_list_price, nodes)):
        assumed.append(SPOT_ON_DEMAND)
    if dates := sorted({*result.price_dates, *(prices.list_dates if result.cost else ())}):
        assumed.append(describe_list_prices(dates, sorted({*prices.list_regions, *list_price_regions(nodes)})))
    is_unpriced = result.cost or any(entry.cost_per_month is None for entry in result.records_of(SCHEDULED))
    return Foot(assumed=assumed, not_checked=[*describe_missing_prices(prices)] if is_unpriced else [])


def _list_assumptions(result: Sizing) -> Iterator[str]:
    if extent := result.load_range:
        carried = f"{extent.describe(' to ')} times the measured load"
        yield Essential(f"Usage grows in step with the load. In practice, this plan may carry {carried}.")
    if architectures := result.new_architectures:
        names = listed(sorted({*architectures.values()}))
        yield Essential(f"Every image supports {names}, the architecture of {join_names([*architectures], 40)}.")
    yield from describe_added_pods(result.added)


def _list_gaps(result: Sizing) -> Iterator[str]:
    if result.is_interrupted:
        yield Essential("The search was interrupted; this is the best plan so far.")
    if result.state is None:
        return
    if result.unchecked_failures and result.verdict is Verdict.UNKNOWN:
        failures = f"{MAX_CHECKED_FAILURES:,} largest of {MAX_CHECKED_FAILURES + result.unchecked_failures:,} failures"
        yield Essential(f"Only the {failures} were checked, so another may leave pods Pending.")
    if (check := result.order_check) and check.recommended.is_cut_short and not check.workloads:
        orders = counted(check.recommended.orders, "order")
        yield f"Pods were scheduled in only {orders}; another may leave one Pending."
    if not (result.is_enough or result.is_proven):
        yield f"A {'cheaper' if result.is_priced else 'smaller'} set of nodes may exist."


def _replaces_without_spare(result: Sizing) -> bool:
    """Return True if the plan replaces nodes without a spare one, as it is today or was asked for."""
    has_said_so = result.resilience or result.loses_spare_node
    return bool(result.replaced_nodes) and result.state is not None and not (any(result.survive) or has_said_so)


def _choose_next_step(result: Sizing) -> NextStep | None:
    """Suggest the search that follows the plan, or a drain of the nodes that go."""
    fixes = list_fixes(result.fixes)
    tried = [fix for fix in select_fixes(fixes, [Concern.NODE_FAILURE]) if fix.label is Label.FIX]
    if tried and result.idle and IdlePart.WITHHELD in group_by_part(result.idle):
        changes = [Option(change.flag, change.value) for change in tried[0].changes]
        command = gxsim_command("size", *changes, *result.arguments.options)
        return NextStep("Simulate the fix, which copies a node, and see whether others can then be removed", command)
    if (result.lacks_n_minus_1 and result.pending_fix and not tried) or _replaces_without_spare(result):
        command = gxsim_command("size", Option("--survive", "node"), *result.arguments.options)
        return NextStep("Find the cheapest nodes that survive any node failure", command)
    if result.replaced_pool and result.replaced_nodes and result.state is not None and not result.drain_blockers:
        command = gxsim_command("drain", f"pool/{result.replaced_pool}", Option("--all"))
        return NextStep("See what the drain of the old nodes interrupts", command)
    removed = [] if is_left_to_autoscaler(fixes) else [node.shape for node in result.records_of(REMOVED)]
    if 0 < len(removed) <= MAX_DRAINED_NODES and not (result.arguments.has_changes or result.requests):
        return NextStep("See what the drain interrupts", gxsim_command("drain", *removed))
    return None


def _describe_verification(verification: SavingVerification | None) -> Iterator[str]:
    """Yield what was simulated without new harm."""
    if verification is None or verification.added or verification.checks[-1].error:
        return
    yield f"Simulating {verification.scope} with this plan showed no new outage or overload."
    if verification.has_targets and verification.verdict is Verdict.OK:
        yield "All recovery targets hold."
