"""Flux Kustomizations and HelmReleases."""

import pytest
import yaml

from gxsim.loader.files.documents import value_at
from gxsim.loader.gitops.substitution import substitute
from gxsim.loader.render.unrendered import RemoteSource
from tests.support.gitops import (
    MEMORY,
    causes,
    chart,
    deployment,
    flux_kustomization,
    flux_source,
    helm_release,
    line_at,
    load,
    manifest,
    needs_git,
    only_deployment,
    replicas,
    repository,  # noqa: F401
)

pytestmark = [needs_git, pytest.mark.usefixtures("repository")]
PATCHED = """apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: shop, namespace: flux-system}
spec:
  path: ./shop
  targetNamespace: shop
  components: [../ha]
  patches:
    - target: {kind: Deployment}
      patch: |
        - op: replace
          path: /spec/template/spec/containers/0/resources/requests/memory
          value: 3Gi
"""
COMPONENT = "apiVersion: kustomize.config.k8s.io/v1alpha1\nkind: Component\nreplicas: [{name: web, count: 5}]\n"


def test_a_path_without_a_kustomization_is_read_recursively():
    files = {"prod/apps.yaml": flux_kustomization("apps", "./apps"), "apps/a/b/web.yaml": deployment(namespace="shop")}
    case = load(files, "prod")
    assert replicas(case) == {"shop/web": 2}
    assert only_deployment(case).at(MEMORY) == "apps/a/b/web.yaml:15"
    assert [document.kind for document in case.objects] == ["Deployment"]


@pytest.mark.slow
def test_namespace_components_and_patches_apply_and_fields_point_to_them(kubectl):
    case = load({"prod/shop.yaml": PATCHED, "shop/web.yaml": deployment(), "ha/kustomization.yaml": COMPONENT}, "prod")
    web = only_deployment(case)
    assert (replicas(case), value_at(web.value, MEMORY)) == ({"shop/web": 5}, "3Gi")
    assert (web.source, web.at(MEMORY)) == ("shop/web.yaml:1", "prod/shop.yaml:13")
    assert web.at(("spec", "selector")) == "shop/web.yaml:6"


def test_without_kustomize_the_manifests_load_and_patches_are_a_gap(monkeypatch):
    monkeypatch.setattr("gxsim.loader.gitops.builder.kustomize_command", list)
    case = load({"prod/shop.yaml": PATCHED, "shop/web.yaml": deployment(), "ha/kustomization.yaml": COMPONENT})
    assert (replicas(case), causes(case)) == ({"shop/web": 2}, [("shop", "MISSING_TOOL")])


def test_variables_come_from_a_config_map_that_a_later_kustomization_deploys():
    post_build = {"substitute": {"MEMORY": "2Gi"}, "substituteFrom": [{"kind": "ConfigMap", "name": "vars"}]}
    files = {
        "prod/all.yaml": flux_kustomization("apps", "./apps", postBuild=post_build) + flux_kustomization("v", "./vars"),
        "vars/vars.yaml": manifest("v1", "ConfigMap", "vars", "flux-system", data={"COUNT": "4", "MEMORY": "9Gi"}),
        "apps/web.yaml": deployment("web${SUFFIX}", "${COUNT}", "${MEMORY}", "shop"),
    }
    case = load(files, "prod")
    assert (replicas(case), value_at(only_deployment(case).value, MEMORY)) == ({"shop/web": 4}, "2Gi")


@pytest.mark.parametrize(("given", "count", "is_assumed"), [({}, 2, True), ({"REPLICAS": "7"}, 7, False)])
def test_variables_of_an_encrypted_secret_are_assumed_unless_given(given, count, is_assumed):
    post_build = {"substituteFrom": [{"kind": "Secret", "name": "vars"}]}
    files = {
        "prod/apps.yaml": flux_kustomization("apps", "./apps", postBuild=post_build),
        "prod/vars.yaml": manifest("v1", "Secret", "vars", "flux-system", stringData={"REPLICAS": "ENC[x]"}, sops={}),
        "apps/web.yaml": deployment(replicas="${REPLICAS}", namespace="shop"),
    }
    case = load(files, "prod", variables=given)
    assert replicas(case) == {"shop/web": count}
    assert any(note.subject == "${REPLICAS}" for note in case.notes) == is_assumed


