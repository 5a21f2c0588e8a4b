"""Grow the control plane or spread it across zones, for ``--with servers=3`` and ``--with zone-servers=3``."""

from collections.abc import Collection, Sequence
from dataclasses import replace
from typing import NamedTuple

from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.loader.scenario.targets import LABELS, node_location
from gxsim.model.k8s.node import Node
from gxsim.model.spec.model import Model

ETCD_SIZES = (3, 5, 7)  # an even size tolerates no more failures, and more than 7 are slow (etcd.io/docs/v3.5/faq)


class ControlPlaneLayout(NamedTuple):
    """The names of the nodes that run kube-apiserver, and of those that run etcd."""

    api: tuple[str, ...]
    etcd: tuple[str, ...]

    @classmethod
    def from_start(cls, start: SimulationStart) -> ControlPlaneLayout:
        return cls(tuple(start.control_plane_nodes), tuple(start.etcd_nodes))

    @property
    def names(self) -> list[str]:
        return sorted({*self.api, *self.etcd})


def choose_control_plane_size(members: int, failed: int) -> int:
    """Return the size to advise for a control plane of *members* nodes, of which *failed* go down together."""
    if members < ETCD_SIZES[0]:
        return ETCD_SIZES[0]
    return next((size for size in ETCD_SIZES if size > 2 * failed), ETCD_SIZES[-1])


def plan_control_plane(
    start: SimulationStart, count: int, *, may_move: bool, leaving: Collection[str] = ()
) -> ControlPlaneLayout | None:
    """Choose nodes for *count* API servers and etcd members. Return None if too few nodes are eligible.

    Existing members stay, unless *may_move* allows relocating them for a better spread. Members outside the cluster
    count towards *count*. So do those on the nodes *leaving*, which are about to be removed.
    """
    model, old = start.case.model, ControlPlaneLayout.from_start(start)
    outside = model.control_plane.servers_outside if model.control_plane.servers else start.external_etcd_members
    api = _pick_nodes(start, old.api, count - outside, old.etcd, leaving, may_move=may_move)
    members = count - start.external_etcd_members
    etcd = _pick_nodes(start, old.etcd, members, api or (), leaving, may_move=may_move) if old.etcd else ()
    return None if api is None or etcd is None else ControlPlaneLayout(api, etcd)


def _pick_nodes(
    start: SimulationStart,
    old: tuple[str, ...],
    count: int,
    preferred: Sequence[str],
    leaving: Collection[str],
    *,
    may_move: bool,
) -> tuple[str, ...] | None:
    """Pick *count* nodes that share as few regions, zones and failure domains as possible, or return None.

    Ties go to the *old* nodes, then to those that could replace one that is *leaving*, then to the *preferred* ones.
    """
    nodes, domains = start.state.nodes, start.case.model.failure_domains
    count = max(count, len(old))
    chosen = [] if may_move else [node for node in nodes if node.name in old]

    def count_shared(node: Node, others: Sequence[Node]) -> int:
        shared = sum(node_location(node, kind) == node_location(other, kind) for other in others for kind in LABELS)
        return shared + sum(domain.has(node) and domain.has(other) for other in others for domain in domains)

    def rank(node: Node) -> tuple[int, bool, int, bool, bool, str]:
        staying = [other for other in chosen if other.name not in leaving]
        spread = count_shared(node, chosen), node.name not in old, count_shared(node, staying)
        return *spread, node.name not in preferred, bool(node.taints), node.name

    eligible = [
        node
        for node in nodes
        if (node.name in old and may_move) or (node.name not in (*old, *leaving) and can_host_control_plane(node))
    ]
    while eligible and len(chosen) < count:
        chosen.append(min(eligible, key=rank))
        eligible.remove(chosen[-1])
    return tuple(sorted(node.name for node in chosen)) if len(chosen) == count else None


def can_host_control_plane(node: Node) -> bool:
    """Return True if the node is Ready, schedulable, not Spot, and runs Linux.

    The control plane runs only on Linux (kubernetes.io/docs/concepts/windows/intro).
    """
    is_linux = node.labels.get("kubernetes.io/os", "linux") == "linux"
    return is_linux and node.ready and not node.unschedulable and not node.is_spot


def apply_control_plane_layout(model: Model, old: ControlPlaneLayout, new: ControlPlaneLayout) -> Model:
    """Return *model* with its control plane on the *new* nodes. The leader stays if its node does."""
    groups = tuple(
        replace(group, nodes=new.etcd, node_selector={}) if group.control_plane and new.etcd else group
        for group in model.consensus_groups
    )
    plane = model.control_plane
    leader = plane.leader or old.api[0]
    plane = replace(plane, servers=new.api if plane.servers else (), leader=leader if leader in new.api else "")
    return replace(model, consensus_groups=groups, control_plane=plane)
