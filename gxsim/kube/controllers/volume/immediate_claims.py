"""Bind or provision PVCs that name their PV or have the Immediate volume binding mode.

PVCs that are unbound in a snapshot stay unbound, because something that the input does not show is blocking them.
"""

from gxsim.kube.scheduler.volumes import (
    NO_PROVISIONER,
    bind_claim,
    can_bind,
    new_volume,
    selector_from_labels,
    topology_keys,
)
from gxsim.kube.state import ClusterState
from gxsim.model.k8s.cluster import Claim, StorageClass, Volume
from gxsim.model.k8s.node import HOSTNAME
from gxsim.model.k8s.selectors import NodeSelector
from gxsim.model.k8s.volume_drivers import why_not_provisioned

FNV_OFFSET, FNV_PRIME = 2166136261, 16777619  # 32-bit FNV-1, as in Go's hash/fnv New32.


def immediate_claims(state: ClusterState) -> list[Claim]:
    """Return the new, unbound PVCs that do not wait for a first consumer.

    One that names its PV never waits (syncUnboundClaim in kubernetes pkg/controller/volume/persistentvolume).
    """
    delayed = {c.name for c in state.cluster.storage_classes if c.binding_mode == "WaitForFirstConsumer"}
    unbound = (c for c in state.storage.claims.values() if not (c.bound or c.uid or c.lost or c.deleting))
    return [claim for claim in unbound if claim.volume or claim.storage_class not in delayed]


def bind_immediately(state: ClusterState) -> None:
    """Bind each new Immediate PVC to a matching or newly provisioned PV, if there is one."""
    for claim in immediate_claims(state):
        volume = find_matching_volume(state, claim) or build_immediate_volume(state, claim)
        if volume is not None:
            bind_claim(state, claim, volume)


def find_matching_volume(state: ClusterState, claim: Claim) -> Volume | None:
    """Find an existing PV for *claim*: the one it names, else one reserved for it, else the smallest that fits."""
    volumes = (*state.storage.volumes_for_claim(claim.key), *state.storage.unclaimed.values())
    fitting = [volume for volume in volumes if can_bind(volume, claim)]
    if claim.volume:
        fitting = [volume for volume in fitting if volume.name == claim.volume]
    free = (volume for volume in fitting if volume.claim or volume.phase == "Available")
    return min(free, key=lambda volume: (not volume.claim, volume.size_bytes, volume.name), default=None)


def build_immediate_volume(state: ClusterState, claim: Claim) -> Volume | None:
    """Build a new PV for an Immediate *claim*, or return None if its StorageClass cannot provision one."""
    storage_class = next((c for c in state.cluster.storage_classes if c.name == claim.storage_class), None)
    if (
        storage_class is None
        or claim.volume
        or why_not_provisioned(claim, storage_class, state.cluster)
        or storage_class.provisioner in NO_PROVISIONER
    ):
        return None
    return new_volume(state.cluster, claim, storage_class, _affinity(state, claim, storage_class))


def _affinity(state: ClusterState, claim: Claim, storage_class: StorageClass) -> NodeSelector | None:
    """Return the node affinity of a new PV: one zone if its provisioner is zonal, otherwise None."""
    allowed, topologies = storage_class.allowed_topologies, set[tuple[tuple[str, str], ...]]()
    keys_by_node = topology_keys(state, claim, storage_class.provisioner, state.nodes)
    for node, keys in zip(state.nodes, keys_by_node, strict=True):
        labels = tuple((key, node.labels[key]) for key in sorted({*(keys or ())} - {HOSTNAME}) if key in node.labels)
        if labels and (allowed is None or allowed.matches(node.name, node.labels)):
            topologies.add(labels)
    return (
        selector_from_labels(dict(sorted(topologies)[_zone_hash(claim.name) % len(topologies)])) if topologies else None
    )


def _zone_hash(name: str) -> int:
    """Hash a PVC name to choose its zone. The PVCs of one StatefulSet get consecutive values, which spreads them.

    Source: getPVCNameHashAndIndexOffset and sortAndShift in external-provisioner pkg/controller/topology.go.
    """
    prefix, _, number = name.rpartition("-")
    if not (prefix and number.isdecimal()):
        prefix, number = name, "0"
    else:
        prefix = prefix.rpartition("-")[2]
    hashed = FNV_OFFSET
    for byte in prefix.encode():
        hashed = (hashed * FNV_PRIME) % 2**32 ^ byte
    return (hashed + int(number)) % 2**32
