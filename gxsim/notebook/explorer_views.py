"""The explorer's views of pods, limits, latency, storage and the plan. Each turns the controls into HTML."""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any, NamedTuple

from gxsim.analysis.base.verdict import Verdict, derive_verdict, qualify_verdict
from gxsim.analysis.fit.placement.unschedulable import explain_denial
from gxsim.commands.capacity.headroom.fullness import Fullness
from gxsim.commands.capacity.headroom.report.fullness import describe_fullest, describe_fullest_pool, fullness_html
from gxsim.commands.failures.lose.result import LossAnswer
from gxsim.errors import ScenarioError
from gxsim.kube.state import ClusterState
from gxsim.notebook.explorer_needs import NEEDS_CAPACITY
from gxsim.notebook.explorer_variants import ExplorerQuestion, Settings, Variants
from gxsim.notebook.pictures import chart_image
from gxsim.notebook.python_advice import advising_in_python
from gxsim.notebook.reply import Reply
from gxsim.report.capacity.load import describe_coverage, describe_unseen_limits, load_headline
from gxsim.report.capacity.names import join_names
from gxsim.report.charts.canvas import Canvas
from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Foot
from gxsim.report.common.gaps import explain_gaps
from gxsim.report.html import (
    MAX_ROWS,
    blocks_html,
    cell_html,
    changes_html,
    code,
    collapsed,
    findings_html,
    foot_html,
    paragraph,
    table_html,
    verdict_html,
)
from gxsim.report.text.grid import Grid, Heading, row
from gxsim.simulation.reasons import Reason, brief_text
from gxsim.util.units import counted, listed
lazy from gxsim.commands.capacity.forecast.report.plan_plot import draw_plan
lazy from gxsim.commands.report.result_charts import draw_result
lazy from gxsim.commands.traffic.paths.report.load_plot import describe_curves, draw_curves, read_curve

NO_COMMAND = "not available for this input or order of changes"


class Screen(NamedTuple):
    """A view's ``caption``, the ``questions`` that reproduce it, and the HTML above and below their code.

    ``draft`` is a report of its own that the verdicts of all views may lack, and ``limits`` that of ``measure_limits``.
    """

    caption: str
    questions: Sequence[ExplorerQuestion]
    above: str
    below: str = ""
    draft: Answer | None = None
    limits: Answer | None = None


class ExplorerPage(NamedTuple):
    """All that the explorer shows of a view: the HTML ``above`` and ``below``, and the code for its ``question``."""

    headline: str
    above: str
    below: str = ""
    question: ExplorerQuestion | None = None
    python: str = ""
    command: str = ""
    verdicts: Mapping[ExplorerQuestion, Answer] = frozendict()  # those that the worker knows


def build_page(variants: Variants, view: str, settings: Settings) -> ExplorerPage:
    """Compute *view* for the *settings* of the controls, under the headline that all views share."""
    with advising_in_python("explorer.cluster"):
        screen = VIEWS[view](variants, settings)
        verdicts = rank_verdicts(variants, settings, screen.limits)
        if screen.draft and ViewVerdict(screen.draft).rank > verdicts[0].rank:
            verdicts.insert(0, ViewVerdict(screen.draft))
        above = headline_html(verdicts, screen.caption, is_draft=variants.is_draft)
        above += paragraph([*_describe_autoscaling(variants, settings)]) + screen.above
    question = screen.questions[0]
    python, commands = variants.format_python(question), [*map(variants.format_command, screen.questions)]
    lines = [f"Python: {code(python)}"]
    lines += (f"Command: {code(command) if command else NO_COMMAND}" for command in dict.fromkeys(commands))
    lines.append(f"{code('explorer.cluster')} has your changes, and {code('explorer.after')} also the failure.")
    below = cell_html(f"<p>{'<br>'.join(lines)}</p>", screen.below)
    return ExplorerPage(verdicts[0].answer.verdict_line, cell_html(above), below, question, python, commands[0])


class ViewVerdict(NamedTuple):
    """A *report*, and the *conditions* under which it holds if it leaves out a control."""

    report: Answer
    conditions: Sequence[str] = ()

    @property
    def rank(self) -> Verdict:
        return self.report.verdict or Verdict.OK

    @property
    def answer(self) -> Answer:
        if not self.conditions:
            return self.report
        return replace(self.report, headline=f"{', '.join(self.conditions).capitalize()}: {self.report.headline}")


