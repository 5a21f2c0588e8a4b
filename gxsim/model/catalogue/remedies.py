"""The remedies of the software in the catalogue. Those of an operator with a profile are in that profile.

The first entry that applies is proposed, so those for an operator or a chart come before the general one, and the keys
of a newer chart before those of an older one. An entry with a ``resource`` applies to the pods that such a resource
owns, and one without to pods that no operator owns.

A migration installs a second store beside the first, with the same engine, from a maintained project with public
images. It never switches the architecture of a release: charts then drop or rename PVCs and StatefulSets, and read
other keys for the resources. ``withdrawn_remedies`` lists the software that has no such target.
"""

from dataclasses import replace
from functools import partial

from gxsim.model.catalogue.withdrawn_remedies import PULL_STEP, WITHDRAWN_IMAGES
from gxsim.model.k8s.remedy_entry import (
    DATA_MEMBERS,
    FREE_VOLUMES,
    MARIADB_RESOURCE,
    MIGRATION,
    MONGODB_RESOURCE,
    NO_ARBITER,
    NODES,
    ONE_COPY,
    OTHER_IMAGE,
    OWN_VOLUMES,
    PERSISTENT_DATA,
    POSTGRES_CLUSTER,
    RABBITMQ_CLUSTER,
    REDIS_CHART,
    CheckedVersions,
    RemedyCondition,
    RemedyEntry,
    RemedyPrecondition,
    RemedyStandIn,
)
from gxsim.util.sentences import Aside

BITNAMI = "bitnami"
# For the charts whose values the remedies set: the charts with workloads that each includes, from its Chart.yaml.
_EXPORTERS = ("kube-state-metrics", "prometheus-node-exporter")
INCLUDED_CHARTS = {
    "alertmanager": (),
    "argo-cd": ("redis-ha",),
    "kafka": ("zookeeper",),
    "kube-prometheus-stack": (*_EXPORTERS, "grafana", "prometheus-windows-exporter"),
    "mongodb": (),
    "prometheus": (*_EXPORTERS, "alertmanager", "prometheus-pushgateway"),
}
_migration = partial(RemedyEntry, effort=MIGRATION)
_SINGLE = RemedyCondition(max_replicas=1)
# For the resources that remedies patch, if the input has none of their kind. The sources are their CRDs.
API_VERSIONS = {
    "Alertmanager.monitoring.coreos.com": "monitoring.coreos.com/v1",
    "CephBlockPool.ceph.rook.io": "ceph.rook.io/v1",
    "Kibana.kibana.k8s.elastic.co": "kibana.k8s.elastic.co/v1",
    "OpenTelemetryCollector.opentelemetry.io": "opentelemetry.io/v1beta1",
    "Prometheus.monitoring.coreos.com": "monitoring.coreos.com/v1",
    "Setting.longhorn.io": "longhorn.io/v1beta2",
    "Volume.longhorn.io": "longhorn.io/v1beta2",
    "postgresql.acid.zalan.do": "acid.zalan.do/v1",
    POSTGRES_CLUSTER: "postgresql.cnpg.io/v1",
    RABBITMQ_CLUSTER: "rabbitmq.com/v1beta1",
}

# ---- Preconditions ----

_TWO_NODES = RemedyPrecondition(check=NODES, count=2, step="add a second node that can run its pods")
_THREE_NODES = RemedyPrecondition(check=NODES, count=3, step="add nodes until 3 can run its pods")
_THREE_NODES_OR_PENDING = replace(_THREE_NODES, condition="it needs three nodes")  # with a required anti-affinity
_FREE_VOLUMES = RemedyPrecondition(
    check=FREE_VOLUMES, step="create the PVs for the new pods ({missing} more), because nothing provisions them"
)
_OWN_VOLUMES = RemedyPrecondition(check=OWN_VOLUMES)  # With an existing claim, a chart mounts it in every replica.
_PUBLIC_IMAGE = RemedyPrecondition(check=OTHER_IMAGE, images=WITHDRAWN_IMAGES, step=PULL_STEP)
_SAME_SIZE = RemedyPrecondition(condition=Aside("carry over its resources, disk size and passwords"))
# MariaDB documentation, "Galera Cluster: Known Limitations"
_INNODB = RemedyPrecondition(condition="every table must use InnoDB and have a primary key")

