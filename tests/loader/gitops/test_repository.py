"""Which parts of a repository make up the cluster, and what commands say about it."""

import shutil
from pathlib import Path

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.cli import app
from gxsim.errors import ScenarioError
from gxsim.loader.render import tools
from gxsim.model.base.notes import NoteCode
from tests.support.builders import write_files
from tests.support.cases.diffs import NODES, git
from tests.support.gitops import (
    application,
    causes,
    chart,
    deployment,
    flux_kustomization,
    flux_source,
    helm_release,
    load,
    needs_git,
    only_deployment,
    replicas,
    repository,  # noqa: F401
)

pytestmark = [needs_git, pytest.mark.usefixtures("repository")]
SHAPE = "count=3,cpu=4,memory=16Gi"
REMOTE = helm_release(
    "db", {"chart": "pg", "version": "1.0.0", "sourceRef": {"kind": "HelmRepository", "name": "charts"}}
)
REMOTE += flux_source("HelmRepository", url="https://charts.example.com")


def environments(top):
    files = {f"{top}/{name}/apps.yaml": flux_kustomization("apps", f"./apps/{name}") for name in ("dev", "prod")}
    return files | {"apps/dev/web.yaml": deployment(replicas=1), "apps/prod/web.yaml": deployment(replicas=3)}


@pytest.mark.parametrize("top", ["clusters", "environments"])
def test_several_clusters_are_listed(top):
    with pytest.raises(ScenarioError, match="holds 2 clusters") as caught:
        load(environments(top))
    assert [note.strip() for note in caught.value.__notes__] == [f"-f {top}/dev", f"-f {top}/prod"]
    assert replicas(load({}, f"{top}/prod")) == {"default/web": 3}


def test_a_repository_without_git_starts_above_its_clusters(tmp_path, monkeypatch):
    write_files(environments("clusters"), tmp_path / "download")
    monkeypatch.chdir(tmp_path / "fleet")
    assert replicas(load({}, tmp_path / "download/clusters/prod")) == {"default/web": 3}


def test_only_deployed_files_and_the_nodes_count():
    files = {
        "flux/root.yaml": flux_kustomization("root", "./apps"),
        "apps/kustomization.yaml": "resources: [on/ks.yaml]\n",
        "apps/on/ks.yaml": flux_kustomization("on", "./apps/on/app"),
        "apps/on/app/web.yaml": deployment("enabled"),
        "apps/off/ks.yaml": flux_kustomization("off", "./apps/off/app"),
        "apps/off/app/web.yaml": deployment("disabled"),
        "ansible/template.yaml": "{{ not yaml",
        "nodes.yaml": NODES,
    }
    case = load(files)
    assert (set(replicas(case)), bool(case.cluster.nodes)) == ({"default/enabled"}, True)
    assert "apps/off/app/web.yaml" in [note.subject for note in case.notes if note.first]


def test_manifests_beside_a_release_still_count_and_a_later_input_overrides_its_output():
    files = {
        "prod/app.yaml": application("app", "app"),
        "prod/own.yaml": deployment("own"),
        "app/web.yaml": deployment(),
    }
    case = load(files | {"more.yaml": deployment(replicas=8, namespace="shop")}, "prod", "more.yaml")
    assert replicas(case) == {"default/own": 2, "shop/web": 8}


def test_a_release_without_helm_is_a_gap(monkeypatch):
    which = shutil.which
    monkeypatch.setattr(shutil, "which", lambda name: None if name == "helm" else which(name))
    case = load(chart() | {"apps/all.yaml": helm_release() + "---\n" + deployment("plain")}, "apps")
    assert (set(replicas(case)), causes(case)) == ({"default/plain"}, [("web", "MISSING_TOOL")])


@pytest.mark.slow
def test_a_plain_kustomization_with_a_generator_is_built_for_any_command(kubectl):
    settings = "namespace: shop\nresources: [../base]\nconfigMapGenerator: [{name: a, literals: [a=b]}]\n"
    files = {"base/kustomization.yaml": "resources: [web.yaml]\n", "base/web.yaml": deployment(replicas="${N}")}
    case = load(files | {"prod/kustomization.yaml": settings}, "prod", variables={"N": "4"})
    assert (replicas(case), only_deployment(case).source) == ({"shop/web": 4}, "base/web.yaml:1")
    assert replicas(load({"more.yaml": deployment(replicas=8, namespace="shop")}, "prod", "more.yaml")) == {
        "shop/web": 8
    }


def test_alternative_overlays_leave_a_plain_base():
    files = {f"overlays/{name}/kustomization.yaml": f"namespace: {name}\nresources: [../../base]\n" for name in "ab"}
    case = load(files | {"base/kustomization.yaml": "resources: [web.yaml]\n", "base/web.yaml": deployment()})
    assert replicas(case) == {"default/web": 2}


