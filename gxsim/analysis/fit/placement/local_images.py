"""Handle node-local images, which no kubelet can pull, in capacity results and in changes before a simulation."""

from collections.abc import Iterable
from dataclasses import replace

import numpy as np

from gxsim.analysis.base.state.unpullable_images import list_unpullable_images
from gxsim.kube.kubelet.image_pulls import Images
from gxsim.kube.state import ClusterState, pod_workload_kind
from gxsim.loader.case import Case
from gxsim.model.base.notes import NOT_MODELLED, Gap, GapReason, Note
from gxsim.model.k8s.pod import PodTemplate
from gxsim.util.units import listed
lazy from gxsim.analysis.base.runs.runner import SimulationStart


def notes_on_images(state: ClusterState, templates: Iterable[PodTemplate] | None = None) -> list[Note]:
    """Return a note if capacity is counted on nodes that cannot get the images of *templates*.

    By default, all pods except DaemonSet and static pods are checked.
    """
    images, nodes = state.records.get_or_create(Images), np.flatnonzero(state.node_exists).tolist()
    nodes_by_image = dict[str, set[str]]()
    for template in _movable_templates(state) if templates is None else templates:
        for container in images.never_pulled(template):
            for node in (node for node in nodes if images.check_container(state, container, node)):
                nodes_by_image.setdefault(container.image, set()).add(state.nodes[node].name)
    if not nodes_by_image:
        return []
    names = listed(sorted(set().union(*nodes_by_image.values())), 3)
    unavailable = listed(sorted(nodes_by_image), 2)
    subject = f"pull failures of {unavailable}"
    reason = f"capacity on {names} still counts; gxsim survive simulates pulls"
    gap = Gap((), GapReason.MISSING_IMAGE, f"{names} cannot pull {unavailable}")
    return [Note(category=NOT_MODELLED, subject=subject, reason=reason, gap=gap)]


def _movable_templates(state: ClusterState) -> list[PodTemplate]:
    """Return the distinct templates of the active pods, except DaemonSet and static pods."""
    pods = np.flatnonzero(state.pod_active & ~state.pod_static)
    rows, first = np.unique(state.pod_template[pods], return_index=True)
    pairs = zip(rows.tolist(), pods[first].tolist(), strict=True)
    return [state.templates[row] for row, pod in pairs if pod_workload_kind(state, pod) != "DaemonSet"]


def pin_local_images(case: Case) -> Case:
    """Return *case* with node-local images pinned to their current nodes, even if a change moves their pods."""
    never_pulled = Images(local=list_unpullable_images(case.cluster, case.model)).never_pulled
    if case.images_before is not None or not any(map(never_pulled, case.cluster.templates)):
        return case
    state = SimulationStart(case).state
    pulled = state.records.get_or_create(Images).pulled
    return replace(case, images_before=frozenset((state.nodes[node].name, image) for node, image in pulled))
