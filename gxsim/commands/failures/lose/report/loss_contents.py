"""The nodes after a failure."""

from gxsim.report.capacity.node_contents import BACK, LOST, Contents, collect_contents
lazy from gxsim.commands.failures.lose.result import LossAnswer


def contents_after(answer: LossAnswer) -> Contents:
    """Collect the nodes at the end of the simulated failure."""
    moved = {row.successor_key for row in answer.pods.records() if row.successor_node not in ("", row.node)}
    lost = (answer.state.nodes[node].name for target in answer.targets for node in target.nodes)
    conditions = dict.fromkeys(lost, LOST if answer.duration_s is None else BACK)
    return collect_contents(answer.final_state.after.state, arrived=moved, conditions=conditions)
