"""Resolve node shapes that name a machine type, such as ``m6i.xlarge,count=2``.

New nodes are clones of workers of that type if the cluster has any. Otherwise they come from the machine type table.
"""

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from gxsim.errors import Argument, ScenarioError
from gxsim.loader.control_plane.nodes import has_control_plane_label
from gxsim.loader.files.documents import Document, value_at
from gxsim.loader.files.fields import nearest_name
from gxsim.loader.files.size_limits import MAX_NODES
from gxsim.loader.nodes.machine_types import PLATFORMS, machine_type_of, machine_types
from gxsim.loader.nodes.node_shape import SOURCE, TYPE, split_shape
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.node import ZONE_OUTAGE, Node, is_in_zone_outage
from gxsim.model.k8s.volume_drivers import ZONE
from gxsim.util.units import human_bytes, human_cpu, listed


class ExistingNode(NamedTuple):
    """A node that already exists. ``is_plain`` means Ready, untainted and not cordoned.

    ``is_shaped`` means that it was built from a shape, so it says nothing about the cluster's node pools.
    """

    name: str
    labels: Mapping[str, str]
    is_plain: bool
    is_shaped: bool
    is_in_zone_outage: bool = False

    @classmethod
    def from_node(cls, node: Node) -> ExistingNode:
        is_plain = node.ready and not (node.taints or node.unschedulable)
        return cls(node.name, node.labels, is_plain, node.source == SOURCE, is_in_zone_outage(node))

    @classmethod
    def from_document(cls, name: str, document: Document) -> ExistingNode:
        labels = document.value["metadata"].get("labels")
        is_barred = any(value_at(document.value, ("spec", field)) for field in ("taints", "unschedulable"))
        has_outage = bool(value_at(document.value, ("metadata", "annotations", ZONE_OUTAGE)))
        return cls(name, labels if isinstance(labels, dict) else {}, not is_barred, document.file == SOURCE, has_outage)


def resolve_machine_type(shape: Argument, nodes: Sequence[ExistingNode]) -> list[str]:
    """Expand a *shape* that names a machine type into per-zone shapes. Return any other shape as is.

    New nodes go to the working zones with the fewest *nodes*, as in a multi-zone node pool. Raises ScenarioError.
    """
    fields = dict(split_shape(shape.value))
    count = fields.pop("count", "1")
    # rejected when the shape is parsed
    if TYPE not in fields or not count.isdecimal() or not 0 < int(count) <= MAX_NODES:
        return [shape.value]
    name = fields[TYPE]
    same_type = [node for node in nodes if machine_type_of(node.labels).lower() == name.lower() and not node.is_shaped]
    table_entry = machine_types().get(name.lower())
    if not (same_type or table_entry):
        names = [
            *(machine_type_of(node.labels) for node in nodes),
            *(machine.type for machine in machine_types().values()),
        ]
        nearest = nearest_name(name, [*filter(None, names), *(node.name for node in nodes)])
        hint = f"did you mean {nearest!r}?" if nearest else "specify its resources, such as cpu=8,memory=32Gi"
        raise ScenarioError(shape, f"{name!r} is not a node or a known machine type; {hint}")
    workers = [node for node in same_type if not has_control_plane_label(node.labels)]
    if "zone" not in fields:
        workers = [node for node in workers if not node.is_in_zone_outage]
    originals = [node for node in workers if node.is_plain] or workers or ([] if table_entry else same_type)
    originals = [node for node in originals if fields.get("zone") in (None, node.labels.get(ZONE))]
    if originals and fields.keys() <= {TYPE, "zone"}:
        by_zone = {
            node.labels.get(ZONE, ""): node.name for node in sorted(originals, key=lambda n: n.name, reverse=True)
        }
        return [
            f"like={by_zone[zone]},count={zone_count}"
            for zone, zone_count in spread_over_zones(by_zone, nodes, int(count)).items()
        ]
    zones = {node.labels[ZONE] for node in nodes if ZONE in node.labels and not node.is_in_zone_outage}
    if not zones or not fields.keys().isdisjoint(("zone", "name")):
        return [shape.value]
    others = ",".join(f"{field}={value}" for field, value in fields.items())
    return [
        f"{others},zone={zone},name={re.sub('[^a-z0-9]+', '-', f'{name}-{zone}'.lower())},count={zone_count}"
        for zone, zone_count in spread_over_zones(zones, nodes, int(count)).items()
    ]


def spread_over_zones(zones: Iterable[str], nodes: Sequence[ExistingNode], count: int) -> Counter[str]:
    """Assign *count* new nodes to *zones*, always to the zone with the fewest nodes. Return the count per zone."""
    have, added, names = Counter(node.labels.get(ZONE, "") for node in nodes), Counter[str](), sorted(zones)
    for _ in range(count):
        added[min(names, key=lambda zone: have[zone] + added[zone])] += 1
    return added


def notes_on_zones(nodes: Sequence[Node]) -> Iterator[Note]:
    """Yield a note if nodes built from a shape have no zone although other nodes do."""
    without = [node.name for node in nodes if node.source == SOURCE and ZONE not in node.labels]
    if without and any(ZONE in node.labels for node in nodes):
        reason = "have no zone, so they cannot run pods with zonal constraints or volumes; set zone= in the node shape"
        yield Note(category=ASSUMED, subject=listed(without), reason=reason)


def notes_on_types(nodes: Iterable[Node], *, joins_pool: bool = False) -> Iterator[Note]:
    """Yield one note per machine type with the resources assumed for the nodes built from the table."""
    marks = "with the taints and labels of their pool" if joins_pool else "without taints or node pool labels"
    by_type = {machine_type_of(node.labels): node for node in nodes if node.source == SOURCE}
    for machine, node in ((machine_types().get(name.lower()), node) for name, node in by_type.items()):
        if machine:
            cpu, memory = human_cpu(node.allocatable["cpu"]), human_bytes(node.allocatable["memory"])
            reason = (
                f"{cpu} CPU, {memory} and {node.allocatable['pods']} pods ({PLATFORMS[machine.provider]} defaults "
                f"unless overridden), {marks}"
            )
            if ZONE in node.labels:
                reason += "; placed in the zones with the fewest nodes unless zone= is set"
            yield Note(category=ASSUMED, subject=f"new nodes {machine.type}", reason=reason)
