"""Build nodes from node shapes such as ``count=4,cpu=16,memory=64Gi``, and write them as manifests."""

import itertools
import re
from collections.abc import Container, Iterable, Mapping, Sequence
from typing import Any

from gxsim.errors import Argument, ScenarioError
from gxsim.loader.files.fields import suggest_name
from gxsim.loader.files.size_limits import MAX_NODES
from gxsim.loader.nodes.machine_types import TYPE_LABELS, MachineType, machine_types
from gxsim.loader.nodes.prices import PRICE, read_price
from gxsim.model.base.input_limits import format_limit
from gxsim.model.k8s.node import HUGE_PAGES, Node, is_extended
from gxsim.model.k8s.volume_drivers import ZONE
from gxsim.util.units import cpu_milli, parse_bytes, parse_whole_quantity

# The default disk fits ordinary pods. Managed services give nodes 20 to 128 GiB.
DEFAULTS = {"count": "1", "name": "node", "pods": "110", "storage": "100Gi", "zone": ""}
GPUS = "nvidia.com/gpu"  # the resource that ``gpu`` stands for
REQUIRED = ("cpu", "memory")
TYPE = "type"
LABEL = "label:"  # prefix of the fields that set node labels
VOLUMES = "volumes"  # the attach limit per CSI driver
ATTACH_LIMIT = "gxsim/attach-limit"  # annotation that stores that limit, also in exported manifests
EXAMPLE = Argument("node_shapes", "count=4,cpu=16,memory=64Gi", "gxsim.load")
MIN_DISK_BYTES = 2**20  # a smaller disk means that the unit was forgotten
MIN_CPU_MILLI, MIN_MEMORY_BYTES = 100, 100 * 2**20  # less than the kubelet and runtime use themselves
MAX_CPU_MILLI = 8192 * 1000  # Linux's maximum on x86-64 (NR_CPUS in arch/x86/Kconfig)
SOURCE = "node_shapes"  # the ``source`` of nodes built from a shape


def build_nodes(shape: str, taken: Container[str] = ()) -> tuple[Node, ...]:
    """Build Ready, untainted nodes from *shape*, named ``NAME-0`` and up, skipping *taken* names.

    ``cpu`` and ``memory`` are required. The defaults are ``count=1``, ``name=node``, ``pods=110`` and
    ``storage=100Gi``. Optional fields are ``zone``, ``gpu``, extended resources such as ``amd.com/gpu``, huge pages
    such as ``hugepages-2Mi``, the attach limit ``volumes``, an hourly ``price``, and ``label:KEY``. A machine ``type``
    supplies omitted fields, and may come first without its field name. Raises ScenarioError.
    """
    given = _parse_fields(shape)
    machine = _machine_type(shape, given)
    fields = {**DEFAULTS, **_machine_type_fields(machine), **given}
    extended = {name: amount for name, amount in fields.items() if is_extended(name) and not name.startswith(LABEL)}
    missing = [name for name in REQUIRED if name not in fields]
    if missing:
        raise ScenarioError(
            Argument("node_shapes", shape), f"{missing[0]} is missing; expected a node shape such as {EXAMPLE.value}"
        )
    try:
        allocatable = {
            "cpu": cpu_milli(fields["cpu"]),
            "memory": parse_bytes(fields["memory"]),
            "ephemeral-storage": parse_bytes(fields["storage"]),
            "pods": parse_whole_quantity(fields["pods"]),
            **{
                name: (parse_bytes if HUGE_PAGES in name else parse_whole_quantity)(amount)
                for name, amount in extended.items()
            },
        }
        numbers = {name: parse_whole_quantity(fields[name]) for name in ("count", VOLUMES) if name in fields}
        read_price(fields.get("price", "0"))
    except ValueError as error:
        raise ScenarioError(Argument("node_shapes", shape), str(error)) from None
    _check_plausible(shape, fields, allocatable | numbers)
    names = (name for number in itertools.count() if (name := f"{fields['name']}-{number}") not in taken)
    annotations = {ATTACH_LIMIT: str(numbers[VOLUMES])} if VOLUMES in numbers else {}
    annotations |= {PRICE: fields["price"]} if "price" in fields else {}
    labels = {ZONE: fields["zone"]} if fields["zone"] else {}
    if machine:
        labels |= {
            TYPE_LABELS[0]: machine.type,
            "kubernetes.io/arch": machine.arch,
            "beta.kubernetes.io/arch": machine.arch,
        }
    labels |= {name.removeprefix(LABEL): value for name, value in fields.items() if name.startswith(LABEL)}
    return tuple(
        _node(name, labels, amounts=allocatable, annotations=annotations)
        for name in itertools.islice(names, numbers["count"])
    )


