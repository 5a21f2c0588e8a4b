"""The lines of a notebook, each timed with what it imports and shows, after those before it; `table.py` asks for them.

python -m benchmarks.notebook FILE LINE

Prints JSON with ``cpu_s``. Nothing that gxsim needs is imported before, and the collector is set as Python sets it.
"""

import json
import sys
import time
from collections.abc import Iterator


def show(value: object) -> None:
    """Make the text and the HTML of *value*, as Jupyter does."""
    repr(value)
    value._repr_html_()


def lines(file: str) -> Iterator[str]:
    """Run the lines on the cluster in *file*, and give the name of each when it is done."""
    import gxsim

    yield "import"
    cluster = gxsim.cluster(file)
    yield "cluster"
    show(cluster)
    yield "show"
    show(cluster.headroom())
    yield "headroom"
    nodes = [node.name for node in cluster.case.cluster.nodes]
    workload = next(one.key for one in cluster.case.cluster.workloads if one.kind == "Deployment")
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


def cpu_s(file: str, line: str) -> float:
    """The CPU time of *line*."""
    began_s = time.process_time()
    for name in lines(file):
        if name == line:
            return time.process_time() - began_s
        began_s = time.process_time()
    raise KeyError(line)


if __name__ == "__main__":
    json.dump({"cpu_s": cpu_s(*sys.argv[1:])}, sys.stdout)
