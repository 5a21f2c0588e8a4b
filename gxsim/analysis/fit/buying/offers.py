"""Define the node offers that a plan can choose from, and build clusters with any number of their nodes."""

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Hashable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import count as counting
from pathlib import Path
from typing import NamedTuple

from gxsim.errors import Argument, ScenarioError
from gxsim.kube.state import ClusterState
from gxsim.kube.state.volume_nodes import disk_nodes
from gxsim.loader.apply.missing_pvcs import with_missing_storage
from gxsim.loader.apply.storage_classes import NO_CLASS
from gxsim.loader.case import Case
from gxsim.loader.control_plane.nodes import has_control_plane_label, remove_nodes_from_model
from gxsim.loader.files.size_limits import MAX_NODES
from gxsim.loader.node_pools.membership import (
    TOPOLOGY_KEY,
    find_selected_keys,
    is_tainted_control_plane,
    name_pools,
    round_shape,
)
from gxsim.loader.node_pools.node_sets import find_copied_node, find_nodes, find_one_node, resolve_shape, split_node_set
from gxsim.loader.nodes.cloned_nodes import new_node_like
from gxsim.loader.nodes.csi_nodes import labels_of_zone
from gxsim.loader.nodes.machine_types import machine_type_of
from gxsim.loader.nodes.node_shape import TYPE, build_nodes, split_shape
from gxsim.loader.nodes.prices import assume_common_currency
from gxsim.loader.nodes.typed_nodes import ExistingNode, notes_on_types
from gxsim.loader.snapshot.missing_nodes import unbind
from gxsim.model.base.notes import ASSUMED, LEFT_OUT, NoGap, Note
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.node import (
    HOSTNAME,
    ZONE_LABELS,
    Node,
    is_in_zone_outage,
    is_per_node_label,
    labels_for_clone,
    zone_of,
)
from gxsim.model.k8s.pod import Pod
from gxsim.model.k8s.volume_drivers import ZONE
from gxsim.model.spec.model import Network
from gxsim.util.units import counted, human_cpu, listed
lazy from gxsim.loader.files.csv_tables import read_table

DEFAULT_ZONES = ("a", "b", "c")  # assumed if zones matter and the input names none
MAX_EXISTING_SHAPES = 5  # offered from the cluster's workers if the user gives no shape
# Maps each column of a shapes file, which are those of gxsim's machine type table, to a field of a node shape.
COLUMNS = {
    "type": "name={}",
    "allocatable_cpu_milli": "cpu={}m",
    "allocatable_memory_mib": "memory={}Mi",
    "max_pods": "pods={}",
    "attach_limit": "volumes={}",
    "price_per_hour": "price={}",
    "arch": "label:kubernetes.io/arch={}",
    "gpus": "gpu={}",
    "zone": "zone={}",
    "max_nodes": "max={}",
}
REQUIRED_COLUMNS = (*COLUMNS,)[:3]
_TEXT_COLUMNS = ("type", "arch", "zone", "currency", "price_date")


class Offer(NamedTuple):
    """Up to ``max_nodes`` nodes like ``node``. ``label`` is its display name, and ``shape`` its ``--node-shape`` value.

    ``like`` names the existing node that they are cloned from, if any.
    """

    label: str
    shape: str
    node: Node
    max_nodes: int
    like: str = ""

    @property
    def zone(self) -> str:
        return zone_of(self.node)


class ExistingShape(NamedTuple):
    """A ``node`` of a ``pool`` that stands for all nodes of its ``kind`` in its zone."""

    pool: str
    kind: Hashable
    node: Node


