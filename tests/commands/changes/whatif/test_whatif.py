"""``gxsim whatif``: metrics before and after a change, which moves no unaffected pod."""

import io
import sys
from pathlib import Path

import pytest

from gxsim.analysis.base.state.initial_state import build_initial_state
from gxsim.analysis.capacity.copies.quality import fragmentation_percent, gpu_fragmentation_percent, measure_quality
from gxsim.analysis.fit.placement.place import Placed, place
from gxsim.analysis.fixes.edits.keep_placement import roll_out_change
from gxsim.analysis.questions.comparison.placement_diff import compare_placements
from gxsim.commands.changes.whatif.result import WhatIf
from gxsim.commands.changes.whatif.whatif import whatif
from gxsim.errors import ScenarioError
from gxsim.kube.scheduler.skews import measure_skews
from gxsim.kube.state import PENDING
from gxsim.loader.apply.manifests import build_cluster
from gxsim.loader.case import Case
from gxsim.loader.files.reader import read_documents
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.node import Taint
from gxsim.model.k8s.pod import TopologySpreadConstraint
from gxsim.model.spec.model import Model
from gxsim.model.spec.placement import PlacedPods, Placement
from gxsim.model.spec.scenario import Scenario
from tests.support.model_builders import HOSTNAME, ZONE, deployment, node, running, selecting, template

MANIFESTS = """
{apiVersion: v1, kind: Node, metadata: {name: a}, status: {allocatable: {cpu: "4", memory: 8Gi, pods: "20"}}}
---
{apiVersion: v1, kind: Node, metadata: {name: b}, status: {allocatable: {cpu: "4", memory: 8Gi, pods: "20"}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: main, image: x, resources: {requests: {cpu: "1", memory: 1Gi}}}]}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: rancher.io/local-path
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  serviceName: db
  replicas: 1
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec: {containers: [{name: main, image: x, resources: {requests: {cpu: 500m}}}]}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
"""


@pytest.fixture
def file(tmp_path: Path) -> Path:
    path = tmp_path / "cluster.yaml"
    path.write_text(MANIFESTS)
    return path


def lies(placed: Placed) -> dict[str, str]:
    return dict(zip(placed.pods().columns["pod"], placed.pods().columns["node"], strict=True))


def column(answer: WhatIf, figure: str) -> list[float]:
    return next([row[name] for name in answer.names] for row in answer.figures.rows() if row["figure"] == figure)


def test_without_a_change_nothing_moves(file: Path) -> None:
    before = place([file])
    after = roll_out_change(before, build_cluster(read_documents([file]))).placed
    assert lies(after) == lies(before)
    assert len(compare_placements(before, after).moves) == 0


def test_more_replicas_come_beside_those_that_are_there(file: Path) -> None:
    answer = whatif([file], scale=["deploy/web=4"])
    assert list(answer.steps.rows()) == [
        {"change": "scale deploy/web=4", "moved": 0, "new": 2, "gone": 0, "newly_pending": 0}
    ]
    assert column(answer, "Pods") == [3, 5]


@pytest.mark.slow
def test_fewer_replicas_all_leave_the_node_that_had_most(file: Path) -> None:
    """Neighbours are counted once for all pods to delete (getPodsToDelete in pkg/controller/replicaset)."""
    nodes = []
    for steps in (["deploy/web=5"], ["deploy/web=5", "deploy/web=2"]):
        after = whatif([file], scale=steps).after
        nodes.append(sorted(node for pod, node in lies(after).items() if "web" in pod))
    assert nodes == [["a", "a", "b", "b", "b"], ["a", "a"]]


@pytest.mark.slow
def test_changes_are_made_one_after_the_other(file: Path) -> None:
    answer = whatif([file], scale=["deploy/web=7"], add_node=["like=a"], remove_node=["b"])
    assert column(answer, "Nodes") == [2, 3, 3, 2]
    assert column(answer, "Pods Pending")[1] == 0
    assert "b" not in lies(answer.after).values()


@pytest.mark.slow
def test_a_pod_whose_volume_lies_on_the_removed_node_is_pending(file: Path) -> None:
    home = lies(place([file]))["default/db-0"]
    answer = whatif([file], remove_node=[home])
    assert lies(answer.after)["default/db-0"] == ""
    assert answer.difference.newly_pending == 1


