"""Give the risks of ``survive``, ``lose``, ``drain`` and ``run`` their rows of ``fixes``. Start with ``RiskFixes``.

Risks with the same harm, mechanism and proposal share a fix, and so a block. Those that lead the screen get trials.
An action during an outage is simulated, and offered only if it helps. It changes no manifest, so it is a ``To do``.
"""

import shlex
from bisect import bisect
from collections import Counter
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from math import inf

from gxsim.analysis.base.fix_table import Effort, Fix, Label, TreatedRisk, select_fixes
from gxsim.analysis.base.runs.failures import BEGIN_S
from gxsim.analysis.base.runs.runner import RunSpec, SimulationStart, node_stop_fault
from gxsim.analysis.base.short_node_names import shorten_nodes_in_fixes
from gxsim.analysis.failures.outage.effects import FailedConnections, Overloaded
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.outage.outages import RunSubjects
from gxsim.analysis.failures.outage.races import RaceRow
from gxsim.analysis.failures.outage.simulated_failure import failure_horizon_s
from gxsim.analysis.failures.outage.user_harms import DOWNTIME_CLASSES_S
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.judge import Judge
from gxsim.analysis.failures.targets.mechanisms import DELAY_CODES
from gxsim.analysis.failures.targets.risk_records import RiskRecord, defer_repeats, has_like_victims, rank_records
from gxsim.analysis.failures.targets.root_causes import Harm, RootCause
from gxsim.analysis.failures.targets.tiers import MAX_BLOCKS, Tier, choose_leading, find_leading_tiers
from gxsim.analysis.fit.placement.refusal_fixes import advise_on_pool_refusals
from gxsim.analysis.fixes.advice.adviser import Adviser, Trouble, propose_for_races
from gxsim.analysis.fixes.advice.candidate import TrialFinding
from gxsim.analysis.fixes.advice.failure_trials import FailureTrials
from gxsim.analysis.fixes.advice.fix_sentences import describe_untried
from gxsim.analysis.fixes.advice.try_fix import TrialBudget, explain_budget, try_fix
from gxsim.analysis.fixes.remediation.causes import Unavailability, find_worst_failure
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.recovery_actions import (
    FORCE,
    RECOVERY_ACTIONS,
    RESTORE,
    TAINT,
    build_taint_fault,
    taint_command,
)
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.safety import would_lose_data
from gxsim.analysis.fixes.remediation.unblock import can_use_new_node
from gxsim.analysis.inputs.gaps.assumed_cluster import has_assumed_nodes
from gxsim.kube.state import pod_workload_key
from gxsim.kube.state.selection import pods_on_nodes
from gxsim.model.base.table import AnyTable, Table
from gxsim.model.spec.suite import Disruption
from gxsim.simulation.results.node_pools import PoolRefusalRow
from gxsim.util.sentences import Command
from gxsim.util.units import listed

# The subjects of the fixes that belong to no risk.
PENDING_PODS, NODE_POOLS, OTHER_ORDERS = "Pending pods", "node pools", "other scheduling orders"
MAX_BRIEF_GROUPS = 2 * MAX_BLOCKS  # of one tier; groups that one fix ends share a block, and so let others move up
TAINT_DELAY_S = 60.0  # assumed: someone acts as soon as the node is NotReady
MIN_DOWNTIME_S = 300.0  # nobody powers off a node to shorten an outage that ends sooner
RECOVERY_REMEDIES = {TAINT: Remedy.OUT_OF_SERVICE, FORCE: Remedy.FORCE_DELETE, RESTORE: Remedy.RESTORE}
STOPGAP = (
    "During the outage, you can move the pod by hand. Power the node off first, or two pods may write to one volume."
)


