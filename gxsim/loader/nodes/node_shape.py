"""Nodes in shorthand: ``count=4,cpu=16,memory=64Gi`` for input that has none of its own."""

import itertools
import re
from collections import Counter
from collections.abc import Container, Mapping, Sequence

from gxsim.errors import Argument, ScenarioError
from gxsim.loader.files.fields import unknown_name
from gxsim.loader.files.size_limits import MOST_NODES
from gxsim.loader.nodes.machine_types import TYPE_LABELS, MachineType, machine_types
from gxsim.loader.nodes.prices import PRICE, read_price
from gxsim.model.base.input_limits import at_most
from gxsim.model.k8s.node import HUGE_PAGES, Node, is_extended
from gxsim.model.k8s.volume_drivers import ZONE
from gxsim.util.units import cpu_milli, own_bytes, whole

# Of a disk that the shape does not say, as much as ordinary pods ask for: managed services give nodes 20 to 128 GiB.
DEFAULTS = {"count": "1", "name": "node", "pods": "110", "storage": "100Gi", "zone": ""}
GPUS = "nvidia.com/gpu"  # what ``gpu`` means
REQUIRED = ("cpu", "memory")
TYPE = "type"
LABEL = "label:"  # begins the name of a field that is a label of the nodes
VOLUMES = "volumes"  # that a node attaches, of each driver
ATTACH_LIMIT = "gxsim/attach-limit"  # the annotation that has them, also in the manifest of such a node
EXAMPLE = Argument("node_shapes", "count=4,cpu=16,memory=64Gi", "gxsim.load")
LEAST_BYTES = 2**20  # of a disk: less is an amount without its unit
LEAST_CPU_MILLI, LEAST_MEMORY_BYTES = 100, 100 * 2**20  # less than a kubelet and its runtime take themselves
MOST_CPU_MILLI = 8192 * 1000  # the most CPUs that Linux can be built for on x86-64 (NR_CPUS in arch/x86/Kconfig)
SOURCE = "node_shapes"  # of nodes that no file has


def nodes_of_shape(shape: str, taken: Container[str] = ()) -> tuple[Node, ...]:
    """The nodes that a shorthand means, all Ready and without taints, named ``NAME-0`` and up but for names *taken*.

    Fields: ``cpu`` and ``memory`` must be given; ``count`` 1, ``name`` node, ``pods`` 110, ``storage`` 100Gi, ``zone``
    none unless given; ``gpu``, any resource with its domain, such as ``amd.com/gpu``, and huge pages, such as
    ``hugepages-2Mi``, none; ``volumes`` that it attaches as many as the other nodes; ``price`` for an hour unknown;
    ``label:KEY`` is a label. A machine ``type``, which may stand first without its name, gives what is not given.
    Raises ScenarioError.
    """
    given = _fields(shape)
    known = _machine_type(shape, given)
    fields = {**DEFAULTS, **_fields_of(known), **given}
    extended = {name: amount for name, amount in fields.items() if is_extended(name) and not name.startswith(LABEL)}
    missing = [name for name in REQUIRED if name not in fields]
    if missing:
        raise ScenarioError(
            Argument("node_shapes", shape), f"{missing[0]} is missing; expected a node shape such as {EXAMPLE.value}"
        )
    try:
        allocatable = {
            "cpu": cpu_milli(fields["cpu"]),
            "memory": own_bytes(fields["memory"]),
            "ephemeral-storage": own_bytes(fields["storage"]),
            "pods": whole(fields["pods"]),
            **{name: (own_bytes if HUGE_PAGES in name else whole)(amount) for name, amount in extended.items()},
        }
        numbers = {name: whole(fields[name]) for name in ("count", VOLUMES) if name in fields}
        read_price(fields.get("price", "0"))
    except ValueError as error:
        raise ScenarioError(Argument("node_shapes", shape), str(error)) from None
    _check_sense(shape, fields, allocatable | numbers)
    names = (name for number in itertools.count() if (name := f"{fields['name']}-{number}") not in taken)
    annotations = {ATTACH_LIMIT: str(numbers[VOLUMES])} if VOLUMES in numbers else {}
    annotations |= {PRICE: fields["price"]} if "price" in fields else {}
    labels = {ZONE: fields["zone"]} if fields["zone"] else {}
    if known:
        labels |= {TYPE_LABELS[0]: known.type, "kubernetes.io/arch": known.arch, "beta.kubernetes.io/arch": known.arch}
    labels |= {name.removeprefix(LABEL): value for name, value in fields.items() if name.startswith(LABEL)}
    return tuple(
        _node(name, labels, amounts=allocatable, annotations=annotations)
        for name in itertools.islice(names, numbers["count"])
    )


def _machine_type(shape: str, fields: Mapping[str, str]) -> MachineType | None:
    """The machine type that *shape* with these *fields* names; raises ScenarioError unless its amounts are known."""
    if TYPE not in fields:
        return None
    known = machine_types().get(fields[TYPE].lower())
    if known is None or not (known.allocatable_memory_mib or fields.keys() >= {*REQUIRED}):
        problem = f"the allocatable resources of {fields[TYPE]} are unknown; specify them, such as cpu=8,memory=32Gi"
        raise ScenarioError(Argument("node_shapes", shape), problem)
    return known


