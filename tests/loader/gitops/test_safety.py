"""A pull request cannot make rendering read other files, run programs or use the network."""

from itertools import chain
from pathlib import Path

import pytest
from typer.testing import CliRunner

from gxsim.cli import app
from gxsim.loader.gitops.reconcile import MAX_DEPTH
from gxsim.loader.render.checkout import UnsafeInput
from gxsim.loader.render.kustomization import scan_kustomization
from gxsim.loader.render.subcharts import copy_chart
from tests.support.builders import write_files
from tests.support.cases.diffs import git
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
    replicas,
    repository,  # noqa: F401
)

pytestmark = [needs_git, pytest.mark.usefixtures("repository")]
ROOT = {"prod/app.yaml": flux_kustomization("app", "./app")}
OUTSIDE = {"../outside/web.yaml": deployment()} | chart("../outside/lib")
DEPENDENCY = "dependencies: [{name: lib, repository: 'file://../../../outside/lib'}]\n"


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    "files",
    [
        {"prod/app.yaml": flux_kustomization("app", "../outside")},
        {"prod/app.yaml": flux_kustomization("app", "./app", components=["../../outside"]), "app/a.yaml": deployment()},
        {"prod/app.yaml": application("app", "../outside")},
        chart()
        | {"prod/app.yaml": application("app", "charts/app", helm={"valueFiles": ["../../../outside/web.yaml"]})},
        chart(more=DEPENDENCY) | {"prod/app.yaml": application("app", "charts/app")},
        *(
            ROOT | {"app/kustomization.yaml": text}
            for text in (
                "resources: [../../outside/web.yaml]",
                "Resources: [../../outside/web.yaml]",
                "configMapGenerator: [{name: a, files: [key=../.git/config]}]",
                "patches: [{path: ../../outside/web.yaml}]",
                "transformers: ['{apiVersion: builtin, kind: PatchTransformer, path: ../../outside/web.yaml}']",
                "helmGlobals: {chartHome: ../../outside}\nhelmCharts: [{name: lib}]",
            )
        ),
    ],
)
def test_a_reference_may_not_leave_the_repository(files):
    with pytest.raises(UnsafeInput, match="leads out of the repository"):
        load(OUTSIDE | files, "prod")


@pytest.mark.parametrize(
    ("link", "target", "files"),
    [
        ("app", "outside", ROOT),
        ("app/web.yaml", "outside/web.yaml", ROOT),
        ("app/web.yaml", "outside/web.yaml", {"prod/app.yaml": application("app", "app")}),
        ("prod/web.yaml", "outside/web.yaml", ROOT),
        ("charts/app/files", "outside", chart() | {"prod/app.yaml": application("app", "charts/app")}),
    ],
)
def test_a_symbolic_link_may_not_leave_the_repository(tmp_path, link, target, files):
    write_files(OUTSIDE | files)
    Path(link).parent.mkdir(exist_ok=True)
    Path(link).symlink_to(tmp_path / target)
    with pytest.raises(UnsafeInput, match="leads out of the repository"):
        load({}, "prod")


def test_a_plain_folder_skips_a_link_out_of_the_repository(tmp_path):
    write_files(OUTSIDE | {"apps/own.yaml": deployment("own")})
    Path("apps/web.yaml").symlink_to(tmp_path / "outside/web.yaml")
    case = load({}, "apps")
    assert set(replicas(case)) == {"default/own"}
    assert "apps/web.yaml" in [note.subject for note in case.notes if note.first]


def test_a_symbolic_link_within_the_repository_is_followed():
    write_files({"shared/web.yaml": deployment()})
    Path("app").symlink_to("shared")
    assert replicas(load(ROOT, "prod")) == {"default/web": 2}


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("resources: ['https://example.com/team/base?ref=v1']", "REMOTE_BASE"),
        ("components: ['git@example.com:team/base']", "REMOTE_BASE"),
        ("patches: [{path: 'https://example.com/patch.yaml'}]", "REMOTE_BASE"),
        ("generators: ['{apiVersion: example.com/v1, kind: Script}']", "PLUGIN"),
    ],
)
def test_remote_references_and_plugins_never_reach_kustomize(text, cause):
    write_files({"app/kustomization.yaml": text})
    tree = scan_kustomization(Path("app"), None)
    assert [gap.cause.name for gap in tree.gaps] == [cause]
    assert "example.com" not in repr(tree.contents)


