"""The settings of the datastores in ``datastores``, and the ways in which each of them replicates.

A measured time is fitted to the trials in ``tests/truth/stores``. The others follow from the cited defaults.
"""

import math
from dataclasses import replace
from enum import IntEnum
from functools import partial

from gxsim.model.catalogue import store_probes
from gxsim.model.catalogue.store_rules import (
    Copies,
    ErasureCoding,
    Form,
    Handover,
    Promoter,
    Replication,
    Scope,
    Setting,
)

_seconds = partial(Setting, form=Form.DURATION)
_milliseconds = partial(Setting, form=Form.DURATION, unit=0.001)
_present = partial(Setting, form=Form.PRESENCE, default=0)
_switch = partial(Setting, form=Form.SWITCH)
_word = partial(Setting, form=Form.WORD)
_measured = partial(Replication, source="tests/truth/stores", is_measured=True)

ASSUMED_HANDOVER = (Handover(5.0),)  # for an unmeasured leader that steps down on SIGTERM

# ---- Shared by several stores ----

FAILOVER = _seconds(name="failover", default=30)  # It can only be declared; the default is an example.
ZONE_AWARE = _present(name="zoneAware", advised=1)
_CLUSTERED = _present(name="clustered", doubt="nothing shows that its members form a cluster", advised=1)
REPLICA_OF = _present(name="replicaOf", keys=("replicaof", "slaveof"), scope=Scope.POD_SPEC)
REPLICA_MODE = _word(  # of Bitnami's images
    name="replicaMode",
    default=0,
    variables=tuple(
        f"{product}_REPLICATION_MODE"
        for product in ("REDIS", "VALKEY", "KEYDB", "POSTGRES", "POSTGRESQL", "MYSQL", "MARIADB")
    ),
    words=(("slave", 1), ("replica", 1)),
    scope=Scope.POD_SPEC,
)
NO_FAILOVER = Replication(source="the server never promotes a replica by itself", promoter=Promoter.UNKNOWN)

# ---- PostgreSQL and MySQL ----