def test_a_field_is_set_in_one_of_two_containers_that_share_it(file: Path) -> None:
    own = '{name: main, image: x, resources: {requests: {cpu: "1", memory: 1Gi}}}'
    both = "{name: main, image: x, resources: &same {requests: {cpu: 100m}}}, {name: side, image: x, resources: *same}"
    file.write_text(MANIFESTS.replace(own, both))
    answer = whatif([file], set=["deploy/web:spec.template.spec.containers[main].resources.requests.cpu=1"])
    web = next(workload for workload in answer.after.state.cluster.workloads if workload.name == "web")
    assert [container.requests["cpu"] for container in web.template.containers] == [1000, 100]


def test_a_changed_template_is_rolled_out_and_the_rest_stays(file: Path) -> None:
    path = "spec.template.spec.containers[main].resources.requests.cpu"
    answer = whatif([file], set=[f"deploy/web:{path}=1500m"])
    state = answer.after.state
    web = [p for p in range(len(state.pod_names)) if state.pod_names[p].startswith("web")]
    assert {state.templates[state.pod_template[p]].requests["cpu"] for p in web} == {1500}
    assert lies(answer.after)["default/db-0"] == lies(answer.before)["default/db-0"]


def test_a_file_on_top_replaces_what_has_the_same_name(file: Path, tmp_path: Path) -> None:
    extra = tmp_path / "extra.yaml"
    extra.write_text(
        "{apiVersion: v1, kind: Pod, metadata: {name: job}, spec: {containers: [{name: m, image: x}]}}\n---\n"
        '{apiVersion: v1, kind: Node, metadata: {name: b}, status: {allocatable: {cpu: "1", memory: 8Gi, pods: "20"}}}'
    )
    answer = whatif([file], apply=[extra])
    assert answer.after.state.allocatable[:, 0].tolist() == [4000, 1000]
    assert "default/job" in lies(answer.after)


@pytest.mark.slow
def test_what_is_no_object_is_left_aside(file: Path) -> None:
    file.write_text(f"{MANIFESTS}---\n{{metadata: 100}}\n---\nsome text\n")
    assert len(whatif(file, scale="web=3").after.pods()) == len(whatif(file, scale="web=2").after.pods()) + 1


@pytest.mark.slow
def test_variables_and_strictness_hold_for_applied_files_too(file: Path, tmp_path: Path) -> None:
    pod = "{apiVersion: v1, kind: Pod, metadata: {name: p}, spec: {containers: [{name: main, image: '${IMAGE}'}]}}"
    (tmp_path / "more.yaml").write_text(pod)
    answer = whatif(file, apply=tmp_path / "more.yaml", variables={"IMAGE": "x"})
    assert [pod.template.containers[0].image for pod in answer.after.case.cluster.pods if pod.name == "p"] == ["x"]
    (tmp_path / "more.yaml").write_text(pod.replace("image", "imaje"))
    assert whatif(file, apply=tmp_path / "more.yaml").beginning.notes
    with pytest.raises(ScenarioError, match="imaje"):
        whatif(file, apply=tmp_path / "more.yaml", strict=True)


def test_pods_that_are_there_keep_their_quota(file: Path) -> None:
    quota = file.parent / "quota.yaml"
    quota.write_text(
        "{apiVersion: v1, kind: ResourceQuota, metadata: {name: q, namespace: default}, spec: {hard: {pods: '4'}}}"
    )
    answer = whatif([file, quota], scale=["deploy/web=9"])
    assert "default/db-0" in lies(answer.after)
    assert column(answer, "Pods") == [3, 4]
    assert column(answer, "Pods refused by admission") == [0, 6]


def test_nodes_to_empty_are_told_with_what_keeps_the_others(file: Path) -> None:
    home = lies(place([file]))["default/db-0"]
    rows = {row["node"]: row for row in whatif([file]).emptying.rows()}
    other = "b" if home == "a" else "a"
    assert (rows[home]["can"], rows[home]["on_volumes"]) == (False, 1)
    assert (rows[other]["can"], rows[other]["together"]) == (True, True)


