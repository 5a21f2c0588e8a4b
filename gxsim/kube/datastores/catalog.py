"""The catalog of datastores, recognized by image: their behavior on a full disk and their quorum rules.

``DATASTORES`` includes programs that store data incidentally, such as Prometheus. An operator profile refers to its
entries by name, or adds its own, and takes precedence over the image.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass, replace
from fnmatch import fnmatchcase, translate
from functools import cache, lru_cache
from typing import Literal

from gxsim.model.k8s.operator_profile import SERVER, StoredData
from gxsim.model.k8s.pod import PodTemplate

# Behavior on a full disk. ends: the process exits, and again at each start until space is freed. refuses: reads work
# and writes fail. drops: it keeps running but loses incoming data. runs: it has nothing that it must write.
AtFull = Literal["ends", "refuses", "drops", "runs"]
Labels = tuple[tuple[str, str], ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class Quorum:
    """Which pods of a datastore vote, and the ``effect`` of losing a majority of them.

    Members are the pods of a StatefulSet, or of all Deployments in a namespace whose names start with ``deployments``.
    All members vote by default. If set, a voter must have one of ``labels``, none of ``other_labels``, and a volume
    (``has_volume``). ``role`` is an environment variable and the value that it must include if it is defined. With
    ``needs_log``, a member that starts without its data cannot vote, except in Bitnami images, whose script re-adds it.

    Members connect on all ``peer_ports``, the documented defaults, or on ``operator_peer_port`` if they declare it.
    With ``one_way_is_enough``, two members communicate as long as either can connect to the other.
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
        """True if nothing is served without a quorum. Otherwise reads, or part of the data, remain available."""
        return self.effect in ("reads and writes fail", "its volumes hang")

    def is_voter(self, template: PodTemplate, *, has_volume: bool) -> bool:
        """Return True if pods of *template* are voting members. *has_volume* says whether they have a PVC."""
        name, role = self.role
        values = [value for key, value in _env_variables(template) if key == name]
        return (
            _has_labels(template, self.labels, self.other_labels)
            and (has_volume or not self.has_volume)
            and all(role in re.split(r"[\s,]+", value) for value in values)
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class Datastore:
    """A program that stores data, with its reaction to ENOSPC and its quorum rules, if any.

    With ``has_volume``, pods without a PVC only share its image.
    """

    name: str
    images: tuple[str, ...]  # Glob patterns for the image's last path component, without the tag.
    has_volume: bool = False
    at_full: AtFull = "ends"
    what: str = "an application with a volume is assumed to exit on its first failed write"
    source: str = "assumed from the behaviour of most databases"
    quorum: Quorum | None = None

    def has_image(self, image_name: str) -> bool:
        return any(fnmatchcase(image_name, pattern) for pattern in self.images)


WRITES_WAIT = "writes block until space is freed; reads continue"
FULL_MYSQL = "MySQL Reference Manual, 'How MySQL Handles a Full Disk'"
ZOOKEEPER = Quorum(
    effect="reads and writes fail",
    source="ZooKeeper Administrator's Guide: 'For the ZooKeeper service to be active, there must be a majority'",
    peer_ports=(2888, 3888),  # Follower connections to the leader, and elections.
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
            one_way_is_enough=True,  # It uses the other member's stream or its own pipeline: pick in rafthttp/peer.go.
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
            has_volume=True,  # Routers (mongos) have no volume.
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
            peer_ports=(9300,),  # The first value of transport.port, 'Networking settings'.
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
        name="Kafka",
        images=("kafka", "cp-kafka", "cp-server"),
        quorum=Quorum(
            effect="partition leaders cannot be elected",
            source="Kafka documentation, 'KRaft': a majority of controllers must live; label of Bitnami",
            labels=(("app.kubernetes.io/component", "controller-eligible"),),
        ),
    ),
    Datastore(
        name="Consul",
        images=("consul", "consul-enterprise"),
        has_volume=True,  # Clients have no volume.
        quorum=Quorum(
            effect="reads and writes fail",
            source="Consul documentation, 'Consensus protocol': without a quorum no new logs can be committed",
            peer_ports=(8300,),
        ),
    ),
    Datastore(
        name="Vault",
        images=("vault", "vault-enterprise", "openbao"),
        has_volume=True,  # Other storage backends need no volume.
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
        has_volume=True,  # Servers without JetStream have no volume.
        quorum=Quorum(
            effect="streams stop",
            source="NATS documentation, 'JetStream Clustering': a quorum is half the cluster size + 1",
            peer_ports=(6222,),  # config.cluster.port in the chart of nats-io/k8s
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
NO_SAVE = re.compile(r"--save\s+(\"\"|''|(?=--)|$)")  # The redis-server option that disables snapshots.
STATELESS = Datastore(
    name="stateless",
    images=(),
    at_full="runs",
    what="only log lines are lost",
    source="containerd's log writer",
)


def find_datastores(template: PodTemplate, *, has_volume: bool) -> Iterator[Datastore]:
    """Yield the datastores that pods of *template* run, in container order. *has_volume* means they have a PVC."""
    component = template.managed and template.managed.component
    if component and component.datastore and template.containers:
        yield _from_profile(component.datastore, component.source, template.containers[0].image_name)
    if component and (component.datastore or not component.stores_data):
        return
    for container in template.containers:
        # Agents such as vault-agent use the image of the datastore they call.
        if not container.name.endswith("-agent"):
            for datastore in _with_image(container.image_name):
                if has_volume or not datastore.has_volume:
                    yield datastore


@lru_cache(maxsize=1 << 8)
def _from_profile(stored: StoredData, source: str, image_name: str) -> Datastore:
    """Build the datastore that a profile describes, from the catalog's entry of that name if there is one."""
    known = next((datastore for datastore in DATASTORES if datastore.name == stored.name), None)
    datastore = known or Datastore(name=stored.name, images=())
    if stored.full_disk:
        datastore = replace(datastore, at_full="ends", what=stored.full_disk, source=source)
    quorum = datastore.quorum or Quorum(effect="reads and writes fail", source=source)
    quorum = replace(
        quorum,
        effect=stored.without_quorum or quorum.effect,
        deployments=stored.quorum_name,
        labels=(),
        other_labels=(),
    )
    return replace(datastore, images=(image_name,), quorum=quorum if stored.votes else None)


@lru_cache(maxsize=1 << 12)
def _with_image(image_name: str) -> tuple[Datastore, ...]:
    """Return the datastores in the catalog that have an image pattern matching *image_name*."""
    if not _any_image().match(image_name):
        return ()
    return tuple(datastore for datastore in DATASTORES if datastore.has_image(image_name))


@cache
def _any_image() -> re.Pattern[str]:
    """Compile one regular expression that matches the image name of any datastore in the catalog."""
    return re.compile("|".join(translate(pattern) for datastore in DATASTORES for pattern in datastore.images))


def identify_datastore(template: PodTemplate) -> Datastore:
    """Return the datastore that pods of *template* run, else UNKNOWN if they have a PVC and STATELESS if not."""
    unlisted = UNKNOWN if template.persistent_claims else STATELESS
    return next(find_datastores(template, has_volume=bool(template.persistent_claims)), unlisted)


def keeps_data(template: PodTemplate) -> bool:
    """Return True if pods of *template* run a known datastore that is configured to persist data."""
    datastore = identify_datastore(template)
    return datastore is not UNKNOWN and datastore.at_full != "runs" and not _is_cache(template)


def has_disposable_files(template: PodTemplate) -> bool:
    """Return True for an operator's internal pods that hold no data of their own, only files such as logs."""
    component = template.managed and template.managed.component
    if not (component and component.internal) or component.datastore:
        return False
    return component.volumes is None or component.volumes.layout == SERVER


def _is_cache(template: PodTemplate) -> bool:
    """Return True if Redis persistence is off, as in Argo CD's ``--save "" --appendonly no`` (redis.conf)."""
    return bool(NO_SAVE.search(command_line(template)))


def saves_on_sigterm(template: PodTemplate) -> bool:
    """Return True if the pod is a Redis that saves a snapshot on SIGTERM (finishShutdown in 7.2 server.c)."""
    return identify_datastore(template).name == "Redis" and not _is_cache(template)


def command_line(template: PodTemplate) -> str:
    """Join the commands and arguments of all containers in *template* into one string."""
    containers = (template.manifest.get("spec") or {}).get("containers") or ()
    return " ".join(str(word) for c in containers for word in (*(c.get("command") or ()), *(c.get("args") or ())))


def _has_labels(template: PodTemplate, labels: Labels, other_labels: Labels) -> bool:
    """Return True if *template* has one of *labels* (if any are given) and none of *other_labels*."""
    pod_labels = template.labels.items()
    return (not labels or bool(pod_labels & {*labels})) and not pod_labels & {*other_labels}


def _env_variables(template: PodTemplate) -> Iterator[tuple[str, str]]:
    """Yield the (name, literal value) of each container's environment variables."""
    for container in template.manifest.get("spec", {}).get("containers", ()):
        for variable in container.get("env") or ():
            yield variable["name"], str(variable.get("value") or "")
