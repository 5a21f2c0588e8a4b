"""Trace the failure of a Service, workload, request path or channel at one moment to its root cause."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import zip_longest
from typing import Any

from gxsim.analysis.core.arguments import seconds
from gxsim.analysis.core.input_summary import Beginning, beginning
from gxsim.analysis.core.result import Answer
from gxsim.analysis.core.runner import Loss, Start, play
from gxsim.analysis.core.tables import RunTables
from gxsim.analysis.outage.loss_reasons import summarise_unready_pods
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.files.fields import unknown_name
from gxsim.loader.scenario.targets import Target, choose, is_kind
from gxsim.model.base.table import Column, Table, TableSchema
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
from gxsim.simulation.dependencies.root_cause import CausalStep, FirstCauses
from gxsim.simulation.dependencies.states import STATES
from gxsim.simulation.dependencies.stores import notes_on_removed_members
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.simulation.results.health import health_table
from gxsim.simulation.results.unrecovered import UNRECOVERED
from gxsim.util.units import clock_s, human_duration

DAY_S = 86_400.0
WITHOUT_PODS = (SERVICE, PATH, CHANNEL, GROUP, VOLUME)  # kinds for which explain always traces a failure
ALONE = {"dns": DNS, "controlplane": CONTROL_PLANE}  # objects that are named by their kind alone
JUST_AFTER_S = 1e-3  # a run does not simulate events at exactly its horizon
CAUSES = TableSchema(
    "causes",
    "The chain of causes from the object to the root cause",
    (
        Column("object", str, "Kind/name of the object, after its namespace", "Object"),
        Column("state", str, "works, degraded, may fail or fails", "State"),
        Column("since_s", float, "Since when it has that state", "Since"),
        Column("why", str, "Why, in a sentence", "Why"),
        Column("until_s", float, "When that state ended; empty: it still holds at the requested time", "Until"),
    ),
    given_by=("gxsim explain",),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class ExplainedFailure(Answer):
    """The ``state`` of an object at ``at_s``, and the chain of ``causes``, which is empty if it is healthy.

    ``intervals`` lists all periods in which it is unhealthy, and ``pods`` the pods in the chain that are not serving at
    that moment. ``unknown`` names the workloads that it depends on whose own dependencies are unknown.
    """

    object: str
    state: str
    at_s: float
    clock_s: float
    causes: Table
    intervals: Table
    pods: Table
    beginning: Beginning
    unknown: tuple[str, ...] = ()

    @property
    def first_cause(self) -> str:
        """The root cause: the object that failed first, or an empty string if the object is healthy."""
        return str(self.causes.columns["object"][-1]) if len(self.causes) else ""


def asks_for_causes(name: str) -> bool:
    """Return True if *name* refers to an object without its own pods, such as ``svc/cart`` or ``path/checkout``."""
    words = name.split("/")
    return any(is_kind(word, kind) for word in words[:-1] for kind in WITHOUT_PODS)


def explain_failure(case: Case, name: str, at: str | float = "") -> ExplainedFailure:
    """Explain why the object *name* is unhealthy *at* a time in the Scenario, such as ``14:05`` or ``10m``.

    The default is the start of its worst state. Raises ScenarioError for an unknown name or a time outside the
    Scenario.
    """
    start, scenario = Start(case), case.scenario
    at_s = None if at == "" else _time_s(case, at)
    with case.located():
        timeline = next(play(start, (), [Loss(faults=scenario.faults, horizon_s=scenario.horizon_s)])).timeline
    health = Health(timeline, case.model)
    vertex = _find(health, name)
    if at_s is None:
        at_s = max(health.intervals(vertex), key=lambda interval: interval.state, default=(0.0,))[0]
    chain = FirstCauses(health).chain(vertex, at_s)
    workloads = {health.own.pod_workloads[pod].key for reason in chain for pod in health.own.pods(reason.vertex)}
    timeline_until = next(play(start, (), [Loss(faults=scenario.faults, horizon_s=at_s + JUST_AFTER_S)])).timeline
    pods = [row for row in RunTables(case, timeline_until)["unrecovered"].typed_rows() if row["workload"] in workloads]
    assumed = notes_on_removed_members(timeline.state, case.model)
    return ExplainedFailure(
        object=vertex.title,
        state=STATES[int(health.status(vertex).at(at_s))],
        at_s=at_s,
        clock_s=scenario.clock_s,
        causes=CAUSES.table(_causes(health, chain, at_s, pods)),
        intervals=health_table(health, [vertex]),
        pods=UNRECOVERED.table(pods),
        beginning=beginning(case, start.state).with_notes(assumed).with_needs(health.graph),
        unknown=tuple(other.key for other in health.graph.below(vertex) if health.graph.known.get(other) == UNKNOWN),
    )


def _causes(
    health: Health, chain: Sequence[CausalStep], at_s: float, pods: Sequence[Mapping[str, Any]]
) -> Iterator[dict[str, Any]]:
    """Yield a ``CAUSES`` row for each step of *chain*, as of *at_s*. *pods* are the pods that are not serving then.

    A cause that has ended is described in the past tense. An effect that outlasts it also gives its current cause.
    """
    ends_s = [_end_s(health, step, at_s) for step in chain]
    for step, end_s, next_end_s in zip_longest(chain, ends_s, ends_s[1:]):
        reason = step.reason
        if end_s is None and next_end_s is not None:
            workloads = {health.own.pod_workloads[pod].key for pod in health.own.pods(step.vertex)}
            reason = _with_current_cause(
                reason, summarise_unready_pods(row for row in pods if row["workload"] in workloads)
            )
        why, state = reason.text(past=end_s is not None), STATES[step.state]
        yield {"object": step.vertex.written, "state": state, "since_s": step.since_s, "why": why, "until_s": end_s}


def _end_s(health: Health, step: CausalStep, at_s: float) -> float | None:
    """Return when the object of *step* recovered from that step's state, or None if it has not by *at_s*."""
    times_s, states = health.status(step.vertex)
    better_s = times_s[(times_s > step.since_s) & (times_s <= at_s) & (states < step.state)]
    return float(better_s[0]) if len(better_s) else None


