"""``--out`` writes patches that kubectl applies exactly as the simulation does."""

import json
import os
import shlex
import shutil
import subprocess
from pathlib import Path

import pytest
import yaml
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.patch import Patch
from gxsim.analysis.fixes.remediation.fixes import parse_fixes, replicated_workloads
from gxsim.analysis.fixes.remediation.patches import build_patches
from gxsim.analysis.inputs.edit import Edit
from gxsim.cli import app
from gxsim.errors import ScenarioError
from gxsim.report.common.patch_files import patch_files
from tests.support import builders as k8s
from tests.support.cases.load import daily_usage

NODES = [k8s.node("a"), k8s.node("b"), k8s.node("c", taints=[{"key": "gpu", "effect": "NoSchedule"}])]
WEB = k8s.deployment("shop/web", 1, cpu="1")
WRONG_SPREAD = {
    "maxSkew": 3,
    "whenUnsatisfiable": "ScheduleAnyway",
    "labelSelector": {"matchLabels": {"y": "1e3"}},
}  # both need quotes
CUSTOMISED = k8s.deployment(
    "shop/web",
    1,
    strategy={"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1}},
    pod_spec={
        "nodeSelector": {k8s.HOSTNAME: "a"},
        "tolerations": [{"key": "team", "operator": "Exists"}],
        "topologySpreadConstraints": [WRONG_SPREAD | {"topologyKey": key} for key in (k8s.HOSTNAME, k8s.ZONE)],
        "volumes": [{"name": "data", "nfs": {"server": "files", "path": "/"}}],
    },
)


@pytest.fixture(autouse=True)
def cluster(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    k8s.write_yaml("cluster.yaml", k8s.snapshot(*NODES, *k8s.running(WEB, "a"), k8s.service("shop/web")))


def kubectl_patch(obj, patch_file):
    if not shutil.which("kubectl"):
        pytest.skip("needs kubectl")
    command = ["kubectl", "patch", "--local", "-f", "-", "--patch-file", str(patch_file), "-o", "json"]
    env = os.environ | {"KUBECONFIG": os.devnull}
    return json.loads(subprocess.check_output(command, input=json.dumps(obj), text=True, env=env))


def write_patches(command):
    CliRunner().invoke(app, [*command.split(), "-f", "cluster.yaml", "--out", "out"], catch_exceptions=False)
    return sorted(Path("out/patches").glob("*"))


@pytest.mark.slow_variations
@pytest.mark.parametrize("workload", [WEB, CUSTOMISED], ids=["plain", "customised"])
@pytest.mark.parametrize("texts", ["replica=web budget=web", "spread=web any-node=web toleration=web taint=web:gpu"])
def test_kubectl_and_the_simulation_agree(workload, texts):
    objects = [workload, k8s.hpa("shop/web", 1, 1), k8s.pdb("shop/web", minAvailable=0)]
    case = gxsim.load(k8s.write_list("cluster.json", [*NODES, *objects]))
    (loaded,) = replicated_workloads(case.cluster).values()
    patches = build_patches(case.cluster, loaded, parse_fixes(texts.split(), case.cluster))
    simulated = {document.kind: document.value for document in Edit.from_patches("test", patches).apply(case.objects)}
    files = patch_files(patches)
    k8s.write_files(files)
    assert patches
    for patch, file in zip(patches, files, strict=True):
        original = next(obj for obj in objects if obj["kind"] == patch.kind)
        assert kubectl_patch(original, file) == simulated[patch.kind] != original
    gxsim.load(k8s.write_list("patched.json", simulated.values()), strict=True)


def test_patch_keeps_other_tolerations_and_a_single_writer():
    cluster = gxsim.load(k8s.write_list("cluster.json", [*NODES, CUSTOMISED])).cluster
    (patch,) = build_patches(cluster, cluster.workloads[0], parse_fixes("toleration=web", cluster))
    assert patch.spec["strategy"] == {"type": "Recreate", "rollingUpdate": None}
    assert [item.get("tolerationSeconds") for item in patch.spec["template"]["spec"]["tolerations"]] == [30, 30, None]


@pytest.mark.slow
@pytest.mark.parametrize("command", ["lose a", "run s.yaml --no-report", "drain a", "survive -o csv", "advise"])
def test_written_patch_avoids_the_outage(command):
    fault = {"kind": "NodeChaos", "action": "node-stop", "at": "1m", "selector": {"nodes": ["a"]}}
    k8s.write_yaml("s.yaml", [k8s.document("Scenario", "s", horizon="20m", faults=[fault])])
    (file,) = write_patches(command)
    k8s.write_json("fixed.json", kubectl_patch(WEB, file))
    assert not gxsim.lose(["cluster.yaml", "fixed.json"], "a", advise=False).is_outage


@pytest.mark.slow
def test_lower_requests_are_patched():
    k8s.write_yaml("cluster.yaml", [*NODES, WEB, k8s.deployment("shop/small", 4, cpu="100m")])
    k8s.write_text("usage.csv", daily_usage(100, 1))
    (file,) = (path for path in write_patches("advise -f usage.csv --usage") if "requests" in path.name)
    assert kubectl_patch(WEB, file)["spec"]["template"]["spec"]["containers"] == [k8s.container(cpu="130m")]


@pytest.mark.slow
def test_new_pdb_is_a_whole_manifest():
    web = k8s.running(k8s.deployment("shop/web"), "aa")
    k8s.write_yaml("cluster.yaml", k8s.snapshot(*NODES, *web, k8s.service("shop/web")))
    (file,) = write_patches("drain --all")
    assert yaml.safe_load(file.read_text()) == k8s.pdb("shop/web", maxUnavailable=1)


@pytest.mark.slow
def test_a_migration_has_no_patch():
    database = k8s.stateful_set("db", containers=[k8s.container(image="postgres:16")])
    k8s.write_yaml("cluster.yaml", k8s.snapshot(*NODES, *k8s.running(database, "a"), k8s.service("db")))
    answer = gxsim.advise("cluster.yaml")
    assert (answer.gains.columns["options"][0], answer.patches) == ("--with remedy=cloudnative-pg:default/db", ())


@pytest.mark.slow
def test_earlier_patches_are_no_input_and_are_replaced():
    assert write_patches("drain a")
    assert len(gxsim.load(".").objects) == len(gxsim.load("cluster.yaml").objects)
    users = k8s.write_text("out/patches/mine.yaml", "spec: {}")
    assert write_patches("drain b") == [users]


def test_bad_out_is_rejected():
    with pytest.raises(ScenarioError):
        CliRunner().invoke(app, ["survive", "-f", "cluster.yaml", "--out", "cluster.yaml"], catch_exceptions=False)


def test_odd_names_are_quoted_and_stay_in_the_folder():
    ((path, text),) = patch_files([Patch("Deployment", "shop", "../it's $x", {"replicas": 2})]).items()
    assert Path(path).parent == Path("patches")
    assert shlex.split(text.splitlines()[1])[-3:] == ["../it's $x", "--patch-file", Path(path).name]


@pytest.mark.slow
def test_standbys_do_not_displace_a_fix_with_a_patch(monkeypatch):
    monkeypatch.setattr("gxsim.commands.failures.survive.score_fixes.MAX_LISTED_FIXES", 1)
    database = k8s.stateful_set("db", containers=[k8s.container(image="postgres:16")])
    objects = [*k8s.running(database, "a"), *k8s.running(k8s.deployment("web"), "bb"), *map(k8s.service, ["db", "web"])]
    k8s.write_yaml("cluster.yaml", k8s.snapshot(*NODES[:2], *objects))
    gains = gxsim.survive("cluster.yaml", sizes=1).gains
    assert gains.table.columns["options"] == ["--with spread=default/web"]
