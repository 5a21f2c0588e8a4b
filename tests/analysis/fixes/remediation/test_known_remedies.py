"""Which remedy applies where, and that a person who sets its printed keys gets its printed gain."""

import json
import math

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.analysis.fixes.remediation.remedy_files import build_remedy_values
from gxsim.analysis.fixes.remediation.remedy_finder import NO_STAND_IN, NO_WORKLOAD, RemedyFinder
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.custom_resources.scaled_workloads import list_remedies
from gxsim.loader.operators.documents import read_profiles
from gxsim.model.k8s.remedy_entry import LOCAL_VOLUME, NO_FAILOVER, ONE_COPY, OPERATOR_DOWN, STUCK_POD, VOLUME_DOWN
from tests.support import builders as k8s
from tests.support.cases import operator_clusters as ops
from tests.support.cases import remedy_clusters as clusters
from tests.support.cases.remedy_clusters import DELETE_BOTH, load, owned, store

MONITORING = "monitoring.coreos.com/v1"
KIBANA = {"kibana.k8s.elastic.co/name": "main"}
# By the name of the entry and what it edits: a cluster, the namespace of the victim, and the nodes that may fail.
SETTINGS = {
    ("pod-deletion-policy", "Setting"): (clusters.longhorn_client(), "shop", "a"),
    ("volume-replicas", "Volume"): (clusters.longhorn_client(DELETE_BOTH, "c"), "shop", "bc"),
    ("second-replica", "Volume"): (clusters.longhorn_client(DELETE_BOTH, "b", nodes="ab"), "shop", "b"),
    ("pool-size", "CephBlockPool"): (clusters.ceph_client(), "shop", "abc"),
    ("instances", "Cluster"): (clusters.cnpg(), "pg", "abc"),
    ("instances", "postgresql"): (clusters.zalando(), "pg", "abc"),
    ("operator-replicas", "cloudnative-pg"): (clusters.cnpg("abc", "a"), "pg", "a"),
    ("replicas", "Prometheus"): (owned("Prometheus", MONITORING, "prometheus/prometheus:v3"), "ops", "abcd"),
    ("replicas", "Alertmanager"): (owned("Alertmanager", MONITORING, "prometheus/alertmanager:1"), "ops", "abcd"),
    ("replicas", "OpenTelemetryCollector"): (
        owned("OpenTelemetryCollector", "opentelemetry.io/v1beta1", "opentelemetry-collector:1"),
        "ops",
        "abcd",
    ),
    ("count", "Kibana"): (
        owned("Kibana", "kibana.k8s.elastic.co/v1", "kibana:8", "count", labels=KIBANA),
        "ops",
        "abcd",
    ),
}


def find(case, key, *risks):
    state = SimulationStart(case).state
    workload = next(owner.workload for owner in state.owners if owner.key == key)
    return RemedyFinder(state, case.objects).for_workload(workload, risks or (NO_FAILOVER, ONE_COPY))


def list_names(case, key, *risks):
    return [remedy.name for remedy in find(case, key, *risks)]


def apply(case, remedies):
    return apply_changes(case, {"changes": [f"remedy={remedy.argument}" for remedy in remedies]})


@pytest.mark.slow_variations
@pytest.mark.parametrize(("name", "edited"), SETTINGS)
def test_the_printed_keys_give_the_printed_gain(name, edited):
    objects, namespace, nodes = SETTINGS[name, edited]
    case = load(*objects)
    remedy, before_s, after_s = clusters.try_remedy(case, name)
    assert before_s > 300
    target = f"{remedy.target.namespace}/{remedy.target.kind.lower()}/{remedy.target.name}"
    changed = apply_changes(
        case, {"set": [f"{target}:{key}={json.dumps(value)}" for key, value in remedy.values.items()]}
    )
    assert [note.subject for note in changed.notes if note.gap and note not in case.notes] == []
    assert clusters.worst_downtime_s(changed, namespace, nodes) == pytest.approx(after_s, abs=15)