def _with_current_cause(original: Reason, current: Reason | None) -> Reason:
    """Explain a failure that outlasts its original cause."""
    if original.code is ReasonCode.BECAUSE:
        symptom, original = original.details["reason"], original.details["other"]
        current = symptom.wrap(ReasonCode.BECAUSE, other=current) if current else symptom
    at_first = Reason(ReasonCode.AT_FIRST, details={"reason": original})
    return current.also(at_first) if current else at_first


def _time_s(case: Case, at: str | float) -> float:
    """Convert *at* to seconds since the start of the Scenario. A time of day means its first occurrence."""
    try:
        time_s = (clock_s(at) - case.scenario.clock_s) % DAY_S if isinstance(at, str) else at
    except ValueError:
        time_s = seconds("at", at)
    if not 0 <= time_s <= case.scenario.horizon_s:
        lasts = f"begins at {case.scenario.clock} and lasts {human_duration(case.scenario.horizon_s)}"
        raise ScenarioError(Argument("at"), f"{at} is not within the scenario, which {lasts}")
    return float(time_s)


def _find(health: Health, name: str) -> Vertex:
    """Return the vertex for the object *name*, preferring a workload if no kind is given.

    Raises ScenarioError if unknown.
    """
    targets = {
        Target(kind=vertex.kind, name=vertex.name, namespace=vertex.namespace): vertex for vertex in health.vertices
    }
    workloads = [target for target, vertex in targets.items() if vertex in health.graph.workloads]
    target = choose(name, workloads) or choose(name, targets)
    if target is not None:
        return targets[target]
    if ALONE.get(name.lower()) in health.graph.vertices:
        return ALONE[name.lower()]
    names = [
        target.written if name.count("/") > 1 else target.written.removeprefix(f"{target.namespace}/")
        for target in targets
    ]
    raise ScenarioError(name, f"no such object in the input; {unknown_name(name, dict.fromkeys(names))}")