# PostgreSQL manual, 'Connection Settings'; MySQL Reference Manual, 'Server System Variables'
MAX_CONNECTIONS = Setting(
    name="maxConnections",
    default=100,
    keys=("max_connections",),
    variables=tuple(f"{product}_MAX_CONNECTIONS" for product in ("POSTGRESQL", "POSTGRES", "MYSQL", "MARIADB")),
    is_lower_worse=True,
)
MYSQL_MAX_CONNECTIONS = replace(MAX_CONNECTIONS, default=151)  # One more is reserved for an administrator.
SUPERUSER_CONNECTIONS = Setting(name="superuserConnections", default=3, keys=("superuser_reserved_connections",))
RESERVED_CONNECTIONS = Setting(name="reservedConnections", default=0, keys=("reserved_connections",))
# PostgreSQL manual, 'Setting Parameters': units are multiples of 1024, and this setting defaults to megabytes.
MAX_SLOT_WAL = Setting(
    name="maxSlotWalKeep", default=math.inf, form=Form.SIZE, unit=2**20, keys=("max_slot_wal_keep_size",)
)
SYNC_STANDBYS = Setting(
    name="syncReplicas",
    default=0,
    variables=("POSTGRES_NUM_SYNCHRONOUS_REPLICAS", "POSTGRESQL_NUM_SYNCHRONOUS_REPLICAS"),
    scope=Scope.POD_SPEC,
)
OPERATOR_SYNC_STANDBYS = Setting(name="syncStandbys", default=0)  # An operator profile supplies it.
# Patroni documentation, 'Replication modes'. Strict mode insists on one standby, whatever synchronous_node_count is
# (min_synchronous_nodes in its source).
SYNC_STRICT = _switch(name="syncStrict", default=0, keys=("synchronous_mode_strict",))
_SYNC_MODE = _switch(name="syncMode", default=0, keys=("synchronous_mode",), words=(("quorum", 1),))
_SYNC_COMMIT = _switch(
    name="syncCommit",
    default=1,
    keys=("synchronous_commit",),
    words=(("local", 0), ("remote_write", 1), ("remote_apply", 1)),
)
# Patroni documentation, 'Dynamic configuration settings'
USE_SLOTS = _switch(name="slots", default=1, keys=("use_slots",))
_SLOT_TTL = _seconds(name="slotTimeout", default=1800, keys=("member_slots_ttl",))
_PATRONI_TTL = _seconds(  # patroni/patroni: docs/yaml_configuration.rst and dynamic_configuration.rst
    name="ttl",
    default=30,
    keys=("ttl",),
    how_to_change="Use patronictl edit-config, because bootstrap.dcs affects only a new cluster. Keep ttl at 20s or "
    "more, and at least loop_wait plus twice retry_timeout",
)
_REPMGR_CONNECT = _seconds(name="connectTimeout", default=5, variables=("REPMGR_CONNECT_TIMEOUT",))
_REPMGR_ATTEMPTS = Setting(
    name="reconnectAttempts", default=3, keys=("reconnect_attempts",), variables=("REPMGR_RECONNECT_ATTEMPTS",)
)
_REPMGR_INTERVAL = _seconds(
    name="reconnectInterval", default=5, keys=("reconnect_interval",), variables=("REPMGR_RECONNECT_INTERVAL",)
)
POSTGRESQL = (
    Replication(
        name="repmgr",
        source="the defaults of Bitnami's image; the chart's pre-stop.sh stops the server and waits for a promotion",
        when=_present(name="repmgr", images=(("repmgr", 1),)),
        detection=((_REPMGR_CONNECT,), (_REPMGR_ATTEMPTS, _REPMGR_CONNECT), (_REPMGR_ATTEMPTS, _REPMGR_INTERVAL)),
        sync_replicas=SYNC_STANDBYS,
    ),
    _measured(
        name="Patroni",
        when=_present(
            name="patroni",
            keys=("loop_wait", "synchronous_mode"),
            variables=("PATRONI_SCOPE", "PATRONI_NAME", "PATRONI_CONFIGURATION"),
            images=(("spilo", 1), ("patroni", 1)),
        ),
        detection=((_PATRONI_TTL,),),
        handovers=(Handover(3.0),),
        sync_replicas=SYNC_STRICT,
        sync_conditions=(_SYNC_MODE, _SYNC_COMMIT),
        slots=USE_SLOTS,
        slot_timeout=_SLOT_TTL,
    ),
    replace(NO_FAILOVER, sync_replicas=SYNC_STANDBYS),
)
_SUSPECT_TIMEOUT = _seconds(
    name="suspectTimeout",
    default=5,
    keys=("evs.suspect_timeout",),
    how_to_change="Set it inside wsrep_provider_options, as a period such as PT5S",
)
GALERA = _measured(
    readiness=store_probes.ONLY_TCP_KNOWN,
    detection=((_SUSPECT_TIMEOUT,),),
    promotion_s=3.0,
    handovers=(Handover(1.0),),
)
MYSQL = (
    replace(
        GALERA,
        name="Galera",
        needs_majority=True,
        when=_switch(name="galera", default=0, keys=("wsrep_on",)),
    ),
    NO_FAILOVER,
)

# ---- Redis ----

