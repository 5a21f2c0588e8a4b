"""Headroom compared with a reference loop that places copies until one does not fit."""

import dataclasses
import json
from pathlib import Path

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from gxsim.analysis.capacity.copies.free_capacity import SearchOptions, count_capacity, is_plain
from gxsim.analysis.capacity.copies.requested_increment import (
    build_pod_increment,
    build_replica_increment,
    build_tenant_increment,
    median_pod,
)
from gxsim.analysis.capacity.peak import scale_to_peak
from gxsim.analysis.fit.engines.reschedule import simulate_rescheduling
from gxsim.analysis.fit.placement.increments import PodIncrement
from gxsim.analysis.fit.placement.place import place
from gxsim.analysis.fit.placement.resource_measures import (
    REQUESTS,
    RequestRewriter,
    compute_free_resources,
    resource_measures,
)
from gxsim.analysis.fit.sampling import choose_node_sets
from gxsim.commands.capacity.headroom.headroom import compute_headroom, headroom
from gxsim.commands.capacity.headroom.result import Headroom
from gxsim.errors import ScenarioError
from gxsim.kube.scheduler import DEFAULT_PROFILE, Framework
from gxsim.kube.scheduler import place as place_pending
from gxsim.kube.state import PENDING, ClusterState
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.metrics import HostUsage, Usage
from gxsim.model.k8s.node import Taint
from gxsim.model.k8s.pod import PodTemplate, Toleration
from gxsim.model.spec.model import Model
from tests.support.loading import load_cluster
from tests.support.model_builders import LOCAL_PATH, apart, clusters, deployment, node, running, template, templates
from tests.support.paths import ROOT
from tests.support.sampling import examples

BOUND = 300


def placed_one_by_one(state: ClusterState, pod: PodTemplate) -> tuple[int, np.ndarray]:
    """How many pods of a template the scheduler itself places before it refuses one, and where."""
    trial = state.copy()
    framework = Framework(trial, dataclasses.replace(DEFAULT_PROFILE, preemption=False))
    by_node = np.zeros(len(trial.nodes), int)
    for number in range(BOUND):
        row = trial.create(f"more-{number}", pod)
        decision = framework.decide(row)
        if not decision.scheduled:
            return number, by_node
        framework.bind(row, decision.node)
        by_node[decision.node] += 1
    return BOUND, by_node


@pytest.mark.slow
@settings(max_examples=examples(150))
@given(clusters(), templates("more"))
def test_headroom_is_what_repeated_placement_gives(cluster: Cluster, pod: PodTemplate) -> None:
    state = running(cluster)
    fits, by_node = placed_one_by_one(state, pod)
    found = count_capacity(state, PodIncrement(name="more", single=pod), REQUESTS, SearchOptions(max_copies=BOUND))
    assert found.fits == fits
    if is_plain(pod):  # where copies hold each other off, ties may fall otherwise
        assert found.by_node.tolist() == by_node.tolist()


@pytest.mark.slow
@settings(max_examples=examples(60))
@given(clusters(), templates("more"))
def test_headroom_without_a_node_is_the_worst_of_repeated_placements(cluster: Cluster, pod: PodTemplate) -> None:
    state = running(cluster)
    answer = compute_headroom(state, PodIncrement(name="more", single=pod), search=SearchOptions(max_copies=BOUND))
    for size in (1, 2):
        worst = [
            placed_one_by_one(simulate_rescheduling(state, lost).state, pod)[0]
            for lost in choose_node_sets(state, size)
        ]
        rows = [row for row in answer.fits.rows() if (row["counting"], row["situation"]) == ("requests", f"n-{size}")]
        assert [row["fits"] for row in rows] == ([min(worst)] if worst else [])


