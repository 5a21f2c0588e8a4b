"""Datastores, known by the images of their pods: what each does on a full disk, and whether it needs a majority.

``DATASTORES`` is the only list of them. Programs that keep data beside their main work, such as Prometheus, are in it.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from fnmatch import fnmatchcase, translate
from functools import cache, lru_cache
from typing import Literal

from gxsim.model.k8s.pod import PodTemplate

# ends: the process exits, and exits again at each start until there is room. refuses: it runs and answers reads, writes
# fail. drops: it runs, and what it is sent is lost. runs: nothing it must write.
AtFull = Literal["ends", "refuses", "drops", "runs"]
Labels = tuple[tuple[str, str], ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class Quorum:
    """What happens without a majority of the members that vote, and which members do.

    All vote, unless only those do that have one of *labels*, or a volume, or others have one of *other_labels*, or an
    environment variable, the first of *role*, that does not name the second. Members are the pods of a StatefulSet, or
    of all Deployments of a namespace that are called *deployments* and a suffix. With *needs_log*, a member that starts
    without its data cannot vote, unless its image is one of Bitnami's, whose script adds it again.

    Members connect to each other on all *peer_ports*, the defaults of the program's documentation, or on
    *operator_peer_port* where they declare it. With *one_way_is_enough* two of them exchange messages as long as
    either may connect to the other.
    """

    effect: str
    source: str
    labels: Labels = ()
    has_volume: bool = False
    other_labels: Labels = ()
    role: tuple[str, str] = ("", "")
    deployments: str = ""
    needs_log: bool = False
    peer_ports: tuple[int, ...] = ()
    operator_peer_port: int | None = None
    one_way_is_enough: bool = False

    @property
    def stops_all(self) -> bool:
        """Whether nothing is served without a majority; else reads, or some of the data, go on."""
        return self.effect in ("reads and writes fail", "its volumes hang")

    def has_member(self, template: PodTemplate, *, has_volume: bool) -> bool:
        """Whether pods of *template*, each with a volume or without, vote."""
        name, role = self.role
        values = [value for key, value in _variables(template) if key == name]
        return (
            _has_labels(template, self.labels, self.other_labels)
            and (has_volume or not self.has_volume)
            and all(role in re.split(r"[\s,]+", value) for value in values)
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class Datastore:
    """A program that keeps data, what it does when a write fails with ENOSPC, and the quorum that it needs, if any.

    Where others have the same image, pods of this program have one of *labels*, none of *other_labels*, or a volume.
    """

    name: str
    images: tuple[str, ...]  # shell patterns of the image's last path component, without tag
    labels: Labels = ()
    other_labels: Labels = ()
    has_volume: bool = False
    at_full: AtFull = "ends"
    what: str = "an application with a volume is assumed to exit on its first failed write"
    source: str = "assumed from the behaviour of most databases"
    quorum: Quorum | None = None

    def has_image(self, image_name: str) -> bool:
        return any(fnmatchcase(image_name, pattern) for pattern in self.images)

    def runs_in(self, template: PodTemplate, image_name: str, *, has_volume: bool) -> bool:
        """Whether a container with this image in pods of *template*, each with a volume or without, is this program."""
        return (
            self.has_image(image_name)
            and _has_labels(template, self.labels, self.other_labels)
            and (has_volume or not self.has_volume)
        )


WRITES_WAIT = "writes block until space is freed; reads continue"
FULL_MYSQL = "MySQL Reference Manual, 'How MySQL Handles a Full Disk'"
ZOOKEEPER = Quorum(
    effect="reads and writes fail",
    source="ZooKeeper Administrator's Guide: 'For the ZooKeeper service to be active, there must be a majority'",
    peer_ports=(2888, 3888),  # to the leader, and for elections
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
            "postgis",
            "timescaledb*",
        ),
        at_full="ends",
        what="the server PANICs on its next WAL write and cannot restart until space is freed",
        source="PostgreSQL manual, 'Disk Full Failure' and 'WAL Internals'; XLogWrite in xlog.c",
    ),
    Datastore(
        name="Fabric orderer",
        images=("fabric-orderer",),
        at_full="ends",
        what="the orderer panics when it cannot persist Raft data",
        source="Fabric orderer/consensus/etcdraft/node.go: Panicf('Failed to persist etcd/raft data')",
    ),
    Datastore(
        name="Fabric peer",
        images=("fabric-peer",),
        at_full="ends",
        what="the peer panics on its next block",
        source="Fabric gossip/state/state.go: Panicf('Cannot commit block to the ledger')",
    ),
    Datastore(
        name="Fabric CA",
        images=("fabric-ca",),
        at_full="refuses",
        what="enrolments fail because certificates cannot be stored",
        source="fabric-ca lib/certdbaccessor.go returns the database's error to the client",
    ),
    Datastore(
        name="CouchDB",
        images=("couchdb",),
        at_full="refuses",
        what="writes fail; reads continue",
        source="CouchDB couch_file.erl: append fails with enospc, the request with 500",
    ),
    Datastore(
        name="Redis",
        images=("redis", "redis-cluster", "redis-stack*", "valkey", "valkey-cluster"),
        at_full="refuses",
        what="writes fail with MISCONF after the first failed snapshot or AOF write; reads continue",
        source="redis.conf: stop-writes-on-bgsave-error yes; aof_last_write_status in server.c",
    ),
    Datastore(
        name="Prometheus",
        images=("prometheus",),
        at_full="drops",
        what="scrapes and compaction fail; queries continue",
        source="Prometheus tsdb/head_append.go Commit, scrape/scrape.go: the append's error fails the scrape",
    ),
    Datastore(
        name="Loki",
        images=("loki",),
        at_full="drops",
        what="logs stay in memory only and are lost if the process exits",
        source="Loki pkg/ingester/wal.go: loki_ingester_wal_disk_full_failures_total, writes go on",
    ),
    Datastore(
        name="Grafana",
        images=("grafana",),
        at_full="refuses",
        what="SQLite rejects writes; dashboards remain readable",
        source="SQLite result code SQLITE_FULL",
    ),
    Datastore(
        name="etcd",
        images=("etcd",),
        at_full="ends",
        what="the member exits when it cannot write its WAL (for the NOSPACE alarm, see the etcd-nospace fault)",
        source="etcd server/etcdserver/raft.go: Fatal('failed to save Raft hard state and entries')",
        quorum=Quorum(
            effect="reads and writes fail",
            source="etcd FAQ, 'What is failure tolerance?'; Bitnami's readiness probe, etcdctl endpoint health, fails",
            needs_log=True,
            peer_ports=(2380,),  # DefaultListenPeerURLs in server/embed/config.go
            one_way_is_enough=True,  # by the other's stream, else by its own pipeline: pick in rafthttp/peer.go
        ),
    ),
    Datastore(
        name="Galera",
        images=("mariadb-galera", "percona-xtradb-cluster"),
        at_full="refuses",
        what=WRITES_WAIT,
        source=FULL_MYSQL,
        quorum=Quorum(
            effect="reads and writes fail",
            source="Galera documentation, 'Weighted Quorum': nodes without quorum enter the non-primary state",
            peer_ports=(4567,),  # Percona XtraDB Cluster, 'Secure the network'; 4444 and 4568 are for state transfers
        ),
    ),
    Datastore(
        name="MySQL",
        images=("mysql", "mysql-server", "mariadb", "percona", "percona-server"),
        at_full="refuses",
        what=WRITES_WAIT,
        source=FULL_MYSQL,
    ),
    Datastore(
        name="MongoDB",
        images=("mongo", "mongodb", "mongodb-community-server", "mongodb-enterprise-server", "percona-server-mongodb"),
        at_full="ends",
        what="WiredTiger panics on a failed journal write, and the server aborts",
        source="WiredTiger src/log/log.c: WT_RET_PANIC('fatal log failure')",
        quorum=Quorum(
            effect="writes fail",
            source="MongoDB manual, 'Replica Set Elections': without a majority of votes the primary steps down",
            has_volume=True,  # routers (mongos) have none
            peer_ports=(27017,),
        ),
    ),
    Datastore(
        name="RabbitMQ",
        images=("rabbitmq",),
        at_full="refuses",
        what="the disk alarm blocks publishers; consumers continue",
        source="rabbitmq.com/docs/disk-alarms",
        quorum=Quorum(
            effect="quorum queues stop",
            source="RabbitMQ documentation, 'Quorum Queues': a queue is available while a majority of its members is",
            peer_ports=(25672,),
        ),
    ),
    Datastore(
        name="Elasticsearch",
        images=("elasticsearch", "opensearch"),
        at_full="refuses",
        what="indices become read-only at the flood-stage watermark; searches continue",
        source="Elasticsearch reference: cluster.routing.allocation.disk.watermark.flood_stage",
        quorum=Quorum(
            effect="writes fail",
            source="Elasticsearch reference, 'Quorum-based decision making', and 'Node settings': a node has all roles "
            "unless node.roles names some; labels of ECK and Bitnami",
            peer_ports=(9300,),  # the first of transport.port, 'Networking settings'
            role=("node.roles", "master"),
            other_labels=(
                ("elasticsearch.k8s.elastic.co/node-master", "false"),
                *(
                    ("app.kubernetes.io/component", name)
                    for name in ("data", "coordinating", "coordinating-only", "ingest")
                ),
            ),
        ),
    ),
    Datastore(name="ZooKeeper", images=("zookeeper", "kubernetes-zookeeper"), quorum=ZOOKEEPER),
    Datastore(
        name="ZooKeeper",
        images=("kafka",),  # that of Strimzi, up to release 0.45
        labels=(("strimzi.io/component-type", "zookeeper"),),
        quorum=ZOOKEEPER,
    ),
    Datastore(
        name="Kafka",
        images=("kafka", "cp-kafka", "cp-server"),
        other_labels=tuple(  # COMPONENT_TYPE of what Strimzi runs from the same image
            ("strimzi.io/component-type", name)
            for name in (
                "cruise-control",
                "kafka-connect",
                "kafka-exporter",
                "kafka-mirror-maker",
                "kafka-mirror-maker-2",
            )
        ),
        quorum=Quorum(
            effect="partition leaders cannot be elected",
            source="Kafka documentation, 'KRaft': a majority of controllers must live; labels of Strimzi and Bitnami",
            labels=(("strimzi.io/controller-role", "true"), ("app.kubernetes.io/component", "controller-eligible")),
        ),
    ),
    Datastore(
        name="Consul",
        images=("consul", "consul-enterprise"),
        has_volume=True,  # clients have none
        quorum=Quorum(
            effect="reads and writes fail",
            source="Consul documentation, 'Consensus protocol': without a quorum no new logs can be committed",
            peer_ports=(8300,),
        ),
    ),
    Datastore(
        name="Vault",
        images=("vault", "vault-enterprise", "openbao"),
        has_volume=True,  # other storage backends need none
        quorum=Quorum(
            effect="reads and writes fail", source="Vault documentation, 'Integrated storage'", peer_ports=(8201,)
        ),
    ),
    Datastore(
        name="CockroachDB",
        images=("cockroach",),
        quorum=Quorum(
            effect="reads and writes fail",
            source="CockroachDB documentation, 'Replication Layer': a range needs a majority of its replicas",
            peer_ports=(26257,),
            operator_peer_port=26258,  # DefaultGRPCPort in cockroach-operator, apis/v1alpha1/webhook.go
        ),
    ),
    Datastore(
        name="NATS JetStream",
        images=("nats",),
        has_volume=True,  # servers without JetStream have none
        quorum=Quorum(
            effect="streams stop",
            source="NATS documentation, 'JetStream Clustering': a quorum is half the cluster size + 1",
            peer_ports=(6222,),  # config.cluster.port in the chart of nats-io/k8s
        ),
    ),
    Datastore(
        name="Ceph",
        images=("*ceph*",),
        labels=(("app", "rook-ceph-mon"),),  # rook pkg/operator/ceph/cluster/mon/mon.go: AppName
        other_labels=(("mon_canary", "true"),),  # which only finds out where a monitor fits
        what="a monitor shuts down at 5% free disk space",
        source="Ceph Monitor Config Reference: mon_data_avail_crit",
        quorum=Quorum(
            effect="its volumes hang",
            source="Ceph documentation, 'High Availability Monitors': clients need one, and monitors a majority",
            deployments="rook-ceph-mon",
        ),
    ),
    Datastore(
        name="Redis Sentinel",
        images=("redis-sentinel", "valkey-sentinel"),
        at_full="runs",
        what="its configuration stays in memory",
        source="sentinelFlushConfig in sentinel.c: a warning in the log",
        quorum=Quorum(
            effect="failover is impossible, so writes fail if the master is down",
            source="Redis documentation, 'High availability with Redis Sentinel': a majority authorises a failover",
            peer_ports=(26379,),
        ),
    ),
)
UNKNOWN = Datastore(name="unknown", images=())
NO_SAVE = re.compile(r"--save\s+(\"\"|''|(?=--)|$)")  # of redis-server: keep nothing on disk
STATELESS = Datastore(
    name="stateless",
    images=(),
    at_full="runs",
    what="only log lines are lost",
    source="containerd's log writer",
)


def datastores_of(template: PodTemplate, *, has_volume: bool) -> Iterator[Datastore]:
    """The datastores in pods of *template*, each with a volume or without, in the order of their containers."""
    for container in template.containers:
        if not container.name.endswith("-agent"):  # such as vault-agent, which has the image of the store it asks
            for datastore in _with_image(container.image_name):
                if datastore.runs_in(template, container.image_name, has_volume=has_volume):
                    yield datastore


@lru_cache(maxsize=1 << 12)
def _with_image(image_name: str) -> tuple[Datastore, ...]:
    if not _any_image().match(image_name):
        return ()
    return tuple(datastore for datastore in DATASTORES if datastore.has_image(image_name))


@cache
def _any_image() -> re.Pattern[str]:
    return re.compile("|".join(translate(pattern) for datastore in DATASTORES for pattern in datastore.images))


def software_of(template: PodTemplate) -> Datastore:
    """What a pod runs: by its images; else unknown with a claim, stateless without."""
    unlisted = UNKNOWN if template.lasting_claims else STATELESS
    return next(datastores_of(template, has_volume=bool(template.lasting_claims)), unlisted)


def keeps_data(template: PodTemplate) -> bool:
    """Whether a pod runs a program that is known to keep data on disk, and is not set to keep none."""
    datastore = software_of(template)
    return datastore is not UNKNOWN and datastore.at_full != "runs" and not _is_cache(template)


def _is_cache(template: PodTemplate) -> bool:
    """Whether Redis is set to save nothing, as that of Argo CD: ``--save "" --appendonly no`` (redis.conf)."""
    return bool(NO_SAVE.search(command_line(template)))


def saves_on_sigterm(template: PodTemplate) -> bool:
    """Whether a pod writes a last snapshot on SIGTERM: Redis with save points (7.2 server.c, finishShutdown)."""
    return software_of(template).name == "Redis" and not _is_cache(template)


def command_line(template: PodTemplate) -> str:
    """The commands and arguments of all containers of a pod."""
    containers = (template.manifest.get("spec") or {}).get("containers") or ()
    return " ".join(str(word) for c in containers for word in (*(c.get("command") or ()), *(c.get("args") or ())))


def _has_labels(template: PodTemplate, labels: Labels, other_labels: Labels) -> bool:
    """Whether pods of *template* have one of *labels*, if there are any, and none of *other_labels*."""
    own = template.labels.items()
    return (not labels or bool(own & {*labels})) and not own & {*other_labels}


def _variables(template: PodTemplate) -> Iterator[tuple[str, str]]:
    """The environment variables of its containers with a value of their own."""
    for container in template.manifest.get("spec", {}).get("containers", ()):
        for variable in container.get("env") or ():
            yield variable["name"], str(variable.get("value") or "")