SNAPSHOTS = _word(name="snapshots", default=1, keys=("save",), words=(("", 0),), other_words=1)  # redis.conf
APPEND_ONLY = _switch(name="appendOnly", default=0, keys=("appendonly",))
_MIN_REPLICAS = Setting(name="syncReplicas", default=0, keys=("min-replicas-to-write", "min-slaves-to-write"))
_NODE_TIMEOUT = _milliseconds(name="nodeTimeout", default=15, keys=("cluster-node-timeout",))
REDIS = (
    _measured(  # A master that stops cleanly hands nothing over.
        name="Redis Cluster",
        when=_switch(
            name="clusterEnabled",
            default=0,
            keys=("cluster-enabled",),
            images=(("redis-cluster", 1), ("valkey-cluster", 1)),
        ),
        readiness=store_probes.REDIS,
        detection=((1.4, _NODE_TIMEOUT),),
        promotion_s=1.0,
        needs_majority=True,
        copies=Copies(
            settings=(
                Setting(
                    name="replicasPerShard",
                    default=math.nan,  # Whoever creates the cluster chooses.
                    keys=("cluster-replicas",),
                    variables=("REDIS_CLUSTER_REPLICAS", "VALKEY_CLUSTER_REPLICAS"),
                    is_lower_worse=True,
                    advised=1,
                ),
            ),
            extra=1,
            needed=1,
            zone_aware=ZONE_AWARE,
        ),
    ),
    replace(NO_FAILOVER, promoter=Promoter.SENTINEL, sync_replicas=_MIN_REPLICAS),
)
_HOOK_FAILS_OVER = _present(
    name="hookFailsOver", keys=("sentinel failover", "run_sentinel_command failover"), scope=Scope.PRE_STOP
)
_HOOK_PAUSES = _present(name="hookPausesWrites", keys=("client pause",), scope=Scope.PRE_STOP)
_DOWN_AFTER = _milliseconds(
    name="downAfter",
    default=30,  # SENTINEL_DEFAULT_DOWN_AFTER in sentinel.c
    keys=("down-after-milliseconds",),
    position=1,
    variables=tuple(f"{prefix}SENTINEL_DOWN_AFTER_MILLISECONDS" for prefix in ("REDIS_", "VALKEY_", "")),
)
SENTINEL = _measured(
    readiness=store_probes.REDIS,
    detection=((_DOWN_AFTER,),),
    handovers=(Handover(4.0, (_HOOK_FAILS_OVER, _HOOK_PAUSES)), Handover(11.0, (_HOOK_FAILS_OVER,))),
    min_voters=Setting(
        name="quorum",
        default=2,
        keys=("sentinel monitor",),
        position=3,
        variables=tuple(f"{prefix}SENTINEL_QUORUM" for prefix in ("REDIS_", "VALKEY_", "")),
    ),
    sync_replicas=_MIN_REPLICAS,
)

# ---- MongoDB ----

MONGODB_HOLDS_DATA = _word(
    name="holdsData",
    default=1,
    variables=("MONGODB_REPLICA_SET_MODE", "MONGODB_SHARDING_MODE"),
    words=(("arbiter", 0), ("mongos", 0)),
    other_words=1,
    scope=Scope.POD_SPEC,
    is_lower_worse=True,
)
_MONGODB_TIMEOUT = _milliseconds(
    name="electionTimeout",
    default=10,
    keys=("electionTimeoutMillis",),
    how_to_change="Change it in the settings of the replica set, with rs.reconfig",
)
MONGODB = _measured(
    readiness=store_probes.MONGODB,
    detection=((_MONGODB_TIMEOUT,),),
    promotion_s=20.0,  # The new primary first tries to catch up with the failed one.
    handovers=(Handover(5.0),),
    clustered=replace(
        _CLUSTERED, keys=("replSet", "replSetName"), variables=("MONGODB_REPLICA_SET_NAME", "MONGODB_REPLICA_SET_MODE")
    ),
    majority_writes=_present(name="majorityWrites", images=(("bitnami", 1),)),  # as its libmongodb.sh sets
    is_shard=_present(name="shard", keys=("shardsvr", "configsvr"), variables=("MONGODB_SHARDING_MODE",)),
)

# ---- Brokers ----


def _kafka(key: str, setting: Setting) -> Setting:
    """Return *setting* as the property *key*, with the variables that set it in the images of Apache and Bitnami."""
    variable = key.upper().replace(".", "_")
    return replace(setting, keys=(key,), variables=(f"KAFKA_{variable}", f"KAFKA_CFG_{variable}"))