def _machine_type(shape: str, fields: Mapping[str, str]) -> MachineType | None:
    """Return the machine type in *fields*, or None. Raises ScenarioError if its resources are unknown."""
    if TYPE not in fields:
        return None
    machine = machine_types().get(fields[TYPE].lower())
    if machine is None or not (machine.allocatable_memory_mib or fields.keys() >= {*REQUIRED}):
        problem = f"the allocatable resources of {fields[TYPE]} are unknown; specify them, such as cpu=8,memory=32Gi"
        raise ScenarioError(Argument("node_shapes", shape), problem)
    return machine


def _machine_type_fields(machine: MachineType | None) -> dict[str, str]:
    """Return the node shape fields that *machine* supplies, such as ``cpu`` and ``pods``, omitting unknown ones."""
    if machine is None:
        return {}
    fields = {
        "name": re.sub("[^a-z0-9]+", "-", machine.type.lower()),
        "pods": machine.max_pods,
        VOLUMES: machine.attach_limit,
        GPUS: machine.gpus,
    }
    if machine.allocatable_memory_mib:
        fields |= {"cpu": f"{machine.allocatable_cpu_milli}m", "memory": f"{machine.allocatable_memory_mib}Mi"}
    return {name: value for name, value in fields.items() if value}


def split_shape(shape: str) -> list[tuple[str, str]]:
    """Split *shape* into unvalidated (name, value) pairs. A leading bare word is the machine type."""
    parts = (part.partition("=") for part in _with_named_type(shape).split(","))
    return [(name.strip() if LABEL in name else name.strip().lower(), value.strip()) for name, _, value in parts]


def _with_named_type(shape: str) -> str:
    """Prefix *shape* with ``type=`` if it starts with a bare machine type, as in ``m5.large,count=3``."""
    first = shape.partition(",")[0].strip()
    return f"{TYPE}={shape}" if re.fullmatch(r"[A-Za-z][\w./-]*", first) and first not in REQUIRED else shape


def attach_limit(node: Node) -> int | None:
    """Return the per-driver attach limit from the node's shape, or None if it sets none."""
    return int(node.annotations[ATTACH_LIMIT]) if ATTACH_LIMIT in node.annotations else None


def _check_plausible(shape: str, fields: Mapping[str, str], amounts: Mapping[str, int]) -> None:
    """Raise ScenarioError for an amount that no real node has, and suggest the likely unit."""
    if amounts["count"] > MAX_NODES:
        problem = f"{amounts['count']:,} nodes; gxsim simulates {format_limit(MAX_NODES)}"
        raise ScenarioError(Argument("node_shapes", shape), problem)
    if amounts["cpu"] > MAX_CPU_MILLI:
        problem = f"{fields['cpu']} CPUs is implausible for a node; did you mean {amounts['cpu'] // 1000}m?"
        raise ScenarioError(Argument("node_shapes", shape), problem)
    minimum = dict.fromkeys(amounts, 0) | {"cpu": MIN_CPU_MILLI, "memory": MIN_MEMORY_BYTES, "count": 1}
    if amounts["ephemeral-storage"]:
        minimum["ephemeral-storage"] = MIN_DISK_BYTES
    for name, amount in amounts.items():
        if amount < minimum[name]:
            name = "storage" if name == "ephemeral-storage" else name
            written = fields[name]
            unit = {"cpu": "", "memory": "Gi", "storage": "Gi"}.get(name)
            unit = "Mi" if unit and amount >= 2048 and written.isdecimal() else unit
            suggestion = f"; did you mean {written.rstrip('mMiB ')}{unit}?" if unit is not None and amount > 0 else ""
            problem = f"{written} is an implausible {name} value for a node{suggestion}"
            if name == "count":
                problem = f"expected a count of at least 1, got {written}"
            raise ScenarioError(Argument("node_shapes", shape), problem)


