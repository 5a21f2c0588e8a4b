"""Find the pods that belong to a Service, a workload or a node, and look up Services and pods by name."""

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from operator import itemgetter

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state.applied_objects import AppliedObjects, service_versions
from gxsim.kube.state.cluster_state import ClusterState
from gxsim.kube.state.columns import NO_OWNER, ORIGIN_SCHEDULER, Owner
from gxsim.kube.state.label_index import ServiceLookup
from gxsim.kube.state.operators import group_pods, internal_pods, managed_pods
from gxsim.kube.state.ownership import children_of, get_owner_index, owners_of_kind, pod_top_owners, pods_by_top_owner
from gxsim.kube.state.roles import has_moved_roles, members_by_role, role_change_times_s
from gxsim.kube.state.volume_nodes import disk_nodes, pinning_volumes
from gxsim.model.k8s.cluster import Cluster, Service
from gxsim.model.k8s.pod import PodAffinityTerm, PodTemplate

# Reason for a Service that has neither a selector nor endpoints.
NO_ENDPOINTS = "it has no selector, so its pods are unknown"
ONLY_WITH_SERVICE = ("Job", "CronJob", "DaemonSet")  # Kinds that can have an outage only if a Service selects them.
MemberPeriods = list[tuple[float, list[int]]]  # (start time, member pod rows) for each period
_FEW_TEMPLATES = 4  # Up to this many comparisons per pod are faster than one lookup.


class ServiceTable:
    """Views of *services*, each in input order.

    The ``irregular`` Services are those whose pods do not follow from a selector alone: they have none, or an owner.
    """

    def __init__(self, services: tuple[Service, ...]):
        self.services = services
        self.by_key = {service.key: service for service in services}
        self.irregular = [service for service in services if service.selector is None or service.owner is not None]
        self.load_balancers = [service for service in services if service.type == "LoadBalancer"]
        self._positions = {key: position for position, key in enumerate(self.by_key)}

    def find(self, keys: Iterable[str]) -> list[Service]:
        """Return the Services that have one of *keys*."""
        known = {key for key in keys if key in self.by_key}
        return [self.by_key[key] for key in sorted(known, key=self._positions.__getitem__)]


def get_service_table(state: ClusterState) -> ServiceTable:
    """Return the table of the current Services of *state*. It must not be modified."""
    known = state.records.get_or_create(KnownServices)
    if known.table is None or known.table.services is not state.cluster.services:
        known.table = ServiceTable(state.cluster.services)
    return known.table


@dataclass(slots=True)
class ServiceIndex:
    """State record that maps pod templates to the Services that route to them, and back."""

    services: tuple[Service, ...] = ()
    # namespace -> Service key -> Service
    in_namespace: Mapping[str, Mapping[str, Service]] = field(default_factory=dict)
    services_by_template: list[tuple[str, ...]] = field(default_factory=list)  # template row -> Service keys
    templates_by_service: dict[str, tuple[int, ...]] = field(default_factory=dict)  # Service key -> template rows

    def copy(self) -> ServiceIndex:
        return replace(
            self,
            services_by_template=self.services_by_template.copy(),
            templates_by_service=self.templates_by_service.copy(),
        )


@dataclass(slots=True)
class SelectedPods:
    """State record of the pods that each Service's selector has reached. Copies share its parts, which never change."""

    services: tuple[Service, ...] = ()
    by_service: Mapping[str, MemberPeriods] = field(default_factory=dict)  # by Service key, in input order
    templates: bytes = b""  # The column ``pod_template``, as far as it has been read.

    def copy(self) -> SelectedPods:
        return replace(self)


@dataclass(slots=True)
class KnownServices:
    """State record of the table and the lookup over the state's Services. Copies of the state share both."""

    table: ServiceTable | None = None
    lookup: ServiceLookup | None = None


def get_service_lookup(state: ClusterState) -> ServiceLookup:
    """Return the lookup over the current Services of *state*."""
    known = state.records.get_or_create(KnownServices)
    if known.lookup is None or known.lookup.services is not state.cluster.services:
        known.lookup = ServiceLookup(state.cluster.services)
    return known.lookup