_TOPIC_COPIES = Setting(
    name="copies",
    default=1,
    is_lower_worse=True,
    doubt="a topic has one copy unless its application asks for more",
    advised=3,
)
KAFKA_VOTES = _kafka("process.roles", _word(name="votes", default=0, words=(("controller", 1),)))
KAFKA_HOLDS_DATA = _kafka("process.roles", _word(name="holdsData", default=1, words=(("broker", 1),)))
_SESSION_TIMEOUT = _milliseconds(
    name="sessionTimeout", default=9, how_to_change="Keep it well above broker.heartbeat.interval.ms"
)
KAFKA = Replication(
    source="BROKER_SESSION_TIMEOUT_MS_DEFAULT in Kafka's KRaftConfigs.java",
    readiness=store_probes.KAFKA,
    detection=((_kafka("broker.session.timeout.ms", _SESSION_TIMEOUT),),),
    handovers=ASSUMED_HANDOVER,
    copies=Copies(
        settings=(
            _kafka("default.replication.factor", _TOPIC_COPIES),
            _kafka("offsets.topic.replication.factor", Setting(name="offsetCopies", default=3, is_lower_worse=True)),
        ),
        needed=_kafka("min.insync.replicas", Setting(name="minInSync", default=1)),
        zone_aware=_kafka("broker.rack", ZONE_AWARE),
    ),
)
# Annotations may name it, but it decides nothing: Khepri has no forced boot, and Mnesia's can lose data.
FORCE_BOOT = _switch(name="forceBoot", default=0)
RABBITMQ = _measured(
    promotion_s=10.0,
    handovers=(Handover(1.0),),
    readiness=store_probes.RABBITMQ,
    clustered=replace(_CLUSTERED, keys=("cluster_formation.peer_discovery_backend", "cluster_nodes", "join_cluster")),
    copies=Copies(
        settings=(
            _word(
                name="copies",
                default=1,
                keys=("default_queue_type",),
                words=(("quorum", 3), ("stream", 3)),
                other_words=1,
                is_lower_worse=True,
                doubt="a queue has one copy unless its application asks for a quorum queue",
                advised=3,
            ),
        ),
        zone_aware=ZONE_AWARE,
    ),
)
NATS = _measured(
    readiness=store_probes.NATS,
    promotion_s=8.0,
    handovers=(Handover(1.0),),
    copies=Copies(
        settings=(
            Setting(
                name="copies", default=1, doubt="a stream has one copy unless its application asks for more", advised=3
            ),
        ),
        zone_aware=_present(name="zoneAware", advised=1, keys=("unique_tag",)),
    ),
)
_REDPANDA_TIMEOUT = _milliseconds(  # Redpanda documentation, 'Configure Cluster Properties'
    name="electionTimeout",
    default=1.5,
    keys=("election_timeout_ms",),
    how_to_change="It is a cluster property, so redpanda.yaml does not set it",
)
REDPANDA = Replication(
    source="raft_election_timeout_ms in Redpanda's configuration.cc",
    readiness=store_probes.ONLY_TCP_KNOWN,
    detection=((2, _REDPANDA_TIMEOUT),),
    handovers=ASSUMED_HANDOVER,
    copies=Copies(
        settings=(replace(_TOPIC_COPIES, keys=("default_topic_replications",)),),
        zone_aware=_switch(name="zoneAware", default=0, keys=("enable_rack_awareness",), advised=1),
    ),
)

# ---- Stores in which every member holds all data ----