@pytest.mark.slow
@settings(max_examples=examples(60))
@given(clusters(), templates("more"), st.sampled_from(["limits", "usage", "volumes"]))
def test_other_countings_place_pods_as_if_they_requested_that(cluster: Cluster, pod: PodTemplate, name: str) -> None:
    usage = Usage(namespace="default", workload="app-*", cpu_milli=300, memory_bytes=2**28, source="test")
    host = HostUsage(cpu_milli=200, memory_bytes=2**27, source="test")
    counting = next(c for c in resource_measures(Model(usage=(usage,), host_usage=(host,))) if c.name == name)
    state = running(cluster)
    increment = PodIncrement(name="more", single=pod)
    recount = RequestRewriter(counting)
    twin = recount.state(state)
    if name == "usage":
        place_pending(twin, profile=dataclasses.replace(DEFAULT_PROFILE, preemption=False))
    fits, _ = placed_one_by_one(twin, recount.template(state, pod, "default/more"))
    assert count_capacity(state, increment, counting, SearchOptions(max_copies=BOUND)).fits == min(fits, BOUND)


def test_asking_changes_nothing() -> None:
    state = running(Cluster(nodes=(node("a"), node("b")), workloads=(deployment("web", 2, template("web", 500, 64)),)))
    before = (state.requested.copy(), len(state.pod_names), state.pod_node.tolist())
    assert compute_headroom(state, median_pod(state)).fits
    state.check()
    assert (state.requested == before[0]).all()
    assert (len(state.pod_names), state.pod_node.tolist()) == before[1:]


def test_what_binds_first_is_told_with_its_nodes() -> None:
    state = running(Cluster(nodes=(node("a", pods=2), node("b", cpu=1000))))
    found = count_capacity(state, PodIncrement(name="more", single=template("more", 400, 64)), REQUESTS)
    assert (found.fits, str(found.limited_by)) == (4, "1 Insufficient cpu, 1 Too many pods")
    assert [tuple(map(str, found.violations_on(n))) for n in (0, 1)] == [("Too many pods",), ("Insufficient cpu",)]


def test_a_replica_that_keeps_its_like_away_fits_once_per_free_node() -> None:
    pod = template("web", 100, 64, pod_anti_affinity=apart("web"))
    state = running(Cluster(nodes=tuple(node(n) for n in "abc"), workloads=(deployment("web", 1, pod),)))
    found = count_capacity(state, build_replica_increment(state, "deploy/web"), REQUESTS)
    assert (found.fits, str(found.limited_by)) == (2, "3 node(s) didn't match pod anti-affinity rules")


def test_a_pod_that_tolerates_everything_may_land_on_the_lost_node() -> None:
    """No node refuses it, and yet it does not fit."""
    everything = (Toleration("", "Exists", "", ""),)
    pod = template("web", 100, 64, pod_anti_affinity=apart("web"), tolerations=everything)
    state = running(Cluster(nodes=(node("a"), node("b"))))
    fits = compute_headroom(state, PodIncrement(name="more", single=pod)).fits
    rows = {row["situation"]: row["fits"] for row in fits.rows() if row["counting"] == "requests"}
    assert (rows["now"], rows["n-1"]) == (2, 0)


def test_at_its_peak_a_deployment_has_surge_pods_more() -> None:
    state = running(Cluster(nodes=(node("a", pods=6),), workloads=(deployment("web", 4, template("web", 100, 64)),)))
    top = scale_to_peak(state)
    assert (int(top.state.pod_active.sum()), top.pending) == (5, 0)  # a quarter of four, rounded up


def test_a_quota_stops_what_nodes_would_take() -> None:
    quota = {"metadata": {"name": "small", "namespace": "default"}, "spec": {"hard": {"requests.cpu": "1"}}}
    state = running(Cluster(nodes=(node("a"),), quotas=(quota,)))
    increment = PodIncrement(name="more", single=template("more", 400, 64))
    found = count_capacity(state, increment, REQUESTS)
    assert (found.fits, found.by_node.tolist()) == (2, [2])
    assert found.denial.problem == (
        "exceeded quota: small, requested: requests.cpu=400m, used: requests.cpu=800m, limited: requests.cpu=1"
    )
    assert count_capacity(state, increment, REQUESTS, SearchOptions(quotas=False)).fits == 10
    rows = {(row["counting"], row["situation"]): row["fits"] for row in compute_headroom(state, increment).fits.rows()}
    assert (rows["quota", "now"], rows["quota", "peak"]) == (2, 2)


def test_without_a_quota_none_is_told() -> None:
    state = running(Cluster(nodes=(node("a"),)))
    found = compute_headroom(state, PodIncrement(name="more", single=template("more", 400, 64))).fits
    assert "quota" not in found.columns["counting"]


