"""Word the table ``recovery_actions`` of a result, and the cells of its table ``advice``."""

from collections import Counter
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from itertools import pairwise
from pathlib import PurePath

from gxsim.analysis.advice.advice_tables import ADVICE
from gxsim.analysis.advice.ranking import (
    Row,
    as_seconds,
)
from gxsim.analysis.outage.outages import QUORUM
from gxsim.analysis.remediation.actions import describe_decision
from gxsim.analysis.remediation.changes import format_changes
from gxsim.analysis.remediation.plan import FixCell, RemainingErrors
from gxsim.analysis.remediation.recovery_actions import RECOVERY_ACTIONS, Risks
from gxsim.analysis.remediation.remedy import Remedy
from gxsim.loader.case import Case
from gxsim.model.base.table import Table
from gxsim.report.text.formatting import UNTIL_REPAIR, approximate_duration, approximate_range, listed
from gxsim.report.text.grid import Grid, Heading, row
from gxsim.simulation.reasons import brief_text
from gxsim.util.sentences import Option, Sentence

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


def recovery_grids(tables: Mapping[str, Table]) -> list[Grid]:
    """Tabulate every recovery action that was simulated."""
    if ADVICE.name not in tables:
        return []
    actions = _group(tables[RECOVERY_ACTIONS.name].typed_rows(), _recovery_cells)
    return [
        Grid(
            name=RECOVERY_ACTIONS.name,
            title="Recovery actions",
            legend=Sentence(
                "Downtime counts from when the node is marked NotReady. ",
                Option("--table", RECOVERY_ACTIONS.name),
                " has the commands and their risks.",
            ),
            columns=(
                Heading("Down"),
                *(Heading(title, keep_if_constant=True) for title in ("Action", "Without", "With")),
                Heading("Obstacle", keep_if_constant=any(_why_useless(group[0]) for group in actions)),
            ),
            rows=tuple(row(", ".join(map(_subject, group)), *_recovery_cells(group[0])) for group in actions),
        ),
    ]


def in_documents(command: Sequence[str], case: Case) -> list[str]:
    """Remove local folders and the values of variables from *command*, for a page or comment that is stored."""
    words = []
    for option, word in pairwise(("", *command)):
        if option == "--set-var":
            words.append(f"{word.partition('=')[0]}=...")
        else:
            words.append(case.file_names.get(word, PurePath(word).name) if PurePath(word).is_absolute() else word)
    return words


def as_sentence(clause: str) -> str:
    """Capitalise *clause* and end it with a full stop."""
    return f"{clause[:1].upper()}{clause[1:]}."


def describe_benefit(group: Sequence[Row], endless: str = UNTIL_REPAIR) -> str:
    """Give the downtime before and after a *group* of equivalent changes."""
    downtimes_s = [(as_seconds(advice["none_s"]), as_seconds(advice["none_with_change_s"])) for advice in group]
    errors = max(advice["change"].remaining_errors for advice in group)
    return _effect(downtimes_s, endless, "the failover time" if group[0]["change"].grounds else WITHOUT_OUTAGE[errors])


def instruction(change: FixCell, names: str) -> str:
    """Word *change* as an imperative clause about the workloads *names*."""
    if change.grounds:
        sentence = describe_decision(change.grounds, names)
        return sentence[0].lower() + sentence[1:]
    steps = _cluster_steps(change)
    if change.changes:
        steps.append(f"change {names}: {format_changes(change.changes)}")
    return listed(steps, len(steps))


def short_instruction(change: FixCell) -> str:
    """Word *change* for a table row that already names the workload."""
    if change.grounds:
        return "add a standby"
    edits = dict.fromkeys(map(str, change.changes))
    return ", ".join([*_cluster_steps(change, {Remedy.ADD_NODE: "add {nodes}"}), *edits])


def _cluster_steps(change: FixCell, shorter: Mapping[Remedy, str] = {}) -> list[str]:
    """Word the fixes of *change* that edit no workload. New nodes of one kind are counted."""
    templates = {**CLUSTER_INSTRUCTIONS, **shorter}
    fixes = (fix._replace(size=0) for fix in change.fixes)  # the size only numbers equal nodes, or is in the label
    counts = Counter(zip(fixes, change.labels, strict=True))
    steps = []
    for (fix, label), count in counts.items():
        if fix.kind in templates:
            nodes = "a node" if count == 1 else f"{count} nodes"
            values = {"name": fix.target.name, "argument": fix.argument, "label": label, "nodes": nodes}
            steps.append(templates[fix.kind].format_map(values))
    return steps


def _group(rows: Iterable[Row], key: Callable[[Row], Hashable]) -> list[list[Row]]:
    groups: dict[Hashable, list[Row]] = {}
    for item in rows:
        groups.setdefault(key(item), []).append(item)
    return list(groups.values())


def _effect(downtimes_s: Sequence[tuple[float, float]], endless: str, without_outage: str = "none") -> str:
    """Summarise pairs of downtimes before and after a fix. *without_outage* is what remains if it ends them all."""
    before, after = (approximate_range(values, endless) for values in zip(*downtimes_s, strict=True))
    if before == after:
        return f"still {before}"
    has_outage = any(after_s for _, after_s in downtimes_s)
    return f"{before} → {after if has_outage else without_outage}"


def _recovery_downtimes_s(action: Row) -> tuple[float, float]:
    return action["left_s"], action["left_with_action_s"] + (action["restore_s"] or 0.0)


def _recovery_cells(action: Row) -> tuple[str, ...]:
    return action["action"], *map(approximate_duration, _recovery_downtimes_s(action)), _why_useless(action)


def _why_useless(action: Row) -> str:
    risks = action["risk"]
    return brief_text(risks.misfit) if isinstance(risks, Risks) and risks.misfit else ""


def _subject(advice: Row) -> str:
    return f"{advice['object']} quorum" if advice["kind"] == QUORUM else str(advice["object"])
