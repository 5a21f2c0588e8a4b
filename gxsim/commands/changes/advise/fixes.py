"""The table ``fixes`` of ``advise``: a row for each change that adds headroom or cuts cost."""

from collections.abc import Iterator, Sequence

from gxsim.analysis.base.fix_table import Fix, Label, Measure, MeasuredFinding
from gxsim.analysis.fixes.advice.fix_sentences import describe_downtime
from gxsim.analysis.fixes.remediation.fixes import NOT_SIMULATED
from gxsim.commands.changes.advise.trials import GAINS, HEADROOM, PRICE, GainRow, Recommendation
from gxsim.loader.nodes.prices import format_money
from gxsim.util.sentences import Option, Sentence, gxsim_command
from gxsim.util.units import counted

TOO_FEW_NODES, NOT_READY = "too few nodes", "not ready"  # subjects of fixes, besides the goals and the names of objects


def list_gain_fixes(gains: Sequence[Recommendation]) -> Iterator[Fix]:
    """Yield a fix for each of the ranked *gains* in headroom, and for the best saving, which excludes the others."""
    for gain in gains:
        if gain.row.goal == HEADROOM or (gain.row.goal == PRICE and gain.row.rank == 1):
            yield build_fix(gain)


def advise_on_too_few_nodes(*, misses_reserve: bool) -> Fix:
    """Return the action for a cluster that lacks the nodes for a reserve of the Suite, or else for a node failure."""
    command = gxsim_command("size") if misses_reserve else gxsim_command("size", Option("--survive", "node"))
    return Fix(Label.TO_DO, Sentence("Find the nodes to add with ", command, "."), (TOO_FEW_NODES,))


def describe_change(gain: GainRow) -> str:
    """Word the change of the row *gain* as an imperative clause."""
    return f"for {gain.workload}, {gain.change}" if gain.workload else gain.change


def describe_benefit(gain: GainRow) -> str:
    """Say what the change of the row *gain* achieves: less downtime, more headroom, or a monthly saving."""
    if gain.goal == PRICE:
        saving = gain.saved_per_month
        return "the saving is unknown" if saving is None else f"saves {format_money(saving, gain.currency)} a month"
    if gain.goal == HEADROOM:
        more = (gain.room_with_change or 0) - (gain.room or 0)
        with_node_down = (gain.room_n1_with_change or 0) - (gain.room_n1 or 0)
        return f"room for {counted(more, 'more pod')}, or {with_node_down} with a node down"
    return describe_downtime(gain.none_s or 0.0, gain.none_with_change_s or 0.0, "brief errors")


def list_conditions(gain: GainRow) -> list[str]:
    """Return a sentence on each caveat of the change *gain*, and on any extra monthly cost."""
    clauses = list(gain.caveat.items)
    if gain.goal != PRICE and gain.saved_per_month:
        clauses.append(f"it costs {format_money(-gain.saved_per_month, gain.currency)} a month")
    return [as_sentence(clause) for clause in clauses]


def build_fix(gain: Recommendation) -> Fix:
    """Return the fix for a *gain* in headroom or cost."""
    row, is_tried = gain.row, bool(gain.changes)
    remark = describe_benefit(row) if is_tried else f"{NOT_SIMULATED} as one list of options"
    action = f"{describe_change(row)} ({remark})"
    if is_tried and row.goal == PRICE:  # a condition says why a saving is unknown
        action = describe_change(row) + (f", which {remark}" if row.saved_per_month else "")
    name = row.workload or row.object
    # Its own row is the finding, which the change ends.
    where = ("goal", row.goal), ("object", row.object), ("change", row.change)
    return Fix(
        Label.FIX if is_tried else Label.TO_DO,
        " ".join([as_sentence(action), *list_conditions(row)]),
        (row.goal,),
        changes=gain.changes,
        is_saving=True,
        findings=(MeasuredFinding(Measure(GAINS.name, "", where), 1.0, 0.0),) if is_tried else (),
        assumes=tuple(f"for {name}, {clause}" if name else clause for clause in row.caveat.items),
    )


def as_sentence(clause: str) -> str:
    return f"{clause[:1].upper()}{clause[1:]}."