# ---- Databases ----

POSTGRESQL = (
    # Bitnami's "architecture: replication" adds read replicas, but never promotes one.
    _migration(
        name="cloudnative-pg",
        action="to get automatic failover, move the data to a new CloudNativePG Cluster",
        set={"spec.instances": 3},
        scales="spec.instances",
        preconditions=(
            _TWO_NODES,
            _FREE_VOLUMES,
            RemedyPrecondition(
                check=OTHER_IMAGE,
                images=("*postgis*", "*timescale*"),
                step="find an image for CloudNativePG that has the same extensions",
            ),
        ),
        versions=(CheckedVersions(software="CloudNativePG", image="cloudnative-pg", first="1.16.0", last="1.31.0"),),
        becomes=RemedyStandIn(resource=POSTGRES_CLUSTER),
        downside="writes must stop for the import",
        source="cloudnative-pg/cloudnative-pg: docs/src/database_import.md and failover.md",
    ),
)
_DUMP = "writes must stop for a dump and a restore"
MYSQL = (
    _migration(
        name="mariadb-operator",
        when=RemedyCondition(images=("mariadb",)),
        action="move the data to a new MariaDB resource of mariadb-operator",
        set={"spec.replicas": 3, "spec.galera.enabled": True},
        scales="spec.replicas",
        preconditions=(_THREE_NODES_OR_PENDING, _FREE_VOLUMES, _INNODB),
        versions=(
            CheckedVersions(software="mariadb-operator", image="mariadb-operator", first="0.0.31", last="26.10.2"),
        ),
        becomes=RemedyStandIn(resource=MARIADB_RESOURCE),
        downside=_DUMP,
        source="mariadb-operator/mariadb-operator: docs/galera.md, high_availability.md and logical_backup.md",
    ),
    _migration(
        name="xtradb-cluster",
        when=RemedyCondition(images=("mysql", "mysql-server", "percona", "percona-server")),
        action="install Percona's operator for MySQL, and move the data to a new release of its chart pxc-db",
        set={"pxc.size": 3},
        scales="pxc.size",
        preconditions=(_THREE_NODES_OR_PENDING, _FREE_VOLUMES, _INNODB, _SAME_SIZE),
        versions=(CheckedVersions(chart="pxc-db", first="0.1.5", last="1.20.0"),),
        becomes=RemedyStandIn(images=("percona/percona-xtradb-cluster",)),
        downside=_DUMP,
        source="percona/percona-helm-charts: charts/pxc-db",
    ),
)
REDIS = (
    # This Redis is a cache without a volume, and the chart points its clients to the new Service.
    RemedyEntry(
        name="argo-cd-redis-ha",
        when=RemedyCondition(charts=("argo-cd",)),
        set={"redis-ha.enabled": True},
        preconditions=(
            _THREE_NODES_OR_PENDING,
            RemedyPrecondition(condition="new pods and Services replace the Deployment and Service of Redis"),
            RemedyPrecondition(condition="set its resources and image again below redis-ha"),
        ),
        versions=(CheckedVersions(chart="argo-cd", first="3.0.0", last="10.1.1"),),
        downside="the cache starts empty",
        source="argoproj/argo-helm: charts/argo-cd/README.md",
    ),
    _migration(
        name="redis-ha",
        when=RemedyCondition(images=("redis",)),
        action="move the data to a new release of the chart redis-ha (Redis Sentinel)",
        set={"replicas": 3},
        scales="replicas",
        preconditions=(_THREE_NODES_OR_PENDING, _FREE_VOLUMES),
        versions=(CheckedVersions(chart="redis-ha", first="4.53.0", last="4.53.0"),),
        becomes=RemedyStandIn(chart=REDIS_CHART),
        downside="to keep the data, you must stop writes and copy it",
        source="DandyDeveloper/charts: charts/redis-ha",
    ),
)
MONGODB = (
    # Two members and an arbiter need both members for a majority write. An arbiter that is only stopped keeps its vote.
    RemedyEntry(
        name="third-member",
        when=RemedyCondition(charts=("mongodb",), vendor=BITNAMI, min_replicas=2, max_replicas=2),
        set={"replicaCount": 3, "arbiter.enabled": False},
        scales="replicaCount",
        preconditions=(
            _OWN_VOLUMES,
            _THREE_NODES,
            _FREE_VOLUMES,
            _PUBLIC_IMAGE,
            RemedyPrecondition(
                check=NO_ARBITER,
                step="take the arbiter out of the replica set with rs.remove",
                condition="an arbiter must leave the replica set first, by rs.remove",
            ),
            RemedyPrecondition(condition="with externalAccess, the new member needs its own address or port"),
        ),
        versions=(CheckedVersions(chart="mongodb", first="8.2.0", last="17.0.2"),),
        becomes=RemedyStandIn(removes=("-arbiter",)),
        downside="it needs one more volume, and removes the StatefulSet and Service of the arbiter",
        source="bitnami/charts: mongodb",
    ),
    _migration(
        name="mongodb-operator",
        when=_SINGLE,
        action="move the data to a new MongoDBCommunity resource of MongoDB's operator",
        set={"spec.members": 3},
        scales="spec.members",
        preconditions=(_THREE_NODES, _FREE_VOLUMES),
        versions=(
            CheckedVersions(software="mongodb-kubernetes", image="mongodb-kubernetes", first="1.0.0", last="1.17.1"),
        ),
        becomes=RemedyStandIn(resource=MONGODB_RESOURCE),
        downside=f"{_DUMP}, and clients must name the replica set",
        source="mongodb/mongodb-kubernetes: mongodb-community-operator/api/v1/mongodbcommunity_types.go",
    ),
)
_ECK = CheckedVersions(software="ECK", image="eck-operator", first="1.0.0", last="3.5.0")
ELASTICSEARCH = (
    RemedyEntry(
        name="three-nodes",
        when=_SINGLE,
        resource="Elasticsearch.elasticsearch.k8s.elastic.co",
        action="set count: 3 in the nodeSet of its Elasticsearch resource",
        preconditions=(_THREE_NODES, RemedyPrecondition(condition="each new pod needs a volume of the same size")),
        versions=(_ECK,),
        downside="an index survives a node only if its number_of_replicas is at least 1",
        source="elastic/cloud-on-k8s: pkg/apis/elasticsearch/v1/elasticsearch_types.go",
    ),
)