def rank_verdicts(variants: Variants, settings: Settings, limits: Answer | None = None) -> list[ViewVerdict]:
    """Return the verdicts of the views that have their input, worst first. A draft lacks the costly ones.

    Those without the failure stay among them, so a failure never improves the first.
    *limits* is the report of ``measure_limits``, if that is known.
    """
    verdicts = []
    for question, load in _list_questions(variants, settings):
        if report := variants.find_verdict(question):
            omitted = {
                "before the failure": settings.failed_nodes and not question.targets,
                "at 1x load": load != settings.load,
                "before growth": settings.workload_growth and not question.growth,
            }
            verdicts.append(ViewVerdict(report, [condition for condition, applies in omitted.items() if applies]))
    is_covered_by_headroom = settings.load == 1 and not (settings.failed_nodes or settings.workload_growth)
    if not (limits or is_covered_by_headroom or variants.is_draft):
        with suppress(ScenarioError):  # The verdict of headroom reports it.
            _, limits = measure_limits(variants, settings)
    if limits:
        verdicts.append(ViewVerdict(limits))
    return sorted(verdicts, key=lambda verdict: (-verdict.rank, len(verdict.conditions)))


def _list_questions(variants: Variants, settings: Settings) -> Iterator[tuple[ExplorerQuestion, float]]:
    """Yield each question behind the headline, and the load for which its answer holds.

    The costly ones are asked at 1x load, which keeps that slider quick. The bars find the overloads at any other.
    """
    simulated, today = variants.select_simulated(settings), settings._replace(load=1.0)
    if settings.failed_nodes:
        yield ExplorerQuestion("lose", settings.changes, settings.failed_nodes), settings.load
    yield ExplorerQuestion("place", simulated.changes), settings.load
    if settings.workload_growth:
        yield ExplorerQuestion("headroom", simulated.changes, growth=settings.workload_growth), simulated.load
    yield ExplorerQuestion("headroom", today.changes), today.load
    if "latency" not in variants.missing_inputs:
        yield ExplorerQuestion("paths", simulated.changes), simulated.load
    if "storage" not in variants.missing_inputs:
        yield ExplorerQuestion("forecast", today.changes), today.load
    if settings.monthly_growth:
        yield ExplorerQuestion("forecast", today.changes, growth=settings.monthly_growth), today.load


def measure_limits(variants: Variants, settings: Settings) -> tuple[Fullness, Answer]:
    """Return how full each limit is, and a report that names the fullest. It checks too little to say OK."""
    simulated, growth = variants.select_simulated(settings), settings.workload_growth
    meter = variants.get_meter(simulated.changes, growth)
    fullness = meter.measure(settings.load / simulated.load, variants.list_failed_nodes(simulated))
    today = variants.get_meter(settings._replace(load=1.0).changes, growth)
    load = today.load_limits
    if load and load.stops_all_requests:
        return fullness, Answer(verdict=load.verdict, headline=load_headline(load), document=dict)
    if load:
        headline, carried = describe_fullest(fullness, settings.load), load_headline(load)
        is_ambiguous = load.is_multiplied and settings.load != 1  # "this load" would read as the chosen one
        situation = "At 1x load, if no node fails" if is_ambiguous else "If no node fails"
        checked = [f"{situation}: " + carried, describe_coverage(load)]
        foot = Foot(checked=checked, not_checked=list(describe_unseen_limits(load)))
    else:
        headline = describe_fullest_pool(fullness)
        foot = Foot(not_checked=[NEEDS_CAPACITY] if settings.load != 1 else [])
    is_overloaded = any(level.is_overloaded for limit in fullness.limits for level in limit.levels)
    verdict = qualify_verdict(derive_verdict(is_degraded=is_overloaded), today.beginning.gaps)
    shown = None if verdict is Verdict.OK else verdict
    report = Answer(verdict=shown, headline=headline, foot=foot, beginning=today.beginning, document=dict)
    return fullness, explain_gaps(report)


def headline_html(verdicts: Sequence[ViewVerdict], caption: str, *, is_draft: bool) -> str:
    """Show the first of *verdicts*, the other problems folded, and the *caption* of the view unless it is the same."""
    worst, *others = verdicts
    answer = worst.answer
    if is_draft and answer.verdict is Verdict.OK:  # the other views may still find a problem
        answer = replace(answer, verdict=None, status="")
    problems = {other.report.headline: other.answer for other in others if other.rank > Verdict.OK}
    problems.pop(worst.report.headline, None)
    html = verdict_html(answer) + (blocks_html(answer.blocks[:1]) if answer.verdict is Verdict.UNKNOWN else "")
    if problems:
        html += collapsed(f"Other findings ({len(problems)})", "".join(map(verdict_html, problems.values())))
    return html + paragraph([] if caption == worst.report.headline else [caption])


