"""Report why a pod is on its node or Pending, or why a Service is down."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace

from gxsim.analysis.base.fix_table import list_finding_fixes, list_fixes, select_fixes
from gxsim.commands.capacity.explain.explain import (
    EXPLAIN,
    NODE_NOT_READY,
    NOT_READY,
    NOT_SCHEDULED,
    TERMINATING,
    Explained,
    NodeDecisionRow,
)
from gxsim.commands.capacity.explain.explain_failure import CauseChainRow, ExplainedFailure
from gxsim.commands.capacity.explain.fixes import NO_NODE, NOT_SERVING
from gxsim.model.base.notes import ABOUT_OUTAGES
from gxsim.model.k8s.node_names import shorten_node_names
from gxsim.report.capacity.names import join_names, join_nodes
from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Block, Foot
from gxsim.report.common.document import tables_document
from gxsim.report.failures.mechanisms import describe_reason
from gxsim.report.sections.node_pools import describe_pool_response, describe_refusal, pool_grids
from gxsim.report.text.formatting import counted, time_of_day
from gxsim.report.text.grid import Cell, Grid, Heading, row
from gxsim.report.text.table_drawing import draw_table
from gxsim.simulation.reasons.causes import format_cause
from gxsim.util.sentences import join_sentences

MAX_PLUGINS = 2  # named per node; -v has all
MAX_POOLS = 4
STATUS_PHRASES = {
    NOT_READY: "is not Ready",
    NODE_NOT_READY: "is down",
    TERMINATING: "is stuck Terminating",
    NOT_SCHEDULED: "is not scheduled",
}
STATE_WORDS = {"works": "up", "degraded": "degraded", "may fail": "may be down", "fails": "down"}


def explain_answer(result: Explained | ExplainedFailure) -> Answer:
    """Report the scheduler's decision on a pod, or the chain of causes behind an outage."""
    return _failure_answer(result) if isinstance(result, ExplainedFailure) else _scheduling_answer(result)


def _scheduling_answer(result: Explained) -> Answer:
    nodes = sorted(result.nodes.records(), key=lambda node: (not node.fits, -(node.total or 0)))
    return Answer(
        verdict=result.verdict,
        status="" if result.runs_on else "PENDING",
        headline=_scheduling_headline(result, nodes),
        table=_decision_grid(nodes),
        blocks=list(_build_pod_blocks(result)),
        foot=Foot(checked=[*describe_pool_response(result.new_nodes, None)]),
        details=lambda: [_scores_grid(nodes), *pool_grids(result.new_nodes, result.pool_refusals)],
        list_tables=lambda: result.tables,
        document=lambda: tables_document("ExplainResult", result.tables.values(), pod=result.pod, chosen=result.chosen),
        is_namespace_filtered=True,
        reports_baseline=True,
        beginning=result.beginning,
    )


def _describe_unready(result: Explained) -> str:
    return STATUS_PHRASES.get(result.unready_reason, f"is in {result.unready_reason}")


def _scheduling_headline(result: Explained, nodes: Sequence[NodeDecisionRow]) -> str:
    if len(nodes) == 1 and result.chosen not in ("", nodes[0].node):
        fit = f"{result.pod} {'fits' if nodes[0].fits else 'does not fit'} on {nodes[0].node}."
        return f"{fit} It {_describe_unready(result)}." if result.unready_reason else fit
    if result.unready_reason == NOT_SCHEDULED:
        return f"{result.pod} is Pending: the scheduler is down."
    if result.new_nodes and not result.runs_on:
        return f"{result.pod} is Pending until pool {result.new_nodes.records()[0].pool} adds a node."
    if not result.runs_on:
        return f"{result.pod} is Pending{', but would fit now' if result.chosen else ': no node fits'}."
    verb = "is placed" if result.beginning.lacks_pods or not result.beginning.running else "runs"
    conjunction = "but"
    if result.unready_reason:
        verb, conjunction = _describe_unready(result), "and"
    names = shorten_node_names(filter(None, [result.runs_on, result.chosen]))
    current = f"{result.pod} {verb} on {names[result.runs_on]}"
    if result.chosen not in ("", result.runs_on):
        return f"{current}. A replacement pod would go to {names[result.chosen]}."
    again = "would need a new node to restart" if result.new_nodes else "would not fit again"
    return f"{current}." if result.chosen else f"{current}, {conjunction} {again}."