@dataclass(frozen=True)
class RiskFixes:
    """The fixes for the *risks* in *assessment*, which the *adviser* proposes.

    Attributes
    ----------
    trials
        Measures the risks again. Without it, nothing is tried.
    budget
        That of a screen by default. If it is unlimited, the fixes of all risks are tried.
    proposals
        By the key of a risk, what the command proposes in place of the adviser.
    recoveries
        The tables with ``recovery_actions``, which say how to end an outage that is under way.
    is_brief
        If so, only the risks that can get a block on the default screen get fixes.
    """

    risks: Sequence[RiskRecord]
    assessment: Assessment
    adviser: Adviser
    trials: FailureTrials | None = None
    budget: TrialBudget | None = None
    proposals: Mapping[str, Proposal] = field(default_factory=dict)
    recoveries: Mapping[str, AnyTable] = field(default_factory=dict)
    is_brief: bool = False

    @cached_property
    def groups(self) -> list[list[RiskRecord]]:
        """The risks that share a fix, most important first."""
        if not self.is_brief:
            return self.group_risks(self.risks, len(self.risks))
        shown = find_leading_tiers(risk.stake.tier for risk in self.risks)
        return self.group_risks([risk for risk in self.risks if risk.stake.tier in shown], MAX_BRIEF_GROUPS)

    @property
    def fills_screen(self) -> bool:
        """True if there are more groups of risks than blocks."""
        return len(self.groups) > MAX_BLOCKS or len(self.group_risks(self.risks, MAX_BLOCKS + 1)) > MAX_BLOCKS

    def group_risks(self, risks: Iterable[RiskRecord], max_per_tier: int) -> list[list[RiskRecord]]:
        """Return the first groups of each tier. A risk that resembles none of them needs no proposal."""
        groups: list[list[RiskRecord]] = []
        by_likeness: dict[Hashable, list[list[RiskRecord]]] = {}
        counts = Counter[Tier]()
        for risk in defer_repeats(rank_records(risks)):
            alike = by_likeness.setdefault(self._identify(risk), [])
            if group := next((group for group in alike if self._may_share_fix(group[0], risk)), None):
                group.append(risk)
            elif counts[risk.stake.tier] < max_per_tier:
                counts[risk.stake.tier] += 1
                groups.append([risk])
                alike.append(groups[-1])
        return groups

    @cached_property
    def leading(self) -> list[list[RiskRecord]]:
        """The groups that get a block."""
        positions = choose_leading([group[0].stake.tier for group in self.groups])
        return [self.groups[position] for position in positions]

    def propose(self, risk: RiskRecord) -> Proposal:
        """Return the first proposal for *risk*."""
        return self.adviser.propose(self._get_trouble(risk))[0]

    def has_block_for(self, proposal: Proposal) -> bool:
        """Return True if the fix of a leading risk includes *proposal*."""
        return any(self.propose(group[0]).covers(proposal) for group in self.leading)

    def list_pool_findings(self, refusals: Table[PoolRefusalRow] | None) -> list[TrialFinding]:
        """Return the advice on pools that add no node, for the blocks of the workloads that wait for one."""
        if any(self.propose(risk).has_step(Remedy.POOL_SIZE) for group in self.groups for risk in group):
            return []
        findings = []
        for fix in advise_on_pool_refusals(refusals):
            waiting = (group for group in self.leading if any(risk.keys.intersection(fix.subjects) for risk in group))
            subjects = tuple(risk.key for risk in next(waiting, ())) or (NODE_POOLS,)
            findings.append(TrialFinding(subjects, (), [Fix(fix.label, fix.text)]))
        return findings

    def list_race_findings(self, races: Table[RaceRow]) -> list[TrialFinding]:
        """Return the advice for the Services that go down only in other scheduling orders."""
        return build_other_findings(OTHER_ORDERS, propose_for_races(races), self.adviser)

    def find(self, others: Sequence[TrialFinding] = ()) -> list[Fix]:
        """Try the fixes, and return their rows in the order of the risks. Those of the findings *others* follow."""
        budget = (self.budget or TrialBudget()) if self.trials else TrialBudget(0, 0)
        groups = self.groups if budget.is_unlimited else self.leading
        can_simulate = budget.rollouts > 0
        findings = {id(group): self._build_finding(group) for group in self.groups}
        tried = [*(findings[id(group)] for group in groups), *others] if self.trials else []
        fixes = try_fix(self.trials.question, tried, budget) if self.trials else []
        for finding in (*findings.values(), *others):
            if finding not in tried:
                why = explain_budget(can_advise=True) if finding.measures else ""
                fixes.append(describe_untried(finding.candidates[0], [finding], why))
        fixes = [*self._list_recoveries(), *fixes, *(self._find_stopgap(fixes) if can_simulate else ())]
        keys = dict.fromkeys(finding.subjects[0] for finding in (*findings.values(), *others))
        positions = {key: position for position, key in enumerate(keys)}
        fixes.sort(key=lambda fix: min(positions[key] for key in fix.subjects if key in positions))
        return shorten_nodes_in_fixes(fixes, self.assessment.judge.classifier.state)

    def _build_finding(self, group: Sequence[RiskRecord]) -> TrialFinding:
        subjects = _list_subjects(group)
        candidates = self.adviser.list_candidates([self._get_trouble(risk) for risk in group])
        finding = TrialFinding(subjects, (), candidates)
        if self.trials:
            finding = self.trials.build_finding(subjects, list(map(_get_harm, group)), candidates)
        return replace(finding, concerns=tuple(map(self._describe_concern, group)))

    def _describe_concern(self, risk: RiskRecord) -> TreatedRisk:
        proposals = self.adviser.propose(self._get_trouble(risk))
        objections = dict.fromkeys(*step.objections for proposal in proposals for step in proposal.steps)
        is_indirect = risk.origin is not None and risk.cause is not None and risk.origin.object != risk.cause.object
        origin = risk.origin if is_indirect else None
        return TreatedRisk(
            risk.subject,
            risk.origin.harm if risk.origin else "",
            is_zonal=risk.origin is not None and risk.origin.failure is Disruption.ZONE,
            misses_target=risk.worst is not None and risk.worst.fails,
            obstacle="; ".join(map(str, objections)),
            origin=str(origin.object) if origin else "",
            failed=origin.failed
            if origin and origin.failure is Disruption.NODE and not self.assessment.is_asked
            else (),
        )

    def _get_trouble(self, risk: RiskRecord) -> Trouble:
        return self.proposals.get(risk.key) or risk.trouble or _get_harm(risk)

    def _list_recoveries(self) -> Iterator[Fix]:
        """Yield the action that ends an outage of the snapshot soonest. It comes before any lasting fix."""
        for group in self.leading if self.recoveries else ():
            cause = group[0].origin
            if cause and cause.harm is Harm.DOWN_NOW and (fix := find_recovery(self.recoveries, cause)):
                yield replace(fix, subjects=_list_subjects(group))

    def _find_stopgap(self, fixes: Sequence[Fix]) -> Iterator[Fix]:
        """Yield what to do during the first outage that no setting prevents."""
        assert self.trials is not None
        event = self.trials.event
        if event and (event.move or event.nodes is None):
            return
        unhelped = [group for group in self.leading if not any(map(_is_setting, select_fixes(fixes, [group[0].key])))]
        causes = [group[0].origin for group in unhelped]
        start, judge = self.trials.start, self.assessment.judge
        if stopgap := find_stopgap(start, judge, filter(None, causes), event.nodes if event else None):
            cause, fix = stopgap
            group = next(group for group in unhelped if group[0].origin is cause)
            yield replace(fix, subjects=_list_subjects(group))

    def _identify(self, risk: RiskRecord) -> Hashable:
        """Return a value that is equal for the same harm and mechanism in subjects that matter about as much."""
        stake, impact, cause = risk.stake, risk.impacts[0], risk.cause
        rank = stake.tier, stake.status, stake.needs_zone_failure, stake.rating.importance_class
        length = stake.is_permanent, bisect(DOWNTIME_CLASSES_S, stake.downtime_s)
        target = risk.worst.target.limit_s if risk.worst and risk.worst.fails and risk.worst.target else None
        harm = impact.effect, impact.is_preexisting, impact.is_certain, bool(impact.order_share), _measure_harm(impact)
        mechanisms = self.assessment.mechanisms
        is_swept = cause is not None and not self.assessment.is_asked
        mechanism = mechanisms.of_cause(cause) if cause and is_swept else mechanisms.of_impact(impact)
        reasons = tuple(reason.code for reason in mechanism.reasons if reason.code not in DELAY_CODES)
        failure = (cause.failure, cause.key in self._permanent_in_zones) if cause and is_swept else None
        return rank, length, target, harm, reasons, failure

    @cached_property
    def _permanent_in_zones(self) -> set[Hashable]:
        causes = (cause for cause in self.assessment.root_causes if cause.failure is Disruption.ZONE)
        return {cause.key for cause in causes if cause.lead.impact.is_permanent}

    def _may_share_fix(self, lead: RiskRecord, other: RiskRecord) -> bool:
        """Return True for the same proposal, unless they take down different things."""
        is_alike = lead.subject == other.subject or has_like_victims(lead, other)
        return is_alike and self.propose(lead).is_like(self.propose(other))


