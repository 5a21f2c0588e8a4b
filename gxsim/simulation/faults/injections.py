"""Validate the faults of a scenario against the cluster, and resolve their types, parameters, targets and times."""

import math
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

import numpy as np

from gxsim.errors import ErrorCollector, ScenarioError
from gxsim.kube.state import NO_OWNER, ClusterState
from gxsim.kube.state.fault_runs import FaultKey
from gxsim.loader.files.size_limits import MAX_PODS
from gxsim.loader.node_pools.node_sets import is_node_set
from gxsim.loader.scenario.targets import matches_workload
from gxsim.model.base.input_limits import format_limit
from gxsim.model.spec.fault import Fault
from gxsim.model.spec.model import ConsensusGroup, FailureDomain
from gxsim.simulation.engine.components import COMPONENTS
from gxsim.simulation.faults.kinds import WORKFLOW, WORKFLOW_ACTIONS, FaultKind, find_fault_kind
from gxsim.simulation.faults.parameters import read_parameters
from gxsim.simulation.faults.targets import (
    ZONE_CHAOS,
    RaftLeader,
    check_selector,
    expand_failure_domains,
    group_nodes_by_zone,
    has_common_cause,
    narrow_to_group,
    parse_mode_value,
    pick_by_mode,
    select_nodes,
    select_pods,
    selects_pods,
    split_by_common_cause,
)
from gxsim.util.rng import Streams

Trace = tuple[tuple[float, float], ...]  # the start time and duration of each occurrence


@dataclass(slots=True)
class Injection:
    """A validated, uniquely named fault with its type and targets. A workflow has ``steps`` and no type."""

    fault: Fault
    kind: FaultKind | None = None
    parameters: Any = None  # an instance of the fault type's ``parameters`` class
    rows: list[int] = field(default_factory=list)  # fixed targets; pods are selected when the fault starts
    steps: list[Injection] = field(default_factory=list)
    templates: list[bool] = field(default_factory=list)  # cache: whether the selector matches each pod template

    def run_keys(self) -> list[FaultKey]:
        """Return one key per independent schedule: one per target for random independent failures, else one."""
        if self._has_schedule_per_target:
            return [(self.fault.name, row) for row in self.rows]
        return [(self.fault.name,)]

    def keys_of_new_nodes(self, state: ClusterState, first: int) -> list[FaultKey]:
        """Return a key for each selected node from the row *first* on, if nodes fail independently in a replay."""
        if not self._follows_nodes(state):
            return []
        return [(self.fault.name, row) for row in select_nodes(state, self.fault.selector) if row >= first]

    def is_for_removed_node(self, state: ClusterState) -> bool:
        """Return True if this is the schedule of one node that was selected by its labels and no longer exists."""
        return self._follows_nodes(state) and not state.node_exists[self.rows[0]]

    def _follows_nodes(self, state: ClusterState) -> bool:
        """Return True if each node has a schedule for as long as it exists."""
        selector, has_nodes = self.fault.selector, self.kind is not None and self.kind.targets == "nodes"
        is_by_name = bool(selector.field_selectors or (selector.nodes and not self._has_node_set))
        return state.cluster.is_replay and has_nodes and self._has_schedule_per_target and not is_by_name

    @property
    def _has_node_set(self) -> bool:
        """True if the selector names a pool, a zone or a pattern, whose nodes may change during a run."""
        return any(map(is_node_set, self.fault.selector.nodes))

    @property
    def _has_schedule_per_target(self) -> bool:
        if has_common_cause(self.fault) or self.kind is None or self.kind.targets == "pods":
            return False
        return self.fault.mtbf_s is not None and self.fault.mode == "all" and not self.fault.selector.leader_of

    def resolve(self, key: FaultKey) -> Injection:
        """Return the injection that *key* refers to: this fault, one of its targets, or one of its steps."""
        injection = self
        for part in key[1:]:
            assert isinstance(part, int)
            injection = injection.steps[part] if injection.kind is None else replace(injection, rows=[part])
        return injection

    def select_targets(
        self, state: ClusterState, streams: Streams, count: int, leader: RaftLeader | None = None
    ) -> list[int]:
        """Return the rows that occurrence number *count* (from 0) hits. A ZoneChaos mode counts whole zones.

        *leader* is the current leader of the group that the selector names, if it has one.
        """
        rows = self._find_candidates(state)
        if self.fault.selector.leader_of:
            if leader is None:
                return []
            leading = leader.pod if self.kind and self.kind.targets == "pods" else leader.node
            rows = [row for row in rows if row == leading]
        if self.fault.kind == ZONE_CHAOS and self.fault.mode != "all":
            zones = list(group_nodes_by_zone(state, self.fault, rows).values())
            keys = np.array([state.node_draw_key[nodes].min() for nodes in zones], np.uint64)
            hit = pick_by_mode(range(len(zones)), self.fault, streams, keys, count)
            return sorted(row for zone in hit for row in zones[zone])
        keys = np.array([self.draw_key(state, row) for row in rows], np.uint64)
        return pick_by_mode(rows, self.fault, streams, keys, count)

    def _find_candidates(self, state: ClusterState) -> list[int]:
        """Return the rows that the selector matches now. In a replay, nodes have come and gone since the start."""
        targets = self.kind.targets if self.kind else ""
        if targets == "pods":
            return select_pods(state, self.fault.selector, self.templates)
        if targets != "nodes" or not (state.cluster.is_replay or self._has_node_set):
            return self.rows
        rows = self.rows if self._has_schedule_per_target else select_nodes(state, self.fault.selector)
        return [row for row in rows if state.node_exists[row]]

    def draw_key(self, state: ClusterState, row: int) -> int:
        """Return the stable key that identifies the target in *row* in random draws."""
        match self.kind.targets if self.kind else "":
            case "nodes":
                return int(state.node_draw_key[row])
            case "pods":
                return int(state.pod_draw_key[row])
            case "workloads":
                return state.owner_draw_key[row]
        return row