@pytest.mark.slow
def test_the_command_line_and_the_notebook_take_values_and_a_release(helm):
    write_files(chart() | {"prod.yaml": "replicaCount: 3\n"})
    words = ["-f", "charts/app", "--values", "prod.yaml", "--release", "shop/web", "--node-shape", SHAPE]
    assert "shop/web" in CliRunner().invoke(app, ["place", *words, "-o", "json"]).stdout
    cluster = gxsim.cluster("charts/app", node_shapes=SHAPE, values="prod.yaml", release="shop/web")
    assert replicas(cluster.case) == {"shop/web": 3}


def test_a_scenario_may_list_a_gitops_folder():
    scenario = "apiVersion: gxsim/v1alpha1\nkind: Scenario\nmetadata: {name: a}\nspec: {manifests: [clusters/prod]}\n"
    assert replicas(load(environments("clusters") | {"s.yaml": scenario}, "s.yaml")) == {"default/web": 3}


def test_an_input_without_a_rendered_workload_lists_the_charts():
    write_files({"apps/db.yaml": REMOTE})
    with pytest.raises(ScenarioError, match="no workload") as caught:
        gxsim.place("apps", node_shapes=SHAPE)
    assert caught.value.__notes__[1:] == ["  pg 1.0.0 from https://charts.example.com"]


def test_applied_releases_are_rendered_or_refused():
    write_files(environments("clusters") | {"nodes.yaml": NODES, "db.yaml": REMOTE})
    cluster = gxsim.cluster("nodes.yaml")
    assert replicas(cluster.apply("clusters/prod").case)["default/web"] == 3
    with pytest.raises(ScenarioError, match="HelmRelease shop/db could not be rendered"):
        cluster.apply("db.yaml")


def test_unrendered_releases_are_a_leading_caveat():
    case = load({"apps/db.yaml": REMOTE, "apps/web.yaml": deployment()})
    assert [note.first for note in case.notes if note.code is NoteCode.UNRENDERED] == [True, False]
    assert "--fetch-charts" in CliRunner().invoke(app, ["place", "-f", "apps", "--node-shape", SHAPE]).stdout


def test_a_remote_base_is_unchanged_by_an_edit_of_the_rendered_part():
    def digest(url, count):
        files = {
            "app/kustomization.yaml": f"resources: [web.yaml, '{url}']\n",
            "app/web.yaml": deployment(replicas=count),
        }
        [entry] = load(files | {"prod/app.yaml": flux_kustomization("app", "./app")}, "prod").unrendered
        return entry.digest

    url = "https://example.com/v1/crds.yaml"
    assert digest(url, 2) == digest(url, 3) != digest(url.replace("v1", "v2"), 3)


@pytest.mark.slow
def test_a_diff_renders_an_unchanged_release_once_and_ignores_random_values(helm, monkeypatch):
    files = chart() | {f"apps/{name}.yaml": helm_release(name, values={"replicaCount": 2}) for name in ("a", "b")}
    template = "charts/app/templates/web.yaml"
    files[template] = files[template].replace("image: web:1", "image: web:{{ randNumeric 9 }}")
    write_files(files | {"nodes.yaml": NODES})
    for command in ("add -A", "commit -m first"):
        git(command)
    Path("apps/b.yaml").write_text(helm_release("b", values={"replicaCount": 1}))
    releases = []

    def run_tool(command, folder):
        releases.append(command[-2])
        return tools.run_tool(command, folder)

    monkeypatch.setattr("gxsim.loader.render.rendering.run_tool", run_tool)
    rows = [*gxsim.diff(["nodes.yaml", "apps"], base="main").findings.rows()]
    assert releases.count("a") == 1
    assert {row["object"] for row in rows} == {"shop/b"}
    assert ("replicas", "apps/b.yaml", 15) in [(row["rule"], row["file"], row["line"]) for row in rows]


@pytest.mark.slow
def test_the_output_of_git_is_not_decoded_with_the_locale(monkeypatch):
    write_files({"b\u00fccher/apps/web.yaml": deployment(replicas=3)})
    monkeypatch.chdir("b\u00fccher")
    for command in ("init -b main", "add -A", "commit -m first"):
        git(command)
    Path("apps/web.yaml").write_text(deployment(replicas=1))
    monkeypatch.setattr("subprocess._text_encoding", lambda: "cp1252")
    assert "replicas" in gxsim.diff("apps", base="main").findings.columns["rule"]


@pytest.mark.slow
def test_redirected_markdown_is_utf_8_in_any_locale():
    write_files({"old.yaml": deployment(replicas=3), "new.yaml": deployment(replicas=1)})
    result = CliRunner(charset="cp1252").invoke(app, ["diff", "old.yaml", "new.yaml", "-o", "markdown"])
    assert "\u2192" in result.stdout_bytes.decode("utf-8")
