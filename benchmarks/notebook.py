"""Time one step of a notebook session, including its imports and display, after running the steps before it.

python -m benchmarks.notebook FILE STEP

Prints JSON with ``cpu_s``. No dependency of gxsim is imported beforehand, and the garbage collector keeps its defaults.
"""

import json
import sys
import time
from collections.abc import Iterator


def show(value: object) -> None:
    """Render *value* as text and as HTML, as Jupyter does."""
    repr(value)
    value._repr_html_()


def run_steps(file: str) -> Iterator[str]:
    """Run the session on the cluster in *file*, yielding the name of each step when it is done."""
    import gxsim

    yield "import"
    cluster = gxsim.cluster(file)
    yield "cluster"
    show(cluster)
    yield "show"
    show(cluster.headroom())
    yield "headroom"
    nodes = [node.name for node in cluster.case.cluster.nodes]
    workload = next(candidate.key for candidate in cluster.case.cluster.workloads if candidate.kind == "Deployment")
    changed = cluster.scale(workload, 12).add_nodes("m6i.xlarge", 2).remove(nodes[3])
    yield "change"
    show(cluster.diff(changed))
    yield "diff"
    show(changed.lose(nodes[5], hours=1).services)
    yield "lose"
    explorer = cluster.explore()
    yield "explore"
    explorer.lost.value = (nodes[5],)
    yield "explore-lose"
    explorer.replicas.value = 12
    yield "explore-scale"
    explorer.growth.value = 20
    assert not explorer.error, explorer.error
    yield "explore-grow"
    explorer.growth.value = 300
    assert not explorer.error, explorer.error
    yield "explore-overfill"


def time_step_s(file: str, step: str) -> float:
    """Return the CPU seconds of the named *step*. Raise KeyError if there is no such step."""
    began_s = time.process_time()
    for name in run_steps(file):
        if name == step:
            return time.process_time() - began_s
        began_s = time.process_time()
    raise KeyError(step)


if __name__ == "__main__":
    json.dump({"cpu_s": time_step_s(*sys.argv[1:])}, sys.stdout)