def test_every_setting_that_is_simulated_has_such_a_test():
    """The values of a chart take the chart itself; see ``test_remedy_charts``."""
    entries = (entry for _, entry in list_remedies(read_profiles(())) if not (entry.is_migration or entry.when.charts))
    simulated = (entry for entry in entries if entry.set and not entry.when.autoscaled)
    edits = {(entry.name, entry.resource.partition(".")[0] or next(iter(entry.chart_keys))) for entry in simulated}
    assert edits == SETTINGS.keys()


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("image", "chart", "name", "pods", "downtime_s"),
    [
        ("postgres:17", "", "cloudnative-pg", 3, (50, 80)),
        ("mysql:8", "", "xtradb-cluster", 3, (5, 15)),
        ("bitnami/mariadb:11", "mariadb-20.0.0", "mariadb-operator", 3, (5, 15)),
        ("bitnami/redis:8", "redis-20.0.0", "redis-ha", 5, (10, 20)),
        ("redis:8", "", "redis-ha", 5, (10, 20)),
        ("bitnami/mongodb:8", "mongodb-16.0.0", "mongodb-operator", 3, (25, 35)),
        ("mongo:8", "", "mongodb-operator", 3, (25, 35)),
        ("bitnami/rabbitmq:4", "rabbitmq-16.0.0", "new-cluster", 3, (5, 15)),
        ("rabbitmq:4", "", "new-cluster", 3, (5, 15)),
    ],
)
def test_a_migration_keeps_the_service_and_is_never_a_patch(image, chart, name, pods, downtime_s):
    case = load(*store("shop/db", image, chart=chart))
    [remedy] = find(case, "shop/db")
    assert (remedy.name, remedy.entry.is_migration, remedy.is_patch) == (name, True, False)
    after = apply(case, [remedy])
    assert [pod.ready for pod in after.cluster.pods] == [True] * pods
    servers = [pod for pod in after.cluster.pods if pod.template.claims]
    assert [pod.template.containers[0].requests["cpu"] for pod in servers] == [1000] * 3
    assert "shop/db" in {service.key for service in after.cluster.services}
    assert downtime_s[0] <= clusters.worst_downtime_s(after, "shop") <= downtime_s[1]


def test_a_read_replica_shares_the_migration_of_its_primary():
    release = {"app.kubernetes.io/instance": "prod"}
    primary = store("shop/primary", "bitnami/postgresql:17", labels=release | {"app": "primary"})
    is_replica = {"POSTGRES_REPLICATION_MODE": "slave"}
    case = load(
        *primary, *store("shop/read", "bitnami/postgresql:17", "b", labels=release | {"app": "read"}, env=is_replica)
    )
    assert find(case, "shop/read") == find(case, "shop/primary") != []
    pods = apply(case, find(case, "shop/read")).cluster.pods
    assert sorted(pod.name for pod in pods) == ["primary-ha-1", "primary-ha-2", "primary-ha-3"]


def test_a_third_data_member_replaces_the_arbiter():
    mode = "MONGODB_REPLICA_SET_MODE"
    members = store("shop/db", "bitnami/mongodb:8", "ab", chart="mongodb-16.0.0", env={mode: "primary"})
    container = k8s.container(image="bitnami/mongodb:8", env=[{"name": mode, "value": "arbiter"}])
    case = load(*members, *k8s.running(k8s.stateful_set("shop/db-arbiter", containers=[container]), "c"))
    [remedy] = find(case, "shop/db")
    assert remedy.values == {"replicaCount": 3, "arbiter.enabled": False}
    assert "rs.remove" in remedy.first_steps[-1]
    assert not remedy.is_patch
    after = apply(case, [remedy])
    assert sorted(pod.name for pod in after.cluster.pods) == ["db-0", "db-1", "db-2"]
    assert clusters.worst_downtime_s(case, "shop", "a") == math.inf
    assert clusters.worst_downtime_s(after, "shop", "a") == pytest.approx(30)


def test_a_local_volume_moves_to_longhorn_together_with_the_policy_that_frees_it():
    longhorn = [*ops.longhorn(), k8s.storage_class("longhorn", ops.LONGHORN)]
    case = load(*longhorn, *store("shop/wiki", "wiki:1", is_local=True))
    [remedy] = find(case, "shop/wiki", LOCAL_VOLUME)
    assert remedy.requires.values == {"value": DELETE_BOTH}
    after = apply(case, [remedy])
    assert sorted(pvc.storage_class for pvc in after.cluster.claims) == ["disks", "longhorn"]
    assert 300 < clusters.worst_downtime_s(after, "shop") < 420
    assert find(load(*ops.longhorn(), *store("shop/wiki", "wiki:1", is_local=True)), "shop/wiki", LOCAL_VOLUME) == []
    assert find(load(*longhorn, *store("shop/wiki", "wiki:1")), "shop/wiki", LOCAL_VOLUME) == []


