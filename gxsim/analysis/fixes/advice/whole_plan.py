"""Join the tried fixes of a result into one plan, and check it against all failures. Start with ``PlanChecker.build``.

Each fix has passed its own trial, which fails only a few nodes. Together they may lack quota or nodes, which further
steps then add. A fix that does harm nevertheless is left out.
"""

from bisect import bisect_left
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import groupby
from typing import NamedTuple

from gxsim.analysis.base.change import WITH, Change, without_date
from gxsim.analysis.base.fix_table import Effort, Fix, Label
from gxsim.analysis.base.runs.failures import FailureKey
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.stage import MigrationStage
from gxsim.analysis.failures.targets.suite import resolve_suite
from gxsim.analysis.fixes.advice.fix_sentences import Attempt
from gxsim.analysis.fixes.advice.plan_harm import PlanBaseline, PlanComparison, PlanHarm, TradeOff
from gxsim.analysis.fixes.advice.plan_nodes import count_missing_capacity, find_nodes_for_failures, find_relief_nodes
from gxsim.analysis.fixes.advice.plan_steps import NamedStep, arrange_steps
from gxsim.analysis.fixes.advice.question import ChangedCluster, Question, TrialReply
from gxsim.analysis.fixes.advice.trial import Trial
from gxsim.analysis.fixes.advice.trial_checks import ClusterBefore, ClusterChecks, Setback
from gxsim.analysis.fixes.edits.plans import OrderedStep, list_rounds, parse_rounds, sets_model
from gxsim.analysis.fixes.edits.revisions import Revision
from gxsim.analysis.fixes.edits.shorthands import apply_stages
from gxsim.analysis.fixes.remediation.causes import Unavailability
from gxsim.analysis.fixes.remediation.fixes import Objection, ObjectionCode, find_copied_node
from gxsim.analysis.fixes.remediation.outcomes import ZONE, Outcomes
from gxsim.analysis.fixes.remediation.plan import Standing
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.inputs.edit import Edit
from gxsim.analysis.inputs.gaps.assumed_cluster import has_assumed_nodes, lacks_nodes
from gxsim.errors import ScenarioError
from gxsim.loader.case import Case
from gxsim.util.progress import SIMULATE, step
from gxsim.util.sentences import join_sentences
from gxsim.util.units import listed

MAX_REPAIRS = 4  # rounds of more quota or more nodes
MAX_ZONE_REPAIRS = 2  # each repeats all failures, for a plan that has passed already


class LeftOutStep(NamedTuple):
    """A *step* that the plan lacks, and the *objection* to it together with the earlier ones."""

    step: Fix
    objection: Objection


class Standings(NamedTuple):
    """The results of single failures *now*, *with_patches* alone, and *with_plan* as a whole."""

    now: Standing
    with_patches: Standing
    with_plan: Standing


@dataclass(frozen=True, slots=True)
class WholePlan:
    """The *steps* of fixes that hold together, in their order. No two have the same change.

    *outcomes* are those of all node and zone failures with the plan, unless it is empty or was not checked. It accepts
    the *trade_offs* among them, and its patches alone the *patch_trade_offs*. *standings* compare it with today, if
    they are known.
    """

    steps: tuple[NamedStep, ...] = ()
    left_out: tuple[LeftOutStep, ...] = ()
    outcomes: Outcomes | None = field(default=None, repr=False, compare=False)
    trade_offs: Sequence[TradeOff] = ()
    patch_trade_offs: Sequence[TradeOff] = ()
    standings: Standings | None = None

    @property
    def changes(self) -> tuple[Change, ...]:
        return tuple(change for item in self.steps for change in item.changes)

    @property
    def fixes(self) -> list[Fix]:
        return list(dict.fromkeys(fix for item in self.steps for fix in item.fixes))

    @property
    def migrations(self) -> int:
        return sum(item.effort is Effort.MIGRATION for item in self.steps)