def service_index(state: ClusterState) -> ServiceIndex:
    """Return the Service index, updated for the state's current Services and templates."""
    index = state.records.get_or_create(ServiceIndex)
    if index.services is not state.cluster.services:
        in_namespace = defaultdict[str, dict[str, Service]](dict)
        for service in state.cluster.services:
            in_namespace[service.namespace][service.key] = service
        index.services, index.in_namespace = state.cluster.services, in_namespace
        index.services_by_template, index.templates_by_service = [], {}
    for row in range(len(index.services_by_template), len(state.templates)):
        reaching = get_service_lookup(state).find_reaching(state.templates[row])
        index.services_by_template.append(tuple(service.key for service in reaching))
        for key in index.services_by_template[row]:
            index.templates_by_service[key] = (*index.templates_by_service.get(key, ()), row)
    return index


def service_pod_mask(state: ClusterState, service: Service) -> NDArray[np.bool_]:
    """Return a (pods,) mask of the pods behind *service*, using its endpoints if it has no selector."""
    return members_by_role(state, service, _template_mask(state, service))


def _template_mask(state: ClusterState, service: Service) -> NDArray[np.bool_]:
    """Return a (pods,) mask of the pods behind *service* if no role had moved."""
    if service.selector is None:
        return _pods_named(state, set(service.endpoints or ()))
    index = service_index(state)
    # A past or hypothetical version is not indexed.
    if index.in_namespace.get(service.namespace, {}).get(service.key) is not service:
        return np.array([service.reaches(template) for template in state.templates], bool)[state.pod_template]
    return pods_of_templates(state, index.templates_by_service.get(service.key, ()))


def pods_of_templates(state: ClusterState, rows: Sequence[int]) -> NDArray[np.bool_]:
    """Return a (pods,) mask of the pods that have one of the templates in *rows*."""
    if len(rows) <= _FEW_TEMPLATES:
        mask = np.zeros(len(state.pod_template), bool)
        for row in rows:
            mask |= state.pod_template == row
        return mask
    is_listed = np.zeros(len(state.templates), bool)
    is_listed[list(rows)] = True
    return is_listed[state.pod_template]


def find_unresolved_target_ports(state: ClusterState, service: Service) -> list[str]:
    """Return the Service's target port names if it selects pods but none has such a port, else an empty list."""
    templates = (state.templates[row] for row in np.unique(state.pod_template).tolist())
    matching = [template for template in templates if service.selects(template)]
    if not matching or any(map(service.reaches, matching)):
        return []
    return list(dict.fromkeys(str(port.target_port) for port in service.ports))


@dataclass(frozen=True, slots=True)
class PodMembership:
    """Membership of a set of pods over time.

    Row ``i`` of the (periods, pods) mask ``pods`` applies from ``from_s[i]``.
    """

    from_s: NDArray[np.float64]
    pods: NDArray[np.bool_]

    @property
    def ever(self) -> NDArray[np.bool_]:
        """A (pods,) mask of the pods that are members at any time."""
        return np.asarray(self.pods.any(axis=0))

    def period(self, times_s: NDArray) -> NDArray[np.intp]:
        """Return the row of ``pods`` that applies at each of *times_s*."""
        return np.searchsorted(self.from_s, times_s, side="right") - 1


def service_membership(state: ClusterState, service: Service) -> PodMembership:
    """Return the pods behind *service* over the run, during which the Service may have been created or changed."""
    versions = service_versions(state, service)
    for time_s in role_change_times_s(state, service):
        position = bisect_right(versions, time_s, key=itemgetter(0))
        versions.insert(position, (time_s, versions[position - 1][1]))
    nobody = np.zeros(len(state.pod_names), bool)
    masks = [
        members_by_role(state, version, _template_mask(state, version), time_s) if version else nobody
        for time_s, version in versions
    ]
    return PodMembership(np.array([time_s for time_s, _ in versions]), np.array(masks))


