"""Choose the remedy that ends a root cause, without simulating. Start with ``RemedyChooser.choose``.

The ``propose_for_`` functions serve commands that have impacts but no root causes.
Whether a workload may be scaled, spread or evicted sooner is left to ``propose``.
"""

import math
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import replace
from functools import cached_property, reduce
from itertools import chain
from typing import NamedTuple

from gxsim.analysis.failures.outage.effects import Effect, ErrorCause, FailedConnections, Overloaded, Pauses
from gxsim.analysis.failures.outage.impact import Impact, is_election, is_route
from gxsim.analysis.failures.outage.quorum_loss import find_stores_without_quorum
from gxsim.analysis.failures.outage.roles import affects_only_reads
from gxsim.analysis.failures.targets.applications import CONTROL_PLANE_APPLICATION
from gxsim.analysis.failures.targets.judge import Judge, Judgement, Status
from gxsim.analysis.failures.targets.luck import MIN_REDUNDANT, Luck
from gxsim.analysis.failures.targets.mechanisms import waits_for_control_plane
from gxsim.analysis.failures.targets.root_causes import Harm, RootCause
from gxsim.analysis.fit.displaced_pods import NodeDisruption
from gxsim.analysis.fixes.remediation.causes import (
    TooFewPods,
    Unavailability,
    Unschedulable,
    find_fit_error,
    find_too_few_pods,
    find_worst_failure,
)
from gxsim.analysis.fixes.remediation.control_plane import choose_control_plane_size
from gxsim.analysis.fixes.remediation.fixes import TOPOLOGY_KEYS, ZONE_CONDITION, ObjectionCode, Shorthand
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.propose import (
    propose_control_plane,
    propose_dns_checks,
    propose_fix,
    propose_for_overload,
    propose_for_target,
    propose_maximums,
    propose_pdb,
    propose_pdb_beside_owner,
    propose_shorter_ttl,
    with_owner_scaled,
)
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.replica_trials import WantedReplicas, find_scaled_owner
from gxsim.analysis.fixes.remediation.safety import NEEDS_REPLICATION, check_fixes
from gxsim.analysis.fixes.remediation.spot_remedies import is_store, propose_on_demand
from gxsim.analysis.fixes.remediation.unblock import Unblocker, WorkloadUnblocker
from gxsim.analysis.fixes.remediation.unready_pods import propose_for_unready
from gxsim.analysis.fixes.remediation.usable_nodes import HARD_SPREAD, SpreadForm, choose_spread_form
from gxsim.analysis.inputs.gaps.assumed_cluster import has_assumed_nodes
from gxsim.kube.kubelet.image_pulls import Images
from gxsim.kube.kubelet.node_local_data import find_misplaced_data
from gxsim.kube.scheduler import Framework
from gxsim.kube.state import PENDING, ClusterState, pod_workload_key
from gxsim.kube.state.selection import pods_on_nodes
from gxsim.loader.case import Case
from gxsim.loader.scenario.targets import ObjectTarget
from gxsim.model.base.model_options import ADD_MIRROR
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.catalogue.lookup import is_withdrawn_image
from gxsim.model.k8s.fit_error import CAPACITY_CONSTRAINTS
from gxsim.model.k8s.hpa import KEDA_BOUNDS
from gxsim.model.k8s.node import zone_of
from gxsim.model.k8s.node_pool import is_spot
from gxsim.model.k8s.pod import DEFAULT_TOLERATION_S
from gxsim.model.spec.model import Model
from gxsim.model.spec.suite import Disruption
from gxsim.simulation.dependencies.entry_nodes import entry_nodes
from gxsim.simulation.dependencies.graph import ENTRY, WRONG_ADDRESS, Vertex
from gxsim.simulation.dependencies.quorum_stores import member_count
from gxsim.simulation.dependencies.single_points import SinglePoints
from gxsim.simulation.raft.control_plane_roles import control_plane_roles
from gxsim.simulation.reasons import ReasonCode, list_reasons
from gxsim.simulation.results.health import is_policy
from gxsim.simulation.storage.rpo_rto import Copy
from gxsim.util.sentences import Sentence
from gxsim.util.units import human_duration, listed


class Choice(NamedTuple):
    """The *proposal* that ends a root cause, and the *kind* of remedy that it is, which other causes can share."""

    kind: Remedy
    proposal: Proposal


