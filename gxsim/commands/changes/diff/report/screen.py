"""The report of ``gxsim diff``: each changed object with its consequences, as in ``terraform plan``."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from itertools import islice
from math import inf
from typing import Any

from gxsim.analysis.base.fix_table import list_fixes, select_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.commands.changes.diff.finding_order import ANY_RESTART, find_lead, is_outage
from gxsim.commands.changes.diff.report.cause_blocks import CauseBlock, list_cause_blocks
from gxsim.commands.changes.diff.report.changes_table import (
    CHANGES_TABLE,
    changes_grid,
    format_field,
)
from gxsim.commands.changes.diff.report.comment import format_acceptance, format_comment
from gxsim.commands.changes.diff.report.unchanged import NO_EFFECT
from gxsim.commands.changes.diff.result import DiffResult
from gxsim.commands.changes.diff.rules.connection_table import CLOSES, OPENS
from gxsim.commands.changes.diff.rules.removal import RECREATED
from gxsim.commands.changes.review.base.edits import ChangeType
from gxsim.commands.changes.review.file_line import FileLine
from gxsim.commands.changes.review.findings import (
    ACCEPTED,
    ERROR,
    INFO,
    NOT_JUDGED,
    UNRENDERED,
    Finding,
    qualified_name,
)
from gxsim.commands.changes.review.report.findings import (
    MAX_HEADLINE_LENGTH,
    describe_objectives,
    exceptions_grid,
    findings_grid,
    format_headline,
    idle_exceptions,
    name_suites,
    suite_document,
    with_accepted_risks,
)
from gxsim.commands.changes.review.report.unchecked import (
    describe_unchecked,
    name_releases,
    unrendered_caveat,
    unrendered_document,
)
from gxsim.commands.changes.review.suite.expectation_rules import AS_BEFORE, HOLDS, NO_OBJECT, UNDECIDED
from gxsim.loader.render.placeholders import ABOUT_PLACEHOLDERS
from gxsim.model.base.notes import ASSUMED, CAPACITY_NOT_JUDGED
from gxsim.model.k8s.names import namespace_in
from gxsim.report.capacity.names import MAX_TWO_LINES, first_that_fits
from gxsim.report.capacity.placement import moves_grids, totals_by_node_grid
from gxsim.report.capacity.scale_down import describe_drift, drift_grids
from gxsim.report.common.answer import Answer, Detail
from gxsim.report.common.assumed import assumed_caveats
from gxsim.report.common.block import Foot
from gxsim.report.common.caveats import notes_grid
from gxsim.report.common.cost import cost_lines
from gxsim.report.common.document import tables_document
from gxsim.report.common.gaps import explain_gaps
from gxsim.report.common.input_summary import input_summary_document
from gxsim.report.failures.unknown_starts import describe_unprobed
from gxsim.report.sections.node_pools import describe_pool_response, pool_grids
from gxsim.report.text.formatting import approximate_duration, listed, plural
from gxsim.report.text.grid import Cell, Grid, Heading, row
from gxsim.report.text.name_lists import current_name_lists, use_name_lists
from gxsim.report.text.table_drawing import draw_table
from gxsim.util.units import counted

MAX_NAMED = 3
MAX_BLOCKS = 4  # the table of changes has the other findings
ROLLOUT_RULES = ("refused", "no-endpoint", "not-ready", "held", "duplicate", NOT_JUDGED, UNRENDERED)
STOPPED_STATES = (("replicas", "0"), ("pod-security", "refused"))  # rule, and state after the change
VERBS = {ChangeType.ADD: "adds", ChangeType.UPDATE: "edits", ChangeType.REMOVE: "removes"}
DRIFT_TITLES = ("different", "only in the manifests", "only in the snapshot")


def diff_answer(
    review: DiffResult, namespace: str = "", *, is_complete: bool = False, with_fixes: bool = True
) -> Answer:
    """Report what a change does to *namespace*, or to the whole cluster. *is_complete* lists every finding in full.

    Trying fixes takes time, which *with_fixes* can turn off.
    """
    if not with_fixes:
        review = review.with_fixes(tuple)
    is_complete = is_complete or current_name_lists().is_complete
    scoped = review.in_namespace(namespace)
    causes = list_cause_blocks(scoped)[: None if is_complete else MAX_BLOCKS]
    drift, pools = _drift(review, namespace), (scoped.new_nodes, scoped.pool_refusals)
    is_unsafe = scoped.verdict.is_error and scoped.verdict is not Verdict.DATA_LOSS
    return Answer(
        verdict=scoped.verdict,
        status="UNSAFE" if is_unsafe else "",
        headline=with_accepted_risks(_with_second_cause(_headline(scoped, namespace), causes), scoped.all_findings),
        blocks=[cause.block for cause in causes],
        table=changes_grid(_without_findings_of(causes, scoped), is_complete=is_complete),
        foot=_build_foot(review, scoped, drift),
        details=lambda: [
            *_detail_grids(scoped, drift, is_complete=is_complete),
            *drift_grids(scoped.drifted_nodes),
            *pool_grids(*pools),
        ],
        list_tables=lambda: review.tables,
        document=lambda: _document(review, scoped, drift),
        main_table="moves",
        beginning=_relevant_input(review),
        reports_baseline=not review.has_effect,
        cluster_wide_parts="node metrics",
        unfiltered_tables=[CHANGES_TABLE, review.connection_changes.name],
        new_namespaces=review.namespaces,
    )


@use_name_lists(None)
def diff_comment(review: DiffResult, namespace: str = "") -> str:
    """Return the pull request comment. If findings fail the gate, it has the exceptions that accept them."""
    exceptions = review.propose_exceptions(namespace)
    acceptance = format_acceptance(exceptions, review.suite_file) if exceptions else ""
    if review.has_assumed_nodes and review.beginning:  # the settings of a made-up cluster tell a reviewer nothing
        notes = tuple(note for note in review.beginning.notes if note.category != ASSUMED or note.first)
        review = replace(review, beginning=replace(review.beginning, notes=notes))
    return format_comment(explain_gaps(diff_answer(review, namespace, is_complete=True)), namespace, acceptance)


def _without_findings_of(causes: Sequence[CauseBlock], review: DiffResult) -> DiffResult:
    shown = {finding.key for cause in causes for finding in cause.findings}
    return replace(review, all_findings=tuple(item for item in review.all_findings if item.key not in shown))


def _build_foot(review: DiffResult, scoped: DiffResult, drift: dict[str, list[str]]) -> Foot:
    """Say what was simulated, and what was not. For the arguments, see ``_document``."""
    has_own_rollout = not _is_rollout_reported(scoped)
    effects = list(_describe_rollout_effects(scoped)) if has_own_rollout else []
    restart_fixes = select_fixes(list_fixes(scoped.fixes), [ANY_RESTART]) if scoped.downtime_fixes else ()
    findings = [
        *_describe_other_namespaces(review, scoped),
        *effects,
        *(Detail("To avoid the downtime: ", fix.text) for fix in restart_fixes[:1]),
        *describe_drift(scoped.drifted_nodes),
        *describe_pool_response(None, scoped.pool_refusals),
        *_describe_expectations(review, AS_BEFORE, "Before this change, the cluster already missed {}."),
        *idle_exceptions(review.exceptions, is_change=True),
    ]
    checked = [
        _count_changes(scoped),
        *describe_objectives(scoped.objectives),
        _describe_smooth_rollout(scoped) if has_own_rollout and not effects else "",
        _side_effects(scoped),
        *describe_pool_response(scoped.new_nodes, None, with_price=False),
        *_cost(scoped),
        *name_suites(review.suite),
    ]
    assumed = assumed_caveats(scoped.worst_finding.assumption if scoped.worst_finding else None)
    if drifted := [name for names in drift.values() for name in names]:
        assumed.append(f"The old manifests are applied, although the snapshot differs in {listed(drifted, 2)}.")
    gaps = list(_list_gaps(review, scoped))
    return Foot(findings=findings, checked=list(filter(None, checked)), assumed=assumed, not_checked=gaps)


def _document(review: DiffResult, scoped: DiffResult, drift: dict[str, list[str]]) -> dict[str, Any]:
    """Build the JSON document of the diff.

    *review* is the cluster-wide result and *scoped* is its part in the requested namespace. *drift* lists the objects
    in which the snapshot and the old manifests differ, by kind of difference.
    """
    parts = "; ".join(f"{title}: {', '.join(names)}" for title, names in drift.items())
    return tables_document(
        "DiffResult",
        replace(review, connection_changes=scoped.connection_changes).tables.values(),
        hasEffect=scoped.has_effect,
        verdict=str(scoped.verdict),
        passed=not scoped.fails,
        drift=f"The old manifests differ from the snapshot and are assumed applied ({parts})." if drift else "",
        unchecked=[
            *dict.fromkeys(entry.subject for entry in review.changed_unrendered),
            *review.unjudged,
            *review.lacking,
        ],
        unrendered=unrendered_document(scoped.unrendered),
        capacityJudged=not review.has_assumed_nodes,
        **suite_document(review.suite),
        **(input_summary_document(review.beginning) if review.beginning else {}),
    )


def _relevant_input(review: DiffResult) -> InputSummary | None:
    """Return the input summary. If the change has no effect, keep only the notes that could hide one."""
    if review.has_effect or review.beginning is None:
        return review.beginning
    notes = tuple(note for note in review.beginning.notes if note.about == ABOUT_PLACEHOLDERS)
    return replace(review.beginning, notes=notes, unknown_needs=(0, 0))


def _headline(review: DiffResult, namespace: str) -> str:
    worst = review.worst_finding
    if review.changed_unrendered and review.verdict is Verdict.UNKNOWN:
        return f"The change cannot be judged: {name_releases(review.changed_unrendered)} could not be rendered."
    is_decided = review.verdict is not Verdict.UNKNOWN
    if worst and (is_decided or worst.rule == NOT_JUDGED or worst.verdict is Verdict.UNKNOWN):
        lead = find_lead(review.all_findings, worst)
        return f"{format_headline(lead)} {format_headline(worst)}" if lead else format_headline(worst)
    unchecked = [*review.unjudged, *review.lacking]
    if worst:
        return format_headline(worst) + (" Other edits were not checked." if unchecked else "")
    if unchecked:
        return _unknown_headline(unchecked)
    gaps = review.unexcused_interruptions
    if services := [gap.service for gap in gaps.records() if gap.for_good]:
        return f"The rollout takes down {listed(services, 2)}, as any restart would."
    if unready := [str(rollout.workload.ref) for rollout in review.unready_rollouts.records()]:
        return f"The change adds no risk. Pods of {listed(unready, 2)} do not become Ready, as before."
    if len(gaps) or review.stopped:
        return "The change adds no risk. Its rollout has the downtime of any restart."
    if review.allowed_downtime:
        return "The downtime of the rollout is within its targets."
    if not review.has_effect:
        return NO_EFFECT
    if any(finding.severity == ACCEPTED for finding in review.all_findings):
        return "Exceptions accept all findings of the change."
    if any(finding.impacts for finding in review.all_findings):
        return "The outages that the change adds are within their recovery targets."
    return f"The change adds no risk in {namespace}." if namespace else "The change adds no risk."


def _with_second_cause(headline: str, causes: Sequence[CauseBlock]) -> str:
    """Add the worst effect of the second cause of errors to a *headline* of one short sentence."""
    errors = [[finding for finding in cause.findings if finding.severity == ERROR] for cause in causes]
    if len(errors := list(filter(None, errors))) < 2 or headline not in map(format_headline, errors[0]):
        return headline
    second = format_headline(next(filter(is_outage, errors[1]), errors[1][0]))
    return first_that_fits(f"{headline} {second}", headline, max_length=MAX_TWO_LINES)


def _unknown_headline(unchecked: Sequence[str]) -> str:
    """Name what could not be checked, in the longest wording that fits."""
    summary = "The effect of the change is unknown"
    headlines = (f"{summary}: cannot check {listed(unchecked, 2)}.", f"Cannot check {listed(unchecked, 1)}.")
    return next((text for text in headlines if len(text) <= MAX_HEADLINE_LENGTH), f"{summary}.")


def _count_changes(review: DiffResult) -> str:
    """Count the objects to add, change and remove, and the expectations that hold, as sentences."""
    counts = Counter(change.action for change in review.object_changes)
    sentences = []
    if counts:
        actions = [f"{verb} {counted(counts[action], 'object')}" for action, verb in VERBS.items() if counts[action]]
        sentences.append(f"The change {listed(actions)}.")
    if held := sum(row.verdict == HOLDS for row in review.expected.records()):
        sentences.append(f"{counted(held, 'expectation')} {plural(held, 'holds', 'hold')}.")
    return " ".join(sentences)


def _is_rollout_reported(review: DiffResult) -> bool:
    """Return True if a finding, a drain obstacle or the headline says what the rollout does."""
    has_finding = any(map(_concerns_rollout, review.all_findings))
    return has_finding or bool(len(review.drain_obstacles) or len(review.unready_rollouts))


def _describe_smooth_rollout(review: DiffResult) -> str:
    """Say that the rollout takes nothing down, or return "" if there is none."""
    if not review.has_effect:
        return f"The rollout restarts {listed(review.replaced, MAX_NAMED)} without downtime." if review.replaced else ""
    # Beside a finding on the next rollout, "no downtime" would read as its denial.
    if not review.rolled_out or any(finding.rule == "strategy" for finding in review.all_findings):
        return ""
    is_timed = review.rollout_s >= 10 and not review.has_argo_rollout
    duration = f", and takes {approximate_duration(review.rollout_s)}" if is_timed else ""
    is_qualified = review.interrupted_anyway or any(finding.rule == "removed" for finding in review.all_findings)
    return f"The rollout causes no {'other ' if is_qualified else ''}downtime{duration}."


def _describe_rollout_effects(review: DiffResult) -> Iterator[str]:
    """Yield a sentence each on the Services that go down, the other workloads that stop, and the rollouts that wait."""
    if len(review.down_services):
        gaps = [
            f"{gap.service} ({approximate_duration(inf if gap.none_s is None else gap.none_s)})"
            for gap in review.down_services.records()
        ]
        remark = "as any restart would" if len(review.unexcused_interruptions) else "which the suite allows"
        yield f"The rollout takes down {listed(gaps, 2)}, {remark}."
    if review.stopped:
        yield f"All pods of {listed(review.stopped, 2)} stop before new ones start."
    for held in islice(review.held_rollouts.records(), MAX_NAMED):
        yield f"{held.workload.ref} keeps old pods ({held.why})."
    if review.unprobed_services and not (len(review.down_services) or review.stopped):
        yield describe_unprobed(review.unprobed_services)


def _concerns_rollout(finding: Finding) -> bool:
    """Return True if *finding* already describes the rollout, such as pods that are rejected, unready or recreated."""
    if finding.is_symptom or (finding.rule in ROLLOUT_RULES and finding.severity != INFO):
        return True
    return finding.after == RECREATED or (finding.rule, finding.after) in STOPPED_STATES


def _side_effects(review: DiffResult) -> str:
    """Say how many connections the change opens and closes, and what it improves."""
    pairs = Counter[str]()
    for change in review.connection_changes.records():
        pairs[change.change] += change.pairs
    sentences = (
        [f"The change opens {counted(pairs[OPENS], 'connection')} and closes {pairs[CLOSES]:,}."] if pairs else []
    )
    if review.gain:
        sentences.append(f"{review.gain}.")
    return " ".join(sentences)


def _cost(review: DiffResult) -> list[str]:
    """Return sentences on how the cost of the nodes changes, or none if a finding already reports that."""
    if review.has_assumed_nodes or any(finding.rule == "cost" for finding in review.all_findings):
        return []
    return cost_lines(review.cost)


def _describe_other_namespaces(review: DiffResult, scoped: DiffResult) -> Iterator[str]:
    """Yield a sentence on the errors of *review* that its part *scoped* lacks."""
    kept = set(map(id, scoped.all_findings))
    hidden = (finding for finding in review.all_findings if finding.severity == ERROR and id(finding) not in kept)
    if namespaces := sorted({finding.namespace for finding in hidden}):
        yield f"The change also causes errors in {listed(namespaces, MAX_NAMED)}."


def _list_gaps(review: DiffResult, scoped: DiffResult) -> Iterator[str]:
    """Yield a sentence on each part of *review* that was skipped. *scoped* is its part in the requested namespace."""
    if all(finding.rule != UNRENDERED for finding in scoped.all_findings):
        yield from unrendered_caveat(scoped.changed_unrendered)
    yield from describe_unchecked(review.unjudged, review.lacking, scoped.unmeasured_limits)
    if review.has_assumed_nodes:
        yield f"{CAPACITY_NOT_JUDGED}."
    changed = {entry.key for entry in review.changed_unrendered}
    yield from unrendered_caveat([entry for entry in scoped.unrendered if entry.key not in changed], "unchanged")
    yield from _describe_expectations(review, UNDECIDED, "Part of {} could not be simulated, so it may not hold.")
    yield from _describe_expectations(review, NO_OBJECT, "Nothing matches {} any more.")


def _describe_expectations(review: DiffResult, verdict: str, template: str) -> Iterator[str]:
    if texts := [row.expectation for row in review.expected.records() if row.verdict == verdict]:
        yield template.format(listed(texts, 2))


def _drift(review: DiffResult, namespace: str) -> dict[str, list[str]]:
    """Return the objects in which snapshot and old manifests differ, by the kind of difference."""
    drift = defaultdict(list)
    for title, subjects in zip(DRIFT_TITLES, review.drift, strict=True):
        for subject in subjects:
            if not namespace or namespace_in(subject) in ("", namespace):
                drift[title].append(subject)
    return dict(drift)


def _detail_grids(review: DiffResult, drift: dict[str, list[str]], *, is_complete: bool) -> Iterator[Grid]:
    yield findings_grid(review.all_findings, review.fixes)
    fields = [(change.key, field) for change in review.object_changes for field in change.fields]
    yield Grid(
        name="fields",
        title="Changed fields",
        columns=(Heading("Object"), Heading("Field", keep_if_constant=True)),
        rows=tuple(row(f"{key[0]} {qualified_name(key)}", format_field(key[0], field)) for key, field in fields),
    )
    yield _connections_grid(review)
    unready = Heading("Not ready", column="unready")
    yield draw_table(review.unready_rollouts, "Pods that do not become Ready", "workload", unready, "why")
    yield draw_table(review.expected, "Expectations", "expectation", "verdict", "object", "observed")
    yield exceptions_grid(review.exceptions)
    if review.has_effect:
        if not (is_complete and review.has_assumed_nodes):  # a reviewer learns nothing from made-up nodes
            yield from moves_grids(review.moves)
        yield totals_by_node_grid(review)
    elif review.beginning:
        other_notes = [note for note in review.beginning.notes if note.about != ABOUT_PLACEHOLDERS]
        yield replace(notes_grid(other_notes), title="Other notes")
    yield Grid(
        name="drift",
        title="Drift before the change",
        legend="The old manifests are assumed to be applied.",
        columns=(Heading("Object"), Heading("Drift", keep_if_constant=True)),
        rows=tuple(row(subject, title) for title, subjects in drift.items() for subject in subjects),
    )


def _connections_grid(review: DiffResult) -> Grid:
    kept = partial(Heading, keep_if_constant=True)
    return draw_table(
        review.connection_changes,
        "Connections",
        (kept("Change"), lambda change: Cell(change.change, "warn" if change.change == OPENS else "")),
        (kept("From"), lambda change: str(change.from_)),
        (kept("To"), lambda change: str(change.to)),
        (kept("Ports"), lambda change: change.ports if change.is_certain else f"{change.ports} (possibly)"),
        (kept("Where"), lambda change: str(FileLine(change.file, change.line))),
    )
