"""``check`` and ``diff`` never pass a release that they could not render."""

import json
import xml.etree.ElementTree as ET
from pathlib import Path

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.cli import app
from tests.support.builders import (
    deployment,
    dump_yaml,
    node,
    resource,
    running,
    service,
    snapshot,
    with_metadata,
    write_files,
    write_yaml,
)
from tests.support.gitops import flux_kustomization

WEB = deployment("shop/web", 3)
CHARTS = resource(
    "HelmRepository", "flux/charts", "source.toolkit.fluxcd.io/v1", spec={"url": "https://charts.example.com"}
)
DIFF = ["diff", "old.yaml", "new.yaml"]


@pytest.fixture(autouse=True)
def _empty_chart_cache(workdir, tmp_path, monkeypatch):
    monkeypatch.setenv("GXSIM_CHART_CACHE", str(tmp_path / "cache"))


def release(version="1.0.0", **spec):
    source = {"kind": "HelmRepository", "name": "charts", "namespace": "flux"}
    chart = {"spec": {"chart": "queue", "version": version, "sourceRef": source}}
    return resource("HelmRelease", "shop/queue", "helm.toolkit.fluxcd.io/v2", spec={"chart": chart, **spec})


def review(old, new, **options):
    return gxsim.diff(write_yaml("old.yaml", [*old, CHARTS]), write_yaml("new.yaml", [*new, CHARTS]), **options)


def run(*words):
    return CliRunner().invoke(app, words, catch_exceptions=False)


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("old", "new"),
    [
        ([], [release()]),
        ([release()], []),
        ([release()], [release("2.0.0")]),
        ([release()], [release(values={"a": 1})]),
    ],
    ids=["added", "removed", "upgraded", "configured"],
)
@pytest.mark.parametrize("allowed", [False, True])
def test_a_changed_release_is_unknown(old, new, allowed):
    result = review([*old, WEB], [*new, WEB], allow_unrendered=allowed)
    assert (result.verdict, result.fails) == (Verdict.UNKNOWN, not allowed)
    assert not any("HelmRelease" in name for name in result.unjudged)
    assert [(finding.object, finding.location.line) for finding in result.all_findings] == [("shop/queue", 1)] * (
        not allowed
    )


@pytest.mark.slow
def test_an_unchanged_release_is_only_a_caveat():
    result = review([release(), WEB], [release(), deployment("shop/web", 4)])
    assert (result.verdict, result.fails, len(result.unrendered)) == (Verdict.OK, False, 1)
    for new in ("old.yaml", "new.yaml"):
        assert "1 unchanged release" in run("diff", "old.yaml", new).stdout


@pytest.mark.slow
@pytest.mark.parametrize("command", [DIFF, ["check", "-f", "new.yaml"]], ids=["diff", "check"])
def test_every_format_fails_with_exit_code_2(command):
    review([release()], [release("2.0.0")])
    for form in ([], ["-q"], ["-v"], ["-o", "markdown"]):
        result = run(*command, *form)
        is_only_counted = (command[0], form) == ("check", ["-q"])
        assert (result.exit_code, "UNKNOWN" in result.stdout) == (2, True)
        assert ("1 release" if is_only_counted else "HelmRelease shop/queue") in result.stdout
    files = ["--junit", "junit.xml", "--sarif", "sarif.json", "--code-quality", "quality.json"]
    result = run(*command, "-o", "json", "--fail-on", "never", *files)
    document = json.loads(result.stdout)
    assert (result.exit_code, document["verdict"], document["passed"]) == (2, "unknown", False)
    assert [(entry["chart"], entry["version"]) for entry in document["unrendered"]] == [("queue", "2.0.0")]
    assert "--fetch-charts" in ET.parse("junit.xml").find(".//failure").get("message")
    assert json.loads(Path("sarif.json").read_text())["runs"][0]["results"][0]["level"] == "error"
    assert json.loads(Path("quality.json").read_text())[0]["check_name"] == "unrendered"
    result = run(*command, "--allow-unrendered")
    assert (result.exit_code, result.stdout.split()[0]) == (0, "UNKNOWN")