MIRROR_HINT = Sentence("If your nodes pull it from a mirror, add ", ADD_MIRROR)
FAILOVER_DELAY = "role.failover.delay"  # the field of a profile
BY_COPY = {
    Copy.NONE: Remedy.BACKUP,
    Copy.UNDECLARED: Remedy.DECLARE_COPIES,
    Copy.INFERRED_REPLICA: Remedy.DECLARE_COPIES,
}
BY_LOST_FILES = {
    Effect.STARTS_EMPTY: Remedy.PERSISTENT_VOLUME,
    Effect.LEAVES_FILES: Remedy.REPLACE_HOST_PATH,  # the pod may use it through a PVC already
}
BY_ERROR = {
    ErrorCause.DEAD_ENDPOINTS: Remedy.RETRIES,
    ErrorCause.CLUSTER_DNS: Remedy.RETRIES,
    ErrorCause.KEPT_ENDPOINTS: Remedy.READY_ENDPOINTS,
    ErrorCause.KEPT_LEADER: Remedy.READY_ENDPOINTS,
    ErrorCause.FIXED_ENDPOINTS: Remedy.SELECTOR,
    ErrorCause.UNDETECTED_ENDPOINTS: Remedy.DETECTING_PROBE,
    ErrorCause.HEALTH_CHECKS: Remedy.FASTER_CHECKS,
    ErrorCause.DNS_CACHE: Remedy.LOWER_TTL,
}
RUNS_ALONE = (
    ObjectionCode.SINGLE_OPERATOR,
    ObjectionCode.ELECTION_OFF,
    ObjectionCode.RUNS_ONCE,
    ObjectionCode.SINGLETON,
    ObjectionCode.SHARDED,
    ObjectionCode.SHARED_VOLUME,
    ObjectionCode.EMBEDDED_DATABASE,
    ObjectionCode.DEVELOPMENT_MODE,
    ObjectionCode.CAPPED,
    ObjectionCode.FIXED_BY_CHART,
)
# In the next two, the first entry that applies decides.
BY_OBJECTION = {
    ObjectionCode.OPERATOR_OWNED: Remedy.THROUGH_OWNER,
    ObjectionCode.ADDON_MANAGED: Remedy.THROUGH_PROVIDER,
    ObjectionCode.QUOTA_FULL: Remedy.QUOTA_AND_REPLICA,
    ObjectionCode.BARE_POD: Remedy.CONTROLLER,
    ObjectionCode.ONE_MEMBER: Remedy.OTHER_MEMBERS,
    ObjectionCode.PINNED: Remedy.MATCHING_NODE,
    **dict.fromkeys((ObjectionCode.ONE_PRIMARY, *NEEDS_REPLICATION), Remedy.FAILOVER),
    **dict.fromkeys(RUNS_ALONE, Remedy.SINGLE_INSTANCE),
    **dict.fromkeys((ObjectionCode.NO_ELECTION, ObjectionCode.SERVES_NO_REQUESTS), Remedy.REPLICA_IF_SAFE),
}
BY_REASON = {
    ReasonCode.PREEMPTED_BY: Remedy.NODE_FOR_VICTIM,
    ReasonCode.QUOTA_EXCEEDED: Remedy.QUOTA,
    ReasonCode.FAILS_OVER: Remedy.FASTER_FAILOVER,
}
DENIES_TRAFFIC = frozenset(
    {
        ReasonCode.BACKEND_DENIED,
        ReasonCode.DNS_DENIED,
        ReasonCode.INGRESS_DENIED,
        ReasonCode.MEMBERS_DENIED,
        ReasonCode.PROBE_TARGET_DENIED,
        ReasonCode.STARTUP_DEPENDENCY_DENIED,
    }
)
REPLACES_PODS = (Remedy.REPLICA, Remedy.REPLICA_IF_STATELESS, Remedy.SPREAD, Remedy.FASTER_EVICTION)
REJECTS_PODS = frozenset(
    {
        ReasonCode.QUOTA_NEEDS_RESOURCES,
        ReasonCode.POD_SECURITY_VIOLATED,
        ReasonCode.LIMIT_RANGE_VIOLATED,
        ReasonCode.INVALID_WITH_DEFAULTS,
        ReasonCode.API_SERVER_REJECTS,
        ReasonCode.MISSING_CONFIGURATION,
        ReasonCode.PVC_NOT_FOUND,
        ReasonCode.IMAGE_PULL_FAILED,
        ReasonCode.IMAGE_NEVER_PULLED,
        ReasonCode.IMAGE_IN_NO_REGISTRY,
    }
)


