"""A controller or datastore gets a second replica only with evidence; an ordinary application gets one."""

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fixes.remediation.decisions import ACTIONS, Grounds, choose_action, find_grounds
from gxsim.analysis.fixes.remediation.fixes import ObjectionCode
from gxsim.analysis.fixes.remediation.second_replica import is_assumed_stateless, list_software_objections
from tests.support import builders as k8s

ARGO_CD = "quay.io/argoproj/argocd:v2.13.2"


def check_second_replica(cluster, workload):
    return next(list_software_objections(cluster, workload), None)


def variable(name, value):
    return {"env": [{"name": name, "value": value}]}


def port(number):
    return {"ports": [{"containerPort": number}]}


def grant(verbs, resources):
    rbac = {"apiVersion": "rbac.authorization.k8s.io/v1", "metadata": {"name": "app", "namespace": "default"}}
    reference = {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "app"}
    account = {"kind": "ServiceAccount", "name": "default", "namespace": "default"}
    return [
        rbac | {"kind": "Role", "rules": [{"apiGroups": [""], "verbs": verbs, "resources": resources}]},
        rbac | {"kind": "RoleBinding", "roleRef": reference, "subjects": [account]},
    ]


@pytest.fixture
def load(tmp_path):
    def load(image, fields=None, *others, kind="Deployment", port_name="http", **options):
        options.setdefault("pod_spec", {"volumes": [{"name": "data", "emptyDir": {}}]})
        workload = k8s.workload(kind, "app", containers=[k8s.container(image=image) | (fields or {})], **options)
        if port_name:
            others += (k8s.service("app", ports=[{"name": port_name, "port": 80}]),)
        cluster = gxsim.load(k8s.write_yaml(tmp_path / "app.yaml", [workload, *others])).cluster
        return cluster, cluster.workloads[0]

    return load


@pytest.mark.parametrize(
    ("image", "fields", "code"),
    [
        ("shop/web:1", variable("REDIS_URL", "redis://cache"), None),
        ("redis:7", {"args": ["--save", "", "--appendonly", "no"]}, ObjectionCode.SEPARATE_STATE),
        ("memcached:1", {}, ObjectionCode.SEPARATE_STATE),
        ("ghcr.io/dexidp/dex:v2", {"command": ["/shared/argocd-dex", "rundex"]}, ObjectionCode.SEPARATE_STATE),
        (ARGO_CD, {"args": ["/usr/local/bin/argocd-application-controller"]}, ObjectionCode.SHARDED),
        (ARGO_CD, {"args": ["argocd-application-controller", "--repo-server=x"]}, ObjectionCode.SHARDED),
        (ARGO_CD, {"args": ["/usr/local/bin/argocd-applicationset-controller"]}, ObjectionCode.NO_ELECTION),
        (ARGO_CD, {"args": ["argocd-notifications", "--argocd-repo-server=x"]}, ObjectionCode.NO_ELECTION),
        (ARGO_CD, {"args": ["/usr/local/bin/argocd-server"]}, None),
        (ARGO_CD, {"args": ["/usr/local/bin/argocd-repo-server"]}, None),
        ("registry.k8s.io/external-dns/external-dns:v1", {}, ObjectionCode.SINGLE_OPERATOR),
        ("registry.k8s.io/ingress-nginx/controller:v1", {}, None),
        ("shop/backup-operator:1", {}, ObjectionCode.NO_ELECTION),
        ("shop/backup-operator:1", {"args": ["--leader-election-namespace=x"]}, ObjectionCode.NO_ELECTION),
        ("shop/backup-operator:1", {"args": ["--leader-elect"]}, None),
        ("shop/backup-operator:1", variable("ENABLE_LEADER_ELECTION", "true"), None),
        ("shop/web:1", {"args": ["--leader-elect=false"]}, ObjectionCode.ELECTION_OFF),
        ("shop/web:1", variable("LEADER_ELECTION_DISABLE", "true"), ObjectionCode.ELECTION_OFF),
        ("shop/loadgenerator:1", {}, ObjectionCode.RUNS_ONCE),
        ("shop/users:1", port(27017), ObjectionCode.MAY_BE_STORE),
        ("shop/platform:3.0", variable("KAFKA_CONTROLLER_QUORUM_VOTERS", "1@app:9093"), ObjectionCode.MAY_BE_STORE),
        ("shop/user-db:1", {}, ObjectionCode.MAY_BE_STORE),
        ("shop/discovery-server:1", {}, ObjectionCode.MAY_BE_STORE),
        ("shop/domain-discovery:1", port(8080), None),
        ("shop/discord-bot:1", {}, ObjectionCode.SERVES_NO_REQUESTS),
        ("shop/user-db-api:1", port(8080), None),
        ("shop/pgbouncer:1", port(5432), None),
        ("longhornio/longhorn-ui:v1", {}, None),
    ],
)
def test_software_and_settings_decide(load, image, fields, code):
    objection = check_second_replica(*load(image, fields))
    assert (objection and objection.code) == code