@pytest.mark.parametrize("is_disabled", [False, True])
def test_no_guess_concerns_an_object_without_substitution(is_disabled):
    web = yaml.safe_load(deployment(namespace="shop"))
    web["spec"]["template"]["spec"]["nodeSelector"] = {"pool": "${POOL:=main}"}
    web["metadata"]["annotations"] = {"kustomize.toolkit.fluxcd.io/substitute": "disabled"} if is_disabled else {}
    from_absent_secret = {"substituteFrom": [{"kind": "Secret", "name": "absent"}]}
    files = {
        "prod/apps.yaml": flux_kustomization("apps", "./apps", postBuild=from_absent_secret),
        "apps/a.yaml": deployment("api", replicas="${POOL:=1}", namespace="shop"),
        "apps/web.yaml": yaml.safe_dump(web),
    }
    guessed = {note.gap.objects[0].name for note in load(files, "prod").notes if "--set-var POOL" in note.reason}
    assert ("web" in guessed) == (not is_disabled)


@pytest.mark.parametrize("through", ["substitute", "substituteFrom"])
@pytest.mark.parametrize(
    ("value", "given", "is_gap"), [("${SIZE:=1}", {}, True), ("${SIZE:=1}", {"SIZE": "4"}, False), ("2", {}, False)]
)
def test_a_guess_of_the_parent_stays_a_guess_in_the_child(through, value, given, is_gap):
    passed = {"substitute": {"N": value}, "substituteFrom": [{"kind": "ConfigMap", "name": "passed"}]}
    from_absent_secret = {"substituteFrom": [{"kind": "Secret", "name": "absent"}]}
    files = {
        "prod/parent.yaml": flux_kustomization("parent", "./teams", postBuild=from_absent_secret),
        "teams/child.yaml": flux_kustomization("child", "./apps", postBuild={through: passed[through]}),
        "teams/passed.yaml": manifest("v1", "ConfigMap", "passed", "flux-system", data={"N": value}),
        "apps/web.yaml": deployment(replicas="${N}", namespace="shop"),
    }
    notes = [note for note in load(files, "prod", variables=given).notes if note.gap]
    assert [note.gap.objects[0].name for note in notes] == (["web"] if is_gap else [])
    assert all("--set-var SIZE=" in note.reason for note in notes)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("${A} $A $${A} ${NONE}.", "eu-west-1 $A ${A} ."),
        ("$$A $$$$ $$${A}", "$A $$ $eu-west-1"),
        ("${NONE:=x} ${A:-x} ${NONE:-${A}}", "x eu-west-1 eu-west-1"),
        ("${A^^} ${A^} ${#A} ${A:3:4}", "EU-WEST-1 Eu-west-1 9 west"),
        ("${A#*-} ${A##*-} ${A%-*} ${A%%-*}", "west-1 1 eu-west eu"),
        ("${A/-/.} ${A//-/}", "eu.west-1 euwest1"),
    ],
)
def test_substitution_follows_bash(text, expected):
    assert substitute(text, lambda name, _: {"A": "eu-west-1"}.get(name, "")) == expected


@pytest.mark.slow
def test_a_bootstrapped_cluster_substitutes_in_the_paths_of_its_own_kustomizations():
    files = {
        "clusters/prod/flux-system/sync.yaml": flux_kustomization(
            "flux-system", "./clusters/prod", postBuild={"substitute": {"ENV": "prod"}}
        ),
        "clusters/prod/apps.yaml": flux_kustomization("apps", "./apps/${ENV}"),
        "apps/prod/web.yaml": deployment(replicas=3, namespace="shop"),
        "apps/dev/web.yaml": deployment(replicas=1, namespace="shop"),
    }
    assert replicas(load(files)) == replicas(load({}, "clusters/prod")) == {"shop/web": 3}


@pytest.mark.slow
def test_inline_values_override_values_from_and_a_target_path_overrides_both(helm):
    sources = [
        {"kind": "ConfigMap", "name": "values"},
        {"kind": "Secret", "name": "absent", "optional": True},
        {"kind": "ConfigMap", "name": "values", "valuesKey": "count", "targetPath": "replicaCount"},
    ]
    release = helm_release(values={"memory": "5Gi", "replicaCount": 2}, valuesFrom=sources, targetNamespace="live")
    data = {"values.yaml": "memory: 4Gi\nreplicaCount: 3\n", "count": "6"}
    case = load(chart() | {"apps/web.yaml": release + manifest("v1", "ConfigMap", "values", "shop", data=data)}, "apps")
    assert replicas(case) == {"live/live-web": 6}
    assert line_at(only_deployment(case).at(MEMORY)) == ("apps/web.yaml", "memory: 5Gi")


