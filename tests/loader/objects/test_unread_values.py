"""A default or a placeholder is a gap where it decides about pods, and nowhere else."""

import shutil

import pytest

import gxsim
from gxsim.loader.files.field_effects import is_decisive
from gxsim.model.base.notes import GapReason
from tests.support import builders as b
from tests.support.gitops import (
    application,
    chart,
    deployment,
    flux_kustomization,
    helm_release,
    load,
    manifest,
    repository,
)

pytestmark = pytest.mark.usefixtures(repository.__name__)
needs_helm = pytest.mark.skipif(not shutil.which("helm"), reason="helm is not installed")
needs_kubectl = pytest.mark.skipif(not shutil.which("kubectl"), reason="kubectl is not installed")
VARS = {"kind": "Secret", "name": "vars"}


def guessed(case):
    return [note.source for note in case.notes if note.gap and note.gap.reason is GapReason.UNREAD_VALUE]


def secret(*names, **fields):
    return manifest("v1", "Secret", "vars", "flux-system", stringData=dict.fromkeys(names, "4"), **fields)


@pytest.mark.parametrize(
    "path", ["spec.replicas", "a.replicaCount", "resources.limits.cpu", "nodeSelector.pool", "WEB_CPU"]
)
def test_decisive_fields(path):
    assert is_decisive(path.split("."))


@pytest.mark.parametrize("path", ["", "serviceAccount", "retryCount", "env.MAX_MEMORY", "resources.requests.storage"])
def test_other_fields(path):
    assert not is_decisive(path.split(".") if path else [0])


@pytest.mark.parametrize(
    ("value", "is_gap"),
    [
        ("#{Replicas}#", True),
        ("#REPLICAS#", True),
        ("#@ data.values.replicas", True),
        ("# set by the pipeline", True),
        ("# set by the HPA", False),
        ("# one is enough", False),
        ("# TODO", False),
        ("", False),
        ("3 #{Replicas}#", False),
    ],
)
def test_a_null_before_a_placeholder_is_a_gap(value, is_gap):
    case = load({"web.yaml": "# The shop.\n---\n" + deployment(replicas=value)})
    assert guessed(case) == (["web.yaml:7"] if is_gap else [])


def test_a_placeholder_counts_in_a_list_but_not_in_a_variable_or_a_config_map():
    item = deployment(memory="#{Memory}#").replace("image: web:1", "image: web:1\n          workingDir: #{Dir}#")
    text = "apiVersion: v1\nkind: List\nitems:\n- " + item.replace("\n", "\n  ")
    settings = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata:\n  replicas: #{Replicas}#\n"
    assert guessed(load({"web.yaml": text, "settings.yaml": settings})) == ["web.yaml:19"]


@needs_kubectl
@pytest.mark.parametrize(("more", "count"), [("", 1), ("replicas: [{name: web, count: 3}]", 0)])
def test_a_placeholder_in_a_base_counts_unless_the_overlay_sets_the_field(more, count):
    files = {
        "base/web.yaml": deployment(replicas="#{Replicas}#"),
        "base/kustomization.yaml": "resources: [web.yaml]",
        "prod/kustomization.yaml": f"resources: [../base]\nnamespace: shop\n{more}",
    }
    assert len(guessed(load(files, "prod"))) == count


@pytest.mark.parametrize(
    ("holder", "post_build", "given", "is_gap"),
    [
        pytest.param("", {}, {}, True, id="absent"),
        pytest.param(
            "", {"substituteFrom": [VARS | {"optional": True}], "substitute": {"A": "a"}}, {}, True, id="optional"
        ),
        pytest.param(secret("N", sops={}), {}, {}, True, id="encrypted"),
        pytest.param(secret("DOMAIN", sops={}), {}, {}, False, id="encrypted without it"),
        pytest.param(secret("DOMAIN"), {}, {}, False, id="readable without it"),
        pytest.param("", {"substitute": {"N": "5"}}, {}, False, id="inline"),
        pytest.param("", {}, {"N": "5"}, False, id="given"),
    ],
)
def test_a_flux_default_is_a_gap_if_an_unread_source_may_override_it(holder, post_build, given, is_gap):
    release = flux_kustomization("apps", "./apps", postBuild={"substituteFrom": [VARS]} | post_build)
    files = {"prod/apps.yaml": release + holder, "apps/web.yaml": deployment(replicas="${N:=3}")}
    assert guessed(load(files, "prod", variables=given)) == (["apps/web.yaml:5"] if is_gap else [])


