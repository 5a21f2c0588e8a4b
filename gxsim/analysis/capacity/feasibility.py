"""Check that the scheduler places every pod, both now and after each failure that must be survived.

A ``DoNotSchedule`` spread constraint still counts a failed node or zone, unless it has ``nodeTaintsPolicy: Honor``.
Surviving a failure can then take many more nodes.
"""

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence

import numpy as np

from gxsim.analysis.binpacking.kinds import FailureTolerance
from gxsim.analysis.buying.shortage import PendingPods
from gxsim.analysis.capacity.load.load_result import LoadOverload
from gxsim.analysis.runs.failures import Failure, FailureKind, fail_nodes, zone_failures
from gxsim.analysis.runs.pinned_pods import is_pinned_to_nodes
from gxsim.analysis.runs.reschedule import (
    MAX_NODE_SETS,
    NodeDisruption,
    Rescheduling,
    choose_node_sets,
    pods_on_nodes,
    simulate_rescheduling,
)
from gxsim.analysis.runs.trial_scheduler import TrialScheduler
from gxsim.analysis.targets.suite import Suite
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.controllers.volume.attach_detach import VolumeHolders
from gxsim.kube.scheduler import SchedulerProfile, trial_state
from gxsim.kube.state import ORIGIN_SNAPSHOT, PENDING, ClusterState
from gxsim.loader.case import Case
from gxsim.model.spec import suite
from gxsim.util.rng import Streams
lazy from gxsim.analysis.capacity.load.load_limits import find_lasting_overload

Nodes = tuple[int, ...]
MAX_CHECKED_FAILURES = 1_000  # sets of nodes, for a finished plan; this covers all pairs of 45 nodes


def enumerate_failures(
    state: ClusterState, survive: FailureTolerance, limit: int = MAX_NODE_SETS
) -> Iterator[tuple[Nodes, str]]:
    """Yield the node indices of each failure to *survive*, with the zone name for a zone failure and "" otherwise.

    Of more than *limit* sets of nodes, only the largest are yielded.
    """
    if survive.zone:
        yield from ((zone.nodes, zone.name) for zone in zone_failures(state, include_only_zone=True))
    if survive.nodes:
        everything = tuple(np.flatnonzero(state.node_exists).tolist())
        yield from ((nodes, "") for nodes in choose_node_sets(state, survive.nodes, limit) or [everything])


def failure_kind(nodes: Nodes, zone: str) -> str:
    """Name the failure of *nodes* as ``node``, ``nodes`` or ``zone``. It is empty if none has failed."""
    return "zone" if zone else {0: "", 1: "node"}.get(len(nodes), "nodes")


def name_failure(state: ClusterState, nodes: Nodes, zone: str) -> str:
    """Name the failed *zone*, or else the failed *nodes*."""
    return f"zone {zone}" if zone else " and ".join(state.nodes[node].name for node in nodes)


def find_unattached_pods(state: ClusterState) -> list[int]:
    """Return the indices of the scheduled pods that cannot start because their volume is attached to another node.

    Pods that a snapshot shows as running are known to have their volumes.
    """
    has_pvcs = np.array([bool(template.claims) for template in state.templates], bool)
    bound = state.pod_active & (state.pod_node != PENDING) & has_pvcs[state.pod_template]
    is_observed = state.pod_running & (state.pod_origin == ORIGIN_SNAPSHOT)
    others = sorted(np.flatnonzero(bound & ~is_observed).tolist(), key=lambda pod: not state.pod_running[pod])
    holders = VolumeHolders(state, np.flatnonzero(bound & is_observed).tolist() if others else ())
    return [pod for pod in others if holders.take(pod) is not None]


def find_shortage(
    state: ClusterState,
    profile: SchedulerProfile,
    survive: FailureTolerance,
    ignored: Collection[str],
    *,
    respond: Callable[[PendingPods], PendingPods] | None = None,
) -> PendingPods | None:
    """Return the first situation in which pods of *state* are Pending: now, or after a failure to *survive*.

    Return None if all pods always fit. Pods in *ignored* (``namespace/name``) may be Pending. No node is added after
    a failure, unless *respond* does that.
    """
    if pods := [pod for pod in state.pending_pods() if state.pod_key(pod) not in ignored]:
        return PendingPods(state, profile, pods)
    if not any(survive):
        return None
    scheduler = TrialScheduler(trial_state(state), profile)
    for shortage in find_shortages(scheduler, enumerate_failures(state, survive), ()):
        if remaining := (respond(shortage) if respond else shortage).without(ignored):
            return remaining
    return None


