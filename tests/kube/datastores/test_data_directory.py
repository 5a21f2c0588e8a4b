"""A store's data persists only if a volume covers its directory."""

import pytest

import gxsim
from gxsim.kube.datastores.data_directory import DirectoryCoverage, find_coverage
from gxsim.loader.objects.objects import index_configurations, parse_workload
from gxsim.simulation.storage.data_losses import find_data_losses
from tests.support import builders as b
from tests.support import small_runs
from tests.support.cases import datastores as d

COVERED = DirectoryCoverage(True)
PG_DATA = "/var/lib/postgresql/data"
REJECTED = DirectoryCoverage(False, "/var/lib/postgresql/18/docker", rejected_mount=PG_DATA)


def store(image, mount, conf="", command=None, **variables):
    container = d.container(image, **variables) | {"volumeMounts": [{"name": "data", "mountPath": mount}]}
    return d.store(container | ({"command": command} if command else {}), conf=conf)


def diff_manifests(tmp_path, old, new):
    def write(name, objects):
        manifests = [obj for obj in objects if obj["kind"] != "Pod"]
        return b.write_yaml(tmp_path / name, [*map(b.node, "abc"), *manifests])

    return gxsim.diff(write("old.yaml", old), write("new.yaml", new)).all_findings


@pytest.mark.parametrize(
    ("objects", "expected"),
    [
        (store("postgres:17", "/var/lib/postgresql/data"), COVERED),
        (store("postgres:17", "/var/lib/postgresql"), DirectoryCoverage(False, PG_DATA, PG_DATA)),
        (
            store("postgres:9.6", "/var/lib/postgresql", PGDATA=f"{PG_DATA}/a"),
            DirectoryCoverage(False, f"{PG_DATA}/a", PG_DATA),
        ),
        (store("postgres:18.1-alpine", PG_DATA), REJECTED),
        (store("postgres:18", PG_DATA, args=["-c", "config_file=/conf/db.conf"]), REJECTED),
        (store("postgres:18", PG_DATA, PGDATA=f"{PG_DATA}/pg"), COVERED),
        (store("postgres:18", PG_DATA, command=["postgres"]), REJECTED._replace(rejected_mount="")),
        (store("postgres:18", "/var/lib/postgresql/18/docker"), COVERED),
        (store("postgres:18", "/var/lib"), DirectoryCoverage(False, REJECTED.directory, "/var/lib/postgresql")),
        (store("postgres", PG_DATA), COVERED),
        (store("postgres", "/var/lib/postgresql"), COVERED),
        (store("mongo:7", "/data"), DirectoryCoverage(False, "/data/db", "/data/db")),
        (store("mongo:7", "/data/configdb"), DirectoryCoverage(False, "/data/db")),
        (store("mongo:7", "/data/configdb", args=["--configsvr"]), COVERED),
        (store("mongo:7", "/data", args=["--dbpath", "/data/mine"]), COVERED),
        (store("mysql:8", "/var/lib/mysql/data"), DirectoryCoverage(False, "/var/lib/mysql")),
        (store("mysql:8", "/var/lib/mysql/data", args=["--datadir=/var/lib/mysql/data"]), COVERED),
        (store("zookeeper:3.9", "/data"), DirectoryCoverage(False, "/datalog")),
        (store("zookeeper:3.9", "/data", ZOO_DATA_LOG_DIR="/data/log"), COVERED),
        (store("zookeeper:3.9", "/data", conf="dataDir=/data"), COVERED),
        (store("bitnami/zookeeper:3.9", "/bitnami/zookeeper", ZOO_DATA_LOG_DIR=""), None),
        (store("etcd", "/var/etcd/member", args=["--data-dir", "/var/etcd"]), None),
        (store("postgres:17", "/var/lib/postgresql", PGDATA="/var/lib/postgresql/pg"), COVERED),
        (store("postgres:18", "/var/lib/postgresql"), COVERED),
        (store("postgres:17", "/data"), DirectoryCoverage(False, PG_DATA)),
        (store("postgres:17", "/data", PGDATA="/data/pg"), COVERED),
        (store("postgres:17", "/data", PGDATA="/database"), DirectoryCoverage(False, "/database")),
        (store("postgres:17", "/data", PGDATA="$(ROOT)/pg"), None),
        (store("postgres:17", "/data", command=["sh", "/start.sh"]), None),
        (store("postgres:17", "/data", args=["-D", "/data"]), None),
        (store("postgres:17", "/data", command=["sleep", "infinity"]), None),
        (store("redis:8", "/data", command=["sh", "-c", "dir=/tmp/x\nredis-server"]), COVERED),
        (store("vendor/postgres:17", "/data"), None),
        (
            store("mysql:8", "/var/lib/mysql", conf="[mysqld]\ndatadir=/srv/mysql"),
            DirectoryCoverage(False, "/srv/mysql"),
        ),
        (store("mysql:8", "/var/lib/mysql", conf="# datadir=/srv/mysql"), COVERED),
        (store("redis:8", "/data", conf="dir ./"), None),
        (store("apache/kafka:4", "/a", KAFKA_LOG_DIRS="/a/1,/b/2"), DirectoryCoverage(False, "/b/2")),
        (store("apache/kafka:4", "/a"), None),
        (store("etcd", "/var/etcd", args=["--data-dir", "/var/lib/etcd"]), DirectoryCoverage(False, "/var/lib/etcd")),
    ],
)
def test_only_a_known_directory_is_judged(objects, expected):
    workload = next(obj for obj in objects if obj["kind"] == "StatefulSet")
    assert find_coverage(parse_workload(workload).template, index_configurations(objects)) == expected


