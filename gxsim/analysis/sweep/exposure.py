"""What the faults of a run met: a point can look good only because none came, or because its pods ran elsewhere."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

import numpy as np

from gxsim.analysis.scenario.simulate import LeanRun
from gxsim.analysis.sweep.intervals import FEWEST_RUNS
from gxsim.kube.state import ORIGIN_SCHEDULER, ClusterState, kind_of, workload_of
from gxsim.model.spec.fault import Fault
from gxsim.simulation.faults.injections import fault_name, step_name
from gxsim.util.units import counted, listed

WorkloadsByNode = Mapping[str, set[str]]
WITH_ORDINAL = " with ordinal "


class Exposure(NamedTuple):
    """Whether a run *hits by chance*, as faults or the nodes of pods are drawn, and the faults that were *absent*.

    The workloads that are *spared* had no pod on a node that failed, unlike in the input as it is given; those that
    are *exposed* had one, unlike there. For the long run, where all nodes fail, *nodes* has those of each workload.
    """

    hits_by_chance: bool = False
    absent: Sequence[str] = ()
    spared: Sequence[str] = ()
    exposed: Sequence[str] = ()
    nodes: Mapping[str, Sequence[str]] = {}


def workloads_by_node(state: ClusterState) -> WorkloadsByNode:
    """The workloads with a pod on each node that has any; the pods of a StatefulSet differ, and also count each."""
    workloads = defaultdict[str, set[str]](set)
    for pod in np.flatnonzero(state.pod_active & (state.pod_node >= 0)).tolist():
        own, workload = workloads[state.nodes[state.pod_node[pod]].name], workload_of(state, pod)
        own.add(workload)
        if kind_of(state, pod) == "StatefulSet":
            own.add(f"{workload}{WITH_ORDINAL}{state.pod_ordinal[pod]}")
    return dict(workloads)


def nodes_by_workload(state: ClusterState) -> dict[str, list[str]]:
    """The nodes of each workload that has any."""
    nodes = defaultdict[str, list[str]](list)
    for node, workloads in sorted(workloads_by_node(state).items()):
        for workload in sorted(workloads):
            nodes[workload].append(node)
    return dict(nodes)


def exposure_of(run: LeanRun, as_given: WorkloadsByNode) -> Exposure:
    """That of *run*, whose input runs *as given* before any axis changes it."""
    faults, events = run.case.scenario.faults, run.future.timeline.fault_events
    begun = {event.fault for event in events}
    named = {fault_name(fault, index): fault for index, fault in enumerate(faults)}
    absent = [name for name, fault in named.items() if not _has_begun(name, fault, begun)]
    targets, at_point = {target for event in events for target in event.targets}, workloads_by_node(run.start.state)
    before, now = ({name for node in targets for name in side.get(node, ())} for side in (as_given, at_point))
    running = set().union(*as_given.values()) & set().union(*at_point.values())
    by_chance = are_random(faults) or (has_drawn_nodes(run) and not targets.isdisjoint(run.start.state.node_index))
    return Exposure(by_chance, absent, sorted(running & before - now), sorted(running & now - before))


def has_drawn_nodes(run: LeanRun) -> bool:
    """Whether chance decides where pods are at the start of *run*."""
    return run.case.scenario.ties == "random" and ORIGIN_SCHEDULER in run.start.state.pod_origin


def _has_begun(name: str, fault: Fault, begun: set[str]) -> bool:
    """Whether *fault* has, by any of its causes or steps."""
    steps = (_has_begun(step_name(name, step, index), step, begun) for index, step in enumerate(fault.steps))
    return name in begun or any(other.startswith(f"{name} (") for other in begun) or any(steps)


def are_random(faults: Sequence[Fault]) -> bool:
    """Whether chance decides when or where any of *faults* happens."""
    return any(fault.mtbf_s or fault.mode != "all" or are_random(fault.steps) for fault in faults)


def rare_fault(runs: Sequence[Exposure]) -> str:
    """What to say of a fault that most *runs* lack and too few have for an interval; empty without one."""
    for name, without in Counter(name for run in runs for name in run.absent).most_common(1):
        if (having := len(runs) - without) < min(without, FEWEST_RUNS):
            return f"fault {name} occurred in only {having} of {counted(len(runs), 'run')}"
    return ""


def notes_on_places(runs: Sequence[Exposure], as_given: Sequence[Exposure] = ()) -> Iterator[str]:
    """The workloads that all *runs* of a point spare or expose, unless all do so *as given*, with the same seeds."""
    for field, pod in (("spared", "no pod"), ("exposed", "a pod")):
        own, usual = (_in_all([getattr(run, field) for run in side]) for side in (runs, as_given))
        if names := _each_once(own - usual):
            yield f"{pod} of {listed(names, 3)} runs on a node that fails"
    if names := _each_once({name for pair in zip(runs, as_given, strict=False) for name in _moved(*pair)}):
        yield f"pods of {listed(names, 3)} are placed on other nodes, which may explain the difference"


def _each_once(names: set[str]) -> list[str]:
    """*names* in order, without the single pods of a StatefulSet that is among them."""
    wholes = tuple(f"{name}{WITH_ORDINAL}" for name in names)
    return sorted(name for name in names if not name.startswith(wholes))


def _moved(run: Exposure, as_given: Exposure) -> Iterator[str]:
    """The workloads that have left a node for another; more or fewer nodes are no move."""
    for name in run.nodes.keys() & as_given.nodes.keys():
        now, before = set(run.nodes[name]), set(as_given.nodes[name])
        yield from [name] if now - before and before - now else []


def _in_all(lists: Sequence[Sequence[str]]) -> set[str]:
    return set(lists[0]).intersection(*lists) if lists else set()
