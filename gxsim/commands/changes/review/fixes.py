"""Turn findings into what ``try_fix`` needs: their measures, their candidates, and the reply to a repeated question."""

from collections.abc import Iterable, Sequence

from gxsim.analysis.base.fix_table import Fix, Label, Measure, tabulate_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fixes.advice.candidate import TrialFinding, draft_fix
from gxsim.analysis.fixes.advice.fix_sentences import describe_downtime, describe_untried
from gxsim.analysis.fixes.remediation.fixes import Objection, ObjectionCode
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.commands.changes.review.findings import (
    CLUSTER,
    ERROR,
    FINDINGS,
    NO_ENDPOINT,
    NOT_JUDGED,
    NOT_READY,
    UNRENDERED,
    WARNING,
    Finding,
    findings_table,
)
from gxsim.model.base.table import AnyTable
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.spec.suite import DATA_LOSS
from gxsim.util.units import counted

ASKS_FOR_INPUT = (NOT_JUDGED, UNRENDERED)
# A new warning of these rules rejects a fix. The others name a price, such as the cost of a node.
HARMFUL_WARNINGS = frozenset({NO_ENDPOINT, NOT_READY, DATA_LOSS, "preempted", "overload", "quota", "refused"})
GAINS = {
    NOT_READY: "its pods become Ready",
    "drain": "the PDB no longer blocks a drain",
    "pinned": "another node can then run its pods",
    "strategy": "the next rollout succeeds",
    "capacity": "the pods fit with one node down",
    "restart": "its pods can restart",
    "quota": "admission accepts its pods",
}


def measure_finding(finding: Finding) -> Measure:
    """Return the rows of the table ``findings`` that a fix for *finding* must remove, or whose downtime it must cut."""
    where = (("object", finding.object), ("rule", finding.rule))
    if finding.downtime:
        return Measure(FINDINGS.name, "downtime_s", where)
    if _counts_pending_pods(finding):
        return Measure(FINDINGS.name, "after", where)
    return Measure(FINDINGS.name, "", (*where, ("severity", finding.severity)))


def _counts_pending_pods(finding: Finding) -> bool:
    """Return True if a node failure leaves more pods Pending. Its row remains after a fix if the requests grow too."""
    if finding.rule != "capacity" or finding.object != CLUSTER or not finding.before:  # check compares nothing
        return False
    return int(finding.after) > int(finding.before)


def build_trial_finding(finding: Finding, candidates: Sequence[Fix]) -> TrialFinding:
    """Return *finding* with its *candidates*, as ``try_fix`` takes it."""

    def describe_gain(before: float, after: float) -> str:
        if finding.downtime:
            return describe_downtime(before, after)
        if after and _counts_pending_pods(finding):
            return f"a node failure then leaves only {counted(round(after), 'pod')} Pending"
        if finding.rule == "drain" and finding.impacts:
            return "the drain no longer does this harm"
        return GAINS.get(finding.rule, "that prevents it")

    return TrialFinding((finding.key,), (measure_finding(finding),), candidates, describe_gain)


def list_candidates(finding: Finding, cluster: Cluster) -> list[Fix]:
    """Return what the rule of *finding* proposes for *cluster*, cheapest first."""
    if isinstance(finding.fix, Proposal):
        return [draft_fix(proposal, cluster) for proposal in finding.fix.candidates]
    return [as_plain_candidate(finding)]


def as_plain_candidate(finding: Finding) -> Fix:
    """Return the fix of *finding* as text that is not tried."""
    return Fix(Label.NEEDS if finding.rule in ASKS_FOR_INPUT else Label.TO_DO, finding.remediation)


def list_untried_fixes(findings: Iterable[Finding]) -> list[Fix]:
    """Return the fix of each of *findings* without a trial."""
    return [describe_untried(as_plain_candidate(item), [build_trial_finding(item, ())]) for item in findings]


def tabulate_measures(findings: Iterable[Finding]) -> dict[str, AnyTable]:
    """Return the table in which a trial measures *findings*. It has no fixes, since those would need further trials."""
    return {FINDINGS.name: findings_table(findings, tabulate_fixes(()))}


def find_new_harm(before: Sequence[Finding], after: Sequence[Finding]) -> Objection | None:
    """Object to a fix that turns the findings *before* into those *after*, if that adds an error or a disruption.

    Ending a certain, permanent outage is worth a longer one in a later failure, unless that misses a target.
    """
    known = {(finding.object, finding.rule, finding.severity) for finding in before}
    ends_permanent_outage = _count_permanent_outages(after) < _count_permanent_outages(before)
    for finding in after:
        if ends_permanent_outage and _only_prolongs_outage(finding):
            continue
        is_harm = finding.severity == ERROR or (finding.needs_action and finding.rule in HARMFUL_WARNINGS)
        if is_harm and known.isdisjoint((finding.object, finding.rule, level) for level in (finding.severity, ERROR)):
            return Objection(ObjectionCode.HARMFUL, finding.summary)
    return None


def describe_partial_gains(before: Sequence[Finding], after: Sequence[Finding]) -> dict[Measure, str]:
    """Word the gain for each error in *before* that is a warning in *after*, and so is not cleared."""
    known = {(finding.object, finding.rule) for finding in before if finding.severity == WARNING}
    warnings = {(finding.object, finding.rule): finding for finding in after if finding.severity == WARNING}
    gains = {}
    for error in before:
        key = error.object, error.rule
        if error.severity == ERROR and not error.downtime and key in warnings and key not in known:
            warning = warnings[key]
            gains[measure_finding(error)] = f"the error becomes a warning: {warning.problem or warning.summary}"
    return gains


def _count_permanent_outages(findings: Iterable[Finding]) -> int:
    return sum(finding.severity == ERROR and finding.effect is Verdict.PERMANENT_OUTAGE for finding in findings)


def _only_prolongs_outage(finding: Finding) -> bool:
    """Return True if a failure took the object down before too, and it still recovers within any target."""
    return finding.downtime is not None and finding.downtime.is_only_longer and not finding.miss
