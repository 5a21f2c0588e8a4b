"""Choose the fixes of ``whatif``, and try them by making the same changes again together with each one."""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from gxsim.analysis.advice.adviser import Adviser, propose_for_races
from gxsim.analysis.advice.candidate import Candidate
from gxsim.analysis.advice.candidate import Finding as TrialFinding
from gxsim.analysis.advice.question import ChangedCluster, Reply
from gxsim.analysis.base.change import Change
from gxsim.analysis.base.fix_table import Fix, Label, Measure
from gxsim.analysis.edits.revisions import Revision
from gxsim.analysis.edits.rollouts import DRAIN_OBSTACLES
from gxsim.analysis.outage.impact import Impact
from gxsim.analysis.placement.refusal_fixes import advise_on_pool_refusals
from gxsim.analysis.remediation.proposal import Proposal
from gxsim.analysis.runs.races import Outcome
from gxsim.analysis.targets.suite import Suite
from gxsim.commands.changes.diff.fixes import ChangeFixes, with_nodes_first
from gxsim.commands.changes.review.findings import NO_ENDPOINT, Finding
from gxsim.commands.changes.review.fixes import find_new_harm, tabulate_measures, with_places
from gxsim.commands.changes.whatif.causes import ORDER_SUBJECT, POOL_SUBJECT, ChangeCauses, name_obstacle

if TYPE_CHECKING:
    from gxsim.commands.changes.whatif.whatif import WhatIf

Compare = Callable[[Revision, Revision, Suite], "WhatIf"]


def fix_whatif(result: "WhatIf", compare: Compare) -> list[Fix]:
    """Return the fixes for the findings, node pools and races of *result*, which *compare* has made."""
    review, causes = result.review, ChangeCauses(result)
    adviser, proposals = Adviser(causes.after), dict[str, Proposal]()
    traced = [replace(finding, fix=causes.propose(finding, adviser)) for finding in review.all_findings]
    fixes = ChangeFixes(replace(review, all_findings=tuple(traced)), prefers_old_values=False)
    findings: list[TrialFinding] = []
    for finding in fixes.findings:
        if obstacles := causes.list_obstacles(finding):
            for impact in obstacles:
                proposals[name_obstacle(impact)] = proposal = causes.propose_for_obstacle(impact, adviser)
                findings.append(_prepare_obstacle(result, finding, impact, proposal))
        else:
            findings.append(fixes.prepare(finding))
            if isinstance(finding.fix, Proposal):
                proposals[finding.key] = finding.fix
    rows = fixes.find(findings, _repeat_changes(result), partial(_ask, result, compare), _reply(result))
    places = {key: adviser.list_candidates([proposal])[0].places for key, proposal in proposals.items()}
    return [*(with_places(fix, places) for fix in rows), *_advise_on_pools(result), *_advise_on_races(result)]


def _prepare_obstacle(result: "WhatIf", finding: Finding, impact: Impact, proposal: Proposal) -> TrialFinding:
    """Return one of the obstacles that *finding* stands for. A fix may rename its pod, so the cause is a surer key."""
    assert impact.obstacle is not None
    node, pod, cause = impact.obstacle.node, impact.obstacle.pod, str(impact.obstacle.cause)
    counts = Counter((row["node"], str(row["cause"])) for row in result.difference.drain_obstacles.rows())
    where = (("node", node), ("cause", cause)) if counts[node, cause] == 1 else (("pod", pod),)
    cluster = result.before.case.cluster
    candidates = [with_nodes_first(Candidate.from_proposal(item, cluster)) for item in proposal.candidates]
    gain = "it no longer blocks the drain" if impact.obstacle.blocks else "the drain no longer harms it"
    subjects = (name_obstacle(impact), finding.key)
    return TrialFinding(subjects, (Measure(DRAIN_OBSTACLES.name, "", where),), candidates, lambda *_: gain)


def _repeat_changes(result: "WhatIf") -> Callable[[Sequence[Change]], Revision]:
    """Return a function that makes the changes of *result* and those of a fix, as one command line would."""
    first, last = result.revisions
    given = dict.fromkeys(change for revision in last.since(first) or () for change in revision.edit.changes)
    return lambda changes: first.apply_changes([*(result.given_changes or given), *changes], result.variables)


def _ask(result: "WhatIf", compare: Compare, changed: ChangedCluster) -> Reply:
    again = compare(result.revisions[0], changed.revision, result.suite)
    return replace(_reply(again), harm=find_new_harm(result.review.all_findings, again.review.all_findings))


def _reply(result: "WhatIf") -> Reply:
    tables = tabulate_measures(result.review.all_findings) | {DRAIN_OBSTACLES.name: result.difference.drain_obstacles}
    return Reply(tables, result.verdict)


def _advise_on_pools(result: "WhatIf") -> Iterator[Fix]:
    if result.difference.newly_pending:
        for fix in advise_on_pool_refusals(result.difference.pool_refusals):
            yield replace(fix, subjects=(POOL_SUBJECT, *fix.subjects))


def _advise_on_races(result: "WhatIf") -> Iterator[Fix]:
    """Yield advice for the Services that go down only in other orders of pods, unless a finding has them."""
    reported = {finding.object for finding in result.review.all_findings if finding.rule == NO_ENDPOINT}
    races = result.races.where(lambda race: race["outcome"] != Outcome.GOES_DOWN or race["object"] not in reported)
    for proposal in propose_for_races(races):
        yield Fix(Label.TO_DO, str(proposal) + ".", (ORDER_SUBJECT,))
