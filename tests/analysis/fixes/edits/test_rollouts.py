"""Rollouts of a change: rejected updates, stuck workloads and preempted pods."""

from functools import partial
from pathlib import Path

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.failures.outage.races import Outcome
from gxsim.analysis.questions.comparison.placement_diff import Difference
from gxsim.cli import app
from gxsim.commands.report.render import render
from tests.support import builders
from tests.support.answers import risks

IMAGE = "deploy/api:spec.template.spec.containers[0].image=api:2"
NODES = "".join(
    f"{{apiVersion: v1, kind: Node, metadata: {{name: {name}, labels: {{kubernetes.io/hostname: {name}}}}}, "
    'status: {allocatable: {cpu: "4", memory: 8Gi, pods: "20"}}}\n---\n'
    for name in ("ash", "elm", "oak")
)
HIGH = "{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: high}, value: 1000}\n"
APART = "{podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: kubernetes.io/hostname, "
API = f"""\
apiVersion: apps/v1
kind: Deployment
metadata: {{name: api}}
spec:
  replicas: 3
  strategy: {{rollingUpdate: {{maxSurge: SURGE, maxUnavailable: 1}}}}
  selector: {{matchLabels: {{app: api}}}}
  template:
    metadata: {{labels: {{app: api}}}}
    spec:
      affinity: {APART}labelSelector: {{matchLabels: {{app: api}}}}}}]}}}}
      containers: [{{name: api, image: "api:1", readinessProbe: {{httpGet: {{port: 80}}, initialDelaySeconds: 60}}}}]
---
{{apiVersion: v1, kind: Service, metadata: {{name: api}}, spec: {{selector: {{app: api}}, ports: [{{port: 80}}]}}}}
---
{HIGH}"""
ABOVE_LIMIT = "resources: {requests: {cpu: 2}, limits: {cpu: 1}}"
STORE = """\
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: logs}
spec:
  serviceName: logs
  selector: {matchLabels: {app: logs}}
  template:
    metadata: {labels: {app: logs}}
    spec: {containers: [{name: logs, image: logs}]}
  volumeClaimTemplates:
    - {metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 3Gi}}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: shared}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 20Gi}}}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: disks, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: ebs.csi.aws.com
volumeBindingMode: WaitForFirstConsumer
"""


@pytest.fixture
def file(tmp_path: Path) -> Path:
    path = tmp_path / "cluster.yaml"
    path.write_text(NODES + API.replace("SURGE", "1"))
    return path


def unready(difference: Difference) -> list[tuple[str, int]]:
    return [(row["workload"], row["unready"]) for row in difference.unready_rollouts.rows()]


def permanently_down(difference: Difference) -> list[str]:
    return [row["service"] for row in difference.interrupted_services.rows() if row["for_good"]]


def test_a_rollout_that_waits_for_its_own_old_pods_gets_stuck(file: Path) -> None:
    """One more pod beside three that may not share a node, while none of them may go."""
    file.write_text(file.read_text().replace("maxUnavailable: 1", "maxUnavailable: 0"))
    found = gxsim.whatif(file, set=IMAGE).difference
    assert (unready(found), found.unready_rollouts.columns["stuck"]) == ([("Deployment default/api", 1)], [True])
    assert found.fails
    assert not len(found.interrupted_services)


def test_a_rollout_without_trouble_says_so(file: Path) -> None:
    answer = gxsim.whatif(file, set=IMAGE)
    assert (answer.difference.rolled_out, unready(answer.difference)) == (True, [])
    assert not answer.difference.fails
    state = answer.after.state
    assert {state.templates[index].containers[0].image for index in state.pod_template[state.pod_active]} == {"api:2"}


@pytest.mark.slow
@pytest.mark.parametrize(("surge", "interrupted"), [(3, True), (0, False)])
def test_new_pods_of_higher_priority_preempt_the_old_ones(file: Path, surge: int, interrupted: bool) -> None:
    """As in the post-mortem behind kubernetes#109714: maxUnavailable does not count for preemption."""
    file.write_text(NODES + API.replace("SURGE", str(surge)))
    found = gxsim.whatif(file, set="deploy/api:spec.template.spec.priorityClassName=high").difference
    assert [row["service"] for row in found.interrupted_services.rows()] == ["default/api"] * interrupted
    if interrupted:
        [row] = found.interrupted_services.rows()
        assert (row["for_good"], 60 < row["none_s"] < 180) == (False, True)
        assert list(found.preempted.rows()) == [{"workload": "Deployment default/api", "pods": 3}]


