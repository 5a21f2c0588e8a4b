"""Turn the tables ``advice`` and ``recovery_actions`` of a result into fixes, caveats and detail tables."""

import math
import shlex
import textwrap
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from enum import IntEnum, auto
from itertools import pairwise
from pathlib import PurePath
from typing import Any

from gxsim.analysis.outage.outages import MAJORITY
from gxsim.analysis.remediation import fixes
from gxsim.analysis.remediation.advice_tables import ADVICE
from gxsim.analysis.remediation.describe import Change
from gxsim.analysis.remediation.fixes import TOLERATION_S, FixKind
from gxsim.analysis.remediation.recovery_actions import FORCE, RECOVERY_ACTIONS, RESTORE, RISKS, TAINT
from gxsim.loader.case import Case
from gxsim.model.base.table import Table
from gxsim.model.k8s.names import name_in
from gxsim.report.common.view import Fix
from gxsim.report.text.advice_text import AdviceList
from gxsim.report.text.formatting import approximate_duration, approximate_range
from gxsim.report.text.grid import Grid, Heading, row
from gxsim.util.units import counted, human_duration, listed

Row = Mapping[str, Any]

MAX_FIX_LENGTH = 95  # one line after "Fix: "
COMMENT_WIDTH = 70  # a shell comment cannot be folded with a backslash
INPUT_OPTIONS = (
    *("-f", "--context", "--kubeconfig", "-n", "--seed"),
    *("--node-shape", "--scheduler-config", "--set-var", "--with"),
)
# The first form names the workloads. The second follows a step that has named them.
INSTRUCTIONS = {
    FixKind.REPLICA: ("scale {names} to 2 replicas", "add a replica"),
    FixKind.SPREAD: ("spread {names} across nodes", "spread across nodes"),
    FixKind.ZONE_SPREAD: ("spread {names} across zones", "spread across zones"),
    FixKind.STANDBY: ("add a standby for {names}", "add a standby"),
    FixKind.ANY_NODE: ("let {names} run on other nodes", "allow other nodes"),
    FixKind.TOLERATE_TAINT: ("let {names} tolerate {argument}", "tolerate {argument}"),
    FixKind.PDB: ("add a PDB for {names}", "add a PDB"),
    FixKind.FAST_EVICTION: ("set tolerationSeconds: {seconds} on {names}", "set tolerationSeconds: {seconds}"),
}
CLUSTER_INSTRUCTIONS = {
    FixKind.UNCORDON: "uncordon {name}",
    FixKind.ADD_NODE: "add a node like {name}",
    FixKind.MOVE_VOLUME: "move the volume of {name} to {argument}",
    FixKind.NODE_UP: "repair {name}",
    FixKind.CONTROL_PLANE: "run {label}",
    FixKind.ZONAL_CONTROL_PLANE: "run {label}",
}
RECOVERY_INSTRUCTIONS = {
    TAINT: "power off and taint {nodes} out-of-service",
    FORCE: "power off {nodes} and force-delete the pods",
    RESTORE: "restore from backup",
}


class _Rank(IntEnum):
    ENDS_ONGOING = auto()
    PREVENTS_PERMANENT = auto()
    PREVENTS_TEMPORARY = auto()
    ENDS_PERMANENT = auto()
    SHORTENS_TEMPORARY = auto()
    NOT_ENOUGH_ALONE = auto()


