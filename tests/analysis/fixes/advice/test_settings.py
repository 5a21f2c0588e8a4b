"""``--out`` writes the settings of operators as patches and Helm values, and never a migration."""

import json
import math

import pytest
import yaml
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.cli import app
from gxsim.cli.common.advice import with_confirmed_replicas
from gxsim.commands.failures.survive.written_plan import write_plan
from gxsim.loader.files.reader import SUGGESTED_PATCH
from gxsim.model.base.notes import NoteCode
from tests.support import builders as k8s
from tests.support.cases.remedy_clusters import DISKS, NODES, cnpg, longhorn_client, store, worst_downtime_s

pytestmark = pytest.mark.slow


@pytest.fixture
def write_out(tmp_path):
    def run(objects, *command):
        path = k8s.write_list(tmp_path / "cluster.json", k8s.snapshot(*NODES, DISKS, *objects))
        CliRunner().invoke(app, [*command, "-f", str(path), "--out", str(tmp_path / "out")], catch_exceptions=False)
        return gxsim.load(path), tmp_path / "out"

    return run


@pytest.mark.parametrize("command", [["survive"], ["lose", "a"]])
def test_the_patch_of_a_setting_ends_the_permanent_outage(write_out, command):
    case, out = write_out(cnpg(), *command)
    (path,) = (out / "patches").glob("*cluster_main*")
    assert yaml.safe_load(path.read_text())["spec"] == {"instances": 3}
    assert worst_downtime_s(case, "pg") == math.inf
    assert worst_downtime_s(apply_changes(case, {"apply": str(out / "patches")}), "pg") < 120


def test_a_patch_has_the_api_version_of_its_own_kind(write_out):
    backup = k8s.resource("Backup", "pg/nightly", "postgresql.cnpg.io/v2")
    _, out = write_out([backup, *cnpg()], "lose", "a")
    (path,) = (out / "patches").glob("*cluster_main*")
    assert yaml.safe_load(path.read_text())["apiVersion"] == "postgresql.cnpg.io/v1"


def test_a_patch_works_on_a_resource_that_the_snapshot_lacks(write_out):
    objects = longhorn_client("delete-both-statefulset-and-deployment-pod", copies_on="b")
    case, out = write_out([obj for obj in objects if obj["kind"] != "Volume"], "survive")
    assert worst_downtime_s(case, "shop", "b") == math.inf
    assert worst_downtime_s(apply_changes(case, {"apply": str(out / "patches")}), "shop", "b") == 0


def test_a_setting_is_part_of_the_plan_and_no_longer_a_decision(write_out):
    _, out = write_out(cnpg(), "survive")
    plan = json.loads((out / "result.json").read_text())["plan"]
    assert [(item["remedy"], item["helps"]) for item in plan["settings"]] == [("instances:pg/main", ["pg/main"])]
    assert not [decision for decision in plan["decisions"] if decision["object"].startswith("pg/")]


def test_a_setting_of_a_chart_is_written_as_its_values(write_out):
    objects = cnpg()
    for obj in objects:
        if obj["kind"] == "Cluster":
            obj["metadata"]["labels"] = {"helm.sh/chart": "cluster-0.3.1", "app.kubernetes.io/instance": "main"}
    _, out = write_out(objects, "survive")
    (path,) = (out / "values").iterdir()
    assert yaml.safe_load(path.read_text()) == {"cluster": {"instances": 3}}


def test_neither_a_migration_nor_a_setting_that_a_quota_rejects_is_a_patch(write_out):
    quota = k8s.resource("ResourceQuota", "pg/cap", spec={"hard": {"pods": "1"}})
    _, out = write_out([*store("shop/cache", "bitnami/redis:7", chart="redis"), *cnpg(), quota], "survive")
    assert json.loads((out / "result.json").read_text())["plan"]["settings"] == []
    patches = [*out.glob("patches/*"), *out.glob("values/*")]
    assert not [path for path in patches if "cache" in path.name or "cluster_main" in path.name]


def test_two_patches_of_one_object_both_apply(tmp_path):
    header = k8s.resource("Deployment", "shop/web", "apps/v1")
    specs = {"replicas": {"replicas": 2}, "slow": {"minReadySeconds": 7}}
    for name, spec in specs.items():
        (tmp_path / f"{name}.yaml").write_text(f"{SUGGESTED_PATCH}\n{yaml.safe_dump(header | {'spec': spec})}")
    case = gxsim.load(k8s.snapshot(*NODES, *k8s.running(k8s.deployment("shop/web"), "a")))
    changed = apply_changes(case, {"apply": str(tmp_path)})
    web = next(workload for workload in changed.cluster.workloads if workload.kind == "Deployment")
    assert (web.replicas, web.min_ready_s) == (2, 7)
    assert [note for note in changed.notes if note.code is NoteCode.DUPLICATE] == []


def test_exceptions_are_proposed_for_the_placement_that_the_patches_leave(write_out):
    def list_placement(state):
        return sorted((state.pod_key(pod), state.nodes[state.pod_node[pod]].name) for pod in state.bound_pods())

    web = [*k8s.running(k8s.deployment("shop/web", cpu="1"), "a"), k8s.service("shop/web", type="LoadBalancer")]
    case, out = write_out([*cnpg(), *web], "survive", "--confirm-replica", "shop/web")
    assert {path.name.partition("_")[0] for path in (out / "patches").iterdir()} >= {"pg", "shop"}
    applied = SimulationStart(apply_changes(case, {"apply": str(out / "patches")}))
    written = write_plan(gxsim.survive(with_confirmed_replicas(case, ["shop/web"], ""), score=False))
    assert list_placement(written.assessment.judge.classifier.state) == list_placement(applied.state)
