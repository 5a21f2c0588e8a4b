"""``gxsim diff --base`` on layouts in which both sides could mistakenly read the same version of a file."""

import shutil
from pathlib import Path

import pytest

from gxsim.commands.changes.review.source.repository import (
    checkout_base,
    find_origins,
    resolve_dependencies,
    share_ignored,
    with_inputs,
)
from gxsim.loader.files.reader import read_documents
from gxsim.loader.render.helm_capabilities import HelmCapabilities, detect_kube_version, find_tested_apis
from gxsim.loader.render.rendering import render_all, to_render_folder
from gxsim.loader.render.subcharts import chart_files, read_dependencies
from tests.support.builders import write_files
from tests.support.cases.diffs import CHART, WEB, begin, cause, git

pytestmark = [
    pytest.mark.usefixtures("workdir"),
    pytest.mark.skipif(not shutil.which("git"), reason="git is not installed"),
]


def chart(name, *dependencies):
    return f"apiVersion: v2\nname: {name}\nversion: 1.0.0\ndependencies: [{', '.join(dependencies)}]\n"


@pytest.mark.parametrize(
    ("old", "new", "name", "origins"),
    [
        ({"prod.yaml": "n: 3", "test.yaml": "n: 1"}, {"env/prod.yaml": "n: 1"}, "env/prod.yaml", ["prod.yaml"]),
        ({"prod.yaml": "n: 3"}, {"prod.yaml": "n: 3", "env/prod.yaml": "n: 3"}, "env/prod.yaml", []),
        ({"a.yaml": "n: 3"}, {"b.yaml": "other: 1"}, "b.yaml", []),
        ({"a/x.yaml": "n: 3", "a/y.yaml": "m: 1"}, {"b/x.yaml": "n: 1", "a/y.yaml": "m: 1"}, "b", ["a/x.yaml"]),
        ({"a/p/x.yaml": "n: 3", "a/q/y.yaml": "m: 1"}, {"b/p/x.yaml": "n: 1"}, "b", ["a"]),
        (
            {"o/prod/kustomization.yaml": "n: 3", "o/test/kustomization.yaml": "n: 1"},
            {"e/production/kustomization.yaml": "n: 1", "e/testing/kustomization.yaml": "n: 1"},
            "e/production",
            ["o/prod"],
        ),
    ],
)
def test_the_origin_of_a_path_goes_by_its_name_before_its_content(old, new, name, origins):
    write_files(old, "old")
    write_files(new, "new")
    gone = {Path(file): None for file in old if file not in new}
    assert [*map(str, find_origins(Path(name), old=Path("old"), new=Path("new"), gone=gone))] == origins


def test_a_moved_chart_and_its_moved_values_are_compared_with_the_old_ones():
    begin(CHART)
    git("mv apps/web shop")
    git("mv prod.yaml shop/production.yaml")
    write_files({"shop/production.yaml": "other: 1\ncount: 1\n"})
    with checkout_base("main", [to_render_folder("shop/Chart.yaml")]) as tree:
        values = with_inputs(tree, [Path("shop/production.yaml")])
        assert (tree.old, values.old) == ([tree.folder / "apps/web"], [tree.folder / "prod.yaml"])


@pytest.mark.slow
@pytest.mark.usefixtures("helm")
def test_each_side_takes_nested_dependencies_from_its_own_folders():
    files = {
        ".gitignore": "charts/\nbin/\n",
        "all/Chart.yaml": chart("all", "{name: shop, version: 1.0.0, repository: 'file://../shop'}"),
        "all/charts/shop-1.0.0.tgz": "stale",
        "shop/Chart.yaml": chart("shop", "{name: web, version: 1.0.0, repository: 'file://../apps/web'}"),
    }
    begin(CHART | files)
    write_files({"apps/web/values.yaml": "count: 1\n"})
    assert cause("-f", "all") == ("apps/web/values.yaml", 1)
    assert not Path("shop/charts").exists()


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("old", "new", "said", "listed", "archives"),
    [
        ("1.0.0", "2.0.0", "the change from 1.0.0 to 2.0.0 is not checked", ["2.0.0"], 1),
        ("2.0.0", "2.0.0", "", ["2.0.0"], 1),
        ("1.0.0", "", "not checked", [], 0),
        ("", "2.0.0", "", [], 0),
    ],
)
def test_one_archive_of_a_remote_dependency_does_not_hide_its_change(old, new, said, listed, archives):
    def files(version):
        entries = [f"{{name: db, version: {version}, repository: 'oci://example.com'}}"] * bool(version)
        return {"all/Chart.yaml": chart("all", *entries)}

    begin({".gitignore": "charts/\n"} | files(old))
    write_files(files(new) | ({f"all/charts/db-{new}.tgz": "archive"} if new else {}))
    with checkout_base("main", [Path("all")]) as tree:
        own = chart_files(Path("all"))
        notes = resolve_dependencies(tree, own, share_ignored(tree, Path("all"), own))
        assert "".join(note.reason.partition(":")[0] for note in notes) == said
        assert [one.version for one in read_dependencies(tree.old[0])] == listed
        assert len([*tree.old[0].glob("charts/*")]) == archives