def test_the_dearest_losses_are_asked_when_there_are_too_many() -> None:
    state = running(Cluster(nodes=tuple(node(f"n{i}", cpu=2**i) for i in range(8))))
    assert choose_node_sets(state, 1, limit=2) == [(7,), (6,)]
    assert choose_node_sets(state, 2, limit=2) == [(7, 6), (7, 5)]


@pytest.mark.slow
def test_the_documented_cluster_has_room_by_requests_and_little_by_limits() -> None:
    placed = place(["gx/node-loss"])
    answer = compute_headroom(placed.state, median_pod(placed.state), placed.case.model)
    rows = {(row["counting"], row["situation"]): row["fits"] for row in answer.fits.rows()}
    others = {row["counting"]: row["other_fits"] for row in answer.fits.rows() if row["situation"] == "n-2"}
    assert rows["requests", "now"] > rows["requests", "n-1"] > others["requests"] > rows["requests", "n-2"] == 0
    assert others["limits"] == 0  # any two nodes less, and limits are promised twice
    assert rows["requests", "peak"] < rows["requests", "now"]


@pytest.mark.slow
def test_devnet_does_not_fit_its_own_quota() -> None:
    placed = place(["gx/node-loss"])
    files = [ROOT / "scenarios/gx/overlays/devnet"]
    devnet = load_cluster(files)
    strict = count_capacity(placed.state, build_tenant_increment(devnet, placed.state), REQUESTS)
    assert strict.fits == 0
    assert strict.denial.problem.startswith("exceeded quota: fabric-devnet, requested: persistentvolumeclaims=1")
    free = count_capacity(
        placed.state, build_tenant_increment(devnet, placed.state, quotas=False), REQUESTS, SearchOptions(quotas=False)
    )
    assert free.fits > 1


def test_a_further_node_gives_its_daemons_their_share() -> None:
    daemon = dataclasses.replace(deployment("agent", 1, template("agent", 1000, 64)), kind="DaemonSet")
    state = running(Cluster(nodes=(node("a", cpu=2000),), workloads=(daemon,)))
    answer = compute_headroom(state, PodIncrement(name="more", single=template("more", 500, 64)))
    smallest, like = answer.shapes.rows()
    assert (smallest["cpu_milli"], smallest["more"]) == (1500, 1)
    assert (like["like"], like["more"]) == ("a", 2)


def test_a_manifest_of_a_pod_or_of_a_workload_says_what_is_asked_for(tmp_path: Path) -> None:
    pod = "containers: [{name: main, image: x, resources: {requests: {cpu: 250m}}}]"
    (tmp_path / "pod.yaml").write_text(f"{{apiVersion: v1, kind: Pod, metadata: {{name: p}}, spec: {{{pod}}}}}")
    (tmp_path / "set.yaml").write_text(
        "{apiVersion: apps/v1, kind: Deployment, metadata: {name: d, namespace: n}, spec: "
        f"{{selector: {{matchLabels: {{a: b}}}}, template: {{metadata: {{labels: {{a: b}}}}, spec: {{{pod}}}}}}}}}"
    )
    assert build_pod_increment(load_cluster([tmp_path / "pod.yaml"])).single.requests == {"cpu": 250}
    assert build_pod_increment(load_cluster([tmp_path / "set.yaml"])).single.namespace == "n"


def test_a_workload_that_is_not_there_is_refused_with_the_nearest_name() -> None:
    state = running(Cluster(nodes=(node("a"),), workloads=(deployment("web", 1, template("web", 100, 64)),)))
    with pytest.raises(ScenarioError) as refused:
        build_replica_increment(state, "deploy/wob")
    assert str(refused.value).startswith("deploy/wob: ")
    assert "deploy/web" in str(refused.value)


def test_a_label_that_no_node_has_is_refused() -> None:
    state = running(Cluster(nodes=(node("a"),), workloads=(deployment("web", 1, template("web", 100, 64)),)))
    with pytest.raises(ScenarioError, match="rack"):
        compute_headroom(state, median_pod(state), label="rack")


