"""Why a Service, a workload, a request path or a channel fails at one moment of a scenario: the chain of causes."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import zip_longest
from typing import Any

from gxsim.analysis.core.arguments import seconds
from gxsim.analysis.core.input_summary import Beginning, beginning
from gxsim.analysis.core.result import Answer
from gxsim.analysis.core.runner import Loss, Start, play
from gxsim.analysis.core.tables import RunTables
from gxsim.analysis.outage.explain_pods import summarise_unready_pods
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
WITHOUT_PODS = (SERVICE, PATH, CHANNEL, GROUP, VOLUME)  # kinds whose name alone asks why they fail
ALONE = {"dns": DNS, "controlplane": CONTROL_PLANE}  # what has no name but its kind
JUST_AFTER_S = 1e-3  # a run does not play what is due at its horizon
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
    """The *state* of an object at ``at_s``, and the ``causes`` of it; none where it works.

    ``intervals`` are all in which it does not work, ``pods`` those on the chain that do not answer at that moment.
    ``unknown`` are the workloads that it rests on and whose needs are not known.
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
        """The object that failed first; empty where it works."""
        return str(self.causes.columns["object"][-1]) if len(self.causes) else ""


def asks_for_causes(name: str) -> bool:
    """Whether *name* is that of an object without pods of its own, such as ``svc/cart`` or ``path/checkout``."""
    words = name.split("/")
    return any(is_kind(word, kind) for word in words[:-1] for kind in WITHOUT_PODS)


def explain_failure(case: Case, name: str, at: str | float = "") -> ExplainedFailure:
    """Why the object *name* does not work *at* a time of the scenario: ``14:05``, or ``10m`` from its start.

    Without a time, when its worst state begins. Raises ScenarioError with the nearest name.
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
    then = next(play(start, (), [Loss(faults=scenario.faults, horizon_s=at_s + JUST_AFTER_S)])).timeline
    pods = [row for row in RunTables(case, then)["unrecovered"].typed_rows() if row["workload"] in workloads]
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
    """Rows of the *chain* as it is at *at_s*, when *pods* do not answer.

    What is over by then stands in the past tense, and what it has left behind says what holds it now.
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


def _end_s(health: Health, reason: CausalStep, at_s: float) -> float | None:
    """When the object of *reason* got better than that says, if it did until *at_s*."""
    times_s, states = health.status(reason.vertex)
    better_s = times_s[(times_s > reason.since_s) & (times_s <= at_s) & (states < reason.state)]
    return float(better_s[0]) if len(better_s) else None


def _with_current_cause(original: Reason, current: Reason | None) -> Reason:
    """Explain a failure that outlasts its original cause."""
    if original.code is ReasonCode.BECAUSE:
        symptom, original = original.details["reason"], original.details["other"]
        current = symptom.wrap(ReasonCode.BECAUSE, other=current) if current else symptom
    at_first = Reason(ReasonCode.AT_FIRST, details={"reason": original})
    return current.also(at_first) if current else at_first


def _time_s(case: Case, at: str | float) -> float:
    """Seconds from the start of the scenario until *at*; a time of day is the first such moment."""
    try:
        time_s = (clock_s(at) - case.scenario.clock_s) % DAY_S if isinstance(at, str) else at
    except ValueError:
        time_s = seconds("at", at)
    if not 0 <= time_s <= case.scenario.horizon_s:
        lasts = f"begins at {case.scenario.clock} and lasts {human_duration(case.scenario.horizon_s)}"
        raise ScenarioError(Argument("at"), f"{at} is not within the scenario, which {lasts}")
    return float(time_s)


def _find(health: Health, name: str) -> Vertex:
    """The object that *name* means; a name without a kind is that of a workload first, as everywhere in ``explain``."""
    targets = {Target(kind=v.kind, name=v.name, namespace=v.namespace): v for v in health.vertices}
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