class RemedyChooser:
    """Chooses the remedies for the root causes in the cluster of *judge*.

    Pass the *event* if all causes stem from one failure, whose name need not be that of a node or zone. A choice
    *for_plan* goes beyond the reported harm, so that a second plan finds nothing more to do for the same workload.
    """

    def __init__(self, judge: Judge, event: Unavailability | None = None, *, for_plan: bool = False):
        self._event, self._for_plan = event, for_plan
        self._case, self._state = judge.classifier.case, judge.classifier.state
        self._applications = judge.applications
        self._unblockers: dict[NodeDisruption, WorkloadUnblocker] = {}

    def choose(self, cause: RootCause) -> Choice:
        """Return what ends *cause*, or what decides it if it is undecided."""
        impact, codes = cause.lead.impact, set(list_reason_codes(cause.lead.impact.reason))
        if remedy := self._find_design_remedy(cause, codes):
            return Choice(remedy, self._propose_design_change(remedy, cause))
        remedy = self._find_plain_remedy(cause, codes)
        if remedy is Remedy.DECLARE_START and (start := cause.worst.unknown_start):
            return Choice(remedy, Proposal.from_text(start.fix, start.workload))
        if remedy is Remedy.UNKNOWN and cause.harm is Harm.DOWN_NOW and (repair := self._propose_repair(cause)):
            return Choice(remedy, repair)
        if remedy:
            return self._with_failover_timeout(_choose_plainly(remedy, cause), cause)
        if isinstance(impact.payload, Overloaded):
            overload = impact.payload.overload
            proposal = propose_for_overload(overload.cause)
            if proposal.remedy is Remedy.MAX_REPLICAS:
                maximums = propose_maximums(overload.cause, overload.peak_saturation, self._state.cluster)
                return Choice(Remedy.MAX_REPLICAS, maximums.or_else(proposal) if maximums else proposal)
            if proposal.remedy in (Remedy.QUOTA, Remedy.THROUGH_OWNER) or proposal.remedy.facts.kind:
                return classify_proposal(proposal)
            return Choice(Remedy.CPU if overload.cause.resource.is_cpu else Remedy.CAPACITY, proposal)
        if isinstance(impact.payload, FailedConnections):
            return classify_proposal(propose_for_errors(impact))
        if affects_only_reads(impact) and (standby := self._propose_second_standby(cause)):
            return Choice(Remedy.SPARE_MEMBER, standby)
        choice = _choose_plainly(Remedy.UNKNOWN, cause)
        if cause.harm is Harm.OUTAGE and impact.effect in (Effect.DOWN, Effect.AT_RISK):
            choice = self._choose_for_outage(cause, codes) or choice
            if self._event and self._event.pool:
                choice = _spread_over_pools(choice)
        rests_on_guess = cause.status is Status.UNDECIDED and impact.effect is Effect.AT_RISK and impact.dependency
        if choice.kind is Remedy.UNKNOWN and rests_on_guess:
            return _choose_plainly(Remedy.DECLARE_DEPENDENCY, cause)
        return choice

    def propose_node(self, cause: RootCause) -> Proposal | None:
        """Return the steps after which the pods of *cause* find a node. None if its reason records no Pending pod."""
        stranded = self._find_unschedulable(cause)
        if stranded is None:
            return None
        disruption = NodeDisruption.DRAIN if cause.failure is Disruption.DRAIN else NodeDisruption.FAILURE
        return self._get_unblocker(disruption).propose(stranded)

    def propose_other_image(self, cause: RootCause) -> Proposal | None:
        """Return another image for the workload of *cause*, if its new pods cannot pull a withdrawn one."""
        if ReasonCode.IMAGE_IN_NO_REGISTRY not in list_reason_codes(cause.lead.impact.reason):
            return None
        images = self._state.records.read(Images)
        for workload in filter(None, map(self._applications.find_workload, self._applications.workloads(cause.object))):
            for container in images.never_pulled(workload.template):
                if is_withdrawn_image(container.image):
                    return Proposal(Remedy.WITHDRAWN_IMAGE, workload.key, {"image": container.image}, hint=MIRROR_HINT)
        return None

    def propose_shared_nodes(self, causes: Sequence[RootCause], workloads: Collection[str]) -> Proposal | None:
        """Return one set of new nodes for the pods that the failures of *causes* leave Pending in all *workloads*."""
        failures = dict.fromkeys(self._event or find_worst_failure(self._state, cause) for cause in causes)
        disruption = NodeDisruption.DRAIN if causes[0].failure is Disruption.DRAIN else NodeDisruption.FAILURE

        def is_wanted(state: ClusterState, pod: int) -> bool:
            return pod_workload_key(state, pod) in workloads

        return Unblocker(self._state, self._case.model, self._case.profile, disruption, is_wanted).propose(failures)

    def _get_unblocker(self, disruption: NodeDisruption) -> WorkloadUnblocker:
        if disruption not in self._unblockers:
            unblocker = Unblocker(self._state, self._case.model, self._case.profile, disruption)
            self._unblockers[disruption] = WorkloadUnblocker(unblocker)
        return self._unblockers[disruption]

    def _propose_repair(self, cause: RootCause) -> Proposal | None:
        """Return the fix for the first pod of *cause* that is not Ready now, unless its node has failed."""
        state = self._state
        unready = (state.pod_active & ~state.pod_ready).nonzero()[0].tolist()
        pod = next((pod for pod in unready if self._is_own_pod(pod, cause)), None)
        if pod is None or (state.pod_node[pod] != PENDING and not state.nodes[state.pod_node[pod]].ready):
            return None
        if state.pod_node[pod] == PENDING and (error := Framework(state, self._case.profile).decide(pod).fit_error):
            stranded = Unschedulable.of_pod(state, pod, error)
            return self._get_unblocker(NodeDisruption.FAILURE).propose(stranded, state.pending_pods())
        return propose_for_unready(state, self._case, pod)

    def _propose_second_standby(self, cause: RootCause) -> Proposal | None:
        """Return a third member for a store whose only standby serves the reads."""
        workload = next(map(self._applications.find_workload, self._applications.workloads(cause.object)), None)
        if workload is None or workload.replicas != 2:
            return None
        return with_owner_scaled(Proposal(Remedy.SECOND_STANDBY, workload.key, {"members": "3"}), workload, 3)

    def _propose_design_change(self, remedy: Remedy, cause: RootCause) -> Proposal:
        if remedy is Remedy.CONTROL_PLANE:
            is_zonal = self._event.is_zonal if self._event else cause.failure is Disruption.ZONE
            if is_zonal or self._event is None:
                return propose_control_plane(is_zonal=is_zonal, state=self._state)
            members = set(control_plane_roles(self._state, self._case.model).api_servers)
            failed = members.intersection(self._event.nodes)
            return propose_control_plane(size=choose_control_plane_size(len(members), len(failed)))
        if remedy is Remedy.DNS_HEALTH_CHECKS:
            return propose_dns_checks(cause.object.name, self._case.model)
        if remedy is Remedy.FASTER_REROUTING and (shorter_ttl := propose_shorter_ttl(self._case.model)):
            return shorter_ttl.or_else(Proposal(Remedy.FASTER_CHECKS))
        return Proposal(remedy, cause.object.name if cause.object.kind == ENTRY else str(cause.object))

    def _find_unschedulable(self, cause: RootCause) -> Unschedulable | None:
        error = find_fit_error(cause.lead.impact.reason)
        if error is None or not cause.own:
            return None
        state, failure = self._state, self._event or find_worst_failure(self._state, cause)
        # A preempted pod ran on another node.
        pods = chain(pods_on_nodes(state, failure.nodes), state.bound_pods().tolist())
        pod = next((pod for pod in pods if self._is_own_pod(pod, cause)), None)
        if pod is None:
            return None
        return Unschedulable.of_pod(state, pod, error).during(failure)

    def _find_design_remedy(self, cause: RootCause, codes: set[ReasonCode]) -> Remedy | None:
        """Return the remedy for a fault of design behind *cause*, which the reason of its outage does not show."""
        impact = cause.lead.impact
        if cause.harm is Harm.DATA_LOSS:
            return Remedy.OFF_DISK_BACKUP if _loses_backup(impact) else None
        if cause.harm is Harm.DOWN_NOW:
            return None
        if ReasonCode.CONNECTIONS_HANG in codes:
            return Remedy.KEEPALIVE
        if ReasonCode.FAILOVER_WAITS_FOR_API in codes:
            return Remedy.CONTROL_PLANE
        failure = self._event or find_worst_failure(self._state, cause)
        if impact.dependency and waits_for_control_plane(impact, self._points, failure.nodes):
            return Remedy.CONTROL_PLANE
        if cause.object.kind == ENTRY:
            return _find_entry_remedy(cause.object.name, self._case)
        is_control_plane = cause.application == CONTROL_PLANE_APPLICATION and cause.harm is Harm.OUTAGE
        is_long = cause.failure is not None and impact.is_down and not is_election(impact)
        lacks_node = is_long or impact.downtime_s in (None, math.inf)
        return Remedy.CONTROL_PLANE if is_control_plane and lacks_node else None

    def _find_plain_remedy(self, cause: RootCause, codes: set[ReasonCode]) -> Remedy | None:
        """Return the remedy of *cause* if it does not depend on the pods and settings of a workload."""
        impact = cause.lead.impact
        if cause.harm is Harm.DATA_LOSS:
            is_misplaced = impact.effect is Effect.STARTS_EMPTY and self._has_misplaced_data(cause)
            return Remedy.DATA_MOUNT if is_misplaced else _choose_for_data_loss(impact)
        if cause.harm is Harm.DOWN_NOW:
            return Remedy.ALLOW_TRAFFIC if codes & DENIES_TRAFFIC else Remedy.UNKNOWN
        if cause.application == CONTROL_PLANE_APPLICATION and cause.harm is Harm.OUTAGE:
            return Remedy.UNKNOWN
        if cause.status is Status.UNDECIDED and cause.worst.unknown_start:
            return Remedy.DECLARE_START
        if cause.lead.is_settled and cause.worst.impact.effect is Effect.AT_RISK:
            return Remedy.DECLARE_DEPENDENCY
        if isinstance(impact.payload, Pauses):
            return Remedy.DECLARE_FAILOVER if impact.payload.question else Remedy.FASTER_FAILOVER
        return None

    def _choose_for_outage(self, cause: RootCause, codes: set[ReasonCode]) -> Choice | None:
        choice, too_few = None, self._find_too_few_pods(cause)
        has_notice = self._event is not None and self._event.has_notice
        if too_few and self._is_own_pod(too_few.failed[0], cause):
            drains_several = cause.failure is Disruption.DRAIN and (self._event is None or len(self._event.nodes) > 1)
            too_few = too_few._replace(is_drained_in_turn=drains_several or has_notice)
            for_pods = self._propose_for_pods(cause, too_few)
            if self._event and self._event.is_reclaim and (on_demand := self._propose_on_demand(cause, too_few)):
                return classify_proposal(on_demand.or_else(for_pods))
            if has_notice and not too_few.is_quorum and (pdb := self._propose_pdb(cause)):
                # It keeps replicas up during the notice, while new nodes start. Any Spot node may be reclaimed.
                return classify_proposal(pdb.or_else(for_pods))
            last_step = for_pods.steps[-1]
            if cause.failure is Disruption.DRAIN and last_step.remedy is Remedy.VOLUME_NODE:
                return Choice(Remedy.MATCHING_NODE, last_step)  # an evicted pod releases its volume
            choice = classify_proposal(for_pods)
            if [objection.code for objection in for_pods.objections] == [ObjectionCode.HAS_IDENTITY]:
                # No trial follows this decision, so nothing else would find that its second pod needs a node or quota.
                unblocker = self._get_unblocker(NodeDisruption.FAILURE)
                choice = choice._replace(proposal=unblocker.complete(replace(for_pods, replicas=2)))
            has_one_node = for_pods.has_objection(ObjectionCode.PINNED) or for_pods.remedy is Remedy.SECOND_NODE
            if has_one_node and (unpinned := self._propose_second_node(cause, too_few)):
                return Choice(Remedy.MATCHING_NODE, unpinned)
        elif cause.failure is Disruption.DRAIN and (pdb := self._propose_pdb(cause)):
            choice = classify_proposal(pdb)
        if error := find_fit_error(cause.lead.impact.reason):
            is_full = not error.constraints.isdisjoint(CAPACITY_CONSTRAINTS)
            # Another pod of the workload would stay Pending too.
            is_moot = choice is None or choice.kind in (*REPLACES_PODS, Remedy.REPLICA_IF_SAFE)
            is_moot |= ReasonCode.SELECTOR_MATCHES_NO_NODE in codes
            is_moot |= choice is not None and choice.proposal.remedy is Remedy.SECOND_DOMAIN
            if (is_full or is_moot) and (proposal := self.propose_node(cause)):
                if proposal.remedy is Remedy.HONOR_TAINTS and not proposal.then:
                    return Choice(Remedy.HONOR_TAINTS, proposal)
                if proposal.remedy is Remedy.FAILED_SELECTION:
                    return Choice(Remedy.ANY_NODE, proposal)
                if is_full and choice and self._needs_more_than_node(cause, choice.proposal):
                    return choice._replace(proposal=choice.proposal.or_else(proposal))  # its trial adds the nodes
                return Choice(Remedy.NODE if is_full else Remedy.MATCHING_NODE, proposal)
            if choice and choice.kind is Remedy.SINGLE_INSTANCE:
                proposal = self.propose_node(cause)
                if proposal and proposal.remedy is Remedy.VOLUME_NODE:  # its one pod can follow its volume there
                    return Choice(Remedy.MATCHING_NODE, proposal)
        for code, remedy in BY_REASON.items():
            if code in codes and not (choice and choice.kind is Remedy.QUOTA_AND_REPLICA and remedy is Remedy.QUOTA):
                if remedy is Remedy.QUOTA and (limits := self._propose_quota(cause)):
                    return Choice(remedy, limits)
                return self._with_failover_timeout(_choose_plainly(remedy, cause), cause)
        return None if choice and choice.kind in REPLACES_PODS and codes & REJECTS_PODS else choice

    def _propose_for_pods(self, cause: RootCause, too_few: TooFewPods) -> Proposal:
        state, model = self._state, self._case.model
        is_drained = cause.failure is Disruption.DRAIN and not cause.lead.impact.is_permanent
        if is_drained and (pdb := propose_pdb_beside_owner(too_few, state)):
            return pdb
        if cause.worst.target:
            return propose_for_target(too_few, state, model, _find_excess_s(cause))
        proposal = propose_fix(too_few, state, model)
        is_spread = any(fix.kind is Remedy.SPREAD for fix in proposal.fixes)
        covers_zones = self._for_plan and self._event is None and not has_assumed_nodes(state.cluster)
        if covers_zones and is_spread and cause.failure is Disruption.NODE:
            by_zone = propose_fix(too_few._replace(is_zonal=True), state, model)  # that also parts the pods by node
            if any(fix.kind is Remedy.ZONE_SPREAD for fix in by_zone.fixes):
                return by_zone.or_else(proposal)
        return proposal

    def _needs_more_than_node(self, cause: RootCause, for_pods: Proposal) -> bool:
        """Return True if a plan should make the change *for_pods*, because a new node leaves a wait for eviction."""
        target = cause.worst.target
        allows_wait = target is not None and target.limit_s > DEFAULT_TOLERATION_S
        return self._for_plan and bool(for_pods.fixes) and not allows_wait

    def _propose_on_demand(self, cause: RootCause, too_few: TooFewPods) -> Proposal | None:
        """Return on-demand nodes for a store that loses several pods to one Spot reclaim."""
        workload = next(map(self._applications.find_workload, self._applications.workloads(cause.object)), None)
        reclaimed = [pod for pod in too_few.failed if is_spot(self._state.nodes[self._state.pod_node[pod]])]
        if workload is None or not is_store(workload) or len(reclaimed) < 2:
            return None
        return propose_on_demand(self._state, self._case.model, workload, too_few.pods)

    def _propose_quota(self, cause: RootCause) -> Proposal | None:
        """Return the limits under which a replacement pod of *cause* is admitted while the old one still counts."""
        rows = (find_scaled_owner(self._state, vertex.key) for vertex in self._applications.workloads(cause.object))
        row = next((row for row in rows if row is not None), None)
        if row is None:
            return None
        proposal = self._get_unblocker(NodeDisruption.FAILURE).propose_for_replicas(WantedReplicas(row))
        return proposal if proposal and proposal.remedy is Remedy.RAISE_QUOTA else None

    def _propose_pdb(self, cause: RootCause) -> Proposal | None:
        """Return the PDB that makes a drain wait between the replicas of *cause*, if it has several and heals."""
        pods = [pod for pod in self._state.bound_pods().tolist() if self._is_own_pod(pod, cause)]
        heals = not (cause.lead.impact.is_permanent or find_fit_error(cause.lead.impact.reason))
        return propose_pdb(self._state, self._case.model, pods[0]) if heals and pods[1:] else None

    def _with_failover_timeout(self, choice: Choice, cause: RootCause) -> Choice:
        """Add to a *choice* for a failover the setting that delays it, if there is one."""
        timeout = self._find_failover_timeout(cause) if choice.kind is Remedy.FASTER_FAILOVER else None
        if timeout is None:
            return choice
        setting, timeout_s, how_to_change = timeout
        advice = f"Lowering {setting} from {human_duration(timeout_s)} shortens it, but risks needless failovers"
        remains = ". ".join(filter(None, [advice, how_to_change]))
        return choice._replace(proposal=replace(choice.proposal, remains=remains))

    def _find_failover_timeout(self, cause: RootCause) -> tuple[str, float, str] | None:
        """Return the name of the setting that delays the failover of *cause*, its seconds, and how to change it."""
        pauses = cause.lead.impact.payload
        if isinstance(pauses, Pauses):
            timeout = pauses.timeout
            return (timeout.name, timeout.value_s, timeout.setting.how_to_change) if timeout else None
        pods = (pod for pod in self._state.bound_pods().tolist() if self._is_own_pod(pod, cause))
        group = next((self._state.template_of(pod).managed for pod in pods), None)
        if not (group and group.component.role and group.component.role.failover.delay_s):
            return None
        # The operator generates the pods' environment, so the field of its resource is the one to change.
        for override in sorted(group.component.overrides, key=lambda override: not override.resource):
            if override.set == FAILOVER_DELAY:
                return override.field or override.env, group.component.role.failover.delay_s, ""
        return None

    def _propose_second_node(self, cause: RootCause, too_few: TooFewPods) -> Proposal | None:
        """Return a node for a workload that may use only one, and then the replica or the spread that uses it."""
        for_node = self.propose_node(cause)
        if for_node is None or not for_node.like:
            return None
        for_pods = propose_fix(too_few._replace(gets_node=True), self._state, self._case.model)
        # The node alone still ends a permanent outage, if a second replica would not start.
        return for_node.followed_by(for_pods).or_else(for_node) if for_pods.fixes else for_node

    def _has_misplaced_data(self, cause: RootCause) -> bool:
        """Return True if the workload of *cause* has a persistent volume, but writes its data elsewhere."""
        pods = (pod for pod in self._state.bound_pods().tolist() if self._is_own_pod(pod, cause))
        return any(find_misplaced_data(self._state, pod) for pod in pods)

    def _is_own_pod(self, pod: int, cause: RootCause) -> bool:
        """Return False for the pod of a dependency. A failure that was only screened lists clients as causes too."""
        return self._points.workloads[pod] in self._applications.workloads(cause.object)

    @cached_property
    def _points(self) -> SinglePoints:
        return SinglePoints(self._state, self._case.model)

    def _find_too_few_pods(self, cause: RootCause) -> TooFewPods | None:
        """Return the pods that the object of *cause* cannot spare in its worst failure."""
        is_zonal = cause.failure is Disruption.ZONE
        vertices = [judgement.impact.vertex for judgement in cause.own or cause.dependants]
        if not cause.own and all(is_route(judgement.impact) for judgement in cause.dependants):
            vertices = [*self._applications.workloads(cause.object), *vertices]  # a proxy outside the namespace
        stops_pod = ReasonCode.ABOUT_POD in list_reason_codes(cause.lead.impact.reason)
        is_pod_fault = stops_pod and not (self._event or cause.failed)  # of a Scenario
        if cause.failure is Disruption.DRAIN or is_pod_fault:  # a drain evicts every pod, but one at a time
            members = self._points.members.get(vertices[0])
            return TooFewPods(members.pods, members.pods) if members and len(members.pods) == 1 else None
        pods = self._pods_by_domain[is_zonal, next(iter(cause.failed), None)]
        if self._event:
            pods, is_zonal = set(pods_on_nodes(self._state, self._event.nodes)), self._event.is_zonal
        return find_too_few_pods(self._points, self._with_workload(cause, vertices), pods, is_zonal=is_zonal)

    def _with_workload(self, cause: RootCause, vertices: list[Vertex]) -> list[Vertex]:
        """Put the workload of *cause* before *vertices* if each of its pods has a Service of its own among them."""
        members, workloads = self._points.members, self._applications.workloads(cause.object)
        alone = {members[vertex].pods[0] for vertex in vertices if vertex in members and len(members[vertex].pods) == 1}
        is_covered = len(workloads) == 1 and workloads[0] in members and alone == set(members[workloads[0]].pods)
        return [*workloads, *vertices] if is_covered and len(alone) > 1 else vertices

    @cached_property
    def _pods_by_domain(self) -> defaultdict[tuple[bool, str | None], set[int]]:
        """The pods in each zone and on each node, by whether it is a zone and by its name."""
        pods, nodes = defaultdict[tuple[bool, str | None], set[int]](set), self._state.nodes
        for pod, node in enumerate(self._state.pod_node.tolist()):
            if node != PENDING:
                pods[False, nodes[node].name].add(pod)
                pods[True, zone_of(nodes[node])].add(pod)
        return pods


