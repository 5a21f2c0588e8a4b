"""Decide which kind of remedy ends a root cause, without simulating. Start with ``Mitigations.choose``.

Whether a workload may be scaled, spread or evicted sooner is left to ``propose``.
"""

import math
from collections.abc import Iterator
from enum import StrEnum, auto
from functools import cached_property

from gxsim.analysis.outage.effects import Effect, ErrorCause, FailedConnections, Overloaded, Pauses
from gxsim.analysis.outage.impact import Impact
from gxsim.analysis.remediation.causes import TooFewPods, find_too_few_pods
from gxsim.analysis.remediation.fixes import FixKind, ObjectionCode
from gxsim.analysis.remediation.proposal import Proposal, Remedy
from gxsim.analysis.remediation.propose import propose_for_overload, propose_for_target
from gxsim.analysis.remediation.safety import NEEDS_REPLICATION
from gxsim.analysis.targets.applications import CONTROL_PLANE_APPLICATION
from gxsim.analysis.targets.judge import Judge, Status
from gxsim.analysis.targets.root_causes import Harm, RootCause
from gxsim.kube.state import PENDING
from gxsim.loader.case import Case
from gxsim.model.k8s.node import zone_of
from gxsim.model.spec.suite import Disruption
from gxsim.simulation.dependencies.entry_nodes import entry_nodes
from gxsim.simulation.dependencies.graph import ENTRY
from gxsim.simulation.dependencies.single_points import SinglePoints
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.simulation.storage.rpo_rto import Copy


class Mitigation(StrEnum):
    """A kind of remedy that several root causes can share. Result tables show the value."""

    # Data
    OFF_DISK_BACKUP = auto()
    BACKUP = auto()
    FRESHER_COPY = auto()
    PERSISTENT_VOLUME = auto()
    # Entry points and clients
    DNS_HEALTH_CHECKS = auto()
    LOAD_BALANCER = auto()
    FASTER_REROUTING = auto()
    RETRIES = auto()
    OTHER_MEMBERS = auto()
    KEEPALIVE = auto()
    ALLOW_TRAFFIC = auto()
    # Redundancy
    FAILOVER = auto()
    FASTER_FAILOVER = auto()
    REPLICA = auto()
    REPLICA_IF_STATELESS = auto()
    FASTER_EVICTION = auto()
    WORKLOAD_EDIT = auto()  # one of the three above, depending on the workload
    SPREAD = auto()
    SPARE_MEMBER = auto()
    CONTROL_PLANE = auto()
    THROUGH_OWNER = auto()
    CONTROLLER = auto()
    REPLICA_IF_SAFE = auto()  # it only seems that a second replica would do the work twice
    SINGLE_INSTANCE = auto()  # nothing but a change of the software makes it redundant
    # Capacity
    NODE = auto()
    MATCHING_NODE = auto()
    CPU = auto()
    MAX_REPLICAS = auto()
    QUOTA = auto()
    CAPACITY = auto()
    # Missing input
    DECLARE_COPIES = auto()
    DECLARE_VOLUME = auto()
    DECLARE_FAILOVER = auto()
    DECLARE_START = auto()
    DECLARE_DEPENDENCY = auto()
    UNKNOWN = auto()