@pytest.mark.slow
@pytest.mark.parametrize(("cpu", "can_return"), [("2", True), ("2500m", False)])
def test_a_victim_returns_if_the_old_pod_stops_first_and_its_node_suits_the_preemptor(tmp_path, cpu, can_return):
    """The new pod of web preempts report while the old one terminates. Only the large node can hold report."""
    strategy = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1}}
    high = {"priorityClassName": "high", "priority": 100}
    web = partial(builders.deployment, "shop/web", 1, strategy=strategy, pod_spec=high)
    objects = [builders.node("small", cpu="2"), builders.node("large", cpu="4"), builders.priority_class("high", 100)]
    objects += builders.running(web(cpu="1500m"), ["small"])
    objects += builders.running(builders.deployment("shop/report", cpu="3"), ["large"])
    cluster = builders.write_list(tmp_path / "cluster.json", builders.snapshot(*objects))
    answer = gxsim.whatif(cluster, apply=builders.write_yaml(tmp_path / "web.yaml", [web(cpu=cpu)]))
    assert answer.difference.preempted.columns["workload"] == ["Deployment shop/report"]
    pending = answer.races.where(lambda race: race["outcome"] == Outcome.PENDING)
    ranges = {race["object"]: (race["min"], race["max"]) for race in pending.rows()}
    assert ranges == ({"shop/report": (0, 1)} if can_return else {})
    assert can_return or unready(answer.difference) == [("Deployment shop/report", 1)]


def test_a_preempted_pod_without_a_controller_is_gone(tmp_path: Path) -> None:
    pod = 'containers: [{name: a, image: a, resources: {requests: {cpu: "3"}}}]}}\n---\n'
    cheap = "{apiVersion: v1, kind: Pod, metadata: {name: cheap}, spec: {" + pod
    urgent = "{apiVersion: v1, kind: Pod, metadata: {name: urgent}, spec: {priorityClassName: high, " + pod
    (tmp_path / "cluster.yaml").write_text(f"{NODES.split('---')[0]}---\n{cheap}{HIGH}")
    (tmp_path / "urgent.yaml").write_text(urgent)
    answer = gxsim.whatif(tmp_path / "cluster.yaml", apply=tmp_path / "urgent.yaml")
    assert [(row["pod"], row["node"]) for row in answer.after.pods().rows()] == [("default/urgent", "ash")]
    assert list(answer.difference.preempted.rows()) == [{"workload": "Pod default/cheap", "pods": 1}]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("old", "new", "name", "why"),
    [
        ("3Gi", "6Gi", "StatefulSet default/logs", "the manifest changes volumeClaimTemplates"),
        ("serviceName: logs", "serviceName: other", "StatefulSet default/logs", "the manifest changes serviceName"),
        ("20Gi", "10Gi", "PersistentVolumeClaim default/shared", "can not be less than status.capacity"),
        ("20Gi", "30Gi", "PersistentVolumeClaim default/shared", "must support resize"),
        ("image: logs", f"image: logs, {ABOVE_LIMIT}", "StatefulSet default/logs", "cpu limit"),
        ("image: logs", "image: other", "", ""),
    ],
)
def test_an_update_that_the_api_server_rejects(tmp_path: Path, old: str, new: str, name: str, why: str) -> None:
    assert old in STORE
    before, after = tmp_path / "old.yaml", tmp_path / "new.yaml"
    before.write_text(NODES + STORE)
    after.write_text(NODES + STORE.replace(old, new))
    result = gxsim.whatif(before, apply=after)
    for difference in (result.difference, gxsim.diff(before, after)):
        rejected = [(row["object"], row["exists"], why in row["why"]) for row in difference.refused_updates.rows()]
        assert (rejected, difference.fails) == ([(name, True, True)] if name else [], bool(name))
    assert why in " ".join(risk.why for risk in risks(result))


def both(file: Path, text: str) -> list[Difference]:
    """What whatif and diff say of *file* becoming *text*."""
    new = file.with_name("new.yaml")
    new.write_text(text)
    return [gxsim.whatif(file, apply=new).difference, gxsim.diff(file, new)]


def test_a_claim_grows_where_its_class_allows_it(file: Path) -> None:
    file.write_text(NODES + STORE + "allowVolumeExpansion: true\n")
    assert not any(found.fails for found in both(file, file.read_text().replace("20Gi", "30Gi")))


@pytest.mark.slow
def test_the_pods_of_an_invalid_update_stay(file: Path) -> None:
    for found in both(file, file.read_text().replace('image: "api:1"', f'image: "api:2", {ABOVE_LIMIT}')):
        assert [(row["object"], row["exists"]) for row in found.refused_updates.rows()] == [
            ("Deployment default/api", True)
        ]
        assert (len(found.moves), found.fails, len(found.interrupted_services)) == (0, True, 0)