def _spread_over_pools(choice: Choice) -> Choice:
    """Adapt a *choice* that adds or spreads pods to the failure of a pool, which takes all its nodes down."""
    name = choice.proposal.name
    spread = Proposal(Remedy.POOL_SPREAD, name)
    if choice.kind is Remedy.SPREAD:
        return Choice(Remedy.SPREAD, spread)
    if choice.kind in (Remedy.REPLICA, Remedy.REPLICA_IF_STATELESS):
        is_conditional = choice.kind is Remedy.REPLICA_IF_STATELESS or ZONE_CONDITION in choice.proposal.conditions
        replica = Proposal(Remedy.REPLICA_IF_SAFE if is_conditional else Remedy.REPLICA, name)
        return choice._replace(proposal=replica.followed_by(spread))
    if choice.kind in (Remedy.REPLICA_IF_SAFE, Remedy.QUOTA_AND_REPLICA):
        return choice._replace(proposal=choice.proposal.followed_by(spread))
    return choice


def _choose_for_data_loss(impact: Impact) -> Remedy:
    """Return what would keep the data that *impact* loses, unless its backup is lost too."""
    recovery = impact.recovery
    if recovery is None:
        return BY_LOST_FILES.get(impact.effect, Remedy.BACKUP)
    if not impact.is_certain:
        return Remedy.DECLARE_VOLUME
    return BY_COPY.get(recovery.copy, Remedy.FRESHER_COPY)


