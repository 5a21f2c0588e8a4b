"""Each changed file was rendered, or nothing deploys it, or ``diff`` does not pass and names it."""

import json
import shutil
from pathlib import Path

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.cli import app
from gxsim.errors import ScenarioError
from tests.support.builders import write_files
from tests.support.gitops import (
    URL,
    application,
    application_set,
    application_spec,
    chart,
    deployment,
    flux_kustomization,
    flux_source,
    helm_release,
    manifest,
    needs_git,
    repository,  # noqa: F401
    review,
    rules,
)

pytestmark = [needs_git, pytest.mark.usefixtures("repository"), pytest.mark.usefixtures("findings_without_fixes")]
WEB, CUT = deployment(replicas=3, namespace="shop"), deployment(replicas=1, namespace="shop")
CHORES = {
    "README.md": "# Fleet\n",
    "apps/web/README.md": "# Web\n",
    ".github/workflows/test.yaml": "on: push\n",
    "renovate.json": "{}",
    "scripts/deploy.sh": "true\n",
    "terraform/main.tf": "\n",
    "Taskfile.yaml": "version: 3\n",
    "apps/staging/web.yaml": CUT,
    "clusters/staging/more.yaml": CUT,
}
OCI = flux_source("OCIRepository", "bundle", url="oci://registry.example.com/bundle", ref={"tag": "latest"})
FROM_OCI = {"kind": "OCIRepository", "name": "bundle", "namespace": "shop"}
UNRESOLVED = {
    "plugin": application("web", "apps/web", plugin={"name": "tanka"}),
    "generator": application_set({"pullRequest": {}}, "a", application_spec("apps/w{{ branch }}")),
    "mirror": application("web", "apps/web", repoURL="https://git.example.com/team/mirror.git"),
    "artifact": OCI + flux_kustomization("web", "./apps/web", sourceRef=FROM_OCI),
    "unknown-path": OCI + flux_kustomization("web", "./", sourceRef=FROM_OCI),
    "resource-set": manifest(
        "fluxcd.controlplane.io/v1",
        "ResourceSet",
        "web",
        "shop",
        spec={"resourcesTemplate": flux_kustomization("web", "./apps/w<< inputs.name >>")},
    ),
}
APPS = {"apps/web/kustomization.yaml": "resources: [../base/web.yaml]\n", "apps/base/web.yaml": WEB}


def named_files(result):
    return {file for entry in result.changed_unrendered for file in entry.changed_files}


@pytest.mark.slow
@pytest.mark.parametrize("release", UNRESOLVED)
def test_a_file_that_an_unresolved_release_could_read_is_named(release):
    files = APPS | {"clusters/prod/web.yaml": UNRESOLVED[release]}
    result = review(files, CHORES | {"apps/base/web.yaml": CUT}, "clusters/prod")
    assert (result.fails, named_files(result)) == (True, {"apps/base/web.yaml"})


@pytest.mark.slow
def test_a_deleted_file_is_named_in_the_terminal_and_in_json():
    review(APPS | {"prod/web.yaml": UNRESOLVED["plugin"], "prod/own.yaml": deployment("own")}, {}, "prod")
    Path("apps/base/web.yaml").unlink()
    words = ["diff", "--base", "main", "-f", "prod"]
    for more, code in (([], 2), (["--allow-unrendered"], 0)):
        result = CliRunner().invoke(app, [*words, *more])
        assert (result.exit_code, result.stdout.split()[0], "apps/base/web.yaml" in result.stdout) == (
            code,
            "UNKNOWN",
            True,
        )
    [entry] = json.loads(CliRunner().invoke(app, [*words, "-o", "json"]).stdout)["unrendered"]
    assert entry["changedFiles"] == ["apps/base/web.yaml"]


def test_two_folders_are_accounted_for_without_git(tmp_path):
    for side, text in (("old", WEB), ("new", CUT)):
        write_files({"clusters/prod/web.yaml": UNRESOLVED["plugin"], "apps/web/web.yaml": text}, tmp_path / side)
    result = gxsim.diff(tmp_path / "old/clusters/prod", tmp_path / "new/clusters/prod")
    assert [Path(file).name for file in named_files(result)] == ["web.yaml"]


@pytest.mark.slow
@pytest.mark.parametrize(
    "release",
    [
        application("other", ".", repoURL="https://git.example.com/team/other.git"),
        application("other", sources=[{"repoURL": "https://charts.example.com", "chart": "web"}]),
        OCI.replace("latest", "1.2.3") + flux_kustomization("web", "./", sourceRef=FROM_OCI),
    ],
    ids=["repository", "chart", "pinned"],
)
def test_a_source_elsewhere_reads_nothing_here(release):
    assert not review(APPS | {"prod/web.yaml": release}, {"apps/base/web.yaml": CUT}, "prod").fails