def service_member_periods(state: ClusterState, services: Iterable[Service] | None = None) -> dict[str, MemberPeriods]:
    """Return the pod rows behind each of *services* (by default all) over the run, by Service key.

    The lists are shared and must not be modified.
    """
    selected = _select_pods(state)
    if services is None:
        services, rows = state.cluster.services, dict(selected)
    else:
        services = list(services)
        rows = {service.key: selected.get(service.key, [(0.0, [])]) for service in services}
    changed = {change.after.key for change in state.records.get_or_create(AppliedObjects).services}
    if has_moved_roles(state):
        changed.update(service.key for service in services if role_change_times_s(state, service))
    for service in services:
        if service.selector is None or (changed and service.key in changed):
            members = service_membership(state, service)
            masks = zip(members.from_s.tolist(), members.pods, strict=True)
            rows[service.key] = [(from_s, np.flatnonzero(mask).tolist()) for from_s, mask in masks]
    return rows


def _select_pods(state: ClusterState) -> Mapping[str, MemberPeriods]:
    """Return the pods that each Service's current selector reaches, matching only those that are new."""
    known, templates = state.records.get_or_create(SelectedPods), state.pod_template.tobytes()
    if known.services is not state.cluster.services or not templates.startswith(known.templates):
        known.services, known.templates = state.cluster.services, b""
        known.by_service = {service.key: [(0.0, [])] for service in known.services}
    first = len(known.templates) // state.pod_template.itemsize
    if first < len(state.pod_names):
        services_by_template, added = service_index(state).services_by_template, defaultdict[str, list[int]](list)
        for pod, template in enumerate(state.pod_template[first:].tolist(), first):
            for key in services_by_template[template]:
                added[key].append(pod)
        grown = {key: [(0.0, all_member_pods(known.by_service[key]) + pods)] for key, pods in added.items()}
        known.by_service, known.templates = {**known.by_service, **grown}, templates
    return known.by_service


def all_member_pods(periods: MemberPeriods) -> list[int]:
    """Return the sorted rows of the pods that are members in any of *periods*."""
    return periods[0][1] if len(periods) == 1 else sorted({pod for _, pods in periods for pod in pods})


def one_off_pods(state: ClusterState) -> NDArray[np.bool_]:
    """Return a (pods,) mask of bare pods that run to completion and back no Service, such as CI builds.

    As with Job pods, their end is not an outage. Services that have an owner, such as a Spark driver's, are ignored
    because they exist only as long as the work.
    """
    one_off = (state.pod_owner == NO_OWNER) & ~state.pod_static
    templates = [state.templates[row] for row in state.pod_template[one_off]]
    one_off[one_off] = [template.runs_to_completion and not template.recreation for template in templates]
    for service in state.cluster.services if one_off.any() else ():
        if service.owner is None:
            one_off &= ~service_pod_mask(state, service)
    return one_off


def may_have_unseen_pods(cluster: Cluster, service: Service) -> bool:
    """Return True if *service* may have pods although it selects none in the input.

    That is so if the export lacks the pods of its namespace, or if an operator owns it and no snapshot shows them.
    """
    if cluster.lacks("Pod", service.namespace):
        return True
    return service.owner is not None and service.namespace not in cluster.namespaces_with_known_pods


def pods_on_unknown_nodes(state: ClusterState) -> NDArray[np.bool_]:
    """Return a (pods,) mask of the pods of live workloads whose real placement is missing from the snapshot.

    These pods use capacity, but on nodes that gxsim picked. DaemonSet pods and pods with a node-local volume are
    excluded because their nodes can be inferred.
    """
    is_placed: NDArray[np.bool_] = state.pod_origin == ORIGIN_SCHEDULER
    if not is_placed.any():
        return is_placed
    shown = state.cluster.namespaces_with_known_pods
    is_partial = shown or state.cluster.lacks("Pod")
    placed = np.unique(pod_top_owners(state)[is_placed]) if is_partial else ()
    unknown = [
        owner
        for owner in np.asarray(placed, int).tolist()
        if owner != NO_OWNER
        and state.owners[owner].workload.uid
        and state.owners[owner].kind != "DaemonSet"
        and state.owners[owner].namespace not in shown
    ]
    is_unknown = np.isin(pod_top_owners(state), unknown)
    unpinned = [pod for pod in np.flatnonzero(is_unknown).tolist() if not _has_local_volume(state, pod)]
    return np.isin(pod_top_owners(state), pod_top_owners(state)[unpinned]) if unknown else is_unknown


def _has_local_volume(state: ClusterState, pod: int) -> bool:
    return any(len(disk_nodes(state, volume)) == 1 for volume in pinning_volumes(state, pod))


