"""Record what the faults of a run hit. A point can look good only because no fault fired or its pods ran elsewhere."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

import numpy as np

from gxsim.analysis.questions.scenario.simulate import LazyRun
from gxsim.commands.studies.sweep.intervals import MIN_RUNS
from gxsim.kube.state import ORIGIN_SCHEDULER, ClusterState, pod_workload_key, pod_workload_kind
from gxsim.model.spec.fault import Fault, has_random_faults
from gxsim.simulation.faults.injections import fault_name, step_name
from gxsim.util.units import counted, listed

WorkloadsByNode = Mapping[str, set[str]]
WITH_ORDINAL = " with ordinal "


class FaultExposure(NamedTuple):
    """What the faults of one run hit, compared with the baseline.

    *is_random* is True if the faults or the pods' nodes are drawn at random. *absent* names the faults that never
    fired. The *spared* workloads have a pod on a failed node only in the baseline, and the *exposed* ones only in this
    run. For yearly downtime, where every node fails, *nodes* lists the nodes of each workload.
    """

    is_random: bool = False
    absent: Sequence[str] = ()
    spared: Sequence[str] = ()
    exposed: Sequence[str] = ()
    nodes: Mapping[str, Sequence[str]] = {}


def workloads_by_node(state: ClusterState) -> WorkloadsByNode:
    """Map each occupied node to its workloads. StatefulSet pods differ, so each is also listed by its ordinal."""
    workloads = defaultdict[str, set[str]](set)
    for pod in np.flatnonzero(state.pod_active & (state.pod_node >= 0)).tolist():
        on_node, workload = workloads[state.nodes[state.pod_node[pod]].name], pod_workload_key(state, pod)
        on_node.add(workload)
        if pod_workload_kind(state, pod) == "StatefulSet":
            on_node.add(f"{workload}{WITH_ORDINAL}{state.pod_ordinal[pod]}")
    return dict(workloads)


def nodes_by_workload(state: ClusterState) -> dict[str, list[str]]:
    """Map each workload that has a scheduled pod to the names of its nodes."""
    nodes = defaultdict[str, list[str]](list)
    for node, workloads in sorted(workloads_by_node(state).items()):
        for workload in sorted(workloads):
            nodes[workload].append(node)
    return dict(nodes)


def measure_exposure(run: LazyRun, baseline: WorkloadsByNode) -> FaultExposure:
    """Determine which faults of *run* never fired, and how the workloads on the targeted nodes differ from *baseline*.

    *baseline* maps each node to its workloads in the run that this one is compared with.
    """
    faults, events = run.case.scenario.faults, run.run.timeline.fault_events
    begun = {event.fault for event in events}
    named = {fault_name(fault, index): fault for index, fault in enumerate(faults)}
    absent = [name for name, fault in named.items() if not _has_begun(name, fault, begun)]
    targets, at_point = {target for event in events for target in event.targets}, workloads_by_node(run.start.state)
    before, now = ({name for node in targets for name in side.get(node, ())} for side in (baseline, at_point))
    running = set().union(*baseline.values()) & set().union(*at_point.values())
    is_random = has_random_faults(faults) or (
        has_random_placement(run) and not targets.isdisjoint(run.start.state.node_index)
    )
    return FaultExposure(is_random, absent, sorted(running & before - now), sorted(running & now - before))


def has_random_placement(run: LazyRun) -> bool:
    """Return True if the initial placement of *run* depends on random tie-breaking in the scheduler."""
    return run.case.scenario.ties == "random" and ORIGIN_SCHEDULER in run.start.state.pod_origin


def _has_begun(name: str, fault: Fault, begun: set[str]) -> bool:
    """Return True if the fault called *name* has fired, either itself or through one of its causes or steps.

    *begun* holds the fault names of all recorded fault events.
    """
    steps = (_has_begun(step_name(name, step, index), step, begun) for index, step in enumerate(fault.steps))
    return name in begun or any(other.startswith(f"{name} (") for other in begun) or any(steps)


def describe_rare_fault(runs: Sequence[FaultExposure]) -> str:
    """Describe a fault that fired in too few *runs* for a confidence interval. Return "" if there is none."""
    for name, without in Counter(name for run in runs for name in run.absent).most_common(1):
        if (having := len(runs) - without) < min(without, MIN_RUNS):
            return f"fault {name} occurred in only {having} of {counted(len(runs), 'run')}"
    return ""


def placement_notes(runs: Sequence[FaultExposure], baseline: Sequence[FaultExposure] = ()) -> Iterator[str]:
    """Yield notes on workloads whose placement differs from the *baseline* runs, which have the same seeds.

    A workload is named if it has a pod on a failed node in all *runs* but not in the baseline, or the reverse, or if
    its pods have moved to other nodes.
    """
    for field, pod in (("spared", "no pod"), ("exposed", "a pod")):
        at_point, in_baseline = (_common_names([getattr(run, field) for run in side]) for side in (runs, baseline))
        if names := _collapse_ordinals(at_point - in_baseline):
            yield f"{pod} of {listed(names, 3)} runs on a node that fails"
    if names := _collapse_ordinals(
        {name for pair in zip(runs, baseline, strict=False) for name in _moved_workloads(*pair)}
    ):
        yield f"pods of {listed(names, 3)} are placed on other nodes, which may explain the difference"


def _collapse_ordinals(names: set[str]) -> list[str]:
    """Sort *names*, and drop single StatefulSet pods whose StatefulSet is listed too."""
    wholes = tuple(f"{name}{WITH_ORDINAL}" for name in names)
    return sorted(name for name in names if not name.startswith(wholes))


def _moved_workloads(run: FaultExposure, baseline: FaultExposure) -> Iterator[str]:
    """Yield the workloads that left one node for another. Only gaining or only losing nodes is not a move."""
    for name in run.nodes.keys() & baseline.nodes.keys():
        now, before = set(run.nodes[name]), set(baseline.nodes[name])
        if now - before and before - now:
            yield name


def _common_names(lists: Sequence[Sequence[str]]) -> set[str]:
    return set(lists[0]).intersection(*lists) if lists else set()
