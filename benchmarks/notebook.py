"""Time one step of a notebook session, including its imports and display, after running the steps before it.

python -m benchmarks.notebook FILE STEP
python -m benchmarks.notebook FILE findings QUESTION
python -m benchmarks.notebook FILE control MOVE

``findings`` times a question about a cluster that was just shown, until the first output of its cell. ``control`` times
a move of the explorer until its picture is there, without the worker that confirms the verdict.

Prints JSON with ``cpu_s``. No dependency of gxsim is imported beforehand, and the garbage collector keeps its defaults.
"""

import json
import sys
import time
from collections.abc import Iterator
from contextlib import suppress
from typing import Any
from unittest.mock import patch

QUESTIONS = {
    "lose": lambda cluster: cluster.lose(find_fullest_node(cluster)),
    "drain": lambda cluster: cluster.drain(find_fullest_node(cluster)),
    "survive": lambda cluster: cluster.survive(jobs=1),
    "check": lambda cluster: cluster.check(),
    "headroom": lambda cluster: cluster.headroom(),
    "size": lambda cluster: cluster.size(),
    "whatif": lambda cluster: cluster.whatif(remove_node=find_fullest_node(cluster)),
}
# The view in which each move starts, and its control with a function that returns the new value.
MOVES = {
    "fail": ("pods", "lost", lambda explorer: (find_fullest_node(explorer.cluster),)),
    "extra-nodes": ("pods", "extra_nodes", lambda _: 2),
    "replicas": ("pods", "replicas", lambda explorer: explorer.replicas.value + 5),
    "more-replicas": ("pods", "growth", lambda _: 20),
    "overfill": ("pods", "growth", lambda _: 300),
    "load": ("limits", "load", lambda _: 1.5),
    "more-workloads": ("limits", "workload_growth", lambda _: 20),
    "monthly-growth": ("plan", "monthly_growth", lambda _: 1.0),
    **{view: ("pods", "view", lambda _, view=view: view) for view in ("limits", "latency", "storage", "plan")},
}


class FirstOutput(BaseException):
    """Ends a cell at its first output."""


def find_fullest_node(cluster: Any) -> str:
    state = cluster.place().answer.state
    return state.node_name(int(state.requested[:, 0].argmax()))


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
    cluster.explore()
    yield "explore"


def time_step_s(file: str, step: str) -> float:
    """Return the CPU seconds of the named *step*. Raise KeyError if there is no such step."""
    began_s = time.process_time()
    for name in run_steps(file):
        if name == step:
            return time.process_time() - began_s
        began_s = time.process_time()
    raise KeyError(step)


def time_findings_s(file: str, question: str) -> float:
    """Return the CPU seconds from asking *question* until the notebook gets something to show."""
    import gxsim

    cluster = gxsim.cluster(file)
    show(cluster)
    with patch("IPython.display.display", side_effect=FirstOutput), suppress(FirstOutput):
        began_s = time.process_time()
        QUESTIONS[question](cluster)._ipython_display_()
    return time.process_time() - began_s


def time_move_s(file: str, move: str) -> float:
    """Return the CPU seconds from a *move* of a control until the explorer shows its picture."""
    import gxsim

    view, control, choose_value = MOVES[move]
    explorer = gxsim.cluster(file).explore(view)
    value = choose_value(explorer)
    repr(explorer)  # waits for the first verdict
    with patch("gxsim.notebook.explorer_worker.ExplorerWorker.start"):
        began_s = time.process_time()
        getattr(explorer, control).value = value
        elapsed_s = time.process_time() - began_s
    assert not explorer._error, explorer._error  # ``error`` would wait for the worker
    return elapsed_s


if __name__ == "__main__":
    file, *words = sys.argv[1:]
    measure_s = {"findings": time_findings_s, "control": time_move_s}.get(words[0], time_step_s)
    json.dump({"cpu_s": measure_s(file, words[-1])}, sys.stdout)
