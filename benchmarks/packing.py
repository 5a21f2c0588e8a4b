"""Compare optimised bin packing with the simulated scheduler's greedy placement, and print a Markdown table.

python -m benchmarks.packing [TEXT]

With TEXT, only the inputs whose name contains it are measured. Times exclude loading.
"""

import json
import random
import sys
import tempfile
import time
from collections.abc import Callable
from itertools import product
from pathlib import Path
from typing import Any

import numpy as np

import gxsim
from benchmarks.realistic import CPUS, MEMORIES, SHAPE, Object, manifests_without_nodes
from gxsim.analysis.capacity.sizing.repacking import unbind_movable_pods
from gxsim.analysis.fit.packing.groups import build_packing_problem
from gxsim.analysis.fit.packing.kinds import MixChecker
from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.fit.sampling import FailureTolerance
from gxsim.kube.state import ClusterState
from gxsim.loader.case import Case
from gxsim.util.gc_tuning import collector_paused

HEADINGS = ("input", "nodes", "greedy: Pending", "CPU s", "packing: Pending", "CPU s")
HEADINGS += ("greedy: nodes (gap)", "packing: nodes (gap)", "bound", "`size`, CPU s")


def plain_pods() -> list[Object]:
    """Build 10,800 unconstrained pods, equally many of 20 sizes, as shuffled Deployments of 54 replicas."""
    sizes = [*product(dict.fromkeys(CPUS), MEMORIES)] * 10
    random.Random(1).shuffle(sizes)
    deployments = []
    for number, (cpu, memory) in enumerate(sizes):
        labels = {"app": (name := f"app-{number}")}
        container = {"name": "main", "image": "app", "resources": {"requests": {"cpu": cpu, "memory": memory}}}
        template = {"metadata": {"labels": labels}, "spec": {"containers": [container]}}
        spec = {"replicas": 54, "selector": {"matchLabels": labels}, "template": template}
        deployments.append({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec})
    return deployments


INPUTS: dict[str, tuple[Callable[[], list[Object]], str, int]] = {  # objects, node shape, number of nodes
    "700 realistic pods": (lambda: manifests_without_nodes(100), SHAPE, 66),
    "7 000 realistic pods": (lambda: manifests_without_nodes(1_000), SHAPE, 570),
    "10 800 plain pods of 20 sizes": (plain_pods, "cpu=2500m,memory=4400Mi", 1_000),
}


def timed(work: Callable[..., Any], *arguments: object) -> tuple[Any, str]:
    """Call *work* with *arguments*, and return its result and its CPU seconds as text."""
    began_s = time.process_time()
    with collector_paused():
        return work(*arguments), f"{time.process_time() - began_s:.1f}"


def pack(case: Case) -> ClusterState | bool:
    """Pack the pods of *case* onto its identical nodes. Return the resulting state, or a bool if none is found."""
    waiting = build_packing_problem(unbind_movable_pods(case), case.profile)
    return MixChecker(waiting, [0], FailureTolerance()).find_packing(waiting, np.zeros(len(waiting.free), np.int64))


def measure_row(file: Path, shape: str, nodes: int) -> list[object]:
    """Place the pods in *file* on *nodes* nodes in both ways, then find the fewest nodes of *shape* for each way."""
    cases = [gxsim.load(file, f"{shape},count={nodes}") for _ in range(2)]  # two loads, so that they share no cache
    placed, placed_s = timed(place_case, cases[0])
    packing, packing_s = timed(pack, cases[1])
    answer, size_s = timed(gxsim.size, gxsim.load(file), shape)
    fewest = {row["plan"]: row["nodes"] for row in answer.mixes.rows()}
    greedy, best = fewest["scheduler"], fewest.get("packing", fewest["scheduler"])
    pending = len(packing.pending_pods()) if isinstance(packing, ClusterState) else "none found"
    gaps = (f"{count} ({100 * (1 - answer.bound / count):.1f} %)" for count in (greedy, best))
    return [nodes, placed.waiting, placed_s, pending, packing_s, *gaps, round(answer.bound), size_s]


def main(only: str = "") -> None:
    """Measure the inputs whose name contains *only*, and print each row as soon as it is done."""
    print(f"| {' | '.join(HEADINGS)} |\n|---|{'--:|' * (len(HEADINGS) - 1)}", flush=True)
    with tempfile.TemporaryDirectory() as folder:
        for name, (objects, shape, nodes) in INPUTS.items():
            if only in name:
                (file := Path(folder, "apps.json")).write_text(json.dumps(objects()))
                print(f"| {' | '.join(map(str, [name, *measure_row(file, shape, nodes)]))} |", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