def _build_pod_blocks(result: Explained) -> Iterator[Block]:
    """Yield a block on why the pod is not Ready, and one on why it or another replica gets no node."""
    fixes = list_fixes(result.fixes)
    if repairs := select_fixes(fixes, [NOT_SERVING]):
        why = describe_reason(result.unready_cause) if result.unready_cause else "The snapshot shows no cause."
        yield Block(title=f"{result.pod}: {_describe_unready(result)}", why=why, fixes=repairs)
    if refusals := join_sentences(_list_refusals(result)):
        title = f"{result.pod}: {'would stay Pending if it restarts' if result.runs_on else 'stays Pending'}"
        if result.new_nodes:
            title = f"Other replicas of {result.pod}: stay Pending"
        yield Block(title=title, why=refusals, fixes=select_fixes(fixes, [NO_NODE]))


def _list_refusals(result: Explained) -> Iterator[str]:
    """Yield the scheduler's message if no node fits, and why pools add no node for the pod or for other replicas."""
    if not result.chosen:
        yield f"The scheduler reports: {result.message}"
    if result.pool_refusals:
        first, *_ = refusals = result.pool_refusals.records()
        subject = f"{counted(first.pods, 'other pod' if result.new_nodes else 'pod')} of {first.workload}"
        reasons = "; ".join([*dict.fromkeys(str(row.why) for row in refusals)][: 1 if result.new_nodes else MAX_POOLS])
        yield describe_refusal(subject, first.pods, reasons, is_unknown=first.is_unknown)


def _score_differences(node: NodeDecisionRow, other: NodeDecisionRow) -> str:
    """List the plugins that score *node* differently from *other*, largest difference first."""
    differences = {plugin: (score or 0) - (other.scores[plugin] or 0) for plugin, score in node.scores.items()}
    ranked = sorted(filter(differences.get, differences), key=lambda plugin: -abs(differences[plugin]))
    return ", ".join(f"{plugin} {differences[plugin]:+d}" for plugin in ranked[:MAX_PLUGINS])


def _decision_grid(nodes: Sequence[NodeDecisionRow]) -> Grid:
    """Tabulate why each node is filtered out or scores below the best. Nodes with the same outcome share a row.

    *nodes* must be sorted best first.
    """
    groups = defaultdict(list)
    for node in nodes:
        if node.fits:
            differences = _score_differences(node, nodes[0])
            reason = f"against the best: {differences}" if differences else "best score"
            groups[str(node.total), Cell(reason)].append(node.node)
        else:
            groups["rejected", Cell(node.reasons, "bad")].append(node.node)
    rows = tuple(row(join_nodes(names, 32), score, reason) for (score, reason), names in groups.items())
    columns = (Heading("Node"), Heading("Score", numeric=True), Heading("Why"))
    return Grid(name=EXPLAIN.name, title="Nodes", columns=columns, rows=rows)


def _scores_grid(nodes: Sequence[NodeDecisionRow]) -> Grid:
    rows = tuple(
        row(node.node, str(node.total), _scores(node))
        if node.fits
        else row(node.node, "–", Cell(f"{node.plugin}: {node.reasons}", "bad"))
        for node in nodes
    )
    columns = (
        Heading("Node"),
        Heading("Score", numeric=True, keep_if_constant=True),
        Heading("Plugins", keep_if_constant=True),
    )
    return Grid(name=EXPLAIN.name, title="Weighted scores and filters", columns=columns, rows=rows)


def _scores(node: NodeDecisionRow) -> str:
    return ", ".join(f"{plugin} {score}" for plugin, score in node.scores.items() if score is not None)