def load_shapes(file: str | Path, named: Sequence[str]) -> tuple[list[str], list[Note]]:
    """Resolve the *named* shapes against a CSV *file* of machine types, or return all its rows if none is named.

    Also return notes on prices and skipped rows. Fields after a type name override those in the file. Raises
    ScenarioError for an invalid file.
    """
    rows, shapes, used = _read_shape_rows(file), list[str](), list[dict[str, str]]()
    unknown = [] if named else [row for row in rows if not (row[REQUIRED_COLUMNS[1]] or row[REQUIRED_COLUMNS[2]])]
    for text in named:
        name, _, rest = text.partition(",")
        fields = dict(split_shape(rest)) if rest else {}
        matches = [row for row in rows if row["type"].lower() == name.strip().lower().removeprefix(f"{TYPE}=")]
        matches = [row for row in matches if row["zone"] in ("", fields.get("zone", row["zone"]))] or matches[:1]
        shapes += [_row_to_shape(row, fields) for row in matches] or [text]
        used += matches
    if not named:
        used = [row for row in rows if row not in unknown]
        shapes = [_row_to_shape(row, {}) for row in used]
    if not shapes:
        raise ScenarioError(str(file), f"has no row with {listed(REQUIRED_COLUMNS)}")
    notes = list[Note]()
    if unknown:
        reason = f"{file} gives no allocatable resources for {listed([row['type'] for row in unknown], 3)}"
        subject = counted(len(unknown), "shape")
        notes.append(Note(category=LEFT_OUT, subject=subject, reason=reason, first=True, no_gap=NoGap.PESSIMISTIC))
    if dates := sorted({row["price_date"] for row in used if row["price_per_hour"]} - {""}):
        notes.append(Note(category=ASSUMED, subject="prices", reason=f"those of {listed(dates)} in {file}", first=True))
    return shapes, notes


def _read_shape_rows(file: str | Path) -> list[dict[str, str]]:
    """Read the non-empty rows of a shapes *file*. Each row has its file and line under ``where``."""
    numeric = [name for name in COLUMNS if name not in _TEXT_COLUMNS]
    table = read_table(Path(file), numeric)
    table.reject_total_row("type")
    columns = {name: table.texts(name, optional=name not in REQUIRED_COLUMNS) for name in _TEXT_COLUMNS}
    columns |= {name: table.amounts(name, optional=name not in REQUIRED_COLUMNS) for name in numeric}
    rows = []
    for index, (line, _) in enumerate(table.rows):
        # a comma separates a shape's fields
        row = {name: cells[index].replace(",", ".") for name, cells in columns.items()}
        if any(row.values()):
            rows.append(row | {"where": f"{file}:{line}"})
    return rows


def _row_to_shape(row: Mapping[str, str], overrides: Mapping[str, str]) -> str:
    """Convert a *row* of a shapes file into a node shape, with *overrides* applied.

    Raises ScenarioError if it is invalid.
    """
    if empty := [name for name in REQUIRED_COLUMNS if not row[name]]:
        raise ScenarioError(row["where"], f"{empty[0]} is empty")
    cells = {**row, "price_per_hour": row["price_per_hour"] and row["price_per_hour"] + row["currency"]}
    fields = dict(split_shape(",".join(form.format(cells[name]) for name, form in COLUMNS.items() if cells[name])))
    try:
        [*_parse_offers(_format_shape(fields), (), ())]
    except ScenarioError as error:
        raise ScenarioError(row["where"], *error.args[1:]) from None
    return _format_shape(fields | dict(overrides))


def _format_shape(fields: Mapping[str, str]) -> str:
    return ",".join(f"{name}={value}" if value else name for name, value in fields.items())


def build_offers(
    shapes: Sequence[str], case: Case, *, needs_zones: bool = False, keeps_nodes: bool = True, joins_pool: bool = False
) -> tuple[list[Offer], list[Note]]:
    """Build an offer for each of *shapes* in its zone, or in every zone of *case* that is up, and notes.

    Without shapes, the most common workers are offered, if there are any. If *needs_zones* and no zone is named, three
    are assumed, unless the plan keeps existing nodes (*keeps_nodes*). *joins_pool* means that the caller adds the
    labels and taints of a pool. Raises ScenarioError for an invalid shape.
    """
    cluster, present = case.cluster, case.cluster.nodes
    zones = sorted({zone_of(node) for node in present if not is_in_zone_outage(node)} - {""})
    zones = zones or sorted({fields["zone"] for fields in map(dict, map(split_shape, shapes)) if "zone" in fields})
    are_assumed = needs_zones and not (zones or (present and keeps_nodes))
    zones = [*DEFAULT_ZONES] if are_assumed else zones
    offers = list[Offer]()
    for shape in shapes or _list_existing_shapes(cluster):
        for plain_shape in _list_shapes_by_zone(shape, case):
            offers += _parse_offers(plain_shape, present, zones)
    offers = [*{offer.shape: offer for offer in offers}.values()]
    if offers and not any(offer.max_nodes for offer in offers):
        raise ScenarioError("size", "every shape has max=0, so no node can be added")
    assumed = Note(category=ASSUMED, subject="zones", reason="a, b and c; set zone= in a shape", first=True)
    priced, notes = assume_common_currency([offer.node for offer in offers])
    offers = [offer._replace(node=node) for offer, node in zip(offers, priced, strict=True)]
    if are_assumed and any(offer.zone for offer in offers):
        notes.append(assumed)
    offers = _disambiguate_labels(offers, _selected_labels(cluster))
    keys = _topology_keys(cluster)
    offers = [_with_topology(offer, present, keys) for offer in _assign_node_names(offers)]
    notes += notes_on_types((offer.node for offer in offers), joins_pool=joins_pool)
    if case.model.network:
        offers, on_regions = _assume_regions(offers, cluster, case.model.network)
        notes += on_regions
    return offers, notes


