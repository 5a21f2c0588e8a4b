"""The faults of a scenario, checked against the cluster, with their kinds, parameters and targets."""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Any

import numpy as np

from gxsim.errors import ScenarioError
from gxsim.kube.state import NO_OWNER, ClusterState
from gxsim.kube.state.fault_runs import Key
from gxsim.loader.files.size_limits import MOST_PODS
from gxsim.loader.scenario.targets import names_workload
from gxsim.model.base.input_limits import at_most
from gxsim.model.spec.fault import Fault
from gxsim.model.spec.model import FailureDomain
from gxsim.simulation.engine.components import COMPONENTS
from gxsim.simulation.faults.common_causes import ZONE_CHAOS, by_cause, has_common_cause, places_of
from gxsim.simulation.faults.kind import FaultKind
from gxsim.simulation.faults.kinds import STEPS, WORKFLOW, kind_of
from gxsim.simulation.faults.operations import Scale
from gxsim.simulation.faults.parameters import read_parameters
from gxsim.simulation.faults.schedule import check_times, side_by_side, united
from gxsim.simulation.faults.targets import check_selector, chosen, mode_number, nodes_of, pods_of, selects_pods
from gxsim.util.rng import Streams


@dataclass(slots=True)
class Injection:
    """A fault with a name of its own, its kind and its targets; a workflow has steps in place of a kind."""

    fault: Fault
    kind: FaultKind | None = None
    parameters: Any = None  # an object of the kind's ``parameters``
    rows: list[int] = field(default_factory=list)  # fixed targets; pods are chosen when the fault begins
    steps: list["Injection"] = field(default_factory=list)
    templates: list[bool] = field(default_factory=list)  # whether the selector selects the pods of each

    def run_keys(self) -> list[Key]:
        """One key; with random times one for each fixed target, unless they have a common cause."""
        if has_common_cause(self.fault):
            return [(self.fault.name,)]
        if self.fault.mtbf_s is None or self.kind is None or self.kind.targets == "pods" or self.fault.mode != "all":
            return [(self.fault.name,)]
        return [(self.fault.name, row) for row in self.rows]

    def at(self, key: Key) -> "Injection":
        """What *key* means: this fault, one target of it, or a step of it."""
        injection = self
        for part in key[1:]:
            assert isinstance(part, int)
            injection = injection.steps[part] if injection.kind is None else replace(injection, rows=[part])
        return injection

    def targets(self, state: ClusterState, streams: Streams, count: int) -> list[int]:
        """The rows that the occurrence after *count* others hits; the mode of a ZoneChaos counts whole zones."""
        if self.fault.kind == ZONE_CHAOS and self.fault.mode != "all":
            places = list(places_of(state, self.fault, self.rows).values())
            keys = np.array([state.node_draw_key[nodes].min() for nodes in places], np.uint64)
            hit = chosen(range(len(places)), self.fault, streams, keys, count)
            return sorted(row for place in hit for row in places[place])
        pods = self.kind is not None and self.kind.targets == "pods"
        rows = pods_of(state, self.fault.selector, self.templates) if pods else self.rows
        keys = np.array([self.draw_key(state, row) for row in rows], np.uint64)
        return chosen(rows, self.fault, streams, keys, count)

    def draw_key(self, state: ClusterState, row: int) -> int:
        """What keyed draws know the target in *row* by."""
        match self.kind.targets if self.kind else "":
            case "nodes":
                return int(state.node_draw_key[row])
            case "pods":
                return int(state.pod_draw_key[row])
            case "workloads":
                return state.owner_draw_key[row]
        return row


def injections(state: ClusterState, faults: Sequence[Fault], domains: Sequence[FailureDomain] = ()) -> list[Injection]:
    """An Injection for each cause of *faults*; raises ScenarioError for one that the cluster does not allow."""
    result = []
    names: dict[str, int] = {}
    replicas = {row: owner.replicas for row, owner in enumerate(state.owners) if owner.parent == NO_OWNER}
    for i, fault in enumerate(faults):
        path = f"faults[{i}]"
        name = fault_name(fault, i)
        if name in names:
            raise ScenarioError(f"{path}.name", f"{name!r} is already the name of faults[{names[name]}]")
        names[name] = i
        for injection in _of_causes(state, replace(fault, name=name), domains, path):
            _check_replicas(injection, replicas, path)
            result += _as_traced(injection)
    return result


def _check_replicas(injection: Injection, replicas: dict[int, int], path: str) -> None:
    """Count in *replicas* what *injection* scales; raise ScenarioError where all together are too many pods.

    *replicas* are the most that each workload has had so far.
    """
    for i, step in enumerate(injection.steps):
        _check_replicas(step, replicas, f"{path}.steps[{i}]")
    if isinstance(injection.parameters, Scale):
        replicas |= {row: max(replicas[row], injection.parameters.replicas) for row in injection.rows}
        pods = sum(replicas.values())
        if pods > MOST_PODS:
            problem = f"this would bring the cluster to {pods:,} pods; gxsim simulates {at_most(MOST_PODS)}"
            raise ScenarioError(f"{path}.parameters.replicas", problem)


def _as_traced(injection: Injection) -> list[Injection]:
    """*injection* with its trace in order, so that each occurrence begins and ends as written, whatever overlaps.

    Of a kind that lasts, those of 0 s change nothing and are left out; so are repetitions that leave no pause.
    """
    if _has_no_pause(injection):
        return [replace(injection, fault=replace(injection.fault, schedule_s=None, duration_s=None))]
    fault, traces = injection.fault, [tuple(sorted(injection.fault.trace))]
    if fault.trace and injection.kind is not None and injection.kind.end is not None:
        lasting = tuple(moment for moment in traces[0] if moment[1])
        traces = [united(lasting)] if fault.mode == "all" else side_by_side(lasting)
    names = [fault.name, *(f"{fault.name} ({number})" for number in range(2, len(traces) + 1))]
    return [
        replace(injection, fault=replace(fault, name=name, trace=trace))
        for name, trace in zip(names, traces, strict=True)
    ]


