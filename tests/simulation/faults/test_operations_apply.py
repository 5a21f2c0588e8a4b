"""The ``apply`` operation: manifests are applied during a run, and the controllers roll them out."""

import json
from pathlib import Path

import numpy as np
import pytest

import gxsim
from gxsim.analysis.inputs.rbac.privilege_diff import NO_PATHS
from gxsim.analysis.questions.scenario.result import Result
from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.admission_context import SYSTEM_PRIORITIES
from gxsim.loader.scenario_apply import IGNORED_RBAC_REASON
from gxsim.model.k8s.pod import PodTemplate
from gxsim.simulation.reasons import Cause
from gxsim.simulation.results.rollouts import STUCK_MESSAGES
from gxsim.traffic.topology.endpoints import service_endpoints
from gxsim.util.kernels.intervals import at
from tests.support import builders
from tests.support.builders import Object
from tests.support.cases.security import granted
from tests.support.cases.web_app import (
    api_object,
    autoscaler,
    claim,
    deployment,
    limit_range,
    live,
    node,
    played,
    pod,
    requesting,
    service,
)
from tests.support.messages import Like

SERVICE = {
    "apiVersion": "v1",
    "kind": "Service",
    "metadata": {"name": "web", "namespace": "shop"},
    "spec": {"selector": {"app": "web"}, "ports": [{"port": 80}]},
}
MANIFESTS = [node("a"), deployment(replicas=2), SERVICE]
SNAPSHOT = [node("a"), live(deployment(replicas=2)), live(SERVICE), pod(0), pod(1)]
BOTH = pytest.mark.parametrize("cluster", [MANIFESTS, SNAPSHOT], ids=["manifests", "snapshot"])
SCALE = {
    "kind": "Operation",
    "action": "scale",
    "at": "30m",
    "selector": {"workloads": ["shop/web"]},
    "parameters": {"replicas": 3},
}
DRAIN = {"kind": "NodeChaos", "action": "node-drain", "at": "30m", "selector": {"nodes": ["a"]}}


def priority_class(name: str, value: int, **fields: object) -> Object:
    return api_object("scheduling.k8s.io/v1", "PriorityClass", value=value, **fields) | {"metadata": {"name": name}}


def bare_pod(**spec: object) -> Object:
    return api_object("v1", "Pod", "bare", spec={"containers": [{"name": "a", "image": "a"}], **spec})


def budget(least: int, app: str = "web") -> Object:
    return builders.pdb("shop/web", {"app": app}, minAvailable=least)


def templates(result: Result) -> list[PodTemplate]:
    """Those of all pods of the run, in the order in which these were created."""
    return [result.state.templates[index] for index in result.state.pod_template]


def cpu_milli(result: Result) -> list[int]:
    return [template.requests.get("cpu", 0) for template in templates(result)]


def with_image(image: str, **spec: object) -> Object:
    return json.loads(json.dumps(deployment(**spec)).replace("web:1", image))


def ready_images(result: Result) -> list[str]:
    state = result.state
    pods = (state.pod_active & state.pod_ready).nonzero()[0]
    return sorted(state.templates[state.pod_template[pod]].containers[0].image for pod in pods)


@BOTH
def test_a_new_image_is_rolled_out_from_the_time_of_the_operation(tmp_path: Path, cluster: list[Object]) -> None:
    result = played(tmp_path, cluster, [with_image("web:2", replicas=3), SERVICE])
    assert ready_images(result) == ["web:2"] * 3
    assert result.state.pod_created_s[2:].min() == 600
    assert result.table("services")["none_s"].tolist() == [0]
    assert not len(result.tables["pods"]), "no pod is lost whose successor answers already"
    assert not [note for note in result.notes if note.first]
    assert "1.json" in result.case.digests


@BOTH
def test_the_same_manifest_replaces_no_pod_and_an_earlier_one_rolls_back(tmp_path: Path, cluster: list[Object]) -> None:
    assert len(played(tmp_path, cluster, [deployment(replicas=2)]).state.pod_names) == 2
    result = played(tmp_path, cluster, [with_image("web:2", replicas=2)], [deployment(replicas=2)])
    assert (ready_images(result), len(result.state.pod_names)) == (["web:1"] * 2, 6)


