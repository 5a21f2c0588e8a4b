"""Databases of several workloads behind one Service, and databases without a volume."""

import pytest

import gxsim
from tests.support import builders as b
from tests.support.builders import dump_yaml
from tests.support.cases.shop import cluster, findings, own

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

KINDS = ("StatefulSet", "Deployment", "Pod")


def database(kind: str, name: str, node: str, *, claim: str = "", **container) -> list[dict]:
    labels, claim = {"app": "db", "name": name}, claim or name
    pod = {
        "metadata": {"labels": labels},
        "spec": {
            "nodeSelector": {"kubernetes.io/hostname": node},
            "containers": [{"name": "main", "image": "postgres:16", **container}],
            "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}],
        },
    }
    spec = {"selector": {"matchLabels": labels}, "template": pod} | ({"serviceName": "db"} if kind == KINDS[0] else {})
    workload = {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name}, "spec": spec}
    bare = {"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "labels": labels}, "spec": pod["spec"]}
    asked = {"accessModes": ["ReadWriteOnce"], "storageClassName": "local", "resources": {"requests": {"storage": 1}}}
    volume = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name}, "spec": asked}
    return [bare if kind == "Pod" else workload, volume]


def files(folder, objects: list[dict], *stores: dict) -> list:
    (folder / "more.yaml").write_text(dump_yaml(objects))
    entries = [{"name": "own", "namespace": "default", "source": "test", **store} for store in stores]
    model = [own(folder, "Model", stores=entries)] if stores else []
    return [cluster(folder, "replicas: 3", "replicas: 0"), folder / "more.yaml", *model]


def two(kind: str = "StatefulSet", **second) -> list[dict]:
    return [*database(kind, "dba", "a"), *database(kind, "dbb", second.pop("node", "b"), **second)]


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
def test_only_the_loss_of_the_one_with_the_data_is_an_outage(tmp_path, kind):
    store = {"workload": "db?", "podsWithData": ["dba-0" if kind == "StatefulSet" else "dba"]}
    given = files(tmp_path, two(kind), store)
    assert [gxsim.lose(given, node, duration_s="1h").is_outage for node in "ab"] == [True, False]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("objects", "stores", "severities"),
    [
        *((two(kind), [], ["warning"]) for kind in KINDS),
        (two(), [{"workload": "dba"}, {"workload": "dbb"}], ["error"]),
        (two(), [{"workload": "dba", "replicas": 1}, {"workload": "dbb"}], []),
        (two(args=["-c", "primary_conninfo=host=dba"]), [], []),
        (two(args=["-c", "primary_conninfo=host=dba"]), [{"workload": "db?"}], []),
        (two("Deployment", claim="dba", node="a"), [{"workload": "db?"}], []),
    ],
)
def test_check_finds_them_unless_they_replicate_or_share_a_volume(tmp_path, objects, stores, severities):
    assert [found[0] for found in findings(gxsim.check(files(tmp_path, objects, *stores)))] == severities


@pytest.mark.parametrize(
    ("image", "has_pvc", "is_erased"), [("mongo", False, True), ("mongo", True, False), ("memcached", False, False)]
)
def test_a_rollout_erases_a_store_without_a_volume(image, has_pvc, is_erased):
    storage = b.pvc_spec() if has_pvc else None
    old, new = (
        [b.stateful_set("shop/db", 1, storage=storage, containers=[b.container(image=f"{image}:7.0.{patch}")])]
        for patch in (1, 2)
    )
    assert [finding.rule for finding in gxsim.diff(old, new).all_findings] == ["data-loss"] * is_erased