def build_injections(
    state: ClusterState,
    faults: Sequence[Fault],
    domains: Sequence[FailureDomain] = (),
    groups: Sequence[ConsensusGroup] = (),
) -> list[Injection]:
    """Validate *faults* and return their injections, one per common cause. Raise ScenarioError for an invalid fault."""
    result, errors = [], ErrorCollector()
    names: dict[str, int] = {}
    scaled_replicas: dict[int, int] = {}
    for i, fault in enumerate(faults):
        path = f"faults[{i}]"
        name = fault_name(fault, i)
        if name in names:
            errors.add(ScenarioError(f"{path}.name", f"{name!r} is already the name of faults[{names[name]}]"))
        names.setdefault(name, i)
        with errors:
            for injection in _validate_and_split(state, replace(fault, name=name), domains, groups, path):
                _check_replicas(state, injection, scaled_replicas, path)
                result += _normalize_occurrences(injection)
    errors.raise_if_any()
    return result


def _check_replicas(state: ClusterState, injection: Injection, replicas: dict[int, int], path: str) -> None:
    """Raise ScenarioError if the scale operations in *injection* bring the cluster over the pod limit.

    *replicas* holds the highest replica count of each owner row so far. The first scale operation fills it.
    """
    for i, step in enumerate(injection.steps):
        _check_replicas(state, step, replicas, f"{path}.steps[{i}]")
    if injection.kind is not None and injection.kind.action == "scale":
        if not replicas:
            replicas |= {row: owner.replicas for row, owner in enumerate(state.owners) if owner.parent == NO_OWNER}
        scaled = {row: max(replicas[row], injection.parameters.replicas) for row in injection.rows}
        pods = sum((replicas | scaled).values())
        if pods > MAX_PODS:
            problem = f"this would bring the cluster to {pods:,} pods; gxsim simulates {format_limit(MAX_PODS)}"
            raise ScenarioError(f"{path}.parameters.replicas", problem)
        replicas |= scaled