@pytest.mark.slow
def test_an_error_elsewhere_keeps_exit_code_1():
    review([release(), WEB], [release("2.0.0"), deployment("shop/web", 1)])
    result = run(*DIFF)
    assert (result.exit_code, result.stdout.split()[0], "shop/queue" in result.stdout) == (1, "UNSAFE", True)


@pytest.mark.slow
@pytest.mark.parametrize(("namespace", "code"), [("jobs", 2), ("shop", 0)])
def test_a_release_belongs_to_the_namespace_of_its_pods(namespace, code):
    review([release(targetNamespace="jobs"), WEB], [release("2.0.0", targetNamespace="jobs"), WEB])
    assert [run(*words, "-n", namespace).exit_code for words in (DIFF, ["check", "-f", "new.yaml"])] == [code, code]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("image", "releases", "fails"),
    [("web:1", 1, False), ("web:1", 2, True), ("ghcr.io/fluxcd/helm-controller:v1.2.0", 1, True)],
)
def test_check_passes_only_if_it_saw_as_many_workloads_as_it_missed(kubectl, image, releases, fails):
    workload = deployment("flux/app", containers=[{"name": "app", "image": image}])
    missing = [with_metadata(release(), name=f"queue-{number}") for number in range(releases)]
    files = {
        "all.yaml": dump_yaml([*missing, CHARTS, workload]),
        "kustomization.yaml": "{resources: [all.yaml], namePrefix: ''}",
    }
    write_files(files, "apps")
    result = gxsim.check("apps")
    assert (result.fails, len(result.unrendered)) == (fails, releases)


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("others", "releases", "fails"),
    [([WEB], 1, False), ([WEB], 2, True), (snapshot(node("a"), *running(WEB, "aaa")), 2, False)],
)
def test_plain_manifests_and_snapshots_count_as_seen(others, releases, fails):
    missing = [with_metadata(release(), name=f"queue-{number}") for number in range(releases)]
    assert gxsim.check([write_yaml("others.yaml", others), write_yaml("apps.yaml", [*missing, CHARTS])]).fails == fails