def test_the_values_of_a_generator_narrow_its_paths():
    generator = {"clusters": {"selector": {"matchLabels": {"a": "b"}}, "values": {"stage": "prod"}}}
    files = {"argo/web.yaml": application_set(generator, "a", application_spec("apps/{{values.stage}}/{{name}}"))}
    edits = {"apps/prod/eu/web.yaml": CUT, "apps/test/eu/web.yaml": CUT}
    assert named_files(review(files, edits, "argo")) == {"apps/prod/eu/web.yaml"}


@pytest.mark.slow
def test_only_the_files_and_settings_that_a_missing_chart_uses_count(helm):
    files = chart(more="dependencies: [{name: db, version: 1.0.0, repository: 'https://charts.example.com'}]\n")
    files["prod/web.yaml"] = helm_release()
    edits = {
        "charts/app/README.md": "a",
        "charts/app/values-test.yaml": "a: 1",
        "prod/web.yaml": helm_release(interval="1h"),
    }
    assert not review(files, edits, "prod").fails
    assert named_files(review({}, {"charts/app/values.yaml": "a: 1"}, "prod")) == {"charts/app/values.yaml"}


PATCHED_REMOTE = {
    "apiVersion": "kustomize.config.k8s.io/v1beta1",
    "kind": "Kustomization",
    "resources": ["https://example.com/v1/ingress.yaml"],
    "patches": [{"patch": "{apiVersion: apps/v1, kind: Deployment, metadata: {name: ingress}, spec: {replicas: 2}}"}],
}


@pytest.mark.slow
def test_a_missing_remote_base_hides_only_its_own_kustomization(kubectl):
    files = APPS | {
        "prod/kustomization.yaml": "resources: [ingress, web.yaml, jobs]",
        "prod/ingress/kustomization.yaml": json.dumps(PATCHED_REMOTE),
        "prod/jobs/kustomization.yaml": "configMapGenerator: [{name: a, namespace: shop, literals: [a=1]}]",
        "prod/web.yaml": flux_kustomization("web", "./apps/web"),
    }
    edits = {
        "apps/base/web.yaml": CUT,
        "prod/jobs/kustomization.yaml": files["prod/jobs/kustomization.yaml"].replace("1", "2"),
    }
    result = review(files, edits, "prod")
    assert (("replicas", "shop/web", "error") in rules(result), result.changed_unrendered) == (True, ())
    edit = {"prod/ingress/kustomization.yaml": json.dumps(PATCHED_REMOTE).replace("replicas: 2", "replicas: 1")}
    assert review({}, edit, "prod").changed_unrendered


@pytest.mark.slow
def test_the_releases_in_a_folder_that_does_not_build_are_followed(kubectl):
    root = PATCHED_REMOTE | {"resources": [*PATCHED_REMOTE["resources"], "web.yaml"]}
    files = APPS | {
        "prod/kustomization.yaml": json.dumps(root),
        "prod/web.yaml": flux_kustomization("web", "./apps/web"),
    }
    assert named_files(review(files, CHORES | {"apps/base/web.yaml": CUT}, "prod")) == {"apps/base/web.yaml"}


@pytest.mark.slow
def test_a_helmfile_reads_its_folder_and_the_charts_that_it_names():
    files = chart() | {
        "deploy/helmfile.yaml": "releases:\n{{ range .Values.names }}\n- chart: ../charts/app\n{{ end }}\n",
        "deploy/values/prod.yaml": "replicaCount: 3\n",
        "deploy/own.yaml": deployment("own"),
    }
    edits = {"deploy/values/prod.yaml": "replicaCount: 1\n", "charts/app/values.yaml": "memory: 1Gi\n"}
    assert named_files(review(files, CHORES | edits, "deploy")) == edits.keys()


@pytest.mark.slow
@pytest.mark.parametrize("name", ["apps/web.jsonnet", "apps/web.yaml.j2"])
def test_a_template_among_plain_manifests_is_named_unless_it_is_excluded(name):
    files = {"apps/own.yaml": deployment("own"), name: WEB}
    assert named_files(review(files, {name: CUT, "other/web.jsonnet": "{}"}, "apps")) == {name}
    assert not gxsim.diff("apps", base="main", exclude="web.*").fails


@pytest.mark.slow
def test_an_unused_values_file_counts_only_if_no_values_are_given(helm):
    edits = {"charts/app/values-prod.yaml": "replicaCount: 1\n", "charts/app/ci/test-values.yaml": "replicaCount: 1\n"}
    files = chart() | {"charts/app/values-test.yaml": "replicaCount: 2\n"} | dict.fromkeys(edits, "replicaCount: 3\n")
    assert named_files(review(files, edits, "charts/app")) == {"charts/app/values-prod.yaml"}
    assert not gxsim.diff("charts/app", base="main", values="charts/app/values-test.yaml").fails