# ---- Brokers ----

# A virtual host keeps its default type whatever rabbitmq.conf says, and a queue keeps its type. After a change of an
# old host's default, clients fail when they declare their queues again. So the queues move to a new host.
_NEW_VHOST = "run rabbitmqctl add_vhost NAME --default-queue-type quorum, and move the users, queues and clients there"
_QUORUM_QUEUES = _migration(
    name="quorum-queues",
    when=RemedyCondition(risk=ONE_COPY, min_replicas=3),
    action=_NEW_VHOST,
    versions=(CheckedVersions(software="RabbitMQ", image="rabbitmq", first="3.10.8", last="4.3.5"),),
    becomes=RemedyStandIn(store="copies=3"),
    downside="only the new virtual host gets quorum queues, and only for durable queues that name no other type",
    source="rabbitmq/rabbitmq-website: docs/vhosts.md; rabbitmq/rabbitmq-server: add_vhost_command.ex",
)
_CLUSTERED = RemedyStandIn(store="copies=3, clustered=true")
_ONCE_JOINED = f"wait until all members have joined, {_NEW_VHOST}"  # A queue gets the members that exist at its start.
RABBITMQ = (
    _QUORUM_QUEUES,
    replace(_QUORUM_QUEUES, resource=RABBITMQ_CLUSTER, becomes=_CLUSTERED),
    replace(
        _QUORUM_QUEUES,
        when=RemedyCondition(risk=ONE_COPY, max_replicas=2),
        resource=RABBITMQ_CLUSTER,
        action="",
        set={"spec.replicas": 3},
        scales="spec.replicas",
        then=_ONCE_JOINED,
        preconditions=(_THREE_NODES, _FREE_VOLUMES, _PUBLIC_IMAGE),
        becomes=_CLUSTERED,
    ),
    _migration(
        name="new-cluster",
        when=RemedyCondition(risk=ONE_COPY, max_replicas=2),
        action="create a new RabbitmqCluster of RabbitMQ's operator",
        set={"spec.replicas": 3},
        scales="spec.replicas",
        then=_ONCE_JOINED,
        preconditions=(_THREE_NODES, _FREE_VOLUMES),
        versions=(CheckedVersions(software="RabbitMQ's operator", first="1.0.0", last="2.22.3"),),
        becomes=replace(_CLUSTERED, resource=RABBITMQ_CLUSTER),
        downside="its quorum queues start empty, so drain the old queues",
        source="rabbitmq/cluster-operator: api/v1beta1/rabbitmqcluster_types.go",
    ),
)
# A higher min.insync.replicas would also apply to the topics that still have one copy, and could stop their writes.
_TOPIC_COPIES = _migration(
    name="topic-copies",
    when=RemedyCondition(risk=ONE_COPY, charts=("kafka",), vendor=BITNAMI, min_replicas=3),
    set={"overrideConfiguration": {"default.replication.factor": 3}},
    then="give the existing topics 3 copies with kafka-reassign-partitions.sh",
    preconditions=(
        RemedyPrecondition(check=DATA_MEMBERS, count=3),
        RemedyPrecondition(check=PERSISTENT_DATA, step="back up its topics, which have no PVC to outlast a restart"),
        _PUBLIC_IMAGE,
        RemedyPrecondition(condition="if the release has its own config or existingConfigmap, set the factor there"),
    ),
    versions=(CheckedVersions(chart="kafka", first="32.0.0", last="32.4.4"),),
    becomes=RemedyStandIn(store="copies=3"),
    downside="the brokers restart, and the topics take three times the disk space",
    source="bitnami/charts: kafka",
)
KAFKA = (
    _TOPIC_COPIES,
    replace(
        _TOPIC_COPIES,
        set={},
        append={"extraConfig": "default.replication.factor=3"},
        versions=(CheckedVersions(chart="kafka", first="24.0.0", last="31.5.0"),),
    ),
    replace(
        _TOPIC_COPIES,
        set={"defaultReplicationFactor": 3},
        versions=(CheckedVersions(chart="kafka", first="1.4.0", last="23.0.7"),),
    ),
)

