"""The real HPA controller settles where gxsim predicts when memory per pod is constant."""

import shutil
import time
from contextlib import closing

import pytest

import gxsim
from gxsim.kube.controllers.hpa.steady_state import find_steady_states
from gxsim.kube.demand.workloads import build_demand
from tests.e2e.api import object_path
from tests.e2e.control_plane import CONTROLLERS, PROGRAMS, SCHEDULER, ControlPlane
from tests.e2e.kubelets import Kubelets
from tests.e2e.load import LoadedCluster
from tests.e2e.metrics import MEMORY, MetricsServer
from tests.support import builders as b
from tests.support.cases.load import cpu_hpa, memory_metric

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not all(map(shutil.which, PROGRAMS)), reason="the control plane is not on PATH"),
]
# Each workload starts with 4 idle pods, which use 50% of their memory request.
TARGETS = {
    "above": {"averageUtilization": 40},
    "above-value": {"averageValue": "40Mi"},
    "tolerated": {"averageUtilization": 47},
    "below": {"averageUtilization": 60},
    "far-below": {"averageUtilization": 90},
}
DEPLOYMENTS = [b.deployment(f"shop/{name}", 4, containers=[b.container(cpu="50m", memory="100Mi")]) for name in TARGETS]
HPAS = [
    b.hpa(f"shop/{name}", 1, 7, metrics=cpu_hpa(7, 60, memory_metric(**target))["spec"]["metrics"])
    for name, target in TARGETS.items()
]
OBJECTS = [b.resource("Namespace", "shop"), b.node("n1", with_capacity=True), *DEPLOYMENTS]


def test_memory_decides_the_replicas(tmp_path):
    usage = "workload,cpu,memory\n" + "".join(f"{name},0,{MEMORY}\n" for name in TARGETS)
    case = gxsim.load(
        [b.write_yaml(tmp_path / "shop.yaml", OBJECTS + HPAS), b.write_text(tmp_path / "usage.csv", usage)]
    )
    states = find_steady_states(case.cluster, build_demand(case.cluster, ()), case.model.control_plane)
    predicted = [states[f"shop/{name}"].replicas for name in TARGETS]
    assert predicted == [7, 7, 4, 4, 2]

    with ControlPlane() as plane:
        plane.start_api()
        for obj in OBJECTS:
            plane.client.create(obj)

        def ready():
            return [plane.client.get(object_path(obj))["status"].get("readyReplicas") for obj in DEPLOYMENTS]

        with closing(Kubelets(plane.client)) as kubelets, closing(MetricsServer(plane, kubelets, {})) as metrics:
            metrics.register()
            for name in (CONTROLLERS, SCHEDULER):
                plane.start(name)
            plane.wait_for(lambda: set(ready()) == {4}, "the pods", period_s=1)
            for hpa in HPAS:
                plane.client.create(hpa)
            plane.wait_for(lambda: ready() == predicted, "the predicted replicas", 120, period_s=1)
            time.sleep(LoadedCluster.quiet_s)
            assert ready() == predicted
            events = plane.client.get("/api/v1/namespaces/shop/events")["items"]
    reason = f"New size: 7; reason: {states['shop/above'].deciding.metric.event_name} above target"
    assert reason in [event["message"] for event in events]
