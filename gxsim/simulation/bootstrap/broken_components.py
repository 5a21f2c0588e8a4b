"""Find the control-plane components that a snapshot shows as broken. They stay so for the whole of a run."""

from collections import defaultdict
from collections.abc import Iterator

import numpy as np

from gxsim.kube.state import ClusterState
from gxsim.kube.state.control_plane import BrokenComponents, BrokenPod
from gxsim.kube.state.records import APISERVER, CONTROLLERS, ETCD, SCHEDULER
from gxsim.loader.control_plane.nodes import has_api_server_label
from gxsim.model.k8s.pod import BACK_OFF, Pod
from gxsim.model.k8s.status_reports import CLUSTER_OPERATOR, Trouble
from gxsim.simulation.bootstrap.snapshot import is_crash_looping

PROGRAMS = (APISERVER, ETCD, CONTROLLERS, SCHEDULER)  # the names of their containers


def restore_broken_components(state: ClusterState) -> None:
    """Record the ``BrokenComponents`` of *state*, whose pods must have their status from the snapshot."""
    hosts = {row for row, node in enumerate(state.nodes) if has_api_server_label(node)}
    broken, working = defaultdict[str, dict[int, BrokenPod]](dict), set[str]()
    for row, pod, program in _list_static_programs(state):
        node = int(state.pod_node[row])
        if program != ETCD:
            hosts.add(node)
        if _is_broken(state, row, pod, program):
            broken[program][node] = BrokenPod(row, BACK_OFF if is_crash_looping(state, pod) else pod.waiting)
        elif pod.ready:
            working.add(program)
    hosts_up = {node for node in hosts if not state.node_down[node]}
    stopped = {name for name, pods in broken.items() if name != ETCD and hosts_up <= pods.keys()}
    for report in state.cluster.status_reports:
        # Its operator is unavailable if no node runs it (StaticPodsAvailable in openshift/library-go
        # pkg/operator/staticpod/controller/installer). A Ready pod is newer evidence.
        is_unavailable = report.kind == CLUSTER_OPERATOR and report.trouble is Trouble.DOWN
        if is_unavailable and report.name in (CONTROLLERS, SCHEDULER) and report.name not in working:
            stopped.add(report.name)
    if broken or stopped:
        state.records.store(BrokenComponents(dict(broken), frozenset(stopped)))


def _list_static_programs(state: ClusterState) -> Iterator[tuple[int, Pod, str]]:
    """Yield the row, the pod and the program of each control-plane container in a static pod."""
    for row in np.flatnonzero(state.pod_static & state.pod_active).tolist():
        pod = state.cluster.pods[row]
        yield from ((row, pod, container.name) for container in pod.template.containers if container.name in PROGRAMS)


def _is_broken(state: ClusterState, row: int, pod: Pod, program: str) -> bool:
    """Return True if *pod* stays unready, and not because of a sidecar such as OpenShift's cert-syncer."""
    culprit = pod.waiting_container or (pod.restarted_container if is_crash_looping(state, pod) else "")
    sidecars = {container.name for container in pod.template.containers} - {program}
    return bool(state.details.pod_stuck[row]) and culprit not in sidecars
