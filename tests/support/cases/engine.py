"""Drive the simulation engine directly, and compare resumed runs with uninterrupted ones."""

from typing import Any

import numpy as np

from gxsim.analysis.questions.scenario.simulate import simulate
from gxsim.kube.controllers.common.sync_offsets import SyncOffsets
from gxsim.kube.scheduler import Framework
from gxsim.kube.state import ClusterState
from gxsim.kube.state.timeline import QUANTITIES, Timeline
from gxsim.loader.case import Case
from gxsim.loader.objects.objects import assemble_cluster
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.simulation.bootstrap.initial_state import initialize_state
from gxsim.simulation.engine.setup import Setup
from gxsim.simulation.simulator import Simulation
from gxsim.traffic.loop.run import EventLoopEngine
from gxsim.traffic.topology.phases import divide_into_slots
from gxsim.traffic.topology.routes import plan_traffic
from gxsim.traffic.vectorized.arrivals import RequestSource
from gxsim.util.rng import Streams
from tests.support import builders

NODES = ("n0", "n1", "n2", "n3")
TOLERATIONS = [
    {"key": f"node.kubernetes.io/{what}", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 300}
    for what in ("not-ready", "unreachable")
]


def pod_spec(cpu: str = "500m") -> dict:
    requests = {"cpu": cpu, "memory": "256Mi"}
    return {"containers": [{"name": "c", "resources": {"requests": requests}}], "tolerations": TOLERATIONS}


def workload(kind: str, name: str, **spec: object) -> dict:
    pod = spec.pop("pod", pod_spec())
    return builders.workload(kind, f"app/{name}", labels={"app": name}, pod_spec=pod, **spec)


def small_cluster(*objects: dict, labels: dict[str, dict[str, str]] | None = None) -> Cluster:
    """Four nodes of 4 CPU; web (3 replicas), db (2, with local volumes), agent, their Services."""
    nodes = [
        {
            "kind": "Node",
            "metadata": {"name": n, "labels": {"kubernetes.io/hostname": n, **(labels or {}).get(n, {})}},
            "status": {"capacity": {"cpu": "4", "memory": "16Gi", "pods": "20"}},
        }
        for n in NODES
    ]
    claim = {"metadata": {"name": "data"}, "spec": {"storageClassName": "local-path", "accessModes": ["ReadWriteOnce"]}}
    return assemble_cluster(
        [
            *nodes,
            {
                "kind": "StorageClass",
                "metadata": {"name": "local-path"},
                "provisioner": "rancher.io/local-path",
                "volumeBindingMode": "WaitForFirstConsumer",
            },
            workload("Deployment", "web", replicas=3),
            workload("StatefulSet", "db", replicas=2, volumeClaimTemplates=[claim]),
            workload("DaemonSet", "agent", pod=pod_spec("50m")),
            {"kind": "Service", "metadata": {"name": "web", "namespace": "app"}, "spec": {"selector": {"app": "web"}}},
            *objects,
        ]
    )


PHASES = SyncOffsets(
    monitor_s=2.0,
    pod_gc_s=7.0,
    flush_s=11.0,
    quota_s=100.0,
    leases_s=np.array([-1.0, -2.0, -3.0, -4.0]),
    status_s=np.zeros(4),
    reconcile_s=np.zeros(4),
)


def simulate_faults(
    *faults: Fault, until_s: float = 3600.0, given: Cluster | None = None, **options: object
) -> tuple[ClusterState, Timeline]:
    state = ClusterState(given or small_cluster())
    framework = Framework(state)
    initialize_state(state, framework)
    sim = Simulation(
        state, framework=framework, streams=Streams(1), phases=PHASES, faults=faults, setup=Setup(**options)
    )
    return state, sim.run(until_s)


def pods(state: ClusterState, app: str) -> list[int]:
    """Rows of the existing pods of one workload."""
    return [
        p
        for p in range(len(state.pod_names))
        if state.pod_exists[p] and state.templates[state.pod_template[p]].labels["app"] == app
    ]


