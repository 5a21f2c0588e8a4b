"""Make up an ample three-zone cluster for manifests that come without nodes.

The nodes satisfy every node selector and have room for all pods, so that only the manifests' own rules can keep a pod
from running. They show how the workloads react to failures, and say nothing about capacity. Pods that select a known
instance type get enough nodes of that size.

Redundant pods run as far apart as their rules allow, or findings would depend on the names and requests of unrelated
workloads. So do pods that share a ReadWriteOnce PVC, because sharing a node by luck would hide a Multi-Attach error.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain, cycle, product
from math import ceil
from typing import NamedTuple

from gxsim.loader.nodes.machine_types import TYPE_LABELS, MachineType, machine_types
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.node import ARCH, HOSTNAME, OS, REGION_LABELS, ZONE_LABELS, Node, Taint
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.selectors import NodeSelector, Requirement
from gxsim.model.k8s.volume_drivers import is_exclusive
from gxsim.util.grouping import group_by

SOURCE = "assumed nodes"  # the ``source`` of these nodes
ZONES = ("zone-a", "zone-b", "zone-c")
MIN_NODES_PER_ZONE = 2  # a pod with a zonal volume can be rescheduled
# Each node could run all pods this many times over, which covers surge pods and Jobs that overlap.
OVERSIZE = 4
MIN_ALLOCATABLE = {"cpu": 64_000, "memory": 256 * 2**30, "ephemeral-storage": 2**40, "pods": 110}
DEFAULT_LABELS = {OS: "linux", ARCH: "amd64"}
NAME_KEYS = (HOSTNAME, "metadata.name")
# Steers the pods that select no instance type away from the nodes of limited size.
RESERVED = Taint(key="gxsim/instance-type", value="", effect="PreferNoSchedule")
MEBIBYTE = 2**20

Selection = tuple[Requirement, ...]  # what one node must satisfy
LINUX = (Requirement(OS, "In", ("linux",)),)  # pods without a selector need such nodes


class TemplatePods(NamedTuple):
    """The pods of one template."""

    template: PodTemplate
    pods: int
    is_daemon: bool = False


class SizedPool(NamedTuple):
    """The nodes of one instance type. *allocatable* has their CPU and memory."""

    labels: Mapping[str, str]
    allocatable: Mapping[str, int]
    nodes_per_zone: int


def is_assumed(node: Node) -> bool:
    """Return True if gxsim made up *node*."""
    return node.source == SOURCE


def build_assumed_nodes(clusters: Sequence[Cluster]) -> tuple[Node, ...]:
    """Build nodes on which the pods of any of *clusters* can run, before and after the failure of a zone."""
    groups = [[*_pod_groups(cluster)] for cluster in clusters]
    templates = [group.template for group in chain(*groups)]
    selections = [*dict.fromkeys(chain(*map(_template_selections, templates), *map(_storage_selections, clusters)))]
    zone_keys = _zone_keys(chain(*selections))
    named_zones = sorted(_named_values(chain(*selections), zone_keys))
    zones = [*named_zones, *(zone for zone in ZONES if zone not in named_zones)][: max(len(ZONES), len(named_zones))]
    selections = [selection for selection in selections if not _selected_machines(selection)]
    pools = _merge_into_pools([LINUX, *selections])
    per_zone = max((_nodes_per_zone(group, side) for side in groups for group in side), default=MIN_NODES_PER_ZONE)
    per_zone = max(per_zone, *map(_max_pods_per_pvc, clusters))
    # Ties go to the first node. Zones and nodes that selectors name come last, which leaves them to the pinned pods.
    places: dict[str, tuple[str, Mapping[str, str]]] = {}
    sizes: dict[str, Mapping[str, int]] = {}
    for index, pool in enumerate(pools):
        prefix = f"assumed-pool{index + 1}" if index else "assumed"
        places |= {f"{prefix}-{number + 1}-{zone}": (zone, pool) for number in range(per_zone) for zone in zones[::-1]}
    for index, sized in enumerate(_sized_pools(clusters, groups), len(pools)):
        for number, zone in product(range(max(per_zone, sized.nodes_per_zone)), zones[::-1]):
            name = f"assumed-pool{index + 1}-{number + 1}-{zone}"
            places[name], sizes[name] = (zone, sized.labels), sized.allocatable
    for name, fallback in zip(sorted(_named_values(chain(*selections), NAME_KEYS)), cycle(zones)):
        naming = [selection for selection in selections if name in _named_values(selection, NAME_KEYS)]
        zone = min(_named_values(chain(*naming), ZONE_LABELS), default=fallback)
        places[name] = zone, _merge_into_pools([*naming, *selections])[0]
    allocatable, topology_keys = _allocatable(groups), sorted(set(chain(*map(_topology_keys, templates))))
    return tuple(
        Node(
            name=name,
            # The domains of an unknown topology key are assumed to be as small as possible.
            labels=dict.fromkeys((*topology_keys, HOSTNAME), name)
            | dict.fromkeys((*zone_keys, *(key for key in REGION_LABELS if key in topology_keys)), zone)
            | dict(labels),
            allocatable={**allocatable, **sizes.get(name, {})},
            capacity={**allocatable, **sizes.get(name, {})},
            taints=(RESERVED,) if name in sizes else (),
            source=SOURCE,
        )
        for name, (zone, labels) in places.items()
    )


def find_ample_allocatable(cluster: Cluster) -> Mapping[str, int]:
    """Return the resources of a node on which all pods of *cluster* fit several times over."""
    return _allocatable([[*_pod_groups(cluster)]])


def _pod_groups(cluster: Cluster) -> Iterator[TemplatePods]:
    for workload in cluster.workloads:
        yield TemplatePods(
            workload.template, max(workload.replicas, workload.parallelism), workload.kind == "DaemonSet"
        )
    yield from (TemplatePods(pod.template, 1) for pod in cluster.pods)


def list_selected_machines(template: PodTemplate) -> list[MachineType]:
    """Return the instance types to which *template* confines its pods; empty if they may run on any other node."""
    by_selection = [_selected_machines(selection) for selection in _template_selections(template)]
    return [*chain(*by_selection)] if all(by_selection) else []


def _selected_machines(selection: Selection) -> list[MachineType]:
    """Return the instance types that *selection* allows; empty unless it names some and all their sizes are known."""
    on_type = [requirement for requirement in selection if requirement.key in TYPE_LABELS]
    names = [
        name
        for name in sorted(_named_values(on_type, TYPE_LABELS))
        if all(requirement.matches({requirement.key: name}) for requirement in on_type)
    ]
    machines = [machine_types().get(name.lower()) for name in names]
    known = [
        machine._replace(type=name)
        for name, machine in zip(names, machines, strict=True)
        if machine and machine.allocatable_memory_mib
    ]
    return known if len(known) == len(names) and not _named_values(selection, NAME_KEYS) else []


def find_machine_size(machine: MachineType) -> dict[str, int]:
    """Return the allocatable CPU and memory of *machine*."""
    return {"cpu": int(machine.allocatable_cpu_milli), "memory": int(machine.allocatable_memory_mib) * MEBIBYTE}


def _copies_that_fit(template: PodTemplate, free: Mapping[str, int]) -> int:
    """Count the pods of *template* that fit in the *free* CPU and memory, up to the usual limit of pods per node."""
    counts = (amount // template.requests[name] for name, amount in free.items() if template.requests.get(name))
    return min([MIN_ALLOCATABLE["pods"], *counts])


def _sized_pools(clusters: Sequence[Cluster], sides: Sequence[Sequence[TemplatePods]]) -> Iterator[SizedPool]:
    """Yield a pool for each instance type that pods select. Of several types, a pod gets the one that fits most copies.

    *sides* holds the pod groups of each cluster, the baseline first.
    """
    storage = [selection for cluster in clusters for selection in _storage_selections(cluster)]
    members = defaultdict[tuple[MachineType, tuple[tuple[str, str], ...]], list[list[TemplatePods]]](
        lambda: [[] for _ in sides]
    )
    for side, groups in enumerate(sides):
        for group in groups:
            for selection in _template_selections(group.template):
                if machines := _selected_machines(selection):
                    machine = max(
                        machines, key=lambda other: _copies_that_fit(group.template, find_machine_size(other))
                    )
                    of_type = tuple(Requirement(key, "In", (machine.type,)) for key in TYPE_LABELS)
                    pool = _merge_into_pools([selection + of_type, *storage])[0]
                    members[machine, tuple(sorted(pool.items()))][side].append(group)
    for (machine, labels), groups_by_side in members.items():
        daemons = [_daemon_requests(groups, dict(labels)) for groups in sides]
        size = _size_with_evidence(machine, groups_by_side[0], daemons[0])
        nodes = max(_count_nodes(groups, size, used) for groups, used in zip(groups_by_side, daemons, strict=True))
        yield SizedPool(dict(labels), size, nodes)


def _daemon_requests(groups: Iterable[TemplatePods], labels: Mapping[str, str]) -> Counter[str]:
    """Sum the requests of the DaemonSets among *groups* that select a node with *labels*."""
    total = Counter[str]()
    for template, _, is_daemon in groups:
        selections = _template_selections(template) if is_daemon else ()
        if any(all(requirement.matches(labels) for requirement in selection) for selection in selections):
            total.update(template.requests)
    return total


def _size_with_evidence(machine: MachineType, running: Iterable[TemplatePods], daemons: Counter[str]) -> dict[str, int]:
    """Return the allocatable resources of *machine*, raised so that the *running* pods fit if the hardware allows it.

    The table has each provider's default reservations, which a cluster may lower.
    """
    size = find_machine_size(machine)
    hardware = {"cpu": round(float(machine.vcpu) * 1000), "memory": int(machine.memory_mib) * MEBIBYTE}
    for group in running:
        for name, total in hardware.items():
            request = group.template.requests.get(name, 0)
            if request < total and not group.is_daemon:
                size[name] = max(size[name], request + daemons[name])
    return size


def _count_nodes(groups: Iterable[TemplatePods], size: Mapping[str, int], daemons: Counter[str]) -> int:
    """Return how many nodes of *size* let one zone run all pods of *groups* while they surge, with one to spare."""
    free = {name: amount - daemons[name] for name, amount in size.items()}
    copies = ((group.pods, _copies_that_fit(group.template, free)) for group in groups if not group.is_daemon)
    return 1 + sum(ceil(2 * pods / per_node) for pods, per_node in copies if per_node > 0)


def _template_selections(template: PodTemplate) -> Iterator[Selection]:
    """Yield each way in which a node can satisfy the nodeName, nodeSelector and required affinity of *template*."""
    labels = {**template.node_selector, **({HOSTNAME: template.node_name} if template.node_name else {})}
    required = tuple(Requirement(key, "In", (value,)) for key, value in labels.items())
    return (required + selection for selection in _alternatives(template.node_affinity))


def _storage_selections(cluster: Cluster) -> Iterator[Selection]:
    selectors = [volume.node_affinity for volume in cluster.volumes]
    selectors += [storage_class.allowed_topologies for storage_class in cluster.storage_classes]
    return chain(*map(_alternatives, selectors))


def _alternatives(selector: NodeSelector | None) -> list[Selection]:
    return [term.expressions + term.fields for term in selector.terms] if selector else [()]


def _zone_keys(requirements: Iterable[Requirement]) -> tuple[str, ...]:
    """Return the zone labels, and the aliases of CSI drivers in *requirements*, such as ``topology.gke.io/zone``."""
    keys = (requirement.key for requirement in requirements)
    return (*ZONE_LABELS, *sorted({key for key in keys if key.startswith("topology.") and key.endswith("/zone")}))


def _named_values(requirements: Iterable[Requirement], keys: Sequence[str]) -> set[str]:
    naming = (requirement for requirement in requirements if requirement.key in keys and requirement.operator == "In")
    return {value for requirement in naming for value in requirement.values}


def _merge_into_pools(selections: Sequence[Selection]) -> list[dict[str, str]]:
    """Return the labels of a few node pools such that one satisfies each of *selections*, apart from its location.

    Compatible selections share a pool, so that pods with different selectors can still share a node or a local volume.
    The first selection is in the first pool.
    """
    located = (*NAME_KEYS, *_zone_keys(chain(*selections)))
    pools: list[Selection] = [()]
    for selection in selections:
        wanted = tuple(requirement for requirement in selection if requirement.key not in located)
        index = next((index for index, pool in enumerate(pools) if _solve(pool + wanted) is not None), None)
        if index is not None:
            pools[index] = tuple(dict.fromkeys(pools[index] + wanted))
        elif _solve(wanted) is not None:
            pools.append(wanted)
    return [DEFAULT_LABELS | (_solve(pool) or {}) for pool in pools]


def _solve(requirements: Selection) -> dict[str, str] | None:
    """Return labels that satisfy all *requirements*, or None if they contradict each other."""
    labels: dict[str, str] = {}
    for key, group in group_by(requirements, lambda requirement: requirement.key).items():
        values = [value for requirement in group for value in requirement.values]
        bounds = [str(int(value) + step) for value in values if value.isdecimal() for step in (1, -1)]
        default = {key: DEFAULT_LABELS[key]} if key in DEFAULT_LABELS else {}
        candidates = (default, *({key: value} for value in (*values, *bounds, "true")))
        match = next((label for label in candidates if all(wanted.matches(label) for wanted in group)), None)
        if match is None:
            return None
        labels |= match
    return labels


def _topology_keys(template: PodTemplate) -> Iterator[str]:
    for affinity in (template.pod_affinity, template.pod_anti_affinity):
        yield from (term.topology_key for term in (*affinity.required, *affinity.preferred))
    yield from (constraint.topology_key for constraint in template.topology_spread_constraints)


def _nodes_per_zone(group: TemplatePods, groups: Sequence[TemplatePods]) -> int:
    """Return how many nodes a zone needs so that the pods of *group* avoid those of *groups*, with one to spare."""
    template = group.template
    terms = [term for term in template.pod_anti_affinity.required if term.topology_key not in ZONE_LABELS]
    if not (terms or template.host_ports):
        return MIN_NODES_PER_ZONE
    avoided = (
        other
        for other in groups
        if other is group
        or not set(template.host_ports).isdisjoint(other.template.host_ports)
        or any(term.selects(template.labels, other.template.labels) for term in terms)
    )
    requirements = [*chain(*_template_selections(template))]
    is_zonal = any(requirement.key in _zone_keys(requirements) for requirement in requirements)
    surviving_zones = 1 if is_zonal else len(ZONES) - 1
    return max(MIN_NODES_PER_ZONE, ceil(sum(other.pods for other in avoided) / surviving_zones) + 1)


def _max_pods_per_pvc(cluster: Cluster) -> int:
    """Return the most pods that share a ReadWriteOnce PVC. Each needs its own node in the zone of the volume."""
    pods = Counter[str]()
    for group in _pod_groups(cluster):
        pods.update(dict.fromkeys(group.template.claim_keys, group.pods))
    return max((pods[claim.key] for claim in cluster.claims if is_exclusive(claim)), default=0)


def _allocatable(groups: Iterable[Sequence[TemplatePods]]) -> Mapping[str, int]:
    """Return the resources of a node that is ample for each list of pod *groups*."""
    allocatable = Counter(MIN_ALLOCATABLE)
    for side in groups:
        total = Counter[str]()
        for template, pods, _ in side:
            total.update({name: OVERSIZE * pods * amount for name, amount in {**template.requests, "pods": 1}.items()})
        allocatable |= total
    return dict(allocatable)
