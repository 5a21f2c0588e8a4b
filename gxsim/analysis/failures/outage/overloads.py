"""Judge the overloads of a run as impacts."""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from weakref import WeakKeyDictionary

from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect, Overloaded
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.fit.utilisation.meter import get_meter, has_load
from gxsim.analysis.fit.utilisation.over_time import find_overloads
from gxsim.analysis.inputs.gaps.unknown_processes import notes_on_processes
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.kube.state.timeline import Timeline
from gxsim.model.base.notes import GapReason
from gxsim.model.base.object_ref import ObjectRef
from gxsim.simulation.results.overloads import WORSE, Overload

# Assumed: queues and retries absorb an overload of this length, and users notice one that is longer than the second.
HARMLESS_S, BRIEF_S = 30.0, 60.0
_BASELINES: WeakKeyDictionary[Timeline, dict[float, list[Overload]]] = WeakKeyDictionary()


def overload_impacts(
    start: SimulationStart,
    timeline: Timeline,
    from_s: float = 0.0,
    *,
    baseline: Callable[[], Timeline | None] | None = None,
) -> Iterator[Impact]:
    """Yield an impact for each object that is overloaded in the *timeline* of *start*, from *from_s* on.

    *baseline* returns the run without the failure, which tells it from the effects of a changing request rate. An
    overload that is there all along counts only if the load was changed.
    """
    case = start.case
    if not has_load(case.model, timeline.state):
        return
    overloads = find_overloads(timeline, get_meter(start), from_s)
    without_failure = []
    if overloads and baseline and case.model.populations and (undisturbed := baseline()):
        without_failure = _find_baseline_overloads(start, undisturbed, from_s)
    for overload in overloads:
        is_unrelated = overload.is_preexisting or any(_covers(other, overload) for other in without_failure)
        yield Impact(
            overload.workload,
            Effect.OVERLOADED,
            overload.reason,
            Overloaded(overload, is_unrelated or overload.was_overloaded),
            downtime_s=overload.duration_s,
            is_preexisting=is_unrelated and not case.cluster.load,
            severity=judge_overload(overload),
        )


def _find_baseline_overloads(start: SimulationStart, baseline: Timeline, from_s: float) -> list[Overload]:
    """Measure *baseline* once for all the failures that are compared with it."""
    overloads = _BASELINES.setdefault(baseline, {})
    if from_s not in overloads:
        overloads[from_s] = find_overloads(baseline, get_meter(start), from_s)
    return overloads[from_s]


def judge_overload(overload: Overload) -> Verdict:
    """Return how bad *overload* is, by its longest period."""
    if overload.longest_s <= HARMLESS_S:
        return Verdict.OK
    if overload.longest_s <= BRIEF_S:
        return Verdict.WARNING
    return Verdict.UNKNOWN if overload.is_uncertain else Verdict.DEGRADED


def list_undecided_workloads(impacts: Iterable[Impact]) -> list[ObjectRef]:
    """List the workloads whose number of processes leaves one of *impacts* undecided."""
    workloads = []
    for impact in impacts:
        if isinstance(impact.payload, Overloaded) and impact.verdict is Verdict.UNKNOWN:
            shortage = impact.payload.overload.cause
            if shortage.has_unknown_processes:
                workloads.append(shortage.subject)
    return workloads


def with_process_gap(summary: InputSummary, impacts: Iterable[Impact]) -> InputSummary:
    """Return *summary* with the gap that leaves some of *impacts* undecided, instead of that of an earlier call."""
    others = (note for note in summary.notes if not (note.gap and note.gap.reason is GapReason.UNKNOWN_PROCESSES))
    return replace(summary, notes=(*others, *notes_on_processes(list_undecided_workloads(impacts))))


def _covers(other: Overload, overload: Overload) -> bool:
    """Return True if *other* is an overload of the same workload that is about as bad as *overload*, or worse."""
    is_as_long = overload.duration_s <= other.duration_s + HARMLESS_S
    is_as_saturated = overload.peak_saturation <= WORSE * other.peak_saturation
    return other.workload == overload.workload and is_as_long and is_as_saturated
