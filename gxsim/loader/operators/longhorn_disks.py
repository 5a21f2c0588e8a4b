"""Read Longhorn's disks, the replicas on them, and the settings that limit their use.

Source: k8s/pkg/apis/longhorn/v1beta2 and types/setting.go in longhorn/longhorn-manager 5ddaa36.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.precedence import in_apply_order
from gxsim.loader.operators.documents import resource_name
from gxsim.model.k8s.replica_storage import (
    BLOCK_DISK,
    BLOCK_ENGINE,
    SWITCHES,
    VOLUME_SETTINGS,
    ReplicaRules,
    ReplicaStorage,
    StorageDisk,
)
from gxsim.util.nested_fields import count_at, list_at, mapping_at, text_at
lazy from gxsim.loader.files.yaml_values import parse_embedded_yaml

DRIVER = "driver.longhorn.io"
NODE, REPLICA, SETTING = "Node.longhorn.io", "Replica.longhorn.io", "Setting.longhorn.io"
VOLUME = "Volume.longhorn.io"
OVER_PROVISIONING, MINIMAL_AVAILABLE = "storage-over-provisioning-percentage", "storage-minimal-available-percentage"
SHARES_NODES, SHARES_ZONES = "replica-soft-anti-affinity", "replica-zone-soft-anti-affinity"
SHARES_DISKS = "replica-disk-soft-anti-affinity"
USES_TAGGED_NODES, USES_TAGGED_DISKS = "allow-empty-node-selector-volume", "allow-empty-disk-selector-volume"
CREATES_DEGRADED, DEFAULT_REPLICAS = "allow-volume-creation-with-degraded-availability", "default-replica-count"
REPLICA_COUNT = "numberOfReplicas"  # in a Volume, and in the parameters of a StorageClass
DEFAULT_SETTINGS = {
    CREATES_DEGRADED: "true",
    DEFAULT_REPLICAS: "3",
    OVER_PROVISIONING: "100",
    MINIMAL_AVAILABLE: "25",
    SHARES_NODES: "false",
    SHARES_ZONES: "true",
    SHARES_DISKS: "true",
    USES_TAGGED_NODES: "true",
    USES_TAGGED_DISKS: "true",
}
KEYWORDS = (*SWITCHES, BLOCK_ENGINE, BLOCK_DISK)  # the values that anonymising has to keep
_DISK_SPEC = ("allowScheduling", "evictionRequested", "storageReserved", "tags", "diskType")
_DISK_STATUS = ("diskUUID", "storageMaximum", "storageAvailable", "storageScheduled")
READ_FIELDS = {  # A * stands for the name of any disk.
    NODE: [
        *("spec.allowScheduling", "spec.evictionRequested", "spec.tags", "status.zone"),
        *(f"spec.disks.*.{field}" for field in _DISK_SPEC),
        *(f"status.diskStatus.*.{field}" for field in _DISK_STATUS),
    ],
    REPLICA: ["spec.volumeName", "spec.nodeID", "spec.diskID", "spec.failedAt"],
    SETTING: ["value"],
    VOLUME: [f"spec.{field}" for field in (REPLICA_COUNT, *VOLUME_SETTINGS)],
}
# Source: chart/templates/default-setting.yaml in longhorn/longhorn.
DEFAULTS, DEFAULTS_KEY = "longhorn-default-setting", "default-setting.yaml"


def read_longhorn_storage(documents: Iterable[Document]) -> ReplicaStorage:
    """Read what *documents* show of Longhorn's storage. It has no disks if they lack Longhorn's Nodes."""
    objects: dict[str, dict[str, Any]] = {resource: {} for resource in READ_FIELDS}
    for document in documents:
        if document.kind in (NODE, "Replica", "Setting", "Volume") and resource_name(document.value) in objects:
            objects[resource_name(document.value)][object_name(document.value)] = document.value
    settings = {name: text_at(objects[SETTING].get(name), "value") or value for name, value in DEFAULT_SETTINGS.items()}
    is_on = {name: value.lower() == "true" for name, value in settings.items()}
    nodes = [node for _, node in sorted(objects[NODE].items())]
    has_tags = any(map(_records_tags, nodes))
    disks = tuple(disk for node in nodes for disk in _read_disks(node, has_tags=has_tags))
    replica_nodes: dict[str, set[str]] = {}
    for replica in objects[REPLICA].values():
        replica_nodes.setdefault(text_at(replica, "spec", "volumeName"), set()).add(text_at(replica, "spec", "nodeID"))
    return ReplicaStorage(
        disks=disks,
        replicas=_locate_replicas(objects[REPLICA].values(), disks),
        replica_nodes=replica_nodes,
        over_provisioning=_read_percentage(settings, OVER_PROVISIONING),
        min_available=min(_read_percentage(settings, MINIMAL_AVAILABLE), 0.99),
        default_rules=ReplicaRules(
            uses_tagged_nodes=is_on[USES_TAGGED_NODES],
            uses_tagged_disks=is_on[USES_TAGGED_DISKS],
            shares_nodes=is_on[SHARES_NODES],
            shares_zones=is_on[SHARES_ZONES],
            shares_disks=is_on[SHARES_DISKS],
        ),
        default_replicas=_read_replica_count(settings[DEFAULT_REPLICAS]),
        creates_degraded=is_on[CREATES_DEGRADED],
        volume_settings={name: _read_volume_settings(volume) for name, volume in objects[VOLUME].items()},
    )


def is_volume(document: Document) -> bool:
    """Return True for a Volume of Longhorn. Other operators have a kind of that name too."""
    return document.kind == "Volume" and resource_name(document.value) == VOLUME


def _read_volume_settings(volume: Mapping[str, Any]) -> dict[str, str]:
    """Return the settings of *volume* as a StorageClass writes them, with commas between tags."""
    settings = {}
    for name, value in mapping_at(volume, "spec").items():
        if name in VOLUME_SETTINGS:
            settings[name] = ",".join(map(str, value)) if isinstance(value, list) else str(value or "")
    return settings


def _records_tags(node: Mapping[str, Any]) -> bool:
    """Return True if *node* has a field for tags. Snapshots of older releases have none, even if tags are used."""
    specs = (mapping_at(node, "spec"), *mapping_at(node, "spec", "disks").values())
    return any("tags" in mapping_at(spec) for spec in specs)


def _read_replica_count(value: str) -> int:
    """Read a number, or that of the default data engine in a value such as ``{"v1":"2","v2":"3"}``."""
    match = re.search(r'(?:^|"v1": ?"?)([1-9]\d?)\b', value)
    return int(match[1] if match else DEFAULT_SETTINGS[DEFAULT_REPLICAS])


def _read_percentage(settings: Mapping[str, str], name: str) -> float:
    return int(settings[name] if settings[name].isdecimal() else DEFAULT_SETTINGS[name]) / 100


def _read_disks(node: Mapping[str, Any], *, has_tags: bool) -> Iterator[StorageDisk]:
    """Yield the disks of Longhorn's *node* that have reported their size."""
    for name, status in sorted(mapping_at(node, "status", "diskStatus").items()):
        spec = mapping_at(node, "spec", "disks", name)
        if size_bytes := count_at(status, "storageMaximum"):
            yield StorageDisk(
                node=object_name(node),
                name=name,
                uuid=text_at(status, "diskUUID"),
                zone=text_at(node, "status", "zone"),
                size_bytes=size_bytes,
                available_bytes=count_at(status, "storageAvailable"),
                scheduled_bytes=count_at(status, "storageScheduled"),
                reserved_bytes=count_at(spec, "storageReserved"),
                takes_replicas=_allows_scheduling(spec) and _allows_scheduling(mapping_at(node, "spec")),
                is_block=spec["diskType"] == BLOCK_DISK if "diskType" in spec else None,
                tags=frozenset(map(str, list_at(spec, "tags"))) if has_tags else None,
                node_tags=frozenset(map(str, list_at(node, "spec", "tags"))) if has_tags else None,
            )