def test_a_release_name_cannot_be_an_option_of_helm():
    with pytest.raises(UnsafeInput, match="releaseName"):
        load(ROOT | {"app/kustomization.yaml": "helmCharts: [{name: a, releaseName: --post-renderer=./x}]"}, "prod")


def test_an_argo_cd_plugin_is_a_gap():
    case = load(
        {"app/web.yaml": deployment(), "prod/app.yaml": application("app", "app", plugin={"name": "x"})}, "prod"
    )
    assert (replicas(case), causes(case)) == ({}, [("app", "PLUGIN")])


@pytest.mark.parametrize(("reference", "is_kept"), [("#/$defs/a", True), ("https://example.com/a.json", False)])
def test_helm_gets_no_schema_that_refers_to_a_url(tmp_path, reference, is_kept):
    write_files(chart() | {"charts/app/values.schema.json": f'{{"$ref": "{reference}"}}'})
    copy_chart(Path("charts/app"), tmp_path / "copy")
    assert (tmp_path / "copy/values.schema.json").exists() == is_kept


@pytest.mark.parametrize("given", [".", "b"])
@pytest.mark.parametrize("release", [flux_kustomization, application])
def test_a_cycle_of_releases_is_an_error(release, given):
    with pytest.raises(UnsafeInput, match="cycle of releases"):
        load({"a/b.yaml": release("b", "./b"), "b/a.yaml": release("a", "./a")}, given)


def test_a_cycle_of_kustomizations_is_an_error():
    with pytest.raises(UnsafeInput, match="cycle of kustomizations: app → base → app"):
        load(
            ROOT | {"app/kustomization.yaml": "resources: [../base]", "base/kustomization.yaml": "resources: [../app]"}
        )


@pytest.mark.parametrize("release", [flux_kustomization, application])
def test_a_release_may_deploy_itself(release):
    assert len(replicas(load({"app/self.yaml": release("app", "./app"), "app/web.yaml": deployment()}))) == 1


def test_deep_nesting_is_an_error():
    files = {
        f"d{level}/next.yaml": flux_kustomization(f"k{level}", f"./d{level + 1}") for level in range(MAX_DEPTH + 1)
    }
    with pytest.raises(UnsafeInput, match="nested more than"):
        load(files, "d0")


@pytest.mark.slow
@pytest.mark.parametrize("output", ["json", "markdown", "wide"])
def test_a_password_in_a_url_reaches_no_report(output):
    url = "https://robot:hunter2@charts.example.com"
    template = {"chart": "pg", "sourceRef": {"kind": "HelmRepository", "name": "charts"}}
    write_files(ROOT | {"app/web.yaml": deployment(), "app/kustomization.yaml": "resources: [web.yaml]"})
    for command in ("add -A", "commit -m first"):
        git(command)
    files = {
        "app/kustomization.yaml": f"resources: [web.yaml, '{url}/base.git?ref=v1']",
        "prod/db.yaml": helm_release("db", template) + flux_source("HelmRepository", url=url),
        "prod/argo.yaml": application("argo", "charts/app", helm={"valueFiles": [f"{url}/values.yaml"]}),
    }
    write_files(chart() | files)
    reports = {"--sarif": "../a.sarif", "--junit": "../a.xml", "--markdown": "../a.md", "--code-quality": "../a.json"}
    words = ["diff", "--base", "main", "-f", "prod", "-v", "-o", output, *chain(*reports.items())]
    result = CliRunner().invoke(app, words, catch_exceptions=False)
    text = result.output + "".join(Path(file).read_text("utf-8") for file in reports.values())
    assert (result.exit_code, "charts.example.com" in text, "hunter2" in text) == (2, True, False)