def _loses_backup(impact: Impact) -> bool:
    """Return True if the only backup of the data that *impact* loses is lost with it."""
    recovery = impact.recovery
    return bool(recovery and impact.is_certain and recovery.copy is Copy.NONE and recovery.backup)


def _find_entry_remedy(population: str, case: Case) -> Remedy:
    users = next(users for users in case.model.populations if users.name == population)
    if len(entry_nodes(case.model, case.cluster, users)) > 1:
        return Remedy.FASTER_REROUTING
    has_other_node = any(node != users.edge for edge in case.model.edges for node in edge.nodes)
    return Remedy.DNS_HEALTH_CHECKS if has_other_node else Remedy.LOAD_BALANCER


def propose_for_errors(impact: Impact) -> Proposal:
    """Return what shortens the connection errors of *impact*. It is UNKNOWN if only the end of the fault does."""
    errors = impact.payload_as(FailedConnections)
    remedy = BY_ERROR.get(errors.cause, Remedy.UNKNOWN)
    if remedy is Remedy.READY_ENDPOINTS and errors.may_serve_peers:
        remedy = Remedy.CLIENT_SERVICE
    return Proposal(remedy, ", ".join(map(str, errors.sources[:2])))


def propose_for_root_cause(impact: Impact) -> Proposal | None:
    """Return the remedy of *impact* if its root cause is a wrong address or a NetworkPolicy."""
    root = impact.root_cause.vertex if impact.root_cause else None
    if root and root.kind == WRONG_ADDRESS:
        return Proposal(Remedy.ADDRESS, root.name)
    return Proposal(Remedy.ALLOW_TRAFFIC) if root and is_policy(root.qualified_name) else None