def advice_fixes(tables: Mapping[str, Table], command: Sequence[str] = ()) -> list[Fix]:
    """Return the fixes for the outages of a result, most useful first.

    Parameters
    ----------
    tables
        The ``advice`` or ``tables`` attribute of the result. Reading it simulates the candidate fixes.
    command
        The words of the gxsim command that gave the result. With it, each change has a command that simulates it.
    """
    if ADVICE.name not in tables:
        return []
    ranked = []
    tried = (advice for advice in tables[ADVICE.name].typed_rows() if advice["is_tried"])
    for group in _group((advice for advice in tried if advice["change"] or advice["caveat"]), _change_key):
        fix = _change_fix(group, command) if group[0]["change"] else _manual_fix(group)
        ranked.append((min(map(_change_rank, group)), fix))
    actions = (action for action in tables[RECOVERY_ACTIONS.name].typed_rows() if action["is_best"])
    safest_first = sorted(actions, key=lambda action: list(RISKS).index(action["action"]))
    for group in _group(safest_first, lambda action: (action["is_under_way"], action["action"])):
        ranked.append((min(map(_recovery_rank, group)), _recovery_fix(group)))
    return [fix for _, fix in sorted(ranked, key=lambda item: item[0])]


def advice_caveats(tables: Mapping[str, Table]) -> list[str]:
    """Say how many outages were left out of the search for fixes, if any."""
    rows = tables[ADVICE.name].rows() if ADVICE.name in tables else ()
    untried = sum(not advice["is_tried"] and not advice["caveat"] for advice in rows)
    return [f"No fix was tried for {counted(untried, 'outage')}; use --advise."] if untried else []


