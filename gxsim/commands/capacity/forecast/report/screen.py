"""Report the plan for growing workloads or load, and join that with the sections on storage and on measured trends."""

from collections.abc import Iterator, Sequence

from gxsim.analysis.base.fix_table import Fix, list_fixes, select_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.large_pods import PreemptionSaving
from gxsim.analysis.capacity.load.load_result import ZONE_DOWN, LoadLimits
from gxsim.commands.capacity.forecast.capacity_forecast import CapacityForecast
from gxsim.commands.capacity.forecast.fixes.subjects import Subject
from gxsim.commands.capacity.forecast.growth import MONTHS, NOW, PodGrowthForecast
from gxsim.commands.capacity.forecast.load_growth import LOAD_MONTHS, LoadForecast
from gxsim.commands.capacity.forecast.measured_load import MeasuredRate
from gxsim.commands.capacity.forecast.plan.steps import CapacityPlan, StepKind
from gxsim.commands.capacity.forecast.plan.usage_floor import UsageExcess
from gxsim.commands.capacity.forecast.report.budget import (
    bill_grid,
    budget_foot,
    describe_origin,
    plan_headline,
    range_grid,
)
from gxsim.commands.capacity.forecast.report.plan import all_steps_grid, plan_grid
from gxsim.commands.capacity.forecast.report.section import DatedBlock, Section, order_blocks
from gxsim.commands.capacity.forecast.report.step_blocks import build_step_blocks
from gxsim.commands.capacity.forecast.report.storage_screen import storage_section
from gxsim.commands.capacity.forecast.report.trends import trend_section
from gxsim.commands.capacity.forecast.result import StorageForecast
from gxsim.commands.capacity.forecast.trends import TRENDS
from gxsim.commands.capacity.forecast.wording.times import Calendar
from gxsim.model.base.notes import ABOUT_ETCD
from gxsim.report.capacity.extrapolation import describe_extrapolation
from gxsim.report.capacity.load import (
    describe_coverage,
    describe_undecided_objectives,
    describe_unseen_limits,
    path_outage_block,
)
from gxsim.report.capacity.pinned_outages import with_pinned_outages
from gxsim.report.capacity.problems import (
    EVEN_GAPS,
    describe_caps,
    describe_floors,
    describe_large_pods,
    describe_redundancy_saving,
    title_large_pods,
)
from gxsim.report.common.answer import Answer, Detail, Essential
from gxsim.report.common.assumed import assumed_caveats, mark_assumed
from gxsim.report.common.block import Block, Foot
from gxsim.report.common.document import tables_document
from gxsim.report.text.grid import Grid
from gxsim.simulation.reasons.pools import refusal_reason
from gxsim.util.sentences import Option, Sentence, join_sentences
from gxsim.util.units import counted, human_bytes, listed

CLUSTER_WIDE_STORAGE = "node disks, etcd and documented values"


def forecast_answer(result: StorageForecast, *, with_fixes: bool = True) -> Answer:
    """Report the plan and the earliest limit, with a block for each action in the order of their dates.

    Trying fixes takes time, which *with_fixes* can turn off.
    """
    fixes, capacity = list_fixes(result.fixes) if with_fixes else [], result.capacity
    sections = _list_sections(result, fixes)
    leading = sections[:1]
    if capacity:
        leading += [section for section in sections[1:] if section.has_finding][:1]
    table = next((section.table for section in leading if section.table and section.table.rows), None)
    foot = Foot()
    for section in sections:
        foot += section.foot if section in leading or section.has_finding else section.foot.map(Detail)
    if capacity:
        foot += Foot(checked=[section.headline for section in sections if section.holds])
    is_about_storage = bool(result.levels.rows or not capacity) and not (result.has_only_trends and result.trends)
    answer = Answer(
        verdict=result.verdict,
        headline=join_sentences(section.headline for section in sorted(leading, key=lambda section: section.days)),
        blocks=order_blocks(block for section in sections for block in section.blocks),
        table=table,
        second_table=sections[0].second_table,
        foot=foot + Foot(assumed=list(describe_origin(result.start, result.first_day))),
        details=lambda: _list_details(result, sections, table),
        list_tables=lambda: result.tables,
        document=lambda: tables_document("ForecastResult", result.tables.values()),
        main_table=_name_main_table(result),
        beginning=result.beginning,
        about=(ABOUT_ETCD,) if is_about_storage else (),
        cluster_wide_parts=f"pod capacity, {CLUSTER_WIDE_STORAGE}" if capacity else CLUSTER_WIDE_STORAGE,
        has_own_rows=True,
        explains_gaps=bool(capacity and not result.plan),
    )
    if capacity is None:
        return answer
    return with_pinned_outages(answer, capacity.pinned_outages, is_asked=capacity.is_survival_asked, fixes=fixes)


