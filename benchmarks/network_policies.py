"""Time loading a snapshot and computing which pods may connect to which, and print JSON.

python -m benchmarks.network_policies WORKLOADS [PODS [POLICIES]]

Each workload has its own labels, which the policies select. The peer is the slow reference evaluator from the tests.
It runs on a sample of the pairs and must give the same answers.
"""

import gc
import json
import random
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from gxsim.kube.netpol.connections import get_network_policies
from gxsim.kube.netpol.peers import input_pod_peer
from gxsim.loader.case import load_case
from tests.reference.network_policies import allowed

Object = dict[str, Any]

NAMESPACES, PODS_PER_NODE, CLUSTER_POLICIES, PORT, SAMPLE = 50, 100, 20, 8080, 1_000


def _object(version: str, kind: str, name: str, namespace: str = "", labels: Any = None, **fields: Any) -> Object:
    metadata = {
        "name": name,
        "uid": f"{kind}-{name}",
        "creationTimestamp": "2026-01-01T00:00:00Z",
        "labels": labels or {},
    }
    return {
        "apiVersion": version,
        "kind": kind,
        "metadata": metadata | ({"namespace": namespace} if namespace else {}),
        **fields,
    }


def namespaces_and_nodes(pods: int) -> Iterator[Object]:
    """Yield the Namespaces, and enough Nodes for *pods* pods."""
    for number in range(NAMESPACES):
        yield _object("v1", "Namespace", f"ns-{number}", labels={"team": f"team-{number % 10}"})
    for number in range(-(-pods // PODS_PER_NODE)):
        status = {"allocatable": {"cpu": "64", "memory": "256Gi", "pods": "110"}}
        yield _object(
            "v1", "Node", f"node-{number}", spec={"podCIDR": f"10.{number // 256}.{number % 256}.0/24"}, status=status
        )


def _pods(workloads: int, pods: int) -> Iterator[Object]:
    """Yield *pods* running pods, assigned round-robin to *workloads* label sets."""
    for number in range(pods):
        workload, (node, host) = number % workloads, divmod(number, PODS_PER_NODE)
        labels = {"app": f"app-{workload}", "tier": f"tier-{workload % 7}"}
        container = {"name": "app", "image": "app:1", "ports": [{"name": "http", "containerPort": PORT + workload % 3}]}
        spec = {"nodeName": f"node-{node}", "containers": [container]}
        status = {"phase": "Running", "podIP": f"10.{node // 256}.{node % 256}.{host + 2}"}
        yield _object("v1", "Pod", f"pod-{number}", f"ns-{workload % NAMESPACES}", labels, spec=spec, status=status)


def random_policies(workloads: int, policies: int) -> Iterator[Object]:
    """Yield *policies* reproducibly random policies that select the ``app`` and ``tier`` labels of *workloads*."""
    rng = random.Random(0)
    for number in range(policies - CLUSTER_POLICIES):
        spec = _network_policy_spec(number, workloads, rng)
        yield _object("networking.k8s.io/v1", "NetworkPolicy", f"np-{number}", f"ns-{number % NAMESPACES}", spec=spec)
    for number in range(CLUSTER_POLICIES):
        spec = _cluster_policy_spec(number, rng)
        yield _object("policy.networking.k8s.io/v1alpha2", "ClusterNetworkPolicy", f"cnp-{number}", spec=spec)


def _network_policy_spec(number: int, workloads: int, rng: random.Random) -> Object:
    """Build a NetworkPolicy spec. The first in each namespace selects all its pods, and later ones one workload."""
    team = {"namespaceSelector": {"matchLabels": {"team": f"team-{rng.randrange(10)}"}}}
    block = {"ipBlock": {"cidr": "10.0.0.0/16", "except": [f"10.0.{rng.randrange(256)}.0/24"]}}
    if number < NAMESPACES:
        return {
            "podSelector": {},
            "ingress": [{"from": [team]}],
            "egress": [{"to": [block], "ports": [{"port": "http"}]}],
        }
    apps = ({"matchLabels": {"app": f"app-{rng.randrange(workloads)}"}} for _ in range(6))
    rules = [
        {
            "from": [{"namespaceSelector": {}, "podSelector": app}],
            "ports": [{"port": rng.choice(["http", PORT, 9000 + number])}],
        }
        for app in apps
    ]
    subject = {"matchLabels": {"app": f"app-{number % workloads}"}}
    return {
        "podSelector": subject,
        "ingress": rules,
        "egress": [{"to": [team], "ports": [{"port": 8000, "endPort": 9200}]}],
    }


def _cluster_policy_spec(number: int, rng: random.Random) -> Object:
    """Build a ClusterNetworkPolicy spec with a Pass, a Deny and an Accept rule."""

    def pods() -> Object:
        team, tier = {"team": f"team-{rng.randrange(10)}"}, {"tier": f"tier-{rng.randrange(7)}"}
        return {"pods": {"namespaceSelector": {"matchLabels": team}, "podSelector": {"matchLabels": tier}}}

    ingress = [{"action": action, "from": [pods(), pods()]} for action in ("Pass", "Deny", "Accept")]
    return {
        "tier": rng.choice(["Admin", "Baseline"]),
        "priority": number,
        "subject": {"namespaces": {}},
        "ingress": ingress,
    }


def measure(workloads: int, pods: int = 25_000, policies: int = 500) -> dict[str, float]:
    """Return the total and loading CPU seconds, the number of pod pairs, and the reference's pairs per second."""
    objects = [*namespaces_and_nodes(pods), *_pods(workloads, pods), *random_policies(workloads, policies)]
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "cluster.json")
        path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
        began_s = time.process_time()
        cluster = load_case(path).cluster
    loaded_s = time.process_time()
    ends = [input_pod_peer(pod) for pod in cluster.pods]
    matrix = get_network_policies(cluster).matrix(ends, ends, PORT)
    ended_s = time.process_time()
    by_name = {obj["metadata"]["name"]: obj for obj in objects if obj["kind"] == "Pod"}
    others, rng = [obj for obj in objects if obj["kind"] not in ("Pod", "Node")], random.Random(1)
    for source, target in (rng.sample(range(pods), 2) for _ in range(SAMPLE)):
        assert matrix[source, target] == allowed(
            others, by_name[ends[source].pod], by_name[ends[target].pod], PORT, "TCP"
        )
    peer_per_s = SAMPLE / (time.process_time() - ended_s)
    return {"cpu_s": ended_s - began_s, "load_s": loaded_s - began_s, "count": matrix.size, "peer_per_s": peer_per_s}


if __name__ == "__main__":
    gc.set_threshold(100_000, 20, 20)  # as the command line does
    print(json.dumps(measure(*map(int, sys.argv[1:]))))