def _list_shapes_by_zone(shape: str, case: Case) -> list[str]:
    """Turn a *shape* such as ``pool/web,max=2`` into a copy of a node in each zone. Any other shape stays."""
    text, fields = split_node_set(shape)
    if not text:
        return [shape]
    node_set = find_nodes(case.cluster, text, Argument("shape", shape), domains=case.model.failure_domains)
    originals = find_originals(node_set.nodes, case.cluster).values()
    return [_format_shape({"like": node.name, **fields}) for node in originals]


def _assume_regions(offers: Sequence[Offer], cluster: Cluster, network: Network) -> tuple[list[Offer], list[Note]]:
    """Put each of *offers* that names no region of the Model's *network* where most nodes of its zone are today."""
    label, placed, assumed = network.region_label, list[Offer](), set[str]()
    for offer in offers:
        if not network.regions or label in offer.node.labels:
            placed.append(offer)
            continue
        peers = [node for node in cluster.nodes if offer.zone and zone_of(node) == offer.zone] or cluster.nodes
        counts = Counter(node.labels[label] for node in peers if label in node.labels)
        region = max(sorted(counts), key=counts.__getitem__, default=network.regions[0].name)
        if len(counts) != 1:
            assumed.add(region)
        node = replace(offer.node, labels={**offer.node.labels, label: region})
        shape = offer.shape if offer.like else f"{offer.shape},label:{label}={region}"  # A copy takes no fields.
        placed.append(offer._replace(shape=shape, node=node))
    if not assumed:
        return placed, []
    reason = f"{', '.join(sorted(assumed))}; set label:{label}= in a shape"
    return placed, [Note(category=ASSUMED, subject="region of new nodes", reason=reason, first=True)]


def _topology_keys(cluster: Cluster) -> list[str]:
    """Return the non-standard zone and region labels that the cluster's PVs or pods select or spread by."""
    return sorted(filter(TOPOLOGY_KEY.fullmatch, _find_placement_keys(cluster) - {ZONE}))


def _find_placement_keys(cluster: Cluster) -> set[str]:
    """Return all node labels that the cluster's PVs or pods select, spread by or keep apart by."""
    terms = (term for volume in cluster.volumes if volume.node_affinity for term in volume.node_affinity.terms)
    keys = {expression.key for term in terms for expression in term.expressions} | find_selected_keys(cluster)
    for template in cluster.templates:
        rules = (*template.pod_affinity.required, *template.pod_anti_affinity.required)
        keys |= {term.topology_key for term in rules}
        keys |= {rule.topology_key for rule in template.topology_spread_constraints}
    return keys


def _with_topology(offer: Offer, present: Sequence[Node], keys: Sequence[str]) -> Offer:
    """Return *offer* with the labels *keys* copied from the *present* nodes of its zone.

    In a real cluster, the cloud provider and its CSI drivers set these labels.
    """
    if offer.like or not keys:
        return offer
    peers = [replace(node, labels={**node.labels, ZONE: zone}) if (zone := zone_of(node)) else node for node in present]
    of_zone = labels_of_zone(offer.zone or None, peers, keys)
    labels = {key: value for key, value in of_zone if key not in offer.node.labels}
    shape = ",".join([offer.shape, *(f"label:{key}={value}" for key, value in labels.items())])
    return offer._replace(shape=shape, node=replace(offer.node, labels={**offer.node.labels, **labels}))