def _list_sections(result: StorageForecast, fixes: Sequence[Fix]) -> list[Section]:
    """Return the plan, if one is asked for, and then the storage and the trends. The earlier limit comes first."""
    sections = [storage_section(result, fixes)] if result.levels.rows else []
    if result.trends:
        is_first = result.is_trend_first or result.trends.unplanned
        sections.insert(0 if is_first else len(sections), trend_section(result.trends, result.origin, fixes))
    if result.capacity:
        sections.insert(0, _plan_section(result.capacity, fixes))
    return sections or [Section(headline="No usage over time is left to forecast from.")]


def _name_main_table(result: StorageForecast) -> str:
    if result.capacity:
        return LOAD_MONTHS.name if result.load_growth else MONTHS.name
    return TRENDS.name if result.has_only_trends and result.is_trend_first else "disks"


def _list_details(result: StorageForecast, sections: Sequence[Section], shown: Grid | None) -> Iterator[Grid]:
    if result.trend_steps:
        yield all_steps_grid(result.trend_steps, Calendar(result.first_day, end=result.trend_steps[-1].month + 1))
    for section in sections:
        if section.table and section.table is not shown:
            yield section.table
        yield from section.details()


def _plan_section(capacity: CapacityForecast, fixes: Sequence[Fix]) -> Section:
    """Report the plan of *capacity*. An hourly bill replaces the table of its steps, unless somebody has to act."""
    demand, plan = capacity.demand, capacity.plan
    if plan is None:
        usage = _build_usage_block("The input has no CPU usage, and requests say nothing about load.", fixes)
        return Section(headline="Load cannot be forecast without CPU usage.", blocks=[usage])
    if isinstance(demand, LoadForecast):
        own = _report_load(demand, plan, fixes)
    else:
        own = _report_growth(demand, fixes)
    sentences = [*describe_caps(capacity.replica_caps), own.headline, *describe_floors(capacity.replica_floors)]
    bills = [bill_grid(plan)] if plan.hourly_pools else []
    return Section(
        headline=join_sentences(sentences),
        blocks=own.blocks,
        table=bills[0] if bills and not plan.actions else plan_grid(plan),
        second_table=range_grid(plan),
        foot=own.foot + budget_foot(plan),
        details=lambda: [all_steps_grid(plan.steps, Calendar.of(plan)), *bills],
    )


def _report_growth(growth: PodGrowthForecast, fixes: Sequence[Fix]) -> Section:
    plan, headline = growth.plan, [plan_headline(growth.plan)]
    blocks = list(build_step_blocks(plan.actions, plan.timeline, Calendar.of(plan), fixes))
    if saving := growth.preemption_saving:  # It may change the first order.
        blocks.append(DatedBlock(min((dated.days for dated in blocks), default=0), _large_pod_block(saving, fixes)))
        headline.append(describe_large_pods(saving, saving.planned - saving.nodes))
    if binding := growth.binding_excesses:  # Low requests only hide that nodes are due.
        blocks.append(DatedBlock(max((dated.days for dated in blocks), default=0), _excess_block(binding, fixes)))
    assumed: list[str] = [Detail(_describe_excess(excess)) for excess in growth.usage_excesses if excess not in binding]
    if devices := growth.rounded_devices:
        needed = f"{devices.exact:g} {devices.resource} {Calendar.of(plan).at(devices.month)}"
        assumed.append(Essential(f"The demand for {needed} is rounded up to {devices.whole} devices."))
    if spare := growth.redundancy_saving:
        halves_plan = 2 * spare.nodes <= spare.planned
        assumed.append((Sentence if halves_plan else Detail)(describe_redundancy_saving(spare)))
    doubts = [f"The plan cannot check {note.subject}: {note.reason}." for note in plan.doubts]
    caveats = list(dict.fromkeys(_list_growth_caveats(growth)))
    leading = (doubts or caveats)[:1] if growth.verdict is Verdict.UNKNOWN and not plan.is_cut_short else []
    more = []
    if growth.has_usage and (plan.rate.percent or plan.timeline.peaks):
        more.append(Essential("For more traffic on today's workloads, use ", Option("--load"), " instead."))
    shortage = growth.shortages[NOW]
    pools = list(dict.fromkeys(lack.pool for lack in shortage.lacks if lack.pool))
    problem = f"capacity in pool {listed(pools)} runs out" if pools else "capacity runs out"
    foot = Foot(
        findings=list(_describe_without_plan(plan, problem, shortage.month)),
        assumed=assumed,
        not_checked=[text for text in caveats if text not in leading],
        more=more,
    )
    return Section(headline=join_sentences([*leading, *headline]), blocks=blocks, foot=foot)


def _describe_without_plan(plan: CapacityPlan, problem: str, month: int | None) -> Iterator[str]:
    """Say in which *month* the *problem* arises with all nodes up, if the first step is only for a failure."""
    if month is not None and plan.actions and min(plan.actions, key=plan.find_due).cause.failure:
        yield f"Without this plan, {problem} {Calendar.of(plan).at(month)} even if no node fails."