@pytest.mark.parametrize(
    "objects",
    [
        store("shop/db", "postgres:17", "abc", env={"PATRONI_SCOPE": "db"}),
        store("shop/db", "postgres:17", owner=("PostgresCluster", "db")),
        store("shop/db", "bitnami/mongodb:8", "abc", chart="mongodb-16.0.0"),
        store("shop/db", "bitnami/kafka:4", chart="kafka-32.0.0"),
        store("shop/db", "shop/ledger:1"),
        store("shop/db", "bitnami/minio:2025", chart="minio-17.0.0"),
        store("shop/db", "bitnami/valkey:8", chart="valkey-4.0.0"),
    ],
    ids=[
        "has a failover",
        "another operator",
        "three members",
        "too few brokers",
        "unknown software",
        "MinIO",
        "Valkey",
    ],
)
def test_no_remedy_is_offered_where_none_fits(objects):
    assert find(load(*objects), "shop/db") == []


def test_topics_get_more_copies_only_while_they_may_have_one():
    assert list_names(load(*store("mq/bus", "bitnami/kafka:4", "abc", chart="kafka-32.0.0")), "mq/bus") == [
        "topic-copies"
    ]
    configured = {"KAFKA_CFG_DEFAULT_REPLICATION_FACTOR": "3"}
    assert (
        list_names(load(*store("mq/bus", "bitnami/kafka:4", "abc", chart="kafka-32.0.0", env=configured)), "mq/bus")
        == []
    )


@pytest.mark.parametrize(
    ("objects", "names"),
    [
        (clusters.longhorn_client(), ["pod-deletion-policy"]),
        (clusters.longhorn_client("delete-statefulset-pod"), ["pod-deletion-policy"]),
        (clusters.longhorn_client("delete-deployment-pod"), []),
        (clusters.longhorn_client(DELETE_BOTH, "c"), ["volume-replicas"]),
        (clusters.longhorn_client(DELETE_BOTH, "a", dataLocality="strict-local"), []),  # Longhorn allows one copy.
        (clusters.ceph_client(), ["pool-size"]),
        (clusters.ceph_client(3), []),
        (clusters.ceph_client(4, "4"), []),  # It would lose a copy.
    ],
)
def test_a_storage_system_is_changed_only_where_it_is_the_limit(objects, names):
    assert list_names(load(*objects), "shop/web", STUCK_POD, VOLUME_DOWN) == names


def test_the_controllers_of_strimzi_are_not_scaled():
    labels = {"strimzi.io/cluster": "bus", "strimzi.io/controller-role": "true"}
    [remedy] = find(load(*store("mq/bus", "strimzi/kafka:1", labels=labels)), "mq/bus")
    assert (remedy.entry.is_migration, remedy.values, remedy.obstacle) == (True, {}, NO_STAND_IN)


def test_a_chart_that_defines_the_resource_gets_its_own_key():
    image, owner = "prometheus/prometheus:v3", ("Prometheus", "main")
    [plain] = find(load(*store("ops/server", image, owner=owner)), "ops/server")
    [charted] = find(load(*store("ops/server", image, owner=owner, chart="kube-prometheus-stack-70.0.0")), "ops/server")
    assert (plain.values, build_remedy_values(plain)) == ({"spec.replicas": 2}, None)
    assert build_remedy_values(charted) == {"prometheus": {"prometheusSpec": {"replicas": 2}}}


@pytest.mark.parametrize(("release", "key"), [("prod", "alertmanager.replicaCount"), ("other", "replicaCount")])
def test_the_values_of_a_dependency_are_below_its_name(release, key):
    labels = {"helm.sh/chart": "shop-1.0.0", "app.kubernetes.io/instance": release}
    web = k8s.running(k8s.deployment("shop/web", metadata={"labels": labels}), "b")
    alerts = store("shop/alerts", "prometheus/alertmanager:v0.28.0", chart="alertmanager-1.0.0")
    [remedy] = find(load(*alerts, *web), "shop/alerts")
    assert remedy.values == {key: 3}


