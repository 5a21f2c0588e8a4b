"""``gxsim diff`` on kustomizations and charts."""

import json
import shutil
from pathlib import Path

import pytest
from typer.testing import CliRunner

from gxsim.analysis.inputs.case import resolve_case
from gxsim.cli import app
from gxsim.commands.changes.diff.diff import diff
from gxsim.commands.changes.review.source.sides import Sides
from gxsim.commands.changes.review.suite.suite import load_case
from gxsim.errors import ScenarioError
from gxsim.loader.load_options import LoadOptions
from gxsim.loader.render.placeholders import ABOUT_PLACEHOLDERS, required_values
from gxsim.model.spec.suite import BenchCase
from tests.support.builders import write_files
from tests.support.cases.diffs import CHART, NODES, PROBE, WEB, begin, cause, git, git_findings

pytestmark = [
    pytest.mark.usefixtures("workdir"),
    pytest.mark.skipif(not shutil.which("git"), reason="git is not installed"),
    pytest.mark.usefixtures("findings_without_fixes"),
]
OVERLAY = "resources: [../../base]\nreplicas:\n- name: web\n  count: 2\n"
KUSTOMIZED = {
    "apps/base/kustomization.yaml": "resources: [web.yaml]\n",
    "apps/base/web.yaml": WEB,
    "apps/overlays/prod/kustomization.yaml": OVERLAY,
}
RANDOM = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}, annotations: {checksum: "{{ randAlpha 16 }}", time: "{{ now }}"}}
    spec: {containers: [{name: db, image: db}]}
