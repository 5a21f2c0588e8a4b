"""Building a Cluster from manifests: defaults, duplicates, unmodelled objects and rejections."""

import gzip
import re
from pathlib import Path

import pytest
import yaml

from gxsim.analysis.fit.placement.place import place
from gxsim.errors import ScenarioError
from gxsim.loader.case import load_case
from gxsim.model.base.notes import LEFT_OUT, NO_EFFECT
from tests.support import builders
from tests.support.loading import load_cluster
from tests.support.messages import Like
from tests.support.paths import ROOT, SHARED

GX = ROOT / "scenarios" / "gx"
PRODUCTION = [GX / part for part in ("cluster", "fabric", "backend", "monitoring")]
THIRD_PARTY = SHARED / "manifests" / "third_party"

DEPLOYMENT = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
        - {name: main, image: web:1, resources: {limits: {cpu: 500m, memory: 1Gi}}}
"""


def written(folder: Path, text: str, name: str = "a.yaml") -> Path:
    return builders.write_text(folder / name, text)


def refusal(path: Path, *, strict: bool = False) -> str:
    with pytest.raises(ScenarioError) as caught:
        load_cluster([path], strict=strict)
    return str(caught.value).replace(str(path.parent), "")


def notes(*paths: Path, category: str = LEFT_OUT) -> list[str]:
    """What the notes of a category say, each with its line."""
    cluster = load_cluster(paths)
    found = [note for note in cluster.notes if note.category == category]
    return [f"{note.source.rpartition(':')[2]}: {note.subject}: {note.reason}" for note in found]


def test_a_template_is_the_pod_an_api_server_would_store(tmp_path: Path) -> None:
    header = "---\napiVersion: scheduling.k8s.io/v1\nkind: PriorityClass\n"
    priority = header + "metadata: {name: p}\nvalue: 7\nglobalDefault: true\n"
    (workload,) = load_cluster([written(tmp_path, DEPLOYMENT + priority)]).workloads
    template = workload.template
    assert template.requests["cpu"] == 500, "limits become requests"
    assert template.priority == 7, "the global default class applies"
    assert {(t.key, t.toleration_s) for t in template.tolerations} == {
        ("node.kubernetes.io/not-ready", 300.0),
        ("node.kubernetes.io/unreachable", 300.0),
    }
    assert (workload.max_surge, workload.max_unavailable) == ("25%", "25%")


def test_an_object_given_twice_is_applied_twice(tmp_path: Path) -> None:
    again = DEPLOYMENT.replace("replicas: 2", "replicas: 5")
    (workload,) = load_cluster([written(tmp_path, DEPLOYMENT + "---" + again)]).workloads
    assert workload.replicas == 5


def test_kinds_that_are_not_modelled_are_listed_with_their_place(tmp_path: Path) -> None:
    text = "apiVersion: example.com/v1\nkind: Widget\nmetadata: {name: w}\n"
    (listed,) = load_cluster([written(tmp_path, text)]).unmodelled
    assert (listed.kind, listed.name, listed.source.rpartition(":")[2]) == ("Widget", "w", "1")


def test_variables_are_replaced_as_envsubst_does(tmp_path: Path) -> None:
    path = written(tmp_path, DEPLOYMENT.replace("namespace: shop", "namespace: ${NS}"))
    assert load_cluster([path], variables={"NS": "market"}).workloads[0].namespace == "market"


FLAWS = [
    ("cpu: 500m", "cpu: half", "12: Deployment shop/web: spec.template.spec.containers[0].resources.limits[cpu]: "),
    ("replicas: 2", "replicas: -2", "6: Deployment shop/web: spec.replicas: Invalid value: -2: must be greater"),
    ("labels: {app: web}", "labels: {app: wob}", "9: Deployment shop/web: spec.template.metadata.labels: Invalid"),
    ("image: web:1, ", "", "12: Deployment shop/web: spec.template.spec.containers[0].image: Required value"),
    ("{name: web, namespace: shop}", "{}", "4: Deployment: metadata.name"),
    ("apiVersion: apps/v1", "version: 2", "2: Deployment shop/web: expected the object's apiVersion, got None"),
]
NEIGHBOUR = "\n---\napiVersion: v1\nkind: Service\nmetadata: {name: web}\nspec: {ports: [{port: 80}]}\n"


@pytest.mark.parametrize(("old", "new", "message"), FLAWS)
def test_what_an_api_server_refuses_is_left_out_alone_and_noted(
    tmp_path: Path, old: str, new: str, message: str
) -> None:
    path = written(tmp_path, DEPLOYMENT.replace(old, new) + NEIGHBOUR)
    (note,) = notes(path)
    assert note.startswith(message)
    cluster = load_cluster([path])
    assert ([w.name for w in cluster.workloads], [s.name for s in cluster.services]) == ([], ["web"])


@pytest.mark.parametrize(("old", "new", "message"), FLAWS)
def test_it_is_an_error_where_strict_is_asked_for_or_nothing_is_left(
    tmp_path: Path, old: str, new: str, message: str
) -> None:
    text = DEPLOYMENT.replace(old, new)
    assert refusal(written(tmp_path, text + NEIGHBOUR), strict=True).startswith(f"/a.yaml:{message}")
    assert refusal(written(tmp_path, text)).startswith(f"/a.yaml:{message}")


def test_all_flaws_are_found_in_one_run(tmp_path: Path) -> None:
    texts = [DEPLOYMENT.replace("name: web,", f"name: web{i},").replace(*flaw[:2]) for i, flaw in enumerate(FLAWS[:4])]
    assert len(notes(written(tmp_path, "---".join(texts) + NEIGHBOUR))) == 4


def test_an_unknown_field_is_dropped_as_the_api_does_it(tmp_path: Path) -> None:
    text = DEPLOYMENT.replace("replicas: 2", "replicas: 2.0\n  replcias: 9")
    path = written(tmp_path, text)
    assert load_cluster([path]).workloads[0].replicas == 2
    told = "7: Deployment shop/web: spec.replcias: unknown field; did you mean 'replicas'?"
    assert notes(path, category=NO_EFFECT) == [told]
    assert refusal(path, strict=True) == f"/a.yaml:{told}"


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (
            DEPLOYMENT.replace("kind: Deployment", "kind: deployment"),
            "/a.yaml:3: kind: ...'deployment'...'apps/v1 Deployment'",
        ),
        (
            DEPLOYMENT.replace("apps/v1", "v1"),
            "/a.yaml:3: kind: ...'Deployment'...'v1'...'apps/v1 Deployment'",
        ),
        (
            DEPLOYMENT.replace("kind: Deployment", "kinds: Deployment"),
            "/a.yaml:2: object shop/web: ...kind...'kinds'",
        ),
        (
            "apiVersion: v1\nkind: Node\nmetadata: {name: n}\nstatus:\n  capacity: {cpu: four}\n",
            "/a.yaml:5: Node n: status.capacity[cpu]: Node in version",
        ),
    ],
)
def test_an_error_stays_where_leaving_out_would_make_the_answer_wrong(tmp_path: Path, text: str, message: str) -> None:
    assert refusal(written(tmp_path, text + NEIGHBOUR)) == Like(f"{message}...")


def test_gxsims_own_kinds_are_no_manifests(tmp_path: Path) -> None:
    path = written(tmp_path, "apiVersion: gxsim/v1alpha1\nkind: Model\nspec: {}\n")
    assert refusal(path) == Like("/a.yaml:2: kind: ...Model...")


@pytest.mark.slow
def test_the_documented_cluster_has_every_documented_workload() -> None:
    cluster = load_cluster(PRODUCTION)
    pods: dict[str, int] = {}
    for workload in cluster.workloads:
        if workload.kind != "DaemonSet":
            pods[workload.namespace] = pods.get(workload.namespace, 0) + workload.replicas
    assert pods["fabric"] == 20
    assert pods["backend-mainnet"] == 22
    assert [n.allocatable["cpu"] for n in cluster.nodes] == [16000] * 4
    claims = {w.namespace: 0 for w in cluster.workloads}
    for workload in cluster.workloads:
        claims[workload.namespace] += workload.replicas * sum(c.size_bytes for c in workload.claim_templates)
    assert claims["fabric"] == 950 * 1024**3
    assert claims["backend-mainnet"] == 360 * 1024**3


VARIABLES = {"STORAGE_CLASS": "local-path", "ORG0_NS": "fabric", "ORG1_NS": "fabric", "FABRIC_VERSION": "2.5"}
DUMPS = {  # of other clusters, and why they are refused beside the nodes of this one
    "alibaba+open-simulator": "'master-2'",
    "np-guard+netpol-analyzer": "Namespace kube-system",
}


@pytest.mark.slow_variations
@pytest.mark.skipif(not THIRD_PARTY.is_dir(), reason="the third-party manifests are not beside this checkout")
@pytest.mark.parametrize("name", sorted(p.name for p in THIRD_PARTY.glob("*/")) if THIRD_PARTY.is_dir() else [])
def test_other_peoples_manifests_place_on_four_nodes_or_say_why_not(name: str) -> None:
    paths = [GX / "cluster" / "nodes.yaml", GX / "cluster" / "storage.yaml", THIRD_PARTY / name]
    if name in DUMPS:
        with pytest.raises(ScenarioError, match=DUMPS[name]):
            place(paths, variables=VARIABLES)
        return
    pods = place(paths, variables=VARIABLES).pods()
    assert len(pods)
    for pod in pods.rows():
        assert pod["node"] or re.match(r"0/4 nodes are available: ", pod["why"]), pod


def test_a_variable_without_a_value_names_the_option_that_gives_it(tmp_path: Path) -> None:
    (note,) = notes(written(tmp_path, DEPLOYMENT.replace("name: main", "name: '${NAME}'") + NEIGHBOUR))
    assert "--set-var NAME=VALUE" in note


def test_a_folder_of_kustomize_has_to_be_built_unless_it_only_lists_its_files(tmp_path: Path) -> None:
    written(tmp_path, DEPLOYMENT, "web.yaml")
    written(tmp_path, "resources: [web.yaml]\n", "kustomization.yaml")
    assert len(load_cluster([tmp_path]).workloads) == 1
    written(tmp_path, "resources: [web.yaml]\nnamePrefix: a-\n", "kustomization.yaml")
    with pytest.raises(ScenarioError, match=r"kubectl kustomize .* \| gxsim … -f -"):
        load_cluster([tmp_path])


def test_configuration_files_of_other_tools_are_listed_not_refused(tmp_path: Path) -> None:
    text = DEPLOYMENT + "---\napiVersion: kind.x-k8s.io/v1alpha4\nkind: Cluster\nnodes: []\n"
    text += "---\napiVersion: tool/v1\nkind: Config\nmetadata: none\n"
    cluster = load_cluster([written(tmp_path, text)])
    assert [one.kind for one in cluster.unmodelled] == ["Cluster", "Config"]
    assert not [note for note in cluster.notes if note.category in (LEFT_OUT, NO_EFFECT)]


def test_hooks_of_helm_and_argo_cd_are_no_part_of_what_runs(tmp_path: Path) -> None:
    hooks = """
