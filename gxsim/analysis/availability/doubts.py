"""Reasons why a cluster may be down for longer than the availability analysis counts."""

from enum import Enum, auto
from typing import NamedTuple


class DoubtCode(Enum):
    """Identifies a source of downtime that is not counted."""

    MANUAL_RECOVERY = auto()
    LOST_CONSENSUS_LOG = auto()
    STARTUP_CYCLE = auto()
    BASELINE_OUTAGES = auto()
    FAILING_PROBES = auto()
    LOCAL_TRAFFIC_POLICY = auto()
    EXTERNAL_DEPENDENCY = auto()
    CLUSTER_UNREACHABLE = auto()
    FAILOVER_TIME = auto()
    UNKNOWN_REPLICATION = auto()
    PREEMPTION = auto()
    OUT_OF_MEMORY = auto()
    UNTESTED_CAPACITY = auto()
    UNKNOWN_RESTORE = auto()
    HOST_PATH = auto()
    EPHEMERAL_DATA = auto()
    VOLUME_REPLICAS = auto()
    COLOCATED_REPLICAS = auto()
    BLOCKED_INGRESS = auto()
    UNKNOWN_INGRESS_CONTROLLER = auto()
    UNKNOWN_ROUTES = auto()
    INGRESS_ANNOTATION = auto()
    EXTERNAL_IPS = auto()
    PARTIAL_PORT = auto()


class Doubt(NamedTuple):
    """Downtime that is not counted. ``text`` is a clause without a final period."""

    code: DoubtCode
    text: str