@pytest.mark.slow_variations
@pytest.mark.parametrize(("is_optional", "unrendered"), [(True, []), (False, [("web", "MISSING_SOURCE")])])
def test_an_absent_config_map_of_values_is_skipped_only_if_it_is_optional(helm, is_optional, unrendered):
    release = helm_release(valuesFrom=[{"kind": "ConfigMap", "name": "absent", "optional": is_optional}])
    assert causes(load(chart() | {"apps/web.yaml": release}, "apps")) == unrendered


@pytest.mark.slow
@pytest.mark.parametrize(("names", "expected"), [(["prod.yaml"], 1), (["values.yaml", "prod.yaml"], 3)])
def test_values_files_replace_the_defaults_of_the_chart(helm, names, expected):
    source = {"kind": "GitRepository", "name": "flux-system"}
    template = {"chart": "./charts/app", "sourceRef": source, "valuesFiles": [f"charts/app/{name}" for name in names]}
    files = {"charts/app/values.yaml": "replicaCount: 3\nmemory: 64Mi\n", "charts/app/prod.yaml": "memory: 2Gi\n"}
    case = load(chart() | files | {"apps/web.yaml": helm_release("web", template)}, "apps")
    assert replicas(case) == {"shop/web": expected}
    assert line_at(only_deployment(case).at(MEMORY)) == ("charts/app/prod.yaml", "memory: 2Gi")


@pytest.mark.slow
def test_a_post_renderer_patches_the_chart(helm, kubectl):
    patch = {"target": {"kind": "Deployment"}, "patch": "- {op: replace, path: /spec/replicas, value: 9}"}
    case = load(chart() | {"apps/web.yaml": helm_release(postRenderers=[{"kustomize": {"patches": [patch]}}])}, "apps")
    assert replicas(case) == {"shop/web": 9}
    assert line_at(only_deployment(case).at(MEMORY)) == ("charts/app/values.yaml", "memory: 64Mi")


@pytest.mark.slow
def test_a_post_renderer_program_leaves_the_release_unrendered(helm):
    release = helm_release(postRenderers=[{"exec": {"command": "./patch.sh"}}])
    case = load(chart() | {"apps/web.yaml": release}, "apps")
    assert (replicas(case), causes(case)) == ({}, [("web", "PLUGIN")])


def test_a_field_points_to_the_variable_that_it_uses():
    variables = {"substitute": {"CART_REPLICAS": "3", "WEB_REPLICAS": "3"}}
    files = {
        "prod/apps.yaml": flux_kustomization("apps", "./apps", postBuild=variables),
        "apps/web.yaml": deployment(replicas="${WEB_REPLICAS}", namespace="shop"),
    }
    web = only_deployment(load(files, "prod"))
    assert line_at(web.at(("spec", "replicas"))) == ("prod/apps.yaml", "WEB_REPLICAS: '3'")


def test_missing_values_of_a_config_map_are_not_guessed():
    release = helm_release(valuesFrom=[{"kind": "ConfigMap", "name": "values"}])
    case = load(chart() | {"apps/web.yaml": release}, "apps")
    assert (replicas(case), causes(case)) == ({}, [("web", "MISSING_SOURCE")])


def test_an_uncached_chart_is_named_and_its_digest_follows_its_inputs():
    def unrendered(tag="1.2.3", **values):
        release = helm_release(chartRef={"kind": "OCIRepository", "name": "charts"}, values=values)
        source = flux_source("OCIRepository", url="oci://registry.example.com/charts/web", ref={"tag": tag})
        [entry] = load({"apps/web.yaml": release, "sources/charts.yaml": source}, "apps").unrendered
        return entry

    entry = unrendered()
    assert entry.remote == RemoteSource("web", "1.2.3", "oci://registry.example.com/charts")
    assert (entry.key, entry.file, entry.target_namespace) == (("HelmRelease", "shop", "web"), "apps/web.yaml", "shop")
    assert entry.digest == unrendered().digest
    assert len({entry.digest, unrendered("1.2.4").digest, unrendered(a=1).digest}) == 3


def test_a_path_in_another_repository_is_not_taken_from_this_one():
    other = {"kind": "GitRepository", "name": "charts", "namespace": "shop"}
    source = flux_source("GitRepository", url="https://git.example.com/team/other")
    files = {
        "prod/apps.yaml": flux_kustomization("apps", "./apps", sourceRef=other) + source,
        "apps/a.yaml": deployment(),
    }
    case = load(files, "prod")
    assert (replicas(case), causes(case)) == ({}, [("apps", "NOT_CACHED")])