def advice_grids(tables: Mapping[str, Table]) -> list[Grid]:
    """Tabulate the outages that have no fix, and every recovery action that was simulated."""
    if ADVICE.name not in tables:
        return []
    unfixed = _group((advice for advice in tables[ADVICE.name].rows() if not advice["change"]), _why_no_fix)
    actions = _group(tables[RECOVERY_ACTIONS.name].rows(), _recovery_cells)
    return [
        Grid(
            name=ADVICE.name,
            title="Outages without a fix",
            columns=(Heading("Down"), Heading("Reason", stays=True)),
            rows=tuple(row(", ".join(map(_subject, group)), _why_no_fix(group[0])) for group in unfixed),
        ),
        Grid(
            name=RECOVERY_ACTIONS.name,
            title="Recovery actions",
            legend="Downtime counts from when the node is marked NotReady.",
            columns=(Heading("Down"), *(Heading(title, stays=True) for title in ("Action", "Without", "With"))),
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


def instruction(change: Change, names: str) -> str:
    """Word *change* as an imperative clause about the workloads *names*."""
    steps, is_named = [], False
    for fix, label in zip(change.fixes, change.labels, strict=True):
        if fix.kind in INSTRUCTIONS:
            template, is_named = INSTRUCTIONS[fix.kind][is_named], True
        else:
            template = CLUSTER_INSTRUCTIONS[fix.kind]
        steps.append(_fill(template, fix, label, names))
    return listed(steps, len(steps))


def short_instruction(change: Change) -> str:
    """Word *change* for a table row that already names the workload."""
    steps = []
    for fix, label in zip(change.fixes, change.labels, strict=True):
        template = INSTRUCTIONS[fix.kind][1] if fix.kind in INSTRUCTIONS else CLUSTER_INSTRUCTIONS[fix.kind]
        steps.append("add a node" if fix.kind == FixKind.ADD_NODE else _fill(template, fix, label))
    return ", ".join(steps)


def _fill(template: str, fix: fixes.Fix, label: str, names: str = "") -> str:
    return template.format(names=names, name=fix.target.name, argument=fix.argument, label=label, seconds=TOLERATION_S)


def _group(rows: Iterable[Row], key: Callable[[Row], Hashable]) -> list[list[Row]]:
    groups: dict[Hashable, list[Row]] = {}
    for item in rows:
        groups.setdefault(key(item), []).append(item)
    return list(groups.values())


def _change_key(advice: Row) -> Hashable:
    """Identify the changes that read the same apart from their workload."""
    return advice["change"].labels, advice["caveat"], advice["lost_before"], advice["none_with_change_s"] == 0


def _change_rank(advice: Row) -> _Rank:
    if advice["change"] and advice["none_s"] == advice["none_with_change_s"]:
        return _Rank.NOT_ENOUGH_ALONE
    return _Rank.PREVENTS_PERMANENT if advice["none_s"] is None else _Rank.PREVENTS_TEMPORARY


def _recovery_rank(action: Row) -> _Rank:
    if action["is_under_way"]:
        return _Rank.ENDS_ONGOING
    return _Rank.ENDS_PERMANENT if action["left_s"] is None else _Rank.SHORTENS_TEMPORARY


def _manual_fix(group: Sequence[Row]) -> Fix:
    """Word what the search leaves to the operator, such as setting up a database failover."""
    first, *others = group[0]["caveat"].items
    text = _fit(lambda names: f"For {names}, {first}.", _shortest_names(group))
    return Fix(" ".join([text, *map(as_sentence, others)]))


def _shortest_names(group: Sequence[Row]) -> list[str]:
    """Name each workload by the shortest of its Services."""
    by_workload = _group(group, lambda advice: advice["workload"] or advice["object"])
    return [min((name_in(advice["object"]) for advice in rows), key=len) for rows in by_workload]


def _change_fix(group: Sequence[Row], command: Sequence[str]) -> Fix:
    change = group[0]["change"]
    workloads = list(dict.fromkeys(name_in(advice["workload"] or advice["object"]) for advice in group))
    effect = _effect([(_seconds(advice["none_s"]), _seconds(advice["none_with_change_s"])) for advice in group])
    names_workloads = any(fix.kind in INSTRUCTIONS for fix in change.fixes)

    def describe(names: str) -> str:
        subject = "downtime" if names_workloads or not group[0]["workload"] else f"{names}:"
        return as_sentence(f"{instruction(change, names)} ({subject} {effect})")

    summary = _fit(describe, workloads if names_workloads else _shortest_names(group))
    text = " ".join([summary, *map(as_sentence, group[0]["caveat"].items)])
    if not command:
        return Fix(text)
    if failed_nodes := group[0]["lost_before"]:
        command = _lose_command(failed_nodes.items, command)
    return Fix(text, list(dict.fromkeys(f"{shlex.join(command)} {advice['options']}" for advice in group)))


def _lose_command(nodes: Sequence[str], command: Sequence[str]) -> list[str]:
    """Return the command that fails *nodes* again on the input of *command*."""
    words = ["gxsim", "lose", *nodes]
    if list(command[1:2]) == ["run"] and command[2:] and not command[2].startswith("-"):
        words += ["-f", command[2]]
    if "--live" in command:
        words.append("--live")
    return words + [word for pair in pairwise(command) if pair[0] in INPUT_OPTIONS for word in pair]


def _recovery_fix(group: Sequence[Row]) -> Fix:
    action = group[0]["action"]
    nodes = list(dict.fromkeys(node for item in group for node in item["nodes"].items))
    step = RECOVERY_INSTRUCTIONS[action].format(nodes="the node" if len(nodes) == 1 else "the nodes")
    if not group[0]["is_under_way"]:
        step = f"if it happens, {step}"
    worst = [item for item in group if item["left_s"] is None] or group
    effect = _effect([_recovery_downtimes_s(item) for item in worst])
    subjects = list(dict.fromkeys(name_in(item["object"]) for item in worst))
    text = _fit(lambda names: as_sentence(f"{step} ({names}: {effect})"), subjects)
    if len(text) > MAX_FIX_LENGTH and len(subjects) > 1:
        text = as_sentence(f"{step} ({counted(len(subjects), 'outage')}: {effect})")
    risks = list(dict.fromkeys(as_sentence(risk) for item in group for risk in item["risk"].items))
    comments = [f"# {line}" for risk in risks for line in textwrap.wrap(risk, COMMENT_WIDTH)]
    return Fix(
        f"{text} {risks[0]}" if action == RESTORE else text,
        commands=list(dict.fromkeys(line for item in group for line in item["commands"].commands)),
        safeguard=[*dict.fromkeys(line for item in group for line in item["commands"].safeguard), *comments],
        is_destructive=True,
    )


def _fit(describe: Callable[[str], str], names: Sequence[str]) -> str:
    """Return the description with as many of *names* as fit one line."""
    texts = [describe(listed(names, count)) for count in (4, 3, 2)]
    return next((text for text in texts if len(text) <= MAX_FIX_LENGTH), min(texts, key=len))


def _effect(downtimes_s: Sequence[tuple[float, float]]) -> str:
    """Summarise pairs of downtimes before and after a fix."""
    before, after = (approximate_range(values) for values in zip(*downtimes_s, strict=True))
    return f"still {before}" if before == after else f"{before} → {after}"


def _seconds(downtime_s: float | None) -> float:
    return math.inf if downtime_s is None else downtime_s


def _recovery_downtimes_s(action: Row) -> tuple[float, float]:
    return _seconds(action["left_s"]), _seconds(action["left_with_action_s"]) + (action["restore_s"] or 0.0)


def _recovery_cells(action: Row) -> tuple[str, ...]:
    return action["action"], *map(approximate_duration, _recovery_downtimes_s(action))


def _subject(advice: Row) -> str:
    return f"{advice['object']} quorum" if advice["kind"] == MAJORITY else str(advice["object"])


def _why_no_fix(advice: Row) -> str:
    if not advice["is_tried"]:
        return str(advice["caveat"] or "not tried; use --advise")
    rejected = f"rejected: {advice['tried']}" if advice["tried"] else ""
    return "; ".join(filter(None, [advice["caveat"], rejected])) or "no known fix applies"


# Superseded by advice_fixes.
MOST_NAMES = 4


def advice_lists(
    tables: Mapping[str, Table], command: Sequence[str], *, endless: str = "to the end of the run", full: bool = True
) -> list[AdviceList]:
    """What the *tables* advise; *command* has the words of the one that gave them, *endless* words a lasting outage.

    Actions stand first where the outage is under way. Without *full* the others are only named.
    """
    if ADVICE.name not in tables:
        return []
    actions = list(tables[RECOVERY_ACTIONS.name].typed_rows())
    under_way = _actions([item for item in actions if item["is_under_way"]], "until repaired")
    later = [item for item in actions if not item["is_under_way"]]
    rows = list(tables[ADVICE.name].typed_rows())
    changes = _changes([item for item in rows if not item["lost_before"]], command, endless)
    earlier = _earlier_changes([item for item in rows if item["lost_before"]], command)
    return [*under_way, *earlier, *changes, *(_actions(later, endless) if full else _named_actions(later))]


def _name(item: Row) -> str:
    return f"the majority of {item['object']}" if item["kind"] == MAJORITY else str(item["object"])


def _grouped(rows: Iterable[Row], *columns: str) -> list[list[Row]]:
    groups: dict[tuple[Any, ...], list[Row]] = {}
    for item in rows:
        groups.setdefault(tuple(item[name] for name in columns), []).append(item)
    return list(groups.values())


def _lasts(seconds: float | None, endless: str) -> str:
    return endless if seconds is None else human_duration(seconds) if seconds else "0"


def _earlier_changes(rows: Sequence[Row], command: Sequence[str]) -> Iterator[AdviceList]:
    """What would have avoided the outages under way; ``gxsim lose`` shows it, on the input of *command*."""
    if not rows:
        return
    nodes = rows[0]["lost_before"].items
    words = ["gxsim", "lose", *nodes]
    if list(command[1:2]) == ["run"] and command[2:] and not command[2].startswith("-"):
        words += ["-f", command[2]]
    words += [word for pair in pairwise(command) if pair[0] in INPUT_OPTIONS for word in pair]
    title = f"What would have avoided it, each tried by losing {listed(nodes, MOST_NAMES)} again:"
    yield from _changes(rows, words, "until repaired", title=title, tense="have avoided")


def _changes(
    rows: Sequence[Row],
    command: Sequence[str],
    endless: str,
    *,
    title: str = "What would help, each tried on the simulation:",
    tense: str = "avoid",
) -> Iterator[AdviceList]:
    untried = [_name(item) for item in rows if not item["caveat"] and not item["is_tried"]]
    if untried and not any(item["is_tried"] for item in rows):
        yield AdviceList(f"--advise tries changes that would {tense} {counted(len(rows), 'outage')}.", [])
        return
    items = []
    helped = _grouped(
        (item for item in rows if item["is_tried"] and item["change"]), "workload", "change", "none_s", "caveat"
    )
    unhelped = _grouped((item for item in rows if item["is_tried"] and not item["change"]), "tried", "caveat")
    for group in sorted([*helped, *unhelped], key=lambda group: rows.index(group[0])):
        item, names = group[0], listed([_name(item) for item in group], MOST_NAMES)
        if not item["change"]:
            tried = f"no change that was tried helps: {item['tried']}" if item["tried"] else ""
            why = (
                "; ".join(filter(None, [str(item["caveat"]), tried])) or "none of the changes that gxsim tries applies"
            )
            items.append((f"{names}: {why}.", list[str]()))
            continue
        of = "" if any(one["workload"] in ("", one["object"]) for one in group) else f" ({item['workload']})"
        before, after = _lasts(item["none_s"], endless), _lasts(item["none_with_change_s"], endless)
        gain = f"{item['change']}{of}: " + ("not enough alone" if before == after else f"{before} → {after}")
        shown = " ".join(filter(None, [shlex.join(command), item["options"]]))
        items.append((f"{names}: {'; '.join(filter(None, [gain, str(item['caveat'])]))}.", [shown]))
    for group in _grouped((item for item in rows if item["caveat"] and not item["is_tried"]), "caveat"):
        items.append((f"{listed([_name(item) for item in group], MOST_NAMES)}: {group[0]['caveat']}.", []))
    if untried:
        items.append((f"{listed(untried, MOST_NAMES)}: not tried yet; --advise does.", []))
    if items:
        yield AdviceList(title, items)


def _actions(rows: Sequence[Row], endless: str) -> Iterator[AdviceList]:
    if not rows:
        return
    items, ended = [], {_name(item) for item in rows if item["is_best"]}
    best = sorted((item for item in rows if item["is_best"]), key=lambda item: list(RISKS).index(item["action"]))
    for group in _grouped(best, "action", "risk"):
        effects = "; ".join(_action_effect(item, endless) for item in group[:MOST_NAMES])
        more = f"; {len(group) - MOST_NAMES} more" if len(group) > MOST_NAMES else ""
        commands = dict.fromkeys(command for item in group for command in str(item["commands"]).split("\n"))
        items.append((f"{group[0]['action'].capitalize()}: {effects}{more}. Risk: {group[0]['risk']}.", [*commands]))
    unhelped: dict[str, list[str]] = {}
    for group in _grouped((item for item in rows if _name(item) not in ended), "object", "kind"):
        unhelped.setdefault(listed([item["action"] for item in group]), []).append(_name(group[0]))
    items += [(f"{listed(names, MOST_NAMES)}: {tried} do not help.", []) for tried, names in unhelped.items()]
    nodes = list(dict.fromkeys(name for item in rows for name in item["nodes"].items))
    are = f"{listed(nodes, MOST_NAMES)} {'is' if len(nodes) == 1 else 'are'}"
    when = f"Down now, as {are} not Ready. What" if rows[0]["is_under_way"] else f"Once {are} marked NotReady, what"
    yield AdviceList(f"{when} ends the outage soonest:", items)


def _named_actions(rows: Sequence[Row]) -> Iterator[AdviceList]:
    if best := dict.fromkeys(item["action"] for item in rows if item["is_best"]):
        yield AdviceList(f"If it happens, -v has the commands that end it sooner: {listed([*best])}.", [])


def _action_effect(item: Row, endless: str) -> str:
    after = _lasts(item["left_with_action_s"] + (item["restore_s"] or 0.0), endless)
    return f"{_name(item)}: {_lasts(item['left_s'], endless)} → {after}"
