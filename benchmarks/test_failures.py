"""Benchmark long runs with random failures: a year of the bundled gx cluster, and a month of a large one.

A node fails about every two months, a container twice a day, and a control-plane component once a month. ``extra_info``
reports the number of pods and Events, and the peak resident memory.
"""

import resource
from pathlib import Path
from typing import Any

from gxsim.analysis.base.state.initial_state import build_initial_state
from gxsim.analysis.inputs.case import load
from gxsim.kube.scheduler import Framework
from gxsim.kube.state import ClusterState
from gxsim.loader.objects.objects import assemble_cluster
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.simulation.bootstrap.initial_state import initialize_state
from gxsim.simulation.engine.setup import Setup
from gxsim.simulation.simulator import Simulation
from gxsim.util.rng import Streams

SCENARIO = Path(__file__).parent.parent / "scenarios" / "node-loss.yaml"
HOUR_S, DAY_S = 3600.0, 86_400.0
COMPONENTS = ("kube-apiserver", "kube-controller-manager", "kube-scheduler", "etcd")
TOLERATIONS = [
    {"key": f"node.kubernetes.io/{what}", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 300}
    for what in ("not-ready", "unreachable")
]
LOCAL = {
    "kind": "StorageClass",
    "metadata": {"name": "local-path"},
    "provisioner": "rancher.io/local-path",
    "volumeBindingMode": "WaitForFirstConsumer",
}
CLAIM = {"metadata": {"name": "data"}, "spec": {"storageClassName": "local-path", "accessModes": ["ReadWriteOnce"]}}


def random_faults(nodes: tuple[str, ...]) -> list[Fault]:
    """Return random faults for *nodes*, their kubelets and network, pods, containers and control-plane components."""
    at_nodes = {"selector": FaultSelector(nodes=nodes)}
    return [
        Fault(name="node", kind="NodeChaos", action="node-stop", mtbf_s=60 * DAY_S, mttr_s=2 * HOUR_S, **at_nodes),
        Fault(name="kubelet", kind="NodeChaos", action="kubelet-stop", mtbf_s=90 * DAY_S, mttr_s=600.0, **at_nodes),
        Fault(name="cut", kind="NetworkChaos", action="partition", mtbf_s=60 * DAY_S, mttr_s=900.0, **at_nodes),
        Fault(name="pod", kind="PodChaos", action="pod-kill", mode="one", mtbf_s=DAY_S),
        Fault(name="container", kind="PodChaos", action="container-kill", mode="one", mtbf_s=12 * HOUR_S),
        Fault(name="hang", kind="PodChaos", action="pod-unresponsive", mode="one", mtbf_s=DAY_S, mttr_s=300.0),
        *(
            Fault(
                name=component,
                kind="ComponentChaos",
                action="component-stop",
                parameters={"component": component},
                mtbf_s=30 * DAY_S,
                mttr_s=120.0,
            )
            for component in COMPONENTS
        ),
    ]


def large_cluster(nodes: int) -> Cluster:
    """Build *nodes* nodes of 16 CPUs in three zones, with about ten pods each from three kinds of workload."""
    capacity = {"cpu": "16", "memory": "64Gi", "pods": "110"}
    machines = [
        {
            "kind": "Node",
            "metadata": {
                "name": f"n{i:03}",
                "labels": {"kubernetes.io/hostname": f"n{i:03}", "topology.kubernetes.io/zone": f"z{i % 3}"},
            },
            "status": {"capacity": capacity},
        }
        for i in range(nodes)
    ]
    stateless = [workload("Deployment", f"web{i}", replicas=100) for i in range(nodes * 8 // 100)]
    stateful = [
        workload("StatefulSet", f"db{i}", replicas=10, volumeClaimTemplates=[CLAIM]) for i in range(nodes // 10)
    ]
    return assemble_cluster([*machines, LOCAL, *stateless, *stateful, workload("DaemonSet", "agent")])


def workload(kind: str, name: str, **spec: object) -> dict[str, Any]:
    labels = {"app": name}
    container = {"name": "c", "resources": {"requests": {"cpu": "200m", "memory": "256Mi"}}}
    pod = {"containers": [container], "tolerations": TOLERATIONS}
    template = {"metadata": {"labels": labels}, "spec": pod}
    metadata = {"name": name, "namespace": "app"}
    return {
        "kind": kind,
        "metadata": metadata,
        "spec": {"selector": {"matchLabels": labels}, "template": template, **spec},
    }


def test_a_year_of_the_gx_cluster(benchmark: Any) -> None:
    def prepare() -> tuple[tuple[Simulation], dict]:
        case, streams = load(SCENARIO), Streams(1)
        state, framework = build_initial_state(case, case.placement, streams)
        names = tuple(node.name for node in state.nodes)
        return (simulation(state, framework, streams, names[:3]),), {}

    measure(benchmark, prepare, 365 * DAY_S, rounds=3)


def test_a_month_of_500_nodes_and_5000_pods(benchmark: Any) -> None:
    def prepare() -> tuple[tuple[Simulation], dict]:
        state = ClusterState(large_cluster(500))
        framework = Framework(state)
        initialize_state(state, framework)
        return (simulation(state, framework, Streams(1), ("n000", "n001", "n002")),), {}

    measure(benchmark, prepare, 30 * DAY_S, rounds=1)


def simulation(
    state: ClusterState, framework: Framework, streams: Streams, etcd_members: tuple[str, ...]
) -> Simulation:
    names = tuple(node.name for node in state.nodes)
    return Simulation(
        state,
        framework=framework,
        streams=streams,
        faults=random_faults(names),
        setup=Setup(etcd_members=etcd_members),
    )


def measure(benchmark: Any, prepare: Any, horizon_s: float, *, rounds: int) -> None:
    """Time the simulations that *prepare* builds, up to *horizon_s*. Loading and placement are not timed."""
    last: list[Simulation] = []

    def run(sim: Simulation) -> None:
        last[:] = [sim]
        sim.run(horizon_s)

    benchmark.pedantic(run, setup=prepare, rounds=rounds)
    state = last[0].state
    benchmark.extra_info["pods"] = len(state.pod_names)
    benchmark.extra_info["events"] = len(state.events)
    benchmark.extra_info["peak_mb"] = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss // 1024
