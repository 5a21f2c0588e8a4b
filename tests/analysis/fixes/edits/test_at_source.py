"""Patches become edits of manifests, overlays and Helm values, which git applies and which render the same change."""

import shutil
import subprocess
from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.base.patch import Patch
from gxsim.analysis.fixes.edits.at_source import Omission, write_at_source
from gxsim.loader.write_back.changes import Obstacle
from gxsim.report.common.patch_files import source_files
from tests.support import builders as b
from tests.support.suites import tolerating

pytestmark = pytest.mark.skipif(not shutil.which("git"), reason="git is not on PATH")
needs_helm = [pytest.mark.slow, pytest.mark.usefixtures("helm")]
SPREAD = [
    {
        "topologyKey": b.HOSTNAME,
        "maxSkew": 1,
        "whenUnsatisfiable": "DoNotSchedule",
        "labelSelector": {"matchLabels": {"app": "web"}},
    }
]
SCALE = Patch("Deployment", "shop", "web", {"replicas": 2, "template": {"spec": {"topologySpreadConstraints": SPREAD}}})
PDB = Patch("PodDisruptionBudget", "shop", "web", b.pdb("shop/web", maxUnavailable=1)["spec"], is_new=True)
MANIFEST = """\
# The shop front.
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  replicas: 1  # enough for now
  selector:
    matchLabels: {app: web}
  template:
    metadata:
      labels: {app: web}
    spec:
      containers:
        - {name: main, image: "web:1"}
"""
HELM_RELEASE = """\
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: flux-system, namespace: shop}
spec: {url: "https://git.example/repo"}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: shop, namespace: shop}
spec:
  chart:
    spec:
      chart: ./chart
      sourceRef: {kind: GitRepository, name: flux-system}
"""
APPLICATION = """\
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: shop, namespace: argocd}
spec:
  destination: {namespace: shop, name: in-cluster}
  source:
    repoURL: https://git.example/repo
    path: chart
"""