def test_every_pod_counts_for_itself_when_counted_anew() -> None:
    state = running(Cluster(nodes=(node("a"),), workloads=(deployment("web", 2, template("web", 100, 64)),)))
    limits = next(c for c in resource_measures(Model()) if c.name == "limits")
    again = RequestRewriter(limits).state(state)
    again.check()
    assert (again.pod_node != PENDING).all()
    assert (compute_free_resources(state, limits) == again.allocatable - again.requested).all()


TENANT = """
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, namespace: shop}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 300G}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers: [{name: main, image: x, resources: {requests: {cpu: 1500m}}}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: shop}
spec:
  serviceName: db
  replicas: 2
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: db}}}
      containers: [{name: main, image: x, resources: {requests: {cpu: 500m}}}]
"""


def test_a_tenant_comes_with_namespaces_claims_and_rules_of_its_own(tmp_path: Path) -> None:
    (tmp_path / "tenant.yaml").write_text(TENANT)
    local = dataclasses.replace(LOCAL_PATH, default=True)
    state = running(Cluster(nodes=(node("a", 4000), node("b", 4000)), storage_classes=(local,)))
    tenant = build_tenant_increment(load_cluster([tmp_path / "tenant.yaml"]), state)
    found = count_capacity(state, tenant, REQUESTS)
    assert found.by_node.tolist() == [3, 3]  # a web and the two of a db that lie apart, twice
    assert found.fits == 2  # a third web would fill one node, and its db needs both
    assert str(found.limited_by) == "1 Insufficient cpu, 1 node(s) didn't match pod anti-affinity rules"
    volumes = next(c for c in resource_measures(Model()) if c.name == "volumes")
    small = dataclasses.replace(state.cluster, nodes=(node("a", 40_000), node("b", 40_000)))
    assert count_capacity(running(small), tenant, volumes).fits == 6  # three volumes of 300 GB on each disk of 1 TB


def test_documented_usage_goes_with_a_tenant_into_its_next_namespace(tmp_path: Path) -> None:
    (tmp_path / "tenant.yaml").write_text(TENANT)
    usages = [
        Usage(namespace="shop", workload=name, cpu_milli=100, memory_bytes=0, source="test") for name in ("web", "db")
    ]
    local = dataclasses.replace(LOCAL_PATH, default=True)
    state = running(Cluster(nodes=(node("a", 1000, pods=99), node("b", 1000, pods=99)), storage_classes=(local,)))
    usage = next(c for c in resource_measures(Model(usage=tuple(usages))) if c.name == "usage")
    assert (
        count_capacity(state, build_tenant_increment(load_cluster([tmp_path / "tenant.yaml"]), state), usage).fits == 6
    )  # 300m of 2 cores each


def test_a_job_of_a_tenant_has_no_more_pods_than_completions(tmp_path: Path) -> None:
    (tmp_path / "tenant.yaml").write_text("""
apiVersion: batch/v1
kind: Job
metadata: {name: once, namespace: shop}
spec:
  parallelism: 3
  completions: 1
  template:
    spec:
      restartPolicy: Never
      containers: [{name: main, image: x, resources: {requests: {cpu: 500m}}}]
""")
    state = running(Cluster(nodes=(node("a", 1000),)))
    assert (
        count_capacity(state, build_tenant_increment(load_cluster([tmp_path / "tenant.yaml"]), state), REQUESTS).fits
        == 2
    )


BESIDE = """
apiVersion: v1
kind: Node
metadata: {name: a}
status: {allocatable: {cpu: "8", memory: 8Gi, pods: "110"}}
---
apiVersion: v1
kind: LimitRange
metadata: {name: sizes, namespace: shop}
spec: {limits: [{type: Container, defaultRequest: {cpu: "1"}}]}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: small, namespace: shop}
spec: {hard: {requests.cpu: "6"}}
---
apiVersion: node.k8s.io/v1
kind: RuntimeClass
metadata: {name: kata}
handler: kata
overhead: {podFixed: {cpu: "1"}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: main, image: x}]}
"""
CONTAINER = "containers: [{name: main, image: x}]"


