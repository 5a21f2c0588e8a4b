"""Dynamic Resource Allocation, from the objects in the input to the nodes of pods."""

from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.capacity.place.report import place_answer
from gxsim.kube.decode.pods import decode_pod_template
from gxsim.kube.devices.allocations import current_allocations
from gxsim.kube.scheduler import Framework
from gxsim.model.base.notes import LEFT_OUT, GapReason
from gxsim.model.k8s.fit_error import Constraint
from tests.support import builders, devices
from tests.support.answers import caveats
from tests.support.devices import DRIVER, claim, claim_template, claiming, device, request, resource_slice, taint_rule
from tests.support.node_pools import autoscaler_status, eks_node

ATTRIBUTES, CAPACITY = f'device.attributes["{DRIVER}"]', f'device.capacity["{DRIVER}"]'
BASE = [builders.node("a"), builders.node("b"), devices.device_class()]
MIXED = [
    device("gpu-0", "16Gi", model="t4", numa=0, version="1.9.0"),
    device("gpu-1", "40Gi", model="a100", numa=1, version="1.10.0-rc.1"),
    device("gpu-2", "80Gi", model="h100", numa=1, version="1.10.0"),
]


def manifests(tmp_path, *objects, replicas=6, spec=None):
    workload = builders.deployment("ml/infer", replicas, cpu="100m", pod_spec=spec or claiming("gpu"))
    return builders.write_yaml(tmp_path / "cluster.yaml", [*BASE, *objects, workload])


def nodes_of(placed):
    return sorted(node for node in placed.pods().columns["node"] if node)


def snapshot(tmp_path, *objects):
    """Write a snapshot in which three pods hold three of the four devices of a and b."""
    running = builders.running(builders.deployment("ml/infer", 3, cpu="100m", pod_spec=claiming("gpu")), "aab")
    pods = [obj for obj in running if obj["kind"] == "Pod"]
    claims = map(devices.allocated_claim, pods, ["gpu-0", "gpu-1", "gpu-1"], strict=True)
    others = [*BASE, resource_slice("a", 2), resource_slice("b", 2), claim_template("ml/gpu"), *objects]
    return builders.write_list(tmp_path / "cluster.json", builders.snapshot(*others, *running, *claims))


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("requests", "match", "expected"),
    [
        ([request()], "", 3),
        ([request(2)], "", 1),
        ([request(None)], "", 1),
        ([request(None, "false")], "", 0),
        ([request(1, f'{ATTRIBUTES}.model.matches("100$")')], "", 2),
        ([request(1, f'{CAPACITY}.memory.compareTo(quantity("40Gi")) >= 0')], "", 2),
        ([request(1, f'{CAPACITY}.memory == quantity("16384Mi")')], "", 1),
        ([request(1, f'{ATTRIBUTES}.version.isLessThan(semver("1.10.0"))')], "", 2),
        ([request(1, f"cel.bind(gpu, {ATTRIBUTES}, gpu.numa == 0)")], "", 1),
        ([request(1, 'has(device.attributes["other.example.com"].model)')], "", 0),
        ([request(2)], f"{DRIVER}/numa", 1),
        ([request(2)], f"{DRIVER}/model", 0),
        ([request(1)], f"{DRIVER}/absent", 0),
        ([request(2), request(1, f"{ATTRIBUTES}.numa == 0", name="first")], "", 1),
    ],
)
def test_requests_get_the_devices_that_they_select(tmp_path, requests, match, expected):
    path = manifests(tmp_path, resource_slice("b", MIXED), claim_template("ml/gpu", *requests, match=match))
    placed = gxsim.place(path)
    assert (nodes_of(placed), placed.summary_in("").gaps) == (["b"] * expected, ())


def test_an_impossible_claim_does_not_try_every_combination(tmp_path):
    template = claim_template("ml/gpu", request(16), request(16, name="more"))
    assert nodes_of(gxsim.place(manifests(tmp_path, resource_slice("a", 31), template))) == []


def test_pods_follow_their_shared_claim(tmp_path):
    slices = resource_slice("a", 1), resource_slice("b", 1)
    assert (
        nodes_of(gxsim.place(manifests(tmp_path, *slices, claim("ml/gpu"), spec=claiming(shared=["gpu"])))) == ["a"] * 6
    )


def test_a_network_device_is_allocated_once(tmp_path):
    path = manifests(tmp_path, resource_slice("fabric", 3, allNodes=True), claim_template("ml/gpu"))
    assert len(nodes_of(gxsim.place(path))) == 3


def test_existing_allocations_are_kept_and_end_with_their_pods(tmp_path):
    state = gxsim.place(snapshot(tmp_path)).state
    in_use = {(pool, name) for _, pool, name in current_allocations(state).in_use}
    assert in_use == {("a", "gpu-0"), ("a", "gpu-1"), ("b", "gpu-1")}
    copy = state.copy()
    pod = copy.create("next", copy.templates[copy.pod_template[0]])
    framework = Framework(copy)
    assert framework.feasible(pod).tolist() == [False, True]
    copy.delete(0)
    assert framework.feasible(pod).tolist() == [True, True]
    assert len(current_allocations(state).in_use) == 3