def find_shortages(
    scheduler: TrialScheduler, failures: Iterable[tuple[Nodes, str]], ignored: Collection[str]
) -> Iterator[PendingPods]:
    """Yield the pods that each of *failures* leaves Pending in the state of *scheduler*, except those *ignored*."""
    state = scheduler.state
    for nodes, zone in failures:
        trial = scheduler.try_failure(nodes, list_displaced_pods(state, nodes, zone), NodeDisruption.DRAIN)
        shortage = (
            None if trial.all_fit else find_shortage_after(state, scheduler.profile, nodes, zone, trial.new_nodes)
        )
        if shortage and (remaining := shortage.without(ignored)):
            yield remaining


def list_displaced_pods(state: ClusterState, nodes: Nodes, zone: str) -> list[int]:
    """Return the pods that need other nodes if *nodes* fail, which make up *zone* unless that is empty."""
    pods = pods_on_nodes(state, nodes)
    return [pod for pod in pods if not is_pinned_to_nodes(state, pod, nodes, is_zone=bool(zone))]


def find_shortage_after(
    state: ClusterState,
    profile: SchedulerProfile,
    nodes: Nodes,
    zone: str,
    decided: Mapping[int, int] | None = None,
    *,
    first: Sequence[int] = (),
) -> PendingPods | None:
    """Return the pods that stay Pending if *nodes* fail, which make up *zone* unless that is empty.

    For *decided*, see ``simulate_rescheduling``. The displaced pods *first* precede others of their priority.
    """
    moving = list(dict.fromkeys([*first, *list_displaced_pods(state, nodes, zone)]))
    return describe_shortage(state, profile, reschedule_displaced(state, profile, nodes, moving, decided), zone)


def reschedule_displaced(
    state: ClusterState,
    profile: SchedulerProfile,
    nodes: Nodes,
    moving: Sequence[int],
    decided: Mapping[int, int] | None = None,
    *,
    ties: Streams | None = None,
) -> Rescheduling:
    """Schedule the pods *moving* again after *nodes* have failed.

    With *ties*, the scheduler takes them as they are listed, whatever their priority, and breaks ties at random.
    """
    # No number of nodes helps against a Terminating pod's anti-affinity, so sizing assumes that the pod is gone.
    return simulate_rescheduling(
        state,
        nodes,
        profile,
        moving=moving,
        disruption=NodeDisruption.DRAIN,
        decided=decided,
        ties=ties,
        by_priority=ties is None,
    )


def describe_shortage(
    state: ClusterState, profile: SchedulerProfile, after: Rescheduling, zone: str
) -> PendingPods | None:
    """Return the pods that are Pending *after* a failure in *state*, or None if there are none."""
    if not after.pending:
        return None
    nodes, pods = after.nodes, [decision.pod for decision in after.pending]
    return PendingPods(after.state, profile, pods, name_failure(state, nodes, zone), zone, nodes)


def has_spare_node(state: ClusterState, profile: SchedulerProfile, names: Collection[str]) -> bool:
    """Return True if there are several nodes *names*, and one of them can fail without leaving a pod Pending."""
    rows = sorted(state.node_index[name] for name in names if name in state.node_index)
    return len(rows) > 1 and not all(find_shortage_after(state, profile, (row,), "") for row in rows)


def find_overload(
    state: ClusterState, case: Case, survive: FailureTolerance, *, is_new_cluster: bool = False
) -> LoadOverload | None:
    """Return a lasting overload in *state*, or after a failure that it must *survive*.

    Only a changed load in *case* or a new cluster is checked. Today's nodes are verified against today's overloads.
    """
    if not (case.cluster.load or is_new_cluster):
        return None
    failures = (
        Failure(FailureKind.ZONE, zone, nodes) if zone else fail_nodes(state, nodes)
        for nodes, zone in enumerate_failures(state, survive)
    )
    return find_lasting_overload(state, case, failures)


def add_targeted_failures(tolerance: FailureTolerance, targets: Suite) -> FailureTolerance:
    """Extend *tolerance* to the failures that *targets* name, since no pod recovers without capacity."""
    return tolerance._replace(
        nodes=max(tolerance.nodes, int(targets.asks_about(suite.Disruption.NODE))),
        zone=tolerance.zone or targets.asks_about(suite.Disruption.ZONE),
    )


def parse_survive(texts: Sequence[str]) -> FailureTolerance:
    """Combine the values of ``--survive``, such as ``node=2`` and ``zone``. Raises ScenarioError."""
    survive = FailureTolerance()
    for text in texts:
        if not (match := re.fullmatch(r"(zone)|nodes?(?:=([0-3]))?", str(text).strip().lower())):
            raise ScenarioError(Argument("survive", text), "expected node, node=2, node=3 or zone")
        survive = survive._replace(zone=True) if match[1] else survive._replace(nodes=int(match[2] or 1))
    return survive
