"""Choose the fixes of ``whatif``, and try them by making the same changes again together with each one."""

from collections import Counter
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from itertools import chain

from gxsim.analysis.base.change import Change
from gxsim.analysis.base.fix_table import Fix, Label, Measure, MeasuredFinding
from gxsim.analysis.base.result import tables_by_name
from gxsim.analysis.base.runs.work_budget import WORK_PER_DISPLACED_POD, estimate_work
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.outage.races import Outcome
from gxsim.analysis.failures.targets.suite import Suite
from gxsim.analysis.fit.placement.refusal_fixes import advise_on_pool_refusals
from gxsim.analysis.fixes.advice.adviser import Adviser, propose_for_races
from gxsim.analysis.fixes.advice.candidate import TrialFinding, draft_fix
from gxsim.analysis.fixes.advice.fix_sentences import describe_gains
from gxsim.analysis.fixes.advice.question import ChangedCluster, TrialReply
from gxsim.analysis.fixes.edits.revisions import Revision
from gxsim.analysis.fixes.edits.rollout_tables import DRAIN_OBSTACLES
from gxsim.analysis.fixes.remediation.chooser import list_reason_codes
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.commands.changes.diff.fixes import ChangeFixes, propose_old_values, with_nodes_first
from gxsim.commands.changes.diff.result import DiffResult
from gxsim.commands.changes.review.findings import ERROR, NO_ENDPOINT, Finding
from gxsim.commands.changes.review.fixes import find_new_harm, tabulate_measures
from gxsim.commands.changes.whatif.causes import ORDER_SUBJECT, POOL_SUBJECT, ChangeCauses, name_obstacle
from gxsim.commands.changes.whatif.result import WhatIf
from gxsim.util.memory_files import mounted

Compare = Callable[[Revision, Revision, Suite], WhatIf]
MAX_PLACES = 3


def fix_whatif(result: WhatIf, compare: Compare) -> list[Fix]:
    """Return the fixes for the findings, node pools and races of *result*, which *compare* has made."""
    review, causes = result.review, ChangeCauses(result)
    adviser, proposals = Adviser(causes.after), dict[str, Proposal]()
    traced = [replace(finding, fix=causes.propose(finding, adviser)) for finding in review.all_findings]
    fixes = ChangeFixes(replace(review, all_findings=tuple(traced)), prefers_old_values=False)
    findings: list[TrialFinding] = []
    shared, old_values = _share_candidates(fixes.findings, adviser), _undo_first_error(review, fixes.findings)
    for finding in fixes.findings:
        if obstacles := causes.list_obstacles(finding):
            for impact in obstacles:
                proposals[name_obstacle(impact)] = proposal = causes.propose_for_obstacle(impact, adviser)
                findings.append(_prepare_obstacle(result, finding, impact, proposal))
        else:
            trial = fixes.prepare(finding, shared.get(finding.key, ()))
            # An overload names no edit as its cause, but it may end with the edit that is behind an error.
            candidates = [*trial.candidates, *(old_values if finding.rule == "overload" else ())]
            findings.append(replace(trial, candidates=candidates, describe_shared_gain=_describe_shared_gain))
            if isinstance(finding.fix, Proposal):
                proposals[finding.key] = finding.fix
    ask = partial(_ask, result, compare)
    rows = fixes.find(findings, _repeat_changes(result), ask, _reply(result), _estimate_rollout_work(result))
    rows = [with_places(fix, proposals, adviser) for fix in rows]
    return [*rows, *_advise_on_pools(result), *_advise_on_races(result)]


def _undo_first_error(review: DiffResult, findings: Sequence[Finding]) -> list[Fix]:
    """Return the candidate that undoes the edit behind the first of *findings*, if that is an error and has one."""
    if not findings or findings[0].severity != ERROR:
        return []
    undoing = propose_old_values(findings[0], review.edits, review.object_changes)
    return [undoing] if undoing else []


def _describe_shared_gain(measured: Mapping[TrialFinding, MeasuredFinding]) -> str:
    """Word the gain for the first finding, and for those that the fix only reduces. The screen counts no errors."""
    first = next(iter(measured))
    return describe_gains({finding: value for finding, value in measured.items() if finding is first or value.after})