def test_a_pod_that_waits_for_its_volume_holds_its_device(tmp_path):
    state = gxsim.place(snapshot(tmp_path)).state
    first, second = (state.create(name, state.templates[state.pod_template[0]]) for name in ("first", "second"))
    framework = Framework(state)
    framework.assume(first, 1)
    assert framework.decide(second).fit_error.constraints == {Constraint.DEVICES}


@pytest.mark.slow
def test_a_claim_of_a_pod_outside_the_input_holds_its_device(tmp_path):
    foreign = devices.allocated_claim(builders.pod("other/train", "b"), "gpu-0")
    assert gxsim.headroom(snapshot(tmp_path, foreign), workload="ml/infer").by_requests.now.count == 0


@pytest.mark.slow
def test_headroom_reads_the_claims_of_new_manifests_and_copied_namespaces(tmp_path):
    path = snapshot(tmp_path, builders.node("c"), resource_slice("c", 6))
    workload = builders.deployment("ml/train", 1, pod_spec=claiming("pair"))
    new = builders.write_yaml(tmp_path / "new.yaml", [claim_template("ml/pair", request(2)), workload])
    counts = [
        gxsim.headroom(path, **copy).by_requests.now.count
        for copy in ({"mix": [new]}, {"podspec": new}, {"tenant": "ml"})
    ]
    assert counts == [3, 3, 2]


@pytest.mark.slow
def test_cluster_autoscaler_adds_nodes_with_the_devices_of_their_group(tmp_path):
    nodes = [eks_node("gpu"), autoscaler_status(workers=(1, 1, 3)), resource_slice("gpu", 2), devices.device_class()]
    running = builders.running(builders.deployment("ml/infer", 1, cpu="100m", pod_spec=claiming("gpu")), ["gpu"])
    path = builders.write_list(tmp_path / "cluster.json", builders.snapshot(*nodes, claim_template("ml/gpu"), *running))
    result = gxsim.whatif(path, scale="ml/infer=7")
    assert (len(result.after.state.nodes), result.more_waiting()) == (3, 1)


@pytest.mark.slow
def test_commands_count_devices(tmp_path):
    path = snapshot(tmp_path)
    assert gxsim.headroom(path, workload="ml/infer").by_requests.now.count == 1
    assert gxsim.whatif(path, scale="ml/infer=6").more_waiting() == 2
    assert gxsim.whatif(path, scale="ml/infer=6", add_node="like=a").more_waiting() == 0
    assert gxsim.whatif(path, set="ml/infer:spec.template.spec.containers[0].image=example/infer:2").more_waiting() == 0
    assert gxsim.size(path, survive="node").addition.counts == (1,)


@pytest.mark.parametrize(
    "objects",
    [
        [claim_template("ml/gpu")],
        [resource_slice("a", 8)],
        [resource_slice("a", 8), claim_template("ml/gpu", request(device_class="absent"))],
        [resource_slice("a", 8), claim_template("ml/gpu", {"name": "gpu", "firstAvailable": [{"name": "any"}]})],
        [resource_slice("a", 8), claim_template("ml/gpu", request(1, f"{ATTRIBUTES}.absent == 1"))],
        [resource_slice("a", 8), claim_template("ml/gpu", request(1, f"{ATTRIBUTES}.?numa.orValue(0) == 0"))],
        [resource_slice("a", MIXED), claim_template("ml/gpu", request(None), match=f"{DRIVER}/numa")],
        [resource_slice("a", [{"name": "mig", "consumesCounters": [{"counterSet": "gpu"}]}]), claim_template("ml/gpu")],
    ],
)
def test_other_features_and_missing_objects_are_unknown(tmp_path, objects):
    placed = gxsim.place(manifests(tmp_path, *objects))
    assert placed.verdict is Verdict.UNKNOWN
    assert [gap.reason for gap in placed.summary_in("").gaps] == [GapReason.DEVICE_CLAIMS]


def test_an_invalid_selector_is_reported_with_its_place(tmp_path):
    path = manifests(tmp_path, resource_slice("a", 8), claim_template("ml/gpu", request(1, "device.driver ==")))
    placed = gxsim.place(path)
    [note] = [note for note in placed.beginning.notes if note.category == LEFT_OUT]
    line = int(note.source.rpartition(":")[2])
    assert "device.driver ==" in Path(path).read_text().splitlines()[line - 1]
    assert f"{note.source}: invalid CEL expression" in caveats(place_answer(placed))[0]
    assert nodes_of(placed) == []


def test_an_extended_resource_of_a_device_class_is_a_gap(tmp_path):
    device_class = devices.device_class("extended")
    device_class["spec"]["extendedResourceName"] = "example.com/gpu"
    spec = {"containers": [builders.container() | {"resources": {"limits": {"example.com/gpu": "1"}}}]}
    placed = gxsim.place(manifests(tmp_path, resource_slice("a", 8), device_class, spec=spec))
    assert [gap.reason for gap in placed.summary_in("").gaps] == [GapReason.DEVICE_CLAIMS]


