"""Whether emptyDir data survives a reboot, a reschedule or a drain, and which data loss is reported."""

from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.inputs.case import resolve_case
from gxsim.analysis.questions.drain.drain import drain
from gxsim.commands.failures.lose.result import LossAnswer
from tests.support.cases.shop import NODES, deployment

REBOOT_S, HOUR_S = 120.0, 3600.0


def cluster(folder: Path, name: str, path: str, *, medium: str = "", replicas: int = 1) -> Path:
    """A Deployment on node-0 whose pods mount the emptyDir *name* at *path*."""
    text = deployment("db", [0] * replicas, spec=f", volumes: [{{name: {name}, emptyDir: {{medium: '{medium}'}}}}]")
    mounts = f"image: a:1, volumeMounts: [{{name: {name}, mountPath: {path}}}]"
    file = folder / "cluster.yaml"
    file.write_text(NODES + text.replace("image: a:1", mounts))
    return file


def directories(answer: LossAnswer) -> list[str]:
    return answer.empty_dirs.columns["path"]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("medium", "duration_s", "lost"),
    [("", HOUR_S, True), ("Memory", HOUR_S, True), ("", REBOOT_S, False), ("Memory", REBOOT_S, True)],
)
def test_a_reboot_empties_memory_and_a_new_pod_starts_without_either(
    tmp_path: Path, medium: str, duration_s: float, lost: bool
) -> None:
    """kubernetes.io/docs/concepts/storage/volumes: an emptyDir is deleted with its pod, and a tmpfs with the node."""
    answer = gxsim.lose(cluster(tmp_path, "data", "/data", medium=medium), "node-0", duration_s=duration_s)
    assert (answer.emptied, directories(answer)) == ((1, ["/data"]) if lost else (0, []))
    assert answer.empty_dirs.columns["workload"] == (["shop/db"] if lost else [])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "path", "replicas", "named"),
    [
        ("prometheus-k8s-db", "/prometheus", 1, True),
        ("storage", "/var/lib/grafana", 1, True),
        ("pg", "/var/lib/postgresql/data", 1, True),
        ("data", "/data", 2, False),  # any replica stands in for another
        ("tmp", "/tmp", 1, False),
        ("cache", "/var/cache/nginx", 1, False),
        ("istio-data", "/var/lib/istio/data", 1, False),
    ],
)
def test_data_of_databases_is_named_and_scratch_space_is_not(
    tmp_path: Path, name: str, path: str, replicas: int, named: bool
) -> None:
    file = cluster(tmp_path, name, path, replicas=replicas)
    answer = gxsim.lose(file, "node-0", duration_s=HOUR_S)
    assert (answer.emptied, directories(answer)) == (replicas, [path] if named else [])
    assert drain(resolve_case(file), ["node-0"]).obstacles.columns["cause"] == (["emptyDir"] if named else [])


def store(folder: Path, image: str, *, volumes: str = "", mounts: str = "", args: str = "") -> Path:
    """A Deployment on node-0 that runs *image*."""
    text = deployment("db", [0], spec=f", volumes: [{volumes}]")
    file = folder / "cluster.yaml"
    file.write_text(NODES + text.replace("image: a:1", f"image: '{image}', args: [{args}], volumeMounts: [{mounts}]"))
    return file


@pytest.mark.slow
@pytest.mark.parametrize(
    ("image", "args", "lost"),
    [
        ("redis:7-alpine", "", True),
        ("postgres:16", "", True),
        ("docker.io/library/rabbitmq:3-management", "", True),
        ("mongodb/mongodb-enterprise-server:7.0-ubi8", "", True),
        ("cockroachdb/cockroach:v24.1.0", "", True),
        ("apache/kafka:3.8.0", "", True),
        ("redis-sentinel:7", "", False),
        ("hashicorp/consul:1.19", "", False),  # a client
        ("bitnami/redis-exporter:1", "", False),
        ("redis:7", "--save, '', --appendonly, 'no'", False),  # argoproj/argo-cd manifests/base/redis
        ("nginx:1", "", False),
    ],
)
def test_a_store_without_a_volume_starts_empty_even_after_a_reboot(
    tmp_path: Path, image: str, args: str, lost: bool
) -> None:
    """kubernetes.io/docs/concepts/storage/volumes: a container restarts with a clean state."""
    file = store(tmp_path, image, args=args)
    for duration_s in (REBOOT_S, HOUR_S):
        answer = gxsim.lose(file, "node-0", duration_s=duration_s)
        assert answer.empty_dirs.columns["workload"] == (["shop/db"] if lost else [])
    assert drain(resolve_case(file), ["node-0"]).obstacles.columns["cause"] == (["emptyDir"] if lost else [])


CLAIM = "{name: pgdata, persistentVolumeClaim: {claimName: pg-1}}"
SCRATCH = "{name: scratch-data, emptyDir: {}}"  # cloudnative-pg pkg/specs/volumes.go


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("volumes", "mounts", "expected"),
    [
        (
            f"{CLAIM}, {SCRATCH}",
            "{name: pgdata, mountPath: /var/lib/postgresql/data}, {name: scratch-data, mountPath: /run}",
            [],
        ),
        (
            f"{CLAIM}, {SCRATCH}",
            "{name: pgdata, mountPath: /backup}, {name: scratch-data, mountPath: /var/lib/postgresql/data}",
            ["/var/lib/postgresql/data"],
        ),
        ("{name: pgdata, nfs: {server: a, path: /}}", "{name: pgdata, mountPath: /var/lib/postgresql/data}", []),
        ("{name: pgdata, hostPath: {path: /srv/pg}}", "{name: pgdata, mountPath: /var/lib/postgresql/data}", []),
        (SCRATCH, "{name: scratch-data, mountPath: /run}", [""]),
    ],
    ids=["claim", "claim for backups", "nfs", "hostPath", "sockets only"],
)
def test_a_database_with_its_data_on_a_lasting_volume_does_not_start_empty(
    tmp_path: Path, volumes: str, mounts: str, expected: list[str]
) -> None:
    file = store(tmp_path, "ghcr.io/cloudnative-pg/postgresql:16", volumes=volumes, mounts=mounts)
    assert directories(gxsim.lose(file, "node-0", duration_s=HOUR_S)) == expected