def _describe_autoscaling(variants: Variants, settings: Settings) -> Iterator[str]:
    """Say which pods and nodes the controls have not added themselves, because those keep the bars from rising."""
    changes = variants.select_simulated(settings).changes
    if variants.has_hpas and settings.load != 1:
        today = variants.get_cluster(settings._replace(load=1.0).changes).case.cluster
        before = {workload.full_key: workload.replicas for workload in today.workloads}
        scaled = [
            f"{workload.key} from {before[workload.full_key]} to {workload.replicas} replicas"
            for workload in variants.get_cluster(changes).case.cluster.workloads
            if before.get(workload.full_key, workload.replicas) != workload.replicas
        ]
        if scaled:
            yield f"At {settings.load:g}x load, HPAs scale {listed(scaled, 3)}."
    added = _count_new_nodes(variants.get_placed(()).state, variants.get_placed(changes).state) - settings.extra_nodes
    if added > 0:
        yield f"The node autoscaler has added {counted(added, 'node')} for these changes."


def _count_new_nodes(before: ClusterState, after: ClusterState) -> int:
    return sum(node.name not in before.node_index for node in after.nodes)


def show_pods(variants: Variants, settings: Settings) -> Screen:
    """Show the pods on their nodes, and the outages after a failure."""
    question = ExplorerQuestion("lose" if settings.failed_nodes else "place", settings.changes, settings.failed_nodes)
    simulated = variants.select_simulated(settings).changes
    reply = variants.ask(question if settings.failed_nodes else question._replace(changes=simulated))
    report, above = reply._report, variants.draw_nodes(reply)
    if isinstance(reply.answer, LossAnswer):
        added = _count_new_nodes(variants.get_placed(simulated).state, reply.answer.final_state.after.state)
        notes = [f"The node autoscaler adds {counted(added, 'node')} after the failure."] if added else []
        above = paragraph(notes) + above
    pending = table_html(_pending_grid(reply), MAX_ROWS)
    below = findings_html(report, MAX_ROWS) + pending + changes_html(report) + foot_html(report)
    return Screen(report.headline, [question], above, below, draft=report)


def show_limits(variants: Variants, settings: Settings) -> Screen:
    """Show how full each limit is."""
    fullness, report = measure_limits(variants, settings)
    questions = [ExplorerQuestion("headroom", settings.changes, growth=settings.workload_growth)]
    has_outage = report.verdict is Verdict.OUTAGE
    if settings.failed_nodes:
        questions.insert(0, ExplorerQuestion("lose", settings.changes, settings.failed_nodes))
        outcome = variants.find_verdict(questions[0])
        has_outage = has_outage or bool(outcome and (outcome.verdict or Verdict.OK) >= Verdict.OUTAGE)
    bars = fullness_html(fullness, variants.name_failure(settings), has_outage=has_outage)
    return Screen(report.headline, questions, bars, _foot_html(report), limits=report)


def show_latency(variants: Variants, settings: Settings) -> Screen:
    """Show latency against load: with all nodes, and once the pods of the failed ones are replaced."""
    simulated = variants.select_simulated(settings)
    questions = [ExplorerQuestion("paths", simulated.changes, has_sweep=True)]
    healthy = variants.ask(questions[0])
    curve = read_curve(healthy.answer.sweep_load(), healthy.answer.tables["saturation"], "if no node fails")
    if curve is None:
        return _show_one_load(variants, settings)
    curves, notes = [curve], []
    if failed := variants.list_failed_nodes(simulated):
        outage = variants.get_meter(simulated.changes, "").find_path_outage(failed)
        label = f"without {variants.name_failure(simulated)}"
        if outage and (outage.stops_paths or outage.causes):
            verb = "fail" if outage.is_certain else "may fail"
            notes.append(f"There is no curve {label}, because requests {verb} at any load until repair.")
        else:
            questions.append(questions[0]._replace(changes=(*simulated.changes, ("remove", *failed))))
            reduced = variants.ask(questions[-1])
            if second := read_curve(reduced.answer.sweep_load(), reduced.answer.tables["saturation"], label):
                curves.append(second)
                notes.append("For the dashed curves, the failed nodes are deleted and all users enter at the others.")
            if not second or reduced.verdict > max(healthy.verdict, Verdict.WARNING):
                notes.append(f"At {simulated.load:g}x load {label}: {reduced._report.headline}")
    if variants.has_hpas:
        notes.append("The curves are for the pods that HPAs run at the chosen load.")
    rate = curve.offered_rate * settings.load / simulated.load
    caption = describe_curves(curves, rate, settings.load, healthy.answer.beginning.assumed.requests)
    objectives = [result.objective for result in healthy.answer.objectives]
    picture = chart_image(partial(draw_curves, curves, rate, objectives), f"Latency against load. {caption}")
    # What the command checked holds for its own load, not for that of the slider.
    foot = replace(healthy._report.foot, checked=(), next_step=None)
    return Screen(caption, questions, paragraph(notes) + picture, _foot_html(replace(healthy._report, foot=foot)))