def _normalize_occurrences(injection: Injection) -> list[Injection]:
    """Sort the trace of *injection* and resolve overlaps, splitting it into several injections if necessary.

    For a fault type with an end, occurrences of 0 s are dropped. A schedule without pauses becomes one permanent fault.
    """
    if _has_no_pause(injection):
        return [replace(injection, fault=replace(injection.fault, schedule_s=None, duration_s=None))]
    fault, traces = injection.fault, [tuple(sorted(injection.fault.trace))]
    if fault.trace and injection.kind is not None and injection.kind.end is not None:
        nonzero = tuple(moment for moment in traces[0] if moment[1])
        traces = [merge_overlaps(nonzero)] if fault.mode == "all" else split_overlaps(nonzero)
    names = [fault.name, *(f"{fault.name} ({number})" for number in range(2, len(traces) + 1))]
    parts = (replace(fault, name=name, trace=trace) for name, trace in zip(names, traces, strict=True))
    return [replace(injection, fault=part) for part in parts]


def _has_no_pause(injection: Injection) -> bool:
    """Return True if a schedule restarts the fault on the same targets as soon as it ends."""
    fault, kind = injection.fault, injection.kind
    is_same = kind is not None and kind.end is not None and kind.targets != "pods" and fault.mode == "all"
    is_same = is_same and not fault.selector.leader_of
    return is_same and fault.schedule_s is not None and (fault.duration_s or 0.0) >= fault.schedule_s


def _validate_and_split(
    state: ClusterState, fault: Fault, domains: Sequence[FailureDomain], groups: Sequence[ConsensusGroup], path: str
) -> list[Injection]:
    """Validate one fault or workflow and return an injection for each of its common causes."""
    errors = ErrorCollector()
    with errors:
        check_times(fault, path)
    if fault.kind == WORKFLOW and fault.action in WORKFLOW_ACTIONS:
        if fault.action != "suspend" and not fault.steps:
            errors.add(ScenarioError(f"{path}.steps", f"required for a {fault.action} {WORKFLOW}"))
        steps = []
        for i in range(len(fault.steps)):
            with errors:
                steps.append(_build_step(state, fault, i, domains=domains, groups=groups, path=path))
        errors.raise_if_any()
        return [Injection(fault, steps=steps)]
    with errors:
        kind = find_fault_kind(fault, path)
        if not errors.errors:
            _check_duration(fault, kind, path)
        if fault.steps:
            raise ScenarioError(f"{path}.steps", f"only a {WORKFLOW} has steps")
        _check_link(fault, path)
        read_parameters(kind, fault, path)
    for name, selector in (("selector", fault.selector), ("target", fault.target)):
        if selector is not None:
            with errors:
                check_selector(state, selector, f"{path}.{name}", domains)
    with errors:
        _check_mode(fault, path)
    errors.raise_if_any()
    target = fault.target and expand_failure_domains(state, fault.target, domains)
    fault = replace(fault, selector=expand_failure_domains(state, fault.selector, domains), target=target)
    fault = narrow_to_group(state, fault, kind, groups, path)
    if fault.selector.failure_domains and kind.targets in ("components", "workloads", "the cluster"):
        raise ScenarioError(f"{path}.selector.failureDomains", f"{kind.action} targets {kind.targets}, not nodes")
    return [_build_injection(state, part, kind, path) for part in split_by_common_cause(state, fault, domains, path)]


def _build_injection(state: ClusterState, fault: Fault, kind: FaultKind, path: str) -> Injection:
    """Parse and check the parameters of *fault*, resolve its fixed targets, and adapt *kind* to it.

    Raise ScenarioError at *path* if it is invalid.
    """
    fault = replace(fault, action=kind.action)
    if kind.targets == "nodes or pods":
        kind = replace(kind, targets="pods" if selects_pods(fault.selector) else "nodes")
    parameters = read_parameters(kind, fault, path)
    rows = _fixed_target_rows(state, fault, kind, parameters, path)
    problem = kind.check(state, fault, parameters, rows) if kind.check else None
    if problem is not None:
        raise ScenarioError(f"{path}.{problem[0]}", problem[1])
    if kind.with_duration and (fault.duration_s or fault.mttr_s or any(duration_s for _, duration_s in fault.trace)):
        kind = kind.with_duration(kind, state, parameters)
    if kind.remark:
        kind = replace(kind, begins=kind.begins + kind.remark(parameters))
    return Injection(fault, kind, parameters, rows)