def _disambiguate_labels(offers: Sequence[Offer], selected: Sequence[str]) -> list[Offer]:
    """Make the display names of *offers* unique by appending the shape fields in which they differ.

    A shape keeps one name across zones, even if its price differs. So do clones of nodes that have the same taints and
    *selected* labels. Other clones of one type are named after their originals.
    """
    by_label = defaultdict[str, list[tuple[str, object, dict[str, str]]]](list)
    fields = [{**dict(split_shape(offer.shape)), "name": "", "zone": ""} for offer in offers]
    kinds = [
        (offer.node.taints, *map(offer.node.labels.get, selected)) if offer.like else {**offer_fields, "price": ""}
        for offer, offer_fields in zip(offers, fields, strict=True)
    ]
    for offer, kind, offer_fields in zip(offers, kinds, fields, strict=True):
        by_label[offer.label].append((offer.zone, kind, offer_fields))
    result = list[Offer]()
    for offer, kind, offer_fields in zip(offers, kinds, fields, strict=True):
        namesakes = by_label[offer.label]
        others = [other for zone, other_kind, other in namesakes if zone == offer.zone or other_kind != kind]
        differing = {
            name: value for name, value in offer_fields.items() if any(other.get(name) != value for other in others)
        }
        if any(other.keys() - {"price"} != offer_fields.keys() - {"price"} for other in others) or len(differing) > 1:
            differing.pop("price", None)  # the result shows the price separately
        if "like" in differing:
            result.append(offer._replace(label=f"like {offer.like}"))
        else:
            result.append(offer._replace(label=f"{offer.label},{_format_shape(differing)}") if differing else offer)
    return result


def _selected_labels(cluster: Cluster) -> list[str]:
    """Return the label keys by which pods select nodes, except zone and hostname."""
    return sorted(find_selected_keys(cluster) - {*ZONE_LABELS, HOSTNAME})


def _list_existing_shapes(cluster: Cluster) -> list[str]:
    """Return a ``like=NODE`` shape for the commonest shapes of the cluster, and the commonest in each pool and zone.

    A shape is offered in each zone that has it.
    """
    models = rank_existing_shapes(cluster.nodes, cluster)
    offered = set(list(dict.fromkeys(model.kind for model in models))[:MAX_EXISTING_SHAPES])
    commonest_by_site: dict[tuple[str, str], Hashable] = {}
    for model in models:
        commonest_by_site.setdefault((model.pool, zone_of(model.node)), model.kind)
    offered.update(commonest_by_site.values())
    return sorted(f"like={model.node.name}" for model in models if model.kind in offered)


def list_copies(nodes: Sequence[Node], cluster: Cluster) -> tuple[list[Offer], list[Offer]]:
    """Return the copies among *nodes* that ``build_offers`` offers by default, and then those of all other workers.

    The others have a rare shape, or lie in another domain of a label such as the rack.
    """
    default = {shape.removeprefix("like=") for shape in _list_existing_shapes(cluster)}
    keys = sorted(key for key in _find_placement_keys(cluster) - {*ZONE_LABELS} if not is_per_node_label(key))
    names = default | {shape.node.name for shape in rank_existing_shapes(nodes, cluster, keys)}
    offers = [
        Offer(f"like {node.name}", f"like={node.name}", new_node_like(node), MAX_NODES, node.name)
        for node in sorted(nodes, key=lambda node: node.name)
        if node.name in names
    ]
    return [offer for offer in offers if offer.like in default], [o for o in offers if o.like not in default]


def rank_existing_shapes(nodes: Sequence[Node], cluster: Cluster, keys: Sequence[str] = ()) -> list[ExistingShape]:
    """Return each shape of the workers among *nodes* once for each zone that has it, the commonest first.

    Workers count as different shapes if they differ in a label that pods select or that is among *keys*, or in a
    resource that pods request. The worker with the fewest extended resources stands for its shape. The larger shape
    wins a tie, and the shapes of untainted control-plane nodes come last. Tainted ones are no workers. A zone that is
    down has no shapes.
    """
    selected = [*_selected_labels(cluster), *keys]
    requested = {name for template in cluster.templates for name in template.requests}
    members = zip(name_pools(nodes, cluster), nodes, strict=True)
    available = [(pool, node) for pool, node in members if not is_in_zone_outage(node)]
    workers = [(pool, node) for pool, node in available if not is_tainted_control_plane(node, cluster)]
    workers.sort(key=lambda worker: (has_control_plane_label(worker[1].labels), len(worker[1].allocatable)))
    shapes: dict[tuple[Hashable, str], ExistingShape] = {}
    plain_workers, all_workers = Counter[Hashable](), Counter[Hashable]()
    for pool, node in workers:
        kind = (pool, *_round_allocatable(node, requested), *map(node.labels.get, selected))
        shapes.setdefault((kind, zone_of(node)), ExistingShape(pool, kind, node))
        plain_workers[kind] += not has_control_plane_label(node.labels)
        all_workers[kind] += 1

    def commonness(shape: ExistingShape) -> tuple[int, int, tuple[int, int]]:
        return plain_workers[shape.kind], all_workers[shape.kind], round_shape(shape.node)

    return sorted(shapes.values(), key=commonness, reverse=True)