def with_places(fix: Fix, proposals: Mapping[str, Proposal], adviser: Adviser) -> Fix:
    """Give *fix* the place of its first subject, and unless it was tried, those of the others that need the same step.

    *proposals* has that of each subject. Many places are left out, because a reader could not tell which is whose.
    """
    lead = proposals.get(fix.subjects[0])
    only_adds_nodes = {change.option for change in fix.changes} == {"add_node"}
    if lead is None or only_adds_nodes:
        return replace(fix, places=())
    others = () if fix.changes else filter(None, map(proposals.get, fix.subjects[1:]))
    alike = [lead, *filter(lead.is_like, others)]
    places = tuple(dict.fromkeys(place for item in alike for place in adviser.list_candidates([item])[0].places))
    return replace(fix, places=places if len(places) <= MAX_PLACES else ())


def _share_candidates(findings: Sequence[Finding], adviser: Adviser) -> dict[str, list[Fix]]:
    """Return one list of candidates for the *findings* that have the same reason and kind of fix, by their keys."""
    by_reason: dict[Hashable, list[dict[str, Proposal]]] = {}
    for finding in findings:
        if isinstance(proposal := finding.fix, Proposal) and proposal.name and not finding.root_cause:
            groups = by_reason.setdefault((finding.rule, finding.severity, *list_reason_codes(finding.why)), [])
            if group := next((group for group in groups if all(map(proposal.is_like, group.values()))), None):
                group[finding.key] = proposal
            else:
                groups.append({finding.key: proposal})
    shared: dict[str, list[Fix]] = {}
    for group in chain.from_iterable(by_reason.values()):
        if len(group) > 1:
            shared |= dict.fromkeys(group, adviser.list_candidates(list(group.values())))
    return shared


def _estimate_rollout_work(result: WhatIf) -> int:
    """Estimate the work of making the changes of *result* in as many orders of pods as it has needed."""
    pods = sum(move.pods for move in result.difference.moves.records())
    orders = max(1, sum(len(runs.outcomes) for runs in result.order_runs))
    return orders * (estimate_work(result.before.state) + WORK_PER_DISPLACED_POD * pods)


def _prepare_obstacle(result: WhatIf, finding: Finding, impact: Impact, proposal: Proposal) -> TrialFinding:
    """Return one of the obstacles that *finding* stands for. A fix may rename its pod, so the cause is a surer key."""
    assert impact.obstacle is not None
    node, pod, cause = impact.obstacle.node, impact.obstacle.pod, str(impact.obstacle.cause)
    counts = Counter((row.node, str(row.cause)) for row in result.difference.drain_obstacles.records())
    where = (("node", node), ("cause", cause)) if counts[node, cause] == 1 else (("pod", pod),)
    cluster = result.before.case.cluster
    candidates = [with_nodes_first(draft_fix(item, cluster)) for item in proposal.candidates]
    gain = "it no longer blocks the drain" if impact.obstacle.blocks else "the drain no longer harms it"
    subjects = (name_obstacle(impact), finding.key)
    return TrialFinding(subjects, (Measure(DRAIN_OBSTACLES.name, "", where),), candidates, lambda *_: gain)


def _repeat_changes(result: WhatIf) -> Callable[[Sequence[Change]], Revision]:
    """Return a function that makes the changes of *result* and those of a fix, as one command line would."""
    first, last = result.revisions
    given = dict.fromkeys(change for revision in last.since(first) or () for change in revision.edit.changes)

    def apply(changes: Sequence[Change]) -> Revision:
        with mounted(*result.memory_files):
            return first.apply_changes([*(result.given_changes or given), *changes], result.variables)

    return apply


def _ask(result: WhatIf, compare: Compare, changed: ChangedCluster) -> TrialReply:
    again = compare(result.revisions[0], changed.revision, result.suite)
    return replace(_reply(again), harm=find_new_harm(result.review.all_findings, again.review.all_findings))


def _reply(result: WhatIf) -> TrialReply:
    others = tables_by_name(result.difference.drain_obstacles, result.root_causes)
    return TrialReply(tabulate_measures(result.review.all_findings) | others, result.verdict)


def _advise_on_pools(result: WhatIf) -> Iterator[Fix]:
    if result.difference.newly_pending:
        for fix in advise_on_pool_refusals(result.difference.pool_refusals):
            yield replace(fix, subjects=(POOL_SUBJECT, *fix.subjects))


def _advise_on_races(result: WhatIf) -> Iterator[Fix]:
    """Yield advice for the Services that go down only in other orders of pods, unless a finding has them."""
    reported = {finding.object for finding in result.review.all_findings if finding.rule == NO_ENDPOINT}
    races = result.races.keep(lambda race: race.outcome != Outcome.GOES_DOWN or race.object not in reported)
    for proposal in propose_for_races(races):
        yield Fix(Label.TO_DO, str(proposal) + ".", (ORDER_SUBJECT,))