@pytest.mark.slow
@pytest.mark.usefixtures("kubectl")
def test_a_kustomization_may_read_files_outside_its_folder():
    write_files({"web.yaml": WEB, "prod/kustomization.yaml": "resources: [../web.yaml]\n"})
    assert {made.source for made in render_all(["prod"])[0].objects} == {Path("web.yaml")}


HELM_3_VERSION = "version*) echo v3.16.0;;"
HELM_4_VERSION = """version*-c*) echo "Error: unknown shorthand flag: 'c' in -c" >&2; exit 1;;
version*) echo v4.0.0;;"""


@pytest.mark.slow
@pytest.mark.usefixtures("kubectl")
@pytest.mark.parametrize("version_command", [HELM_3_VERSION, HELM_4_VERSION], ids=["Helm 3", "Helm 4"])
def test_the_charts_of_a_kustomization_get_the_version_of_the_cluster(version_command):
    script = f"""#!/bin/sh
case "$*" in
{version_command}
*) echo "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: a}}, data: {{words: '$*'}}}}";;
esac
"""
    files = {"kustomization.yaml": "helmCharts: [{name: web}]", "charts/web/Chart.yaml": "name: web"}
    write_files(files | {"charts/web/values.yaml": "a: 1"}, "prod")
    write_files({"bin/helm": script})
    Path("bin/helm").chmod(0o755)
    [made] = render_all(["prod"], capabilities=HelmCapabilities(kube_version="v1.30.2"))[0].objects
    assert "--kube-version v1.30.2" in made.value["data"]["words"]


@pytest.mark.parametrize(("known", "is_first"), [("", False), ("v1.35.1", True)])
def test_a_chart_gets_a_version_that_it_allows(known, is_first):
    refusal = "chart requires kubeVersion: >=1.28.0-0 <1.34.0-0 which is incompatible with Kubernetes"
    write_files(CHART | {"bin/helm": f'#!/bin/sh\ncase "$*" in *v1.33.0*) exit;; esac\necho "{refusal}" >&2; exit 1\n'})
    Path("bin/helm").chmod(0o755)
    [note] = render_all(["apps"], capabilities=HelmCapabilities(kube_version=known))[0].notes
    assert ("v1.33.0" in note.reason, note.first) == (True, is_first)


def test_the_version_of_the_model_counts_before_that_of_the_nodes():
    node = "{apiVersion: v1, kind: Node, metadata: {name: a}, status: {nodeInfo: {kubeletVersion: v1.31.2+k3s1}}}"
    write_files(
        {"node.yaml": node, "model.yaml": "apiVersion: gxsim/v1alpha1\nkind: Model\nspec: {kubernetes: v1.30.4}\n"}
    )
    assert detect_kube_version(read_documents(["node.yaml"])) == "v1.31.2"
    assert detect_kube_version(read_documents(["node.yaml", "model.yaml"])) == "v1.30.4"


def test_helm_gets_the_stable_and_custom_kinds_that_a_chart_asks_for():
    kinds = ("policy/v1/PodDisruptionBudget", "policy/v1beta1/PodDisruptionBudget", "example.com/v1/Thing")
    tested = find_tested_apis(f'{{{{ if .Capabilities.APIVersions.Has "{kind}" }}}}' for kind in kinds)
    assert {api for api in tested if HelmCapabilities().availability(api).is_served} == {kinds[0], kinds[2]}
