"""The report of ``gxsim check``: its errors and warnings as risks, most important first."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from gxsim.analysis.base.fix_table import Fix, list_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.stakes import Urgency
from gxsim.analysis.failures.targets.tiers import Tier
from gxsim.commands.changes.check.check import CheckResult
from gxsim.commands.changes.check.problems import CheckProblem
from gxsim.commands.changes.check.rules.access_rules import ESCALATION
from gxsim.commands.changes.check.rules.workload_rules import PINNED
from gxsim.commands.changes.review.file_line import FileLine
from gxsim.commands.changes.review.findings import ACCEPTED, ERROR, NOT_READY, UNRENDERED, Finding
from gxsim.commands.changes.review.report.finding_risks import finding_risk
from gxsim.commands.changes.review.report.findings import (
    count_severities,
    exceptions_grid,
    findings_grid,
    format_headline,
    idle_exceptions,
    name_suites,
    suite_document,
    with_accepted_risks,
)
from gxsim.commands.changes.review.report.unchecked import name_releases, unrendered_caveat, unrendered_document
from gxsim.kube.state import ClusterState, pod_workload_key
from gxsim.model.base.notes import CAPACITY_NOT_JUDGED, GapReason
from gxsim.model.k8s.names import name_in, namespace_in
from gxsim.report.capacity.names import MAX_TWO_LINES, first_that_fits, join_names
from gxsim.report.common.answer import Answer, Essential
from gxsim.report.common.assumed import assumed_caveats
from gxsim.report.common.block import Foot, NextStep
from gxsim.report.common.document import tables_document
from gxsim.report.common.risk import Risk, split_risks
from gxsim.report.common.risk_list import RiskList
from gxsim.report.common.short_node_names import name_node, with_short_node_names
from gxsim.report.failures.arrange_risks import merge_risks
from gxsim.report.failures.cause_headlines import describe_leading_failures, name_lose_target
from gxsim.report.failures.cause_risks import CauseRisks
from gxsim.report.failures.risks import GENERATED_SUFFIX
from gxsim.report.text.grid import Grid, Heading, row
from gxsim.report.text.table_drawing import draw_table
from gxsim.util.grouping import group_by
from gxsim.util.sentences import Option, Sentence, gxsim_command
from gxsim.util.units import counted

# What is found in spite of these gaps still holds.
ONLY_HIDE_FINDINGS = (
    GapReason.MISSING_PDBS,
    GapReason.MISSING_PODS,
    GapReason.MISSING_PVS,
    GapReason.MISSING_SERVICES,
    GapReason.UNKNOWN_CONTROLLER,
)
MAX_ROLLOUT_NAMES_WIDTH = 72


class FindingRisk(NamedTuple):
    """A *risk*, and the *finding* behind it."""

    risk: Risk
    finding: Finding


def check_answer(checked: CheckResult, *, with_fixes: bool = True) -> Answer:
    """Report the errors and warnings of *checked* as risks. A headline alone needs no fixes, whose trials take time."""
    failures = checked.problems.failures
    state = failures.judge.classifier.state
    ranked = _list_risks(checked, list_fixes(checked.fixes) if with_fixes else ())
    scope = counted(checked.workloads, "workload") + (f" in {checked.namespace}" if checked.namespace else "")
    headline = _headline(checked, failures, ranked) if ranked else f"No errors or warnings in {scope}."
    bound = ""
    if checked.is_unseen and not (checked.unrendered or ranked):
        headline = bound = "Nothing was checked, because the input has no Kubernetes object."
    elif checked.is_unseen and checked.verdict is Verdict.UNKNOWN:
        seen = f"Only {scope} checked" if checked.workloads else "No workload was checked"
        headline, bound = f"{seen}: {name_releases(checked.unrendered)} could not be rendered.", f"{seen}."
    elif ranked and checked.gaps and all(gap.reason in ONLY_HIDE_FINDINGS for gap in checked.gaps):
        bound = with_accepted_risks(headline, checked.all_findings)
    risks, more = [item.risk for item in ranked], []
    if checked.verdict is Verdict.UNKNOWN and any(gap.reason is GapReason.UNRENDERED for gap in checked.gaps):
        # The gaps already say how to render each release.
        risks = [item.risk for item in ranked if item.finding.rule != UNRENDERED]
        more.append(Sentence("To accept releases that are not rendered, add ", Option("--allow-unrendered"), "."))
    unready = [item.risk for item in ranked if item.finding.rule == NOT_READY]  # their counts of pods are per workload
    risks = [
        replace(risk, trigger="in each") if risk.subjects[1:] and risk.parts[0] in unready else risk
        for risk in merge_risks(risks)
    ]
    answer = Answer(
        verdict=checked.verdict,
        headline=with_accepted_risks(headline, checked.all_findings),
        bound=bound,
        risks=risks,
        foot=Foot(
            findings=[
                *_describe_stalling_rollouts(checked, ranked, risks),
                *idle_exceptions(checked.exceptions),
                *_count_findings(checked, ranked),
            ],
            checked=name_suites(checked.suite),
            assumed=assumed_caveats(_find_deciding(ranked).finding.assumption if ranked else None),
            not_checked=list(_list_gaps(checked)),
            more=more,
            next_step=_choose_next_step(checked, ranked[0], state) if ranked else None,
        ),
        details=lambda: _detail_grids(checked),
        list_tables=lambda: checked.tables,
        document=lambda: tables_document(
            "CheckResult",
            checked.tables.values(),
            verdict=str(checked.verdict),
            passed=not checked.fails,
            unknown=checked.unknown,
            unrendered=unrendered_document(checked.unrendered),
            capacityJudged=checked.is_capacity_judged,
            **suite_document(checked.suite),
        ),
        main_table="findings",
        beginning=checked.beginning.filter_by_namespace(checked.namespace),
        reports_baseline=True,
        is_namespace_filtered=True,
    )
    return with_short_node_names(answer, state)


def _count_findings(checked: CheckResult, ranked: Sequence[FindingRisk]) -> list[str]:
    """Count the errors and warnings by their causes, and the accepted findings by their objects."""
    accepted = {(item.rule, item.object): item for item in checked.all_findings if item.severity == ACCEPTED}
    counts = count_severities([*(item.finding for item in ranked), *accepted.values()])
    return [f"In all, gxsim found {counts}."] if counts else []


def _list_gaps(checked: CheckResult) -> Iterator[str]:
    if checked.has_assumed_nodes and checked.workloads:
        yield Essential(f"{CAPACITY_NOT_JUDGED}.")
    has_finding = any(finding.rule == UNRENDERED and finding.needs_action for finding in checked.all_findings)
    if not (has_finding or any(gap.reason is GapReason.UNRENDERED for gap in checked.gaps)):
        yield from unrendered_caveat(checked.unrendered)
    yield from (f"{text}." for text in checked.unknown if text not in (CAPACITY_NOT_JUDGED, *checked.access_gaps))


def _find_deciding(ranked: Sequence[FindingRisk]) -> FindingRisk:
    """Return the first of *ranked* that sets the verdict."""
    return max(ranked, key=lambda item: item.finding.verdict)


def _headline(checked: CheckResult, failures: Assessment, ranked: Sequence[FindingRisk]) -> str:
    """Describe the first risk. Add the one that sets the verdict, or else the worst that a node failure does."""
    first, deciding = ranked[0], _find_deciding(ranked)
    headline = _describe_risk(checked, failures, first)
    if deciding is not first and deciding.risk.tier is Tier.SECURITY:
        count = sum(item.risk.tier is Tier.SECURITY and item.finding.severity == ERROR for item in ranked)
        return f"{headline} The check also finds {counted(count, 'security error')}."
    if deciding is not first:
        return f"{headline} {_describe_risk(checked, failures, deciding)}"
    failure, finding = _find_failure(ranked), first.finding
    # A risk would distract from an outage under way. The other findings describe a failure themselves.
    if failure is None or finding.verdict >= Verdict.OUTAGE or finding.miss or finding.failure:
        return headline
    sentences = (_describe_risk(checked, failures, failure, with_hosts=with_hosts) for with_hosts in (True, False))
    return first_that_fits(*(f"{headline} {sentence}" for sentence in sentences), headline, max_length=MAX_TWO_LINES)


def _describe_risk(checked: CheckResult, failures: Assessment, item: FindingRisk, *, with_hosts: bool = True) -> str:
    """Say in a sentence what is wrong, under the name that the block of *item* has."""
    risk, finding = item
    title = f"{risk.name}: {risk.outcome}."
    if risk.root_cause and not finding.miss:
        sentence = describe_leading_failures(failures, [risk], checked.beginning, with_hosts=with_hosts)
        return sentence or (format_headline(finding) if finding.object in risk.keys else title)
    if finding.object not in risk.keys or GENERATED_SUFFIX.search(finding.object):
        return title
    return first_that_fits(format_headline(finding), title)


def _find_failure(ranked: Sequence[FindingRisk]) -> FindingRisk | None:
    """Return the first of *ranked* that is about a failure, unless only tools and test environments have any."""
    failures = (item for item in ranked if item.risk.root_cause or item.finding.failed_node)
    return next((item for item in failures if not item.risk.stake.is_minor or item is ranked[0]), None)


def _choose_next_step(checked: CheckResult, first: FindingRisk, state: ClusterState) -> NextStep | None:
    """Suggest the command that says more about the *first* risk, if one does. Assumed nodes have no names."""
    if checked.has_assumed_nodes:
        return None
    cause, subject = first.risk.root_cause, str(first.risk.subject)
    if target := name_lose_target(cause) if cause is not None and cause.failed else first.finding.failed_node:
        return NextStep("See what that failure stops", gxsim_command("lose", name_node(state, target)))
    if first.risk.stake.urgency is Urgency.BLOCKS_ANY_DRAIN:
        pods = (pod for pod in state.bound_pods().tolist() if pod_workload_key(state, pod) == subject)
        node = next((name_node(state, state.node_name(int(state.pod_node[pod]))) for pod in pods), None)
        return NextStep("Simulate the blocked drain", gxsim_command("drain", node)) if node else None
    if any(pod_workload_key(state, pod) == subject for pod in state.pending_pods()):
        return NextStep("See why no node takes the pod", gxsim_command("explain", subject))
    return None


def _describe_stalling_rollouts(
    checked: CheckResult, ranked: Sequence[FindingRisk], risks: Sequence[Risk]
) -> list[str]:
    """Name the workloads whose next rollout can stall, unless the blocks of *risks* already say so of each."""
    stalls = [item for item in checked.all_findings if item.stalls_rollout and item.needs_action]
    in_blocks = {(risk.name, risk.harm) for risk in split_risks(RiskList.of(risks).blocks)}
    shown = [item.finding for item in ranked if (item.risk.name, item.risk.harm) in in_blocks]
    if all(finding in shown for finding in stalls):
        return []
    stalls.sort(key=lambda finding: finding.rating.rank)
    names = join_names([finding.object for finding in stalls], MAX_ROLLOUT_NAMES_WIDTH)
    return [f"The next rollout of {names} can stall."]


def _detail_grids(checked: CheckResult) -> Iterator[Grid]:
    where = Heading("Where"), lambda record: str(FileLine(record.file, record.line))
    step = Heading("Step", column="step")
    yield findings_grid(checked.all_findings, checked.fixes)
    yield draw_table(checked.not_restartable, "Pods that cannot be recreated", "pod", "stage", "field", where)
    yield _single_points_grid(checked)
    yield draw_table(checked.escalation_paths, "Paths to cluster-admin", "workload", step, "how", where)
    yield draw_table(checked.powers, "Risky RBAC permissions", "subject", "power", "scope", "binding", where)
    not_checked = tuple(row(f"{text}.") for text in checked.access_gaps)
    yield Grid(
        name="access_gaps",
        title="Permissions",
        columns=(Heading("Not checked", keep_if_constant=True),),
        rows=not_checked,
    )
    yield _pod_security_grid(checked)
    yield exceptions_grid(checked.exceptions)
    by_namespace = group_by(checked.lone_replicas, namespace_in)
    yield Grid(
        name="lone_replicas",
        title="Single replicas without known dependants",
        columns=(Heading("Namespace"), Heading("Workloads", keep_if_constant=True)),
        rows=tuple(row(namespace, ", ".join(map(name_in, keys))) for namespace, keys in by_namespace.items()),
    )


def _single_points_grid(checked: CheckResult) -> Grid:
    affected = defaultdict[tuple[str, str], list[str]](list)
    for point in checked.single_points.records():
        affected[point.lost, point.state].append(point.failing.removeprefix("Service "))
    return Grid(
        name=checked.single_points.name,
        title="Single points of failure",
        columns=(Heading("Failure"), Heading("Effect"), Heading("Affected", keep_if_constant=True)),
        rows=tuple(row(*key, ", ".join(names)) for key, names in affected.items()),
    )


def _pod_security_grid(checked: CheckResult) -> Grid:
    by_check = group_by(checked.pod_security.records(), lambda violation: (violation.level, violation.reason))
    return Grid(
        name=checked.pod_security.name,
        title="Pod Security violations",
        legend=Sentence("Add ", Option("-o", "csv"), " ", Option("--table", "pod_security"), " for all fields."),
        columns=(Heading("Level"), Heading("Check"), Heading("Workloads", numeric=True), Heading("Example")),
        rows=tuple(row(*key, str(len(failed)), failed[0].workload) for key, failed in sorted(by_check.items())),
    )


def _list_risks(checked: CheckResult, fixes: Sequence[Fix]) -> list[FindingRisk]:
    """Return a risk for each problem of *checked*, with its rows of *fixes*, most important first."""
    failures = checked.problems.failures
    words = CauseRisks(failures, checked.beginning)
    by_subject: dict[str, list[Fix]] = {}
    for fix in fixes:
        for subject in fix.subjects:
            by_subject.setdefault(subject, []).append(fix)
    risks = []
    for problem in checked.problems.ranked:
        if problem.record:
            risk = replace(words.describe_record(problem.record), level=problem.finding.severity)
        else:
            risk = finding_risk(failures.judge, problem.finding, failures.mechanisms)
        # Those with one fix share a block, however their paths begin, or whichever node they are pinned to.
        if problem.finding.rule in (ESCALATION, PINNED):
            risk = replace(risk, cause_key=problem.finding.rule)
        risk = replace(risk, fixes=tuple(by_subject.get(problem.subjects[0], ())))
        risks.append(FindingRisk(replace(risk, place=_locate(checked, problem, risk)), problem.finding))
    return sorted(risks, key=lambda item: item.risk.stake.rank)


def _locate(checked: CheckResult, problem: CheckProblem, risk: Risk) -> str:
    """Give the file and line of the finding, if it is about the subject of *risk*. Nobody edits a snapshot."""
    finding = problem.finding
    if checked.beginning.running or (problem.record and finding.object not in risk.keys):
        return ""
    return str(finding.location)
