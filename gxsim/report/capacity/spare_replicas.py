"""Say how many nodes of a plan only restart a spare replica."""

from gxsim.analysis.capacity.spare_replicas import RedundancySaving
from gxsim.report.common.answer import Essential
from gxsim.report.text.formatting import counted, plural
from gxsim.report.text.short_names import list_first_names


def describe_redundancy_saving(saving: RedundancySaving) -> Essential:
    """Name the workloads whose spare replicas cost nodes, and the nodes that suffice without them."""
    spare = saving.planned - saving.nodes
    if saving.nodes:
        nodes = f"{spare} of the {saving.planned} new nodes"
        relief = f"{counted(saving.nodes, 'node')} {plural(saving.nodes, 'is', 'are')} enough"
    else:
        nodes = plural(spare, "The new node", "The new nodes")
        relief = f"{plural(spare, 'that node is', 'those nodes are')} optional"
    return Essential(
        f"{nodes} {plural(spare, 'is', 'are')} needed only to restart a replica of "
        f"{list_first_names(saving.workloads, 2)}, whose other replicas keep serving. If those will do until the "
        f"failed node is repaired, {relief}."
    )