def list_steps(fixes: Iterable[Fix]) -> list[Fix]:
    """Return those of *fixes* that were tried, and help. Only ``forecast`` reads dates, so they lose theirs."""
    return [replace(fix, changes=tuple(map(without_date, fix.changes))) for fix in fixes if fix.label is Label.FIX]


def join_steps(steps: Sequence[Fix], supplies: Sequence[Change] = ()) -> WholePlan:
    """Return the plan of all *steps* and the quota and nodes that they lack together, without a check."""
    joined = _with_one_spread(steps)
    originals = dict(zip(joined, steps, strict=True))
    named = arrange_steps(joined, supplies)
    return WholePlan(tuple(replace(item, fixes=tuple(originals[fix] for fix in item.fixes)) for item in named))


def prepare_checker(case: Case) -> PlanChecker | None:
    """Return the checker of plans for *case*, or None if the input has no nodes to fail."""
    if lacks_nodes(case) or has_assumed_nodes(case.cluster):
        return None
    return PlanChecker(Outcomes.of_cluster(SimulationStart(case), resolve_suite(case)))


def _ask_nothing(_changed: ChangedCluster) -> TrialReply:
    return TrialReply({})


class _Failed(NamedTuple):
    """The *setback* of a plan, the *harm* behind it if its pods run, and the *supplies* with which it occurred."""

    setback: Setback
    harm: PlanHarm | None
    supplies: Attempt