def propose_for_luck(lucky: Sequence[Luck], state: ClusterState, model: Model) -> Proposal:
    """Return a step for each kind of rule that is missing. A rule for zones covers nodes too."""
    scaled: dict[str, dict[ObjectRef, str]] = {}  # by the kind of autoscaler
    spread: dict[ObjectRef, Remedy] = {}
    for luck in sorted(lucky, key=lambda luck: luck.failure is Disruption.ZONE):
        if luck.hpa:
            owner = luck.hpa.keda_owner
            scaled.setdefault(owner.kind if owner else "HPA", {})[luck.workload] = owner.name if owner else luck.hpa.key
        if luck.is_unspread:
            spread[luck.workload] = Remedy.ZONE_SPREAD if luck.failure is Disruption.ZONE else Remedy.SPREAD
    steps = []
    for kind, names in sorted(scaled.items()):
        field = ".".join(KEDA_BOUNDS[kind]["minReplicas"]) if kind in KEDA_BOUNDS else "minReplicas"
        details = {"kind": kind, "field": field, "replicas": str(MIN_REDUNDANT)}
        step = Proposal(Remedy.MIN_REPLICAS, listed(list(names.values()), 2), details)
        steps.append(_with_safe_fixes(step, Remedy.REPLICA, list(names), state, model))
    for remedy in (Remedy.ZONE_SPREAD, Remedy.SPREAD):
        steps += _propose_spread(remedy, [ref for ref in spread if spread[ref] is remedy], state, model)
    return reduce(Proposal.followed_by, steps)


