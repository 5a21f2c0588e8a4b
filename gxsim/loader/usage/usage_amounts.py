"""What pods and nodes use by the Model, held against the nodes of the input: 300 cores of 4 were to be 300m."""

from collections.abc import Callable, Iterator, Mapping, Sequence

from gxsim.loader.files.documents import Document, dotted_path
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.metrics import HostUsage, Usage
from gxsim.model.k8s.node import Node
from gxsim.model.spec.model import Model, NodeUsage
from gxsim.util.units import human_bytes, human_cpu

ABSURD = 10  # times the largest node; less may ask what happens if a pod wants more than there is
UNITS: Mapping[str, tuple[Callable[[float], str], int]] = {"cpu": (human_cpu, 1000), "memory": (human_bytes, 1024)}


def notes_on_usage(model: Model, nodes: Sequence[Node], document: Document) -> Iterator[Note]:
    """A note for each usage in *model* that is more than the largest of *nodes* has; *document* has its line.

    Raises ScenarioError for one that cannot be meant.
    """
    parts: Mapping[str, Sequence[Usage | HostUsage | NodeUsage]] = {
        "usage": model.usage,
        "hostUsage": model.host_usage,
        "nodeUsage": model.node_usage,
    }
    entries = [(part, index, entry) for part, listed in parts.items() for index, entry in enumerate(listed)]
    for resource, (written, next_unit) in UNITS.items():
        amounts = [max(node.capacity.get(resource, 0), node.allocatable.get(resource, 0)) for node in nodes]
        largest = max(amounts, default=0)
        for part, index, entry in entries:
            used = entry.cpu_milli if resource == "cpu" else entry.memory_bytes
            if not 0 < largest < used:
                continue
            path = (part, index, resource)
            problem = f"{written(used)} exceeds the capacity of the largest node ({written(largest)})"
            if used >= ABSURD * largest:
                raise document.error(("spec", *path), f"{problem}; did you mean {written(used / next_unit)}?")
            source = document.at(("spec", *path))
            yield Note(category=ASSUMED, subject=dotted_path(path), reason=problem, source=source)