def _large_pod_block(saving: PreemptionSaving, fixes: Sequence[Fix]) -> Block:
    needed = f"{counted(saving.nodes, 'new node')} instead of {saving.planned}"
    return Block(
        title=title_large_pods(saving, saving.planned - saving.nodes),
        why=f"{EVEN_GAPS} If these pods may evict others, you need {needed}.",
        fixes=select_fixes(fixes, [Subject.LARGE_PODS]),
    )


def _excess_block(excesses: Sequence[UsageExcess], fixes: Sequence[Fix]) -> Block:
    pools = listed(list(dict.fromkeys(excess.pool for excess in excesses)))
    return Block(
        title=f"Pool {pools}: pods use more than they request",
        why=" ".join([*map(_describe_excess, excesses), "The scheduler and autoscalers go by requests alone."]),
        fixes=select_fixes(fixes, [Subject.LOW_REQUESTS]),
    )


def _describe_excess(excess: UsageExcess) -> str:
    noun, used, requested = "memory", human_bytes(excess.used), human_bytes(excess.requested)
    if excess.resource == "cpu":
        noun, used, requested = "CPU", f"{excess.used / 1000:.1f} CPUs", f"{excess.requested / 1000:.1f}"
    return f"The plan counts {noun} by usage, because pods in {excess.pool} use {used} but request {requested}."


def _list_growth_caveats(growth: PodGrowthForecast) -> Iterator[str]:
    for shortage in growth.shortages.values():
        if (new_node := shortage.new_node) and new_node.is_possible:
            why = refusal_reason(new_node.refusal) if new_node.refusal else "that is not simulated"
            yield f"{new_node.autoscaler} may add nodes; {why}."
    if growth.losses and growth.losses.webhook_down:
        yield "A node failure can take down an admission webhook; then no pod can start."


def _report_load(growth: LoadForecast, plan: CapacityPlan, fixes: Sequence[Fix]) -> Section:
    load, calendar, month = growth.limits, Calendar.of(plan), growth.first_months.get(NOW)
    assert load is not None
    findings = list(_describe_without_plan(plan, "the load is too high", month))
    blocks = list(build_step_blocks(plan.actions, plan.timeline, calendar, fixes))
    if (outage := path_outage_block(load, fixes)) and outage.fixes:
        blocks.append(DatedBlock(0, outage))
    assumed, coverage = [*assumed_caveats(load.assumption)], describe_coverage(load)
    doubts = list(describe_undecided_objectives(load))
    if growth.verdict is Verdict.UNKNOWN and not load.is_representative:
        blocks.insert(0, _build_usage_block("Workloads without usage may be overloaded sooner than planned.", fixes))
        doubts.insert(0, coverage)
    leading = doubts[:1] if growth.verdict is Verdict.UNKNOWN else []
    if (rate := growth.measured_rate) and rate.percent:
        assumed.insert(0, Essential(_describe_history(rate)))
    elif growth.is_measured:
        rate_fixes = select_fixes(fixes, [Subject.LOAD_RATE])
        block = Block(title="The load: its growth is unknown", why=_describe_history(rate), fixes=rate_fixes)
        blocks.insert(0, DatedBlock(0, block))
        leading = ["The usage shows no clear growth."]
    if month == calendar.today:
        leading = ["The load is too high today."]
    gaps = [*doubts, *_list_load_gaps(growth, plan, load), *describe_unseen_limits(load)]
    gaps.append(Detail(coverage) if load.assumption or load.coverage >= 1 else coverage)
    return Section(
        headline=join_sentences([*leading, mark_assumed(plan_headline(plan), load.assumption)]),
        blocks=blocks,
        foot=Foot(findings=findings, assumed=assumed, not_checked=[gap for gap in gaps if gap not in leading]),
    )


def _build_usage_block(why: str, fixes: Sequence[Fix]) -> DatedBlock:
    return DatedBlock(0, Block(title="The load: not measured", why=why, fixes=select_fixes(fixes, [Subject.USAGE])))


def _describe_history(rate: MeasuredRate | None) -> str:
    if rate is None:
        return "The history of the load is too short for a rate."
    days = counted(round(rate.history_days), "day")
    return f"The {days} of usage fit any growth from {rate.min_percent:g}% to {rate.max_percent:g}% a month."


def _list_load_gaps(growth: LoadForecast, plan: CapacityPlan, load: LoadLimits) -> Iterator[str]:
    """Yield what may call for more than the plan for a growing load has."""
    calendar = Calendar.of(plan)
    if any(step.kind is StepKind.DECIDE and step.cause.shortage for step in plan.steps):
        yield Essential("The plan buys nothing for the workloads whose growth it limits, so they may need more nodes.")
    if load.range:
        if (month := growth.timeline.find_month_above(load.range.low, growth.months)) is not None:
            yield f"Usage is extrapolated from a lower load, so the plan becomes uncertain {calendar.at(month)}."
        yield Detail(describe_extrapolation(load.range, "today's cluster"))
    if ZONE_DOWN in growth.first_months and not plan.survive.zone:
        overload = f"A zone failure would overload today's cluster {calendar.at(growth.first_months[ZONE_DOWN])}."
        yield Sentence(overload, " To plan for it, add ", Option("--survive", "zone"), ".")