@pytest.fixture(autouse=True)
def repository(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    subprocess.run(["git", "init", "-q"], check=True)
    subprocess.run(["git", "remote", "add", "origin", "https://git.example/repo"], check=True)
    b.write_yaml("nodes.yaml", [b.node("n1"), b.node("n2")])
    shutil.copytree(Path(__file__).parents[3] / "e2e" / "shop", "chart")


def read_all():
    return {file: file.read_bytes() for file in Path().rglob("*.yaml")}


def merge(path, patches=(SCALE, PDB), **options):
    """Apply the diff for *patches*, check that the source then has them, and return the files that changed."""
    before = read_all()
    change = write_at_source(gxsim.load(["nodes.yaml", path], **options), patches)
    assert [edit.omissions for edit in change.edits] == [()]
    assert read_all() == before
    subprocess.run(["git", "apply"], input=source_files(change)["source.diff"].encode(), check=True)
    cluster = gxsim.load(["nodes.yaml", path], **options).cluster
    (web,) = (workload for workload in cluster.workloads if workload.name.endswith("web"))
    assert (web.replicas, len(web.template.manifest["spec"]["topologySpreadConstraints"])) == (2, 1)
    assert len(cluster.disruption_budgets) == 1
    return {str(file): text.decode() for file, text in read_all().items() if text != before.get(file)}


def test_a_manifest_is_edited_in_place():
    b.write_text("my apps/web.yaml", MANIFEST.rstrip())
    (text,) = merge("my apps").values()
    assert text.startswith(MANIFEST.replace("replicas: 1", "replicas: 2"))


@pytest.mark.slow
@pytest.mark.usefixtures("kubectl")
@pytest.mark.parametrize("settings", ["", "namePrefix: prod-\nreplicas:\n- {name: web, count: 1}\n"])
def test_an_overlay_is_patched_and_its_base_stays(settings):
    files = {"base/web.yaml": MANIFEST, "base/kustomization.yaml": "resources: [web.yaml]\n"}
    b.write_files(files | {"prod/kustomization.yaml": f"# Production\nresources:\n- ../base\n{settings}"})
    name = "prod-web" if settings else "web"
    changed = merge("prod", [Patch("Deployment", "shop", name, SCALE.spec), PDB])
    assert set(changed) == {"prod/kustomization.yaml", "prod/web-pdb.yaml"}


class TestHelm:
    pytestmark = needs_helm

    def test_a_subchart_gets_a_value_that_only_a_shared_template_mentions(self):
        manifest = MANIFEST.replace("web", "{{ .Chart.Name }}").partition("\n")[2]
        tolerations = "      tolerations: {{ toJson (.Values.tolerations | default .Values.global.tolerations) }}\n"
        files = {
            "umbrella/Chart.yaml": "apiVersion: v2\nname: umbrella\nversion: 1.0.0\n",
            "umbrella/values.yaml": "global: {tolerations: []}\n",
            "umbrella/templates/_base.tpl": '{{ define "base" }}\n' + manifest + tolerations + "{{ end }}\n",
        }
        for name in ("web", "db"):
            files[f"umbrella/charts/{name}/Chart.yaml"] = f"apiVersion: v2\nname: {name}\nversion: 1.0.0\n"
            files[f"umbrella/charts/{name}/values.yaml"] = f"name: {name}\n"
            files[f"umbrella/charts/{name}/templates/app.yaml"] = '{{ include "base" . }}\n'
        b.write_files(files)
        patch = Patch("Deployment", "shop", "web", {"template": {"spec": {"tolerations": tolerating(30)}}})
        change = write_at_source(gxsim.load(["nodes.yaml", "umbrella"]), [patch])
        assert [*change.chart_values.values()] == [{"web": {"tolerations": tolerating(30)}}]

    def test_the_values_file_of_the_input_is_edited(self):
        b.write_text("prod.yaml", "web:\n  replicaCount: 1  # one\n")
        changed = merge("chart", values="prod.yaml", release="shop")
        assert changed["prod.yaml"].startswith("web:\n  replicaCount: 2  # one\n")

    @pytest.mark.parametrize(
        ("manifest", "edited"),
        [
            (HELM_RELEASE, "apps/shop.yaml"),
            (APPLICATION, "apps/shop.yaml"),
            (f"{APPLICATION}    helm:\n      values: |\n        # kept\n        api: {{}}\n", "apps/shop.yaml"),
            (f"{APPLICATION}    helm:\n      valueFiles: [../prod.yaml]\n", "prod.yaml"),
        ],
    )
    def test_a_release_gets_values_where_it_has_them(self, manifest, edited):
        b.write_files({"apps/shop.yaml": manifest, "prod.yaml": "# kept\n"})
        before = Path(edited).read_text()
        changed = merge("apps")
        assert set(changed) == {edited}
        assert changed[edited].startswith(before)

    @pytest.mark.usefixtures("kubectl")
    def test_the_overlay_that_patches_a_release_gets_its_values(self):
        patch = b.resource("HelmRelease", "shop/shop", spec={"values": {"web": {"replicaCount": 1}}})
        b.write_yaml("prod/values.yaml", [patch | {"apiVersion": "helm.toolkit.fluxcd.io/v2"}])
        b.write_files({"base/shop.yaml": HELM_RELEASE, "base/kustomization.yaml": "resources: [shop.yaml]\n"})
        b.write_text("prod/kustomization.yaml", "resources: [../base]\npatches: [{path: values.yaml}]\n")
        assert set(merge("prod")) == {"prod/values.yaml"}

    def test_a_bare_chart_gets_the_values_of_that_workload_only(self):
        change = write_at_source(gxsim.load(["nodes.yaml", "chart"], release="shop"), [SCALE, PDB])
        pdb = {"enabled": True, "maxUnavailable": 1}
        assert [*change.chart_values.values()] == [
            {"web": {"replicaCount": 2, "topologySpreadConstraints": SPREAD, "pdb": pdb}}
        ]
        assert not change.texts

    def test_a_value_that_scales_two_workloads_is_not_used(self):
        template = Path("chart/templates/apps.yaml")
        template.write_text(template.read_text().replace("$app.replicaCount", "$.Values.web.replicaCount"))
        change = write_at_source(gxsim.load(["nodes.yaml", "chart"], release="shop"), [SCALE, PDB])
        assert change.edits[0].omissions == (Omission(Obstacle.SHARED_VALUE, "replicas"),)
        assert source_files(change) == {}

    def test_one_value_fixes_all_workloads_that_need_it(self):
        template = Path("chart/templates/apps.yaml")
        template.write_text(template.read_text().replace("$app.replicaCount", "$.Values.web.replicaCount"))
        patches = [Patch("Deployment", "shop", name, {"replicas": 2}) for name in ("web", "api")]
        change = write_at_source(gxsim.load(["nodes.yaml", "chart"], release="shop"), patches)
        assert (len(change.written), [*change.chart_values.values()]) == (2, [{"web": {"replicaCount": 2}}])

    def test_an_edit_that_does_not_render_the_change_is_taken_back(self):
        template = Path("chart/templates/apps.yaml")
        template.write_text(
            template.read_text().replace(
                "$app.replicaCount", "if eq (int $app.replicaCount) 2 }}1{{ else }}{{ $app.replicaCount }}{{ end"
            )
        )
        change = write_at_source(gxsim.load(["nodes.yaml", "chart"], release="shop"), [SCALE])
        assert change.edits[0].omissions == (Omission(Obstacle.NOT_RENDERED),)
        assert source_files(change) == {}


def test_a_snapshot_is_no_source():
    annotations = {"meta.helm.sh/release-name": "storefront", "meta.helm.sh/release-namespace": "shop"}
    web = b.deployment("shop/web", 1, metadata={"annotations": annotations})
    case = gxsim.load(b.write_yaml("cluster.yaml", b.snapshot(b.node("n1"), *b.running(web, ["n1"]))))
    (edit,) = write_at_source(case, [SCALE, PDB]).edits
    assert (edit.omissions, edit.release.ref.name) == ((Omission(Obstacle.NO_SOURCE),), "storefront")