_ETCD_TIMEOUT = _milliseconds(  # Validate in etcd's server/embed/config.go
    name="electionTimeout",
    default=1,
    keys=("election-timeout",),
    variables=("ETCD_ELECTION_TIMEOUT",),
    how_to_change="Keep it at five times heartbeat-interval or more, or etcd does not start",
)
ETCD = _measured(
    detection=((2, _ETCD_TIMEOUT),),  # A follower waits for up to twice the timeout.
    handovers=(Handover(1.0),),
    readiness=store_probes.ETCD,
)
# DefaultQuotaBytes and NewBackendQuota in etcd's quota.go: 0 selects the default, and a negative value disables it.
QUOTA = Setting(
    name="quota",
    default=2 * 2**30,
    form=Form.SIZE,
    keys=("quota-backend-bytes",),
    variables=("ETCD_QUOTA_BACKEND_BYTES",),
    is_lower_worse=True,
)
MAX_ADVISED_QUOTA_BYTES = 8 * 2**30  # MaxQuotaBytes in the same file
_TICK = _milliseconds(
    name="tickTime", default=2, keys=("tickTime",), variables=("ZOO_TICK_TIME", "ZOOKEEPER_TICK_TIME")
)
_SYNC_LIMIT = Setting(
    name="syncLimit", default=5, keys=("syncLimit",), variables=("ZOO_SYNC_LIMIT", "ZOOKEEPER_SYNC_LIMIT")
)
ZOOKEEPER = _measured(
    readiness=store_probes.ZOOKEEPER,
    detection=((_TICK, _SYNC_LIMIT),),
    handovers=(Handover(2.0),),
)
_RAFT_MULTIPLIER = Setting(name="raftMultiplier", default=5, keys=("raft_multiplier", "performance_multiplier"))
CONSUL = Replication(
    source="DefaultRaftMultiplier in Consul's config.go",
    readiness=store_probes.CONSUL,
    detection=((2, _RAFT_MULTIPLIER),),  # assumed: up to twice a heartbeat timeout of 1s, times the multiplier
    handovers=ASSUMED_HANDOVER,
)
VAULT = replace(
    CONSUL,
    source="performance_multiplier in Vault's Raft backend",
    readiness=store_probes.ONLY_TCP_KNOWN,
    auto_unseal=_present(name="autoUnseal", advised=1, keys=("seal",), variables=("VAULT_SEAL_TYPE",)),
)
# From the chart hashicorp/vault-helm 0.34.1: a development server unseals itself, and a probe on the health endpoint
# passes on a sealed member only with a sealedcode that means success.
DEV_MODE_FLAG, HEALTH_PATH, SEALED_STATUS_OK = "-dev", "/sys/health", "sealedcode=2"
UNSEALER_WORDS = ("unseal", "bank-vaults")  # heuristic: in the name, image or command of a program that holds the keys
_KEEPER_TIMEOUT = _milliseconds(
    name="electionTimeout",
    default=2,
    keys=("election_timeout_upper_bound_ms",),
    how_to_change="Keep it above election_timeout_lower_bound_ms",
)
CLICKHOUSE_KEEPER = Replication(
    source="election_timeout_upper_bound_ms in ClickHouse's coordination settings",
    readiness=store_probes.CLICKHOUSE_KEEPER,
    detection=((_KEEPER_TIMEOUT,),),
)

# ---- Stores that keep several copies of each shard by default ----