def _build_step(
    state: ClusterState,
    workflow: Fault,
    i: int,
    *,
    domains: Sequence[FailureDomain],
    groups: Sequence[ConsensusGroup],
    path: str,
) -> Injection:
    """Build the injection for step *i* of *workflow*. A step cannot repeat."""
    step, step_path = workflow.steps[i], f"{path}.steps[{i}]"
    for name in ("mtbf_s", "schedule_s", "trace", "trace_file"):
        if getattr(step, name):
            problem = "a step cannot repeat; make it a separate fault"
            raise ScenarioError(f"{step_path}.{name.removesuffix('_s')}", problem)
    step = replace(step, name=step_name(workflow.name, step, i))
    parts = _validate_and_split(state, step, domains, groups, step_path)
    if len(parts) == 1:
        return parts[0]
    parallel = Fault(name=step.name, kind=WORKFLOW, action="parallel", at_s=step.at_s)
    return Injection(parallel, steps=[replace(part, fault=replace(part.fault, at_s=0.0)) for part in parts])


def _check_duration(fault: Fault, kind: FaultKind, path: str) -> None:
    """Raise ScenarioError if *fault* needs a duration but has none, or only durations of 0 s."""
    if kind.end is None:
        return
    if fault.trace and not any(duration_s for _, duration_s in fault.trace):
        problem = "every occurrence lasts 0s and has no effect; give the durations in seconds"
        raise ScenarioError(f"{path}.trace", problem)
    if fault.schedule_s is not None and fault.duration_s is None:
        raise ScenarioError(f"{path}.duration", "required with a schedule; set how long each occurrence lasts")
    if fault.duration_s == 0 and not fault.trace and fault.mttr_s is None:
        raise ScenarioError(f"{path}.duration", "0s has no effect; set a duration, or omit it for a permanent fault")


def _check_link(fault: Fault, path: str) -> None:
    """Raise ScenarioError if a fault other than NetworkChaos sets ``direction`` or ``target``."""
    for name, is_set in (("direction", fault.direction != "both"), ("target", fault.target is not None)):
        if is_set and fault.kind != "NetworkChaos":
            raise ScenarioError(f"{path}.{name}", f"{name} is only valid for NetworkChaos, not for {fault.kind}")


def _check_mode(fault: Fault, path: str) -> None:
    """Raise ScenarioError if the mode of *fault* needs a ``value`` and has no valid one."""
    if fault.mode not in ("one", "all"):
        try:
            parse_mode_value(fault)
        except ValueError as error:
            raise ScenarioError(f"{path}.value", str(error)) from None


def _fixed_target_rows(state: ClusterState, fault: Fault, kind: FaultKind, parameters: Any, path: str) -> list[int]:
    """Return the target rows that are known before the run; empty for faults that target pods."""
    match kind.targets:
        case "nodes":
            return _node_rows(state, fault, path)
        case "the cluster":
            return [0]
        case "components":
            return [COMPONENTS.index(parameters.component)]
        case "workloads":
            return _owner_rows(state, fault, path)
    return []


def _node_rows(state: ClusterState, fault: Fault, path: str) -> list[int]:
    """Return the rows of the nodes that *fault* selects.

    Raise ScenarioError if there are none, or if an empty selector would hit every node.
    """
    selector = fault.selector
    is_narrowed = selector.nodes or selector.node_selectors or selector.field_selectors or selector.leader_of
    if not is_narrowed and fault.mode == "all":
        problem = "must name a node; set nodes or nodeSelectors, or use a mode other than all"
        raise ScenarioError(f"{path}.selector", problem)
    rows = select_nodes(state, selector)
    if not rows:
        raise ScenarioError(f"{path}.selector", "matches no node")
    return rows


def _owner_rows(state: ClusterState, fault: Fault, path: str) -> list[int]:
    """Return the rows of the top-level workloads that *fault* names. Raise ScenarioError if it names none."""
    workloads = fault.selector.workloads
    if not workloads:
        raise ScenarioError(f"{path}.selector.workloads", "must not be empty; name a workload such as Deployment/web")
    top_level = ((row, owner) for row, owner in enumerate(state.owners) if owner.parent == NO_OWNER)
    return [row for row, owner in top_level if any(matches_workload(name, owner) for name in workloads)]


