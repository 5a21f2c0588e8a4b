"""Random draws are keyed by object, so adding other objects does not change them."""

from collections import defaultdict
from typing import Any

import numpy as np
import pytest

from gxsim.kube.scheduler import Framework
from gxsim.kube.state import PENDING, ClusterState, Owner
from gxsim.kube.state.timeline import QUANTITIES
from gxsim.loader.objects.objects import assemble_cluster
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.simulation.bootstrap.initial_state import initialize_state
from gxsim.simulation.simulator import Simulation
from gxsim.util.rng import Streams, object_key


def test_a_keyed_draw_does_not_depend_on_the_place_among_the_keys() -> None:
    streams = Streams(3)
    keys = np.array([object_key("", "Node", name) for name in ("a", "b", "c")], np.uint64)
    drawn = streams.draw("leases", keys)
    assert drawn[::-1].tolist() == streams.draw("leases", keys[::-1].copy()).tolist()
    assert drawn[1] == streams.draw_one("leases", int(keys[1]))


def test_seed_purpose_key_and_count_each_change_a_draw() -> None:
    first = Streams(3).draw_one("leases", 7)
    others = [
        Streams(4).draw_one("leases", 7),
        Streams(3, replication=1).draw_one("leases", 7),
        Streams(3).draw_one("probes", 7),
        Streams(3).draw_one("leases", 8),
        Streams(3).draw_one("leases", 7, count=1),
    ]
    assert len({first, *others}) == 6


def test_keyed_draws_are_uniform() -> None:
    keys = np.array([object_key("", "Pod", "shop", f"web-{i}") for i in range(20_000)], np.uint64)
    for count in range(3):
        drawn = Streams(1).draw("probes", keys, count)
        assert np.abs(np.bincount((drawn * 10).astype(int), minlength=10) - 2000).max() < 200  # 4.7 sigma


def test_generators_of_one_object_differ_by_count() -> None:
    streams = Streams(3)
    drawn = [streams.generator("faults", 7, count).random() for count in (0, 1, 0)]
    assert drawn[0] == drawn[2] != drawn[1]


def test_keys_of_nodes_and_pods_do_not_depend_on_other_objects() -> None:
    template = PodTemplate(namespace="shop")

    def keys(nodes: str, workloads: str) -> dict[str, int]:
        state = ClusterState(Cluster(nodes=tuple(Node(name=name) for name in nodes)))
        found = {node.name: int(key) for node, key in zip(state.nodes, state.node_draw_key, strict=True)}
        for name in workloads:
            kind = "DaemonSet" if name == "D" else "ReplicaSet"
            workload = Workload(kind=kind, namespace="shop", name=name, template=template)
            owner = state.add_owner(Owner.from_workload(workload))
            for i in range(2):
                ordinal = state.node_index["ab"[i]] if kind == "DaemonSet" else -1
                pod = state.create(f"{name}-{i}", template, owner=owner, ordinal=ordinal)
                found[f"{name}-{i}"] = int(state.pod_draw_key[pod])
        return found

    few, many = keys("ab", "WD"), keys("cba", "VDW")
    assert len(set(many.values())) == len(many)
    assert few.items() <= many.items()


def test_an_object_with_a_uid_is_known_by_it_alone() -> None:
    assert object_key("f3a1", "Pod", "shop", "web-1") == object_key("f3a1", "Pod", "shop", "web-2")
    assert object_key("", "Pod", "shop", "web-1") != object_key("", "Pod", "shop", "web-2")


# ---- in a run: no time of an object depends on objects that have nothing to do with it -------------------------------

Object = dict[str, Any]
ZONE = "topology.kubernetes.io/zone"
HOSTNAME = "kubernetes.io/hostname"


def node_object(name: str, zone: str = "a") -> Object:
    labels = {HOSTNAME: name, ZONE: zone}
    return {
        "kind": "Node",
        "metadata": {"name": name, "labels": labels},
        "status": {"capacity": {"cpu": "8", "memory": "16Gi", "pods": "50"}},
    }


def workload_object(kind: str, name: str, **spec: object) -> Object:
    probe = {"httpGet": {"port": 80}, "periodSeconds": 7, "failureThreshold": 2}
    container = {"name": "c", "image": f"{name}:1", "readinessProbe": probe, "livenessProbe": probe}
    template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}}
    return {
        "kind": kind,
        "metadata": {"name": name, "namespace": "shop"},
        "spec": {"selector": {"matchLabels": {"app": name}}, "template": template, **spec},
    }