def build_other_findings(subject: str, proposals: Iterable[Proposal | None], adviser: Adviser) -> list[TrialFinding]:
    """Return a finding for each of *proposals*, which belong to no risk and are not tried."""
    return [TrialFinding((subject,), (), adviser.list_candidates([proposal])) for proposal in proposals if proposal]


def build_manual_finding(subject: str, text: str) -> TrialFinding:
    """Return a finding whose only advice is the sentence *text*, which has no full stop."""
    return TrialFinding((subject,), (), [Fix(Label.TO_DO, text)])


def _list_subjects(group: Sequence[RiskRecord]) -> tuple[str, ...]:
    """Return the keys of the risks in *group*, and then the names of their objects."""
    names = {name for risk in group for name in risk.keys} | {str(risk.origin.object) for risk in group if risk.origin}
    return *(risk.key for risk in group), *sorted(names)


def _get_harm(risk: RiskRecord) -> RootCause | Impact:
    return risk.origin or risk.impacts[0]


def _is_setting(fix: Fix) -> bool:
    """Return True for an exact change that moves no data, and that no trial speaks against."""
    return bool(fix.changes) and fix.effort is Effort.SETTING and fix.label is not Label.NO_FIX


def _measure_harm(impact: Impact) -> Hashable:
    """Return the amount of a harm that is no outage."""
    if isinstance(impact.payload, FailedConnections):
        return round(impact.payload.series.peak, 2)
    if isinstance(impact.payload, Overloaded):
        return impact.payload.overload.cause.resource
    return impact.recovery.severity if impact.recovery else impact.missing_pods


