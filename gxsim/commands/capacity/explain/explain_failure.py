"""Trace the failure of a Service, workload, request path or channel at one moment to its root cause."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import zip_longest
from typing import Annotated

from gxsim.analysis.base.arguments import parse_seconds
from gxsim.analysis.base.fix_table import FixRow, tabulate_fixes
from gxsim.analysis.base.result import CommandResult
from gxsim.analysis.base.runs.runner import RunSpec, SimulationStart, simulate_failures
from gxsim.analysis.base.runs.tables import RunTables
from gxsim.analysis.base.verdict import Verdict, derive_verdict
from gxsim.analysis.failures.outage.outage_reasons import summarise_unready_pods
from gxsim.analysis.fixes.advice.pending_fixes import unrecovered_with_fixes
from gxsim.analysis.inputs.gap_needs import list_gap_needs
from gxsim.analysis.inputs.gaps.gaps import touches_of_run, workload_refs
from gxsim.analysis.inputs.input_summary import InputSummary, summarise_input
from gxsim.commands.capacity.explain.fixes import advise_on_unavailable
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.files.fields import suggest_name
from gxsim.loader.scenario.targets import ObjectTarget, is_kind, match_one
from gxsim.model.base.notes import Action
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.simulation.dependencies.graph import (
    CHANNEL,
    CONTROL_PLANE,
    DNS,
    GROUP,
    PATH,
    SERVICE,
    UNKNOWN,
    VOLUME,
    Vertex,
)
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.propagation import STATES
from gxsim.simulation.dependencies.quorum_stores import removed_member_notes
from gxsim.simulation.dependencies.root_cause import CausalStep, RootCauseFinder
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.simulation.results.health import HealthRow, health_table
from gxsim.simulation.results.unrecovered import UnrecoveredRow
from gxsim.util.units import human_duration, parse_time_of_day_s

DAY_S = 86_400.0
WITHOUT_PODS = (SERVICE, PATH, CHANNEL, GROUP, VOLUME)  # kinds for which explain always traces a failure
SINGLETONS = {"dns": DNS, "controlplane": CONTROL_PLANE}  # objects that are named by their kind alone
JUST_AFTER_S = 1e-3  # a run does not simulate events at exactly its horizon
STATE_VERDICTS = {
    "works": Verdict.OK,
    "degraded": Verdict.DEGRADED,
    "may fail": Verdict.AT_RISK,
    "fails": Verdict.OUTAGE,
}


class CauseChainRow(Row, frozen=True):
    """The chain of causes from the object to the root cause."""

    object: Annotated[str, "Kind/name of the object, after its namespace", "Object"]
    state: Annotated[str, "works, degraded, may fail or fails", "State"]
    since_s: Annotated[float, "Since when it has that state", "Since"]
    why: Annotated[str, "Why, in a sentence", "Why"]
    until_s: Annotated[float | None, "When that state ended; empty: it still holds at the requested time", "Until"]


CAUSES = TableSchema.of(CauseChainRow, "causes", given_by=("gxsim explain",))


@dataclass(frozen=True, slots=True, kw_only=True)
class ExplainedFailure(CommandResult):
    """The ``state`` of an object at ``at_s``, and the chain of ``causes``, which is empty if it is healthy.

    ``intervals`` lists all periods in which it is unhealthy, and ``pods`` the pods in the chain that are not serving at
    that moment. ``unknown`` names the workloads that it depends on whose own dependencies are unknown.
    """

    object: str
    state: str
    at_s: float
    clock_s: float
    causes: Table[CauseChainRow]
    intervals: Table[HealthRow]
    pods: Table[UnrecoveredRow]
    fixes: Table[FixRow]
    beginning: InputSummary
    unknown: tuple[str, ...] = ()

    @property
    def first_cause(self) -> str:
        """The root cause: the object that failed first, or an empty string if the object is healthy."""
        return self.causes.records()[-1].object if len(self.causes) else ""

    @property
    def is_uncertain(self) -> bool:
        """True if the object is up, but may depend on something that is not."""
        return bool(self.unknown) and self.state in ("works", "degraded")

    @property
    def fails(self) -> bool:
        """True if the object is down. ``gxsim explain`` then exits with 1."""
        return self.state == "fails"

    @property
    def harm(self) -> Verdict:
        """The verdict that corresponds to ``state``."""
        return max(STATE_VERDICTS[self.state], derive_verdict(is_uncertain=self.is_uncertain))


def is_podless_object(name: str) -> bool:
    """Return True if *name* refers to an object without its own pods, such as ``svc/cart`` or ``path/checkout``."""
    words = name.split("/")
    return any(is_kind(word, kind) for word in words[:-1] for kind in WITHOUT_PODS)


def explain_failure(case: Case, name: str, at: str | float = "") -> ExplainedFailure:
    """Explain why the object *name* is unhealthy *at* a time in the Scenario, such as ``14:05`` or ``10m``.

    The default is the start of its worst state. Raises ScenarioError for an unknown name or a time outside the
    Scenario.
    """
    start, scenario = SimulationStart(case), case.scenario
    at_s = None if at == "" else _parse_time_s(case, at)
    with case.located():
        timeline = next(simulate_failures(start, (), [RunSpec.from_scenario(scenario)], every_job=True)).timeline
    health = Health(timeline, case.model)
    vertex = _find_vertex(health, name)
    if at_s is None:
        at_s = max(health.intervals(vertex), key=lambda interval: interval.state, default=(0.0,))[0]
    chain = RootCauseFinder(health).chain(vertex, at_s)
    workloads = {
        health.intrinsic.pod_workloads[pod].key for reason in chain for pod in health.intrinsic.pods(reason.vertex)
    }
    timeline_until = next(
        simulate_failures(start, (), [RunSpec(faults=scenario.faults, horizon_s=at_s + JUST_AFTER_S)], every_job=True)
    ).timeline
    unrecovered = unrecovered_with_fixes(RunTables(case, timeline_until)["unrecovered"], timeline_until.state, case)
    pods = unrecovered.keep(lambda row: row.workload in workloads)
    assumed = removed_member_notes(timeline.state, case.model)
    beginning = summarise_input(case, start.state).with_notes(assumed).with_dependencies(health.graph)
    needed = health.graph.serving_closure(vertex)
    called = workload_refs(timeline.state, (pod for other in needed for pod in health.intrinsic.pods(other)))
    beginning = beginning.touching(Action.CALL, called).with_touches(touches_of_run(health) if scenario.faults else ())
    return ExplainedFailure(
        object=vertex.title,
        state=STATES[int(health.status(vertex).at(at_s))],
        at_s=at_s,
        clock_s=scenario.clock_s,
        causes=CAUSES.build(_build_cause_rows(health, chain, at_s, pods.records())),
        intervals=health_table(health, [vertex]),
        pods=pods,
        fixes=tabulate_fixes([*advise_on_unavailable(pods), *list_gap_needs(beginning)]),
        beginning=beginning,
        unknown=tuple(other.key for other in needed if health.graph.known.get(other) == UNKNOWN),
    )


def _build_cause_rows(
    health: Health, chain: Sequence[CausalStep], at_s: float, pods: Sequence[UnrecoveredRow]
) -> Iterator[CauseChainRow]:
    """Yield a ``CAUSES`` row for each step of *chain*, as of *at_s*. *pods* are the pods that are not serving then.

    A cause that has ended is described in the past tense. An effect that outlasts it also gives its current cause.
    """
    ends_s = [_recovery_time_s(health, step, at_s) for step in chain]
    for step, end_s, next_end_s in zip_longest(chain, ends_s, ends_s[1:]):
        reason = step.reason
        if end_s is None and next_end_s is not None:
            workloads = {health.intrinsic.pod_workloads[pod].key for pod in health.intrinsic.pods(step.vertex)}
            reason = _with_current_cause(
                reason, summarise_unready_pods(row for row in pods if row.workload in workloads)
            )
        why, state = reason.text(past=end_s is not None), STATES[step.state]
        yield CauseChainRow(
            object=step.vertex.qualified_name, state=state, since_s=step.since_s, why=why, until_s=end_s
        )


def _recovery_time_s(health: Health, step: CausalStep, at_s: float) -> float | None:
    """Return when the object of *step* recovered from that step's state, or None if it has not by *at_s*."""
    times_s, states = health.status(step.vertex)
    better_s = times_s[(times_s > step.since_s) & (times_s <= at_s) & (states < step.state)]
    return float(better_s[0]) if len(better_s) else None


