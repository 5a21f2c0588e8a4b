"""Say how many nodes of a plan only keep capacity for a large pod."""

from gxsim.analysis.capacity.large_pods import PreemptionSaving
from gxsim.report.common.answer import Essential
from gxsim.report.text.formatting import counted
from gxsim.report.text.short_names import list_first_names


def describe_preemption_saving(saving: PreemptionSaving) -> Essential:
    """Name the workloads whose pods force a plan, and the nodes that suffice with a higher priority."""
    if not saving.nodes:
        nodes = "add no node"
    elif saving.nodes < saving.planned:
        nodes = f"add {counted(saving.nodes, 'node')} instead of {saving.planned}"
    else:
        nodes = f"add {counted(saving.nodes, 'cheaper node')}"
    names = list_first_names(saving.workloads, 2)
    return Essential(
        f"This plan keeps enough free capacity on a single node for the largest pods, those of {names}. "
        f"If a higher PriorityClass lets them preempt other pods, {nodes}."
    )