def _propose_spread(remedy: Remedy, refs: Sequence[ObjectRef], state: ClusterState, model: Model) -> list[Proposal]:
    """Return the steps that keep the pods of the workloads *refs* apart. A soft constraint would leave that to luck."""
    key, steps = TOPOLOGY_KEYS[remedy], []
    templates = {ObjectRef(*workload.full_key): workload.template for workload in state.cluster.workloads}
    groups: dict[tuple[Remedy, bool], list[ObjectRef]] = {}
    for ref in refs:
        form = choose_spread_form(state.cluster, templates[ref], key) if ref in templates else SpreadForm()
        wording = Remedy.SPREAD_RULE if form == SpreadForm() else Remedy.SELECT_AND_SPREAD
        groups.setdefault((wording, form.when_unsatisfiable == HARD_SPREAD), []).append(ref)
    for (wording, has_patch), workloads in groups.items():
        step = Proposal(wording, listed(list(map(str, workloads)), 2), {"key": key})
        steps.append(_with_safe_fixes(step, remedy, workloads, state, model) if has_patch else step)
    return steps


def _with_safe_fixes(
    step: Proposal, remedy: Remedy, workloads: Sequence[ObjectRef], state: ClusterState, model: Model
) -> Proposal:
    """Give *step* the options that apply *remedy* to all *workloads*, or else say why that is unsafe for one."""
    pods = {pod_workload_key(state, pod): pod for pod in state.bound_pods().tolist()}
    fixes = [
        Shorthand(remedy, ObjectTarget(kind=ref.kind, name=ref.name, namespace=ref.namespace)) for ref in workloads
    ]
    for fix in fixes:
        if objection := check_fixes(state, model, [fix], pods[fix.target.key]):
            return replace(step, conditions=(f"take care with {fix.target.key}, because {objection}",))
    return replace(step, fixes=tuple(fixes))