def player(case: Case, until_s: float):
    timeline = simulate(case).timeline
    plan = plan_traffic(case.model, timeline)
    edges_s = divide_into_slots(plan, until_s).edges_s

    def play(engine: type, cuts_s: tuple[float, ...] = (), **options: Any):
        sources = [
            RequestSource(plan, timeline, number, 0.0, Streams(1)) for number in range(len(case.model.populations))
        ]
        moving = engine(plan, sources, Streams(1), edges_s, keep_writes=True, **options)
        with moving if engine is EventLoopEngine else np.errstate():
            for end_s in (*cuts_s, until_s):
                moving.advance(end_s)
            tally = moving.finish()
        found = {name: getattr(tally, name) for name in ("sent", "attempts", "outcomes", "latency_s", "answers")}
        for name in ("steps", "replicas", "busy_s", "unserved", "unlisted"):
            found |= {f"{name} {number}": sums for number, sums in enumerate(getattr(tally, name))}
        found |= {f"moved {number}": moved_s[:, :-1] for number, moved_s in enumerate(tally.moved_s)}
        return found | {name: np.sort(np.concatenate(times_s)) for name, times_s in moving.written_s.items()}

    return play


def history(timeline: Timeline, after_s: float) -> dict[str, list[tuple]]:
    """Everything that changes after *after_s*, by quantity."""
    found: dict[str, list[tuple]] = {}
    for quantity in QUANTITIES:
        changes = timeline.changes(quantity)
        rows = zip(changes.times_s.tolist(), changes.rows.tolist(), changes.values.tolist(), strict=True)
        found[quantity] = sorted((round(time_s, 5), row, value) for time_s, row, value in rows if time_s > after_s)
    for key in timeline.level_keys:
        if key[0] == "disk_used":
            continue  # a run that goes on begins with the amount of that moment, which may come again
        levels = zip(*(column.tolist() for column in timeline.levels(*key)), strict=True)
        found["/".join(key)] = [(round(time_s, 5), value) for time_s, value in levels if time_s > after_s]
    events = [event for event in timeline.events if (event.last_s or event.time_s) > after_s]
    found["strikes"] = [(round(s.time_s, 5), *s[1:]) for s in timeline.fault_events if s.time_s > after_s]
    found["events"] = sorted((round(event.time_s, 5), *event[1:6]) for event in events)
    return {name: changes for name, changes in found.items() if changes}


def compare(
    state: ClusterState, framework: Framework, stop_s: float, until_s: float, seed: int = 1, **options: Any
) -> Timeline:
    """Run *state* as a whole, and from a copy taken at *stop_s*: the same has to happen. Returns the whole run's."""
    whole = Simulation(state, framework=framework, streams=Streams(seed), **options)
    copies: list[ClusterState] = []
    whole.at(stop_s, lambda sim: copies.append(sim.state.copy()))
    expected = whole.run(until_s)
    again = Simulation(copies[0], framework=Framework(copies[0]), streams=Streams(seed), start_s=stop_s, **options)
    assert history(again.run(until_s), stop_s) == history(expected, stop_s)
    left = [run.components.storage.disks.available_bytes(until_s) for run in (whole, again)]
    np.testing.assert_allclose(*left)
    return expected


REGION = "topology.kubernetes.io/region"
N0, N1 = FaultSelector(nodes=("n0",)), FaultSelector(nodes=("n1",))


def world() -> ClusterState:
    """Four nodes in two regions; a Deployment with a Service, one pod on each of the first two nodes."""
    nodes = [
        {
            "kind": "Node",
            "metadata": {"name": f"n{i}", "labels": {"kubernetes.io/hostname": f"n{i}", REGION: "ab"[i // 2]}},
            "status": {"capacity": {"cpu": "4", "memory": "8Gi", "pods": "20"}},
        }
        for i in range(4)
    ]
    labels = {"app": "web"}
    probe = {"httpGet": {"port": 80}, "periodSeconds": 5}
    container = {"name": "c", "resources": {"requests": {"cpu": "100m"}}, "readinessProbe": probe}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [container]}}
    web = {
        "kind": "Deployment",
        "metadata": {"name": "web", "namespace": "app"},
        "spec": {"replicas": 2, "selector": {"matchLabels": labels}, "template": template},
    }
    service = {"kind": "Service", "metadata": {"name": "web", "namespace": "app"}, "spec": {"selector": labels}}
    return ClusterState(assemble_cluster([*nodes, web, service]))


def simulate_degradation(*faults: Fault, until_s: float = 600.0) -> tuple[ClusterState, Timeline]:
    state = world()
    framework = Framework(state)
    initialize_state(state, framework)
    sim = Simulation(state, framework=framework, streams=Streams(1), faults=faults)
    return state, sim.run(until_s)