def _has_no_pause(injection: Injection) -> bool:
    """Whether a schedule begins a fault anew at the same targets as soon as it is over."""
    fault, kind = injection.fault, injection.kind
    is_same = kind is not None and kind.end is not None and kind.targets != "pods" and fault.mode == "all"
    return is_same and fault.schedule_s is not None and (fault.duration_s or 0.0) >= fault.schedule_s


def _of_causes(state: ClusterState, fault: Fault, domains: Sequence[FailureDomain], path: str) -> list[Injection]:
    check_times(fault, path)
    if fault.kind == WORKFLOW and fault.action in STEPS:
        if fault.action != "suspend" and not fault.steps:
            raise ScenarioError(f"{path}.steps", f"required for a {fault.action} {WORKFLOW}")
        return [
            Injection(
                fault, steps=[_step(state, fault, i, domains=domains, path=path) for i in range(len(fault.steps))]
            )
        ]
    kind = kind_of(fault, path)
    _check_length(fault, kind, path)
    if fault.steps:
        raise ScenarioError(f"{path}.steps", f"only a {WORKFLOW} has steps")
    check_selector(state, fault.selector, f"{path}.selector")
    if fault.target is not None:
        check_selector(state, fault.target, f"{path}.target")
    _check_mode(fault, path)
    _check_link(fault, path)
    if fault.selector.failure_domains and kind.targets in ("components", "workloads", "the cluster"):
        raise ScenarioError(f"{path}.selector.failureDomains", f"{kind.action} targets {kind.targets}, not nodes")
    return [_injection(state, part, kind, path) for part in by_cause(state, fault, domains, path)]


def _injection(state: ClusterState, fault: Fault, kind: FaultKind, path: str) -> Injection:
    fault = replace(fault, action=kind.action)
    if kind.targets == "nodes or pods":
        kind = replace(kind, targets="pods" if selects_pods(fault.selector) else "nodes")
    parameters = read_parameters(kind, fault, path)
    rows = _rows(state, fault, kind, parameters, path)
    problem = kind.check(state, fault, parameters, rows) if kind.check else None
    if problem is not None:
        raise ScenarioError(f"{path}.{problem[0]}", problem[1])
    if kind.lasting and (fault.duration_s or fault.mttr_s or any(duration_s for _, duration_s in fault.trace)):
        kind = kind.lasting(kind, state, parameters)
    if kind.remark:
        kind = replace(kind, begins=kind.begins + kind.remark(parameters))
    return Injection(fault, kind, parameters, rows)


def _step(state: ClusterState, workflow: Fault, i: int, *, domains: Sequence[FailureDomain], path: str) -> Injection:
    """A step happens once; what follows it in a series waits for its end."""
    step, here = workflow.steps[i], f"{path}.steps[{i}]"
    for name in ("mtbf_s", "schedule_s", "trace", "trace_file"):
        if getattr(step, name):
            raise ScenarioError(f"{here}.{name.removesuffix('_s')}", "a step cannot repeat; make it a separate fault")
    step = replace(step, name=step_name(workflow.name, step, i))
    parts = _of_causes(state, step, domains, here)
    if len(parts) == 1:
        return parts[0]
    at_once = Fault(name=step.name, kind=WORKFLOW, action="parallel", at_s=step.at_s)
    return Injection(at_once, steps=[replace(part, fault=replace(part.fault, at_s=0.0)) for part in parts])


def _check_length(fault: Fault, kind: FaultKind, path: str) -> None:
    """Raise ScenarioError where *fault* is of a kind that lasts, but never lasts longer than 0 s."""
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
    for name, is_set in (("direction", fault.direction != "both"), ("target", fault.target is not None)):
        if is_set and fault.kind != "NetworkChaos":
            raise ScenarioError(f"{path}.{name}", f"{name} is only valid for NetworkChaos, not for {fault.kind}")


def _check_mode(fault: Fault, path: str) -> None:
    if fault.mode not in ("one", "all"):
        try:
            mode_number(fault)
        except ValueError as error:
            raise ScenarioError(f"{path}.value", str(error)) from None


def _rows(state: ClusterState, fault: Fault, kind: FaultKind, parameters: Any, path: str) -> list[int]:
    """Targets that are known before the run."""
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
    selector = fault.selector
    if not (selector.nodes or selector.node_selectors or selector.field_selectors) and fault.mode == "all":
        raise ScenarioError(
            f"{path}.selector", "must name a node; set nodes or nodeSelectors, or use a mode other than all"
        )
    rows = nodes_of(state, selector)
    if not rows:
        raise ScenarioError(f"{path}.selector", "matches no node")
    return rows


def _owner_rows(state: ClusterState, fault: Fault, path: str) -> list[int]:
    workloads = fault.selector.workloads
    if not workloads:
        raise ScenarioError(f"{path}.selector.workloads", "must not be empty; name a workload such as Deployment/web")
    return [
        row
        for row, owner in enumerate(state.owners)
        if owner.parent == NO_OWNER and any(names_workload(name, owner) for name in workloads)
    ]


def step_name(workflow: str, step: Fault, position: int) -> str:
    """The name of the *step* at this *position* of the Workflow named *workflow*."""
    return step.name or f"{workflow}/{position}"


def fault_name(fault: Fault, position: int) -> str:
    """The name of the *fault* at this *position* of a Scenario."""
    return fault.name or f"{fault.action}-{position}"