@pytest.mark.slow
@pytest.mark.parametrize(
    ("files", "given", "pattern"),
    [
        ({"apps/own.yaml": deployment("own")}, "apps", "web"),
        ({"apps/own.yaml": deployment("own")}, "apps", "./apps/web/"),
        ({"prod/web.yaml": application("web", "apps/web"), "prod/own.yaml": deployment("own")}, "prod", "apps/*"),
        (
            {"prod/web.yaml": application("web", "apps/web"), "prod/own.yaml": deployment("own")},
            "prod",
            "prod/web.yaml",
        ),
        ({"prod/web.yaml": UNRESOLVED["plugin"]}, "prod", "apps/**/*.yaml"),
    ],
)
def test_an_excluded_path_is_not_judged(files, given, pattern):
    assert review(files | {"apps/web/web.yaml": WEB}, {"apps/web/web.yaml": CUT}, given).fails
    assert rules(gxsim.diff(given, base="main", exclude=pattern)) == set()


def test_an_exclusion_stays_below_the_working_directory():
    with pytest.raises(ScenarioError, match="below the working directory"):
        review({"apps/web.yaml": WEB}, {}, "apps", exclude="../apps")


@pytest.mark.slow
def test_a_branch_named_like_a_version_is_the_working_tree():
    files = APPS | {"prod/web.yaml": application("web", "apps/web", targetRevision="release-2.4")}
    review(files, {}, "prod")
    Path(".git/refs/heads/release-2.4").write_bytes(Path(".git/refs/heads/main").read_bytes())
    assert ("replicas", "shop/web", "error") in rules(review({}, {"apps/base/web.yaml": CUT}, "prod"))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("copies", "path", "rule"),
    [
        ({"apps/**": ""}, "./web", "replicas"),
        ({"apps/": "live/"}, "./live/apps/web", "replicas"),
        ({"apps/base/**": "base/", "apps/web/**": "web/"}, "./web", "replicas"),
        ({"apps/base/**": "web/base/", "apps/web/**": "web/"}, "./web", "unrendered"),
        ({"apps/base/*.yaml": "web/"}, "./web", "unrendered"),
    ],
)
def test_an_external_artifact_leads_to_the_folders_that_it_copies(copies, path, rule):
    spec = {
        "sources": [{"alias": "git", "kind": "GitRepository", "name": "flux-system"}],
        "artifacts": [
            {"name": "web", "copy": [{"from": f"@git/{a}", "to": f"@artifact/{b}"} for a, b in copies.items()]}
        ],
    }
    text = manifest("source.extensions.fluxcd.io/v1beta1", "ArtifactGenerator", "split", "flux-system", spec=spec)
    text += flux_kustomization("web", path, sourceRef={"kind": "ExternalArtifact", "name": "web"})
    assert rule in review(APPS | {"prod/web.yaml": text}, {"apps/base/web.yaml": CUT}, "prod").findings.columns["rule"]


@pytest.mark.slow
def test_a_glob_of_values_files_is_expanded(helm):
    helm_options = {"valueFiles": ["/values/*.yaml"], "ignoreMissingValueFiles": True}
    files = chart() | {"prod/web.yaml": application("web", "charts/app", repoURL=URL, helm=helm_options)}
    files |= {"values/a.yaml": "replicaCount: 5", "values/b.yaml": "replicaCount: 3"}
    [finding] = (
        row
        for row in review(files, {"values/b.yaml": "replicaCount: 1"}, "prod").findings.rows()
        if row["rule"] == "replicas"
    )
    assert (finding["before"], finding["after"]) == ("3", "1")


@pytest.mark.slow
def test_deleting_the_folder_behind_an_artifact_does_not_pass():
    copies = [{"from": "@git/apps/prod/**", "to": "@artifact/prod/"}]
    spec = {
        "sources": [{"alias": "git", "kind": "GitRepository", "name": "flux-system"}],
        "artifacts": [{"name": "web", "copy": copies}],
    }
    text = manifest("source.extensions.fluxcd.io/v1beta1", "ArtifactGenerator", "split", "flux-system", spec=spec)
    text += flux_kustomization("web", "./prod", sourceRef={"kind": "ExternalArtifact", "name": "web"})
    review({"clusters/prod/web.yaml": text, "apps/prod/web.yaml": WEB}, {}, "clusters/prod")
    shutil.rmtree("apps")
    [entry] = gxsim.diff("clusters/prod", base="main").changed_unrendered
    assert "apps/prod" in entry.detail


def test_a_path_that_the_repository_lacks_may_be_in_a_subfolder():
    files = {"prod/web.yaml": flux_kustomization("web", "./web"), "deploy/web/web.yaml": WEB}
    assert named_files(review(files, {"deploy/web/web.yaml": CUT}, "prod")) == {"deploy/web/web.yaml"}