def test_a_missing_file_may_move_the_default():
    workload = next(obj for obj in store("mysql:8", "/data", conf="datadir=/data") if obj["kind"] == "StatefulSet")
    assert find_coverage(parse_workload(workload).template, {}) is None


@pytest.mark.slow
def test_check_names_the_directory(tmp_path):
    result = gxsim.check(d.load(tmp_path, store("apache/kafka:4", "/data", KAFKA_LOG_DIRS="/logs")))
    [message] = [row["message"] for row in result.tables["findings"].rows() if row["rule"] == "data-loss"]
    assert "/logs" in message


def test_the_directory_comes_before_the_loss_that_it_explains(tmp_path):
    server = d.container("postgres:17", PGDATA="/database")
    workload = b.stateful_set("shop/db", replicas=1, containers=[server], storage=b.pvc_spec())
    findings = gxsim.check(d.load_manifests(tmp_path, [workload])).tables["findings"].rows()
    messages = [row["message"] for row in findings if row["rule"] == "data-loss"]
    assert ["/database" in message for message in messages] == [True, False]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("datastore", "losses"),
    [
        (store("mongo:7", "/data"), 1),
        (store("mongo:7", "/data/db"), 0),
        (store("apache/kafka:4", "/data", KAFKA_LOG_DIRS="/logs"), 1),
        (store("apache/kafka:4", "/data", KAFKA_LOG_DIRS="/data/logs"), 0),
    ],
)
def test_deleting_all_pods_loses_the_data_beside_the_volume(tmp_path, datastore, losses):
    kill = {"kind": "PodChaos", "action": "pod-kill", "selector": {"workloads": ["sts/db"]}, "at": "1m"}
    objects = [*map(b.node, "abc"), *datastore]
    result = small_runs.run(tmp_path, objects, [kill], "10m")
    assert len(find_data_losses(result.timeline, result.case.model)) == losses


@pytest.mark.slow_variations
@pytest.mark.parametrize("mount", ["/var/lib/postgresql", "/data"])
def test_diff_warns_of_a_mount_that_no_longer_holds_the_data(tmp_path, mount):
    old = b.write_yaml(tmp_path / "old.yaml", [*map(b.node, "abc"), *store("postgres:17", "/var/lib/postgresql/data")])
    new = b.write_yaml(tmp_path / "new.yaml", [*map(b.node, "abc"), *store("postgres:17", mount)])
    findings = gxsim.diff(old, new).all_findings
    assert [finding.severity for finding in findings if finding.rule == "data-loss"] == ["warning"]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("image", "mount", "severities"),
    [
        ("postgres:18", PG_DATA, ["error"]),
        ("postgres:18", "/var/lib/postgresql", ["error"]),
        ("postgres:17.6", PG_DATA, []),
    ],
)
def test_diff_blocks_an_upgrade_that_cannot_start(tmp_path, image, mount, severities):
    findings = diff_manifests(tmp_path, store("postgres:17", PG_DATA), store(image, mount))
    assert [finding.severity for finding in findings if finding.rule == "not-ready"] == severities


@pytest.mark.slow_variations
@pytest.mark.parametrize(("name", "is_reported"), [("permissions", True), ("upgrade", False)])
def test_an_init_container_may_convert_the_data(tmp_path, name, is_reported):
    new = store("postgres:17", PG_DATA)
    workload = next(obj for obj in new if obj["kind"] == "StatefulSet")
    workload["spec"]["template"]["spec"]["initContainers"] = [b.container(name)]
    rules = [finding.rule for finding in diff_manifests(tmp_path, store("postgres:16", PG_DATA), new)]
    assert ("not-ready" in rules) == is_reported


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("image", "old_mount", "new_mount", "warnings"),
    [("postgres:18", PG_DATA, "/var/lib/postgresql", 0), ("mongo:8", "/data", "/data/db", 1)],
)
def test_correcting_a_mount_erases_only_data_that_was_written(tmp_path, image, old_mount, new_mount, warnings):
    findings = diff_manifests(tmp_path, store(image, old_mount), store(image, new_mount))
    assert [new_mount in finding.fix for finding in findings if finding.rule == "data-loss"] == [True] * warnings


@pytest.mark.slow
def test_survive_advises_correcting_the_mount_of_an_existing_pvc(tmp_path):
    server = d.container("mongo:8") | {"volumeMounts": [{"name": "data", "mountPath": "/data"}]}
    workload = b.stateful_set("shop/db", replicas=1, containers=[server], storage=b.pvc_spec())
    result = gxsim.survive(b.write_yaml(tmp_path / "cluster.yaml", [*map(b.node, "ab"), workload]))
    assert result.tables["cause_groups"].columns["mitigation"][0] == "data_mount"
