"""Which pods of a state an object of the API selects."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field, replace

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state.applied_objects import AppliedObjects, versions_of
from gxsim.kube.state.cluster_state import ClusterState
from gxsim.kube.state.columns import NO_OWNER, ORIGIN_SCHEDULER
from gxsim.kube.state.label_index import LabelIndex, headings_of_pod, index_of_selectors
from gxsim.kube.state.names import pods_by_root, roots
from gxsim.kube.state.volume_nodes import disk_nodes, pinning_volumes
from gxsim.model.k8s.cluster import Cluster, Service

NO_ENDPOINTS = "it has no selector, so its pods are unknown"  # a Service whose endpoints nothing gives
ONLY_WITH_SERVICE = ("Job", "CronJob", "DaemonSet")  # kinds that need a ready pod only behind a Service
Periods = list[tuple[float, list[int]]]  # from when on which pods belong to a set


@dataclass(slots=True)
class ServiceIndex:
    """Which of the *services* of a cluster reach which templates; a record of the state."""

    services: tuple[Service, ...] = ()
    in_namespace: Mapping[str, Mapping[str, Service]] = field(default_factory=dict)  # by their keys
    selectors: LabelIndex = field(default_factory=LabelIndex)
    services_of: list[tuple[str, ...]] = field(default_factory=list)  # by template: the keys of its Services
    templates_of: dict[str, tuple[int, ...]] = field(default_factory=dict)  # by the key of the Service

    def copy(self) -> "ServiceIndex":
        return replace(self, services_of=self.services_of.copy(), templates_of=self.templates_of.copy())


def service_index(state: ClusterState) -> ServiceIndex:
    """The index of all Services and templates that *state* has now."""
    index = state.records.take(ServiceIndex)
    if index.services is not state.cluster.services:
        in_namespace = defaultdict[str, dict[str, Service]](dict)
        for service in state.cluster.services:
            in_namespace[service.namespace][service.key] = service
        index.services, index.in_namespace = state.cluster.services, in_namespace
        index.selectors = index_of_selectors((service.namespace, service.selector) for service in index.services)
        index.services_of, index.templates_of = [], {}
    for row in range(len(index.services_of), len(state.templates)):
        template = state.templates[row]
        near = [
            index.services[n] for n in index.selectors.numbers(headings_of_pod(template.namespace, template.labels))
        ]
        index.services_of.append(tuple(service.key for service in near if service.reaches(template)))
        for key in index.services_of[row]:
            index.templates_of[key] = (*index.templates_of.get(key, ()), row)
    return index


def selected(state: ClusterState, service: Service) -> NDArray[np.bool_]:
    """(pods,) True for pods that the Service's selector reaches; without one, for those that its endpoints name."""
    if service.selector is None:
        return _pods_named(state, set(service.endpoints or ()))
    index = service_index(state)
    if index.in_namespace.get(service.namespace, {}).get(service.key) is not service:  # as it was, or would be
        return np.array([service.reaches(template) for template in state.templates], bool)[state.pod_template]
    reached = np.zeros(len(state.templates), bool)
    reached[list(index.templates_of.get(service.key, ()))] = True
    return reached[state.pod_template]


def lacking_ports(state: ClusterState, service: Service) -> list[str]:
    """The names that *service* targets, where it selects pods and reaches none, as none has a port of these names."""
    templates = (state.templates[row] for row in np.unique(state.pod_template).tolist())
    chosen = [template for template in templates if service.selects(template)]
    if not chosen or any(map(service.reaches, chosen)):
        return []
    return list(dict.fromkeys(str(port.target_port) for port in service.ports))


@dataclass(frozen=True, slots=True)
class Members:
    """Which pods belong to a set over a run: ``pods`` (periods, pods) from each of ``from_s`` (periods,) on."""

    from_s: NDArray[np.float64]
    pods: NDArray[np.bool_]

    @property
    def ever(self) -> NDArray[np.bool_]:
        """(pods,) True for those that belong to it at any time."""
        return np.asarray(self.pods.any(axis=0))

    def period(self, times_s: NDArray) -> NDArray[np.intp]:
        """(times,) the row of ``pods`` that holds at each of *times_s*."""
        return np.searchsorted(self.from_s, times_s, side="right") - 1


def members_of(state: ClusterState, service: Service) -> Members:
    """The pods that *service* has had in the run, in which a manifest may have added or changed it."""
    times_s, versions = zip(*versions_of(state, service), strict=True)
    masks = [selected(state, version) if version else np.zeros(len(state.pod_names), bool) for version in versions]
    return Members(np.array(times_s), np.array(masks))


def member_rows(state: ClusterState, services: Iterable[Service]) -> dict[str, Periods]:
    """The same for many *services* at once, by their keys, with rows in place of masks."""
    index, selected_rows = service_index(state), defaultdict[str, list[int]](list)
    for pod, template in enumerate(state.pod_template.tolist()):
        for key in index.services_of[template]:
            selected_rows[key].append(pod)
    changed = {change.after.key for change in state.records.take(AppliedObjects).services}
    rows = {}
    for service in services:
        key = service.key
        if service.selector is None or key in changed:
            members = members_of(state, service)
            masks = zip(members.from_s.tolist(), members.pods, strict=True)
            rows[key] = [(from_s, np.flatnonzero(mask).tolist()) for from_s, mask in masks]
        else:
            rows[key] = [(0.0, selected_rows[key])]
    return rows


def ever(periods: Periods) -> list[int]:
    """The pods of any of the *periods*, lowest first."""
    return periods[0][1] if len(periods) == 1 else sorted({pod for _, pods in periods for pod in pods})


