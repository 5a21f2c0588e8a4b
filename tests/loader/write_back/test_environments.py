"""An edit of the source changes only the environment that was asked about, and keeps its variables."""

import shutil
from pathlib import Path

import pytest
import yaml

import gxsim
from gxsim.analysis.base.patch import Patch
from gxsim.analysis.fixes.edits.at_source import Omission, write_at_source
from gxsim.loader.write_back.changes import Obstacle
from tests.support import builders as b

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("kubectl")]

SOURCE = {"kind": "GitRepository", "name": "flux-system"}
TOLERATIONS = [{"key": "node.kubernetes.io/unreachable", "operator": "Exists", "tolerationSeconds": 30}]
SCALE = Patch("Deployment", "shop", "web", {"replicas": 2})
TOLERATE = Patch("Deployment", "shop", "web", {"template": {"spec": {"tolerations": TOLERATIONS}}})


@pytest.fixture(autouse=True)
def repository(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path(".git").mkdir()
    b.write_yaml("nodes.yaml", [b.node("n1"), b.node("n2")])


def write_base(replicas="1", name="web"):
    text = yaml.safe_dump(b.deployment("shop/NAME", 7)).replace("replicas: 7", f"replicas: {replicas}")
    b.write_files({"base/web.yaml": text.replace("NAME", name), "base/kustomization.yaml": "resources: [web.yaml]\n"})


def kustomization(name, path, **spec):
    spec = {"path": path, "sourceRef": SOURCE, **spec}
    return b.resource("Kustomization", f"flux-system/{name}", "kustomize.toolkit.fluxcd.io/v1", spec=spec)


def write_clusters(path, prod=None, staging=None):
    b.write_yaml("clusters/prod/apps.yaml", [kustomization("apps", path, **(prod or {}))])
    b.write_yaml("clusters/staging/apps.yaml", [kustomization("apps", path, **(staging or {}))])


def write_release():
    shutil.copytree(Path(__file__).parents[2] / "e2e" / "shop", "chart")
    spec = {"chart": {"spec": {"chart": "./chart", "sourceRef": SOURCE}}}
    b.write_yaml("base/shop.yaml", [b.resource("HelmRelease", "shop/shop", "helm.toolkit.fluxcd.io/v2", spec=spec)])


def application(name, **source):
    source = {"repoURL": "https://git.example/repo", **source}
    spec = {"destination": {"namespace": "shop", "name": "in-cluster"}, "source": source}
    return b.resource("Application", f"argocd/{name}", "argoproj.io/v1alpha1", spec=spec)


def write(path, *patches, **options):
    """Write *patches* into the repository, and return the change with the names of the edited files."""
    change = write_at_source(gxsim.load(["nodes.yaml", path], **options), patches)
    for file, text in change.texts.items():
        file.write_text(text)
    return change, {file.relative_to(Path.cwd().resolve()).as_posix() for file in change.texts}


def replicas(path, **options):
    return {w.name: w.replicas for w in gxsim.load(["nodes.yaml", path], **options).cluster.workloads}


def test_a_shared_base_is_patched_in_the_kustomization_of_the_cluster():
    write_base(name="${app}")
    variables = {"postBuild": {"substitute": {"app": "web"}}}
    write_clusters("./base", variables, variables)
    change, files = write("clusters/prod", SCALE)
    assert (files, change.other_environments) == ({"clusters/prod/apps.yaml"}, ("clusters/staging",))
    assert (replicas("clusters/prod"), replicas("clusters/staging")) == ({"web": 2}, {"web": 1})


def test_a_base_stays_even_if_only_this_cluster_uses_it_today():
    write_base()
    b.write_yaml("clusters/prod/apps.yaml", [kustomization("apps", "./base")])
    b.write_yaml("clusters/staging/apps.yaml", [kustomization("apps", "./clusters/staging")])
    assert write("clusters/prod", SCALE)[1] == {"clusters/prod/apps.yaml"}


def test_a_variable_is_set_for_the_cluster_and_stays_in_the_base():
    write_base("${replicas:=1}")
    write_clusters("./base", *({"postBuild": {"substitute": values}} for values in ({"a": "b"}, {"replicas": "8"})))
    _, files = write("clusters/prod", SCALE)
    assert files == {"clusters/prod/apps.yaml"}
    spec = yaml.safe_load(Path("clusters/prod/apps.yaml").read_text())["spec"]
    assert (spec["postBuild"]["substitute"], spec.get("patches")) == ({"a": "b", "replicas": "2"}, None)


def test_a_variable_in_a_plain_manifest_is_not_replaced():
    write_base("${REPLICAS}")
    change, files = write("base/web.yaml", SCALE, variables={"REPLICAS": "1"})
    assert (files, change.edits[0].omissions) == (set(), (Omission(Obstacle.VARIABLE, "${REPLICAS}"),))


def test_a_shared_kustomization_is_patched_by_its_parent():
    write_base()
    b.write_yaml("base/api.yaml", [b.deployment("shop/api", 1)])
    b.write_text("base/kustomization.yaml", "resources: [web.yaml, api.yaml]\n")
    b.write_yaml("releases/shop.yaml", [kustomization("shop", "./base")])
    write_clusters("./releases")
    _, files = write("clusters/prod", SCALE, Patch("Deployment", "shop", "api", {"replicas": 3}))
    assert (files, replicas("clusters/prod")) == ({"clusters/prod/apps.yaml"}, {"web": 2, "api": 3})


def test_the_overlay_of_a_cluster_takes_the_edit():
    write_base()
    for name in ("prod", "staging"):
        b.write_text(f"apps/{name}/kustomization.yaml", "resources: [../../base]\n")
        b.write_yaml(f"clusters/{name}/apps.yaml", [kustomization("apps", f"./apps/{name}")])
    assert write("clusters/prod", SCALE)[1] == {"apps/prod/kustomization.yaml"}
    assert write("apps/staging", SCALE)[1] == {"apps/staging/kustomization.yaml"}


@pytest.mark.parametrize("path", ["base", "prod"])
def test_an_input_that_another_overlay_builds_on_is_not_edited(path):
    write_base()
    b.write_text("prod/kustomization.yaml", "resources: [../base]\nnamespace: shop\n")
    b.write_text("dr/kustomization.yaml", "resources: [../prod]\nnameSuffix: -dr\n")
    change, files = write(path, SCALE)
    assert (files, change.edits[0].omissions) == (set(), (Omission(Obstacle.SHARED_FILE, "dr"),))


def test_a_shared_file_is_edited_if_the_other_overlay_renders_as_before():
    write_base()
    b.write_text("dr/kustomization.yaml", "resources: [../base]\nreplicas: [{name: web, count: 5}]\n")
    change, files = write("base", SCALE)
    assert (files, change.other_environments) == ({"base/web.yaml"}, ("dr",))


def test_an_application_patches_the_folder_that_another_deploys_too():
    write_base()
    for name in ("prod", "staging"):
        b.write_yaml(f"argocd/{name}.yaml", [application(name, path="base")])
    assert write("argocd/prod.yaml", SCALE)[1] == {"argocd/prod.yaml"}


def test_an_edit_that_reaches_another_destination_is_withheld():
    write_base()
    template = application("{{name}}", path="base")
    template["spec"]["destination"]["name"] = "{{name}}"
    spec = {"generators": [{"list": {"elements": [{"name": "prod"}, {"name": "staging"}]}}], "template": template}
    b.write_yaml("argocd/set.yaml", [b.resource("ApplicationSet", "argocd/shop", "argoproj.io/v1alpha1", spec=spec)])
    change, files = write("argocd", SCALE, destination="prod")
    assert (files, change.edits[0].omissions) == (set(), (Omission(Obstacle.SHARED_FILE, "destination staging"),))


@pytest.mark.usefixtures("helm")
class TestHelm:
    def test_a_shared_release_gets_its_values_by_a_patch(self):
        write_release()
        write_clusters("./base")
        _, files = write("clusters/prod", SCALE, Patch("Deployment", "shop", "api", {"replicas": 3}))
        assert files == {"clusters/prod/apps.yaml"}
        assert replicas("clusters/prod").items() >= {"web": 2, "api": 3}.items()

    def test_a_variable_in_the_values_of_a_release_stays(self):
        write_release()
        release = yaml.safe_load(Path("base/shop.yaml").read_text())
        release["spec"]["values"] = {"web": {"replicaCount": "${count}"}}
        b.write_yaml("base/shop.yaml", [release])
        b.write_yaml(
            "clusters/prod/apps.yaml", [kustomization("apps", "./base", postBuild={"substitute": {"count": "1"}})]
        )
        assert write("clusters/prod", SCALE)[1] == {"clusters/prod/apps.yaml"}
        assert 'count: "2"' in Path("clusters/prod/apps.yaml").read_text()

    def test_a_release_patches_in_tolerations_that_its_chart_lacks(self):
        write_release()
        template = Path("chart/templates/apps.yaml")
        template.write_text(template.read_text().replace(".tolerations", ".unused"))
        b.write_yaml("clusters/prod/apps.yaml", [kustomization("apps", "./base")])
        assert write("clusters/prod", TOLERATE)[1] == {"base/shop.yaml"}
        assert "postRenderers" in Path("base/shop.yaml").read_text()

    @pytest.mark.parametrize(("last", "edited"), [("common.yaml", "argocd/prod.yaml"), ("{}.yaml", "chart/prod.yaml")])
    def test_values_go_to_a_file_that_no_other_application_uses(self, last, edited):
        write_release()
        for name in ("prod", "staging"):
            b.write_text(f"chart/{last.format(name)}", "web: {replicaCount: 1}\n")
            helm = {"valueFiles": [last.format(name)]}
            b.write_yaml(f"argocd/{name}.yaml", [application(name, path="chart", helm=helm)])
        assert write("argocd/prod.yaml", SCALE)[1] == {edited}

    @pytest.mark.parametrize("values", [[], ["chart/values-prod.yaml"]])
    def test_a_template_gets_a_value_for_tolerations_that_other_releases_leave_unset(self, values):
        b.write_yaml("chart/templates/web.yaml", [b.deployment("shop/web", 1)])
        b.write_text("chart/Chart.yaml", "apiVersion: v2\nname: shop\nversion: 1.0.0\n")
        b.write_files(dict.fromkeys(["chart/values-prod.yaml", "chart/values-staging.yaml"], "size: 1\n"))
        change, files = write("chart", TOLERATE, values=values, release="shop")
        assert (files, change.edits[0].omissions) == ({"chart/templates/web.yaml", *values}, ())
        assert "values-staging.yaml" in change.other_environments
        (staging,) = gxsim.load(["nodes.yaml", "chart"], values="chart/values-staging.yaml").cluster.workloads
        assert "tolerations" not in (staging.template.written or {})

    def test_tolerations_bypass_a_value_that_other_workloads_share(self):
        block = (
            "{{- with .Values.tolerations }}\n      tolerations:\n        {{- toYaml . | nindent 8 }}\n      {{- end }}"
        )
        for name in ("web", "db"):
            text = yaml.safe_dump(b.deployment(f"shop/{name}", 1))
            b.write_text(f"chart/templates/{name}.yaml", text.replace("containers:", f"{block}\n      containers:"))
        b.write_text("chart/Chart.yaml", "apiVersion: v2\nname: shop\nversion: 1.0.0\n")
        b.write_text("chart/values.yaml", "tolerations: []\n")
        change, files = write("chart", TOLERATE, release="shop")
        assert (files, [identity[3] for identity in change.rendered.after]) == ({"chart/templates/web.yaml"}, ["web"])

    def test_the_defaults_of_a_chart_with_other_values_files_stay(self):
        write_release()
        b.write_text("chart/values-staging.yaml", "api: {replicaCount: 1}\n")
        change, files = write("chart", SCALE, values="chart/values.yaml", release="shop")
        assert (files, [*change.chart_values.values()]) == (set(), [{"web": {"replicaCount": 2}}])