@pytest.mark.slow
def test_a_long_reason_stays_out_of_the_title():
    review([release(), WEB], [release("2.0.0-" + "x" * 60), WEB])
    assert "1. ERROR shop/queue: not rendered\n" in run(*DIFF).output


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "releases", "is_reported"),
    [("ceph-block", [], True), ("ceph-block", [release()], False), ("local-pth", [release()], True)],
)
def test_a_release_may_create_a_storage_class_unless_its_name_is_a_likely_typo(name, releases, is_reported):
    local = resource("StorageClass", "local-path", "storage.k8s.io/v1", provisioner="rancher.io/local-path")
    spec = {"storageClassName": name, "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    claim = resource("PersistentVolumeClaim", "shop/data", spec=spec)
    result = gxsim.check(write_yaml("apps.yaml", [WEB, local, claim, CHARTS, *releases]))
    assert (f"no StorageClass {name}" in {finding.after for finding in result.all_findings}) == is_reported


@pytest.mark.slow
def test_a_release_may_create_the_service_of_a_route():
    route = resource(
        "HTTPRoute",
        "shop/queue",
        "gateway.networking.k8s.io/v1",
        spec={"rules": [{"backendRefs": [{"name": "queue"}]}]},
    )
    assert review([WEB], [WEB, route]).findings.columns["rule"] == ["no-endpoint"]
    assert len(review([WEB, release()], [WEB, release(), route]).findings) == 0
    assert len(gxsim.check("new.yaml", allow_unrendered=True).findings) == 0


def review_application(old_template, new_template, new_source=None):
    for side, template, source in (("old", old_template, None), ("new", new_template, new_source)):
        spec = {
            "source": source or {"repoURL": "https://git.example.com/platform.git", "path": "chart"},
            "destination": {"server": "https://kubernetes.default.svc", "namespace": "shop"},
        }
        files = {
            "argo/web.yaml": dump_yaml([resource("Application", "argocd/web", "argoproj.io/v1alpha1", spec=spec)]),
            "chart/Chart.yaml": "{apiVersion: v2, name: web, version: 1.0.0}",
            "chart/templates/web.yaml": template,
        }
        write_files(files, side)
    return gxsim.diff("old/argo", "new/argo")


@pytest.mark.slow
def test_the_objects_of_a_release_that_no_longer_renders_are_not_called_removed(helm):
    template = dump_yaml([WEB, service("shop/web")])
    remote = {"repoURL": "https://charts.example.com", "chart": "web", "targetRevision": "2.0.0"}
    result = review_application(template, template, remote)
    assert (result.verdict, result.findings.columns["rule"], len(result.moves)) == (Verdict.UNKNOWN, ["unrendered"], 0)


REMOTE = "https://git.example.com/team/bases//queue?ref=v1"


def changes(result):
    return {(change.key[2], str(change.action)) for change in result.object_changes if change.key[1] == "shop"}


@pytest.mark.slow
@pytest.mark.parametrize("folder", ["app", "clusters"], ids=["kustomization", "flux"])
@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        (["web.yaml", "queue.yaml"], ["web.yaml", REMOTE], set()),
        (["web.yaml", REMOTE], ["web.yaml", "queue.yaml"], set()),
        (["web.yaml"], ["web.yaml", "queue.yaml", REMOTE], {("queue", "add")}),
        (["web.yaml", "queue.yaml", REMOTE], ["web.yaml"], {("queue", "remove")}),
        (["web.yaml", REMOTE], ["small.yaml"], {("web", "update")}),
        (["web.yaml", "queue.yaml", REMOTE], ["web.yaml", REMOTE, f"{REMOTE}.1"], set()),
        (["web.yaml", "queue.yaml", REMOTE], ["web.yaml", f"{REMOTE}.1"], {("queue", "remove")}),
    ],
    ids=["to-remote", "from-remote", "added", "removed", "edited", "second-remote", "same-remote"],
)
def test_only_what_a_gap_may_hide_is_left_out_of_the_other_side(kubectl, folder, old, new, expected):
    objects = {"web": WEB, "small": deployment("shop/web", 1), "queue": deployment("shop/queue", 2)}
    for side, resources in (("old", old), ("new", new)):
        files = {f"app/{name}.yaml": dump_yaml([value]) for name, value in objects.items()}
        files["app/kustomization.yaml"] = json.dumps({"resources": resources})
        files["clusters/app.yaml"] = flux_kustomization("app", "./app")
        write_files(files, side)
    result = gxsim.diff(f"old/{folder}", f"new/{folder}")
    assert (changes(result), len(result.changed_unrendered) > 0) == (expected, True)


@pytest.mark.slow
def test_a_generated_config_map_stays_beside_a_gap(kubectl):
    container = {"name": "web", "image": "web", "envFrom": [{"configMapRef": {"name": "settings"}}]}
    for side, more in (("old", [REMOTE]), ("new", [])):
        generator = {"name": "settings", "namespace": "shop", "literals": [f"side={side}"]}
        kustomization = {"resources": ["web.yaml", *more], "configMapGenerator": [generator]}
        web = dump_yaml([deployment("shop/web", 3, containers=[container])])
        write_files({"app/kustomization.yaml": json.dumps(kustomization), "app/web.yaml": web}, side)
    result = gxsim.diff("old/app", "new/app")
    assert (result.findings.columns["rule"], result.lacking) == (["unrendered"], ())
    assert sorted(action for _, action in changes(result)) == ["add", "remove", "update"]


@pytest.mark.slow
def test_the_repair_of_a_broken_release_passes(helm):
    result = review_application("{{ broken", dump_yaml([WEB]))
    assert (result.fails, sum(result.moves.columns["pods"])) == (False, 3)