class PlanChecker:
    """Rolls plans out on the cluster of *before*, and compares all its failures."""

    def __init__(self, before: Outcomes):
        self.before, self._baseline = before, PlanBaseline(before)
        self._question = Question(before.start.case, TrialReply({}), _ask_nothing, start=before.start)
        self._cluster = ClusterBefore(self._question)
        self._certified: dict[tuple[Change, ...], PlanComparison] = {}  # the patches are often the whole plan
        self._witnesses: list[FailureKey] = []  # a plan that lacks one step often fails in the same run again

    def build(self, steps: Sequence[Fix], *, raises_quotas: bool = True) -> WholePlan:
        """Return the plan of those *steps* that together make no failure worse."""
        kept, left_out = list(steps), list[LeftOutStep]()
        with step(SIMULATE, "the whole plan"):
            while isinstance(result := self._certify(kept, raises_quotas=raises_quotas), _Failed):
                position, objection = self._blame(kept, result)
                left_out.append(LeftOutStep(kept.pop(position), objection))
        return replace(result, left_out=tuple(left_out))

    def compare(self, new: Trial) -> PlanComparison:
        """Return the comparison of today's cluster with that of the trial *new*."""
        old = self._cluster.trial
        grown = {key for (kind, key), pods in new.pods.items() if len(pods) > len(old.pods.get((kind, key), ()))}
        return PlanComparison(self._baseline, new, grown)

    def _certify(self, steps: Sequence[Fix], *, raises_quotas: bool) -> WholePlan | _Failed:
        """Return the plan of *steps*, with the quota and nodes that they lack together, or the harm that remains."""
        if not steps:
            return WholePlan()
        changes = [change for item in join_steps(steps).steps if not item.follows_migration for change in item.changes]
        adds_nodes = not any(change.option == "remove_node" for change in changes)  # that would only undo the removal
        missing = count_missing_capacity(self.before.start, changes)
        supplies = Attempt(Fix(Label.TO_DO, ""), [])
        _add_nodes(supplies, changes, missing.nodes if adds_nodes else ())
        supplies.raise_quotas(missing.quotas if raises_quotas and steps[1:] else {})
        repairs, earlier_harm = 0, None
        reasons = dict.fromkeys(supplies.changes, "some of the new replicas stay Pending")
        while True:
            plan = join_steps(steps, supplies.changes)
            result = self._check(plan, supplies)
            if isinstance(result, PlanComparison):
                plan = replace(plan, outcomes=result.after, trade_offs=result.list_trade_offs())
                if adds_nodes and raises_quotas:
                    plan = self._avoid_trade_offs(steps, supplies, plan, result)
                reasons = dict.fromkeys(supplies.changes, "the failure of a zone does more harm than today") | reasons
                return _explain_nodes(plan, reasons)
            # The last repair has added all nodes that this failure lacked. Only a shortage gets one node at a time.
            is_incurable = result.harm is not None and result.harm == earlier_harm and not result.harm.is_shortage
            if is_incurable or repairs == MAX_REPAIRS:
                return result
            repairs, earlier_harm = repairs + 1, result.harm
            supplied, setback, reason = supplies.changes, result.setback, str(result.setback.objection)
            if setback.quotas and raises_quotas:
                supplies.raise_quotas(setback.quotas)
            elif adds_nodes and setback.objection.code is ObjectionCode.PREEMPTS:
                missing = count_missing_capacity(self.before.start, plan.changes, with_surge=True)
                _add_nodes(supplies, plan.changes, missing.nodes)
                reason += " if all steps are applied at once"
            elif adds_nodes:
                _add_nodes(supplies, plan.changes, setback.find_nodes())
            if supplies.changes == supplied:
                return result
            reasons = dict.fromkeys(supplies.changes, reason) | reasons

    def _avoid_trade_offs(
        self, steps: Sequence[Fix], supplies: Attempt, traded: WholePlan, comparison: PlanComparison
    ) -> WholePlan:
        """Add the nodes without which the plan *traded* keeps an application down until a zone is repaired.

        They are only for the pods that it displaces. If they are not enough, *traded* stays as it is, and says so.
        """
        plan = traded
        for _ in range(MAX_ZONE_REPAIRS):
            if not (likes := comparison.find_nodes_against(plan.trade_offs)):
                break
            _add_nodes(supplies, plan.changes, likes)
            plan = join_steps(steps, supplies.changes)
            result = self._check(plan, supplies)
            if isinstance(result, _Failed):
                break
            comparison, plan = result, replace(plan, outcomes=result.after, trade_offs=result.list_trade_offs())
            if not any(trade_off.is_permanent for trade_off in plan.trade_offs):
                return plan
        return traded

    def _check(self, plan: WholePlan, supplies: Attempt) -> PlanComparison | _Failed:
        if plan.changes in self._certified:
            return self._certified[plan.changes]
        trial = self._roll_out(plan)
        if isinstance(trial, Setback):
            return _Failed(trial, None, supplies)
        comparison = self.compare(trial)
        suspected = (harm for witness in self._witnesses for harm in comparison.repeat(witness))
        harm = next(suspected, None) or next(comparison.list_harm(), None)
        if harm is None:
            self._certified[plan.changes] = comparison
            return comparison
        if harm.witness and harm.witness not in self._witnesses:
            self._witnesses.append(harm.witness)
        find_nodes = partial(_find_nodes, trial, comparison, harm)
        return _Failed(Setback(Objection(ObjectionCode.HARMFUL, harm.text), find_nodes=find_nodes), harm, supplies)

    def _apply(self, plan: WholePlan) -> Revision:
        """Make the changes of *plan* in the rounds in which ``--apply`` replays them. Raises ScenarioError."""
        steps = []
        for item in plan.steps:
            changes = tuple(change for change in item.changes if not sets_model(change))  # that takes another load
            steps.append(OrderedStep(item.name, item.needs, changes, is_stage=bool(item.stage)))
        first, *later = list_rounds([steps])
        stages = {item.changes: item.stage for item in plan.steps if item.stage}
        edits = []
        for _, batch in groupby(parse_rounds([[], *later], self._question.case), key=lambda edit: edit.batch):
            edits += _with_stages(list(batch), stages)
        return self._question.apply_changes(first).apply_edits(edits)

    def _roll_out(self, plan: WholePlan) -> Trial | Setback:
        """Return the cluster with *plan* if its pods run, or else what is wrong with it."""
        changes = plan.changes
        try:
            changed = ChangedCluster(self._question, self._apply(plan), changes, ())
            for update in changed.revision.refused.values():
                return Setback(Objection(ObjectionCode.INVALID, f"{update.subject}: {update.why}"))
            checks = ClusterChecks(self._cluster, changed, ())
        except ScenarioError as error:
            return Setback(Objection(ObjectionCode.INVALID, error.problem))
        return checks.check_pods() or checks.new

    def _blame(self, steps: Sequence[Fix], failed: _Failed) -> tuple[int, Objection]:
        """Find the first of *steps* with which the plan has *failed*. Only the run that showed its harm is repeated."""
        objections = {len(steps): failed.setback.objection}

        def is_harmful(count: int) -> bool:
            trial = self._roll_out(join_steps(steps[:count], failed.supplies.changes))
            if isinstance(trial, Setback):
                objections[count] = trial.objection
            elif failed.harm and (harm := next(self.compare(trial).repeat(failed.harm.witness), None)):
                objections[count] = Objection(ObjectionCode.HARMFUL, harm.text)
            return count in objections

        position = bisect_left(range(1, len(steps)), True, key=is_harmful)
        return position, objections[position + 1]


