"""Two definitions of one object or key are a gap, unless the second is meant to win or no answer depends on it."""

import json
import shutil

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.loader.files.field_effects import find_conflict
from gxsim.loader.render.chart_cache import cache_folder
from gxsim.loader.render.rendering import notes_on_duplicate_values
from gxsim.model.base.notes import Action, GapReason, NoteCode
from tests.support import builders as b
from tests.support.gitops import application, chart, deployment, flux_kustomization, load, repository

pytestmark = pytest.mark.usefixtures(repository.__name__)
NODES = [b.node("a", cpu="4"), b.node("b", cpu="8"), b.node("c", cpu="6")]
ENFORCE = "pod-security.kubernetes.io/enforce"


def web(replicas=2, **container):
    return b.deployment("shop/web", replicas, containers=[b.container(cpu="100m", **container)])


def namespace(**labels):
    return b.resource("Namespace", "shop", labels=labels)


def linkerd_namespace(cpu):
    return b.with_metadata(namespace(), annotations={"config.linkerd.io/proxy-cpu-request": cpu})


def conflicts(case):
    return [note for note in case.notes if note.gap and note.gap.reason is GapReason.CONFLICTING_DEFINITIONS]


def write_environments():
    b.write_yaml("nodes.yaml", NODES)
    b.write_yaml("k8s/prod/web.yaml", [web(5)])
    b.write_yaml("k8s/staging/web.yaml", [web(2)])


@pytest.mark.parametrize(
    ("dropped", "used", "field"),
    [
        (web(5), web(2), "replicas"),
        (web(image="etcd:1"), web(image="web:1"), "image"),
        (web(image="a:5000/etcd"), web(image="a:5000/web"), "image"),
        (b.pdb("shop/web", minAvailable=3), b.pdb("shop/web", minAvailable=1), "minAvailable"),
        (b.hpa("shop/web", 9), b.hpa("shop/web", 1), "minReplicas"),
        (b.service("shop/web", selector={"app": "a"}), b.service("shop/web"), "app"),
        (b.pod("web", labels={"app": "a"}), b.pod("web", labels={"app": "b"}), "app"),
        (namespace(**{ENFORCE: "restricted"}), namespace(), ENFORCE),
        (namespace(**{"istio-injection": "enabled"}), namespace(team="a"), "istio-injection"),
        (linkerd_namespace("1"), linkerd_namespace("10m"), "config.linkerd.io/proxy-cpu-request"),
        (namespace(), namespace(**{ENFORCE: "restricted"}), None),
        (namespace(**{ENFORCE: "privileged"}), namespace(), None),
        (namespace(team="a"), namespace(team="b"), None),
        (web(image="web:1"), web(image="web@sha256:1"), None),
        (web(imagePullPolicy="Always"), web(), None),
        (b.with_metadata(web(), labels={"env": "a"}), web(), None),
        (b.service("shop/web", type="NodePort"), b.service("shop/web"), None),
        (b.resource("ConfigMap", "a", data={"colour": "red"}), b.resource("ConfigMap", "a"), None),
    ],
)
def test_which_differences_conflict(dropped, used, field):
    conflict = find_conflict(dropped, used)
    assert (conflict and conflict.path[-1]) == field


def test_other_variables_cannot_change_placement_but_other_replicas_can():
    with_variable = web(env=[{"name": "DB", "value": "db"}])
    assert find_conflict(with_variable, web()).spares & (Action.COUNT | Action.STOP) == Action.COUNT
    assert Action.COUNT not in find_conflict(with_variable, web(5)).spares


def test_a_conflict_in_one_folder_names_both_files_and_removes_no_node():
    write_environments()
    result = gxsim.size(["nodes.yaml", "k8s"])
    (note,) = conflicts(result.beginning)
    assert (note.source, note.files) == ("k8s/prod/web.yaml:1", ("k8s/staging/web.yaml",))
    assert (result.verdict, result.beginning.has_uncounted_demand) == (Verdict.UNKNOWN, True)
    assert not conflicts(gxsim.load("k8s", exclude="k8s/prod"))


@pytest.mark.parametrize("paths", [["k8s/prod", "k8s/staging"], ["k8s/prod", "k8s/staging/web.yaml"], ["k8s", "last"]])
def test_a_later_input_overrides_on_purpose(paths):
    write_environments()
    b.write_yaml("last/web.yaml", [web(3)])
    case = gxsim.load(paths)
    assert not conflicts(case)
    assert any(note.code is NoteCode.DUPLICATE for note in case.notes)


@pytest.mark.slow_variations
@pytest.mark.parametrize(("applied", "is_gap"), [("k8s/staging", False), ("k8s", True)])
def test_apply_overrides_the_input_but_not_itself(applied, is_gap):
    write_environments()
    assert bool(gxsim.size(["nodes.yaml", "k8s/prod"], apply=applied).gaps) == is_gap


def test_equal_copies_and_hooks_get_no_note():
    hooks = [b.with_metadata(b.pod("test", cpu=cpu), annotations={"helm.sh/hook": "test"}) for cpu in "12"]
    case = gxsim.load(b.write_yaml("all.yaml", [web(), web(), *hooks]))
    assert not any(note.code is NoteCode.DUPLICATE for note in case.notes)


