"""Find the mechanism by which an impact comes about, as a list of simple reasons. Start with ``MechanismFinder``.

A run records the last step, such as "it has no quorum", and a failure that was only screened records nothing. This
module adds what the cluster shows before the failure: where the pods, members and copies of a volume are.
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import NamedTuple

from gxsim.analysis.base.state.unready_pods import explain_unready, find_reported_pod
from gxsim.analysis.failures.outage.effects import DrainOutage, Effect, OomKill, Pauses
from gxsim.analysis.failures.outage.impact import Impact, is_election, is_route
from gxsim.analysis.failures.outage.outage_reasons import name_replica
from gxsim.analysis.failures.targets.judge import Judge
from gxsim.analysis.failures.targets.root_causes import RootCause
from gxsim.analysis.fit.displaced_pods import NodeDisruption, rescheduling_blocker
from gxsim.analysis.inputs.gaps.assumed_cluster import has_assumed_nodes
from gxsim.kube.controllers.disruption.pdb import pdbs_for_pod
from gxsim.kube.datastores.resolution import index_declared_stores
from gxsim.kube.state import PENDING
from gxsim.kube.state.operators import managed_pods
from gxsim.kube.state.provided_volumes import VolumeProvider, find_volume_providers
from gxsim.loader.operators.storage_systems import find_storage_system
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.node import zone_of
from gxsim.model.k8s.operator_profile import SERVER, STRIPES
from gxsim.model.spec.suite import Disruption
from gxsim.simulation.dependencies.entry_nodes import entry_nodes, max_cached_s
from gxsim.simulation.dependencies.graph import (
    CONTROL_PLANE,
    DISK,
    ENTRY,
    GROUP,
    NODE,
    PROVIDER_NAMES,
    VOLUME_SERVER,
    ZONE,
    Vertex,
)
from gxsim.simulation.dependencies.operators import PROVIDER_KINDS
from gxsim.simulation.dependencies.propagation import FAILS
from gxsim.simulation.dependencies.quorum_stores import voting_groups
from gxsim.simulation.dependencies.single_points import SinglePoints
from gxsim.simulation.dependencies.workloads import pod_workload_vertices
from gxsim.simulation.raft.control_plane_roles import control_plane_roles
from gxsim.simulation.raft.members import live_voter_nodes
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.simulation.reasons.broken_components import explain_lost_redundancy, explain_stopped_component
from gxsim.util.sentences import NamedNode, Sentence
lazy from gxsim.analysis.base.state.pdb_eviction import eviction_blocker, explain_pdb

PLACEMENT_CODES = (ReasonCode.ONLY_POD_AFFECTED, ReasonCode.BOTH_PODS_AFFECTED, ReasonCode.ALL_PODS_AFFECTED)
# These only restate that the object is down.
SYMPTOM_CODES = (ReasonCode.NO_READY_ENDPOINT, ReasonCode.NO_READY_POD, ReasonCode.NO_QUORUM)
UNPLACED_CODES = (ReasonCode.NO_NODES, ReasonCode.NO_NODE_FITS, ReasonCode.SELECTOR_MATCHES_NO_NODE)
# These only say how long a new pod takes.
DELAY_CODES = (
    ReasonCode.WAITS_FOR_NEW_NODE,
    ReasonCode.PENDING_FOR_A_TIME,
    ReasonCode.WAITS_FOR_DETACH,
    ReasonCode.SLOW_REPLACEMENT,
    ReasonCode.SLOW_RESTART,
    ReasonCode.EVICTIONS_RATE_LIMITED,
)
ON_ONE_NODE, IN_ONE_ZONE = "on one node", "in one zone"


class FailureSite(NamedTuple):
    """The rows of the *nodes* that fail together, and the *place* that they are, such as "in zone a"."""

    nodes: frozenset[int] = frozenset()
    place: str = ""
    is_zonal: bool = False

    @property
    def general_place(self) -> str:
        """The place without its name."""
        return IN_ONE_ZONE if self.is_zonal else ON_ONE_NODE


@dataclass(frozen=True, slots=True)
class Mechanism:
    """The *reasons* by which a failure at *site* leads to *impact*, in the order of events.

    None of them contains another. There are none if the effect of *impact* says all that is known.
    """

    reasons: tuple[Reason, ...]
    site: FailureSite = field(default_factory=FailureSite)
    impact: Impact | None = field(default=None, repr=False, compare=False)


class MechanismFinder:
    """Finds the mechanisms of the impacts on the cluster of *judge*. Pass the *site* if all stem from one failure."""

    def __init__(self, judge: Judge, site: FailureSite | None = None):
        self._state, self._case, self._graph = judge.classifier.state, judge.classifier.case, judge.classifier.graph
        self._applications, self._site = judge.applications, site

    def of_cause(self, cause: RootCause) -> Mechanism:
        """Return the mechanism of *cause* in its worst failure. A storage system is explained by what it serves."""
        site = self._site
        if site is None and cause.failed and cause.failure in (Disruption.NODE, Disruption.ZONE):
            site = self._locate(cause.failed[0], is_zonal=cause.failure is Disruption.ZONE)
        return self.of_impact(cause.lead.impact, site)

    def of_impact(self, impact: Impact, site: FailureSite | None = None) -> Mechanism:
        """Return the mechanism of *impact*. Without a *site*, that is the node or zone in which its causes end."""
        site = site or self._site or self._find_site(impact)
        reasons = [self._relocate(reason, site) for reason in self._explain(impact, site)]
        return Mechanism(tuple(reasons), site, impact)

    def of_pdb(self, ref: ObjectRef) -> Mechanism:
        """Return why a PDB blocks the eviction of a pod of the workload *ref*. It has no reasons if none does."""
        for workload in self._applications.workloads(ref):
            for pod in self._list_pods(workload):
                if eviction_blocker(self._state, pod):
                    return Mechanism((explain_pdb(self._state, pod),))
        return Mechanism(())

    def _explain(self, impact: Impact, site: FailureSite) -> Sequence[Reason]:
        recorded = split_reason(impact.reason)
        if impact.recovery:
            return [Reason(ReasonCode.DATA_ON_LOST_DISK, details={"place": site.place}), *recorded]
        if isinstance(impact.payload, Pauses) and impact.payload.question:
            return []
        if isinstance(impact.payload, Pauses) and (timeout := impact.payload.timeout):
            return [*recorded, Reason(ReasonCode.FAILOVER_TIMEOUT, timeout.name, {"timeout_s": timeout.value_s})]
        if impact.effect not in (Effect.DOWN, Effect.MAY_GO_DOWN, Effect.AT_RISK, Effect.LOSES_MEMBER):
            return [self._add_operator(reason, impact, site) for reason in recorded]
        if is_route(impact):
            return recorded
        if impact.dependency and impact.dependency.kind in PROVIDER_NAMES:
            reasons = list(self._explain_storage(impact.dependency, site)) or recorded
            if waits_for_control_plane(impact, self._points, site.nodes):
                reasons.append(Reason(ReasonCode.NO_CONTROL_PLANE))
            return reasons
        if impact.object.kind == ENTRY:
            return list(self._explain_entry(impact, site)) or recorded
        if impact.object.kind == GROUP:
            reasons = list(self._explain_quorum(impact, site)) or recorded
            groups = self._case.model.consensus_groups
            is_etcd = any(group.control_plane and group.name == impact.name for group in groups)
            return [*reasons, *explain_lost_redundancy(self._state)] if is_etcd else reasons
        if impact.vertex == CONTROL_PLANE:
            if stopped := explain_stopped_component(self._state):
                return [stopped]
            reasons = list(self._explain_control_plane(impact, site)) or recorded
            return [*reasons, *explain_lost_redundancy(self._state)]
        if impact.dependency and impact.effect is not Effect.LOSES_MEMBER:
            return [self._explain_dependency(impact, impact.dependency, recorded)]
        return self._explain_pods(impact, recorded, site)

    # ---- where it fails ---------------------------------------------------------------------------------------------

    def _locate(self, name: str, *, is_zonal: bool) -> FailureSite:
        """Return the site of the node or zone *name*. Assumed nodes are not named, since no real node has the name."""
        domains = (zone_of(node) if is_zonal else node.name for node in self._state.nodes)
        nodes = frozenset(row for row, domain in enumerate(domains) if domain == name)
        site = FailureSite(nodes, f"in zone {name}" if is_zonal else Sentence("on ", NamedNode(name)), is_zonal)
        return site._replace(place=site.general_place) if has_assumed_nodes(self._state.cluster) else site

    def _find_site(self, impact: Impact) -> FailureSite:
        root = impact.root_cause
        if root is None or root.vertex.kind not in (NODE, ZONE) or root.state != FAILS:
            return FailureSite()
        if root.reason.code in (ReasonCode.NODE_CORDONED, ReasonCode.NODE_PARTITIONED):
            return FailureSite()
        return self._locate(root.vertex.name, is_zonal=root.vertex.kind == ZONE)

    def _relocate(self, reason: Reason, site: FailureSite) -> Reason:
        """Give *reason* the place of *site*. It may stem from the run of another node, or omit a long name."""
        if "place" not in reason.details or reason.details.get("is_zonal"):
            return reason
        return reason.with_details(place=site.place or reason.details["place"] or site.general_place)

    def _list_pods(self, vertex: Vertex) -> Sequence[int]:
        members = self._points.members.get(vertex)
        return members.pods if members else ()

    def _select_failed(self, pods: Sequence[int], site: FailureSite) -> list[int]:
        return [pod for pod in pods if self._state.pod_node[pod] in site.nodes]

    @cached_property
    def _points(self) -> SinglePoints:
        return SinglePoints(self._state, self._case.model)

    # ---- Services and workloads -------------------------------------------------------------------------------------

    def _explain_pods(self, impact: Impact, recorded: Sequence[Reason], site: FailureSite) -> list[Reason]:
        """Explain the outage of a Service or workload that lacks its own pods."""
        if impact.is_incident and (stranded := self._explain_stranded(impact)):
            return stranded
        if impact.is_preexisting and (cause := self._explain_unready(impact)):
            return [cause]
        pods = self._list_pods(impact.vertex)
        is_all_failed = bool(pods) and len(self._select_failed(pods, site)) == len(pods) and not impact.is_preexisting
        reasons = [self._add_operator(reason, impact, site) for reason in recorded]
        if is_all_failed and (not reasons or reasons[0].code in SYMPTOM_CODES):
            reasons = self._predict(impact, pods, site)
        elif is_all_failed and reasons[0].code in UNPLACED_CODES:
            reasons.insert(0, self._describe_placement(pods))
        elif reasons[1:] and reasons[0].code in SYMPTOM_CODES:
            reasons = [*reasons[1:], *self._explain_staying(impact, pods)]
        if pods:
            kind = self._points.workloads[pods[0]].kind
            reasons = [reason.with_details(owner_kind=kind) for reason in reasons]
        return self._add_clients(impact, pods, reasons, site)

    def _explain_stranded(self, impact: Impact) -> list[Reason]:
        """Explain an outage that is under way by a pod on a node that is NotReady. Return nothing if it has none."""
        state, workloads = self._state, self._applications.workloads(impact.object)
        for pod in (state.pod_exists & (state.pod_node != PENDING)).nonzero()[0].tolist():
            node = int(state.pod_node[pod])
            if self._points.workloads[pod] in workloads and not state.nodes[node].ready:
                blocker = rescheduling_blocker(state, pod, [node], NodeDisruption.FAILURE)
                return [Reason(ReasonCode.ON_UNREADY_NODE, state.nodes[node].name), *filter(None, [blocker])]
        return []

    def _explain_unready(self, impact: Impact) -> Reason | None:
        """Return what keeps a pod of an object that is down now from becoming Ready, if the snapshot shows it."""
        state, workloads = self._state, self._applications.workloads(impact.object)
        for pod in (state.pod_active & ~state.pod_ready).nonzero()[0].tolist():
            reported = find_reported_pod(state, pod) if self._points.workloads[pod] in workloads else None
            if reported and (reason := explain_unready(state, reported)):
                return reason
        return None

    def _predict(self, impact: Impact, pods: Sequence[int], site: FailureSite) -> list[Reason]:
        """Say where *pods* run, all of which fail, and what keeps them from being replaced."""
        blocker = rescheduling_blocker(self._state, pods[0], site.nodes, NodeDisruption.FAILURE)
        if blocker and blocker.code is ReasonCode.LOCAL_VOLUME:
            return [Reason(ReasonCode.VOLUMES_AFFECTED, details={"count": len(pods), "place": ""})]
        is_lasting = impact.downtime_s is None or impact.is_permanent
        return [self._describe_placement(pods), *([blocker] if blocker and is_lasting else [])]

    def _explain_staying(self, impact: Impact, pods: Sequence[int]) -> Iterator[Reason]:
        """Yield why the only one of *pods* stays on the node whose drain or full disk stops it, if it has to."""
        root = impact.root_cause
        is_evicted = root is not None and root.vertex.kind in (NODE, DISK) and not isinstance(impact.payload, OomKill)
        if is_evicted and len(pods) == 1:
            node = int(self._state.pod_node[pods[0]])
            yield from filter(None, [rescheduling_blocker(self._state, pods[0], [node], NodeDisruption.DRAIN)])

    def _describe_placement(self, pods: Sequence[int]) -> Reason:
        code = PLACEMENT_CODES[min(len(pods), len(PLACEMENT_CODES)) - 1]
        has_unready = self._points.workloads[pods[0]] in self._partly_ready
        noun = name_replica(self._state, pods[0])
        noun = f"ready {noun}" if has_unready else noun
        return Reason(code, details={"count": len(pods), "noun": noun, "place": ""})

    @cached_property
    def _partly_ready(self) -> set[Vertex]:
        """The workloads that have a pod which is not Ready."""
        unready = (self._state.pod_active & ~self._state.pod_ready).nonzero()[0].tolist()
        return {self._points.workloads[pod] for pod in unready}

    def _add_clients(
        self, impact: Impact, pods: Sequence[int], reasons: list[Reason], site: FailureSite
    ) -> list[Reason]:
        """Add to *reasons* why the other pods or members of the workload behind *impact* do not help its clients."""
        workloads = self._applications.workloads(impact.object)
        if len(pods) != 1 or len(workloads) != 1 or impact.effect is Effect.LOSES_MEMBER or not reasons:
            return reasons
        workload, siblings = workloads[0], self._list_pods(workloads[0])
        has_failover = impact.name in self._points.leader_services or self._state.template_of(pods[0]).managed
        if len(siblings) > 1 and len(self._select_failed(siblings, site)) == len(siblings):
            return [self._describe_placement(siblings) if item.code in PLACEMENT_CODES else item for item in reasons]
        if len(siblings) > 1 and not has_failover:
            details = {"service": impact.object.name, "count": len(siblings)}
            pod = self._state.pod_names[pods[0]]
            rest = [reason.with_details(pod=pod) for reason in reasons]
            return [Reason(ReasonCode.ONE_POD_SELECTED, pod, details), *rest]
        store = index_declared_stores(self._state, self._case.model).get((workload.namespace, workload.name))
        return [*reasons, Reason(ReasonCode.NO_CLIENT_FAILOVER)] if store and store.replicas else reasons

    def _add_operator(self, reason: Reason, impact: Impact, site: FailureSite) -> Reason:
        """Return *reason* with the operator's part in it, if there is one."""
        if reason.code is ReasonCode.NEVER_EVICTED:
            return reason.details.get("rule", reason)
        if reason.code not in (ReasonCode.VOLUME_STAYS_ATTACHED, ReasonCode.FAILOVER_WAITS_FOR_OPERATOR):
            return reason
        for pod in self._list_pods(impact.vertex)[:1]:
            template = self._state.template_of(pod)
            if reason.code is ReasonCode.VOLUME_STAYS_ATTACHED:
                for pvc in template.claim_keys:
                    for provider in self._providers.get(pvc, ()):
                        return Reason(ReasonCode.PROVIDER_KEEPS_ATTACHED, provider.group.profile.title)
            elif template.managed:
                operators = managed_pods(self._state).operator_pods.get(template.managed.profile.name) or ()
                if failed := self._select_failed([row for row in operators if self._state.pod_active[row]], site):
                    details = {"count": len(failed), "place": site.place}
                    return Reason(ReasonCode.OPERATOR_FAILS_TOO, reason.object, details)
        return reason

    def _explain_dependency(self, impact: Impact, dependency: ObjectRef, recorded: Sequence[Reason]) -> Reason:
        """Name what the object of *impact* lacks, unless the *recorded* reason says how, as for a failing probe."""
        plain = (ReasonCode.DEPENDS_ON, ReasonCode.MAY_DEPEND_ON, ReasonCode.VERBATIM)
        if recorded and recorded[0].code not in plain and isinstance(impact.reason, Reason):
            return impact.reason
        code = ReasonCode.NEEDS_DOWN_OBJECT if impact.is_certain else ReasonCode.MAY_NEED_DOWN_OBJECT
        return Reason(code, f"the quorum of {dependency}" if dependency.kind == GROUP else str(dependency))

    # ---- storage, users and quorums ---------------------------------------------------------------------------------

    @cached_property
    def _providers(self) -> dict[str, list[VolumeProvider]]:
        return find_volume_providers(self._state)

    def _explain_storage(self, storage: ObjectRef, site: FailureSite) -> Iterator[Reason]:
        """Yield how the pool, server or copies *storage* fail."""
        pvcs = {provider: pvc for pvc, providers in self._providers.items() for provider in providers}
        for provider, pvc in pvcs.items():
            settings, title = provider.settings, provider.group.profile.title
            if ObjectRef(PROVIDER_KINDS[settings.layout], provider.group.namespace, provider.name) != storage:
                continue
            if system := find_storage_system(self._state.storage.volumes[self._state.storage.claims[pvc].volume]):
                title = system.name  # such as Ceph, which Rook only operates
            details = {"place": site.place, "count": len(provider.domains), "pool": provider.name}
            if settings.layout == SERVER:
                yield Reason(ReasonCode.VOLUME_SERVER_FAILS, title, details)
            elif settings.layout != STRIPES:
                is_located = provider.needed == provider.sufficient
                yield Reason(ReasonCode.ALL_COPIES_FAIL if is_located else ReasonCode.COPIES_MAY_FAIL, title, details)
            elif settings.min_copies == settings.copies:
                yield Reason(ReasonCode.POOL_NEEDS_ALL_COPIES, title, details | {"copies": settings.copies})
            else:
                yield Reason(ReasonCode.POOL_LACKS_DOMAINS, title, details | {"needed": provider.needed})
            return

    def _explain_entry(self, impact: Impact, site: FailureSite) -> Iterator[Reason]:
        """Yield why users keep arriving at a node that is down."""
        if impact.root_cause is not None and impact.root_cause.vertex.kind not in (NODE, ZONE):
            return
        model, cluster = self._case.model, self._case.cluster
        users = next(users for users in model.populations if users.name == impact.object.name)
        if len(entry_nodes(model, cluster, users)) > 1:
            if impact.is_permanent:
                return
            yield Reason(ReasonCode.USERS_REROUTED_LATE, users.edge)
            if cached_s := max_cached_s(model, cluster, users):
                yield Reason(ReasonCode.DNS_ANSWER_CACHED, details={"cached_s": cached_s})
        elif any(node != users.edge for edge in model.edges for node in edge.nodes):
            yield Reason(ReasonCode.DNS_NAMES_FAILED_NODE, details={"place": Sentence("on ", NamedNode(users.edge))})
        else:
            yield Reason(ReasonCode.NO_OTHER_ENTRY, users.edge)

    def _explain_quorum(self, impact: Impact, site: FailureSite) -> Iterator[Reason]:
        """Yield how many members the consensus group of *impact* has left, if those are too few."""
        members, needed = self._points.voters.get(impact.vertex), self._points.quorums.get(impact.vertex)
        if not members or not needed:
            return
        pods = self._list_pods(impact.vertex)
        nodes = self._state.pod_node[list(pods)].tolist()
        for group in voting_groups(self._state, self._case.model):
            if group.name == impact.name:
                nodes, _ = live_voter_nodes(self._state, group)
        failed = sum(node in site.nodes for node in nodes)
        details = {"members": members, "needed": needed, "left": len(nodes) - failed}
        if isinstance(impact.payload, DrainOutage) and members == 1:
            yield Reason(ReasonCode.ONLY_MEMBER_STOPS, impact.object.name)
        elif isinstance(impact.payload, DrainOutage) and impact.payload.lowest_up is not None:
            if impact.payload.lowest_up >= needed:
                yield Reason(ReasonCode.LEADER_STOPS)
                return
            details["left"] = impact.payload.lowest_up
            yield Reason(ReasonCode.TOO_FEW_MEMBERS_UP, impact.object.name, details)
            if needed < members and pods and not any(pdbs_for_pod(self._state, pod) for pod in pods):
                yield Reason(ReasonCode.NO_PDB)
        elif failed and members == 1:
            yield Reason(ReasonCode.ONLY_MEMBER_FAILS, impact.object.name, {"place": site.place})
        elif failed and len(nodes) - failed < needed:
            yield Reason(ReasonCode.MEMBERS_FAIL, impact.object.name, details | {"count": failed, "place": site.place})
            if len(nodes) < members:
                yield Reason(ReasonCode.MEMBERS_DOWN_ALREADY, details={"count": members - len(nodes)})
            yield from (part for part in split_reason(impact.reason) if part.code is ReasonCode.MEMBERS_WITHOUT_LOG)
        elif failed and is_election(impact):
            yield Reason(ReasonCode.LEADER_STOPS)

    def _explain_control_plane(self, impact: Impact, site: FailureSite) -> Iterator[Reason]:
        if impact.dependency and impact.dependency.kind == GROUP:
            yield from self._explain_quorum(replace(impact, object=impact.dependency), site)
            return
        roles = control_plane_roles(self._state, self._case.model)
        nodes = roles.api_servers or tuple(roles.nodes)
        if len(nodes) == 1:
            yield Reason(ReasonCode.ONE_CONTROL_PLANE_NODE, self._state.nodes[nodes[0]].name)
        elif not impact.reason:
            yield Reason(ReasonCode.NO_API_SERVER_UP)