# ---- Monitoring ----

_PROMETHEUS_OPERATOR = (
    CheckedVersions(software="Prometheus Operator", image="prometheus-operator", first="0.3.0", last="0.93.0"),
    CheckedVersions(chart="kube-prometheus-stack", first="9.3.4", last="88.5.3"),
)
_SCRAPES_TWICE = "it doubles memory, disk and scrapes, and the new server has no history"
PROMETHEUS = (
    RemedyEntry(
        name="replicas",
        when=_SINGLE,
        resource="Prometheus.monitoring.coreos.com",
        set={"spec.replicas": 2},
        scales="spec.replicas",
        chart_keys={"kube-prometheus-stack": "prometheus.prometheusSpec.replicas"},
        preconditions=(_TWO_NODES, _FREE_VOLUMES, _PUBLIC_IMAGE),
        versions=_PROMETHEUS_OPERATOR,
        downside=_SCRAPES_TWICE,
        source="prometheus-community/helm-charts: charts/kube-prometheus-stack/values.yaml",
    ),
    RemedyEntry(
        name="replicas",
        when=RemedyCondition(charts=("prometheus",), vendor="prometheus/", max_replicas=1),
        set={"server.replicaCount": 2},
        scales="server.replicaCount",
        preconditions=(_OWN_VOLUMES, _TWO_NODES, _FREE_VOLUMES),
        versions=(CheckedVersions(chart="prometheus", first="11.12.1", last="29.27.0"),),
        downside=_SCRAPES_TWICE,
        source="prometheus-community/helm-charts: charts/prometheus/values.yaml",
    ),
    _migration(
        name="second-server",
        when=_SINGLE,
        action="install a second Prometheus server beside it, with the same configuration and its own volume",
        preconditions=(_TWO_NODES, RemedyPrecondition(condition="its clients must be able to ask either server")),
        versions=(CheckedVersions(chart="prometheus", last="29.27.0"),),
        downside=_SCRAPES_TWICE,
        source="Prometheus FAQ, 'Can Prometheus be made highly available?'",
    ),
)
ALERTMANAGER = (
    RemedyEntry(
        name="replicas",
        when=_SINGLE,
        resource="Alertmanager.monitoring.coreos.com",
        set={"spec.replicas": 3},
        scales="spec.replicas",
        chart_keys={"kube-prometheus-stack": "alertmanager.alertmanagerSpec.replicas"},
        preconditions=(_TWO_NODES, _FREE_VOLUMES, _PUBLIC_IMAGE),
        versions=_PROMETHEUS_OPERATOR,
        downside="it needs two more pods",
        source="prometheus-community/helm-charts: charts/kube-prometheus-stack/values.yaml",
    ),
    RemedyEntry(
        name="replicas",
        when=RemedyCondition(charts=("alertmanager",), max_replicas=1),
        set={"replicaCount": 3},
        scales="replicaCount",
        preconditions=(_OWN_VOLUMES, _TWO_NODES, _FREE_VOLUMES),
        versions=(CheckedVersions(chart="alertmanager", first="0.5.0", last="1.42.0"),),  # Older ones name no peers.
        downside="it needs two more pods, and Prometheus must send its alerts to each of them",
        source="prometheus-community/helm-charts: charts/alertmanager",
    ),
    _migration(
        name="cluster",
        when=_SINGLE,
        action="install 3 new Alertmanager pods that name each other in --cluster.peer, each with its own volume",
        preconditions=(_TWO_NODES,),
        versions=(CheckedVersions(chart="alertmanager", last="1.42.0"),),
        downside="they start without its silences, and Prometheus must send its alerts to each of them",
        source="prometheus-community/helm-charts: charts/alertmanager/templates/statefulset.yaml",
    ),
)
GRAFANA = (
    _migration(
        name="external-database",
        when=_SINGLE,
        action="install a second Grafana beside it, with 2 replicas that share a MySQL or PostgreSQL database",
        preconditions=(_TWO_NODES, RemedyPrecondition(condition="that database needs a failover of its own")),
        versions=(CheckedVersions(chart="grafana", last="10.5.15"),),
        downside="the dashboards and users in its SQLite file must be moved, and alerting needs its own HA mode",
        source="grafana/grafana: docs/sources/setup-grafana/set-up-for-high-availability.md",
    ),
)
_COLLECTOR = "OpenTelemetryCollector.opentelemetry.io"
_COLLECTOR_VERSIONS = CheckedVersions(
    software="OpenTelemetry Operator", image="opentelemetry-operator", first="0.11.0", last="0.158.0"
)
_AUTOSCALER_ALLOWS = RemedyPrecondition(condition="its maxReplicas must be at least 2")
_COLLECTS_TWICE = "a receiver that scrapes or polls then collects its data twice"
OPENTELEMETRY_COLLECTOR = (
    RemedyEntry(
        name="min-replicas",
        when=RemedyCondition(max_replicas=1, autoscaled=True),
        resource=_COLLECTOR,
        set={"spec.autoscaler.minReplicas": 2},
        preconditions=(_OWN_VOLUMES, _TWO_NODES, _AUTOSCALER_ALLOWS),
        versions=(replace(_COLLECTOR_VERSIONS, first="0.67.0"),),
        downside=_COLLECTS_TWICE,
        source="open-telemetry/opentelemetry-operator: apis/v1beta1/common.go",
    ),
    RemedyEntry(
        name="replicas",
        when=RemedyCondition(max_replicas=1, autoscaled=False),
        resource=_COLLECTOR,
        set={"spec.replicas": 2},
        scales="spec.replicas",
        preconditions=(_OWN_VOLUMES, _TWO_NODES),
        versions=(_COLLECTOR_VERSIONS,),
        downside=_COLLECTS_TWICE,
        source="open-telemetry/opentelemetry-operator: apis/v1beta1/common.go",
    ),
)

