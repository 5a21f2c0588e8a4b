"""A plan for pods with GPUs counts whole devices, and blames them only if they run out."""

import pytest

import gxsim
from gxsim.analysis.fixes.edits.demand_growth import DemandGrowth
from gxsim.commands.capacity.forecast.plan.steps import CauseKind
from gxsim.commands.capacity.forecast.plan.workload_growth import DeviceDemand
from tests.support import builders as b
from tests.support.answers import findings

GPU = "nvidia.com/gpu"
SPREAD = {
    "topologyKey": b.HOSTNAME,
    "maxSkew": 1,
    "whenUnsatisfiable": "DoNotSchedule",
    "labelSelector": {"matchLabels": {"app": "ocr"}},
}


def nodes(gpus, count=2):
    gpu_nodes = [b.node(f"g{number}", cpu="16", labels={"pool": "gpu"}) for number in range(count)]
    for node in gpu_nodes:
        node["status"]["allocatable"][GPU] = str(gpus)
    return [*gpu_nodes, *(b.node(name, labels={"pool": "general"}) for name in "ab")]


def gpu_app(key, replicas, **pod_spec):
    app = b.deployment(key, replicas, cpu="1", pod_spec=pod_spec)
    app["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"] = {GPU: "1"}
    return app


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("gpus", "constraints", "cause"),
    [(2, [SPREAD], (CauseKind.RULE, "PodTopologySpread")), (1, [], (CauseKind.RESOURCE, GPU))],
)
def test_a_rule_is_the_cause_while_a_gpu_is_free(gpus, constraints, cause):
    objects = [*nodes(gpus), gpu_app("ml/ocr", 2, topologySpreadConstraints=constraints)]
    result = gxsim.forecast(objects, growth="0%/month", horizon_days="1mo")
    assert [(step.cause.kind, step.cause.name) for step in result.plan.steps] == [cause]
    assert result.pod_growth.rounded_devices is None


@pytest.mark.parametrize(("factor", "added"), [(1.0, 0), (1.03, 1), (1.2, 1), (1.5, 3), (2.1, 6)])
def test_devices_are_rounded_up_once_for_all_workloads(factor, added):
    apps = [gpu_app(f"ml/model{number}", 1) for number in range(5)]
    growth = DemandGrowth(gxsim.place([*nodes(4), *apps]).state, [""])
    copies = growth.count_copies([factor])
    pods = [*growth.list_whole_pods(copies), *growth.list_partial_pods(copies)]
    assert sum(pod.template.requests[GPU] for pod in pods) == added
    assert growth.count_devices(copies, GPU) == 5 + added


def test_the_answer_names_the_pool_and_the_rounding_behind_a_gpu_node():
    result = gxsim.forecast([*nodes(1), gpu_app("ml/ocr", 2)], growth="3%/month", horizon_days="2mo")
    assert result.pod_growth.rounded_devices == DeviceDemand(month=1, resource=GPU, exact=2.06, whole=3)
    assert f"in pool {result.plan.steps[0].subject} runs out" in findings(result)[0]