@pytest.mark.parametrize(
    ("data", "count"),
    [({"values.yaml": "a: b\nreplicaCount: ${N:=1}"}, 1), ({"values.yaml": "host: ${N}"}, 0), ({"cpu": "${N}"}, 0)],
)
def test_a_variable_counts_in_embedded_values_but_not_in_images_or_settings(data, count):
    files = {
        "prod/apps.yaml": flux_kustomization("apps", "./apps", postBuild={"substituteFrom": [VARS]}),
        "apps/web.yaml": deployment().replace("web:1", "web:${TAG}") + manifest("v1", "ConfigMap", "a", "b", data=data),
    }
    assert len(guessed(load(files, "prod"))) == count


@pytest.mark.slow_variations
@needs_helm
@pytest.mark.parametrize(
    ("reference", "count"),
    [
        (VARS, 1),
        ({"kind": "ConfigMap", "name": "vars", "optional": True}, 1),
        (VARS | {"targetPath": "replicaCount"}, 1),
        (VARS | {"targetPath": "auth.password"}, 0),
    ],
)
def test_helm_values_from_an_unread_source(reference, count):
    case = load(chart() | {"prod/web.yaml": helm_release(valuesFrom=[reference])}, "prod")
    assert (len(guessed(case)), case.unrendered) == (count, ())


@pytest.mark.slow_variations
@needs_helm
@pytest.mark.parametrize(("value", "count"), [("replicas", 1), ("password", 0)])
def test_a_required_chart_value(value, count):
    template = f'# {{{{ required "Set it." .Values.{value} }}}}\n'
    assert len(guessed(load(chart() | {"charts/app/templates/a.yaml": template}, "charts/app"))) == count


@pytest.mark.slow
@needs_helm
def test_a_placeholder_in_a_values_file():
    files = chart() | {"charts/app/values.yaml": "memory: 1Gi\nreplicaCount: #{Replicas}#\n"}
    assert guessed(load(files, "charts/app")) == ["charts/app/values.yaml:2"]


@pytest.mark.parametrize(("memory", "is_gap"), [("2Gi", True), ("512Mi", False)])
def test_an_unset_variable_matters_to_a_diff_that_needs_capacity(memory, is_gap):
    b.write_yaml("nodes.yaml", [b.node("a"), b.node("b", memory="32Gi")])
    b.write_files({"old.yaml": deployment(replicas="${N}"), "new.yaml": deployment(replicas="${N}", memory=memory)})
    result = gxsim.diff(["nodes.yaml", "old.yaml"], ["nodes.yaml", "new.yaml"])
    assert (GapReason.UNREAD_VALUE in [gap.reason for gap in result.gaps]) == is_gap


@pytest.mark.parametrize(
    ("spec", "count"),
    [({"workers": "${WEB_REPLICAS:=1}"}, 1), ({"workers": "${MODE:=a}"}, 0), ({"env": {"A": "${WEB_MEMORY:=1}"}}, 0)],
)
def test_the_name_of_a_variable_counts_where_that_of_the_field_says_nothing(spec, count):
    files = {
        "prod/apps.yaml": flux_kustomization("apps", "./apps", postBuild={"substituteFrom": [VARS]}),
        "apps/web.yaml": helm_release(values=spec),
    }
    assert len(guessed(load(files, "prod"))) == count


@needs_helm
def test_optional_helm_values_that_exist_are_used():
    holder = manifest("v1", "ConfigMap", "vars", "shop", data={"values.yaml": "replicaCount: 5"})
    release = helm_release(valuesFrom=[{"kind": "ConfigMap", "name": "vars", "optional": True}])
    case = load(chart() | {"prod/web.yaml": release + holder}, "prod")
    assert [workload.replicas for workload in case.cluster.workloads] == [5]


@pytest.mark.parametrize(
    ("deployed", "is_gap"), [(deployment(), False), (manifest("v1", "ConfigMap", "a", "shop"), True)]
)
def test_a_chart_that_nothing_deploys_is_a_gap_if_the_releases_deploy_no_pods(deployed, is_gap):
    library = {"charts/common/Chart.yaml": "name: common", "charts/common/templates/_names.tpl": ""}
    case = load(chart() | library | {"app.yaml": application("shop", "apps"), "apps/a.yaml": deployed})
    assert [(note.subject, bool(note.gap)) for note in case.notes if "charts/" in note.subject] == [
        ("charts/app", is_gap)
    ]