def place_extended(tmp_path, *objects, version="v1.36.0", resource="example.com/gpu"):
    """Place six pods that each request *resource*, on nodes with three devices and one."""
    device_class = devices.device_class()
    device_class["spec"]["extendedResourceName"] = "example.com/gpu"
    container = builders.container() | {"resources": {"requests": {resource: "1"}, "limits": {resource: "1"}}}
    nodes = [builders.node(name, version=version) for name in "ab"]
    others = [
        resource_slice("a", 3),
        resource_slice("b", 1),
        builders.deployment("ml/infer", 6, containers=[container]),
    ]
    return gxsim.place(builders.write_yaml(tmp_path / "cluster.yaml", [*nodes, device_class, *others, *objects]))


@pytest.mark.parametrize("resource", ["example.com/gpu", "deviceclass.resource.kubernetes.io/gpu"])
def test_devices_serve_as_an_extended_resource(tmp_path, resource):
    placed = place_extended(tmp_path, resource=resource)
    assert (nodes_of(placed), placed.gaps) == (["a", "a", "a", "b"], ())


OTHER_CLASS = devices.device_class("other")
OTHER_CLASS["spec"]["extendedResourceName"] = "example.com/gpu"


@pytest.mark.parametrize(
    ("version", "objects"),
    [
        ("v1.35.9", []),
        ("v1.37.0", [OTHER_CLASS]),
        ("v1.37.0", [claim_template("ml/gpu"), builders.deployment("ml/train", 0, pod_spec=claiming("gpu"))]),
    ],
)
def test_an_extended_resource_is_a_gap_if_its_devices_cannot_be_counted(tmp_path, version, objects):
    assert [gap.reason for gap in place_extended(tmp_path, *objects, version=version).gaps] == [GapReason.DEVICE_CLAIMS]


@pytest.mark.parametrize(
    ("effect", "selector", "expected"),
    [
        ("NoSchedule", {"pool": "a"}, "b"),
        ("NoSchedule", {"driver": DRIVER, "device": "gpu-0"}, "a"),
        ("NoSchedule", {}, ""),
        ("NoSchedule", None, "aab"),
        ("NoSchedule", {"driver": "other.example.com"}, "aab"),
        ("None", {}, "aab"),
    ],
)
def test_tainted_devices_are_not_allocated(tmp_path, effect, selector, expected):
    objects = [resource_slice("a", 2), resource_slice("b", 1), claim_template("ml/gpu"), taint_rule(effect, selector)]
    placed = gxsim.place(manifests(tmp_path, *objects))
    assert (nodes_of(placed), placed.gaps) == (list(expected), ())


@pytest.mark.parametrize(("effect", "count"), [("NoExecute", 1), ("NoSchedule", None)])
def test_a_taint_that_evicts_or_meets_a_request_for_all_devices_is_a_gap(tmp_path, effect, count):
    objects = [
        resource_slice("a", 8),
        claim_template("ml/gpu", request(count)),
        taint_rule(effect, {"device": "gpu-0"}),
    ]
    assert [gap.reason for gap in gxsim.place(manifests(tmp_path, *objects)).gaps] == [GapReason.DEVICE_CLAIMS]


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["Pod", "Job"])
def test_a_new_pod_or_job_with_another_feature_is_unknown(tmp_path, kind):
    template = claim_template("ml/any", {"name": "gpu", "firstAvailable": [{"name": "any"}]})
    spec = {"containers": [builders.container()], "restartPolicy": "Never", **claiming("any")}
    added = builders.resource("Pod", "ml/train", "v1", spec=spec)
    if kind == "Job":
        added = builders.resource("Job", "ml/train", "batch/v1", spec={"template": {"spec": spec}})
    result = gxsim.whatif(snapshot(tmp_path), apply=str(builders.write_yaml(tmp_path / "new.yaml", [template, added])))
    assert result.verdict is Verdict.UNKNOWN
    assert GapReason.DEVICE_CLAIMS in [gap.reason for gap in result.beginning.gaps]


@pytest.mark.parametrize("change", ["delete", "bind elsewhere"])
def test_a_pod_that_no_longer_waits_reserves_no_device(tmp_path, change):
    state = gxsim.place(snapshot(tmp_path)).state
    first, second = (state.create(name, state.template_of(0)) for name in ("first", "second"))
    framework = Framework(state)
    framework.assume(first, 1)
    if change == "delete":
        state.delete(first)
    else:
        state.delete(0)
        state.bind(first, 0)
    assert framework.feasible(second).tolist() == [False, True]


def test_a_missing_claim_template_rejects_only_the_pods_that_name_it(tmp_path):
    state = gxsim.place(snapshot(tmp_path)).state
    absent = decode_pod_template("ml", {}, claiming("absent"))
    rejections = [
        Framework(state).diagnose(state.create("new", template)).pod for template in (absent, state.template_of(0))
    ]
    assert (rejections[0].violations[0].constraint, rejections[1]) == (Constraint.DEVICE_OBJECT_MISSING, None)