BY_COPY = {
    Copy.NONE: Mitigation.BACKUP,
    Copy.UNDECLARED: Mitigation.DECLARE_COPIES,
    Copy.INFERRED_REPLICA: Mitigation.DECLARE_COPIES,
}
BY_ERROR = {
    ErrorCause.DEAD_ENDPOINTS: Mitigation.RETRIES,
    ErrorCause.CLUSTER_DNS: Mitigation.RETRIES,
    ErrorCause.HEALTH_CHECKS: Mitigation.FASTER_REROUTING,
    ErrorCause.DNS_CACHE: Mitigation.FASTER_REROUTING,
}
BY_OVERLOAD = {
    Remedy.NODES: Mitigation.NODE,
    Remedy.POOL_LIMIT: Mitigation.NODE,
    Remedy.QUOTA: Mitigation.QUOTA,
    Remedy.MAX_REPLICAS: Mitigation.MAX_REPLICAS,
    Remedy.THROUGH_OWNER: Mitigation.THROUGH_OWNER,
    Remedy.ADMISSION: Mitigation.UNKNOWN,
    Remedy.BROKEN_HPA: Mitigation.UNKNOWN,
    Remedy.UNKNOWN_POOL: Mitigation.UNKNOWN,
}
BY_REMEDY = {
    Remedy.STATELESS_REPLICA: Mitigation.REPLICA_IF_STATELESS,
    Remedy.REBALANCE: Mitigation.SPREAD,
    Remedy.THIRD_MEMBER: Mitigation.SPARE_MEMBER,
    Remedy.NO_SPARE_MEMBER: Mitigation.SPARE_MEMBER,
    Remedy.SECOND_NODE: Mitigation.MATCHING_NODE,
    Remedy.SECOND_DOMAIN: Mitigation.MATCHING_NODE,
}
BY_FIX = {
    FixKind.REPLICA: Mitigation.REPLICA,
    FixKind.FAST_EVICTION: Mitigation.FASTER_EVICTION,
    FixKind.SPREAD: Mitigation.SPREAD,
    FixKind.ZONE_SPREAD: Mitigation.SPREAD,
}
RUNS_ALONE = (
    ObjectionCode.SINGLE_OPERATOR,
    ObjectionCode.ELECTION_OFF,
    ObjectionCode.RUNS_ONCE,
    ObjectionCode.SINGLETON,
    ObjectionCode.SHARDED,
    ObjectionCode.SHARED_VOLUME,
    ObjectionCode.CAPPED,
    ObjectionCode.FIXED_BY_CHART,
)
# In the next two, the first entry that applies decides.
BY_OBJECTION = {
    ObjectionCode.OPERATOR_OWNED: Mitigation.THROUGH_OWNER,
    ObjectionCode.BARE_POD: Mitigation.CONTROLLER,
    ObjectionCode.ONE_MEMBER: Mitigation.OTHER_MEMBERS,
    ObjectionCode.PINNED: Mitigation.MATCHING_NODE,
    **dict.fromkeys((ObjectionCode.ONE_PRIMARY, *NEEDS_REPLICATION), Mitigation.FAILOVER),
    **dict.fromkeys(RUNS_ALONE, Mitigation.SINGLE_INSTANCE),
    **dict.fromkeys((ObjectionCode.NO_ELECTION, ObjectionCode.SERVES_NO_REQUESTS), Mitigation.REPLICA_IF_SAFE),
}
BY_REASON = {
    ReasonCode.NODES_LACK_RESOURCES: Mitigation.NODE,
    ReasonCode.NODES_AT_POD_LIMIT: Mitigation.NODE,
    ReasonCode.NODES_AT_VOLUME_LIMIT: Mitigation.NODE,
    ReasonCode.PREEMPTED_BY: Mitigation.NODE,
    ReasonCode.QUOTA_EXCEEDED: Mitigation.QUOTA,
    ReasonCode.FAILS_OVER: Mitigation.FASTER_FAILOVER,
}
DENIES_TRAFFIC = frozenset(
    {
        ReasonCode.BACKEND_DENIED,
        ReasonCode.DNS_DENIED,
        ReasonCode.INGRESS_DENIED,
        ReasonCode.PROBE_TARGET_DENIED,
        ReasonCode.STARTUP_DEPENDENCY_DENIED,
    }
)
REPLACES_PODS = (Mitigation.REPLICA, Mitigation.REPLICA_IF_STATELESS, Mitigation.SPREAD, Mitigation.FASTER_EVICTION)
REJECTS_PODS = frozenset(
    {
        ReasonCode.QUOTA_NEEDS_RESOURCES,
        ReasonCode.POD_SECURITY_VIOLATED,
        ReasonCode.LIMIT_RANGE_VIOLATED,
        ReasonCode.INVALID_WITH_DEFAULTS,
        ReasonCode.API_SERVER_REJECTS,
        ReasonCode.MISSING_CONFIGURATION,
        ReasonCode.IMAGE_PULL_FAILED,
        ReasonCode.IMAGE_NEVER_PULLED,
        ReasonCode.IMAGE_IN_NO_REGISTRY,
    }
)