def _show_one_load(variants: Variants, settings: Settings) -> Screen:
    """Show the latency at the chosen load with all nodes up, for input that gives no curve."""
    question = ExplorerQuestion("paths", settings.changes, has_sweep=True)
    report = variants.ask(question)._report
    if settings.failed_nodes:
        report = replace(report, headline=f"If no node fails: {report.headline}")
    table = table_html(report.table, MAX_ROWS) if report.table else ""
    advice = [] if report.verdict is Verdict.OUTAGE else [NEEDS_CAPACITY]  # Failed requests give no curve either.
    return Screen(report.headline, [question], table + paragraph(advice), _foot_html(report), draft=report)


def show_storage(variants: Variants, settings: Settings) -> Screen:
    """Show the disks and volumes over time."""
    return _show_forecast(variants, settings, draw_result, "Storage over time")


def show_plan(variants: Variants, settings: Settings) -> Screen:
    """Show what to change or buy if workloads grow at the monthly rate."""

    def draw(result: Any, canvas: Canvas) -> None:
        draw_plan(result.plan, canvas)

    return _show_forecast(variants, settings, draw, "Demand against capacity", settings.monthly_growth)


def _show_forecast(
    variants: Variants, settings: Settings, draw: Callable[[Any, Canvas], None], title: str, growth: str = ""
) -> Screen:
    question = ExplorerQuestion("forecast", settings._replace(load=1.0).changes, growth=growth)
    reply = variants.ask(question)
    report = reply._report
    ignores_controls = settings.failed_nodes or settings.load != 1
    above = paragraph(["The forecast starts from 1x load, without the failure."] if ignores_controls else [])
    above += chart_image(partial(draw, reply.answer), f"{title}. {report.headline}")
    table = table_html(report.table, MAX_ROWS) if report.table else ""
    below = findings_html(report) + table + changes_html(report) + foot_html(report)
    return Screen(report.headline, [question], above, below)


VIEWS: dict[str, Callable[[Variants, Settings], Screen]] = {
    "pods": show_pods,
    "limits": show_limits,
    "latency": show_latency,
    "storage": show_storage,
    "plan": show_plan,
}


def _foot_html(report: Answer) -> str:
    return foot_html(replace(report, beginning=report.beginning and report.beginning.with_portable_paths()))


def _pending_grid(reply: Reply[Any]) -> Grid:
    """Build a table that counts the Pending and rejected pods of *reply* by cause."""
    result, start = reply.answer, reply._report.beginning or reply.answer.beginning
    pods = [(pod.workload, brief_text(pod.diagnosis)) for pod in start.pending.records()]
    for rejected in start.refused.records():
        denial = rejected.why.denial
        cause = brief_text(explain_denial(denial)) if denial else str(rejected.why)
        pods += [(rejected.workload, cause)] * rejected.missing
    if isinstance(result, LossAnswer):
        pending = (pod for pod in result.pods.records() if pod.outcome == "Pending")
        for pod in pending:
            why = pod.why
            if isinstance(why, Reason) and why.denial:
                why = explain_denial(why.denial)
            pods.append((pod.workload, brief_text(why)))
    rows = []
    for cause, count in Counter(cause for _, cause in pods).most_common():
        rows.append(row(join_names([name for name, why in pods if why == cause], 60), str(count), cause))
    columns = (Heading("Workloads"), Heading("Pending or rejected", numeric=True), Heading("Cause"))
    return Grid(name="pods", title="Pending or rejected pods", columns=columns, rows=tuple(rows))
