"""Catalogue entries for databases, caches and brokers, and for other programs that store data.

An operator profile refers to a ``Datastore`` by name, or adds its own, and takes precedence over the image.
"""

import re
from functools import partial

from gxsim.model.catalogue import remedies
from gxsim.model.catalogue import store_directories as directories
from gxsim.model.catalogue import store_roles as roles
from gxsim.model.catalogue import store_settings as known
from gxsim.model.catalogue.software import AnyMember, Category, Datastore, Quorum, Software

# For a store whose behavior on a full disk and whose replication are not modelled.
_other = partial(Software, category=Category.DATASTORE, is_self_contained=True)
_strict_quorum = partial(Quorum, effect="reads and writes fail", stops_all=True)

WRITES_WAIT = "writes block until space is freed; reads continue"
FULL_MYSQL = "MySQL Reference Manual, 'How MySQL Handles a Full Disk'"
ZOOKEEPER = _strict_quorum(
    source="ZooKeeper Administrator's Guide: 'For the ZooKeeper service to be active, there must be a majority'",
    peer_ports=(2888, 3888),  # Follower connections to the leader, and elections.
    lists_members=True,
)

DATASTORES = (
    Datastore(
        name="PostgreSQL",
        images=(
            "postgres",
            "postgresql",
            "postgresql-repmgr",
            "spilo*",
            "crunchy-postgres*",
            "patroni",
            "percona-distribution-postgresql",
            "postgis",
            "timescaledb*",
        ),
        source="bitnami/charts: postgresql and postgresql-ha",
        client_port=5432,
        at_full="ends",
        what="the server PANICs on its next WAL write and cannot restart until space is freed",
        full_disk_source="PostgreSQL manual, 'Disk Full Failure' and 'WAL Internals'; XLogWrite in xlog.c",
        remedies=remedies.POSTGRESQL,
        replication=known.POSTGRESQL,
        data_directories=(directories.POSTGRESQL,),
        settings=(
            known.MAX_CONNECTIONS,
            known.SUPERUSER_CONNECTIONS,
            known.RESERVED_CONNECTIONS,
            known.MAX_SLOT_WAL,
            known.REPLICA_MODE,
        ),
    ),
    Datastore(
        name="Fabric orderer",
        images=("fabric-orderer", "ibp-orderer"),
        source="hyperledger/fabric-samples: test-network-k8s",
        at_full="ends",
        what="the orderer panics when it cannot persist Raft data",
        full_disk_source="Fabric orderer/consensus/etcdraft/node.go: Panicf('Failed to persist etcd/raft data')",
        quorum=Quorum(
            effect="ordering stops",
            stops_all=True,
            source="Fabric's etcdraft consensus, recorded in tests/truth/raft",
            namespace_group="orderers",
            needs_log=True,
            protocol="fabric",
        ),
        replication=(known.ORDERER,),
        data_directories=(directories.ORDERER,),
        settings=(known.ORDERER_TYPE, *known.ORDERER_SIGNS),
    ),
    Datastore(
        name="Fabric peer",
        images=("fabric-peer",),
        source="hyperledger/fabric-samples: test-network-k8s",
        at_full="ends",
        what="the peer panics on its next block",
        full_disk_source="Fabric gossip/state/state.go: Panicf('Cannot commit block to the ledger')",
        data_directories=(directories.PEER,),
        any_member=AnyMember(
            group_variable="CORE_PEER_LOCALMSPID",
            suffix="gateway",
            condition="the TLS certificates of these peers must also have the host name of {service}",
            assumes=(
                "these peers have joined the same channels",
                "clients use the Fabric Gateway, reconnect after a failure, and resume events from a checkpoint",
            ),
            source="https://github.com/hyperledger/fabric-samples/blob/main/test-network-k8s/docs/HIGH_AVAILABILITY.md",
        ),
    ),
    Datastore(
        name="Fabric CA",
        images=("fabric-ca",),
        source="hyperledger/fabric-samples: test-network-k8s",
        at_full="refuses",
        what="enrolments fail because certificates cannot be stored",
        full_disk_source="fabric-ca lib/certdbaccessor.go returns the database's error to the client",
    ),
    Datastore(
        name="CouchDB",
        images=("couchdb",),
        source="hyperledger/fabric-samples: test-network-k8s",
        at_full="refuses",
        what="writes fail; reads continue",
        full_disk_source="CouchDB couch_file.erl: append fails with enospc, the request with 500",
    ),
    Datastore(
        name="Redis",
        images=("redis", "redis-cluster", "redis-stack*", "valkey", "valkey-cluster"),
        source="bitnami/charts: redis and valkey",
        client_port=6379,
        at_full="refuses",
        what="writes fail with MISCONF after the first failed snapshot or AOF write; reads continue",
        full_disk_source="redis.conf: stop-writes-on-bgsave-error yes; aof_last_write_status in server.c",
        remedies=remedies.REDIS,
        replication=known.REDIS,
        data_directories=(directories.REDIS,),
        settings=(known.SNAPSHOTS, known.APPEND_ONLY, known.REPLICA_OF, known.REPLICA_MODE),
    ),
    Datastore(
        name="Prometheus",
        images=("prometheus",),
        source="prometheus-community/helm-charts",
        category=Category.MONITORING,
        is_scraper=True,
        has_full_copies=True,  # Replicas scrape the same targets.
        at_full="drops",
        what="scrapes and compaction fail; queries continue",
        full_disk_source="Prometheus tsdb/head_append.go Commit, scrape/scrape.go: the append's error fails the scrape",
        remedies=remedies.PROMETHEUS,
        settings=(known.RETENTION, known.RETENTION_SIZE),
        data_directories=(directories.PROMETHEUS,),
    ),
    Datastore(
        name="Loki",
        images=("loki",),
        source="grafana/helm-charts",
        category=Category.MONITORING,
        at_full="drops",
        what="logs stay in memory only and are lost if the process exits",
        full_disk_source="Loki pkg/ingester/wal.go: loki_ingester_wal_disk_full_failures_total, writes go on",
        dataless_roles=roles.LOKI,
    ),
    Datastore(
        name="Grafana",
        images=("grafana",),
        source="prometheus-operator/kube-prometheus",
        category=Category.MONITORING,
        at_full="refuses",
        what="SQLite rejects writes; dashboards remain readable",
        full_disk_source="SQLite result code SQLITE_FULL",
        has_disposable_data=True,  # kube-prometheus provisions its dashboards and data sources into an emptyDir
        remedies=remedies.GRAFANA,
    ),
    Datastore(
        name="etcd",
        images=("etcd",),
        source="bitnami/charts: etcd",
        at_full="ends",
        what="the member exits when it cannot write its WAL (for the NOSPACE alarm, see the etcd-nospace fault)",
        full_disk_source="etcd server/etcdserver/raft.go: Fatal('failed to save Raft hard state and entries')",
        quorum=_strict_quorum(
            source="etcd FAQ, 'What is failure tolerance?'; Bitnami's readiness probe, etcdctl endpoint health, fails",
            needs_log=True,
            lists_members=True,
            peer_ports=(2380,),  # DefaultListenPeerURLs in server/embed/config.go
            one_way_is_enough=True,  # It uses the other member's stream or its own pipeline: pick in rafthttp/peer.go.
        ),
        replication=(known.ETCD,),
        data_directories=(directories.ETCD,),
        settings=(known.QUOTA,),
    ),
    Datastore(
        name="Galera",
        images=("mariadb-galera", "percona-xtradb-cluster"),
        source="bitnami/charts: mariadb-galera",
        at_full="refuses",
        what=WRITES_WAIT,
        full_disk_source=FULL_MYSQL,
        quorum=_strict_quorum(
            source="Galera documentation, 'Weighted Quorum': nodes without quorum enter the non-primary state",
            peer_ports=(4567,),  # Percona XtraDB Cluster, 'Secure the network'; 4444 and 4568 are for state transfers
        ),
        replication=(known.GALERA,),
        data_directories=(directories.MYSQL,),
    ),
    Datastore(
        name="MySQL",
        images=("mysql", "mysql-server", "mariadb", "percona", "percona-server"),
        source="bitnami/charts: mysql and mariadb",
        client_port=3306,
        at_full="refuses",
        what=WRITES_WAIT,
        full_disk_source=FULL_MYSQL,
        remedies=remedies.MYSQL,
        replication=known.MYSQL,
        data_directories=(directories.MYSQL,),
        settings=(known.MYSQL_MAX_CONNECTIONS, known.REPLICA_MODE),
    ),
    Datastore(
        name="MongoDB",
        images=(
            "mongo",
            "mongodb",
            "mongodb-sharded",
            "mongodb-community-server",
            "mongodb-enterprise-server",
            "percona-server-mongodb",
        ),
        source="bitnami/charts: mongodb",
        client_port=27017,
        at_full="ends",
        what="WiredTiger panics on a failed journal write, and the server aborts",
        full_disk_source="WiredTiger src/log/log.c: WT_RET_PANIC('fatal log failure')",
        quorum=Quorum(
            effect="writes fail",
            source="MongoDB manual, 'Replica Set Elections': without a majority of votes the primary steps down",
            volume_or=known.MONGODB.clustered,  # Routers (mongos) have neither.
            peer_ports=(27017,),
        ),
        remedies=remedies.MONGODB,
        replication=(known.MONGODB,),
        dataless_roles=roles.MONGODB,
        data_directories=(directories.MONGODB,),
        holds_data=known.MONGODB_HOLDS_DATA,
    ),
    Datastore(
        name="RabbitMQ",
        images=("rabbitmq",),
        source="bitnami/charts: rabbitmq",
        client_port=5672,
        at_full="refuses",
        what="the disk alarm blocks publishers; consumers continue",
        full_disk_source="rabbitmq.com/docs/disk-alarms",
        quorum=Quorum(
            effect="quorum queues stop",
            source="RabbitMQ documentation, 'Quorum Queues': a queue is available while a majority of its members is",
            peer_ports=(25672,),
        ),
        remedies=remedies.RABBITMQ,
        replication=(known.RABBITMQ,),
        data_directories=(directories.RABBITMQ,),
        settings=(known.FORCE_BOOT,),
    ),
    Datastore(
        name="Elasticsearch",
        images=("elasticsearch", "opensearch"),
        source="bitnami/charts: elasticsearch and opensearch",
        client_port=9200,
        at_full="refuses",
        what="indices become read-only at the flood-stage watermark; searches continue",
        full_disk_source="Elasticsearch reference: cluster.routing.allocation.disk.watermark.flood_stage",
        quorum=Quorum(
            effect="writes fail",
            source="Elasticsearch reference, 'Quorum-based decision making', and 'Node settings': a node has all roles "
            "unless node.roles names some; labels of ECK and Bitnami",
            peer_ports=(9300,),  # The first value of transport.port, 'Networking settings'.
            votes=known.ELASTICSEARCH_VOTES,
            other_labels=(
                ("elasticsearch.k8s.elastic.co/node-master", "false"),
                *(
                    ("app.kubernetes.io/component", name)
                    for name in ("data", "coordinating", "coordinating-only", "ingest")
                ),
            ),
        ),
        remedies=remedies.ELASTICSEARCH,
        replication=(known.ELASTICSEARCH,),
        dataless_roles=roles.ELASTICSEARCH,
        data_directories=(directories.ELASTICSEARCH,),
    ),
    Datastore(
        name="ZooKeeper",
        images=("zookeeper", "kubernetes-zookeeper", "fabric-zookeeper"),
        source="bitnami/charts: zookeeper",
        quorum=ZOOKEEPER,
        replication=(known.ZOOKEEPER,),
        data_directories=(directories.ZOOKEEPER_SNAPSHOTS, directories.ZOOKEEPER_LOG),
    ),
    Datastore(
        name="Kafka",
        images=("kafka", "kafka-native", "cp-kafka", "cp-server", "fabric-kafka"),
        source="bitnami/charts: kafka",
        quorum=Quorum(
            effect="partition leaders cannot be elected",
            source="Kafka documentation, 'KRaft': a majority of controllers must live; label of Bitnami",
            labels=(("app.kubernetes.io/component", "controller-eligible"),),
            votes=known.KAFKA_VOTES,
        ),
        remedies=remedies.KAFKA,
        replication=(known.KAFKA,),
        dataless_roles=roles.KAFKA,
        data_directories=(directories.KAFKA,),
        holds_data=known.KAFKA_HOLDS_DATA,
    ),
    Datastore(
        name="Consul",
        images=("consul", "consul-enterprise"),
        source="bitnami/charts: consul",
        has_volume=True,  # Clients have no volume.
        quorum=_strict_quorum(
            source="Consul documentation, 'Consensus protocol': without a quorum no new logs can be committed",
            peer_ports=(8300,),
        ),
        replication=(known.CONSUL,),
    ),
    Datastore(
        name="Vault",
        images=("vault", "vault-enterprise", "openbao"),
        source="bitnami/charts: vault",
        privileges=("exec",),  # It labels its active pod: server-discovery-role.yaml in hashicorp/vault-helm.
        has_volume=True,  # Other storage backends need no volume.
        quorum=_strict_quorum(
            source="Vault documentation, 'Integrated storage'",
            peer_ports=(8201,),
        ),
        replication=(known.VAULT,),
        # NotifyActiveStateChange in serviceregistration/kubernetes of hashicorp/vault. OpenBao has renamed the label.
        leader_labels=("vault-active", "openbao-active"),
        dataless_roles=roles.VAULT,
    ),
    Datastore(
        name="CockroachDB",
        images=("cockroach",),
        source="testcontainers/testcontainers-java",
        quorum=_strict_quorum(
            source="CockroachDB documentation, 'Replication Layer': a range needs a majority of its replicas",
            peer_ports=(26257,),
            operator_peer_port=26258,  # DefaultGRPCPort in cockroach-operator, apis/v1alpha1/webhook.go
        ),
        replication=(known.COCKROACHDB,),
    ),
    Datastore(
        name="NATS JetStream",
        images=("nats",),
        source="bitnami/charts: nats",
        has_volume=True,  # Servers without JetStream have no volume.
        quorum=Quorum(
            effect="streams stop",
            source="NATS documentation, 'JetStream Clustering': a quorum is half the cluster size + 1",
            peer_ports=(6222,),  # config.cluster.port in the chart of nats-io/k8s
        ),
        replication=(known.NATS,),
    ),
    Datastore(
        name="Redis Sentinel",
        images=("redis-sentinel", "valkey-sentinel"),
        source="bitnami/charts: redis and valkey",
        at_full="runs",
        what="its configuration stays in memory",
        full_disk_source="sentinelFlushConfig in sentinel.c: a warning in the log",
        quorum=Quorum(
            effect="failover is impossible, so writes fail if the master is down",
            source="Redis documentation, 'High availability with Redis Sentinel': a majority authorises a failover",
            peer_ports=(26379,),
        ),
        shipped_with="Redis",
        commands=("redis-sentinel", "valkey-sentinel", "--sentinel"),
        replication=(known.SENTINEL,),
    ),
    Datastore(
        name="MinIO",
        images=("minio",),
        source="bitnami/charts: minio",
        has_volume=True,  # A gateway has no volume.
        quorum=Quorum(
            effect="reads or writes fail",
            source="minio/minio, docs/distributed/SIZING.md: the parity of an erasure set bounds the servers lost",
        ),
        replication=(known.MINIO,),
        dataless_roles=roles.MINIO,
    ),
    Datastore(
        name="ClickHouse Keeper",
        images=("clickhouse-keeper",),
        source="bitnami/charts: clickhouse",
        quorum=Quorum(
            effect="writes fail",
            source="ClickHouse documentation, 'ClickHouse Keeper': writes go through Raft, and reads are local",
            peer_ports=(9234,),
        ),
        replication=(known.CLICKHOUSE_KEEPER,),
    ),
    Datastore(
        name="Redpanda",
        images=("redpanda",),
        source="Redpanda documentation",
        quorum=Quorum(
            effect="partition leaders cannot be elected",
            source="Redpanda documentation, 'Forced partition recovery': a partition needs most of its replicas",
        ),
        replication=(known.REDPANDA,),
    ),
    _other(name="ActiveMQ", images=("activemq*",), source="testcontainers/testcontainers-java"),
    _other(name="Cassandra", images=("cassandra",), source="kubernetes/examples"),
    _other(name="ClickHouse", images=("clickhouse-server", "clickhouse"), source="bitnami/charts: clickhouse"),
    _other(name="Couchbase", images=("couchbase",), source="docker-library/official-images"),
    _other(name="Dragonfly", images=("dragonfly",), source="dragonflydb/dragonfly-operator"),
    _other(name="EMQX", images=("emqx",), source="docker-library/official-images"),
    _other(name="InfluxDB", images=("influxdb",), source="bitnami/charts: influxdb"),
    _other(name="KeyDB", images=("keydb",), source="bitnami/charts: keydb"),
    _other(
        name="Memcached",
        images=("memcached",),
        source="bitnami/charts: memcached",
        client_port=11211,
        has_disposable_data=True,
    ),
    _other(name="Mosquitto", images=("mosquitto", "eclipse-mosquitto"), source="docker-library/official-images"),
    _other(name="Neo4j", images=("neo4j",), source="bitnami/charts: neo4j"),
    _other(name="Qdrant", images=("qdrant",), source="testcontainers/testcontainers-java"),
    _other(name="ScyllaDB", images=("scylla", "scylladb"), source="bitnami/charts: scylladb"),
    _other(name="Solr", images=("solr",), source="bitnami/charts: solr"),
)
IN_MEMORY_STORES = ("Redis", "KeyDB", "Dragonfly")  # the entries that serve as a cache as often as a database

# What vendors and mirrors add to the image name of a datastore, as in cp-zookeeper and postgresql-15-c9s.
VENDOR_AFFIXES = re.compile(
    r"^(cp(-enterprise)?|bitnami|hardened|hyperledger|k8s|docker|mirrored-[a-z]+)-"
    r"|(-(fips|oss|alpine|amd64|arm64|ubi\d*|(rhel|centos|el)\d+|c\d+s|\d+))+$"
)
LEADER_LABELS = frozenset(
    label for entry in DATASTORES if isinstance(entry, Datastore) for label in entry.leader_labels
)