def pod_objects(workload: Object, nodes: list[str]) -> list[Object]:
    """A pod of *workload* on each of *nodes*, as a snapshot shows it."""
    kind, name = workload["kind"], workload["metadata"]["name"]
    revision = {} if kind == "ReplicaSet" else {"controller-revision-hash": "6c5d8"}
    pods = []
    for i, node in enumerate(nodes):
        owner = {"kind": kind, "name": name, "controller": True, "apiVersion": "apps/v1", "uid": f"uid-{name}"}
        template = workload["spec"]["template"]
        pods.append(
            {
                "kind": "Pod",
                "metadata": {
                    "name": f"{name}-{i}",
                    "namespace": "shop",
                    "uid": f"{name}-{i}-{node}",
                    "labels": {**template["metadata"]["labels"], **revision},
                    "ownerReferences": [owner],
                },
                "spec": {**template["spec"], "nodeName": node},
                "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]},
            }
        )
    return pods


def shop() -> list[Object]:
    """Four nodes with the pods of a StatefulSet, a ReplicaSet and a DaemonSet."""
    names = ["n1", "n2", "n3", "n4"]
    web = workload_object("ReplicaSet", "web", replicas=4)
    db = workload_object("StatefulSet", "db", replicas=3, serviceName="db")
    agent = workload_object("DaemonSet", "agent")
    placed = [*pod_objects(web, names), *pod_objects(db, names[:3]), *pod_objects(agent, names)]
    return [*map(node_object, names), web, db, agent, *placed]


def unrelated() -> list[Object]:
    """A node in another zone that takes no pods, and a pod on it."""
    node = node_object("far", "z")
    node["spec"] = {"taints": [{"key": "only", "value": "batch", "effect": "NoSchedule"}]}
    tools = workload_object("ReplicaSet", "tools", replicas=1)
    return [node, tools, *pod_objects(tools, ["far"])]


def times_by_object(objects: list[Object], faults: list[Fault], seed: int) -> dict[tuple[str, str], list]:
    """(time, value) of every change of every node and pod, by its name and the column; nodes by name."""
    state, streams = ClusterState(assemble_cluster(objects)), Streams(seed)
    framework = Framework(state, ties=streams)
    initialize_state(state, framework)
    timeline = Simulation(state, framework=framework, streams=streams, faults=faults).run(3000.0)
    found: dict[tuple[str, str], list] = defaultdict(list)
    names = {"pod": [state.pod_key(pod) for pod in range(len(state.pod_names))]}
    names["node"] = [node.name for node in state.nodes]
    for quantity in QUANTITIES:
        if quantity in ("pod_owner", "pod_template"):
            continue  # rows
        changes = timeline.changes(quantity)
        for time_s, row, value in zip(changes.times_s, changes.rows, changes.values, strict=True):
            name = names[quantity.split("_")[0]][row]
            shown = names["node"][value] if quantity == "pod_node" and value != PENDING else float(value)
            found[name, quantity].append((round(float(time_s), 6), shown))
    return found


FAULTS = {
    "a node is lost": [Fault(kind="NodeChaos", action="node-stop", selector=FaultSelector(nodes=("n2",)), at_s=100)],
    "two nodes are lost": [
        Fault(kind="NodeChaos", action="node-stop", selector=FaultSelector(nodes=("n3", "n1")), at_s=99, duration_s=900)
    ],
    "nodes fail at random times": [
        Fault(
            kind="NodeChaos",
            action="node-stop",
            selector=FaultSelector(nodes=("n1", "n2", "n3")),
            mtbf_s=1500,
            mttr_s=200,
        )
    ],
    "a random pod hangs": [
        Fault(
            kind="PodChaos",
            action="pod-failure",
            mode="one",
            selector=FaultSelector(label_selectors={"app": "web"}),
            schedule_s=600,
            duration_s=200,
        )
    ],
    "a link loses packets": [
        Fault(kind="NetworkChaos", action="loss", selector=FaultSelector(nodes=("n4",)), parameters={"loss": 85})
    ],
}


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(3))
@pytest.mark.parametrize("name", FAULTS)
def test_neither_order_nor_unrelated_objects_change_the_times_of_an_object(name: str, seed: int) -> None:
    objects = shop()
    expected = times_by_object(objects, FAULTS[name], seed)
    assert any(len(changes) > 1 for changes in expected.values())
    order = np.random.default_rng(seed).permutation(len(objects))
    assert times_by_object([objects[i] for i in order], FAULTS[name], seed) == expected
    more = times_by_object([*unrelated(), *objects], FAULTS[name], seed)
    assert {key: changes for key, changes in more.items() if key in expected} == expected