def _failure_answer(result: ExplainedFailure) -> Answer:
    """Report the state of a Service or other object at one time, with the chain of causes behind it."""
    fields = {
        "object": result.object,
        "state": result.state,
        "firstCause": result.first_cause,
        "atSeconds": result.at_s,
    }
    when = f"at {time_of_day(result.at_s, result.clock_s)}" if len(result.intervals) else "throughout the run"
    state = f"{result.object[0].upper()}{result.object[1:]} is {STATE_WORDS[result.state]} {when}."
    unknown = f"The dependencies of {join_names(result.unknown, 60)} are unknown"
    return Answer(
        verdict=result.verdict,
        headline=" ".join([state, *_root_cause(result)]),
        table=_causes_grid(result),
        blocks=list(_build_outage_blocks(result)),
        foot=Foot(not_checked=[f"{unknown}, so it may be down all the same."] if result.is_uncertain else []),
        details=lambda: [_unready_pods_grid(result), _history_grid(result)],
        list_tables=lambda: result.tables,
        document=lambda: tables_document("ExplainResult", result.tables.values(), **fields),
        beginning=result.beginning,
        about=ABOUT_OUTAGES,
        reports_baseline=True,
        is_namespace_filtered=True,
    )


def _root_cause(result: ExplainedFailure) -> Iterator[str]:
    """Yield a sentence on the root cause and, if that has ended, one on what the object still waits for.

    Yield nothing if the chain of causes holds only the object itself.
    """
    if len(causes := result.causes.records()) < 2:
        return
    if (until_s := causes[-1].until_s) is None:
        yield f"Root cause: {result.first_cause}."
        return
    yield f"Root cause: {result.first_cause}, until {time_of_day(until_s, result.clock_s)}."
    current = next(cause for cause in reversed(causes) if cause.until_s is None)
    if current is not causes[0]:
        yield f"It now waits for {current.object}."


def _build_outage_blocks(result: ExplainedFailure) -> Iterator[Block]:
    """Yield a block for each fix, on the unavailable pods that need it."""
    for fix in list_finding_fixes(result.fixes):
        pod = next(pod for pod in result.pods.records() if pod.workload in fix.subjects and pod.remedy)
        title = f"{join_names(fix.subjects, 44)}: pods are unavailable ({format_cause(pod.cause)})"
        yield Block(title=title, why=f"{pod.pod or pod.workload}: {str(pod.why).rstrip('.')}.", fixes=[fix])


def _causes_grid(result: ExplainedFailure) -> Grid:
    def format_state(cause: CauseChainRow) -> Cell:
        state = _state_cell(cause.state)
        if cause.until_s is None:
            return state
        return Cell(f"{state.text} until {time_of_day(cause.until_s, result.clock_s)}", "quiet")

    return draw_table(
        result.causes,
        "Chain of causes",
        "object",
        ("state", format_state),
        ("since_s", lambda cause: time_of_day(cause.since_s, result.clock_s)),
        (Heading("Cause"), lambda cause: cause.why),
    )


def _unready_pods_grid(result: ExplainedFailure) -> Grid:
    grid = draw_table(
        result.pods,
        "Unavailable pods",
        (Heading("Pod"), lambda pod: pod.pod or pod.workload),
        (Heading("Cause"), lambda pod: format_cause(pod.cause)),
        (Heading("Detail"), lambda pod: str(pod.why)),
    )
    return replace(grid, name="pods")


def _history_grid(result: ExplainedFailure) -> Grid:
    return draw_table(
        result.intervals,
        "History",
        ("from_s", lambda interval: time_of_day(interval.from_s, result.clock_s)),
        ("to_s", lambda interval: time_of_day(interval.to_s, result.clock_s)),
        ("state", lambda interval: _state_cell(interval.state)),
        "first_cause",
    )


def _state_cell(state: str) -> Cell:
    return Cell(STATE_WORDS[state], "bad" if state == "fails" else "warn")