def waits_for_control_plane(impact: Impact, points: SinglePoints, nodes: Collection[int]) -> bool:
    """Return True if *impact* lasts because the failed *nodes* take its volume's server and the control plane."""
    needs_server = impact.dependency is not None and impact.dependency.kind == VOLUME_SERVER
    is_lasting = impact.is_permanent and not isinstance(impact.payload, DrainOutage)
    return needs_server and is_lasting and points.is_down_without(CONTROL_PLANE, nodes)


def find_protected_workload(judge: Judge, mechanism: Mechanism) -> ObjectRef | None:
    """Return the workload for whose volume a storage pod blocks a drain, if that is the *mechanism*."""
    codes = ReasonCode.HOLDS_LAST_COPY, ReasonCode.COPY_CANNOT_MOVE
    pvcs = [*reason.details["pvcs"] for reason in mechanism.reasons if reason.code in codes]
    state, graph = judge.classifier.state, judge.classifier.graph
    for pod in state.bound_pods().tolist() if pvcs else ():
        if pvcs[0] in state.template_of(pod).claim_keys:
            return ObjectRef(*pod_workload_vertices(state, graph)[pod])
    return None


def split_reason(reason: Reason | str) -> list[Reason]:
    """Split *reason* into those that hold on their own, in order. Plain text counts as one, unless it is empty."""
    if not isinstance(reason, Reason):
        return [Reason(ReasonCode.VERBATIM, details={"message": reason})] if reason else []
    if reason.code is ReasonCode.SEVERAL:
        parts = reason.details["reasons"]
    elif reason.code in (ReasonCode.AND, ReasonCode.BECAUSE, ReasonCode.WITH_CLAUSE):
        parts = reason.details["reason"], reason.details["other"]
    else:
        return [reason]
    return [simple for part in parts for simple in split_reason(part)]