def test_a_manifest_updates_a_handwritten_snapshot_in_the_same_folder():
    b.write_yaml("k8s/cluster.yaml", [*NODES, b.pod("bare", "a"), web(5)])
    b.write_yaml("k8s/web.yaml", [web(2)])
    assert not conflicts(gxsim.load("k8s"))


def test_two_releases_that_deploy_one_workload_conflict():
    releases = flux_kustomization("a", "./a") + flux_kustomization("b", "./b")
    files = {"prod/all.yaml": releases, "a/web.yaml": deployment(replicas=9), "b/web.yaml": deployment()}
    assert len(conflicts(load(files, "prod"))) == 1


@pytest.mark.parametrize(("settings", "count"), [({"path": "b"}, 1), ({"path": "a", "targetRevision": "main"}, 0)])
def test_a_release_that_is_declared_twice_conflicts_if_it_deploys_something_else(settings, count):
    files = {"prod/1.yaml": application("shop", "a"), "prod/2.yaml": application("shop", **settings)}
    case = load(files | {"a/web.yaml": deployment(), "b/web.yaml": deployment(replicas=9)}, *files)
    assert len(conflicts(case)) == count


@pytest.mark.parametrize(("other", "count"), [("staging/model.yaml", 1), ("prod/model-slow.yaml", 0)])
def test_models_of_two_environments_conflict(other, count):
    b.write_yaml("k8s/web.yaml", [web()])
    for file, cpu in (("prod/model.yaml", "2"), (other, "1")):
        usage = [{"namespace": "shop", "workload": "web", "cpu": cpu, "memory": "1Gi"}]
        b.write_yaml(f"k8s/{file}", [b.document("Model", "shop", usage=usage)])
    assert len(conflicts(gxsim.load("k8s"))) == count


@pytest.mark.parametrize(
    ("old", "new", "lines"),
    [
        ("  replicas: 2", "  replicas: 9\n  replicas: 2", [6]),
        ("  replicas: 2", "  replicas: 2\n  replicas: 2", []),
        ('{name: "web"}', "{name: web, labels: {a: b, a: c}}", []),
        ("image: web:1", "image: web:1\n          resources: {requests: {cpu: 9}}", [14]),
    ],
)
def test_a_duplicate_key_is_a_gap_if_the_dropped_value_matters(old, new, lines):
    case = gxsim.load(b.write_text("web.yaml", deployment().replace(old, new)))
    assert [note.source for note in conflicts(case)] == [f"web.yaml:{line}" for line in lines]


def test_a_duplicate_key_in_a_json_list_is_a_gap():
    text = json.dumps({"apiVersion": "v1", "kind": "List", "items": [namespace(), web()]})
    case = gxsim.load(b.write_text("web.json", text.replace('"replicas": 2', '"replicas": 9, "replicas": 2')))
    assert [note.subject for note in conflicts(case)] == ["Deployment shop/web"]


def test_a_duplicate_key_counts_in_the_files_of_a_release():
    files = {"prod/shop.yaml": application("shop", "a"), "a/web.yaml": deployment(replicas="9\n  replicas: 2")}
    assert len(conflicts(load(files, "prod"))) == 1


def test_a_list_whose_dropped_items_are_no_objects_has_no_conflict():
    text = json.dumps({"apiVersion": "v1", "kind": "List", "items": [web()]})
    assert not conflicts(gxsim.load(b.write_text("web.yaml", text.replace('"items"', '"items": [1], "items"'))))


@pytest.mark.slow_variations
@pytest.mark.skipif(not shutil.which("helm"), reason="helm is not installed")
@pytest.mark.parametrize(
    ("values", "is_gap"),
    [
        ("replicaCount: 7\nreplicaCount: 1", True),
        ("web: {replicas: 7}\nweb: {host: a}", True),
        ("replicaCount: 1\nreplicaCount: 1", False),
        ("host: a\nhost: b", False),
        ("resources: {}\nresources: {requests: {cpu: 1}}", False),
        ("resources: {}\nresources: null", False),
    ],
)
def test_a_duplicate_key_in_helm_values_is_a_gap_if_the_dropped_value_matters(values, is_gap):
    case = load(chart() | {"charts/app/values.yaml": f"memory: 1Gi\n{values}\n"}, "charts/app")
    assert [note.source for note in conflicts(case)] == (["charts/app/values.yaml:3"] if is_gap else [])


def test_the_values_of_a_downloaded_chart_are_not_judged():
    file = cache_folder() / "values.yaml"
    b.write_text(file, "replicas: 7\nreplicas: 1\n")
    assert not [*notes_on_duplicate_values([file])]


@pytest.mark.parametrize(("key", "is_conflict"), [("WEB_REPLICAS", True), ("LOG_LEVEL", False)])
def test_two_config_maps_conflict_in_a_variable_that_may_size_pods(key, is_conflict):
    dropped, used = ({"apiVersion": "v1", "kind": "ConfigMap", "data": {key: value}} for value in ("9", "1"))
    conflict = find_conflict(dropped, used)
    assert (conflict and conflict.path) == (("data", key) if is_conflict else None)
