"""``gxsim diff`` on kustomizations and charts."""

import os
import shutil
import sys
from importlib.util import find_spec
from pathlib import Path

import pytest

from gxsim.errors import ScenarioError
from gxsim.gate.review import diff
from gxsim.gate.sides import named_sides
from gxsim.study.case import case_of
from tests.test_diff_in_git import findings, git
from tests.test_findings import NODES, WEB

pytestmark = pytest.mark.skipif(not shutil.which("git"), reason="git is not installed")
# Helm's own code behind the command line of helm template.
HELM = """
import sys, helm_python, yaml
*options, name, folder = sys.argv[2:]
values = {key: value for file in options[1::2] for key, value in yaml.safe_load(open(file)).items()}
for source, text in sorted(helm_python.Chart.load(folder).render(values, name=name).items()):
    print(f"---\\n# Source: {source}\\n{text}")
"""
OVERLAY = "resources: [../../base]\nreplicas:\n- name: web\n  count: 2\n"
KUSTOMIZED = {
    "apps/base/kustomization.yaml": "resources: [web.yaml]\n",
    "apps/base/web.yaml": WEB,
    "apps/overlays/prod/kustomization.yaml": OVERLAY,
}
TEMPLATE = WEB.replace("replicas: 2", "replicas: {{ .Values.count }}")
CHART = {
    "apps/web/Chart.yaml": "apiVersion: v2\nname: web\nversion: 1.0.0\n",
    "apps/web/values.yaml": "count: 3\n",
    "apps/web/templates/web.yaml": TEMPLATE,
    "prod.yaml": "other: 1\ncount: 2\n",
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


def write(files, top="."):
    for name, text in files.items():
        Path(top, name).parent.mkdir(parents=True, exist_ok=True)
        Path(top, name).write_text(text)


def begin(files):
    write({"nodes.yaml": NODES, **files})
    for command in ("init -b main", "add -A", "commit -m first"):
        git(command)


def cause(*words):
    found = findings("-f", "nodes.yaml", *words)["replicas"]
    return found["file"], found["line"]


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", os.pathsep.join([str(tmp_path / "bin"), str(Path(sys.executable).parent), os.defpath]))


@pytest.fixture
def kubectl(folder):
    if not shutil.which("kubectl"):
        pytest.skip("kubectl is not installed")


@pytest.fixture
def helm(folder):
    if not find_spec("helm_python"):
        pytest.skip("helm-python-sdk is not installed")
    write({"bin/helm": f"#!{sys.executable}{HELM}"})
    Path("bin/helm").chmod(0o755)


@pytest.mark.parametrize("given", ["apps", "apps/overlays/prod"])
def test_a_finding_names_the_edited_line_of_the_overlay(kubectl, given):
    begin(KUSTOMIZED)
    write({"apps/overlays/prod/kustomization.yaml": OVERLAY.replace("2", "1")})
    assert cause("-f", given) == ("apps/overlays/prod/kustomization.yaml", 4)


def test_a_finding_names_the_edited_line_of_the_base(kubectl):
    files = KUSTOMIZED | {"apps/overlays/prod/kustomization.yaml": "resources: [../../base]\n", "nodes.yaml": NODES}
    write(files, "old")
    write(files | {"apps/base/web.yaml": WEB.replace("replicas: 2", "replicas: 1")}, "new")
    found = next(row for row in diff("old", "new").findings.rows() if row["rule"] == "replicas")
    assert (found["file"], found["line"]) == ("new/apps/base/web.yaml", 5)


def test_a_folder_that_a_kustomization_does_not_list_counts_where_it_is_given(kubectl):
    write({"kustomization.yaml": "resources: [web.yaml]\n", "web.yaml": WEB, "cluster/nodes.yaml": NODES})
    sides = named_sides(["."], [".", "cluster"], case_of)
    assert [any(one.kind == "Node" for one in side.objects) for side in (sides.old, sides.new)] == [False, True]
    assert any("does not list it" in note.reason for note in sides.old.notes)


def test_a_secret_that_git_ignores_counts_on_both_sides(kubectl):
    generated = "resources: [web.yaml]\nsecretGenerator: [{name: keys, envs: [keys.env]}]\n"
    begin({".gitignore": "*.env\n", "kustomization.yaml": generated, "web.yaml": WEB, "keys.env": "A=1\n"})
    assert not diff(["nodes.yaml", "."], base="main").has_effect


def test_two_environments_in_one_folder_are_refused(kubectl):
    begin(KUSTOMIZED | {"apps/overlays/test/kustomization.yaml": OVERLAY})
    with pytest.raises(ScenarioError, match="prod and main:apps/overlays/test both make Deployment web"):
        diff(".", base="main")


def test_each_side_takes_its_own_values(helm):
    begin(CHART)
    write({"prod.yaml": "other: 7\ncount: 1\n"})
    assert cause("-f", "apps", "--values", "prod.yaml") == ("prod.yaml", 2)


def test_what_differs_between_two_renderings_is_no_change(helm):
    for side in ("old", "new"):
        write(CHART | {"nodes.yaml": NODES, "apps/web/templates/db.yaml": RANDOM}, side)
    review = diff("old", "new", values="prod.yaml")
    assert (review.has_effect, review.replaced) == (False, ())


@pytest.mark.parametrize(
    ("files", "command"), [(CHART, "helm template web apps/web"), (KUSTOMIZED, "kubectl kustomize apps/overlays/prod")]
)
def test_a_missing_tool_is_named_with_the_command_to_run(files, command, monkeypatch):
    write(files)
    monkeypatch.setenv("PATH", "bin")
    with pytest.raises(ScenarioError, match=f"not on the PATH.*{command} > new.yaml"):
        diff("apps", "apps")


def test_values_without_a_chart_are_refused():
    write({"nodes.yaml": NODES, "prod.yaml": "count: 1\n"})
    with pytest.raises(ScenarioError, match="is for charts"):
        diff("nodes.yaml", "nodes.yaml", values="prod.yaml")