def idle_workloads(state: ClusterState) -> list[Owner]:
    """Return the workloads at zero replicas that an autoscaler starts on demand. They are not down."""
    targets = {hpa.target for hpa in state.cluster.autoscalers if hpa.wakes_from_zero}
    owners = (owner for owner in (state.owners if targets else ()) if not (owner.replicas or owner.deleted))
    return [owner for owner in owners if owner.full_key in targets]


def idle_services(state: ClusterState) -> set[str]:
    """Return the keys of the Services that select an idle workload, and no workload with replicas."""
    services = [*get_service_lookup(state).find_selecting(owner.template) for owner in idle_workloads(state)]
    running = defaultdict[str, list[Owner]](list)
    for owner in state.owners if services else ():
        if owner.replicas and owner.parent == NO_OWNER and not owner.deleted:
            running[owner.namespace].append(owner)
    return {
        service.key
        for service in services
        if not any(service.selects(owner.template) for owner in running[service.namespace])
    }


def has_fixed_members(state: ClusterState) -> bool:
    """Return True if no change, role or operator affects which pods are behind the Services that are not irregular."""
    return not (state.records.read(AppliedObjects).services or has_moved_roles(state) or managed_pods(state).groups)


def long_running_services(state: ClusterState, services: Sequence[Service] | None = None) -> dict[str, MemberPeriods]:
    """Return the pod rows over the run of each of *services*, by default all, by ``namespace/name``.

    Services of one-off work are left out, as are those for which a quorum or volume stands. Any other Service of an
    operator's internal pods works while its component does, so it gets all pods of that component.
    """
    members = service_member_periods(state, services)
    if (internal := internal_pods(state)).any():
        for name, periods in list(members.items()):
            pods = all_member_pods(periods)
            if not pods or not internal[pods].all():
                continue
            groups = [group for pod in pods if (group := state.template_of(pod).managed)]
            if all(group.component.has_internal_services for group in groups):
                del members[name]
            else:
                members[name] = [(0.0, sorted({pod for group in groups for pod in group_pods(state, group)}))]
    owned = [service.key for service in get_service_table(state).irregular if service.owner and service.key in members]
    one_off = one_off_pods(state) if owned else np.zeros(0, bool)
    for name in owned:
        if (pods := all_member_pods(members.get(name, []))) and one_off[pods].all():
            del members[name]
    return members


def long_running_workloads(
    state: ClusterState, *, but: Collection[str] = ("Job", "CronJob"), among: Sequence[int] | None = None
) -> dict[str, list[int]]:
    """Return the pod rows of each workload and long-running bare pod by key, excluding the kinds in *but*.

    *among* limits the workloads to these top-level owner rows.
    """
    pods_by_owner = pods_by_top_owner(state, None if among is None else [*among, NO_OWNER])
    one_off, members = one_off_pods(state), dict[str, list[int]]()
    for row in children_of(state, NO_OWNER) if among is None else among:
        if state.owners[row].kind not in but:
            members.setdefault(state.owners[row].key, []).extend(pods_by_owner[row])
    for pod in pods_by_owner[NO_OWNER]:
        if not (state.pod_static[pod] or one_off[pod]):
            members.setdefault(state.pod_key(pod), []).append(pod)
    return members


def workloads_without_service(state: ClusterState) -> dict[str, list[int]]:
    """Return the pod rows of each long-running workload that no Service selects.

    DaemonSets and an operator's internal pods are left out.
    """
    is_served, tops = _find_served_pods(state) | internal_pods(state), pod_top_owners(state)
    is_candidate = np.zeros(len(state.owners) + 1, bool)  # The last entry is for NO_OWNER.
    is_candidate[list(children_of(state, NO_OWNER))] = True
    is_candidate[tops[is_served]] = False
    for kind in ONLY_WITH_SERVICE:
        is_candidate[list(owners_of_kind(state, kind))] = False
    keys = [state.owners[row].key for row in np.flatnonzero(is_candidate).tolist()]
    keys += map(state.pod_key, np.flatnonzero(tops == NO_OWNER).tolist())
    by_key = get_owner_index(state).top_level_by_key  # Workloads of different kinds count as one if they share a key.
    rows = sorted({row for key in keys for row in by_key.get(key, ())})
    workloads = long_running_workloads(state, but=ONLY_WITH_SERVICE, among=rows)
    return {name: pods for name, pods in workloads.items() if not any(map(is_served.item, pods))}