# ---- Infrastructure ----

HARBOR = (
    _migration(
        name="external-state",
        when=_SINGLE,
        action="move the images to a new release of the chart harbor",
        set={
            "database.type": "external",
            "redis.type": "external",
            **{f"{part}.replicas": 2 for part in ("core", "jobservice", "portal", "registry")},
        },
        preconditions=(
            _TWO_NODES,
            RemedyPrecondition(condition="it needs a redundant PostgreSQL and Redis, and ReadWriteMany volumes"),
        ),
        versions=(CheckedVersions(chart="harbor", first="1.0.0", last="1.19.1"),),
        downside="its projects and users must be moved too",
        source="goharbor/harbor-helm: docs/High Availability.md",
    ),
)
DEX = (
    _migration(
        name="shared-storage",
        when=_SINGLE,
        action="install a standalone Dex beside it, with 2 replicas whose storage is Kubernetes, etcd or PostgreSQL",
        preconditions=(_TWO_NODES,),
        versions=(CheckedVersions(software="Dex", image="dex", last="2.45.1"),),
        downside="its clients need the new issuer",
        source="Argo CD manual, 'High Availability': its own Dex has an in-memory database, so it must run once",
    ),
)
GATEKEEPER = (
    # Without --operation one pod does everything, and audit and status are singletons.
    _migration(
        name="split-operations",
        when=_SINGLE,
        action=(
            "run several pods with only --operation=webhook and --operation=mutation-webhook, and one pod with all "
            "other operations"
        ),
        preconditions=(_TWO_NODES,),
        versions=(CheckedVersions(software="Gatekeeper", image="gatekeeper", first="3.7.0", last="3.23.0"),),
        downside="it needs a second Deployment, and an operation that neither of them names stops",
        source="open-policy-agent/gatekeeper: website/docs/operations.md",
    ),
)

