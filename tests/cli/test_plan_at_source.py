"""``--out`` writes a plan at its source, and says when the source and the cluster disagree."""

import json
import shutil
from pathlib import Path

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.cli import app
from gxsim.commands.failures.survive.report.drift import drift_caveats
from gxsim.loader.write_back.origins import DriftedObject
from gxsim.model.base.object_ref import ObjectRef
from tests.support import builders as b

NODES = [b.node(name, with_capacity=True) for name in ("n1", "n2", "n3")]
HELM = {"annotations": {"meta.helm.sh/release-name": "shop", "meta.helm.sh/release-namespace": "shop"}}
WEB = ObjectRef("Deployment", "shop", "web")


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    shutil.copytree(Path(__file__).parents[1] / "e2e" / "shop", "chart")


def write_snapshot(nodes, **options):
    web = b.running(b.deployment("shop/web", len(nodes), **options), nodes)
    return b.write_yaml("cluster.yaml", b.snapshot(*NODES, *web, b.service("shop/web")))


def cli(command):
    return CliRunner().invoke(app, command.split(), catch_exceptions=False)


def survive(*paths, **options):
    return gxsim.survive(gxsim.load(paths, **options), sizes=1, score=False)


@pytest.mark.slow
def test_the_folder_has_a_diff_only_while_the_source_is_given():
    write_snapshot(["n1"], metadata=HELM)
    b.write_yaml("repo/web.yaml", [b.deployment("shop/web", 1)])
    plan = json.loads(cli("survive -f cluster.yaml -f repo --out plan -o json").stdout)["plan"]
    assert (plan["before"]["down_services"], plan["with_source"]["down_services"]) == (["shop/web"], [])
    assert "+  replicas: 2\n" in Path("plan/source.diff").read_text()
    assert "| shop/web |" in Path("plan/pull-request.md").read_text()

    assert "preview for Helm release shop/shop" in cli("survive -f cluster.yaml --out plan").stdout
    assert not Path("plan/source.diff").exists()
    assert "### Helm release shop" in Path("plan/pull-request.md").read_text()
    assert all("# Preview only" in patch.read_text() for patch in Path("plan/patches").iterdir())


@pytest.mark.slow
@pytest.mark.parametrize(("folder_name", "is_named"), [("base", True), ("prod/apps", False)])
def test_an_edit_outside_the_input_may_be_shared(folder_name, is_named):
    Path(".git").mkdir()
    b.write_yaml(f"{folder_name}/web.yaml", [b.deployment("shop/web", 1), b.service("shop/web")])
    sync = {
        "apiVersion": "kustomize.toolkit.fluxcd.io/v1",
        "kind": "Kustomization",
        "metadata": {"name": "apps", "namespace": "flux-system"},
        "spec": {"path": f"./{folder_name}", "sourceRef": {"kind": "GitRepository", "name": "flux-system"}},
    }
    b.write_yaml("prod/sync.yaml", [sync, *NODES])
    cli("survive -f prod --out plan")
    assert (f"clusters use {folder_name}/web.yaml" in Path("plan/pull-request.md").read_text()) == is_named


@pytest.mark.slow
def test_a_plan_counts_background_services_apart():
    result = survive(write_snapshot(["n1"], metadata={"annotations": {"gxsim/impact-class": "background"}}))
    assert (result.plan.before.down_services, result.plan.before.paused_services) == ((), ("shop/web",))


@pytest.mark.slow
def test_drift_is_named_only_if_it_changes_the_answer():
    b.write_yaml("repo/web.yaml", [b.deployment("shop/web", 3)])
    drift = survive(write_snapshot(["n1"]), "repo").drift
    assert drift.differences == (DriftedObject(WEB, ("replicas",)),)
    assert (drift.running.down_services, drift.deployed.down_services) == (("shop/web",), ())
    assert [*drift_caveats(survive(write_snapshot(["n1", "n2"]), "repo").drift)] == []


@pytest.mark.slow
def test_an_edit_on_the_command_line_is_no_drift():
    write_snapshot(["n1"])
    b.write_yaml("repo/web.yaml", [b.deployment("shop/web", 1)])
    for edit in ("--scale shop/web=2", "--with replica=shop/web"):
        assert "source is deployed" not in cli(f"survive -f cluster.yaml -f repo {edit} -q").stderr


@pytest.mark.slow
@pytest.mark.usefixtures("helm")
def test_a_chart_that_renders_differently_asks_for_values():
    result = survive(
        write_snapshot(["n1", "n2"], metadata=HELM, cpu="100m", memory="128Mi"), "chart", release="shop/shop"
    )
    assert DriftedObject(WEB, ("replicas",), chart="shop") in result.drift.differences
    assert "--values" in next(drift_caveats(result.drift))


@pytest.mark.slow
@pytest.mark.usefixtures("helm")
def test_what_a_chart_fixes_at_one_replica_is_not_scaled():
    plan = survive(b.write_yaml("nodes.yaml", NODES), "chart", release="shop").plan
    assert {step.target.name for step in plan.steps} == {"web", "api"}
    [decision] = plan.decisions
    assert (decision.name, "fixes it at one replica" in decision.cause) == ("shop/sessions", True)