def test_a_remedy_is_found_again_by_its_argument():
    case = load(*store("shop/db", "postgres:17"), *store("uat/db", "postgres:17", "b"))
    finder, where = RemedyFinder(SimulationStart(case).state, case.objects), Argument("changes", "remedy")
    [remedy] = find(case, "uat/db")
    assert finder.parse(remedy.argument, where) == remedy
    with pytest.raises(ScenarioError, match="add the namespace"):
        finder.parse("cloudnative-pg:db", where)
    with pytest.raises(ScenarioError, match="cloudnative-pg:uat/db"):
        finder.parse("cloudnativepg:uat/db", where)


def test_a_remedy_in_the_profile_of_a_user_is_tried():
    remedy = {"name": "standby", "resource": "Queue.example.com", "set": {"spec.size": 2}, "scales": "spec.size"}
    component = {
        "name": "member",
        "match": {"owners": ["Queue"]},
        "groupLabel": "queue",
        "role": {"labels": ["state"], "leader": ["active"], "failover": {"detection": "Lock", "promotion": "7s"}},
        "remedies": [remedy | {"downside": "it needs one more pod"}],
    }
    workload, pod, service, *volume = store("mq/jobs", "queue:1", owner=("Queue", "jobs"), labels={"queue": "jobs"})
    pod["metadata"]["labels"] = service["spec"]["selector"] = {"queue": "jobs", "state": "active"}
    profile = k8s.document("OperatorProfile", "queue", title="Queue Operator", components=[component])
    case = load(workload, pod, service, *volume, also=[profile])
    fix = clusters.try_remedy(case, "standby")
    assert fix.known.action == "set spec.size: 2 in Queue mq/jobs"
    assert (fix.before_s, fix.after_s) == (math.inf, pytest.approx(7))


def test_longhorn_does_not_delete_a_pod_that_a_custom_resource_owns():
    labels, owner = {"strimzi.io/cluster": "bus", "strimzi.io/component-type": "kafka"}, ("StrimziPodSet", "bus")
    pod = k8s.pod(
        "mq/bus-0", "a", labels=labels, owner=k8s.owner_reference(*owner), volumes=ops.mount("data"), **ops.TOLERANT
    )
    broker = [*ops.longhorn(), pod, k8s.service("mq/bus", selector=labels), *ops.csi_volume("mq/data", ops.LONGHORN)]
    assert find(load(*broker), "mq/bus", STUCK_POD) == []
    with_policy = load(*broker, ops.longhorn_setting("node-down-pod-deletion-policy", DELETE_BOTH))
    assert clusters.worst_downtime_s(with_policy, "mq", "a") == math.inf


def test_a_remedy_for_pods_without_a_workload_is_printed_but_not_tried():
    remedy = {"name": "standby", "resource": "Queue.example.com", "set": {"spec.size": 2}, "scales": "spec.size"}
    component = {"name": "member", "match": {"owners": ["Queue"]}, "groupLabel": "queue", "recreate": {}}
    component["remedies"] = [remedy | {"downside": "it needs one more pod"}]
    profile = k8s.document("OperatorProfile", "queue", title="Queue Operator", components=[component])
    pod = k8s.pod("mq/jobs-0", "a", labels={"queue": "jobs"}, owner=k8s.owner_reference("Queue", "jobs"))
    [found] = find(load(pod, also=[profile]), "mq/jobs")
    assert (found.values, found.obstacle) == ({"spec.size": 2}, NO_WORKLOAD)


@pytest.mark.slow
@pytest.mark.parametrize("sides", [["Ingress"], ["Ingress", "Egress"]])
def test_the_members_of_a_migrated_store_may_reach_each_other(sides):
    spec = {"podSelector": {}, "policyTypes": sides}
    case = load(
        *store("shop/db", "redis:8"), k8s.resource("NetworkPolicy", "shop/deny", "networking.k8s.io/v1", spec=spec)
    )
    assert clusters.try_remedy(case, "redis-ha").after_s == pytest.approx(15)


@pytest.mark.parametrize(
    ("arguments", "labels", "names"),
    [
        ([], None, ["split-operations"]),
        (["--operation=webhook"], None, []),
        (["--operation=audit"], {"control-plane": "audit-controller"}, []),
    ],
)
def test_software_that_is_set_up_already_gets_no_migration(arguments, labels, names):
    containers = [k8s.container(image="openpolicyagent/gatekeeper:3", args=arguments)]
    gatekeeper = k8s.running(k8s.deployment("ops/gatekeeper", containers=containers, labels=labels), "a")
    assert list_names(load(*gatekeeper, k8s.service("ops/gatekeeper")), "ops/gatekeeper") == names