ELASTICSEARCH_VOTES = _word(
    name="votes",
    default=1,
    keys=("node.roles",),
    variables=("node.roles",),
    words=(("master", 1), ("cluster_manager", 1)),
)
_CHECKS = Setting(name="leaderChecks", default=3, keys=("cluster.fault_detection.leader_check.retry_count",))
_CHECK_TIMEOUT = _seconds(name="leaderCheckTimeout", default=10, keys=("cluster.fault_detection.leader_check.timeout",))
ELASTICSEARCH = Replication(
    source="OpenSearch documentation on fault detection, whose settings Elasticsearch shares",
    readiness=store_probes.ELASTICSEARCH,
    detection=((_CHECKS, _CHECK_TIMEOUT), (_CHECKS, 1.0)),  # Checks are 1s apart.
    handovers=ASSUMED_HANDOVER,
)
COCKROACHDB = Replication(
    source="defaultRangeLeaseDuration in CockroachDB",
    readiness=store_probes.COCKROACHDB,
    detection=((_seconds(name="leaseDuration", default=6, variables=("COCKROACH_RANGE_LEASE_DURATION",)),),),
    handovers=ASSUMED_HANDOVER,
)
MAX_ERASURE_SET = 16  # drives: setSizes in MinIO's cmd/endpoint-ellipses.go
DEFAULT_PARITY = 4  # or half of a smaller set: DefaultParityBlocks in MinIO's storage-class.go
PARITY = _word(  # written as EC:4
    name="parity",
    default=-1,  # It depends on the size of the set.
    variables=("MINIO_STORAGE_CLASS_STANDARD",),
    words=tuple((str(drives), drives) for drives in range(MAX_ERASURE_SET // 2 + 1)),
    other_words=-1,
    is_lower_worse=True,
)
# mergeDisksLayoutFromArgs in cmd/endpoint-ellipses.go: each argument with a range is a pool with sets of its own.
_POOL = Setting(name="poolServers", default=0, form=Form.HOST_RANGE, is_lower_worse=True)  # 0: all members
_SET_SIZE = Setting(name="setDrives", default=0, variables=("MINIO_ERASURE_SET_DRIVE_COUNT",), is_lower_worse=True)
MINIO = Replication(
    source="its members have no leader",
    promotion_s=0.0,
    erasure=ErasureCoding(pool=_POOL, set_size=_SET_SIZE, parity=PARITY),
)

# ---- Prometheus ----

# Prometheus documentation, 'Storage': the default time applies only if neither limit is set. The configuration file
# overrides the flags (cmd/prometheus/main.go), but version 2 rejects these fields (prometheus/prometheus#12139).
_retention = partial(Setting, default=0, scope=Scope.COMMAND, flags_only=(":v2.", ":2."))
DEFAULT_RETENTION_S = 15 * 86_400.0
RETENTION = _retention(
    name="retention",
    form=Form.DURATION,
    keys=("storage.tsdb.retention.time", "storage.tsdb.retention"),
    yaml_path=("storage", "tsdb", "retention", "time"),
)
RETENTION_SIZE = _retention(
    name="retentionSize",
    form=Form.SIZE,
    keys=("storage.tsdb.retention.size",),
    yaml_path=("storage", "tsdb", "retention", "size"),
)

# ---- Fabric's orderers ----


class OrdererType(IntEnum):
    """The values of ``OrdererType`` in configtx.yaml. Where files disagree, the highest counts."""

    SOLO = 1
    RAFT = 2
    KAFKA = 3
    BFT = 4


# The channel configuration decides the type. These variables are only hints, which deployments and their scripts set.
ORDERER_TYPE = _word(
    name="ordererType",
    default=0,
    keys=("OrdererType",),
    variables=(
        *("CONFIGTX_ORDERER_ORDERERTYPE", "ORDERER_GENERAL_ORDERERTYPE", "ORDERER_TYPE"),
        *("ORDERER_CONSENSUS_TYPE", "ORDERER_GENERAL_CONSENSUSTYPE", "CONSENSUS_TYPE"),
    ),
    words=(
        ("bft", OrdererType.BFT),
        ("smartbft", OrdererType.BFT),
        ("kafka", OrdererType.KAFKA),
        ("etcdraft", OrdererType.RAFT),
        ("solo", OrdererType.SOLO),
    ),
)
ORDERER_BFT = _word(
    name="bftDirectory",
    default=0,
    variables=("ORDERER_CONSENSUS_WALDIR", "ORDERER_CONSENSUS_SNAPDIR"),
    words=(("bft", 1), ("smartbft", 1)),
)
_KAFKA_OPTIONS = (
    "BROKERS",
    "VERBOSE",
    "VERSION",
    "TLS_ENABLED",
    "TOPIC_REPLICATIONFACTOR",
    "RETRY_SHORTINTERVAL",
    "RETRY_SHORTTOTAL",
)
ORDERER_KAFKA = _present(
    name="kafkaOptions",
    variables=("CONFIGTX_ORDERER_KAFKA_BROKERS", *(f"ORDERER_KAFKA_{option}" for option in _KAFKA_OPTIONS)),
)
ORDERER_CLUSTER = _present(
    name="clusterOptions", variables=("ORDERER_GENERAL_CLUSTER_CLIENTCERTIFICATE", "ORDERER_GENERAL_CLUSTER_LISTENPORT")
)
ORDERER_SIGNS = (ORDERER_BFT, ORDERER_KAFKA, ORDERER_CLUSTER)
ORDERER_MSP_VARIABLE = "ORDERER_GENERAL_LOCALMSPID"
ORDERER = Replication(
    source="tests/truth/raft, with the default timers; the real ones are in the channel configuration",
    detection=((2, 5.0),),  # A follower waits for up to twice the election timeout.
    promotion_s=0.0,
)