def find_recovery(tables: Mapping[str, AnyTable], cause: RootCause) -> Fix | None:
    """Return the best of the ``recovery_actions`` in *tables* for *cause*, if the snapshot shows it under way."""
    names = {str(cause.object), *(judgement.impact.name for judgement in cause.own)}
    for action in RECOVERY_ACTIONS.read(tables):
        if action.is_best and action.is_under_way and action.object in names:
            step = RECOVERY_REMEDIES[action.action].action
            sentences = [step.format(name=action.object, nodes=listed(action.nodes.items)), *action.risk.items]
            return Fix(
                Label.TO_DO,
                " ".join(f"{sentence[0].upper()}{sentence[1:]}." for sentence in sentences),
                commands=_as_commands(action.commands.commands),
                safeguard=_as_commands(action.commands.safeguard),
                is_destructive=action.commands.is_destructive,
            )
    return None


def _as_commands(lines: Iterable[str]) -> tuple[Command, ...]:
    words = filter(None, (shlex.split(line, comments=True) for line in lines))
    return tuple(Command(program, tuple(arguments)) for program, *arguments in words)


def find_stopgap(
    start: SimulationStart, judge: Judge, causes: Iterable[RootCause], event: Unavailability | None
) -> tuple[RootCause, Fix] | None:
    """Return the first of *causes* whose pods could run elsewhere, with the taint, if a run shows a clear gain."""
    state = start.state
    for cause in causes:
        before_s = cause.lead.downtime_s or 0.0
        if cause.harm is not Harm.OUTAGE or cause.failure is Disruption.DRAIN or before_s < MIN_DOWNTIME_S:
            continue
        failure = event or find_worst_failure(state, cause)
        workloads = {vertex.key for vertex in judge.applications.workloads(cause.object)}
        pods = [pod for pod in pods_on_nodes(state, failure.nodes) if pod_workload_key(state, pod) in workloads]
        if before_s < inf and not any(state.template_of(pod).claims for pod in pods):
            continue  # Kubernetes replaces such a pod about as soon as someone could power off its node
        if len(failure.nodes) == 1 and pods and all(can_use_new_node(state, pod) for pod in pods):
            if would_lose_data(state, pods_on_nodes(state, failure.nodes)):
                continue
            node = state.nodes[failure.nodes[0]].name
            after_s = _measure_taint(start, cause, node)
            if after_s <= before_s / 2 and after_s < inf:
                is_only_node = event is not None or list(cause.failed) == [node]
                is_named = is_only_node and not has_assumed_nodes(state.cluster)
                program, *arguments = taint_command(node if is_named else "NODE")
                return cause, Fix(Label.TO_DO, STOPGAP, commands=(Command(program, tuple(arguments)),))
            return None
    return None


def _measure_taint(start: SimulationStart, cause: RootCause, node: str) -> float:
    spec = RunSpec(faults=(node_stop_fault([node], BEGIN_S, None),), horizon_s=failure_horizon_s(BEGIN_S, None))
    run = RunSubjects.simulate(start, spec, BEGIN_S, [build_taint_fault(node, BEGIN_S + TAINT_DELAY_S)])
    victims = {judgement.impact.vertex for judgement in cause.own}
    downtimes_s = [outage.downtime_s for outage in run.run.outages if outage.vertex in victims]
    return max(downtimes_s, default=inf)  # without an outage, this run says nothing about the cause
