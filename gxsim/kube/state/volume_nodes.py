"""Find the nodes that can access a PV, and the nodes that store its data on a local disk."""

from collections.abc import Mapping

from gxsim.kube.state.cluster_state import ClusterState
from gxsim.model.k8s.cluster import Volume
from gxsim.model.k8s.node import HOSTNAME, is_per_node_label
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.selectors import NodeSelectorTerm

LOCAL_SOURCES = frozenset({"local", "hostPath"})  # PV sources that are a directory or disk on a node.
AREAS = ("zone", "location", "region")  # Suffixes of topology label keys, from the smallest scope to the largest.


def volume_nodes(state: ClusterState, volume: Volume) -> list[int]:
    """Return the rows of the nodes that can access *volume*, which is all nodes if it has no node affinity."""
    affinity = volume.node_affinity
    return list(range(len(state.nodes)) if affinity is None else state.node_lookup.selected(affinity))


def disk_nodes(state: ClusterState, volume: Volume) -> list[int]:
    """Return the rows of the nodes that store *volume* on a local disk, or an empty list for a network disk.

    A network disk is not local even if its zone has only one node. A local volume names its host, using a label that
    depends on the driver: kubernetes.io/hostname (local-path), topology.topolvm.io/node or openebs.io/nodename.
    """
    if volume.node_affinity is None:
        return []
    if LOCAL_SOURCES & volume.spec.keys():
        return volume_nodes(state, volume)
    return list(state.node_lookup.selected(volume.node_affinity, _selects_by_hostname))


def find_absent_host(state: ClusterState, volume: Volume) -> str:
    """Return the name of the node whose disk has *volume* if that node is not in the cluster, and otherwise ""."""
    if volume.node_affinity is None or volume_nodes(state, volume):
        return ""
    expressions = (expression for term in volume.node_affinity.terms for expression in term.expressions)
    for expression in expressions:
        if expression.operator == "In" and expression.values and is_per_node_label(expression.key):
            return min(expression.values)
    return ""


def may_be_on_other_disks(volume_bytes: float, disk_bytes: float) -> bool:
    """Return True if local volumes of *volume_bytes* are too large for the ephemeral storage of their node."""
    return volume_bytes > disk_bytes


def pinning_volumes(state: ClusterState, pod: int, *, with_new: bool = False) -> list[Volume]:
    """Return the pod's PVs from the input that have a node affinity, excluding ephemeral volumes.

    *with_new* includes the PVs that the simulation has provisioned.
    """
    return find_pinning_volumes(state, state.templates[state.pod_template[pod]], with_new=with_new)


def find_pinning_volumes(state: ClusterState, template: PodTemplate, *, with_new: bool = False) -> list[Volume]:
    """Return the ``pinning_volumes`` of a pod of *template*."""
    claims = map(state.storage.claims.get, template.persistent_claim_keys)
    volumes = (state.storage.volumes.get(claim.volume) for claim in claims if claim)
    return [volume for volume in volumes if volume and volume.node_affinity and (with_new or not volume.is_new)]


def describe_volume_topology(volume: Volume) -> str:
    """Describe the location of a network disk, such as ``zone eu-west-1b``.

    It is empty if the node affinity does not show it.
    """
    terms = volume.node_affinity.terms if volume.node_affinity else ()
    values: dict[str, dict[str, None]] = {}
    for expression in (expression for term in terms for expression in term.expressions):
        if expression.operator == "In" and any(expression.values):
            values.setdefault(_label_suffix(expression.key), {}).update(dict.fromkeys(expression.values))
    smallest = next((word for word in (*AREAS, *values) if word in values), "")
    return f"{smallest} {' or '.join(values[smallest])}" if smallest else ""


def _selects_by_hostname(term: NodeSelectorTerm, name: str, labels: Mapping[str, str]) -> bool:
    """Return True if *term* selects this node by its host name rather than by its zone or region."""
    hosts = (name, labels.get(HOSTNAME, name))
    keys = [expression.key for expression in term.expressions if _label_suffix(expression.key) not in AREAS]
    return term.matches(name, labels) and (bool(term.fields) or any(labels.get(key) in hosts for key in keys))


def _label_suffix(key: str) -> str:
    """Return the label *key* without its prefix, such as ``zone`` for ``topology.kubernetes.io/zone``."""
    return key.rpartition("/")[2]