def fits(answer: Headroom) -> dict[str, int]:
    """How many more fit now, by each counting."""
    return {row["counting"]: row["fits"] for row in answer.fits.rows() if row["situation"] == "now"}


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("manifest", "by_requests"),
    [
        (f"{{apiVersion: v1, kind: Pod, metadata: {{name: more, namespace: shop}}, spec: {{{CONTAINER}}}}}", 5),
        (
            "{apiVersion: v1, kind: Pod, metadata: {name: more, namespace: shop}, "
            f"spec: {{runtimeClassName: kata, {CONTAINER}}}}}",
            2,
        ),
        (
            "{apiVersion: batch/v1, kind: CronJob, metadata: {name: more, namespace: shop}, spec: {schedule: '@daily', "
            f"jobTemplate: {{spec: {{template: {{spec: {{restartPolicy: Never, {CONTAINER}}}}}}}}}}}}}",
            5,
        ),
        (
            "{apiVersion: argoproj.io/v1alpha1, kind: Rollout, metadata: {name: more, namespace: shop}, "
            f"spec: {{template: {{spec: {{{CONTAINER}}}}}}}}}",
            5,
        ),
    ],
    ids=["pod", "runtime-class", "cron-job", "rollout"],
)
def test_the_cluster_admits_the_pod_of_a_manifest(tmp_path: Path, manifest: str, by_requests: int) -> None:
    (tmp_path / "cluster.yaml").write_text(BESIDE)
    (tmp_path / "more.yaml").write_text(manifest)
    assert fits(headroom(tmp_path / "cluster.yaml", podspec=tmp_path / "more.yaml"))["requests"] == by_requests


def test_a_manifest_of_a_workload_gives_the_same_as_its_name(tmp_path: Path) -> None:
    (tmp_path / "cluster.yaml").write_text(BESIDE)
    (tmp_path / "web.yaml").write_text(BESIDE.split("---")[-1])
    by_name = headroom(tmp_path / "cluster.yaml", workload="shop/web")
    assert fits(headroom(tmp_path / "cluster.yaml", podspec=tmp_path / "web.yaml")) == fits(by_name)


@pytest.mark.slow
def test_what_is_wrong_with_further_manifests_is_listed_or_refused(tmp_path: Path) -> None:
    (tmp_path / "cluster.yaml").write_text(BESIDE)
    web = BESIDE.split("---")[-1]
    space = "{apiVersion: v1, kind: Namespace, metadata: {name: new, labels: {team: a}}}"
    kafka = "{apiVersion: example.com/v1, kind: Kafka, metadata: {name: k, namespace: shop}}"
    refused = web.replace("name: web", "name: other").replace("matchLabels: {app: web}", "matchLabels: {app: api}")
    (tmp_path / "more.yaml").write_text(
        "\n---\n".join((space, web.replace("image", "imaje: x, image"), refused, kafka))
    )
    answer = headroom(tmp_path / "cluster.yaml", mix=tmp_path / "more.yaml")
    notes = {(note.category, note.subject) for note in answer.beginning.notes if note.category != "assumed"}
    assert notes == {
        ("without effect", "Deployment shop/web"),
        ("left out", "Deployment shop/other"),
        ("not modelled", "Kafka k"),
    }
    with pytest.raises(ScenarioError, match="imaje"):
        headroom(tmp_path / "cluster.yaml", mix=tmp_path / "more.yaml", strict=True)
    (tmp_path / "more.yaml").write_text(refused)
    with pytest.raises(ScenarioError, match="`selector` does not match"):
        headroom(tmp_path / "cluster.yaml", podspec=tmp_path / "more.yaml")


@pytest.mark.slow
def test_a_claim_that_a_manifest_brings_or_relies_on_is_there_for_its_pods(tmp_path: Path) -> None:
    running_pod = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "api", "namespace": "shop", "uid": "api"},
        "spec": {"nodeName": "a", "containers": [{"name": "main", "image": "x"}]},
        "status": {"phase": "Running"},
    }
    (tmp_path / "cluster.yaml").write_text(f"{BESIDE.split('---')[0]}---\n{json.dumps(running_pod)}")
    volumes = "volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]"
    pod = f"{{apiVersion: v1, kind: Pod, metadata: {{name: more, namespace: shop}}, spec: {{{volumes}, {CONTAINER}}}}}"
    claim = TENANT.split("---")[0]
    for manifest in (pod, f"{claim}\n---\n{pod}"):
        (tmp_path / "more.yaml").write_text(manifest)
        assert fits(headroom(tmp_path / "cluster.yaml", podspec=tmp_path / "more.yaml"))["requests"] == 109
        assert fits(headroom(tmp_path / "cluster.yaml", mix=tmp_path / "more.yaml"))["requests"] == 109