@pytest.mark.parametrize(
    ("argument", "value", "hint"),
    [
        ("scale", "deploy/wob=2", "'deploy/web'"),
        ("scale", "deploy/web", "deploy/web=5"),
        ("set", "deploy/web=5", "WORKLOAD:PATH=VALUE"),
        ("remove_node", "c", "one of a, b"),
        ("add_node", "like=a,3", "like=NAME,count=2"),
    ],
)
def test_an_invalid_change_is_named_with_a_hint(file: Path, argument: str, value: str, hint: str) -> None:
    with pytest.raises(ScenarioError) as error:
        whatif([file], **{argument: [value]})
    assert str(error.value).startswith(f"{argument}={value!r}: ")
    assert hint in str(error.value)


@pytest.mark.parametrize(
    ("name", "remedy"),
    [
        ("remove_nodes", "did you mean 'remove_node'?"),
        ("node_shape", "did you mean 'node_shapes'?"),
        ("nonsense", "expected one of add_node, apply, set, scale, changes, grow, load, remove_node"),
    ],
)
def test_an_unknown_change_is_an_error_that_names_the_nearest_one(file: Path, name: str, remedy: str) -> None:
    with pytest.raises(TypeError, match=rf"unexpected keyword argument '{name}'; {remedy.replace('?', '[?]')}"):
        whatif([file], **{name: ["a"]})


@pytest.mark.slow
def test_one_change_may_be_given_without_a_list(file: Path) -> None:
    answer = whatif(file, "cpu=8,memory=8Gi", set="deploy/web:spec.replicas=3", remove_node="b")
    assert answer.names == ("before", "set deploy/web:spec.replicas=3", "remove node b")
    assert column(answer, "Nodes") == [3, 3, 2]


def test_what_an_api_server_would_refuse_is_refused(file: Path) -> None:
    with pytest.raises(ScenarioError, match=r"Deployment web: spec\.replicas"):
        whatif([file], set=["deploy/web:spec.replicas=-1"])


@pytest.mark.slow
def test_the_documented_cluster_without_its_planned_node(tmp_path: Path) -> None:
    answer = whatif(["gx/node-loss"], remove_node=["srv1117946"])
    assert answer.difference.newly_pending == 0  # two DaemonSet pods end with it, nothing else lies there
    assert column(answer, "nodes etcd may lose") == [1, 1]
    assert column(answer, "typical pods that still fit")[1] < column(answer, "typical pods that still fit")[0]


@pytest.mark.slow
def test_quality_counts_what_waits(file: Path) -> None:
    answer = whatif([file], scale=["deploy/web=20"])
    figures = measure_quality(answer.after).metrics
    state = answer.after.state
    assert figures["pending"] == int((state.pod_active & (state.pod_node == PENDING)).sum()) > 0


def test_nodes_in_shorthand_stay_through_every_change(file: Path) -> None:
    answer = whatif([file], ["cpu=8,memory=8Gi"], scale=["deploy/web=3"])
    assert column(answer, "Nodes") == [3, 3]
    assert answer.steps.columns["moved"] == [0]


def test_a_scheduler_configuration_holds_before_and_after(file: Path, tmp_path: Path) -> None:
    (tmp_path / "scheduler").mkdir()
    configuration = tmp_path / "scheduler" / "config.yaml"
    configuration.write_text(
        "{apiVersion: kubescheduler.config.k8s.io/v1, kind: KubeSchedulerConfiguration, profiles: [{pluginConfig: "
        "[{name: NodeResourcesFit, args: {scoringStrategy: {type: MostAllocated}}}]}]}"
    )
    answer = whatif([file], scale=["deploy/web=3"], scheduler=configuration)
    assert answer.before.case.profile.scoring_strategy.type == "MostAllocated"
    assert answer.after.framework.profile == answer.before.case.profile