---
apiVersion: v1
kind: Pod
metadata: {name: web-test, namespace: shop, labels: {app: web}, annotations: {helm.sh/hook: test}}
spec: {restartPolicy: Never, containers: [{name: wget, image: busybox}]}
---
apiVersion: batch/v1
kind: Job
metadata: {name: migrate, annotations: {argocd.argoproj.io/hook: PreSync}}
spec: {template: {spec: {restartPolicy: Never, containers: [{name: main, image: tool}]}}}
"""
    path, shape = written(tmp_path, DEPLOYMENT + hooks), ["count=1,cpu=4,memory=8Gi"]
    assert len(place([path], shape).pods()) == 2
    assert notes(path) == [
        Like("15: Pod shop/web-test: Helm ... test"),
        Like("20: Job migrate: Argo CD ... PreSync"),
    ]
    returned = written(tmp_path, hooks.replace("{name: web-test,", "{name: web-test, uid: a1,"), "b.yaml")
    assert len(place([returned], shape).pods()) == 1


@pytest.mark.parametrize(
    ("spec", "reason"),
    [
        ("wrong", "spec: expected a mapping, got a string; "),
        ("{ports: {port: 80}}", "spec.ports: expected a list, got a mapping; "),
        ("{ports: [{port: http}]}", "spec.ports[0].port: expected an integer, got a string; "),
        ("{selector: {app: null}}", "spec.selector: expected a string, got null; "),
    ],
)
def test_a_live_object_with_a_value_of_another_type_is_left_out(tmp_path: Path, spec: str, reason: str) -> None:
    """No server returned it so: somebody changed the snapshot."""
    service = "{apiVersion: v1, kind: Service, metadata: {name: web, uid: u1}, spec: %s}"
    cluster = load_cluster([written(tmp_path, f"{DEPLOYMENT}---\n{service % spec}")])
    assert [workload.name for workload in cluster.workloads] == ["web"]
    assert not cluster.services
    assert [note.reason.startswith(reason) for note in cluster.notes if note.category == LEFT_OUT] == [True]


def test_a_live_node_with_a_value_of_another_type_is_refused(tmp_path: Path) -> None:
    node = "{apiVersion: v1, kind: Node, metadata: {name: a, uid: u1}, status: {capacity: {cpu: many}}}"
    message = "...quantity..."
    assert refusal(written(tmp_path, f"{DEPLOYMENT}---\n{node}")) == Like(
        f"/a.yaml:14: Node a: status.capacity: {message}"
    )


def test_fields_that_only_a_newer_server_knows_are_no_fault_of_a_live_object(tmp_path: Path) -> None:
    service = "{apiVersion: v1, kind: Service, metadata: {name: web, uid: u1}, spec: {new: 1, ports: [{port: 80.0}]}}"
    assert len(load_cluster([written(tmp_path, service)]).services) == 1


def test_an_autoscaler_that_cannot_be_read_sets_no_replicas(tmp_path: Path) -> None:
    autoscaler = "{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: web, namespace: shop}, "
    spec = "spec: {maxReplicas: 9, minReplicas: 8, scaleTargetRef: web}}"
    case = load_case(written(tmp_path, f"{DEPLOYMENT}---\n{autoscaler}{spec}"))
    assert [workload.replicas for workload in case.cluster.workloads] == [2]
    assert any("spec.scaleTargetRef: " in note.reason for note in case.notes if note.category == LEFT_OUT)


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("kind: List\nItems: []", "items: ...'Items'"),
        ("kind: DeploymentList\nitems: {a: 1}", "items: ...DeploymentList"),
        ("kind: list\nitems: []", "kind: ...'list'...'List'?"),
    ],
)
def test_no_object_of_a_list_disappears(tmp_path: Path, text: str, problem: str) -> None:
    assert refusal(written(tmp_path, f"apiVersion: v1\n{text}\n")) == Like(f"...{problem}")


@pytest.mark.parametrize(
    ("right", "wrong", "problem"),
    [
        ("cpu: 500m", "cpu: 0,5", 'limits[5]: Invalid value: "5": must be a standard resource type'),
        ("namespace: shop", "namespace: Shop", 'metadata.namespace: Invalid value: "Shop"'),
    ],
)
def test_a_null_in_a_map_and_the_namespace_are_judged_too(tmp_path: Path, right: str, wrong: str, problem: str) -> None:
    text = "apiVersion: v1\nkind: Namespace\nmetadata: {name: shop}\n---" + DEPLOYMENT.replace(right, wrong)
    assert any(problem in note for note in notes(written(tmp_path, text)))


def test_manifests_of_a_folder_that_are_skipped_for_their_name_are_named(tmp_path: Path) -> None:
    """kubectl skips them without a word; other texts are none of the input."""
    written(tmp_path, DEPLOYMENT)
    for name in ("cart.yaml.txt", "pdf", "pdf.yamll"):
        written(tmp_path, DEPLOYMENT, name)
    (tmp_path / "notes.txt").write_text("apply cart first")
    (tmp_path / "README.md").write_text(DEPLOYMENT)
    case = load_case(tmp_path)
    skipped = [Path(note.subject).name for note in case.notes if note.is_file_gap]
    assert skipped == ["cart.yaml.txt", "pdf", "pdf.yamll"]


@pytest.mark.parametrize(
    "content",
    [DEPLOYMENT.encode("utf-16"), b'{"kind": "Pod", "apiVersion": "v1"}', gzip.compress(DEPLOYMENT.encode())],
    ids=["UTF-16", "JSON", "gzip"],
)
def test_a_skipped_manifest_is_named_however_it_is_saved(tmp_path: Path, content: bytes) -> None:
    written(tmp_path, DEPLOYMENT)
    (tmp_path / "db.txt").write_bytes(content)
    assert [Path(note.subject).name for note in load_case(tmp_path).notes if note.first] == ["db.txt"]


def test_a_time_that_is_none_is_named_as_the_cause(tmp_path: Path) -> None:
    written(tmp_path, DEPLOYMENT)
    other = yaml.safe_load(DEPLOYMENT)
    other["metadata"] |= {"name": "other", "creationTimestamp": "yesterday"}
    written(tmp_path, yaml.safe_dump(other), "other.yaml")
    (note,) = (note for note in load_case(tmp_path).notes if note.first)
    assert "yesterday" in note.reason