def find_originals(nodes: Sequence[Node], cluster: Cluster) -> dict[str, Node]:
    """Return a node with the commonest shape of *nodes* for each zone that has one. Workers go before other nodes."""
    shapes = rank_existing_shapes(nodes, cluster)
    if not shapes:  # only control-plane nodes, or only a zone that is down
        return {zone_of(node): node for node in reversed(nodes)}
    return {zone_of(shape.node): shape.node for shape in shapes if shape.kind == shapes[0].kind}


def _round_allocatable(node: Node, requested: set[str]) -> list[tuple[str, int]]:
    """Return the CPU, pods, memory and disk of *node*, and its other *requested* resources.

    Memory and disk are in GiB, as equal machines report slightly different sizes.
    """
    amounts = {name: node.allocatable.get(name, 0) for name in ("cpu", "pods", *requested)}
    sizes = {name: round(node.allocatable.get(name, 0) / 2**30) for name in ("memory", "ephemeral-storage")}
    return sorted({**amounts, **sizes}.items())


def _parse_offers(shape: str, present: Sequence[Node], zones: Sequence[str]) -> Iterator[Offer]:
    """Yield an offer of *shape* for each of the *zones*, or a single one if it sets a zone or clones a node."""
    where, fields = Argument("shape", shape), dict(split_shape(shape))
    max_nodes = fields.pop("max", None) or fields.pop("count", None) or str(MAX_NODES)
    if not max_nodes.isdecimal():
        raise ScenarioError(where, f"expected a number of nodes such as max=10, got {max_nodes!r}")
    by_name = {node.name: node for node in present}
    is_copy = "like" in fields or bool(find_copied_node(where, by_name))
    if is_copy and len(fields.keys() - {"count"}) > 1:
        raise ScenarioError(where, "a copy of a node takes only max; for other fields give cpu and memory, or a type")
    is_single = is_copy or "zone" in fields or not zones
    for zone in [""] if is_single else zones:
        text = _format_shape(fields | {"zone": zone} if zone else fields)
        try:
            plain = resolve_shape(Argument("shape", text), [*map(ExistingNode.from_node, present)])[0]
            expanded_fields = {name: value for name, value in split_shape(plain) if name != "count"}
            if like := expanded_fields.get("like", ""):
                like = find_one_node(Cluster(), like, where, among=present).name
            node = new_node_like(by_name[like]) if like else build_nodes(plain)[0]
        except ScenarioError as error:
            raise ScenarioError(where, *error.args[1:]) from None
        label = machine_type_of(node.labels) or fields.get("name")
        label = label or (f"like {like}" if like else f"cpu={human_cpu(node.allocatable['cpu'])}")
        expanded = ",".join(f"{name}={value}" for name, value in expanded_fields.items())
        yield Offer(label, expanded, node, min(int(max_nodes), MAX_NODES), like)


def _assign_node_names(offers: Sequence[Offer]) -> list[Offer]:
    """Give the node of each offer a unique name prefix, the one that ``--node-shape`` would give it."""
    result, taken = list[Offer](), Counter[str]()
    for offer in offers:
        if offer.like:
            stem = f"{offer.like}-twin"
        else:
            stem = re.sub("[^a-z0-9]+", "-", offer.node.name.rpartition("-")[0].lower())
            if offer.zone and not stem.endswith(f"-{offer.zone}"):
                stem += f"-{offer.zone}"
        taken[stem] += 1
        if taken[stem] > 1:
            stem += str(taken[stem])
        fields = ",".join(f"{name}={value}" for name, value in split_shape(offer.shape) if name != "name")
        shape = offer.shape if offer.like else f"{fields.removeprefix(f'{TYPE}=')},name={stem}"
        result.append(offer._replace(shape=shape, node=_renamed(offer.node, stem)))
    return result


def _renamed(node: Node, name: str) -> Node:
    return replace(node, name=name, labels=labels_for_clone(node.labels, node.name, name))


