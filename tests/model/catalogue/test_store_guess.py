"""A datastore shows in the ports, variables and command of an unknown image. Its clients do not pass for it."""

import pytest

import gxsim
from gxsim.model.catalogue.datastores import DATASTORES
from gxsim.model.catalogue.lookup import guess_datastore, guess_store_in
from gxsim.model.catalogue.store_signs import STORE_SIGNS
from tests.support import builders as k8s


def port(number, name=None):
    return {"ports": [{"containerPort": number, "name": name}]}


def variable(name):
    return {"env": [{"name": name, "value": "1"}]}


@pytest.mark.parametrize(
    ("fields", "store", "sign"),
    [
        (port(5432), "PostgreSQL", "port 5432"),
        (port(9092, "broker"), "Kafka", "port 9092"),
        (variable("KAFKA_CFG_NODE_ID"), "Kafka", "KAFKA_CFG_NODE_ID"),
        (port(12181) | variable("ZOO_MY_ID"), "ZooKeeper", "ZOO_MY_ID"),
        ({"command": ["/usr/bin/redis-server", "--port", "7000"]}, "Redis", "redis-server"),
        ({"args": ["mongod"]}, "MongoDB", "mongod"),
        (port(9000) | variable("MINIO_ROOT_USER"), "MinIO", "port 9000"),
        (port(9000) | {"name": "clickhouse"}, "ClickHouse", "port 9000"),
        (port(8086) | {"image": "shop/platform:3.0-influxdb"}, "InfluxDB", "port 8086"),
    ],
)
def test_a_sign_names_the_store(fields, store, sign):
    guess = guess_store_in(k8s.container() | fields)
    assert (guess.store.name, guess.sign) == (store, sign)


@pytest.mark.parametrize(
    "fields",
    [
        port(8086),
        port(9092, "metrics"),
        port(9000) | variable("MINIO_ENDPOINT"),
        port(8080) | variable("MINIO_ROOT_USER"),
        port(8080) | {"name": "clickhouse-api"},
        variable("KAFKA_BOOTSTRAP_SERVERS"),
        variable("MYSQL_ROOT_PASSWORD"),
        {"command": ["web"], "args": ["--cache", "redis-server"]},
    ],
)
def test_clients_and_other_servers_are_no_stores(fields):
    assert guess_store_in(k8s.container() | fields) is None


@pytest.mark.parametrize(
    ("images", "store"),
    [
        (["shop/platform"], "Kafka"),
        (["istio/proxyv2", "shop/platform"], "Kafka"),
        (["shop/web", "shop/platform"], None),
        (["shop/bus-proxy"], None),
        (["grafana/grafana"], None),
    ],
)
def test_only_an_unknown_main_container_is_suspected(tmp_path, images, store):
    containers = [k8s.container(f"c{number}", image) for number, image in enumerate(images)]
    containers[-1] |= {"ports": [{"containerPort": 9092}]}
    workload = k8s.deployment("app", containers=containers, pod_spec={"volumes": [{"name": "data", "emptyDir": {}}]})
    assert guess_name(tmp_path, workload) == store


def guess_name(folder, workload):
    cluster = gxsim.load(k8s.write_yaml(folder / "app.yaml", [workload])).cluster
    guess = guess_datastore(cluster.workloads[0].template)
    return guess and guess.name


@pytest.mark.parametrize(
    ("image", "volumes", "store"),
    [
        ("shop/api", [], None),
        ("shop/api", [{"name": "settings", "configMap": {"name": "api"}}], None),
        ("shop/api", [{"name": "data", "hostPath": {"path": "/data"}}], "Kafka"),
        ("shop/our-kafka-build", [], "Kafka"),
    ],
)
def test_a_port_needs_a_volume_or_a_name_to_suggest_a_store(tmp_path, image, volumes, store):
    containers = [k8s.container(image=image, ports=[{"containerPort": 9092}])]
    assert guess_name(tmp_path, k8s.deployment("app", containers=containers, pod_spec={"volumes": volumes})) == store


def test_a_volume_claim_template_is_a_volume(tmp_path):
    container = k8s.container(ports=[{"containerPort": 9092}], volumeMounts=[{"name": "data", "mountPath": "/data"}])
    assert guess_name(tmp_path, k8s.stateful_set("app", storage=k8s.pvc_spec(), containers=[container])) == "Kafka"


def test_all_signs_belong_to_an_entry():
    assert set(STORE_SIGNS) <= {store.name for store in DATASTORES}