def test_a_rollout_that_does_not_fit_is_stuck_with_the_old_pods(tmp_path: Path) -> None:
    result = played(tmp_path, MANIFESTS, [requesting("5", replicas=2)])
    assert (result.state.pod_ready[:2].tolist(), int(result.state.pod_active.sum())) == ([True, True], 3)
    assert result.tables["workloads"].columns["stuck_rollout"] == [STUCK_MESSAGES[Cause.UNSCHEDULABLE]]


def test_recreate_takes_the_service_down_on_the_way(tmp_path: Path) -> None:
    result = played(tmp_path, MANIFESTS, [with_image("web:2", replicas=2, strategy={"type": "Recreate"})])
    assert result.table("services")["none_from_s"].tolist() == [pytest.approx(600, abs=2)]


def test_new_workloads_and_pods_come_under_a_new_quota(tmp_path: Path) -> None:
    metadata = {"name": "few", "namespace": "shop"}
    quota = {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": metadata, "spec": {"hard": {"pods": "5"}}}
    bare = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": metadata,
        "spec": {"containers": [{"name": "a", "image": "a"}]},
    }
    result = played(tmp_path, MANIFESTS, [quota, bare, requesting("1", "api", replicas=4)])
    assert ready_images(result) == ["a", *["web:1"] * 4]


@pytest.mark.slow
def test_a_pod_waits_for_a_resource_that_no_node_has(tmp_path: Path) -> None:
    workload = requesting("1", "api")
    workload["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"] = {"nvidia.com/gpu": "1"}
    assert len(ready_images(played(tmp_path, MANIFESTS, [workload]))) == 2
    change = gxsim.whatif(tmp_path / "cluster.json", apply=tmp_path / "1.json")
    assert change.difference.newly_pending == 1


def test_an_autoscaler_keeps_its_replicas(tmp_path: Path) -> None:
    assert ready_images(played(tmp_path, [*MANIFESTS, autoscaler(4)], [with_image("web:2")])) == ["web:2"] * 4


@BOTH
def test_what_is_refused_or_has_no_part_is_said_first(tmp_path: Path, cluster: list[Object]) -> None:
    relabelled = json.loads(json.dumps(with_image("web:2")).replace('"app": "web"', '"app": "shop"'))
    result = played(tmp_path, cluster, [relabelled, api_object("example.com/v1", "Widget")])
    assert ready_images(result) == ["web:1"] * 2
    first = [(note.category, note.subject) for note in result.notes if note.first]
    assert first[:2] == [("left out", "Deployment shop/web"), ("not modelled", "Widget shop/web")]


def test_a_file_that_is_not_there_is_refused(tmp_path: Path) -> None:
    fault = {"kind": "Operation", "action": "apply", "parameters": {"file": "clutser.json"}}
    with pytest.raises(ScenarioError, match=r"scenario.json:1: spec.faults: .*no such file.*cluster.json"):
        played(tmp_path, MANIFESTS, fault=fault)


# ---- LimitRanges, PriorityClasses and quotas ------------------------------------------------------------------------


@BOTH
def test_a_limit_range_refuses_later_pods_and_leaves_those_that_run(tmp_path: Path, cluster: list[Object]) -> None:
    result = played(tmp_path, cluster, [limit_range(min="2")], [requesting("1", "api")])
    assert cpu_milli(result) == [0, 0]
    assert "minimum cpu usage per Container is 2, but request is 1" in result.table("unrecovered")["why"][0]
    assert result.table("unrecovered")["since_s"].tolist() == [1200]


@BOTH
def test_a_limit_range_gives_later_pods_its_defaults_and_rolls_nothing(tmp_path: Path, cluster: list[Object]) -> None:
    result = played(tmp_path, cluster, [limit_range(default="300m"), deployment(replicas=2)], scale=SCALE)
    assert cpu_milli(result) == [0, 0, 300]


