"""The fields of custom resources from which operators size their PVCs."""

from collections.abc import Mapping
from typing import NamedTuple

from gxsim.model.k8s.cluster import Claim


class SizeField(NamedTuple):
    """The ``field`` that sizes a PVC, in the ``resource`` of an operator, such as "CloudNativePG Cluster data/main"."""

    resource: str
    field: str


class _SizeRule(NamedTuple):
    """PVCs with the ``labels`` belong to the resource of this ``kind`` that their ``name_label`` names."""

    kind: str
    name_label: str
    labels: Mapping[str, str]
    field: str


_RULES = (
    # cloudnative-pg/cloudnative-pg: docs/src/storage.md ("Volume for WAL", "Volume expansion"), and PvcRoleLabelName
    _SizeRule("CloudNativePG Cluster", "cnpg.io/cluster", {"cnpg.io/pvcRole": "PG_DATA"}, "spec.storage.size"),
    _SizeRule("CloudNativePG Cluster", "cnpg.io/cluster", {"cnpg.io/pvcRole": "PG_WAL"}, "spec.walStorage.size"),
    # zalando/postgres-operator: "Increase volume size" in the user guide
    _SizeRule("postgresql resource", "cluster-name", {"application": "spilo"}, "spec.volume.size"),
    # strimzi/strimzi-kafka-operator: documentation/modules/configuring/proc-resizing-persistent-volumes.adoc, and the
    # KafkaNodePoolSpec reference. With JBOD, each entry of the storage has its own size.
    _SizeRule("KafkaNodePool", "strimzi.io/pool-name", {}, "the size under spec.storage"),
    _SizeRule(
        "Kafka", "strimzi.io/cluster", {"strimzi.io/component-type": "kafka"}, "the size under spec.kafka.storage"
    ),
    _SizeRule("Kafka", "strimzi.io/cluster", {"strimzi.io/component-type": "zookeeper"}, "spec.zookeeper.storage.size"),
)


def find_size_field(claim: Claim) -> SizeField | None:
    """Return where an operator takes the size of *claim* from, or None if it belongs to no known operator."""
    labels = (claim.manifest.get("metadata") or {}).get("labels") or {}
    for rule in _RULES:
        if rule.name_label in labels and rule.labels.items() <= labels.items():
            return SizeField(f"{rule.kind} {claim.namespace}/{labels[rule.name_label]}", rule.field)
    return None