"""


@pytest.mark.slow
@pytest.mark.parametrize("given", ["apps", "apps/overlays/prod"])
def test_a_finding_names_the_edited_line_of_the_overlay(kubectl, given):
    begin(KUSTOMIZED)
    write_files({"apps/overlays/prod/kustomization.yaml": OVERLAY.replace("2", "1")})
    assert cause("-f", given) == ("apps/overlays/prod/kustomization.yaml", 4)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("block", "line"),
    [
        ("replicas:\n- name: web\n  count: 1\n", 2),
        ("patches:\n- target: {kind: Deployment}\n  patch: |\n    - op: remove\n      path: /spec/replicas\n", 6),
    ],
)
def test_a_finding_names_a_line_of_a_new_block(kubectl, block, line):
    file, bare = "apps/overlays/prod/kustomization.yaml", "resources: [../../base]\n"
    begin(KUSTOMIZED | {file: bare})
    write_files({file: bare + block})
    assert cause("-f", "apps") == (file, line)


@pytest.mark.slow
def test_a_finding_names_the_edited_line_of_the_base(kubectl):
    files = KUSTOMIZED | {"apps/overlays/prod/kustomization.yaml": "resources: [../../base]\n", "nodes.yaml": NODES}
    write_files(files, "old")
    write_files(files | {"apps/base/web.yaml": WEB.replace("replicas: 2", "replicas: 1")}, "new")
    found = next(row for row in diff("old", "new").findings.rows() if row["rule"] == "replicas")
    assert (found["file"], found["line"]) == ("new/apps/base/web.yaml", 5)


@pytest.mark.slow
def test_a_folder_that_a_kustomization_does_not_list_counts_where_it_is_given(kubectl):
    write_files({"kustomization.yaml": "resources: [web.yaml]\n", "web.yaml": WEB, "cluster/nodes.yaml": NODES})
    sides = Sides(["."], [".", "cluster"]).load(load_side)
    assert [any(one.kind == "Node" for one in side.objects) for side in (sides.old, sides.new)] == [False, True]
    assert any("not listed" in note.reason for note in sides.old.notes)


@pytest.mark.slow
def test_the_files_of_an_unused_component_are_not_named_first(kubectl):
    write_files({"kustomization.yaml": "resources: [web.yaml]\n", "web.yaml": WEB, "forgotten.yaml": NODES}, "apps")
    write_files({"kustomization.yaml": "kind: Component\nresources: [a.yaml]\n", "a.yaml": NODES}, "apps/optional")
    notes = (note for note in Sides("apps", "apps").load(load_side).new.notes if "not listed" in note.reason)
    assert [note.subject for note in notes if note.first] == ["apps/forgotten.yaml"]


@pytest.mark.slow
def test_a_component_counts_once_a_kustomization_uses_it(kubectl):
    component = "apiVersion: kustomize.config.k8s.io/v1alpha1\nkind: Component\nreplicas: [{name: web, count: 1}]\n"
    begin({**KUSTOMIZED, "apps/small/kustomization.yaml": component})
    write_files({"apps/overlays/prod/kustomization.yaml": "resources: [../../base]\ncomponents: [../../small]\n"})
    assert git_findings("-f", "nodes.yaml", "-f", "apps")["replicas"]["after"] == "1"


@pytest.mark.slow
def test_a_secret_that_git_ignores_counts_on_both_sides(kubectl):
    generated = "resources: [web.yaml]\nsecretGenerator: [{name: keys, envs: [keys.env]}]\n"
    begin({".gitignore": "*.env\n", "kustomization.yaml": generated, "web.yaml": WEB, "keys.env": "A=1\n"})
    assert not diff(["nodes.yaml", "."], base="main").has_effect


def load_side(paths, variables=None, **requirements):
    return resolve_case(paths, LoadOptions(variables=variables), **requirements)


def stand_ins(review):
    return [
        (note.subject, note.reason.partition("; set it")[0])
        for note in review.beginning.notes
        if note.about == ABOUT_PLACEHOLDERS
    ]


@pytest.mark.slow
def test_secrets_that_the_clone_lacks_get_stand_ins(kubectl):
    overlay = f"{OVERLAY}secretGenerator: [{{name: keys, envs: [keys.env]}}]\ngenerators: [sops.yaml]\n"
    plugin = "apiVersion: viaduct.ai/v1\nkind: ksops\nmetadata: {name: a}\nfiles: [a.enc.yaml]\n"
    begin(KUSTOMIZED | {"apps/overlays/prod/kustomization.yaml": overlay, "apps/overlays/prod/sops.yaml": plugin})
    write_files({"apps/base/web.yaml": WEB.replace(PROBE, "")})
    review = diff(["nodes.yaml", "apps"], base="main")
    assert (review.findings.columns["rule"], review.findings.columns["file"]) == (["probe"], ["apps/base/web.yaml"])
    assert [subject for subject, _ in stand_ins(review)] == ["file keys.env", "key for the Secrets of sops.yaml"]
    assert git("status --short") == " M apps/base/web.yaml\n"


@pytest.mark.slow
@pytest.mark.parametrize("action", ['required "give it" .Values.auth.key', '.Values.auth.key | required "give it"'])
def test_a_required_value_gets_a_stand_in(helm, action):
    secret = f"apiVersion: v1\nkind: Secret\nmetadata: {{name: a}}\ndata:\n  key: {{{{ {action} | b64enc }}}}\n"
    values = {"apps/web/values.yaml": "count: 3\n" + "auth: {}\n" * action.startswith("required")}
    begin(CHART | values | {"apps/web/templates/secret.yaml": secret})
    result = CliRunner().invoke(app, ["diff", "--base", "main", "-f", "nodes.yaml", "-f", "apps", "-o", "markdown"])
    assert result.exit_code == 0
    assert "auth.key" in result.stdout.partition("**Assumed:**")[2]


@pytest.mark.slow
@pytest.mark.parametrize(
    "template",
    [
        '{{- if not .Values.auth.key }}\n{{- fail "give it" }}\n{{- end }}',
        '{{ if .Values.auth.key }}{{ else if .Values.tls.enabled }}{{ else }}\n{{ printf "%s" "no" | fail }}{{ end }}',
        '{{ with .Values.auth }}\n# {{ required "give it" .key }}\n{{ end }}',
        '{{ $auth := .Values.auth }}{{ range until 2 }}\n# {{ required "give it" $auth.key }}\n{{ end }}',
        '# {{ required "give it" (index .Values "auth" "key") }}',
        '# {{ required "give it" (.Values.auth).key }}',
        '{{ define "k" }}{{ if empty .Values.auth.key }}{{ fail "give it" }}{{ end }}{{ end }}\n{{ include "k" . }}',
    ],
)
def test_a_value_is_followed_through_the_template(helm, template):
    write_files(
        CHART | {"apps/web/values.yaml": "count: 3\nauth: {user: a}\ntls: {}", "apps/web/templates/a.yaml": template}
    )
    write_files({"nodes.yaml": NODES})
    side = ["nodes.yaml", "apps"]
    assert [*dict(stand_ins(diff(side, side)))] == ["value auth.key of chart web"]


@pytest.mark.slow
def test_a_chart_that_fails_over_a_value_that_is_there_is_refused(helm):
    write_files(CHART | {"apps/web/templates/a.yaml": '{{ if lt (int .Values.count) 5 }}{{ fail "too few" }}{{ end }}'})
    with pytest.raises(ScenarioError, match="too few"):
        diff("apps", "apps")


@pytest.mark.slow
def test_a_fault_in_a_template_gets_no_stand_in(helm):
    begin(CHART | {"apps/web/templates/wrong.yaml": "# {{ .Values.image.tag }}"})
    with pytest.raises(ScenarioError, match=r"nil pointer.*values"):
        diff(["nodes.yaml", "apps"], base="main")


@pytest.mark.parametrize(
    "problem",
    ["- at '/image': missing properties 'tag', 'digest'", "- image: tag is required - image: digest is required"],
)
def test_what_a_schema_requires_is_read_from_the_message(problem):
    found = required_values(f"chart(s): web: {problem} db: - at '': missing property 'key'", [], Path(), "web")
    assert found == [("image", "tag"), ("image", "digest"), ("db", "key")]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "taken", "fails"),
    [("3", "${N}", "3", False), ("${N}", "${N}", "2", False), ("${N:=2}", "${N:=1}", "1", True)],
)
def test_a_variable_without_a_value_gets_a_stand_in(kubectl, old, new, taken, fails):
    for side, text in (("old", old), ("new", new)):
        web = WEB.replace("replicas: 2", f"replicas: {text}")
        write_files({"kustomization.yaml": "namespace: shop\nresources: [web.yaml]\n", "web.yaml": web}, f"{side}/apps")
        write_files({"nodes.yaml": NODES}, side)
    review = diff("old", "new")
    assert (stand_ins(review)[-1], review.fails) == ((new, f"not provided; assumed {taken}"), fails)


@pytest.mark.slow
def test_a_side_from_standard_input_gets_stand_ins_too():
    write_files({"nodes.yaml": NODES, "old.yaml": WEB})
    text = WEB.replace("replicas: 2", "replicas: ${N:=1}")
    result = CliRunner().invoke(app, ["diff", "old.yaml", "-", "-f", "nodes.yaml"], text, catch_exceptions=False)
    assert "shop/web: 1 replica instead of 2" in result.stdout


@pytest.mark.slow
def test_a_variable_that_is_given_needs_no_stand_in():
    write_files({"nodes.yaml": NODES, "old.yaml": WEB, "new.yaml": WEB.replace("replicas: 2", "replicas: ${N:=2}")})
    review = diff(["nodes.yaml", "old.yaml"], ["nodes.yaml", "new.yaml"], variables={"N": "1"})
    assert (stand_ins(review), review.fails) == ([], True)


@pytest.mark.slow
def test_two_environments_in_one_folder_are_refused(kubectl):
    begin(KUSTOMIZED | {"apps/overlays/test/kustomization.yaml": OVERLAY})
    with pytest.raises(ScenarioError, match=r"prod and apps/overlays/test both \w+ Deployment web"):
        diff(".", base="main")


@pytest.mark.slow
def test_each_side_takes_its_own_values(helm):
    begin(CHART)
    write_files({"prod.yaml": "other: 7\ncount: 1\n"})
    assert cause("-f", "apps", "--values", "prod.yaml") == ("prod.yaml", 2)


@pytest.mark.slow
def test_what_differs_between_two_renderings_is_no_change(helm):
    for side in ("old", "new"):
        write_files(CHART | {"nodes.yaml": NODES, "apps/web/templates/db.yaml": RANDOM}, side)
    review = diff("old", "new", values="prod.yaml")
    assert (review.has_effect, review.replaced) == (False, ())


@pytest.mark.parametrize(
    ("files", "command"), [(CHART, "helm template web apps/web"), (KUSTOMIZED, "kubectl kustomize apps/overlays/prod")]
)
def test_a_missing_tool_is_named_with_the_command_to_run(files, command, monkeypatch):
    write_files(files)
    monkeypatch.setenv("PATH", "bin")
    with pytest.raises(ScenarioError, match=f"not on the PATH.*{command} > new.yaml"):
        diff("apps", "apps")


def test_values_without_a_chart_are_refused():
    write_files({"nodes.yaml": NODES, "prod.yaml": "count: 1\n"})
    with pytest.raises(ScenarioError, match=r"Chart\.yaml"):
        diff("nodes.yaml", "nodes.yaml", values="prod.yaml")


def workload(kind, version="a", **metadata):
    labels = {"app": version}
    spec = {"containers": [{"name": "a", "image": version}], "restartPolicy": "Never" if kind == "Job" else "Always"}
    spec = {"template": {"metadata": {"labels": labels}, "spec": spec}}
    spec |= {} if kind == "Job" else {"selector": {"matchLabels": labels}}
    group = "batch" if kind == "Job" else "apps"
    return json.dumps(
        {"apiVersion": f"{group}/v1", "kind": kind, "metadata": {"name": "web", **metadata}, "spec": spec}
    )


FORCED = {"kustomize.toolkit.fluxcd.io/force": "enabled"}


@pytest.mark.slow_variations
@pytest.mark.parametrize("uid", ["", "1"])
@pytest.mark.parametrize(
    ("annotations", "fails"),
    [
        ({"helm.sh/hook": "pre-upgrade"}, False),
        ({"argocd.argoproj.io/hook": "PreSync"}, False),
        ({"argocd.argoproj.io/sync-options": "Force=true, Replace=true"}, False),
        ({"argocd.argoproj.io/sync-options": "Replace=true"}, True),
        (FORCED, False),
    ],
)
def test_a_job_that_is_made_anew_may_change(annotations, fails, uid):
    old, new = (workload("Job", version, annotations=annotations) for version in "ab")
    write_files({"nodes.yaml": NODES, "old.json": old, "new.json": new, "live.json": workload("Job", uid="1")})
    shared = ["nodes.yaml", *["live.json"] * bool(uid)]
    assert diff([*shared, "old.json"], [*shared, "new.json"]).fails == fails


@pytest.mark.slow
def test_a_deployment_that_is_made_anew_is_an_error():
    write_files({f"{version}.json": workload("Deployment", version, annotations=FORCED) for version in "ab"})
    write_files({"nodes.yaml": NODES})
    review = diff(["nodes.yaml", "a.json"], ["nodes.yaml", "b.json"])
    assert (review.fails, "all its pods stop at once" in review.findings.columns["message"][0]) == (True, True)


OF_HELM = {"meta.helm.sh/release-name": "prod", "meta.helm.sh/release-namespace": "shop"}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("live", "words", "name"),
    [
        ({}, ["--release", "web=shop/prod"], "shop/prod"),
        ({}, ["-n", "shop"], "shop/web"),
        ({"namespace": "shop"}, [], "shop/web"),
        (
            {"namespace": "shop", "name": "prod", "annotations": OF_HELM, "labels": {"helm.sh/chart": "web-0.9.0"}},
            [],
            "shop/prod",
        ),
    ],
)
def test_a_chart_is_rendered_as_its_release(helm, live, words, name):
    template = workload("Deployment", name="{{ .Release.Name }}").replace(
        '"selector"', '"replicas": {{ .Values.count }}, "selector"'
    )
    running = workload("Deployment", uid="1", **live) if live else NODES
    begin(CHART | {"apps/web/templates/web.yaml": template, "live.yaml": running})
    write_files({"apps/web/values.yaml": "count: 1\n"})
    assert git_findings("-f", "nodes.yaml", "-f", "live.yaml", "-f", "apps", *words)["replicas"]["object"].endswith(
        name
    )


@pytest.mark.parametrize(("release", "problem"), [("a/b/c", "expected .CHART"), ("db=shop", "of the charts web")])
def test_a_release_of_no_chart_is_refused(helm, release, problem):
    write_files(CHART)
    with pytest.raises(ScenarioError, match=problem):
        diff("apps", "apps", release=release)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("running", "words", "name"),
    [
        (["shop"], [], "shop/web"),
        (["shop", "test"], ["-n", "test"], "test/web"),
        ([], ["-n", "shop"], "shop/web"),
        (["shop", "default"], [], "default/web"),
    ],
)
def test_manifests_without_a_namespace_get_that_of_the_snapshot_or_of_n(running, words, name):
    def web(replicas):
        return {"apps/web.json": workload("Deployment").replace('"selector"', f'"replicas": {replicas}, "selector"')}

    begin(web(3) | {f"apps/{one}.json": workload("Deployment", uid=one, namespace=one) for one in running})
    write_files(web(1))
    assert git_findings("-f", "nodes.yaml", "-f", "apps", *words)["replicas"]["object"].endswith(name)


def test_a_manifest_that_the_snapshot_has_in_several_namespaces_is_named_first():
    live = {f"{one}.json": workload("Deployment", uid=one, namespace=one) for one in ("shop", "test")}
    write_files({"nodes.yaml": NODES, "web.json": workload("Deployment")} | live)
    side = ["nodes.yaml", *live, "web.json"]
    assert "again in shop and test" in dict(stand_ins(diff(side, side)))["Deployment web"]


@pytest.mark.slow
@pytest.mark.parametrize("values", ["", "auth:\n  user: a\n  password:\n"])
def test_a_secret_that_is_left_empty_gets_a_stand_in(helm, values):
    data = "{a: {{ .Values.count }}{{ .Values.auth.password | b64enc }}}"
    secret = f"apiVersion: v1\nkind: Secret\nmetadata: {{name: a}}\nstringData: {data}\n"
    begin(CHART | {"apps/web/values.yaml": f"count: 3\n{values}", "apps/web/templates/secret.yaml": secret})
    assert [*dict(stand_ins(diff(["nodes.yaml", "apps"], base="main")))] == ["value auth.password of chart web"]


@pytest.mark.slow
@pytest.mark.parametrize("file", ["apps/web/values-prod.yaml", "prod.yaml"])
def test_changed_values_that_are_not_used_are_named(helm, file):
    begin(CHART | {"apps/web/values-test.yaml": "count: 2\n"})
    write_files({file: "count: 1\n"})
    result = CliRunner().invoke(app, ["diff", "--base", "main", "-f", "nodes.yaml", "-f", "apps"])
    assert (file in result.output, "--values" in result.output) == (True, True)


@pytest.mark.slow
@pytest.mark.parametrize("suffix", ["{{ randAlpha 5 | lower }}", "{{ .Release.Revision }}"])
def test_a_job_with_another_name_in_each_release_may_get_another_image(helm, suffix):
    for side in ("old", "new"):
        pod = f"{{restartPolicy: Never, containers: [{{name: a, image: 'a:{side}'}}]}}"
        job = f"apiVersion: batch/v1\nkind: Job\nmetadata:\n  name: m-{suffix}\nspec: {{template: {{spec: {pod} }} }}\n"
        write_files(CHART | {"nodes.yaml": NODES, "apps/web/templates/job.yaml": job}, side)
    assert not len(diff("old", "new", values="prod.yaml").findings)


@pytest.mark.slow
def test_the_keys_above_an_edited_value_tell_objects_apart(monkeypatch):
    own = RANDOM.replace("\nspec:\n", "\nspec:\n  replicas: COUNT\n")

    def printed(chart):
        count = (chart.folder / "values.yaml").read_text()[-2]
        texts = (own.replace("db", f"web-{name}").replace("COUNT", count) for name in ("api", "web"))
        return "".join(f"---\n# Source: web/templates/web.yaml\n{text}" for text in texts)

    pretend_helm(monkeypatch, printed)
    for side, count in (("old", 3), ("new", 1)):
        write_files(CHART | {"apps/web/values.yaml": f"api:\n  replicas: {count}\nweb:\n  replicas: {count}\n"}, side)
    write_files({"nodes.yaml": NODES})
    rows = diff(["nodes.yaml", "old/apps"], ["nodes.yaml", "new/apps"]).findings.rows()
    assert [row["line"] for row in rows if row["rule"] == "replicas"] == [2, 4]


def pretend_helm(monkeypatch, printed):
    """Let charts render to what *printed* returns, without the time that a process takes."""
    monkeypatch.setattr("gxsim.commands.changes.review.source.sides.check_tools", lambda *_: None)
    monkeypatch.setattr("gxsim.loader.render.rendering._run_helm", printed)


def test_a_case_of_a_suite_renders_a_chart_with_its_values_and_without_chance(monkeypatch):
    texts = iter(["first", "second", "third"])
    pretend_helm(
        monkeypatch,
        lambda chart: RANDOM.replace("{{ randAlpha 16 }}", next(texts)).replace("{{ now }}", chart.values[0].name),
    )
    write_files({"nodes.yaml": NODES, **CHART})
    case = load_case(BenchCase(name="p", files=("nodes.yaml", "apps"), values=("prod.yaml",)), Path())
    assert case.cluster.workloads[0].template.annotations == {"checksum": "same0000", "time": "prod.yaml"}
    reasons = " ".join(note.reason for note in case.notes)
    assert ("the field releases" in reasons, "--release" in reasons) == (True, False)


@pytest.mark.slow
def test_a_job_with_a_fixed_name_stays_immutable_beside_one_that_is_named_anew(helm):
    for side in ("old", "new"):
        pod = f"{{restartPolicy: Never, containers: [{{name: a, image: 'a:{side}'}}]}}"
        jobs = "---\n".join(
            f"apiVersion: batch/v1\nkind: Job\nmetadata:\n  name: {name}\nspec: {{template: {{spec: {pod} }} }}\n"
            for name in ("m-{{ .Release.Revision }}", "seed")
        )
        write_files(CHART | {"nodes.yaml": NODES, "apps/web/templates/job.yaml": jobs}, side)
    findings = diff("old", "new", values="prod.yaml").findings
    assert [(row["object"], row["rule"]) for row in findings.rows()] == [("default/seed", "refused")]