def with_network_disks(case: Case, state: ClusterState) -> Case:
    """Return *case* with the zonal PVs that its PVCs were given in *state*, so that they keep their zones.

    Return *case* itself if there are none.
    """
    cluster, storage = case.cluster, state.storage
    bound = {pvc.key for pvc in cluster.claims if pvc.bound}
    provisioned = ((pvc, storage.volumes.get(pvc.volume)) for pvc in storage.claims.values() if pvc.key not in bound)
    disks = [(pvc, pv) for pvc, pv in provisioned if pv and pv.node_affinity and not disk_nodes(state, pv)]
    if not disks:
        return case
    pvcs = {pvc.key: pvc for pvc in (*cluster.claims, *(pvc for pvc, _ in disks))}
    volumes = {volume.name: volume for volume in (*cluster.volumes, *(volume for _, volume in disks))}
    return replace(case, cluster=replace(cluster, claims=tuple(pvcs.values()), volumes=tuple(volumes.values())))


def find_local_volumes(cluster: Cluster, names: Collection[str]) -> set[str]:
    """Name the PVs whose data is only on the disks of the nodes *names*."""
    state, local = ClusterState(cluster), set()
    for volume in cluster.volumes:
        holders = [state.nodes[row].name for row in disk_nodes(state, volume)]
        if holders and all(name in names for name in holders):
            local.add(volume.name)
    return local


def strip_nodes(case: Case, names: Collection[str]) -> Case:
    """Return *case* without the nodes *names*, and with their pods unscheduled.

    Their local PVs are dropped, to be provisioned again.
    """
    cluster, local = case.cluster, find_local_volumes(case.cluster, names)
    pvcs = (
        replace(pvc, volume="", bound=False, selected_node="") if pvc.volume in local else pvc for pvc in cluster.claims
    )
    kept = {node.name: node for node in cluster.nodes if node.name not in names}
    pods: list[Pod | None] = []
    for pod in cluster.pods:
        if pod.node_name in kept:
            pods.append(pod)
        else:
            pods.append(unbind(pod) if pod.node_name else replace(pod, unschedulable=""))
    cluster = replace(
        cluster,
        nodes=tuple(kept.values()),
        shown_namespaces=cluster.namespaces_with_known_pods,
        pods=tuple(pod for pod in pods if pod),
        claims=tuple(pvcs),
        volumes=tuple(volume for volume in cluster.volumes if volume.name not in local),
    )
    model, _ = remove_nodes_from_model(case.model, names)
    return replace(case, cluster=cluster, model=model, placement=None)


class Offers:
    """Builds variants of a Case with additional nodes from ``offers``. The ``present`` existing nodes come first."""

    def __init__(self, case: Case, offers: Sequence[Offer]):
        self.offers, self.present = offers, len(case.cluster.nodes)
        given = {csi.name: csi for csi in case.cluster.csi_nodes}
        cloned_csi_nodes = [replace(given[offer.like], name=offer.node.name) for offer in offers if offer.like in given]
        nodes = (*case.cluster.nodes, *(offer.node for offer in offers))
        csi_nodes = (*given.values(), *cloned_csi_nodes)
        cluster, notes = with_missing_storage(replace(case.cluster, nodes=nodes, csi_nodes=csi_nodes))
        kept_notes = [note for note in case.notes if self.present or note != NO_CLASS]
        self._case = replace(case, cluster=cluster, notes=tuple(dict.fromkeys((*kept_notes, *notes))))

    def case(self, counts: Sequence[int]) -> Case:
        """Return the Case with *counts* new nodes from each offer."""
        cluster: Cluster = self._case.cluster
        nodes, csi_nodes = [*cluster.nodes[: self.present]], {csi.name: csi for csi in cluster.csi_nodes}
        taken = {node.name for node in nodes}
        for offer, node, count in zip(self.offers, cluster.nodes[self.present :], counts, strict=True):
            names = (name for number in counting(bool(offer.like)) if (name := f"{node.name}-{number:d}") not in taken)
            csi = csi_nodes.pop(node.name, None)
            for _, name in zip(range(count), names, strict=False):
                nodes.append(_renamed(node, name))
                if csi:
                    csi_nodes[name] = replace(csi, name=name)
        applied = cluster.applied_kinds | ({"Node"} if any(counts) else set())
        cluster = replace(cluster, nodes=tuple(nodes), csi_nodes=tuple(csi_nodes.values()), applied_kinds=applied)
        return replace(self._case, cluster=cluster)
