"""The report of ``gxsim run --replay``: cost, node-hours, and what overloaded workloads or kept pods Pending."""

from collections.abc import Iterator

from gxsim.analysis.base.fix_table import FIXES, list_fixes, select_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect, MemoryKills
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.questions.scenario.replay import Replay
from gxsim.analysis.questions.scenario.replay_fixes import impact_key
from gxsim.loader.nodes.prices import PRICE, format_money
from gxsim.model.base.input_limits import LIMIT_FACTOR, OPTION
from gxsim.model.base.notes import ABOUT_SERVICES
from gxsim.model.base.table import Table
from gxsim.model.k8s.node_pool import Scaler
from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Block, Foot
from gxsim.report.common.cost import SPOT_ON_DEMAND
from gxsim.report.common.document import tables_document
from gxsim.report.failures.impacts import full_title
from gxsim.report.text.formatting import approximate_duration, listed
from gxsim.report.text.grid import Grid, Heading, heading, row
from gxsim.report.text.table_drawing import draw_table
from gxsim.simulation.results.replay import LIMITS, REPLICA_ERRORS, USAGE_GAPS, ReplayLimitRow, UsageGapRow
from gxsim.util.sentences import Code, Option, Sentence, as_sentence
from gxsim.util.units import counted, human_duration, plural


def replay_answer(result: Replay) -> Answer:
    """Report whether the cluster held, and what it cost."""
    unknowns, limits = list(_describe_unknowns(result)), _limits_grid(result)
    caveats = _price_foot(result).sentences
    return Answer(
        verdict=result.verdict,
        headline=f"{_describe_outcome(result)} {_describe_cost(result)}",
        table=limits if limits.rows else None,
        blocks=list(_build_blocks(result)),
        foot=Foot(not_checked=unknowns) + _describe_totals(result) + _price_foot(result),
        details=lambda: [_impacts_grid(result), *_draw_accuracy(result)],
        list_tables=lambda: result.tables,
        document=lambda: tables_document(
            "ReplayResult", result.tables.values(), passed=result.passed, caveats=[*unknowns, *caveats]
        ),
        main_table="history",
        beginning=result.beginning,
        about=(ABOUT_SERVICES,),
        cluster_wide_parts="cost, nodes and totals",
    )


def _describe_outcome(result: Replay) -> str:
    """Describe the worst impact, or else say that there is none."""
    worst = max(result.impacts, key=lambda impact: impact.verdict, default=None)
    if worst is None or worst.verdict is Verdict.OK:
        return "No outage or lasting overload was found."
    return f"{full_title(worst)}: {_describe_effect(worst)}."


def _draw_accuracy(result: Replay) -> Iterator[Grid]:
    """Yield the tables on how far the replay can be trusted."""
    errors = (heading(column)._replace(keep_if_constant=True) for column in REPLICA_ERRORS.columns)
    yield draw_table(result.tables[REPLICA_ERRORS.name], "Recorded and simulated replicas", *errors)
    gaps: Table[UsageGapRow] = result.tables[USAGE_GAPS.name]
    yield draw_table(
        gaps,
        "Gaps in the usage",
        Heading("Workload", keep_if_constant=True, column="workload"),
        Heading("Time", keep_if_constant=True, column="time"),
        (Heading("Length", numeric=True, keep_if_constant=True), lambda gap: approximate_duration(gap.duration_s)),
    )


def _describe_cost(result: Replay) -> str:
    totals = result.totals
    usage = f"In {human_duration(totals.hours * 3600)}, the cluster uses {totals.node_hours:,.1f} node-hours"
    if totals.cost is None:
        return f"{usage}."
    cost, monthly = (format_money(amount, totals.currency) for amount in (totals.cost, totals.cost_per_month))
    if totals.cost_per_month is None:
        return f"{usage} and costs {cost}."
    return f"{usage} and costs {cost} ({monthly} a month)."


def _build_blocks(result: Replay) -> Iterator[Block]:
    """Yield a block for each fix, on the worst of the impacts that it is for."""
    worst_first = sorted(result.impacts, key=lambda impact: impact.verdict, reverse=True)
    fixes, blocks = list_fixes(result.tables[FIXES.name]), set[str]()
    for impact in worst_first:
        key = impact_key(impact)
        if impact.verdict is Verdict.OK or key in blocks:
            continue
        blocks.add(key)
        alike = [other for other in worst_first if other is not impact and other.is_felt and impact_key(other) == key]
        yield Block(
            title=f"{full_title(impact)}: {_describe_effect(impact)}",
            why=_explain_impact(impact, result),
            breaks=f"Also down at some time: {listed([*map(full_title, alike)], 3)}." if alike else "",
            fixes=select_fixes(fixes, [key]),
        )