# ---- Pods that the catalogue knows by their owner and labels, and not by their image ----

_ENVOY_LABELS = {"gateway.envoyproxy.io/owning-gateway-name": "*"}
_ENVOY_GATEWAY = CheckedVersions(software="Envoy Gateway", image="envoyproxy/gateway", first="0.3.0", last="1.9.0")
_ENVOY_PROXY = RemedyPrecondition(condition="the Gateway or its class must name that EnvoyProxy in parametersRef")
BY_OWNER = (
    RemedyEntry(
        name="count",
        when=RemedyCondition(max_replicas=1, labels={"kibana.k8s.elastic.co/name": "*"}),
        resource="Kibana.kibana.k8s.elastic.co",
        set={"spec.count": 2},
        scales="spec.count",
        preconditions=(_TWO_NODES,),
        versions=(_ECK,),
        downside="it needs one more pod",
        source="elastic/cloud-on-k8s: pkg/apis/kibana/v1/kibana_types.go",
    ),
    RemedyEntry(
        name="min-replicas",
        when=RemedyCondition(max_replicas=1, labels=_ENVOY_LABELS, autoscaled=True),
        resource="Gateway.gateway.networking.k8s.io",
        action="set spec.provider.kubernetes.envoyHpa.minReplicas: 2 in the EnvoyProxy of its Gateway",
        preconditions=(_TWO_NODES, _AUTOSCALER_ALLOWS),
        versions=(replace(_ENVOY_GATEWAY, first="1.0.0"),),
        downside="it needs one more pod",
        source="envoyproxy/gateway: EnvoyProxyKubernetesProvider",
    ),
    RemedyEntry(
        name="replicas",
        when=RemedyCondition(max_replicas=1, labels=_ENVOY_LABELS, autoscaled=False),
        resource="Gateway.gateway.networking.k8s.io",
        action="set spec.provider.kubernetes.envoyDeployment.replicas: 2 in the EnvoyProxy of its Gateway",
        preconditions=(_TWO_NODES, _ENVOY_PROXY),
        versions=(_ENVOY_GATEWAY,),
        downside="it needs one more pod",
        source="envoyproxy/gateway: EnvoyProxyKubernetesProvider",
    ),
)
