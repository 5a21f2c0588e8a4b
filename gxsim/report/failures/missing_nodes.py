"""Say that a snapshot has no Nodes, which leaves all downtimes unknown, and how to get them."""

from gxsim.analysis.fixes.advice.needs import are_nodes_forbidden, build_node_need
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Block
from gxsim.report.common.gaps import with_input_blocks


def describe_missing_nodes(beginning: InputSummary | None) -> str:
    """Return the sentence that opens a headline."""
    if are_nodes_forbidden(beginning):
        return "You may not list Nodes, so downtimes are unknown."
    return "The snapshot has no Nodes, so downtimes are unknown."


def with_missing_nodes(answer: Answer) -> Answer:
    """Add a block on how to get the Nodes."""
    why = "Without the Nodes, gxsim cannot tell where pods are rescheduled, or how soon."
    block = Block(title="All workloads: downtimes are unknown", why=why, fixes=[build_node_need(answer.beginning)])
    return with_input_blocks(answer, [block])
