"""The nodes that ``size`` may buy, and a cluster with any numbers of them."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import count as counting
from pathlib import Path
from typing import NamedTuple

from gxsim.analysis.headroom.shapes import new_node_like
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.state import ClusterState
from gxsim.kube.state.selection import shown_namespaces
from gxsim.kube.state.volume_nodes import disk_nodes
from gxsim.loader.apply.missing_claims import with_missing_storage
from gxsim.loader.apply.storage_classes import NO_CLASS
from gxsim.loader.case import Case
from gxsim.loader.control_plane.nodes import ROLES
from gxsim.loader.files.csv_tables import read_table
from gxsim.loader.files.size_limits import MOST_NODES
from gxsim.loader.nodes.csi_nodes import labels_of_zone
from gxsim.loader.nodes.machine_types import machine_type_of
from gxsim.loader.nodes.node_shape import TYPE, nodes_of_shape, written_fields
from gxsim.loader.nodes.prices import in_one_currency
from gxsim.loader.nodes.typed_nodes import Present, notes_on_types, without_types
from gxsim.loader.snapshot.missing_nodes import unbind
from gxsim.model.base.notes import ASSUMED, LEFT_OUT, Note
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.node import HOSTNAME, ZONE_LABELS, Node, labels_of_twin, zone_of
from gxsim.model.k8s.volume_drivers import ZONE
from gxsim.util.units import counted, human_cpu, listed

ZONES = ("a", "b", "c")  # where zones matter and nothing names any
MOST_OWN = 5  # shapes of the cluster's own workers that are offered where the user names none
# The columns of a file of shapes, which are those of gxsim's own table of machine types, as fields of a shape.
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
NEEDED = (*COLUMNS,)[:3]
_TEXT_COLUMNS = ("type", "arch", "zone", "currency", "price_date")
_TOPOLOGY_KEY = re.compile(r"(topology|failure-domain)\..*/(zone|region)")  # such as topology.ebs.csi.aws.com/zone


class Pool(NamedTuple):
    """Up to *most* nodes like *node*, which the user calls *label*; *shape* gives them to ``--node-shape``.

    *like* is the node of the input that they are copies of; empty for a shape.
    """

    label: str
    shape: str
    node: Node
    most: int
    like: str = ""

    @property
    def zone(self) -> str:
        return zone_of(self.node)


def shapes_with(file: str | Path, named: Sequence[str]) -> tuple[list[str], list[Note]]:
    """The *named* shapes, whose types may be rows of a CSV *file*, else all its rows; and what to know of them.

    Fields behind the name of a type go before those of its rows. Raises ScenarioError.
    """
    rows, shapes, used = _rows_in(file), list[str](), list[dict[str, str]]()
    unknown = [] if named else [row for row in rows if not (row[NEEDED[1]] or row[NEEDED[2]])]
    for text in named:
        name, _, rest = text.partition(",")
        fields = dict(written_fields(rest)) if rest else {}
        own = [row for row in rows if row["type"].lower() == name.strip().lower().removeprefix(f"{TYPE}=")]
        own = [row for row in own if row["zone"] in ("", fields.get("zone", row["zone"]))] or own[:1]
        shapes += [_shape_of(row, fields) for row in own] or [text]
        used += own
    if not named:
        used = [row for row in rows if row not in unknown]
        shapes = [_shape_of(row, {}) for row in used]
    if not shapes:
        raise ScenarioError(str(file), f"has no row with {listed(NEEDED)}")
    notes = list[Note]()
    if unknown:
        reason = f"{file} gives no allocatable resources for {listed([row['type'] for row in unknown], 3)}"
        notes.append(Note(category=LEFT_OUT, subject=counted(len(unknown), "shape"), reason=reason, first=True))
    if dates := sorted({row["price_date"] for row in used if row["price_per_hour"]} - {""}):
        notes.append(Note(category=ASSUMED, subject="prices", reason=f"those of {listed(dates)} in {file}", first=True))
    return shapes, notes


def _rows_in(file: str | Path) -> list[dict[str, str]]:
    """The cells of each row of *file*, with its place under ``where``."""
    numeric = [name for name in COLUMNS if name not in _TEXT_COLUMNS]
    table = read_table(Path(file), numeric)
    table.reject_total_row("type")
    columns = {name: table.texts(name, optional=name not in NEEDED) for name in _TEXT_COLUMNS}
    columns |= {name: table.amounts(name, optional=name not in NEEDED) for name in numeric}
    rows = []
    for index, (line, _) in enumerate(table.rows):
        row = {name: cells[index].replace(",", ".") for name, cells in columns.items()}  # a comma ends a shape's field
        if any(row.values()):
            rows.append(row | {"where": f"{file}:{line}"})
    return rows


def _shape_of(row: Mapping[str, str], given: Mapping[str, str]) -> str:
    """The shape of a *row*, with the fields that are *given* in place of its own. Raises ScenarioError."""
    if empty := [name for name in NEEDED if not row[name]]:
        raise ScenarioError(row["where"], f"{empty[0]} is empty")
    cells = {**row, "price_per_hour": row["price_per_hour"] and row["price_per_hour"] + row["currency"]}
    fields = dict(written_fields(",".join(form.format(cells[name]) for name, form in COLUMNS.items() if cells[name])))
    try:
        [*_pools(_written(fields), (), ())]
    except ScenarioError as error:
        raise ScenarioError(row["where"], *error.args[1:]) from None
    return _written(fields | dict(given))


def _written(fields: Mapping[str, str]) -> str:
    return ",".join(f"{name}={value}" if value else name for name, value in fields.items())


def pools_of(
    shapes: Sequence[str], cluster: Cluster, *, needs_zones: bool, keeps_nodes: bool = True
) -> tuple[list[Pool], list[Note]]:
    """A pool for each of *shapes* in its zone, else in each zone of *cluster*; and what is assumed.

    Without shapes the commonest workers are offered. Zones are assumed only where no node of the cluster is
    part of the plan, which *keeps_nodes* says. Raises ScenarioError.
    """
    present = cluster.nodes
    zones = sorted({*map(zone_of, present)} - {""})
    zones = zones or sorted({fields["zone"] for fields in map(dict, map(written_fields, shapes)) if "zone" in fields})
    are_assumed = needs_zones and not (zones or (present and keeps_nodes))
    zones = [*ZONES] if are_assumed else zones
    pools = [pool for shape in shapes or _own_shapes(cluster) for pool in _pools(shape, present, zones)]
    pools = [*{pool.shape: pool for pool in pools}.values()]
    if not any(pool.most for pool in pools):
        raise ScenarioError("size", "every shape has max=0, so no node can be added")
    assumed = Note(category=ASSUMED, subject="zones", reason="a, b and c; set zone= in a shape", first=True)
    priced, notes = in_one_currency([pool.node for pool in pools])
    pools = [pool._replace(node=node) for pool, node in zip(pools, priced, strict=True)]
    notes += [assumed] * (are_assumed and any(pool.zone for pool in pools))
    pools = _with_own_labels(pools, _selected_labels(cluster))
    keys = _topology_keys(cluster)
    pools = [_with_topology(pool, present, keys) for pool in _with_own_names(pools)]
    return pools, [*notes, *notes_on_types(pool.node for pool in pools)]


def _topology_keys(cluster: Cluster) -> list[str]:
    """The further labels for a zone or a region by which volumes or pods select nodes, or pods spread."""
    terms = (term for volume in cluster.volumes if volume.node_affinity for term in volume.node_affinity.terms)
    keys = {one.key for term in terms for one in term.expressions} | _selected_keys(cluster)
    for one in cluster.templates:
        rules = (*one.pod_affinity.required, *one.pod_anti_affinity.required)
        keys |= {rule.topology_key for rule in rules} | {rule.topology_key for rule in one.topology_spread_constraints}
    return sorted(filter(_TOPOLOGY_KEY.fullmatch, keys - {ZONE}))


def _with_topology(pool: Pool, present: Sequence[Node], keys: Sequence[str]) -> Pool:
    """*pool* with the labels *keys* of the *present* nodes of its zone: the cloud and its disk drivers set them."""
    if pool.like or not keys:
        return pool
    peers = [replace(node, labels={**node.labels, ZONE: zone}) if (zone := zone_of(node)) else node for node in present]
    labels = {
        key: value for key, value in labels_of_zone(pool.zone or None, peers, keys) if key not in pool.node.labels
    }
    shape = ",".join([pool.shape, *(f"label:{key}={value}" for key, value in labels.items())])
    return pool._replace(shape=shape, node=replace(pool.node, labels={**pool.node.labels, **labels}))


def _with_own_labels(pools: Sequence[Pool], selected: Sequence[str]) -> list[Pool]:
    """*pools*, of which those with the same label get the fields in which they differ.

    A shape keeps one label in all zones, whatever it costs there; so do copies of nodes with the same taints and the
    same of the *selected* labels.
    """
    alike = defaultdict[str, list[tuple[str, object, dict[str, str]]]](list)
    fields = [{**dict(written_fields(pool.shape)), "name": "", "zone": ""} for pool in pools]
    kinds = [
        (pool.node.taints, *map(pool.node.labels.get, selected)) if pool.like else {**own, "price": ""}
        for pool, own in zip(pools, fields, strict=True)
    ]
    for pool, kind, own in zip(pools, kinds, fields, strict=True):
        alike[pool.label].append((pool.zone, kind, own))
    result = list[Pool]()
    for pool, kind, own in zip(pools, kinds, fields, strict=True):
        others = [one for zone, other_kind, one in alike[pool.label] if zone == pool.zone or other_kind != kind]
        differing = {name: value for name, value in own.items() if any(one.get(name) != value for one in others)}
        if any(one.keys() - {"price"} != own.keys() - {"price"} for one in others) or len(differing) > 1:
            differing.pop("price", None)  # which the answer names anyway
        result.append(pool._replace(label=f"{pool.label},{_written(differing)}") if differing else pool)
    return result


def _selected_labels(cluster: Cluster) -> list[str]:
    """The keys of the labels by which pods select nodes, but for zone and host name."""
    return sorted(_selected_keys(cluster) - {*ZONE_LABELS, HOSTNAME})


def _selected_keys(cluster: Cluster) -> set[str]:
    templates = cluster.templates
    terms = (term for one in templates if one.node_affinity for term in one.node_affinity.terms)
    return {key for one in templates for key in one.node_selector} | {one.key for t in terms for one in t.expressions}


def _own_shapes(cluster: Cluster) -> list[str]:
    """A worker of each of the commonest shapes, in each zone that has it; labels that pods select tell shapes apart."""
    selected = _selected_labels(cluster)
    workers = [node for node in cluster.nodes if node.labels.keys().isdisjoint(ROLES) or not node.taints]
    workers = workers or [*cluster.nodes]
    workers.sort(key=lambda node: not node.labels.keys().isdisjoint(ROLES))
    shapes = [
        (*sorted(node.allocatable.items()), new_node_like(node).taints, *map(node.labels.get, selected))
        for node in workers
    ]
    common = {shape for shape, _ in Counter(shapes).most_common(MOST_OWN)}
    firsts = {(shape, zone_of(node)): node for shape, node in [*zip(shapes, workers, strict=True)][::-1]}
    return sorted(f"like={node.name}" for (shape, _), node in firsts.items() if shape in common)


def _pools(shape: str, present: Sequence[Node], zones: Sequence[str]) -> Iterator[Pool]:
    where, fields = Argument("shape", shape), dict(written_fields(shape))
    most = fields.pop("max", None) or fields.pop("count", None) or str(MOST_NODES)
    if not most.isdecimal():
        raise ScenarioError(where, f"expected a number of nodes such as max=10, got {most!r}")
    by_name = {node.name: node for node in present}
    is_copy = "like" in fields or fields.get(TYPE) in by_name
    if is_copy and len(fields.keys() - {"count"}) > 1:
        raise ScenarioError(where, "a copy of a node takes only max; for other fields give cpu and memory, or a type")
    is_one = is_copy or "zone" in fields or not zones
    for zone in [""] if is_one else zones:
        text = _written(fields | {"zone": zone} if zone else fields)
        try:
            plain = without_types(Argument("shape", text), [*map(Present.of, present)])[0]
            own = {name: value for name, value in written_fields(plain) if name != "count"}
            if (like := own.get("like", "").removeprefix("node/")) and like not in by_name:
                raise ScenarioError(where, f"there is no node {like!r}")
            node = new_node_like(by_name[like]) if like else nodes_of_shape(plain)[0]
        except ScenarioError as error:
            raise ScenarioError(where, *error.args[1:]) from None
        label = machine_type_of(node.labels) or fields.get("name") or (f"like {like}" if like else _cpu(node))
        yield Pool(
            label, ",".join(f"{name}={value}" for name, value in own.items()), node, min(int(most), MOST_NODES), like
        )


def _cpu(node: Node) -> str:
    return f"cpu={human_cpu(node.allocatable['cpu'])}"


def _with_own_names(pools: Sequence[Pool]) -> list[Pool]:
    """*pools* whose nodes have the names that ``--node-shape`` gives them, and no two the same."""
    result, taken = list[Pool](), Counter[str]()
    for pool in pools:
        stem = (
            f"{pool.like}-twin" if pool.like else re.sub("[^a-z0-9]+", "-", pool.node.name.rpartition("-")[0].lower())
        )
        stem += f"-{pool.zone}" * bool(pool.zone and not pool.like and not stem.endswith(f"-{pool.zone}"))
        taken[stem] += 1
        stem += f"{taken[stem]}" * (taken[stem] > 1)
        fields = ",".join(f"{name}={value}" for name, value in written_fields(pool.shape) if name != "name")
        shape = pool.shape if pool.like else f"{fields.removeprefix(f'{TYPE}=')},name={stem}"
        result.append(pool._replace(shape=shape, node=_renamed(pool.node, stem)))
    return result


def _renamed(node: Node, name: str) -> Node:
    return replace(node, name=name, labels=labels_of_twin(node.labels, node.name, name))


def with_network_disks(case: Case, state: ClusterState) -> Case:
    """*case* with the network disks that its claims got in *state*: they stay in their zones. Itself without any."""
    cluster, storage = case.cluster, state.storage
    bound = {claim.key for claim in cluster.claims if claim.bound}
    new = ((claim, storage.volumes.get(claim.volume)) for claim in storage.claims.values() if claim.key not in bound)
    disks = [(claim, one) for claim, one in new if one and one.node_affinity and not disk_nodes(state, one)]
    if not disks:
        return case
    claims = {claim.key: claim for claim in (*cluster.claims, *(claim for claim, _ in disks))}
    volumes = {volume.name: volume for volume in (*cluster.volumes, *(volume for _, volume in disks))}
    return replace(case, cluster=replace(cluster, claims=tuple(claims.values()), volumes=tuple(volumes.values())))


def without_nodes(case: Case) -> Case:
    """*case* with no node, and its pods as before they had one; volumes on the disks of nodes are made anew."""
    cluster, state = case.cluster, ClusterState(case.cluster)
    local = {volume.name for volume in cluster.volumes if disk_nodes(state, volume)}
    claims = (
        replace(one, volume="", bound=False, selected_node="") if one.volume in local else one for one in cluster.claims
    )
    pods = (unbind(pod) if pod.node_name else replace(pod, unschedulable="") for pod in cluster.pods)
    cluster = replace(
        cluster,
        nodes=(),
        shown_namespaces=shown_namespaces(cluster),
        pods=tuple(pod for pod in pods if pod),
        claims=tuple(claims),
        volumes=tuple(volume for volume in cluster.volumes if volume.name not in local),
    )
    reason = "local volumes are recreated; copy their data"
    notes = [Note(category=ASSUMED, subject=counted(len(local), "volume"), reason=reason, first=True)] * bool(local)
    return replace(case, cluster=cluster, placement=None, notes=(*case.notes, *notes))


class Pools:
    """The *case* with further nodes of its *pools*; its own nodes come first."""

    def __init__(self, case: Case, pools: Sequence[Pool]):
        self.pools, self.present = pools, len(case.cluster.nodes)
        given = {csi.name: csi for csi in case.cluster.csi_nodes}
        twins = [replace(given[pool.like], name=pool.node.name) for pool in pools if pool.like in given]
        nodes = (*case.cluster.nodes, *(pool.node for pool in pools))
        cluster, notes = with_missing_storage(replace(case.cluster, nodes=nodes, csi_nodes=(*given.values(), *twins)))
        had = [note for note in case.notes if self.present or note != NO_CLASS]
        self._case = replace(case, cluster=cluster, notes=tuple(dict.fromkeys((*had, *notes))))

    def case(self, counts: Sequence[int]) -> Case:
        """The case with so many nodes of each pool."""
        cluster: Cluster = self._case.cluster
        nodes, csi_nodes = [*cluster.nodes[: self.present]], {csi.name: csi for csi in cluster.csi_nodes}
        taken = {node.name for node in nodes}
        for pool, node, count in zip(self.pools, cluster.nodes[self.present :], counts, strict=True):
            names = (name for number in counting(bool(pool.like)) if (name := f"{node.name}-{number:d}") not in taken)
            csi = csi_nodes.pop(node.name, None)
            for _, name in zip(range(count), names, strict=False):
                nodes.append(_renamed(node, name))
                csi_nodes |= {name: replace(csi, name=name)} if csi else {}
        applied = cluster.applied_kinds | ({"Node"} if any(counts) else set())
        cluster = replace(cluster, nodes=tuple(nodes), csi_nodes=tuple(csi_nodes.values()), applied_kinds=applied)
        return replace(self._case, cluster=cluster)
