"""Build the blocks on the first steps of a plan: what runs out, when, and why."""

from collections.abc import Iterable, Iterator, Sequence

from gxsim.analysis.base.fix_table import Fix, select_fixes
from gxsim.analysis.fit.placement.blocker_labels import constraint_label, resource_label
from gxsim.commands.capacity.forecast.dates import first_day_of
from gxsim.commands.capacity.forecast.fixes.plan import list_first_steps
from gxsim.commands.capacity.forecast.fixes.subjects import step_key
from gxsim.commands.capacity.forecast.plan.steps import Cause, CauseKind, PlanStep, StepKind
from gxsim.commands.capacity.forecast.report.plan import CONDITIONS, describe_events
from gxsim.commands.capacity.forecast.report.section import DatedBlock
from gxsim.commands.capacity.forecast.timeline import DemandTimeline
from gxsim.commands.capacity.forecast.wording.times import Calendar
from gxsim.model.k8s.names import namespace_in
from gxsim.model.k8s.node_names import with_node_noun
from gxsim.report.capacity.load import name_bottleneck
from gxsim.report.common.block import Block
from gxsim.simulation.storage.growth_drivers import MONTH_DAYS
from gxsim.util.sentences import capitalise
from gxsim.util.units import counted, human_bytes

LIMIT_TEXTS = {  # the title and the cause for each configured limit
    StepKind.QUOTA: ("Quota {}: used up", "the pods need more {} than the quota allows, so it rejects new ones"),
    StepKind.MAX_REPLICAS: ("{}: its HPA reaches maxReplicas", "the HPA needs more replicas than it may add"),
    StepKind.POOL_LIMIT: ("Pool {}: reaches its limit", "the autoscaler needs more nodes than it may add"),
}


def build_step_blocks(
    steps: Iterable[PlanStep], timeline: DemandTimeline, calendar: Calendar, fixes: Sequence[Fix]
) -> Iterator[DatedBlock]:
    """Yield a block on each of the first *steps*, which follow *timeline*."""
    for group in list_first_steps(steps):
        step = group[0]
        block = Block(
            title=f"{_describe_problem(group)} {calendar.at(step.month)}",
            why=_explain_step(group, timeline.measure_demand(step.month)),
            fixes=select_fixes(fixes, [step_key(step)]),
        )
        days = (step.month - calendar.today) * MONTH_DAYS
        if step.order_by and calendar.start:
            days -= (first_day_of(step.month, calendar.start) - step.order_by).days
        yield DatedBlock(max(days, 0), block, namespace_in(step.subject))


def _describe_problem(steps: Sequence[PlanStep]) -> str:
    step, cause = steps[0], steps[0].cause
    name = step.subject or "The cluster"
    if step.kind is StepKind.NODES:
        return f"Pool {name}: needs {counted(sum(step.nodes for step in steps), 'more node')}"
    if step.kind in LIMIT_TEXTS:
        return LIMIT_TEXTS[step.kind][0].format(name)
    match cause.kind:
        case CauseKind.OBJECTIVE:
            return f"Objective {cause.name}: at risk"
        case CauseKind.LOAD:
            return f"{name}: overloaded"
        case CauseKind.RETIREMENT if name == cause.name:
            return f"{capitalise(with_node_noun(name), [name])}: retires"
        case CauseKind.RETIREMENT:
            return f"{name}: loses its node"
        case CauseKind.RESERVE:
            return f"{name}: no new node keeps the reserve"
    return f"{name}: no new node takes its pods"


def _explain_step(steps: Sequence[PlanStep], demand: float) -> str:
    """Say what runs out at *demand* times today's, and what the events of that month contribute."""
    step, cause = steps[0], steps[0].cause
    if cause.kind is CauseKind.RETIREMENT and step.kind is StepKind.DECIDE:
        is_node = step.subject == cause.name
        return "It is a control-plane node." if is_node else f"It cannot leave {cause.name} by itself."
    sentences = [f"By then, demand has grown by {demand - 1:,.0%}."] if round(100 * demand) > 100 else []
    if events := describe_events(steps):
        sentences.append(f"In that month, {events}.")
    shortage = _describe_shortage(step)
    if cause.failure:
        shortage = f"{CONDITIONS[cause.failure]}, {shortage}"
    return " ".join([*sentences, f"{shortage[0].upper()}{shortage[1:]}."])


def _describe_shortage(step: PlanStep) -> str:
    cause = step.cause
    if step.kind in LIMIT_TEXTS:
        return LIMIT_TEXTS[step.kind][1].format(cause.name)
    if cause.kind is CauseKind.RESERVE:
        return f"the pool falls below its reserve ({cause.name})"
    if cause.shortage:
        return f"the bottleneck of {step.subject} is its {name_bottleneck(cause.shortage.limited_by)}"
    if cause.kind is CauseKind.OBJECTIVE:
        return "it is missed, and no limit that gxsim can raise is the cause"
    pod = f"a pod of {cause.workload}" if cause.workload else "a pod"
    return f"{pod} fits on no node{_describe_obstacle(cause)}"


def _describe_obstacle(cause: Cause) -> str:
    if cause.gap and cause.gap.request > cause.gap.max_free:
        request, free = (_format_amount(amount, cause.resource) for amount in cause.gap)
        lack = f"no node has more than {free} free" if cause.gap.max_free else "no node has any free"
        return f". It requests {request}, and {lack}"
    if cause.violation:
        return f", because of {constraint_label(cause.violation)}"
    return f". The nodes that it may use lack {resource_label(cause.resource)}" if cause.resource else ""


def _format_amount(amount: int, resource: str) -> str:
    return f"{amount / 1000:g} CPU" if resource == "cpu" else f"{human_bytes(amount)} of memory"