@pytest.mark.slow
def test_a_new_object_that_is_rejected_is_reported_once(file: Path) -> None:
    new = file.with_name("new.yaml")
    spec = f"{{containers: [{{name: c, image: c, {ABOVE_LIMIT}}}]}}"
    new.write_text(f"{{apiVersion: v1, kind: Pod, metadata: {{name: one}}, spec: {spec}}}")
    result = gxsim.whatif(file, apply=new)
    answer = render(result)
    [risk] = risks(answer)
    assert ("spec.containers[0]" in risk.why, result.fails_on()) == (True, True)
    assert not [note for note in answer.beginning.notes if "default/one" in note.subject]


def test_a_file_to_apply_does_not_give_its_objects_twice(file: Path) -> None:
    new = file.with_name("new.yaml")
    new.write_text(file.read_text().replace("api:1", "api:2"))
    assert not [note for note in gxsim.whatif(file, apply=new).beginning.notes if note.first]


@pytest.mark.slow
def test_a_selector_that_matches_no_pod_takes_the_service_down(file: Path) -> None:
    for found in both(file, file.read_text().replace("selector: {app: api}, ports", "selector: {app: v2}, ports")):
        assert (permanently_down(found), found.fails) == (["default/api"], True)


@pytest.mark.slow
def test_a_selector_for_the_next_version_has_no_endpoint_until_its_first_pod_is_ready(file: Path) -> None:
    text = file.read_text().replace("selector: {app: api}, ports", "selector: {app: api, v: two}, ports")
    for found in both(file, text.replace("{labels: {app: api}}", "{labels: {app: api, v: two}}")):
        (row,) = found.interrupted_services.rows()
        assert not row["for_good"]
        assert 60 <= row["none_s"] <= 110  # the probe's delay, once an old pod has made room


def test_a_service_whose_workload_is_deleted_is_named(file: Path) -> None:
    new = file.with_name("new.yaml")
    new.write_text(NODES + API.partition("---\n")[2])
    assert permanently_down(gxsim.diff(file, new)) == ["default/api"]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("toleration", "moves"),
    [("", True), ("{key: gpu, operator: Exists}", False), ("{key: gpu, operator: Exists, effect: NoExecute}", False)],
)
def test_a_new_taint_evicts_the_pods_that_do_not_tolerate_it(file: Path, toleration: str, moves: bool) -> None:
    text = file.read_text().replace("replicas: 3", "replicas: 2")
    file.write_text(text.replace("      affinity:", f"      tolerations: [{toleration}]\n      affinity:"))
    found = gxsim.whatif(file, set='node/ash:spec.taints=[{"key": "gpu", "effect": "NoExecute"}]').difference
    assert [(row["old"], row["new"]) for row in found.moves.rows()] == [("ash", "oak")] * moves
    assert not found.fails


@pytest.mark.slow
def test_a_node_that_goes_is_drained_first(file: Path) -> None:
    file.write_text(file.read_text().replace("replicas: 3", "replicas: 1"))
    found = gxsim.whatif(file, remove_node="ash").difference
    (gap,) = found.drain_gaps.rows()
    assert (gap["service"], 60 <= gap["none_s"] <= 110, found.fails) == ("default/api", True, False)
    budget = "spec: {minAvailable: 1, selector: {matchLabels: {app: api}}}"
    budget = f"---\n{{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {{name: api}}, {budget}}}"
    file.write_text(file.read_text() + budget)
    assert gxsim.whatif(file, remove_node="ash").difference.drain_obstacles.columns["blocks"] == [True]


@pytest.mark.slow
def test_a_new_node_ends_the_rollout_that_was_stuck_without_it(file: Path) -> None:
    file.write_text(file.read_text().replace("maxUnavailable: 1", "maxUnavailable: 0"))
    answer = gxsim.whatif(file, set=IMAGE, add_node="like=ash")
    state = answer.after.state
    images = [state.templates[index].containers[0].image for index in state.pod_template[state.pod_active]]
    assert (images, answer.difference.fails) == (["api:2"] * 3, False)


@pytest.mark.slow
@pytest.mark.parametrize(("nodes", "pods", "pending"), [(1, 5, 1), (3, 6, 0)])
def test_a_stateful_set_goes_on_once_its_pending_pod_has_a_node(
    file: Path, nodes: int, pods: int, pending: int
) -> None:
    store = STORE.replace("serviceName: logs", "serviceName: logs\n  replicas: 3")
    file.write_text(NODES + store.replace("image: logs", "image: logs, resources: {requests: {cpu: 3}}"))
    answer = gxsim.whatif(file, scale="logs=6", add_node=f"like=ash,count={nodes}")
    assert (len(answer.after.pods()), answer.after.waiting) == (pods, pending)
    assert unready(answer.difference) == ([("StatefulSet default/logs", 1)] if pending else [])


