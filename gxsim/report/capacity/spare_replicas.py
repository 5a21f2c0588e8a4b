"""Say how many nodes of a plan only restart a spare replica."""

from gxsim.analysis.capacity.spare_replicas import RedundancySaving
from gxsim.report.text.formatting import counted, plural
from gxsim.report.text.short_names import list_first_names


def describe_redundancy_saving(saving: RedundancySaving) -> str:
    """Name the workloads whose spare replicas cost nodes, and how many nodes that is."""
    optional = f"{saving.planned - saving.nodes} of {counted(saving.planned, 'new node')}"
    if not saving.nodes:
        optional = plural(saving.planned, "the new node", "the new nodes")
    return (
        f"You can skip {optional} if a replica of {list_first_names(saving.workloads, 2)} may stay Pending until "
        "repair; the other replicas keep serving."
    )
