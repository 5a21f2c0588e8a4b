"""Time ``gxsim diff`` for one changed NetworkPolicy among workloads that call each other, and print JSON.

python -m benchmarks.policy_change WORKLOADS

Each workload has ten pods. Its environment names up to three Services in its namespace, so that the calls form a tree.
There is one policy from ``network_policies`` for every five workloads, and each namespace allows its own pods.
"""

import gc
import json
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

import gxsim
from benchmarks.network_policies import NAMESPACES, PORT, Object, namespaces_and_nodes, random_policies

REPLICAS, CALLED, WORKLOADS_PER_POLICY = 10, 3, 5


def _workloads(count: int) -> Iterator[Object]:
    """Yield a Deployment and a Service for each of *count* workloads."""
    for number in range(count):
        name, selector = f"app-{number}", {"app": f"app-{number}"}
        metadata = {"name": name, "namespace": f"ns-{number % NAMESPACES}"}
        first = (number // NAMESPACES * CALLED + 1) * NAMESPACES + number % NAMESPACES
        urls = (f"http://app-{other}:80" for other in range(first, count, NAMESPACES)[:CALLED])
        container = {
            "name": "app",
            "image": "app:1",
            "ports": [{"name": "http", "containerPort": PORT + number % 3}],
            "env": [{"name": f"UPSTREAM_{index}_URL", "value": url} for index, url in enumerate(urls)],
            "resources": {"requests": {"cpu": "100m", "memory": "128Mi"}},
        }
        labels = selector | {"tier": f"tier-{number % 7}"}
        template = {"metadata": {"labels": labels}, "spec": {"containers": [container]}}
        spec = {"replicas": REPLICAS, "selector": {"matchLabels": selector}, "template": template}
        yield {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec}
        service = {"selector": selector, "ports": [{"port": 80, "targetPort": "http"}]}
        yield {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": service}


def write_old_and_new(folder: Path, workloads: int) -> tuple[Path, Path]:
    """Write the cluster before and after the change, which makes one namespace-wide policy deny all ingress."""
    first, *others = random_policies(workloads, workloads // WORKLOADS_PER_POLICY)
    for policy in (first, *others):
        if policy["spec"].get("podSelector") == {}:
            policy["spec"]["ingress"].append({"from": [{"podSelector": {}}]})
    common = [*namespaces_and_nodes(workloads * REPLICAS), *_workloads(workloads), *others]
    closed = first | {"spec": first["spec"] | {"ingress": []}}
    old, new = folder / "old.json", folder / "new.json"
    for path, policy in ((old, first), (new, closed)):
        path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": [*common, policy]}))
    return old, new


def measure(workloads: int) -> dict[str, float]:
    """Return the CPU seconds from reading the files to the findings, and the number of findings."""
    with tempfile.TemporaryDirectory() as folder:
        old, new = write_old_and_new(Path(folder), workloads)
        began_s = time.process_time()
        findings = len(gxsim.diff(old, new).findings)
    return {"cpu_s": time.process_time() - began_s, "findings": findings}


if __name__ == "__main__":
    gc.set_threshold(100_000, 20, 20)  # as the command line does
    print(json.dumps(measure(int(sys.argv[1]))))