def _parse_fields(shape: str) -> dict[str, str]:
    """Parse *shape* into its fields. Raises ScenarioError for unknown, empty or conflicting ones."""
    fields = dict[str, str]()
    for part in _with_named_type(shape).split(","):
        name, equals, value = (text.strip() for text in part.partition("="))
        if name.lower() == "gpu":
            name = GPUS
        elif not name.startswith((HUGE_PAGES, LABEL)):
            name = name.lower()
        if not equals or not value:
            raise ScenarioError(
                Argument("node_shapes", shape), f"expected name=value, got {part!r}; for example {EXAMPLE.value}"
            )
        if name not in (*DEFAULTS, *REQUIRED, VOLUMES, "price", TYPE) and not (
            is_extended(name) or name.startswith(LABEL)
        ):
            problem = f"unknown field {name!r}; {suggest_name(name, [*REQUIRED, *DEFAULTS, 'gpu', VOLUMES, 'price'])}"
            raise ScenarioError(Argument("node_shapes", shape), problem)
        if fields.setdefault(name, value) != value:
            raise ScenarioError(Argument("node_shapes", shape), f"{name} is set twice: {fields[name]} and {value}")
    return fields


def _node(
    name: str, shape_labels: Mapping[str, str], *, amounts: Mapping[str, int], annotations: Mapping[str, str]
) -> Node:
    """Build a Node with *amounts* as capacity and allocatable. *shape_labels* override the kubelet's labels."""
    # Every kubelet sets these, including the old names (initialNode in kubernetes pkg/kubelet/kubelet_node_status.go).
    labels = {"kubernetes.io/hostname": name, "kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64"}
    labels |= {"beta.kubernetes.io/os": "linux", "beta.kubernetes.io/arch": "amd64"}
    labels |= shape_labels
    return Node(name=name, labels=labels, annotations=annotations, allocatable=amounts, capacity=amounts, source=SOURCE)


def build_nodes_from_shapes(shapes: Sequence[str], taken: Iterable[str] = ()) -> tuple[Node, ...]:
    """Build the nodes of several shapes, skipping *taken* names. Shapes with the same name are numbered in turn."""
    nodes, names = list[Node](), set(taken)
    for shape in shapes:
        nodes += build_nodes(shape, names)
        names.update(node.name for node in nodes)
    return tuple(nodes)


def build_node_manifest(node: Node) -> dict[str, Any]:
    """Build the manifest of a *node* that gxsim has created, with its labels, resources and taints."""
    amounts = {name: f"{amount}m" if name == "cpu" else str(amount) for name, amount in node.allocatable.items()}
    metadata = {"name": node.name, "labels": dict(node.labels), "annotations": dict(node.annotations)}
    manifest: dict[str, Any] = {"apiVersion": "v1", "kind": "Node", "metadata": metadata}
    if node.taints:
        taints = [{"key": taint.key, "value": taint.value, "effect": taint.effect} for taint in node.taints]
        manifest["spec"] = {"taints": taints}
    return manifest | {"status": {"allocatable": amounts, "capacity": amounts}}
