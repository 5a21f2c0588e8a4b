"""Let ``check`` and ``diff`` judge the resilience of manifests that come without nodes."""

from collections.abc import Iterable
from dataclasses import replace
from typing import Any

from gxsim.analysis.edits.placement_diff import Difference
from gxsim.loader.apply.assumed_storage import with_working_storage
from gxsim.loader.case import Case
from gxsim.loader.nodes.assumed_nodes import build_assumed_nodes, is_assumed
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.cluster import Cluster

CAPACITY_NOT_JUDGED = "Capacity was not judged: the input has no nodes, so three ample zones are assumed"
STORAGE_CLASS = "StorageClass"
NOTE = Note(
    category=ASSUMED,
    subject="nodes",
    reason="three zones with ample capacity, the labels that the pods select, and working storage",
)


def on_assumed_nodes(*cases: Case) -> tuple[Case, ...]:
    """Return *cases* on the same made-up nodes, or unchanged if any of them describes real nodes or running pods."""
    if any(_refers_to_nodes(case) for case in cases):
        return cases
    nodes = build_assumed_nodes([case.cluster for case in cases])
    return tuple(
        replace(
            case,
            cluster=replace(with_working_storage(case.cluster), nodes=nodes),
            notes=with_assumption(case.notes),
        )
        for case in cases
    )


def with_assumption(notes: Iterable[Note]) -> tuple[Note, ...]:
    """Return *notes* with one on the assumed cluster in place of those on missing StorageClasses."""
    return *(note for note in notes if STORAGE_CLASS not in note.missing), NOTE


def has_assumed_nodes(cluster: Cluster) -> bool:
    """Return True if gxsim made up the nodes of *cluster*, so that its capacity means nothing."""
    return bool(cluster.nodes) and is_assumed(cluster.nodes[0])


def without_capacity(difference: Difference) -> Difference:
    """Return *difference* without the rows on capacity and cost, which made-up nodes cannot show."""
    tables: dict[str, Any] = {
        name: getattr(difference, name).schema.table(()) for name in ("nodes", "survival", "cost")
    }
    return replace(difference, **tables)


def _refers_to_nodes(case: Case) -> bool:
    cluster = case.cluster
    has_live_pods = bool(cluster.pods_of_absent_nodes) or any(pod.uid for pod in cluster.pods)
    return bool(cluster.nodes or has_live_pods or case.placement or case.model.control_plane.servers)