def _with_current_cause(original: Reason, current: Reason | None) -> Reason:
    """Combine the *original* cause of a failure, which has ended, with the *current* one, if there is any."""
    if original.code is ReasonCode.BECAUSE:
        symptom, original = original.details["reason"], original.details["other"]
        current = symptom.wrap(ReasonCode.BECAUSE, other=current) if current else symptom
    at_first = Reason(ReasonCode.AT_FIRST, details={"reason": original})
    return current.also(at_first) if current else at_first


def _parse_time_s(case: Case, at: str | float) -> float:
    """Convert *at* to seconds since the start of the Scenario. A time of day means its first occurrence."""
    try:
        time_s = (parse_time_of_day_s(at) - case.scenario.clock_s) % DAY_S if isinstance(at, str) else at
    except ValueError:
        time_s = parse_seconds("at", at)
    if not 0 <= time_s <= case.scenario.horizon_s:
        lasts = f"begins at {case.scenario.clock} and lasts {human_duration(case.scenario.horizon_s)}"
        raise ScenarioError(Argument("at"), f"{at} is not within the scenario, which {lasts}")
    return float(time_s)


def _find_vertex(health: Health, name: str) -> Vertex:
    """Return the vertex for the object *name*, preferring a workload if no kind is given.

    Raises ScenarioError if unknown.
    """
    targets = {
        ObjectTarget(kind=vertex.kind, name=vertex.name, namespace=vertex.namespace): vertex
        for vertex in health.vertices
    }
    workloads = [target for target, vertex in targets.items() if vertex in health.graph.workloads]
    target = match_one(name, workloads) or match_one(name, targets)
    if target is not None:
        return targets[target]
    if SINGLETONS.get(name.lower()) in health.graph.vertices:
        return SINGLETONS[name.lower()]
    names = [
        target.qualified_name if name.count("/") > 1 else target.qualified_name.removeprefix(f"{target.namespace}/")
        for target in targets
    ]
    raise ScenarioError(name, f"no such object in the input; {suggest_name(name, dict.fromkeys(names))}")