def _find_served_pods(state: ClusterState) -> NDArray[np.bool_]:
    """Return a (pods,) mask of the pods that are ever behind one of the ``long_running_services``."""
    is_served, services = np.zeros(len(state.pod_names), bool), None
    if has_fixed_members(state):
        index, services = service_index(state), get_service_table(state).irregular
        counts = np.fromiter(map(len, index.services_by_template), np.int64)
        for service in services:
            counts[list(index.templates_by_service.get(service.key, ()))] -= 1
        is_served = counts[state.pod_template] > 0
    for periods in long_running_services(state, services).values():
        is_served[all_member_pods(periods)] = True
    return is_served


def services_of_pods(state: ClusterState, pods: NDArray[np.bool_]) -> set[str]:
    """Return the keys of the long-running Services that ever included a pod in the mask *pods*."""
    members = long_running_services(state) if pods.any() else {}
    return {name for name, periods in members.items() if pods[all_member_pods(periods)].any()}


def _pods_named(state: ClusterState, names: Collection[str]) -> NDArray[np.bool_]:
    """Return a (pods,) mask of the pods with these ``namespace/name`` keys and of their replacement pods."""
    mask = np.zeros(len(state.pod_names), bool)
    if names:
        mask[[pod for pod in range(len(mask)) if state.pod_key(pod) in names]] = True
        owners = np.unique(state.pod_owner[mask]).tolist()
        renamed = [owner for owner in owners if owner != NO_OWNER and state.owners[owner].kind != "StatefulSet"]
        mask |= np.isin(state.pod_owner, renamed) & (state.pod_created_s > 0)
    return mask


def services_with_unknown_pods(state: ClusterState) -> dict[str, str]:
    """Return the selectorless Services whose pods are unknown, as ``namespace/name`` -> reason."""
    reasons = {}
    for service in state.cluster.services:
        name = service.key
        if service.selector is None and service.endpoints is None:
            reasons[name] = NO_ENDPOINTS
        elif service.endpoints and not service.outside_endpoints and not service_pod_mask(state, service).any():
            reasons[name] = "it has no selector, and its endpoints refer to pods that are not in the input"
    return reasons


def term_selects(state: ClusterState, term: PodAffinityTerm, source: PodTemplate, other: PodTemplate) -> bool:
    """Return True if the affinity *term* of the template *source* selects pods of *other*, by namespace and labels."""
    labels = state.cluster.namespaces.get(other.namespace, {})
    return term.covers(other.namespace, labels) and term.selects(source.labels, other.labels)


def pods_on_nodes(state: ClusterState, nodes: Iterable[int]) -> list[int]:
    """Return the rows of the active pods on the given node rows."""
    is_selected = np.zeros(len(state.nodes) + 1, bool)  # Pending pods index the extra, last entry
    is_selected[list(nodes)] = True
    return np.flatnonzero(state.pod_active & is_selected.take(state.pod_node)).tolist()


@dataclass(frozen=True, slots=True, eq=False)
class PodNameIndex:
    """State record of the rows of the first *count* pods by name. Copies of the state share it."""

    count: int = 0
    rows: Mapping[str, tuple[int, ...]] = field(default_factory=dict)


def index_pod_names(state: ClusterState) -> None:
    """Index the current pods, so that a search in *state* or its copies reads only later ones."""
    rows: dict[str, list[int]] = {}
    for pod, name in enumerate(state.pod_names):
        rows.setdefault(name, []).append(pod)
    state.records.store(PodNameIndex(len(state.pod_names), {name: tuple(pods) for name, pods in rows.items()}))


def find_pods_named(state: ClusterState, names: Set[str]) -> list[int]:
    """Return the sorted rows of the pods that have one of *names*, in any namespace. Deleted pods are included."""
    index = state.records.read(PodNameIndex)
    indexed = sorted(pod for name in names for pod in index.rows.get(name, ()))
    return indexed + [pod for pod, name in enumerate(state.pod_names[index.count :], index.count) if name in names]
