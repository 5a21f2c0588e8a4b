"""Further nodes by their machine type, ``m6i.xlarge,count=2``: like those of the cluster, else as the table says."""

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from gxsim.errors import Argument, ScenarioError
from gxsim.loader.control_plane.nodes import ROLES
from gxsim.loader.files.documents import Document, value_at
from gxsim.loader.files.fields import nearest_name
from gxsim.loader.files.size_limits import MOST_NODES
from gxsim.loader.nodes.machine_types import PLATFORMS, machine_type_of, machine_types
from gxsim.loader.nodes.node_shape import SOURCE, TYPE, written_fields
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.volume_drivers import ZONE
from gxsim.util.units import human_bytes, human_cpu, listed


class Present(NamedTuple):
    """A node that is there already; one that is not *plain* has a taint or a cordon, or is not Ready.

    One that *is_shaped* was made from a shape, and tells nothing of the cluster's node pools.
    """

    name: str
    labels: Mapping[str, str]
    is_plain: bool
    is_shaped: bool

    @classmethod
    def of(cls, node: Node) -> "Present":
        return cls(
            node.name, node.labels, node.ready and not (node.taints or node.unschedulable), node.source == SOURCE
        )

    @classmethod
    def written(cls, name: str, document: Document) -> "Present":
        labels = document.value["metadata"].get("labels")
        is_barred = any(value_at(document.value, ("spec", field)) for field in ("taints", "unschedulable"))
        return cls(name, labels if isinstance(labels, dict) else {}, not is_barred, document.file == SOURCE)


def without_types(shape: Argument, nodes: Sequence[Present]) -> list[str]:
    """The shapes that *shape* means beside *nodes*: itself, unless it names a machine type or only a node.

    New nodes go to the zones with the fewest nodes, as a node pool over several zones grows. Raises ScenarioError.
    """
    fields = dict(written_fields(shape.value))
    count = fields.pop("count", "1")
    if TYPE not in fields or not count.isdecimal() or not 0 < int(count) <= MOST_NODES:  # refused where it is read
        return [shape.value]
    name = fields[TYPE]
    if any(node.name == name.removeprefix("node/") for node in nodes) and len(fields) == 1:
        return [f"like={name},count={count}"]
    alike = [node for node in nodes if machine_type_of(node.labels).lower() == name.lower() and not node.is_shaped]
    known = machine_types().get(name.lower())
    if not (alike or known):
        names = [*(machine_type_of(node.labels) for node in nodes), *(one.type for one in machine_types().values())]
        nearest = nearest_name(name, [*filter(None, names), *(node.name for node in nodes)])
        hint = f"did you mean {nearest!r}?" if nearest else "specify its resources, such as cpu=8,memory=32Gi"
        raise ScenarioError(shape, f"{name!r} is not a node or a known machine type; {hint}")
    workers = [node for node in alike if node.labels.keys().isdisjoint(ROLES)]
    models = [node for node in workers if node.is_plain] or workers or ([] if known else alike)
    models = [node for node in models if fields.get("zone") in (None, node.labels.get(ZONE))]
    if models and fields.keys() <= {TYPE, "zone"}:
        by_zone = {node.labels.get(ZONE, ""): node.name for node in sorted(models, key=lambda n: n.name, reverse=True)}
        return [f"like={by_zone[zone]},count={more}" for zone, more in _spread(by_zone, nodes, int(count)).items()]
    zones = {node.labels[ZONE] for node in nodes if ZONE in node.labels}
    if not zones or not fields.keys().isdisjoint(("zone", "name")):
        return [shape.value]
    others = ",".join(f"{field}={value}" for field, value in fields.items())
    return [
        f"{others},zone={zone},name={re.sub('[^a-z0-9]+', '-', f'{name}-{zone}'.lower())},count={more}"
        for zone, more in _spread(zones, nodes, int(count)).items()
    ]


def _spread(zones: Iterable[str], nodes: Sequence[Present], count: int) -> Counter[str]:
    """How many of *count* new nodes go to each of *zones*."""
    have, added, names = Counter(node.labels.get(ZONE, "") for node in nodes), Counter[str](), sorted(zones)
    for _ in range(count):
        added[min(names, key=lambda zone: have[zone] + added[zone])] += 1
    return added


def notes_on_zones(nodes: Sequence[Node]) -> Iterator[Note]:
    """That those of *nodes* which are made from a shape have no zone, where others have one."""
    without = [node.name for node in nodes if node.source == SOURCE and ZONE not in node.labels]
    if without and any(ZONE in node.labels for node in nodes):
        reason = "have no zone, so they cannot run pods with zonal constraints or volumes; set zone= in the node shape"
        yield Note(category=ASSUMED, subject=listed(without), reason=reason)


def notes_on_types(nodes: Iterable[Node]) -> Iterator[Note]:
    """What is assumed of those of *nodes* that are made from the table of machine types; one note for each type."""
    made = {machine_type_of(node.labels): node for node in nodes if node.source == SOURCE}
    for known, node in ((machine_types().get(name.lower()), node) for name, node in made.items()):
        if known:
            cpu, memory = human_cpu(node.allocatable["cpu"]), human_bytes(node.allocatable["memory"])
            reason = (
                f"{cpu} CPU, {memory} and {node.allocatable['pods']} pods ({PLATFORMS[known.provider]} defaults "
                "unless overridden), without taints or node pool labels"
            )
            reason += "; placed in the zones with the fewest nodes unless zone= is set" * (ZONE in node.labels)
            yield Note(category=ASSUMED, subject=f"new nodes {known.type}", reason=reason)
