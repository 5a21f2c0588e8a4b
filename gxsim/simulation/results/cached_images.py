"""Find pods that could be rescheduled only because their new node has an image that cannot be pulled."""

import math
from collections.abc import Iterable, Iterator

from gxsim.kube.kubelet.image_pulls import Images
from gxsim.kube.state import ClusterState, pod_workload_key
from gxsim.kube.state.pod_names import find_pods_named
from gxsim.kube.state.timeline import Timeline
from gxsim.simulation.results.pods import PodFateRow


def find_cached_image_recoveries(timeline: Timeline, fates: Iterable[PodFateRow]) -> dict[str, str]:
    """Map each workload that recovered thanks to a cached image to a clause that says where.

    *fates* are rows of the table ``pods``.
    """
    state, images = timeline.state, timeline.state.records.get_or_create(Images)
    moved = {
        (fate.workload, fate.successor): fate
        for fate in fates
        if fate.serving_s is not None and fate.successor_node not in ("", fate.node)
    }
    names, clauses = {name for _, name in moved}, dict[str, str]()
    for pod in find_pods_named(state, names):
        fate = moved.get((pod_workload_key(state, pod), state.pod_names[pod]))
        if (
            fate
            and fate.serving_s is not None
            and fate.workload not in clauses
            and (needed := list(_unpullable_images(state, pod)))
        ):
            is_up = timeline.at("node_down", fate.serving_s) == 0
            holders = [node for node, up in enumerate(is_up) if up and all(images.has(state, node, i) for i in needed)]
            if state.node_index[fate.successor_node] in holders:
                which = f"one of {len(holders)} nodes" if holders[1:] else "the last node"
                clauses[fate.workload] = f"rescheduled on {fate.successor_node}, {which} with its image"
    return clauses


def _unpullable_images(state: ClusterState, pod: int) -> Iterator[str]:
    """Yield the images of *pod* that cannot be pulled. That is all of them if the registry is down at the end."""
    images, template = state.records.get_or_create(Images), state.template_of(pod)
    is_down = images.registry_back_s == math.inf
    containers = (*template.init_containers, *template.containers) if is_down else images.never_pulled(template)
    return (container.image for container in containers)
