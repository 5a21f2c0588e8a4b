"""The table ``fixes`` of ``advise``: a row for each change that it recommends."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from math import inf
from typing import Any

from gxsim.analysis.advice.fix_sentences import describe_downtime
from gxsim.analysis.base.fix_table import Effort, Fix, Label, Measure, MeasuredFinding
from gxsim.analysis.remediation.changes import format_changes
from gxsim.analysis.remediation.fixes import NOT_SIMULATED
from gxsim.analysis.remediation.gains import GAINS
from gxsim.analysis.remediation.plan import FixCell, RemainingErrors
from gxsim.analysis.remediation.remedy import Remedy
from gxsim.commands.changes.advise.trials import HEADROOM, OUTAGE, PRICE, Recommendation
from gxsim.loader.nodes.prices import format_money
from gxsim.util.sentences import Option, Sentence, gxsim_command
from gxsim.util.units import counted, listed

Row = Mapping[str, Any]
TOO_FEW_NODES, NOT_READY = "too few nodes", "not ready"  # subjects of fixes, besides the goals and the names of objects
CLUSTER_INSTRUCTIONS = {
    Remedy.UNCORDON: "uncordon {name}",
    Remedy.ADD_NODE: "add {nodes} like {name}",
    Remedy.MOVE_VOLUME: "move the volume of {name} to {argument}",
    Remedy.NODE_UP: "repair {name}",
    Remedy.CONTROL_PLANE: "run {label}",
    Remedy.ZONAL_CONTROL_PLANE: "run {label}",
}
WITHOUT_OUTAGE = {  # in place of a downtime of 0
    RemainingErrors.NONE: "none",
    RemainingErrors.UNPROBED_START: "none, if it also gets a readiness probe",
    RemainingErrors.DEAD_ENDPOINTS: "brief errors",
}


def list_gain_fixes(gains: Sequence[Recommendation]) -> Iterator[Fix]:
    """Yield a fix for each of *gains*, which are ranked.

    A standby has none, because the application has to fail over too. Nor has a saving that excludes the best one.
    """
    savings = [gain for gain in gains if gain.row["goal"] == PRICE]
    for gain in gains:
        if not (is_standby(gain.row) or any(gain is other for other in savings[1:])):
            yield _build_fix(gain)


def advise_on_too_few_nodes(*, misses_reserve: bool) -> Fix:
    """Return the action for a cluster that lacks the nodes for a reserve of the Suite, or else for a node failure."""
    command = gxsim_command("size") if misses_reserve else gxsim_command("size", Option("--survive", "node"))
    return Fix(Label.TO_DO, Sentence("Find the nodes to add with ", command, "."), (TOO_FEW_NODES,))


def advise_on_unready_nodes(names: Sequence[str]) -> Fix:
    """Return the action for the nodes *names*, which are not Ready."""
    return Fix(Label.TO_DO, f"Repair or remove {listed(names)}.", (NOT_READY,))


def is_standby(gain: Row) -> bool:
    return gain["goal"] == OUTAGE and gain["change"].grounds is not None


def describe_change(gain: Row, *, with_name: bool = True) -> str:
    """Word the change of the row *gain* as an imperative clause. A table that names the workload needs no name."""
    if gain["goal"] != OUTAGE:
        return f"for {gain['workload']}, {gain['change']}" if with_name and gain["workload"] else str(gain["change"])
    steps, edits = list_cluster_steps(gain["change"]), format_changes(gain["change"].changes)
    if edits:
        steps.append(f"change {gain['workload']}: {edits}" if with_name else edits)
    return listed(steps, len(steps))


def list_cluster_steps(change: FixCell) -> list[str]:
    """Word the fixes of *change* that edit no workload. New nodes of one kind are counted."""
    fixes = (fix._replace(size=0) for fix in change.fixes)  # the size only numbers equal nodes, or is in the label
    steps = []
    for (fix, label), count in Counter(zip(fixes, change.labels, strict=True)).items():
        if fix.kind in CLUSTER_INSTRUCTIONS:
            nodes = "a node" if count == 1 else f"{count} nodes"
            values = {"name": fix.target.name, "argument": fix.argument, "label": label, "nodes": nodes}
            steps.append(CLUSTER_INSTRUCTIONS[fix.kind].format_map(values))
    return steps


def describe_benefit(gain: Row) -> str:
    """Say what the change of the row *gain* achieves: less downtime, more headroom, or a monthly saving."""
    if gain["goal"] == PRICE:
        saving = gain["saved_per_month"]
        return "the saving is unknown" if saving is None else f"saves {format_money(saving, gain['currency'])} a month"
    if gain["goal"] == HEADROOM:
        more, with_node_down = gain["room_with_change"] - gain["room"], gain["room_n1_with_change"] - gain["room_n1"]
        return f"room for {counted(more, 'more pod')}, or {with_node_down} with a node down"
    if gain["none_with_change_s"] is None:
        return "the downtime is shorter, but was not measured"
    without_outage = "the failover time" if is_standby(gain) else WITHOUT_OUTAGE[gain["change"].remaining_errors]
    return describe_downtime(_get_downtime_s(gain), gain["none_with_change_s"], without_outage)


def list_conditions(gain: Row) -> list[str]:
    """Return a sentence on each caveat of the change *gain*, and on any extra monthly cost."""
    clauses = list(gain["caveat"].items)
    if gain["goal"] != PRICE and gain["saved_per_month"]:
        clauses.append(f"it costs {format_money(-gain['saved_per_month'], gain['currency'])} a month")
    return [_as_sentence(clause) for clause in clauses]


def _build_fix(gain: Recommendation) -> Fix:
    row, finding = gain.row, _measure(gain.row)
    is_tried = bool(gain.changes) and finding.after is not None
    remark = describe_benefit(row) if is_tried else f"{NOT_SIMULATED} as one list of options"
    action = f"{describe_change(row)} ({remark})"
    if is_tried and row["goal"] == PRICE:  # a condition says why a saving is unknown
        action = describe_change(row) + (f", which {remark}" if row["saved_per_month"] else "")
    name = row["workload"] or row["object"]
    moves_data = row["goal"] == OUTAGE and any(fix.kind is Remedy.MOVE_VOLUME for fix in row["change"].fixes)
    return Fix(
        Label.FIX if is_tried else Label.TO_DO,
        " ".join([_as_sentence(action), *list_conditions(row)]),
        tuple(filter(None, (row["workload"], row["object"], *row["also_helps"])))
        if row["goal"] == OUTAGE
        else (row["goal"],),
        changes=gain.changes,
        findings=(finding,) if is_tried else (),
        effort=Effort.MIGRATION if moves_data else Effort.SETTING,
        assumes=tuple(f"for {name}, {clause}" if name else clause for clause in row["caveat"].items),
    )


def _measure(gain: Row) -> MeasuredFinding:
    """Return the downtime that *gain* shortens. For another goal, its own row is the finding, which the change ends."""
    if gain["goal"] == OUTAGE:
        measure = Measure(GAINS.name, "none_s", (("goal", OUTAGE), ("object", gain["object"])))
        return MeasuredFinding(measure, _get_downtime_s(gain), gain["none_with_change_s"])
    where = ("goal", gain["goal"]), ("object", gain["object"]), ("change", gain["change"])
    return MeasuredFinding(Measure(GAINS.name, "", where), 1.0, 0.0)


def _get_downtime_s(gain: Row) -> float:
    return inf if gain["none_s"] is None else float(gain["none_s"])


def _as_sentence(clause: str) -> str:
    return f"{clause[:1].upper()}{clause[1:]}."