@pytest.mark.parametrize(
    ("service_port", "fields", "sign"),
    [
        ({"name": "tcp", "port": 9092}, {}, "port 9092"),
        ({"name": "tcp", "port": 80, "targetPort": 2181}, {}, "port 2181"),
        ({"name": "tcp", "port": 9092, "targetPort": 8080}, {}, None),
        ({"name": "metrics", "port": 9092}, {}, None),
        ({"name": "api", "port": 9092}, {"ports": [{"name": "grpc", "containerPort": 9092}]}, None),
    ],
)
def test_a_service_shows_a_port_that_the_container_does_not_declare(load, service_port, fields, sign):
    objection = check_second_replica(
        *load("shop/platform:3.0", fields, k8s.service("bus", ports=[service_port], selector={"app": "app"}))
    )
    assert (objection and objection.object) == sign


@pytest.mark.parametrize(("chart", "is_store"), [("shop-1.0.0", False), ("mongodb-1.0.0", True)])
def test_without_a_volume_a_port_counts_only_if_the_chart_agrees(load, chart, is_store):
    loaded = load("shop/users:1", port(27017), pod_spec={}, metadata={"labels": {"helm.sh/chart": chart}})
    assert bool(check_second_replica(*loaded)) == is_store


@pytest.mark.parametrize(
    ("verbs", "resources", "is_controller"),
    [(["watch", "update"], ["configmaps"], True), (["watch"], ["pods"], False), (["*"], ["events"], False)],
)
def test_watching_and_writing_marks_a_controller(load, verbs, resources, is_controller):
    assert bool(check_second_replica(*load("shop/web:1", None, *grant(verbs, resources)))) == is_controller


def find_own_grounds(tmp_path, cluster, workload):
    state = SimulationStart(gxsim.load(tmp_path / "app.yaml", node_shapes="cpu=4,memory=8Gi")).state
    return find_grounds(state, workload, list_software_objections(cluster, workload))


@pytest.mark.parametrize(
    ("image", "fields", "chart", "remedy"),
    [
        ("shop/users:1", port(27017), "shop-1.0.0", ""),
        ("shop/redis-db:1", {}, "shop-1.0.0", ""),
        ("shop/users:1", port(27017), "mongodb-1.0.0", "a new MongoDBCommunity"),
        ("redis:7", {}, "redis-1.0.0", "chart redis-ha"),
        ("bitnami/redis:7", {}, "redis-1.0.0", "chart redis-ha"),
        ("elasticsearch:8", {}, "shop-1.0.0", "a new cluster of 3 members"),
    ],
)
def test_only_an_image_or_chart_earns_a_remedy(load, tmp_path, image, fields, chart, remedy):
    grounds = find_own_grounds(tmp_path, *load(image, fields, metadata={"labels": {"helm.sh/chart": chart}}))
    assert grounds.objections
    assert remedy in grounds.remedy
    assert bool(grounds.remedy) == bool(remedy)


@pytest.mark.parametrize(("image", "has_fix"), [("minio/minio:2025", False), ("valkey:8", False), ("redis:8", True)])
def test_a_store_without_a_maintained_target_has_no_known_fix(load, tmp_path, image, has_fix):
    grounds = find_own_grounds(tmp_path, *load(image, {}))
    assert (bool(grounds.remedy), bool(grounds.no_fix)) == (has_fix, not has_fix)


@pytest.mark.parametrize("port_name", ["", "http-metrics"])
def test_what_serves_no_requests_is_not_scaled(load, port_name):
    assert check_second_replica(*load("shop/mailer:1", port_name=port_name)).code is ObjectionCode.SERVES_NO_REQUESTS


def model(**entry):
    software = [{"name": "Mailer", "images": ["shop/mailer"], **entry}]
    return {"apiVersion": "gxsim/v1alpha1", "kind": "Model", "metadata": {"name": "m"}, "spec": {"software": software}}