class Mitigations:
    """Chooses the mitigations for the cluster of *judge*."""

    def __init__(self, judge: Judge):
        self._case, self._state = judge.classifier.case, judge.classifier.state
        self._applications = judge.applications

    def choose(self, cause: RootCause) -> Mitigation:
        """Return what ends *cause*, or what decides it if it is undecided."""
        lead, impact = cause.lead, cause.lead.impact
        if cause.harm is Harm.DATA_LOSS:
            return mitigate_data_loss(impact)
        codes = set(list_reason_codes(impact.reason))
        if cause.harm is Harm.DOWN_NOW:
            return Mitigation.ALLOW_TRAFFIC if codes & DENIES_TRAFFIC else Mitigation.UNKNOWN
        if ReasonCode.CONNECTIONS_HANG in codes:
            return Mitigation.KEEPALIVE
        if cause.object.kind == ENTRY:
            return mitigate_entry(cause.object.name, self._case)
        if cause.application == CONTROL_PLANE_APPLICATION and cause.harm is Harm.OUTAGE:
            return Mitigation.CONTROL_PLANE if impact.is_permanent else Mitigation.UNKNOWN
        if cause.status is Status.UNDECIDED and cause.worst.unknown_start:
            return Mitigation.DECLARE_START
        if lead.is_settled and cause.worst.impact.effect is Effect.AT_RISK:
            return Mitigation.DECLARE_DEPENDENCY
        if isinstance(impact.payload, Overloaded):
            shortage = impact.payload.overload.cause
            default = Mitigation.CPU if shortage.resource.is_cpu else Mitigation.CAPACITY
            return BY_OVERLOAD.get(propose_for_overload(shortage).remedy, default)
        if isinstance(impact.payload, FailedConnections):
            return BY_ERROR.get(impact.payload.cause, Mitigation.UNKNOWN)
        if isinstance(impact.payload, Pauses):
            return Mitigation.DECLARE_FAILOVER if impact.payload.question else Mitigation.FASTER_FAILOVER
        lacks_pods = cause.harm is Harm.OUTAGE and impact.effect in (Effect.DOWN, Effect.AT_RISK)
        mitigation = self._mitigate_outage(cause, codes) if lacks_pods else Mitigation.UNKNOWN
        rests_on_guess = cause.status is Status.UNDECIDED and impact.effect is Effect.AT_RISK and impact.dependency
        return Mitigation.DECLARE_DEPENDENCY if mitigation is Mitigation.UNKNOWN and rests_on_guess else mitigation

    def _mitigate_outage(self, cause: RootCause, codes: set[ReasonCode]) -> Mitigation:
        for code, mitigation in BY_REASON.items():
            if code in codes:
                return mitigation
        too_few = self._find_too_few_pods(cause)
        if too_few is None or not self._is_own_pod(too_few.failed[0], cause):
            return Mitigation.UNKNOWN
        mitigation = _classify(propose_for_target(too_few, self._state, self._case.model, _find_excess_s(cause)))
        return Mitigation.UNKNOWN if mitigation in REPLACES_PODS and codes & REJECTS_PODS else mitigation

    def _is_own_pod(self, pod: int, cause: RootCause) -> bool:
        """Return False for the pod of a dependency. A failure that was only screened lists clients as causes too."""
        return self._points.workloads[pod] in self._applications.workloads(cause.object)

    @cached_property
    def _points(self) -> SinglePoints:
        return SinglePoints(self._state, self._case.model)

    def _find_too_few_pods(self, cause: RootCause) -> TooFewPods | None:
        """Return the pods that the object of *cause* cannot spare in its worst failure."""
        state, is_zonal = self._state, cause.failure is Disruption.ZONE
        vertices = [judgement.impact.vertex for judgement in cause.own or cause.dependants]
        if cause.failure is Disruption.DRAIN:  # it evicts every pod, but one at a time
            members = self._points.members.get(vertices[0])
            return TooFewPods(members.pods, members.pods) if members and len(members.pods) == 1 else None
        has_failed = [(zone_of(node) if is_zonal else node.name) in cause.failed[:1] for node in state.nodes]
        pods = {pod for pod, node in enumerate(state.pod_node.tolist()) if node != PENDING and has_failed[node]}
        return find_too_few_pods(self._points, vertices, pods, is_zonal=is_zonal)


def mitigate_data_loss(impact: Impact) -> Mitigation:
    """Return what would keep the data that *impact* loses."""
    recovery = impact.recovery
    if recovery is None:
        is_ephemeral = impact.effect in (Effect.STARTS_EMPTY, Effect.LEAVES_FILES)
        return Mitigation.PERSISTENT_VOLUME if is_ephemeral else Mitigation.BACKUP
    if not impact.is_certain:
        return Mitigation.DECLARE_VOLUME
    if recovery.copy is Copy.NONE and recovery.backup:
        return Mitigation.OFF_DISK_BACKUP
    return BY_COPY.get(recovery.copy, Mitigation.FRESHER_COPY)


def mitigate_entry(population: str, case: Case) -> Mitigation:
    """Return what would let the users of *population* in while the node at which they enter is down."""
    users = next(users for users in case.model.populations if users.name == population)
    if len(entry_nodes(case.model, case.cluster, users)) > 1:
        return Mitigation.FASTER_REROUTING
    has_other_node = any(node != users.edge for edge in case.model.edges for node in edge.nodes)
    return Mitigation.DNS_HEALTH_CHECKS if has_other_node else Mitigation.LOAD_BALANCER


def list_reason_codes(reason: object) -> Iterator[ReasonCode]:
    """Yield the code of *reason*, and those of the reasons inside it."""
    if isinstance(reason, Reason):
        yield reason.code
        for part in (reason.details.get("reason"), reason.details.get("other"), *reason.details.get("reasons", ())):
            yield from list_reason_codes(part)


def _find_excess_s(cause: RootCause) -> float:
    """Return by how much *cause* misses its target; inf if no earlier eviction can make up for it."""
    target, downtime_s = cause.worst.target, cause.lead.downtime_s
    if target is None or downtime_s is None or cause.failure is Disruption.DRAIN:
        return math.inf
    return downtime_s - target.limit_s


def _classify(proposal: Proposal) -> Mitigation:
    if proposal.remedy in BY_REMEDY:
        return BY_REMEDY[proposal.remedy]
    if proposal.fixes:
        return BY_FIX[proposal.fixes[0].kind]
    codes = {objection.code for objection in proposal.objections}
    return next((mitigation for code, mitigation in BY_OBJECTION.items() if code in codes), Mitigation.UNKNOWN)
