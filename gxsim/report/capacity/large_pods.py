"""Say how many nodes of a plan only keep capacity for a large pod."""

from gxsim.analysis.capacity.large_pods import PreemptionSaving
from gxsim.report.capacity.names import join_names
from gxsim.report.capacity.problems import MAX_NAMES_LENGTH

EVEN_GAPS = "Such a pod needs a large gap on one node, but the scheduler fills all nodes evenly."


def describe_large_pods(saving: PreemptionSaving, nodes: float) -> str:
    """Say, for a headline, that a plan buys so many *nodes* for the workloads of *saving*."""
    return f"Making room for the large pods of {join_names(saving.workloads, MAX_NAMES_LENGTH)} takes {_count(nodes)}."


def title_large_pods(saving: PreemptionSaving, nodes: float) -> str:
    """Title the block that says the same."""
    return f"{join_names(saving.workloads, MAX_NAMES_LENGTH)}: room for large pods takes {_count(nodes)}"


def _count(nodes: float) -> str:
    return f"{round(nodes, 1):g} of the new nodes"