@pytest.mark.slow
def test_an_exported_workload_counts_once_and_its_pods_fit_on_any_node(tmp_path: Path) -> None:
    nodes = [BESIDE.split("---")[0].replace("name: a", f"name: {name}") for name in "ab"]
    spec = {"containers": [{"name": "main", "image": "x", "resources": {"requests": {"cpu": "2"}}}]}
    template = {"metadata": {"labels": {"app": "web"}}, "spec": spec}
    replica_set = {
        "apiVersion": "apps/v1",
        "kind": "ReplicaSet",
        "metadata": {"name": "web", "namespace": "shop", "uid": "web"},
        "spec": {"replicas": 1, "selector": {"matchLabels": {"app": "web"}}, "template": template},
    }
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "web", "uid": "web", "controller": True}
    pod = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "web-1", "namespace": "shop", "uid": "1", "ownerReferences": [owner]},
        "spec": {**spec, "nodeName": "a"},
        "status": {"phase": "Running"},
    }
    export = [json.dumps(obj) for obj in (replica_set, pod)]
    (tmp_path / "cluster.yaml").write_text("\n---\n".join((*nodes, *export)))
    (tmp_path / "shop.yaml").write_text("\n---\n".join(export))
    (tmp_path / "pod.json").write_text(export[1])
    assert fits(headroom(tmp_path / "cluster.yaml", podspec=tmp_path / "pod.json"))["requests"] == 7
    assert fits(headroom(tmp_path / "cluster.yaml", mix=tmp_path / "shop.yaml"))["requests"] == 7


def test_the_node_to_add_has_the_gpus_and_huge_pages_that_a_copy_needs(tmp_path: Path) -> None:
    amounts = "{cpu: 1, memory: 1Gi, nvidia.com/gpu: 2, hugepages-2Mi: 1Gi}"
    pod = f"{{containers: [{{name: main, image: x, resources: {{limits: {amounts}}}}}]}}"
    (tmp_path / "pod.yaml").write_text(f"{{apiVersion: v1, kind: Pod, metadata: {{name: p}}, spec: {pod}}}")
    nodes = tmp_path / "nodes.yaml"
    nodes.write_text("{apiVersion: v1, kind: Node, metadata: {name: a}, status: {allocatable: {cpu: 4, pods: 9}}}")
    answer = headroom(nodes, podspec=tmp_path / "pod.yaml")
    assert fits(answer) == {"requests": 0, "limits": 0, "usage": None, "volumes": 9}
    smallest, like = answer.shapes.rows()
    assert (smallest["extended"], smallest["more"]) == ("hugepages-2Mi=1Gi,nvidia.com/gpu=2", 1)
    assert (like["extended"], like["more"]) == ("", 0)
    bought = f"cpu={smallest['cpu_milli']}m,memory={smallest['memory_bytes']},{smallest['extended']}"
    assert not place([nodes, tmp_path / "pod.yaml"], bought).waiting


def test_a_pending_pod_goes_to_the_node_that_is_emptiest_by_usage() -> None:
    """Scored by requests it would take the last place on b, the only node that the new pod tolerates."""
    usage = Usage(namespace="default", workload="app-*", cpu_milli=300, memory_bytes=2**28, source="test")
    host = HostUsage(cpu_milli=200, memory_bytes=2**27, source="test")
    counting = next(c for c in resource_measures(Model(usage=(usage,), host_usage=(host,))) if c.name == "usage")
    anywhere = (Toleration("only", "Exists", "", ""),)
    nodes = (node("a", 2000, 1536, 3, "a", Taint("only", "", "NoSchedule")), node("b", 2000, 1536, 5))
    workloads = (
        deployment("app-0", 2, template("app-0", 700, 0, tolerations=anywhere)),
        deployment("app-1", 3, template("app-1", 250, 0)),
        deployment("app-2", 2, template("app-2", 700, 0, tolerations=anywhere)),
    )
    state = running(Cluster(nodes=nodes, workloads=workloads))
    assert count_capacity(state, PodIncrement(name="more", single=template("more", 0, 0)), counting).fits == 1