def test_a_changed_limit_range_replaces_the_defaults_of_the_start(tmp_path: Path) -> None:
    files = [limit_range(default="300m")], [bare_pod(), deployment(replicas=2)]
    result = played(tmp_path, [*MANIFESTS, limit_range(default="100m")], *files, scale=SCALE)
    assert cpu_milli(result) == [100, 100, 300, 300]


def test_refused_pods_come_once_the_limit_range_allows_them(tmp_path: Path) -> None:
    result = played(tmp_path, [node("a"), requesting("1"), limit_range(max="500m")], [limit_range(max="2")])
    assert [(template.requests["cpu"], template.limits["cpu"]) for template in templates(result)] == [(1000, 2000)]


@BOTH
def test_a_global_default_class_holds_for_later_pods_and_rolls_nothing(tmp_path: Path, cluster: list[Object]) -> None:
    result = played(tmp_path, cluster, [priority_class("all", 7, globalDefault=True), deployment(replicas=2)], up=SCALE)
    assert [template.priority for template in templates(result)] == [0, 0, 7]


@pytest.mark.slow
def test_pods_of_a_class_of_an_earlier_file_preempt(tmp_path: Path) -> None:
    system = [live(priority_class(name, value)) for name, value in SYSTEM_PRIORITIES.items()]
    urgent = requesting("3", "api")
    urgent["spec"]["template"]["spec"]["priorityClassName"] = "high"
    files = [priority_class("high", 100)], [urgent, bare_pod(priorityClassName="high")]
    result = played(tmp_path, [node("a"), requesting("3"), *system], *files)
    assert [template.priority for template in templates(result)] == [0, 100, 100, 0]
    assert result.state.pod_ready.tolist() == [False, True, True, False]


def test_a_new_quota_keeps_its_scopes(tmp_path: Path) -> None:
    quota = api_object("v1", "ResourceQuota", spec={"hard": {"pods": "0"}, "scopes": ["NotBestEffort"]})
    assert cpu_milli(played(tmp_path, MANIFESTS, [quota, requesting("1", "api")], scale=SCALE)) == [0, 0, 0]


# ---- autoscalers ----------------------------------------------------------------------------------------------------


@pytest.mark.slow_variations
@BOTH
@pytest.mark.parametrize(("least", "most", "pods"), [(5, 9, 5), (1, 1, 1), (1, 9, 2)])
def test_replicas_move_into_the_bounds(tmp_path: Path, cluster: list[Object], least: int, most: int, pods: int) -> None:
    assert len(ready_images(played(tmp_path, cluster, [autoscaler(least, most)]))) == pods


def test_an_autoscaler_of_an_earlier_file_keeps_its_replicas(tmp_path: Path) -> None:
    assert ready_images(played(tmp_path, MANIFESTS, [autoscaler(5)], [with_image("web:2")])) == ["web:2"] * 5


# ---- Services and budgets -------------------------------------------------------------------------------------------


@BOTH
def test_a_service_has_the_pods_of_its_selector_from_then_on(tmp_path: Path, cluster: list[Object]) -> None:
    result = played(tmp_path, cluster, [service(selector={"app": "api"})], [requesting("1", "api", replicas=2)])
    row = result.table("services").iloc[0]
    assert (row["answering_at_start"], row["none_from_s"], row["none_to_s"]) == (2, 600, pytest.approx(1202, abs=1))


def test_a_switch_to_pods_that_are_ready_costs_nothing(tmp_path: Path) -> None:
    files = [service(selector={"app": "api"})], [deployment(replicas=0)]
    result = played(tmp_path, [*MANIFESTS, requesting("1", "api", replicas=2)], *files)
    assert result.table("services")["fewest_answering"].tolist() == [2]


