"""Find why a pod that a snapshot shows on a node is not Ready, where its status names only the symptom."""

from gxsim.kube.controllers.admission.node_name import selects_node
from gxsim.kube.kubelet.pod_network import find_network_daemon_sets
from gxsim.kube.state import PENDING, ClusterState, pod_top_owner, pod_workload_kind
from gxsim.kube.state.selection import service_pod_mask
from gxsim.model.k8s.pod import CONFIG_ERROR, PULL_ERRORS, STARTING, Container, Pod
from gxsim.model.spec.model import Model
from gxsim.simulation.bootstrap.snapshot import is_crash_looping
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.graph import SERVICE
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.util.units import human_bytes


def find_reported_pod(state: ClusterState, pod: int) -> Pod | None:
    """Return the pod in this row as the snapshot reports it, or None if gxsim has created or placed it."""
    reported = state.cluster.pods[pod] if pod < len(state.cluster.pods) else None
    return reported if reported and not reported.placed and reported.key == state.pod_key(pod) else None


def explain_unready(state: ClusterState, pod: Pod) -> Reason | None:
    """Return the cause behind the status of *pod*, or None if the snapshot shows none.

    The detail ``plugin`` is the row of the pod that has to run first, if that is known.
    """
    if is_crash_looping(state, pod):
        return _explain_crash_loop(pod)
    if container := find_container(pod, pod.waiting_container):
        details = {"container": container.name, "image": container.image, "status": pod.waiting}
        if pod.waiting in PULL_ERRORS:
            return Reason(ReasonCode.CANNOT_PULL, pod.name, details)
        if pod.waiting == CONFIG_ERROR:
            return Reason(ReasonCode.CANNOT_CONFIGURE, pod.name, details)
    if pod.waiting not in STARTING or pod.node_name not in state.node_index:
        return None
    return _explain_missing_driver(state, pod) or _explain_missing_network(state, pod)


def _explain_missing_driver(state: ClusterState, pod: Pod) -> Reason | None:
    claims = filter(None, map(state.storage.claims.get, pod.template.claim_keys))
    for volume in filter(None, (state.storage.volumes.get(claim.volume) for claim in claims)):
        if volume.csi_driver and pod.node_name in state.cluster.nodes_without_driver(volume.csi_driver):
            plugin = _find_node_plugin(state, state.node_index[pod.node_name], volume.csi_driver)
            reason = Reason(ReasonCode.NO_CSI_DRIVER, volume.csi_driver, {"node": pod.node_name})
            if plugin is None:
                return reason
            return reason.wrap(ReasonCode.PLUGIN_NOT_READY, state.pod_key(plugin), plugin=plugin)
    return None


def _explain_missing_network(state: ClusterState, pod: Pod) -> Reason | None:
    if pod.template.host_network or pod.ips:
        return None
    is_broken = state.pod_active & ~state.pod_ready & (state.pod_node == state.node_index[pod.node_name])
    for plugin in is_broken.nonzero()[0].tolist():
        if state.pod_owner[plugin] in find_network_daemon_sets(state) and state.details.pod_stuck[plugin]:
            reason = Reason(ReasonCode.NO_SANDBOX, pod.name, {"node": pod.node_name})
            return reason.wrap(ReasonCode.PLUGIN_NOT_READY, state.pod_key(plugin), plugin=plugin)
    return None


def find_container(pod: Pod, name: str) -> Container | None:
    """Return the container or init container of *pod* with this *name*, if it has one."""
    containers = (*pod.template.containers, *pod.template.init_containers)
    return next((container for container in containers if container.name == name), None)


def find_missing_dependency(state: ClusterState, model: Model, pod: int) -> str:
    """Return the key of a Service that *pod* calls and whose pods are all unready, or "" if there is none."""
    graph = get_graph(state, model)
    workload = graph.workloads_by_owner.get(pod_top_owner(state, pod))
    edges = graph.direct_dependencies(workload) if workload else []
    called = {edge.target.key for edge in edges if edge.target.kind == SERVICE}
    for service in state.cluster.services:
        if service.key in called:
            is_behind = service_pod_mask(state, service) & state.pod_active
            if is_behind.any() and not is_behind[pod] and not (is_behind & state.pod_ready).any():
                return service.key
    return ""


def _explain_crash_loop(pod: Pod) -> Reason:
    name = pod.restarted_container
    details = {"container": f"container {name}" if name else "a container", "restarts": pod.restarts}
    if not name or name != pod.oom_killed_container:
        return Reason(ReasonCode.KEEPS_EXITING, pod.name, details)
    limit = describe_exceeded_limit(pod)
    code = ReasonCode.KILLED_AT_LIMIT if limit else ReasonCode.KILLED_WITHOUT_LIMIT
    return Reason(code, pod.name, {**details, "limit": limit})


def describe_exceeded_limit(pod: Pod) -> str:
    """Return the memory limit of the OOMKilled container of *pod*, or "" if it has none."""
    container = find_container(pod, pod.oom_killed_container)
    return human_bytes(container.limits["memory"]) if container and "memory" in container.limits else ""


def _find_node_plugin(state: ClusterState, node: int, driver: str) -> int | None:
    """Return the unready DaemonSet pod for *node* that seems to register *driver*. No object links the two."""
    words = {word for word in driver.split(".")[:-1] if word not in ("csi", "driver", "storage", "k8s")}
    for pod in (state.pod_active & ~state.pod_ready).nonzero()[0].tolist():
        template = state.template_of(pod)
        is_waiting = state.pod_node[pod] == PENDING and selects_node(template, state.nodes[node])
        if pod_workload_kind(state, pod) == "DaemonSet" and (is_waiting or state.pod_node[pod] == node):
            names = " ".join([state.pod_names[pod], *(container.image for container in template.containers)])
            if "csi" in names and any(word in names for word in words):
                return int(pod)
    return None