@pytest.mark.parametrize(
    ("entry", "code"),
    [
        ({"secondReplica": "redundant"}, None),
        ({"secondReplica": "redundant", "component": "send"}, None),
        ({"secondReplica": "redundant", "component": "poll"}, ObjectionCode.SERVES_NO_REQUESTS),
        ({"secondReplica": "unsupported"}, ObjectionCode.SINGLE_OPERATOR),
        ({}, ObjectionCode.SERVES_NO_REQUESTS),
    ],
)
def test_a_model_describes_own_software(load, entry, code):
    objection = check_second_replica(
        *load("example.com/shop/mailer:1", {"args": ["send"]}, model(**entry), port_name="")
    )
    assert (objection and objection.code) == code


def test_a_model_gives_the_remedy(load, tmp_path):
    cluster, workload = load("shop/mailer:1", None, model(secondReplica="separate", highAvailability="set PEERS"))
    assert find_own_grounds(tmp_path, cluster, workload).remedy == "set PEERS"


def test_an_image_with_a_tag_is_rejected(load):
    with pytest.raises(gxsim.ScenarioError, match="remove the tag"):
        load("shop/mailer:1", None, model(images=["shop/mailer:1"]))


def test_a_stateful_set_is_a_sign_of_state(load):
    assert check_second_replica(*load("shop/web:1", kind="StatefulSet")).code is ObjectionCode.HAS_IDENTITY


@pytest.mark.parametrize(("image", "is_assumed"), [("shop/web:1", True), ("coredns/coredns:1", False)])
def test_only_unknown_applications_carry_the_condition(load, image, is_assumed):
    assert is_assumed_stateless(*load(image)) == is_assumed


KEYCLOAK = "quay.io/keycloak/keycloak:26.3"
FROM_SECRET = {"valueFrom": {"secretKeyRef": {"name": "login", "key": "value"}}}


@pytest.mark.parametrize(
    ("image", "fields", "code"),
    [
        (KEYCLOAK, {"args": ["start-dev"]}, ObjectionCode.DEVELOPMENT_MODE),
        (KEYCLOAK, {"args": ["start-dev", "--db=postgres"]}, ObjectionCode.DEVELOPMENT_MODE),
        (KEYCLOAK, {"args": ["start"]}, ObjectionCode.EMBEDDED_DATABASE),
        (KEYCLOAK, {"args": ["start", "--db=postgres"]}, None),
        (KEYCLOAK, {"env": [{"name": "KC_DB_URL", **FROM_SECRET}]}, None),
        (KEYCLOAK, {"env": [{"name": "KC_BOOTSTRAP_ADMIN_PASSWORD", **FROM_SECRET}]}, ObjectionCode.EMBEDDED_DATABASE),
        (KEYCLOAK, {"envFrom": [{"secretRef": {"name": "login"}}]}, None),
        ("metabase/metabase:v0.55", {}, ObjectionCode.EMBEDDED_DATABASE),
        ("ghcr.io/open-webui/open-webui:main", {}, ObjectionCode.EMBEDDED_DATABASE),
        ("sonarqube:community", variable("SONAR_JDBC_URL", "jdbc:postgresql://db/a"), ObjectionCode.SINGLE_OPERATOR),
        ("vaultwarden/server:1", variable("DATABASE_URL", "postgresql://db/a"), ObjectionCode.SINGLE_OPERATOR),
        ("n8nio/n8n:1", variable("DB_TYPE", "postgresdb"), None),
        ("shop/web:1", variable("DATABASE_URL", "sqlite:////data/shop.db"), ObjectionCode.EMBEDDED_DATABASE),
        ("shop/web:1", variable("DB_ENGINE", "django.db.backends.sqlite3"), ObjectionCode.EMBEDDED_DATABASE),
        ("shop/web:1", variable("SPRING_DATASOURCE_URL", "jdbc:h2:mem:shop"), ObjectionCode.EMBEDDED_DATABASE),
        ("shop/web:1", variable("SPRING_DATASOURCE_URL", "jdbc:h2:tcp://db/shop"), None),
        ("shop/web:1", variable("PROTOCOL", "h2"), None),
        ("shop/web:1", {"args": ["start-dev"]}, None),
    ],
)
def test_an_embedded_database_rules_out_a_second_replica(load, image, fields, code):
    objection = check_second_replica(*load(image, fields))
    assert (objection and objection.code) is code


def test_software_that_runs_alone_is_not_sent_to_a_shared_database(load):
    objections = tuple(list_software_objections(*load("louislam/uptime-kuma:2")))
    assert ObjectionCode.EMBEDDED_DATABASE in {objection.code for objection in objections}  # a restart may erase it
    assert choose_action(Grounds(objections)) == ACTIONS[ObjectionCode.SINGLE_OPERATOR]