def test_requests_go_to_the_pods_that_the_service_has_at_the_time(tmp_path: Path) -> None:
    result = played(tmp_path, [*MANIFESTS, requesting("1", "api", replicas=3)], [service(selector={"app": "api"})])
    endpoints = service_endpoints(result.timeline, result.state.cluster.services[0])
    assert at(endpoints.times_s, endpoints.count, np.array([599, 600])).tolist() == [2, 3]


def test_endpoints_and_budgets_wait_for_the_controller_manager(tmp_path: Path) -> None:
    parameters = {"component": "kube-controller-manager"}
    stop = {"kind": "ComponentChaos", "action": "component-stop", "at": "5m", "parameters": parameters}
    result = played(tmp_path, MANIFESTS, [service(selector={"app": "api"}), budget(0)], stop=stop, drain=DRAIN)
    assert result.table("services")["none_s"].tolist() == [0]


def test_a_new_service_is_down_only_after_it_had_an_endpoint(tmp_path: Path) -> None:
    first = [service("api", selector={"app": "api"}), requesting("1", "api")]
    row = played(tmp_path, MANIFESTS, first, [requesting("1", "api", replicas=0)]).table("services").iloc[1]
    assert (row["service"], row["none_from_s"], row["none_s"]) == ("shop/api", 1200, 2400)


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("before", "after", "ready"), [([], budget(2), 2), ([budget(2)], budget(1), 1), ([budget(2)], budget(2, "api"), 0)]
)
def test_a_drain_asks_the_budget_of_its_time(tmp_path: Path, before: list[Object], after: Object, ready: int) -> None:
    assert len(ready_images(played(tmp_path, [*MANIFESTS, *before], [after], drain=DRAIN))) == ready


# ---- what a run does not follow -------------------------------------------------------------------------------------

DISK = api_object("storage.k8s.io/v1", "StorageClass", provisioner="disk.example.com", allowVolumeExpansion=True)
DISK["metadata"] = {"name": "disk"}
EXTERNAL = service("db", selector=None)


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("before", "changed"),
    [
        ([], node("b")),
        ([], node("a") | {"spec": {"unschedulable": True}}),
        ([], DISK),
        ([DISK, claim("1Gi")], claim("2Gi")),
        ([bare_pod()], bare_pod(containers=[{"name": "a", "image": "b"}])),
        ([], service(selector=None)),
        ([], service(sessionAffinity="ClientIP")),
        ([EXTERNAL], api_object("v1", "Endpoints", "db", subsets=[{"addresses": [{"ip": "192.0.2.1"}]}])),
    ],
    ids=["new node", "cordon", "class", "resize", "pod", "no selector", "affinity", "endpoints"],
)
def test_a_change_that_is_not_followed_is_refused(tmp_path: Path, before: list[Object], changed: Object) -> None:
    with pytest.raises(ScenarioError, match=rf"1.json:1: {changed['kind']} .*gxsim whatif --apply"):
        played(tmp_path, [*MANIFESTS, *before], [changed])


def test_a_config_map_is_refused_only_where_pods_wait_for_it(tmp_path: Path) -> None:
    waiting = pod(2)
    waiting["spec"]["containers"][0]["envFrom"] = [{"configMapRef": {"name": "settings"}}]
    status = {"name": "web", "state": {"waiting": {"reason": "CreateContainerConfigError"}}}
    waiting["status"] = {"phase": "Pending", "containerStatuses": [status]}
    played(tmp_path, [*SNAPSHOT, waiting], [api_object("v1", "ConfigMap", "other")])
    with pytest.raises(ScenarioError, match=r"ConfigMap shop/settings.*waiting for"):
        played(tmp_path, [*SNAPSHOT, waiting], [api_object("v1", "ConfigMap", "settings")])