@pytest.mark.parametrize(("labels", "names"), [(KIBANA, ["count"]), ({"app": "server"}, [])])
def test_an_entry_with_labels_applies_only_to_pods_that_have_them(labels, names):
    objects = owned("Kibana", "kibana.k8s.elastic.co/v1", "kibana:8", "count", labels=labels)
    assert list_names(load(*objects), "ops/server") == names


@pytest.mark.slow
@pytest.mark.usefixtures("helm")
@pytest.mark.parametrize(("wrapper", "alias"), [("shop", "db"), ("shop", ""), ("cluster", "")])
def test_the_values_of_a_rendered_dependency_are_below_its_alias(tmp_path, wrapper, alias):
    labels = {"helm.sh/chart": "{{ .Chart.Name }}-1.0.0", "app.kubernetes.io/instance": "{{ .Release.Name }}"}
    spec = {"instances": 1, "storage": {"size": "1Gi"}}
    resource = k8s.resource("Cluster", "pg/main", "postgresql.cnpg.io/v1", spec=spec)
    resource["metadata"]["labels"] = labels
    header = {"apiVersion": "v2", "name": "cluster", "version": "1.0.0"}
    dependency = {"name": "cluster", "version": "1.0.0"} | ({"alias": alias} if alias else {})
    (tmp_path / "charts/cluster/templates").mkdir(parents=True)
    (tmp_path / "charts/cluster/templates/cluster.yaml").write_text(json.dumps(resource))
    (tmp_path / "charts/cluster/Chart.yaml").write_text(json.dumps(header))
    (tmp_path / "Chart.yaml").write_text(json.dumps(header | {"name": wrapper, "dependencies": [dependency]}))
    [remedy] = find(gxsim.load([tmp_path, *clusters.NODES]), "pg/main")
    assert remedy.values == {f"{alias or 'cluster'}.cluster.instances": 3}


@pytest.mark.parametrize(("image", "names"), [("bitnami/mongodb:8", ["third-member"]), ("mongo:8", [])])
def test_the_values_of_a_vendor_are_not_proposed_for_another_chart_of_that_name(image, names):
    assert list_names(load(*store("shop/db", image, "ab", chart="mongodb-16.0.0")), "shop/db") == names


def test_only_a_single_pod_moves_its_local_volume():
    objects = [*clusters.longhorn_client(), k8s.storage_class("longhorn", ops.LONGHORN)]
    for on, names in (("a", ["replicated-volume"]), ("ab", [])):
        case = load(*objects, *store("shop/files", "files:1", on, is_local=True))
        assert list_names(case, "shop/files", LOCAL_VOLUME) == names


def test_the_parts_of_harbor_share_one_remedy_in_each_namespace():
    parts = {"ci/registry": "registry-photon", "ci/database": "harbor-db", "uat/registry": "registry-photon"}
    case = load(*(obj for key, image in parts.items() for obj in store(key, f"goharbor/{image}:v2")))
    targets = {key: [str(remedy.target) for remedy in find(case, key)] for key in parts}
    assert targets == {"ci/registry": ["ci/database"], "ci/database": ["ci/database"], "uat/registry": ["uat/registry"]}


@pytest.mark.parametrize(
    ("on", "owners", "names"),
    [
        ("a", [], ["operator-replicas"]),
        ("ad", [], []),
        ("a", [k8s.owner_reference("ClusterServiceVersion", "cnpg")], []),  # OLM would revert the edit.
    ],
    ids=["single", "redundant", "owned"],
)
def test_only_a_single_operator_that_nothing_owns_gets_a_replica(on, owners, names):
    containers = [k8s.container(image="ghcr.io/x/cloudnative-pg:1")]
    operator = k8s.deployment("ops/cnpg", containers=containers, metadata={"ownerReferences": owners})
    case = load(*clusters.cnpg("abc", ""), *k8s.running(operator, on))
    assert list_names(case, "pg/main", OPERATOR_DOWN) == names


def test_no_operator_is_scaled_that_the_input_lacks():
    assert find(load(*clusters.cnpg("abc", "")), "pg/main", OPERATOR_DOWN) == []


def test_only_sentinel_gets_clients_past_a_master_whose_label_cannot_move():
    assert list_names(load(*clusters.redis_failover()), "mq/rfr-cache") == ["sentinel-clients"]