def step_name(workflow: str, step: Fault, position: int) -> str:
    """Return the name of *step*, defaulting to the name of its *workflow* and its *position*."""
    return step.name or f"{workflow}/{position}"


def fault_name(fault: Fault, position: int) -> str:
    """Return the name of *fault*, defaulting to its action and its *position* in the Scenario."""
    return fault.name or f"{fault.action}-{position}"


class Occurrence(NamedTuple):
    """When a fault starts and how long it lasts. A duration of None is permanent."""

    begin_s: float
    duration_s: float | None


def check_times(fault: Fault, path: str) -> None:
    """Raise ScenarioError if the timing fields of *fault* conflict, are unused or are invalid."""
    fields = {"trace": bool(fault.trace or fault.trace_file), "mtbf": fault.mtbf_s, "schedule": fault.schedule_s}
    configured = [name for name, value in fields.items() if value]
    if len(configured) > 1:
        raise ScenarioError(f"{path}.{configured[1]}", f"conflicts with {configured[0]}; set only one of them")
    if fault.mttr_s is not None and fault.mtbf_s is None:
        raise ScenarioError(f"{path}.mttr", "requires mtbf; add mtbf, or use duration instead")
    for i, moment in enumerate(fault.trace):
        if not all(0 <= value < math.inf for value in moment):
            problem = f"expected a non-negative start time and duration, got {', '.join(f'{v:g}' for v in moment)}"
            raise ScenarioError(f"{path}.trace[{i}]", problem)


def next_occurrence(fault: Fault, count: int, over_s: float, streams: Streams, key: int) -> Occurrence | None:
    """Return occurrence number *count* (from 0) of *fault*, or None if there are no more.

    The previous occurrence ended at *over_s*. A trace must be sorted. Random times are drawn for *key*, which
    identifies one target or the fault as a whole.
    """
    if fault.trace:
        if count >= len(fault.trace):
            return None
        begin_s, duration_s = fault.trace[count]
        return Occurrence(max(over_s, begin_s), duration_s)
    if fault.mtbf_s is not None:
        return _draw_occurrence(fault, fault.mtbf_s, count, over_s, streams, key)
    if fault.schedule_s is not None:
        begin_s = fault.at_s + count * fault.schedule_s
        return Occurrence(max(over_s, begin_s), min(fault.duration_s or 0.0, fault.schedule_s))
    return Occurrence(fault.at_s, fault.duration_s) if count == 0 else None


def merge_overlaps(trace: Trace) -> Trace:
    """Merge the overlapping occurrences of a sorted *trace*, for a fault that always hits the same targets."""
    result: list[tuple[float, float]] = []
    for begin_s, duration_s in trace:
        last_s = sum(result[-1]) if result else -1.0
        if begin_s <= last_s:
            first_s = result.pop()[0]
            begin_s, duration_s = first_s, max(last_s, begin_s + duration_s) - first_s
        result.append((begin_s, duration_s))
    return tuple(result)


def split_overlaps(trace: Trace) -> list[Trace]:
    """Split a sorted *trace* into traces without overlaps, for a fault that picks new targets each time."""
    result: list[list[tuple[float, float]]] = []
    for moment in trace:
        free = next((times for times in result if sum(times[-1]) <= moment[0]), None)
        if free is None:
            result.append(free := [])
        free.append(moment)
    return [tuple(times) for times in result]


def _draw_occurrence(fault: Fault, mtbf_s: float, count: int, over_s: float, streams: Streams, key: int) -> Occurrence:
    """Draw exponential times to failure and to repair. Without ``mttr``, the fixed ``duration`` applies.

    The two use separate random streams, so variants that differ only in repair time get the same times to failure.
    """
    works_s, repair_s = (
        -math.log1p(-streams.draw_one(f"faults/{fault.name}/{purpose}", key, count)) * mean_s
        for purpose, mean_s in (("failure", mtbf_s), ("repair", fault.mttr_s or 0.0))
    )
    starts_s = max(over_s, fault.at_s) if count == 0 else over_s
    return Occurrence(starts_s + works_s, fault.duration_s if fault.mttr_s is None else repair_s)