def propose_for_timeout(judgement: Judgement) -> Proposal | None:
    """Return the remedy for a failover that misses its target, if a shorter timeout could meet it."""
    pauses, target = judgement.impact.payload, judgement.target
    if not (isinstance(pauses, Pauses) and pauses.timeout and target and judgement.status is Status.VIOLATED):
        return None
    timeout_s = pauses.timeout.value_s
    if (judgement.impact.downtime_s or 0.0) - timeout_s >= target.limit_s:
        return None
    details = {"setting": pauses.timeout.name, "timeout": human_duration(timeout_s)}
    return Proposal(Remedy.LOWER_TIMEOUT, str(pauses.store), details, remains=pauses.timeout.setting.how_to_change)


def propose_for_standbys(state: ClusterState, impacts: Iterable[Impact]) -> list[Proposal]:
    """Return a remedy for each store that is down in *impacts* because its commits wait for every standby."""
    proposals = []
    for store in find_stores_without_quorum(state, impacts):
        members = member_count(state, store)
        if store.rules.count_sync_replicas() == members - 1 > 0:
            proposal = Proposal(Remedy.SPARE_MEMBER, store.name, {"members": str(members + 1)})
            proposals.append(with_owner_scaled(proposal, state.owners[store.members[0]].workload, members + 1))
    return proposals


def propose_for_quorum(name: str, members: int, missing_safeguards: Sequence[str]) -> Proposal:
    """Return what lets the consensus group *name* keep its quorum during an upgrade."""
    if members < 3:
        return Proposal(Remedy.SPARE_MEMBER, name, {"members": "3"})
    if missing_safeguards:
        return Proposal(Remedy.SAFEGUARDS, name, {"safeguards": listed(missing_safeguards)})
    return Proposal(Remedy.ALL_MEMBERS_UP, name)


def list_reason_codes(reason: object) -> Iterator[ReasonCode]:
    """Return the code of *reason*, and those of the reasons inside it."""
    return (part.code for part in list_reasons(reason))


def _find_excess_s(cause: RootCause) -> float:
    """Return by how much *cause* misses its target; inf if no earlier eviction can make up for it."""
    target, downtime_s = cause.worst.target, cause.lead.downtime_s
    if target is None or downtime_s is None or cause.failure is Disruption.DRAIN:
        return math.inf
    return downtime_s - target.limit_s


def _choose_plainly(remedy: Remedy, cause: RootCause) -> Choice:
    return classify_proposal(Proposal(remedy, str(cause.object), {"limit": ""}))


def classify_proposal(proposal: Proposal) -> Choice:
    """Find the kind of *proposal*. That of a change is its first fix, and that of a decision follows from its cause."""
    remedy = proposal.fixes[0].kind if proposal.remedy is Remedy.CHANGE and proposal.fixes else proposal.remedy
    is_over_quota = proposal.has_objection(ObjectionCode.QUOTA_FULL)
    if remedy in (Remedy.DECISION, Remedy.NO_KNOWN_FIX, Remedy.THROUGH_OWNER) or is_over_quota:
        codes = {objection.code for objection in proposal.objections}
        remedy = next((kind for code, kind in BY_OBJECTION.items() if code in codes), Remedy.UNKNOWN)
    return Choice(remedy.kind, proposal)