@pytest.mark.slow
def test_pods_without_room_are_in_the_verdict_on_a_node_that_goes(file: Path) -> None:
    found = gxsim.whatif(file, remove_node="ash").difference
    assert unready(found) == [("Deployment default/api", 1)]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("hard", "refused"),
    [("requests.storage: 10Gi", "PersistentVolumeClaim default/shared"), ("count/statefulsets.apps: 0", "StatefulSet")],
)
def test_a_quota_in_manifests_holds_for_what_follows_it(file: Path, hard: str, refused: str) -> None:
    file.write_text(
        f"{NODES}{{apiVersion: v1, kind: ResourceQuota, metadata: {{name: q}}, spec: {{hard: {{{hard}}}}}}}"
    )
    for found in both(file, f"{file.read_text()}\n---\n{STORE}"):
        assert found.refused_updates.columns["object"][0].startswith(refused)
        assert not found.refused_updates.columns["exists"][0]


@pytest.mark.slow
@pytest.mark.parametrize("field", ["priorityClassName", "runtimeClassName"])
def test_a_class_that_the_input_lacks_is_named(file: Path, field: str) -> None:
    file.write_text(file.read_text().replace("metadata: {name: api}\n", "metadata: {name: api, uid: u}\n"))
    new = file.with_name("new.yaml")
    new.write_text(API.replace("SURGE", "1").replace("      affinity:", f"      {field}: hihg\n      affinity:"))
    result = CliRunner().invoke(app, ["whatif", "-f", str(file), "--apply", str(new)], env={"COLUMNS": "400"})
    assert "hihg" in result.output


@pytest.mark.slow
@pytest.mark.parametrize(
    ("field", "why"),
    [
        ("updateStrategy: {type: OnDelete}", "OnDelete"),
        ("updateStrategy: {rollingUpdate: {partition: 1}}", "partition 1"),
    ],
)
def test_a_rollout_that_does_not_begin_is_no_success(file: Path, field: str, why: str) -> None:
    file.write_text(NODES + STORE.replace("serviceName: logs", f"serviceName: logs\n  {field}"))
    for found in both(file, file.read_text().replace("image: logs", "image: other")):
        assert [(row["workload"], why in row["why"]) for row in found.held_rollouts.rows()] == [
            ("StatefulSet default/logs", True)
        ]


@pytest.mark.slow
def test_the_verdict_counts_what_is_pending_after_all_changes(file: Path) -> None:
    found = gxsim.whatif(file, scale="api=6", add_node="like=ash").difference
    assert unready(found) == [("Deployment default/api", 2)]


def test_a_twin_does_not_reach_the_disks_of_its_original(file: Path) -> None:
    nodes = NODES.replace("hostname: ash}", "hostname: ash, topology.topolvm.io/node: ash, zone: ash}")
    file.write_text(nodes.replace("status:", "spec: {unschedulable: true}, status:", 1))
    twin = next(node for node in gxsim.whatif(file, add_node="like=ash").after.state.nodes if "twin" in node.name)
    assert (twin.labels["topology.topolvm.io/node"], twin.labels["zone"], twin.unschedulable) == (
        twin.name,
        "ash",
        False,
    )


@pytest.mark.slow
def test_a_volume_for_one_node_serves_the_pods_of_one_node(file: Path) -> None:
    volume = "      volumes: [{name: v, persistentVolumeClaim: {claimName: shared}}]\n      affinity:"
    api = API.replace("SURGE", "1").replace("      affinity:", volume)
    file.write_text(f"{NODES}{api}---\n{STORE}")
    placed = gxsim.place(file)
    assert int((placed.state.pod_active & ~placed.state.pod_ready).sum()) == 2
    assert sum("ReadWriteOnce volume is attached to" in note.reason for note in placed.beginning.notes) == 2
    file.write_text(file.read_text().replace("replicas: 3", "replicas: 1"))
    assert next(gxsim.headroom(file, workload="api").fits.rows())["fits"] == 0


@pytest.mark.slow
def test_a_further_node_serves_pending_pods_first(file: Path) -> None:
    def more(replicas: int) -> int:
        file.write_text(NODES + API.replace("SURGE", "1").replace("replicas: 3", f"replicas: {replicas}"))
        return max(gxsim.headroom(file, workload="api").shapes.columns["more"])

    assert (more(3), more(4)) == (1, 0)