def _allows_scheduling(spec: Mapping[str, Any]) -> bool:
    return bool(spec.get("allowScheduling")) and not spec.get("evictionRequested")


def _locate_replicas(replicas: Iterable[Any], disks: tuple[StorageDisk, ...]) -> dict[str, tuple[int, ...]]:
    """Find the disk of each replica that has not failed by its ID, or as the only one of its node."""
    located, unlocated = dict[str, tuple[int, ...]](), set[str]()
    for replica in replicas:
        volume, node, uuid = (text_at(replica, "spec", field) for field in ("volumeName", "nodeID", "diskID"))
        if not node or text_at(replica, "spec", "failedAt"):
            continue
        on_node = [position for position, disk in enumerate(disks) if disk.node == node]
        matches = [position for position in on_node if uuid and disks[position].uuid == uuid] or on_node
        if len(matches) == 1:
            located[volume] = (*located.get(volume, ()), *matches)
        else:
            unlocated.add(volume)
    return {volume: positions for volume, positions in located.items() if volume not in unlocated}


def build_default_settings(documents: Sequence[Document]) -> Iterator[Document]:
    """Yield the Settings that Longhorn creates from the manifest of its ConfigMap, which ``defaultSettings`` fills."""
    for config_map in find_manifests(documents, "ConfigMap", DEFAULTS)[-1:]:
        settings = parse_embedded_yaml(text_at(config_map.value, "data", DEFAULTS_KEY))
        for name, value in mapping_at(settings).items():
            metadata = {"name": name, "namespace": object_namespace(config_map.value)}
            setting = {"apiVersion": "longhorn.io/v1beta2", "kind": "Setting", "metadata": metadata, "value": value}
            yield Document(setting, config_map.file, None, config_map.line)


def find_manifests(documents: Sequence[Document], kind: str, name: str) -> Sequence[Document]:
    """Return the manifests of the object with this *kind* and *name*. The last one is in effect."""
    of_kind = (document for document in documents if document.kind == kind and not document.is_live)
    return in_apply_order([document for document in of_kind if text_at(document.value, "metadata", "name") == name])