def _fields_of(known: MachineType | None) -> dict[str, str]:
    if known is None:
        return {}
    fields = {
        "name": re.sub("[^a-z0-9]+", "-", known.type.lower()),
        "pods": known.max_pods,
        VOLUMES: known.attach_limit,
    }
    if known.allocatable_memory_mib:
        fields |= {"cpu": f"{known.allocatable_cpu_milli}m", "memory": f"{known.allocatable_memory_mib}Mi"}
    return {name: value for name, value in fields.items() if value}


def written_fields(shape: str) -> list[tuple[str, str]]:
    """Name and value of each field of *shape*, unchecked; a first one without a name is the machine type."""
    parts = (part.partition("=") for part in _with_named_type(shape).split(","))
    return [(name.strip() if LABEL in name else name.strip().lower(), value.strip()) for name, _, value in parts]


def _with_named_type(shape: str) -> str:
    first = shape.partition(",")[0].strip()
    return f"{TYPE}={shape}" if re.fullmatch(r"[A-Za-z][\w./-]*", first) and first not in REQUIRED else shape


def attach_limit(node: Node) -> int | None:
    """How many volumes of a driver the shape of *node* says that it attaches; None where it does not say."""
    return int(node.annotations[ATTACH_LIMIT]) if ATTACH_LIMIT in node.annotations else None


def _check_sense(shape: str, fields: Mapping[str, str], amounts: Mapping[str, int]) -> None:
    """Raise ScenarioError for an amount that no node has."""
    if amounts["count"] > MOST_NODES:
        problem = f"{amounts['count']:,} nodes; gxsim simulates {at_most(MOST_NODES)}"
        raise ScenarioError(Argument("node_shapes", shape), problem)
    if amounts["cpu"] > MOST_CPU_MILLI:
        problem = f"{fields['cpu']} CPUs is implausible for a node; did you mean {amounts['cpu'] // 1000}m?"
        raise ScenarioError(Argument("node_shapes", shape), problem)
    least = dict.fromkeys(amounts, 0) | {"cpu": LEAST_CPU_MILLI, "memory": LEAST_MEMORY_BYTES, "count": 1}
    if amounts["ephemeral-storage"]:
        least["ephemeral-storage"] = LEAST_BYTES
    for name, amount in amounts.items():
        if amount < least[name]:
            name = "storage" if name == "ephemeral-storage" else name
            written = fields[name]
            unit = {"cpu": "", "memory": "Gi", "storage": "Gi"}.get(name)
            unit = "Mi" if unit and amount >= 2048 and written.isdecimal() else unit
            likely = f"; did you mean {written.rstrip('mMiB ')}{unit}?" if unit is not None and amount > 0 else ""
            problem = f"{written} is an implausible {name} value for a node{likely}"
            if name == "count":
                problem = f"expected a count of at least 1, got {written}"
            raise ScenarioError(Argument("node_shapes", shape), problem)


def _fields(shape: str) -> dict[str, str]:
    """The fields of *shape*, a text such as ``EXAMPLE``."""
    fields = dict[str, str]()
    for part in _with_named_type(shape).split(","):
        name, equals, value = (text.strip() for text in part.partition("="))
        name = GPUS if name.lower() == "gpu" else name if name.startswith((HUGE_PAGES, LABEL)) else name.lower()
        if not equals or not value:
            raise ScenarioError(
                Argument("node_shapes", shape), f"expected name=value, got {part!r}; for example {EXAMPLE.value}"
            )
        if name not in (*DEFAULTS, *REQUIRED, VOLUMES, "price", TYPE) and not (
            is_extended(name) or name.startswith(LABEL)
        ):
            problem = f"unknown field {name!r}; {unknown_name(name, [*REQUIRED, *DEFAULTS, 'gpu', VOLUMES, 'price'])}"
            raise ScenarioError(Argument("node_shapes", shape), problem)
        if fields.setdefault(name, value) != value:
            raise ScenarioError(Argument("node_shapes", shape), f"{name} is set twice: {fields[name]} and {value}")
    return fields


def _node(name: str, own: Mapping[str, str], *, amounts: Mapping[str, int], annotations: Mapping[str, str]) -> Node:
    # Those of every kubelet, old names included (initialNode in kubernetes pkg/kubelet/kubelet_node_status.go).
    labels = {"kubernetes.io/hostname": name, "kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64"}
    labels |= {"beta.kubernetes.io/os": "linux", "beta.kubernetes.io/arch": "amd64"}
    labels |= own
    return Node(name=name, labels=labels, annotations=annotations, allocatable=amounts, capacity=amounts, source=SOURCE)


def nodes_of_shapes(shapes: Sequence[str], taken: Container[str] = ()) -> tuple[Node, ...]:
    """The nodes of several shorthands, with other names than those *taken*; two of one name are the user's error."""
    nodes = tuple(node for shape in shapes for node in nodes_of_shape(shape, taken))
    twice = next((name for name, count in Counter(node.name for node in nodes).items() if count > 1), None)
    if twice is not None:
        raise ScenarioError(
            Argument("node_shapes"), f"duplicate node name {twice!r}; set a distinct name= in each node shape"
        )
    return nodes
