"""A store's data persists only if a volume covers its directory."""

import pytest

import gxsim
from gxsim.kube.datastores.data_directory import Coverage, find_coverage
from gxsim.loader.objects.objects import index_configurations, parse_workload
from gxsim.simulation.storage.data_losses import find_data_losses
from tests.support import builders as b
from tests.support import small_runs
from tests.support.cases import datastores as d

COVERED = Coverage(True)
IN_IMAGE_VOLUME = Coverage(True, image_volume="/var/lib/postgresql/data")


def store(image, mount, conf="", command=None, **variables):
    container = d.container(image, **variables) | {"volumeMounts": [{"name": "data", "mountPath": mount}]}
    return d.store(container | ({"command": command} if command else {}), conf=conf)


@pytest.mark.parametrize(
    ("objects", "expected"),
    [
        (store("postgres:17", "/var/lib/postgresql/data"), COVERED),
        (store("postgres:17", "/var/lib/postgresql"), IN_IMAGE_VOLUME),
        (store("postgres:9.6-alpine", "/var/lib/postgresql", PGDATA="/var/lib/postgresql/data/pg"), IN_IMAGE_VOLUME),
        (store("postgres:17", "/var/lib/postgresql", PGDATA="/var/lib/postgresql/pg"), COVERED),
        (store("postgres:18", "/var/lib/postgresql"), COVERED),
        (store("postgres:17", "/data"), Coverage(False, "/var/lib/postgresql")),
        (store("postgres:17", "/data", PGDATA="/data/pg"), COVERED),
        (store("postgres:17", "/data", PGDATA="/database"), Coverage(False, "/database")),
        (store("postgres:17", "/data", PGDATA="$(ROOT)/pg"), None),
        (store("postgres:17", "/data", command=["sh", "/start.sh"]), None),
        (store("postgres:17", "/data", args=["-D", "/data"]), None),
        (store("postgres:17", "/data", command=["sleep", "infinity"]), None),
        (store("redis:8", "/data", command=["sh", "-c", "dir=/tmp/x\nredis-server"]), COVERED),
        (store("vendor/postgres:17", "/data"), None),
        (store("mysql:8", "/var/lib/mysql", conf="[mysqld]\ndatadir=/srv/mysql"), Coverage(False, "/srv/mysql")),
        (store("mysql:8", "/var/lib/mysql", conf="# datadir=/srv/mysql"), COVERED),
        (store("redis:8", "/data", conf="dir ./"), None),
        (store("apache/kafka:4", "/a", KAFKA_LOG_DIRS="/a/1,/b/2"), Coverage(False, "/b/2")),
        (store("apache/kafka:4", "/a"), None),
        (store("etcd", "/var/etcd", args=["--data-dir", "/var/lib/etcd"]), Coverage(False, "/var/lib/etcd")),
    ],
)
def test_only_a_known_directory_is_judged(objects, expected):
    workload = next(obj for obj in objects if obj["kind"] == "StatefulSet")
    assert find_coverage(parse_workload(workload).template, index_configurations(objects)) == expected


def test_a_missing_file_may_move_the_default():
    workload = next(obj for obj in store("mysql:8", "/data", conf="datadir=/data") if obj["kind"] == "StatefulSet")
    assert find_coverage(parse_workload(workload).template, {}) is None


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


@pytest.mark.parametrize(("directory", "losses"), [("/logs", 1), ("/data/logs", 0)])
def test_deleting_all_pods_loses_the_data_beside_the_volume(tmp_path, directory, losses):
    kill = {"kind": "PodChaos", "action": "pod-kill", "selector": {"workloads": ["sts/db"]}, "at": "1m"}
    objects = [*map(b.node, "abc"), *store("apache/kafka:4", "/data", KAFKA_LOG_DIRS=directory)]
    result = small_runs.run(tmp_path, objects, [kill], "10m")
    assert len(find_data_losses(result.timeline, result.case.model)) == losses


@pytest.mark.slow_variations
@pytest.mark.parametrize("mount", ["/var/lib/postgresql", "/data"])
def test_diff_warns_of_a_mount_that_no_longer_holds_the_data(tmp_path, mount):
    old = b.write_yaml(tmp_path / "old.yaml", [*map(b.node, "abc"), *store("postgres:17", "/var/lib/postgresql/data")])
    new = b.write_yaml(tmp_path / "new.yaml", [*map(b.node, "abc"), *store("postgres:17", mount)])
    findings = gxsim.diff(old, new).all_findings
    assert [finding.severity for finding in findings if finding.rule == "data-loss"] == ["warning"]
