"""Measure a command on a week of usage at five-minute steps, and print its CPU time and peak memory as JSON.

python -m benchmarks.usage PODS [json|csv] [COMMAND]

Each workload has ten pods, a Service and a daily cycle with noise. The default command is ``headroom``.
"""

import json
import resource
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import numpy as np

from tests.support import builders

REPLICAS, PODS_PER_NODE, NAMESPACES = 10, 20, 10
TIMES_S = np.arange(1_773_014_400, 1_773_014_400 + 7 * 86_400, 300)


def _write_cluster(folder: Path, pods: int) -> Path:
    nodes = [f"node-{number}" for number in range(pods // PODS_PER_NODE)]
    objects = builders.snapshot(*(builders.node(name, cpu="16", memory="64Gi") for name in nodes))
    resources = {"requests": {"cpu": "400m", "memory": "512Mi"}, "limits": {"cpu": "1", "memory": "1Gi"}}
    for number in range(pods // REPLICAS):
        key = f"ns-{number % NAMESPACES}/app{number}"
        on = [nodes[(number * REPLICAS + index) % len(nodes)] for index in range(REPLICAS)]
        objects += builders.running(builders.deployment(key, containers=[builders.container(resources=resources)]), on)
        objects.append(builders.live(builders.service(key)))
    return builders.write_list(folder / "cluster.json", objects)


def _histories(pods: int) -> Iterator[tuple[str, str, list[float], list[int]]]:
    """Yield the namespace, name, cores and bytes of each pod."""
    rng, cycle = np.random.default_rng(0), 0.1 + 0.2 * np.sin(np.pi * TIMES_S / 86_400) ** 2
    for number, index in np.ndindex(pods // REPLICAS, REPLICAS):
        cores = (cycle * rng.uniform(0.9, 1.1, len(cycle))).round(6)
        memory = 4096 * rng.integers(90_000, 100_000, len(cycle))
        yield f"ns-{number % NAMESPACES}", f"app{number}-5d9c-{index}", cores.tolist(), memory.tolist()


def _csv_parts(pods: int) -> Iterator[str]:
    yield "time,namespace,pod,cpu_cores,memory_bytes\n"
    for namespace, pod, *usage in _histories(pods):
        rows = zip(TIMES_S.tolist(), *usage, strict=True)
        yield "".join(f"{time_s},{namespace},{pod},{cores},{memory}\n" for time_s, cores, memory in rows)


def _json_parts(pods: int) -> Iterator[str]:
    before = '{"status":"success","data":{"resultType":"matrix","result":['
    for namespace, pod, cores, memory in _histories(pods):
        for name, values in (("cpu", cores), ("memory", memory)):
            labels = json.dumps({"namespace": namespace, "pod": pod, "container": "main", "resource": name})
            points = ",".join(map('[{},"{}"]'.format, TIMES_S.tolist(), values, strict=True))
            yield f'{before}{{"metric":{labels},"values":[{points}]}}'
            before = ","
    yield "]}}"


def measure(pods: int, form: str = "json", command: str = "headroom") -> dict[str, object]:
    """Run *command* in a process of its own."""
    with tempfile.TemporaryDirectory() as folder:
        cluster, usage = _write_cluster(Path(folder), pods), Path(folder, f"usage.{form}")
        with usage.open("w") as file:
            file.writelines(_csv_parts(pods) if form == "csv" else _json_parts(pods))
        words = [sys.executable, "-m", "gxsim", command, "-q", "-f", str(cluster), "-f", str(usage)]
        answer = subprocess.run(words, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    peak_mib = used.ru_maxrss >> (20 if sys.platform == "darwin" else 10)
    return {"pods": pods, "cpu_s": round(used.ru_utime + used.ru_stime, 1), "peak_mib": peak_mib, "answer": answer}


if __name__ == "__main__":
    sys.stdout.write(json.dumps(measure(int(sys.argv[1]), *sys.argv[2:])) + "\n")
