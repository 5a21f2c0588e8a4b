"""Report of ``gxsim validate``: predictions against a later snapshot, or against recordings of real components."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from pathlib import PurePath
from typing import Any

from gxsim.commands.studies.validate.backtest import node_changes
from gxsim.commands.studies.validate.backtest.compare import (
    AS_PREDICTED,
    COMPARED_PODS,
    DIFFERS,
    NOT_DECIDED,
    OTHER_CAUSE,
    ComparedPodRow,
    Comparison,
)
from gxsim.commands.studies.validate.backtest.predicted_pods import GONE, TERMINATING
from gxsim.commands.studies.validate.conformance import AGREEMENT, DISAGREEMENTS, SCENARIO_AGREEMENT, Agreement
from gxsim.loader.files.file_names import portable_names
from gxsim.model.base.notes import ABOUT_NODE_FAILURE, ABOUT_OUTAGES
from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Foot
from gxsim.report.common.document import tables_document
from gxsim.report.text.formatting import counted, duration, listed, plural
from gxsim.report.text.grid import Cell, Grid, Heading, Tone, drop_constant_columns, row
from gxsim.report.text.short_names import list_whole_names
from gxsim.report.text.table_drawing import draw_table
from gxsim.util.grouping import group_by
from gxsim.util.sentences import Option, Sentence

MISMATCH = "MISMATCH"
CHANGES = {
    node_changes.LOST: "failed",
    node_changes.STILL_LOST: "failed",
    node_changes.UNREADY: "reported NotReady",
    node_changes.STILL_UNREADY: "reported NotReady",
    node_changes.BACK: "recovered",
    node_changes.AWAY: "failed and recovered",
    node_changes.DRAINED: "was drained",
    node_changes.UNCORDONED: "was drained",
    node_changes.SCHEDULABLE: "was uncordoned",
    node_changes.DRAINED_OR_LOST: "was drained or failed",
    node_changes.REBOOTED: "rebooted",
    node_changes.CORDONED: "was cordoned",
    node_changes.DELETED: "was deleted",
    node_changes.TAINTED: "was tainted",
}
TONES: dict[str, Tone] = {DIFFERS: "bad", NOT_DECIDED: "warn"}
POD_COLUMNS = (Heading("Pod"), Heading("Predicted", keep_if_constant=True), Heading("Actual", keep_if_constant=True))
WIDE = 140  # a terminal with space for the reasons


def comparison_answer(result: Comparison) -> Answer:
    """Report the pods that differ from what gxsim predicts from the first snapshot."""
    pods = [pod for pod in result.pods.records() if pod.verdict != OTHER_CAUSE]
    counts = Counter(pod.verdict for pod in pods)
    differing = [pod for pod in pods if pod.verdict != AS_PREDICTED]
    if counts[DIFFERS]:
        outcome = plural(counts[DIFFERS], "differs", "differ")
        headline = f"{counts[DIFFERS]} of {counted(len(pods), 'pod')} {outcome} from gxsim's prediction."
    else:
        undecided = f"; {counts[NOT_DECIDED]} cannot be checked" if counts[NOT_DECIDED] else ""
        headline = f"gxsim predicted {counts[AS_PREDICTED]} of {counted(len(pods), 'pod')} correctly{undecided}."
    more = Sentence("Add ", Option("-v"), " to see why each pod differs, and which assumptions gxsim made.")
    return Answer(
        verdict=result.verdict,
        status=MISMATCH if counts[DIFFERS] else "",
        headline=headline,
        table=_differences_table(differing),
        foot=Foot(
            checked=[_describe_changes(result), _describe_moves(pods)],
            assumed=list(_list_assumptions(result)),
            not_checked=list(_list_omissions(result)),
            more=[more] if counts[DIFFERS] else [],
        ),
        details=lambda: [
            _pods_grid("Differences by pod", differing),
            _nodes_grid(result),
            _pods_grid(
                "Changed by something else", [pod for pod in result.pods.records() if pod.verdict == OTHER_CAUSE]
            ),
            _pods_grid("Pods as predicted", [pod for pod in pods if pod.verdict == AS_PREDICTED]),
        ],
        document=lambda: _comparison_document(result, headline),
        beginning=result.beginning,
        about=(*ABOUT_OUTAGES, ABOUT_NODE_FAILURE),
        reports_baseline=True,
    )


def _describe_changes(result: Comparison) -> str:
    """Return a sentence on what happened to the nodes between the two snapshots."""
    changes = defaultdict[str, list[str]](list)
    for node in result.nodes.records():
        changes[node.node].append(CHANGES[node.change])
    return f"Between the snapshots, {listed([f'{node} {listed(events)}' for node, events in changes.items()], 2)}."


def _describe_moves(pods: Sequence[ComparedPodRow]) -> str:
    """Return a sentence on how many of the evictions and new pods among *pods* were predicted correctly."""
    evicted = [pod for pod in pods if pod.node and {pod.predicted, pod.found} & {TERMINATING, GONE}]
    parts = [
        f"{sum(pod.verdict == AS_PREDICTED for pod in group)} of {counted(len(group), noun)}"
        for group, noun in ((evicted, "eviction"), ([pod for pod in pods if pod.new], "new pod"))
        if group
    ]
    return f"As predicted: {listed(parts)}." if parts else "No pod was evicted, as predicted."


def _list_omissions(result: Comparison) -> Iterator[str]:
    for file, namespaces in result.left_out.items():
        yield f"{PurePath(file).name} lacks {list_whole_names(sorted(namespaces), 45)}, so those pods are not compared."
    if count := sum(pod.verdict == OTHER_CAUSE for pod in result.pods.records()):
        yield f"Something else changed {counted(count, 'pod')}, which {plural(count, 'is', 'are')} not counted."


def _list_assumptions(result: Comparison) -> Iterator[str]:
    if result.swapped:
        yield f"{PurePath(result.before).name} is older, so it was used as the first snapshot."
    uncordoned = (node_changes.UNCORDONED, node_changes.SCHEDULABLE)
    if nodes := [node.node for node in result.nodes.records() if node.change in uncordoned]:
        yield f"New pods are accepted on {list_whole_names(nodes, 35)}, as the uncordon time is unknown."
    reasons = (pod.why for pod in result.pods.records() if pod.verdict == AS_PREDICTED and pod.why)
    yield from (f"Random: {reason}." for reason in dict.fromkeys(reasons))


def _comparison_document(result: Comparison, headline: str) -> dict[str, Any]:
    names = portable_names([result.before, result.after])
    return tables_document(
        "ComparisonResult",
        result.tables.values(),
        before=names[result.before],
        after=names[result.after],
        good=result.good,
        headline=headline,
        notCompared={names[file]: sorted(namespaces) for file, namespaces in result.left_out.items()},
    )


def _states(pod: ComparedPodRow) -> tuple[str, Cell]:
    """Return the predicted and the actual state of *pod*, such as ``Ready on worker-2``."""
    predicted, nodes = pod.predicted or "no such pod", " or ".join(pod.predicted_nodes)
    actual = pod.found or "missing"
    return (
        f"{predicted} on {nodes}" if nodes else predicted,
        Cell(f"{actual} on {pod.found_node}" if pod.found_node else actual, TONES.get(pod.verdict, "")),
    )


def _pod_name(pod: ComparedPodRow) -> str:
    return pod.pod or f"new pod of {pod.workload}"


def _differences_table(pods: Sequence[ComparedPodRow]) -> Grid:
    """Tabulate the predicted and actual state of *pods*. Pods of a workload that differ in the same way share a row."""
    groups = group_by(pods, lambda pod: (pod.workload, *_states(pod), pod.why))
    rows = []
    for (workload, predicted, actual, why), group in groups.items():
        name = _pod_name(group[0]) if len(group) == 1 else f"{workload} ({len(group)} pods)"
        rows.append(row(name, predicted, actual, why))
    columns = (*POD_COLUMNS, Heading("Why", min_terminal_width=WIDE, keep_if_constant=True))
    return drop_constant_columns(Grid(name=COMPARED_PODS.name, title="Differences", columns=columns, rows=tuple(rows)))


def _pods_grid(title: str, pods: Sequence[ComparedPodRow]) -> Grid:
    columns = (*POD_COLUMNS, Heading("Why"))
    rows = tuple(row(_pod_name(pod), *_states(pod), pod.why) for pod in pods)
    return Grid(name=COMPARED_PODS.name, title=title, columns=columns, rows=rows)


def _nodes_grid(result: Comparison) -> Grid:
    return draw_table(
        result.nodes,
        "Node changes",
        "node",
        ("change", lambda node: CHANGES[node.change]),
        ("ago_s", lambda node: duration(None if node.ago_s is None else round(node.ago_s))),
    )


def agreement_answer(result: Agreement) -> Answer:
    """Report how well gxsim agrees with each kind of recording of real components, against the required level."""
    families = sorted(result.families, key=lambda family: (family.good, family.share))
    below = [family.name for family in families if not family.good]
    if not families:
        headline = "No file is a known kind of recording."
    elif below:
        headline = f"Agreement is below the required level for {list_whole_names(below, 44)}."
    else:
        recordings = counted(sum(family.recordings for family in families), "recording")
        headline = f"gxsim reaches the required agreement with {recordings}."
    rows = tuple(
        row(
            family.name,
            str(family.recordings),
            str(family.checks),
            Cell(_share(family.agreed, family.checks), "good" if family.good else "bad"),
            f"{100 * family.bound:g}%",
        )
        for family in families
    )
    columns = (Heading("Family"), *_numeric("Recordings", "Checks", "Agreement", "Required"))
    unrecognised = [PurePath(file).name for file in result.unrecognised]
    return Answer(
        verdict=result.verdict,
        status=MISMATCH if below else "",
        headline=headline,
        table=Grid(name=AGREEMENT.name, title="Agreement with recordings", columns=columns, rows=rows),
        foot=Foot(
            not_checked=[f"Skipped, as not recognised: {list_whole_names(unrecognised, 65)}."] if unrecognised else [],
            more=[Sentence("Add ", Option("-v"), " for the failed checks.")] if below else [],
        ),
        details=lambda: _agreement_details(result),
        list_tables=lambda: result.tables,
        document=lambda: tables_document("ValidateResult", result.tables.values(), **result.as_dict()),
    )


def _numeric(*titles: str) -> tuple[Heading, ...]:
    return tuple(Heading(title, numeric=True) for title in titles)


def _share(agreed: int, checks: int) -> str:
    """Format *agreed* out of *checks* as a percentage, rounded down so that only full agreement reads as 100%."""
    return f"{1000 * agreed // checks / 10:g}%" if checks else "–"


def _agreement_details(result: Agreement) -> list[Grid]:
    failed = tuple(
        row(family.name, PurePath(check.recording).name, check.check, check.detail)
        for family in result.families
        for check in family.worst
    )
    scenarios = tuple(
        row(family.name, scenario, str(checks), _share(agreed, checks))
        for family in result.families
        for scenario, (agreed, checks) in family.groups.items()
    )
    return [
        Grid(
            name=DISAGREEMENTS.name,
            title="Failed checks",
            columns=tuple(map(Heading, ("Family", "Recording", "Check", "Detail"))),
            rows=failed,
        ),
        Grid(
            name=SCENARIO_AGREEMENT.name,
            title="Agreement by scenario",
            columns=(Heading("Family"), Heading("Scenario"), *_numeric("Checks", "Agreement")),
            rows=scenarios,
        ),
    ]
