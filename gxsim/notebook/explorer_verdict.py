"""The headline that all views of the explorer share: the worst of their verdicts. Start with ``rank_verdicts``."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any, NamedTuple

from gxsim.analysis.base.verdict import Verdict, derive_verdict, qualify_verdict
from gxsim.commands.capacity.headroom.fullness import Fullness
from gxsim.commands.capacity.headroom.report.fullness import describe_fullest, describe_fullest_pool
from gxsim.errors import ScenarioError
from gxsim.notebook.explorer_needs import NEEDS_CAPACITY
from gxsim.notebook.explorer_variants import ExplorerQuestion, Settings, Variants
from gxsim.report.capacity.load import describe_coverage, describe_unseen_limits, load_headline
from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Foot
from gxsim.report.common.gaps import explain_gaps
from gxsim.report.html import blocks_html, collapsed, paragraph, verdict_html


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


def rank_verdicts(variants: Variants[Any], settings: Settings, limits: Answer | None = None) -> list[ViewVerdict]:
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


def _list_questions(variants: Variants[Any], settings: Settings) -> Iterator[tuple[ExplorerQuestion, float]]:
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


def measure_limits(variants: Variants[Any], settings: Settings) -> tuple[Fullness, Answer]:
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