def test_figures_of_a_placement_are_what_one_can_count_by_hand() -> None:
    rule = {"topology_spread_constraints": (TopologySpreadConstraint(ZONE, 1, "ScheduleAnyway", selecting("web")),)}
    zones = (node("a", zone="x"), node("b", zone="x"), node("c", 2000, zone="y"))
    cluster = Cluster(nodes=zones, workloads=(deployment("web", 3, template("web", 1000, 64, **rule)),))
    spread = (PlacedPods(namespace="default", deployment="web", nodes=("a", "a", "b")),)
    start = Case(scenario=Scenario(name="t", manifests=()), cluster=cluster, model=Model())
    state, framework = build_initial_state(start, Placement(pods=spread))
    found = measure_quality(Placed(case=start, state=state, framework=framework)).metrics
    assert [(skew, rule.max_skew) for _, rule, skew in measure_skews(state)] == [(3, 1)]
    assert (found["spread_violations"], found["replicas_together"], found["guarded"]) == (1, 1, 0)
    assert (found["cpu_percent"], found["fullest_percent"]) == (30.0, 50.0)
    assert (found["headroom"], found["fragmentation_percent"]) == (7, 0.0)
    assert (found["headroom_n1"], found["pending_n1"]) == (3, 0)  # without a: six cores, three of them taken


@pytest.mark.parametrize(("nodes", "headroom_n1"), [(1, 0), (2, 1)])
def test_no_pod_fits_without_the_only_node(nodes: int, headroom_n1: int) -> None:
    sizes = (node("a", 4000), node("b", 2000))[:nodes]
    cluster = Cluster(nodes=sizes, workloads=(deployment("web", 1, template("web", 1000, 64)),))
    start = Case(scenario=Scenario(name="t", manifests=()), cluster=cluster, model=Model())
    state, framework = build_initial_state(start, Placement())
    metrics = measure_quality(Placed(case=start, state=state, framework=framework)).metrics
    assert metrics["headroom"] >= 3
    assert metrics["headroom_n1"] == headroom_n1


def test_free_cpu_that_no_pod_can_use_is_fragmented() -> None:
    cluster = Cluster(
        nodes=(node("a", 1000), node("b", 1500)), workloads=(deployment("web", 2, template("web", 800, 64)),)
    )
    state = running(cluster)
    assert fragmentation_percent(state) == 100.0


def test_free_memory_and_gpus_that_no_pod_can_use_are_fragmented(tmp_path: Path) -> None:
    path = tmp_path / "web.yaml"
    gpus = "requests: {memory: 1Gi}, limits: {nvidia.com/gpu: 2}"
    path.write_text(MANIFESTS.split("---")[2].replace('requests: {cpu: "1", memory: 1Gi}', gpus))
    shapes = ["name=a,cpu=4,memory=2Gi,gpu=3", "name=b,cpu=4,memory=4Gi,gpu=5"]
    figures = measure_quality(place(path, shapes)).metrics
    names = ("fragmentation_percent", "memory_fragmentation_percent", "gpu_fragmentation_percent")
    assert [figures[name] for name in names] == [50.0, 25.0, 25.0]  # with one pod on each, a takes no other


def test_without_gpus_none_is_fragmented(file: Path) -> None:
    assert gpu_fragmentation_percent(place(file).state) == 0.0


def test_manifests_from_standard_input_are_read_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "stdin", io.StringIO(MANIFESTS))
    assert column(whatif(["-"], scale=["deploy/web=3"]), "Pods") == [3, 4]


def test_an_input_without_nodes_is_rejected(tmp_path: Path) -> None:
    (tmp_path / "web.yaml").write_text("{apiVersion: v1, kind: Namespace, metadata: {name: shop}}")
    with pytest.raises(ScenarioError, match="the input has no node"):
        whatif([tmp_path / "web.yaml"])


@pytest.mark.parametrize("when", ["DoNotSchedule", "ScheduleAnyway"])
@pytest.mark.parametrize(
    ("more", "skew"),
    [({}, 1), ({"node_taints_policy": "Honor"}, 0), ({"node_taints_policy": "Honor", "min_domains": 3}, 1)],
)
def test_the_skew_is_that_of_the_domains_that_the_scheduler_counts(when: str, more: dict, skew: int) -> None:
    rule = TopologySpreadConstraint(HOSTNAME, 1, when, selecting("web"), **more)
    nodes = (node("a"), node("b"), node("server", 4000, 8192, 20, "a", Taint("only", "", "NoSchedule")))
    web = deployment("web", 2, template("web", 100, 64, topology_spread_constraints=(rule,)))
    assert [spread.skew for spread in measure_skews(running(Cluster(nodes=nodes, workloads=(web,))))] == [skew]