def one_off_pods(state: ClusterState) -> NDArray[np.bool_]:
    """(pods,) True for pods that run to completion, that nothing replaces and no Service selects, as a build's.

    Like the pods of Jobs they are missing nowhere once they are over. A Service that has a controller itself, as that
    of a Spark driver, comes and goes with such work.
    """
    one_off = (state.pod_owner == NO_OWNER) & ~state.pod_static
    one_off[one_off] = [state.templates[template].runs_to_completion for template in state.pod_template[one_off]]
    for service in state.cluster.services if one_off.any() else ():
        if service.owner is None:
            one_off &= ~selected(state, service)
    return one_off


def shown_namespaces(cluster: Cluster) -> frozenset[str]:
    """The namespaces of which a snapshot has all pods: some of them, or none as no controller has any.

    So it is where manifests beside the snapshot have replaced them since.
    """
    shown = {pod.template.namespace for pod in cluster.pods if pod.created_unix_s is not None and not pod.placed}
    counts = defaultdict[str, list[int | None]](list)
    for workload in cluster.workloads if shown else ():
        if workload.uid and workload.kind not in ("Job", "CronJob"):
            counts[workload.namespace].append(workload.present_pods)
    empty = {namespace for namespace, present in counts.items() if set(present) == {0}}
    return cluster.shown_namespaces | shown | empty


def pods_on_unknown_nodes(state: ClusterState) -> NDArray[np.bool_]:
    """(pods,) True for those of running workloads whose pods the snapshot lacks.

    They take room, but on nodes that gxsim chose. A DaemonSet has its pods on all nodes that it fits, and a pod with
    a volume on the disk of a node runs there.
    """
    shown = shown_namespaces(state.cluster)
    is_partial = shown or state.cluster.lacks("Pod")
    placed = np.unique(roots(state)[state.pod_origin == ORIGIN_SCHEDULER]) if is_partial else ()
    unknown = [
        owner
        for owner in np.asarray(placed, int).tolist()
        if owner != NO_OWNER
        and state.owners[owner].workload.uid
        and state.owners[owner].kind != "DaemonSet"
        and state.owners[owner].namespace not in shown
    ]
    is_unknown = np.isin(roots(state), unknown)
    free = [pod for pod in np.flatnonzero(is_unknown).tolist() if not _has_local_volume(state, pod)]
    return np.isin(roots(state), roots(state)[free]) if unknown else is_unknown


def _has_local_volume(state: ClusterState, pod: int) -> bool:
    return any(len(disk_nodes(state, volume)) == 1 for volume in pinning_volumes(state, pod))


def lasting_services(state: ClusterState) -> dict[str, Periods]:
    """The pods that each Service has had, by ``namespace/name``, without Services that are part of one-off work."""
    members = member_rows(state, state.cluster.services)
    owned = [service.key for service in state.cluster.services if service.owner is not None]
    one_off = one_off_pods(state) if owned else np.zeros(0, bool)
    passing = {name for name in owned if (pods := ever(members[name])) and one_off[pods].all()}
    return {name: periods for name, periods in members.items() if name not in passing}


def lasting_workloads(state: ClusterState, *, but: Collection[str] = ("Job", "CronJob")) -> dict[str, list[int]]:
    """Rows of the pods of each workload *but* those of these kinds, and of each lasting bare pod, by name."""
    of_root, one_off, members = pods_by_root(state), one_off_pods(state), dict[str, list[int]]()
    for index, owner in enumerate(state.owners):
        if owner.parent == NO_OWNER and owner.kind not in but:
            members.setdefault(owner.key, []).extend(of_root[index])
    for pod in of_root[NO_OWNER]:
        if not (state.pod_static[pod] or one_off[pod]):
            members.setdefault(state.pod_key(pod), []).append(pod)
    return members


def workloads_without_service(state: ClusterState) -> dict[str, list[int]]:
    """Those of them that no Service selects; a DaemonSet has no need of a ready pod then."""
    served = set[int]().union(*map(ever, lasting_services(state).values()))
    workloads = lasting_workloads(state, but=ONLY_WITH_SERVICE)
    return {name: pods for name, pods in workloads.items() if served.isdisjoint(pods)}


def services_of_pods(state: ClusterState, pods: NDArray[np.bool_]) -> set[str]:
    """The lasting Services that have had one of *pods*, a mask."""
    members = lasting_services(state) if pods.any() else {}
    return {name for name, periods in members.items() if pods[ever(periods)].any()}


def _pods_named(state: ClusterState, names: Collection[str]) -> NDArray[np.bool_]:
    """(pods,) True for pods of these *names* (``namespace/name``) and those that replace them under other names."""
    mask = np.zeros(len(state.pod_names), bool)
    if names:
        mask[[pod for pod in range(len(mask)) if state.pod_key(pod) in names]] = True
        owners = np.unique(state.pod_owner[mask]).tolist()
        renamed = [owner for owner in owners if owner != NO_OWNER and state.owners[owner].kind != "StatefulSet"]
        mask |= np.isin(state.pod_owner, renamed) & (state.pod_created_s > 0)
    return mask


def with_unknown_pods(state: ClusterState) -> dict[str, str]:
    """Why it is not known which pods a Service without a selector has, by ``namespace/name`` of the Service."""
    reasons = {}
    for service in state.cluster.services:
        name = service.key
        if service.selector is None and service.endpoints is None:
            reasons[name] = NO_ENDPOINTS
        elif service.endpoints and not service.outside_endpoints and not selected(state, service).any():
            reasons[name] = "it has no selector, and its endpoints refer to pods that are not in the input"
    return reasons