def test_labels_of_a_namespace_are_refused_only_where_pods_select_by_them(tmp_path: Path) -> None:
    labelled = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop", "labels": {"team": "a"}}}
    term = {"topologyKey": "zone", "labelSelector": {}, "namespaceSelector": {"matchLabels": {"team": "a"}}}
    apart = bare_pod(affinity={"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}})
    played(tmp_path, MANIFESTS, [labelled])
    with pytest.raises(ScenarioError, match=r"Namespace shop.*namespaceSelector"):
        played(tmp_path, [*MANIFESTS, apart], [labelled])


@pytest.mark.slow
@pytest.mark.parametrize("is_snapshot", [False, True], ids=["manifests", "snapshot"])
def test_a_folder_that_is_applied_again_changes_nothing_and_says_nothing(tmp_path: Path, is_snapshot: bool) -> None:
    others = [DISK, claim("1Gi"), budget(1), autoscaler(2), priority_class("high", 1), limit_range(default="1")]
    others.append(api_object("example.com/v1", "Widget", spec={"size": 1}))
    cluster = [*SNAPSHOT, *map(live, others)] if is_snapshot else [*MANIFESTS, *others]
    result = played(tmp_path, cluster, [*MANIFESTS, *others])
    assert result.state.pod_created_s.max() < 600
    assert result.table("services")["fewest_answering"].tolist() == [2]
    assert not [note for note in result.notes if note.first and "1.json" in note.source]


def test_an_update_of_what_an_earlier_file_created_is_refused_like_any_other(tmp_path: Path) -> None:
    other = json.loads(json.dumps(with_image("web:2", replicas=2)).replace('"app": "web"', '"app": "other"'))
    result = played(tmp_path, [node("a")], [deployment(replicas=2)], [other])
    assert ready_images(result) == ["web:1"] * 2
    assert [note.subject for note in result.notes if note.first] == ["Deployment shop/web"]


def test_pods_that_a_rollout_leaves_out_are_no_longer_wanted(tmp_path: Path) -> None:
    result = played(tmp_path, MANIFESTS, [deployment(replicas=5)], [with_image("web:2", replicas=3)])
    assert "not ready yet" not in result.tables["pods"].columns["outcome"]


@pytest.mark.slow
@BOTH
def test_a_rollout_that_a_quota_stops_is_stuck(tmp_path: Path, cluster: list[Object]) -> None:
    full, raised = (api_object("v1", "ResourceQuota", spec={"hard": {"pods": pods}}) for pods in "23")
    update = [with_image("web:2", replicas=2)]
    stuck = played(tmp_path, [*cluster, full], update).tables["workloads"].columns["stuck_rollout"]
    assert stuck == [Like("...exceeded quota: web, requested: pods=1, used: pods=2, limited: pods=2...")]
    assert played(tmp_path, [*cluster, full], update, [raised]).tables["workloads"].columns["stuck_rollout"] == [""]


@pytest.mark.slow_variations
@pytest.mark.parametrize(("asked", "replicas"), [(9, 4), (1, 2), (3, 3), (0, 0)])
def test_the_bounds_of_an_autoscaler_hold_for_the_operation_scale(tmp_path: Path, asked: int, replicas: int) -> None:
    result = played(tmp_path, [*MANIFESTS, autoscaler(2, 4)], scale={**SCALE, "parameters": {"replicas": asked}})
    assert len(ready_images(result)) == replicas
    assert (Like(f"New size: {replicas}; ...") in result.tables["events"].columns["message"]) == (asked != replicas)


def test_an_applied_role_or_binding_is_named_with_the_powers_that_it_adds(tmp_path: Path) -> None:
    role, binding = granted("shop/web", "shop", "list secrets")
    wider, _ = granted("shop/web", "shop", "list secrets", "create pods/exec")
    result = played(tmp_path, MANIFESTS, [role, binding], [wider], [role, binding])
    notes = [(note.subject, Path(note.source).name.partition(":")[0], note.reason) for note in result.case.notes]
    assert [note for note in notes if note[0].startswith("Role")] == [
        ("Role shop/of-web", "1.json", IGNORED_RBAC_REASON),
        ("RoleBinding shop/web-of-web", "1.json", Like(f"ServiceAccount shop/web ...Secrets...{NO_PATHS}")),
        ("Role shop/of-web", "2.json", Like(f"ServiceAccount shop/web ...exec...{NO_PATHS}")),
    ]