def _explain_nodes(plan: WholePlan, reasons: Mapping[Change, str]) -> WholePlan:
    """Add to the steps with nodes the *reasons* for which the check of *plan* has added them."""
    steps = []
    for item in plan.steps:
        reason = reasons.get(item.changes[0]) if find_copied_node(item.changes[0]) and not item.gain else None
        text = f"{item.text} With fewer nodes, the plan failed its check ({reason})." if reason else item.text
        steps.append(replace(item, text=text))
    return replace(plan, steps=tuple(steps))


def _with_stages(batch: Sequence[Edit], stages: Mapping[tuple[Change, ...], MigrationStage]) -> list[Edit]:
    """Return *batch* with one edit for all that apply one of *stages*, whose folders are not written yet."""
    staged = [edit for edit in batch if edit.changes in stages]
    if not staged:
        return list(batch)
    apply = partial(apply_stages, [stages[edit.changes] for edit in staged], staged[0].unread)
    return [*(edit for edit in batch if edit.changes not in stages), replace(staged[0], apply=apply, read=None)]


def _find_nodes(trial: Trial, comparison: PlanComparison, harm: PlanHarm) -> list[str]:
    """Name the nodes to copy against *harm*. Neither its failure nor that of a full node may leave pods Pending."""
    if harm.is_shortage:
        return find_relief_nodes(trial, comparison.grown, harm.crowded)
    failures = [Unavailability((trial.start.state.node_index[node],)) for node in trial.costliest_nodes]
    if failure := harm.witness and comparison.after.failures.get(harm.witness):
        failures.insert(0, Unavailability(failure.nodes, failure.kind == ZONE))
    return find_nodes_for_failures(trial, failures, comparison.grown)


def _add_nodes(supplies: Attempt, planned: Sequence[Change], likes: Sequence[str]) -> None:
    """Give *supplies* the copies of *likes* on top of the *planned* ones. Fixes share nodes, so it has the totals."""
    totals = Counter(like for like in map(find_copied_node, planned) if like in likes) + Counter(likes)
    supplies.nodes = list((Counter(supplies.nodes) | totals).elements())


def _with_one_spread(steps: Sequence[Fix]) -> list[Fix]:
    """Spread a workload only over zones if one of *steps* does that, because it also parts the pods by node."""
    by_zone = {}
    for change in (change for item in steps for change in item.changes):
        kind, _, workload = change.value.partition("=")
        if (change.option, kind) == (WITH, Remedy.ZONE_SPREAD.facts.option):
            by_zone[Change(WITH, f"{Remedy.SPREAD.facts.option}={workload}")] = change, workload
    joined = []
    for item in steps:
        if workloads := [by_zone[change][1] for change in item.changes if change in by_zone]:
            note = join_sentences([item.note, f"In this plan, spread {listed(workloads)} over zones instead of nodes."])
            changes = tuple(by_zone[change][0] if change in by_zone else change for change in item.changes)
            item = replace(item, note=note, changes=changes)
        joined.append(item)
    return joined