def _describe_effect(impact: Impact) -> str:
    length = human_duration(impact.observed_s or impact.downtime_s or 0.0)
    if impact.effect is Effect.OVERLOADED:
        return f"overloaded for {length}"
    if impact.effect is Effect.OUT_OF_MEMORY:
        return "runs out of memory"
    if impact.effect is Effect.PENDING:
        return f"pods are Pending for up to {length}"
    return f"{'down' if impact.effect is Effect.DOWN else 'may be down'} for {length} in all"


def _explain_impact(impact: Impact, result: Replay) -> str:
    if impact.effect is Effect.OUT_OF_MEMORY:
        kills = (other for other in result.impacts if impact_key(other) == impact_key(impact))
        nodes = listed(sorted({kill.payload_as(MemoryKills).node for kill in kills}), 3)
        return f"Its pods are OOMKilled or evicted for memory on {nodes}."
    return as_sentence(str(impact.reason).rstrip(".") or "the replay recorded no cause")


def _describe_totals(result: Replay) -> Foot:
    totals = result.totals
    failed = [verdict for verdict in result.verdicts if not verdict.holds]
    nodes = counted(totals.max_nodes, "node")
    if totals.min_nodes < totals.max_nodes:
        nodes = f"{totals.min_nodes} to {nodes}"
    evictions = f", and its autoscalers evict {counted(totals.evictions, 'pod')}" if totals.evictions else ""
    checked = [f"The cluster has {nodes}{evictions}."]
    if errors := REPLICA_ERRORS.read(result.tables):
        mean_error, recorded = sum(error.mean_error for error in errors), sum(error.recorded for error in errors)
        checked.append(
            f"The simulation differs by {mean_error:.1f} from the {recorded:.1f} recorded replicas on average."
        )
    findings = [
        f"The expectation {entry.expectation.text} fails (observed: {entry.observed_text})." for entry in failed
    ]
    return Foot(findings=findings, checked=checked)


def _describe_unknowns(result: Replay) -> Iterator[str]:
    if gaps := USAGE_GAPS.read(result.tables):
        longest = max(gaps, key=lambda gap: gap.duration_s)
        where = f"{human_duration(longest.duration_s)} of {longest.workload} from {longest.time} UTC"
        yield f"The usage has {counted(len(gaps), 'gap')}, in which the load is held. The longest is {where}."
    if hpas := result.unfollowed_hpas:
        subject = f"{plural(len(hpas), 'HPA', 'HPAs')} {listed(hpas, 2)}"
        yield f"{subject} may scale differently: a CPU series is missing, or another metric is not replayed."
    if pools := result.undecided_pools:
        yield f"Pool {listed(pools, 2)} may remove more nodes: a setting or a price is unknown."
    if result.is_throttled:
        yield "The autoscaler is too busy to simulate in full. Real cost and evictions may differ."
        if any(pool.scaler is Scaler.KARPENTER for pool in result.case.cluster.node_pools):
            more_work = Code(f"{OPTION}={10 * LIMIT_FACTOR}")
            yield Sentence("Replay a shorter period, or set ", more_work, " to allow ten times the work.")
    if faults := result.missed_faults:
        subject = f"{plural(len(faults), 'Fault', 'Faults')} {listed(faults, 2)}"
        yield f"{subject} hit no node. Autoscalers remove nodes in a replay, so select them by label or with mode: one."


def _price_foot(result: Replay) -> Foot:
    if result.totals.cost is None:
        option = Option("--set", f"node/*:metadata.annotations[{PRICE}]=0.20USD")
        return Foot(not_checked=[Sentence("Costs are unknown. To give all nodes one hourly price, add ", option)])
    return Foot(assumed=[SPOT_ON_DEMAND] if result.has_spot_nodes else [])


def _minutes(minutes: float) -> str:
    return human_duration(60 * minutes) if minutes else "none"


def _limits_grid(result: Replay) -> Grid:
    limits: Table[ReplayLimitRow] = result.tables[LIMITS.name]
    return draw_table(
        limits,
        "Limits",
        "workload",
        ("overload_minutes", lambda limit: _minutes(limit.overload_minutes)),
        ("pending_minutes", lambda limit: _minutes(limit.pending_minutes)),
        "evictions",
        "limited_by",
    )


def _impacts_grid(result: Replay) -> Grid:
    rows = tuple(
        row(full_title(impact), human_duration(impact.observed_s), str(impact.reason))
        for impact in result.impacts
        if impact.is_down
    )
    columns = Heading("Object"), Heading("Downtime", numeric=True), Heading("Why")
    return Grid(name="impacts", title="Outages", columns=columns, rows=rows)
