"""Make one plan for a cluster from the tried fixes for failures, blocked drains, overloads, disks and cost.

Each question is asked about the cluster with the fixes before it, so that no two fixes are for the same problem.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, partial

from msgspec import structs

from gxsim.analysis.base.arguments import check_namespace
from gxsim.analysis.base.change import Change, format_options
from gxsim.analysis.base.fix_table import Fix, FixRow, Label, select_fixes, tabulate_fixes
from gxsim.analysis.base.patch import Patch
from gxsim.analysis.base.result import CommandResult
from gxsim.analysis.base.runs.work_budget import SWEEP_WORK, WorkBudget
from gxsim.analysis.base.verdict import Verdict, derive_verdict
from gxsim.analysis.capacity.requests.request_advice import RAISE, request_advice
from gxsim.analysis.capacity.sizing.verification import OTHER_NODES_NOISE, SavingsVerifier
from gxsim.analysis.failures.outage.comparison import Exemption, SweepImpacts, compare_sweeps
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.risk_records import RiskRecord
from gxsim.analysis.failures.targets.suite import resolve_suite
from gxsim.analysis.fit.buying.offers import build_offers
from gxsim.analysis.fit.checker import reschedule_stranded_pods
from gxsim.analysis.fit.placement.reserves import ReserveCheck
from gxsim.analysis.fixes.advice.patch_plan import FixPlan, plan_fixes
from gxsim.analysis.fixes.advice.plan_harm import collect_impacts, describe_change
from gxsim.analysis.fixes.advice.plan_steps import with_step_names
from gxsim.analysis.fixes.advice.whole_plan import PlanChecker, WholePlan, list_steps
from gxsim.analysis.fixes.edits.plans import sets_model
from gxsim.analysis.fixes.edits.revisions import Revision
from gxsim.analysis.fixes.remediation.fixes import find_copied_node
from gxsim.analysis.fixes.remediation.outcomes import NODE, ZONE, Outcomes
from gxsim.analysis.fixes.remediation.plan import PatchPlan
from gxsim.analysis.inputs.case import Input, Scheduler, resolve_case
from gxsim.analysis.inputs.gap_needs import list_gap_needs
from gxsim.analysis.inputs.gaps.external_controllers import workloads_on_nodes
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.analysis.inputs.missing_kinds import add_missing_kind_notes
from gxsim.commands.changes.advise.cost_changes import (
    CostTrials,
    find_similar_machine_types,
    try_cost_changes,
    worker_nodes,
)
from gxsim.commands.changes.advise.drawbacks import DrawbackRow, tabulate_drawbacks
from gxsim.commands.changes.advise.fixes import (
    NOT_READY,
    advise_on_too_few_nodes,
    build_fix,
    list_gain_fixes,
)
from gxsim.commands.changes.advise.further_risks import (
    FurtherRisk,
    find_disk_risks,
    find_drain_risks,
    find_overload_risks,
    has_blocked_drain,
)
from gxsim.commands.changes.advise.outage_fixes import OutageAdvice
from gxsim.commands.changes.advise.request_changes import try_lower_requests
from gxsim.commands.changes.advise.trials import (
    DISK,
    GAINS,
    GOALS,
    HARMS,
    NO_ADVICE,
    OUTAGE,
    OVERLOAD,
    GainRow,
    NoAdvice,
    Recommendation,
    Trial,
    build_cost_cells,
)
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.state.usage import UsageCoverage, usage_coverage
from gxsim.loader.files.fields import as_list
from gxsim.loader.load_options import LoadOptions
from gxsim.loader.nodes.node_shape import EXAMPLE
from gxsim.loader.nodes.prices import checked_price
from gxsim.loader.nodes.unknown_sizes import require_node_sizes
from gxsim.model.base.table import Joined, Table
from gxsim.model.k8s.names import is_in_namespace
from gxsim.util.progress import SIMULATE, announce_verdict, step
from gxsim.util.sentences import Sentence
from gxsim.util.units import listed

MAX_TRIES = 12
MAX_DRAIN_ROUNDS = 3  # an upgrade stops at its first blocked node, so a fix may reveal the next
# Any other new or longer harm in a node failure takes back a gain.
EXEMPTIONS = Exemption.WARNING, Exemption.ROUTE, Exemption.UNMEASURED, Exemption.HIDDEN_BY_OUTAGE


@dataclass(frozen=True, eq=False)
class LazyJoinedPlan:
    """The plan of *fixes* and its patches, which are simulated alone only if somebody reads them."""

    advice: OutageAdvice
    fixes: Sequence[Fix]

    @cached_property
    def planned(self) -> FixPlan:
        checker = self.advice.checker
        return plan_fixes(checker.before.start.case, self.fixes, checker, self.advice.namespace)


@dataclass(frozen=True, slots=True, kw_only=True)
class Improvements(CommandResult):
    """The result of ``advise``.

    Attributes
    ----------
    gains, no_advice
        The changes that help, and those that were rejected or not tried.
    fixes
        What to do. The rows with the label Fix are the plan.
    drawbacks
        What the plan makes worse.
    further_risks
        The blocked drains, overloads and full disks that the fixes for outages leave.
    nodes, played_nodes, zones, played_zones
        How many nodes and zones exist, and how many of them were failed in a simulation.
    tries
        The limit on changes per goal.
    usage, is_by_usage
        For how many pods the usage is known, and whether lower requests were tried.
    too_low
        The workloads that use more than they request.
    shapes, price_dates
        The node shapes considered for the workers, and the dates of the list prices used.
    rejected_shapes
        Why each shape that was asked for and tried is not recommended.
    unready
        The nodes that are not Ready.
    background
        The background software that failures only pause.
    settled
        What failures take down only as far as a Suite in the input allows.
    patches
        The patches for the changes that edit a manifest.
    plan
        The patches for outages and drains, as they were simulated together.
    worst_remedy
        The first advice for the worst root cause.
    assessment, risks
        What the failures do, and the open ones among their root causes, worst first.
    needs_nodes
        Whether the nodes are too few for a node failure, or for a reserve of the Suite.
    reserves
        How full the pools are by each of those reserves.
    """

    gains: Table[GainRow]
    no_advice: Table[NoAdvice]
    fixes: Table[FixRow]
    drawbacks: Table[DrawbackRow]
    further_risks: tuple[FurtherRisk, ...] = field(default=(), repr=False, compare=False)
    planning: LazyJoinedPlan = field(repr=False, compare=False)
    outage_advice: OutageAdvice = field(repr=False, compare=False)
    beginning: InputSummary
    nodes: int
    played_nodes: int
    zones: int
    played_zones: int
    tries: int
    usage: UsageCoverage
    is_by_usage: bool
    too_low: tuple[str, ...]
    shapes: tuple[str, ...]
    rejected_shapes: Mapping[str, str]
    price_dates: tuple[str, ...]
    unready: tuple[str, ...]
    background: frozenset[str] = frozenset()
    settled: frozenset[str] = frozenset()
    request_patches: tuple[Patch, ...] = ()
    needs_nodes: bool = False
    reserves: ReserveCheck = field(default=ReserveCheck(), repr=False, compare=False)

    @property
    def assessment(self) -> Assessment:
        return self.outage_advice.assessment

    @property
    def risks(self) -> Sequence[RiskRecord]:
        return self.outage_advice.risks

    @property
    def worst_remedy(self) -> Fix | None:
        return next(iter(self.outage_advice.fixes), None)

    @property
    def plan(self) -> PatchPlan:
        return self.planning.planned.patches

    @property
    def patches(self) -> tuple[Patch, ...]:
        return *self.outage_advice.list_patches(self.plan), *self.request_patches

    @property
    def outages(self) -> list[str]:
        """The names of all that a failure takes down, with or without a fix, except ``background`` and ``settled``."""
        fixed = (gain for gain in self.gains.records() if gain.goal == OUTAGE)
        names = [name for gain in fixed for name in (gain.object, *gain.also_helps)]
        names += (trial.object for trial in self.no_advice.records() if trial.goal == OUTAGE)
        return [name for name in dict.fromkeys(names) if name not in self.background | self.settled]

    @property
    def other_risk_count(self) -> int:
        """The number of risks besides outages. Too few nodes count as one, and so do nodes that are NotReady."""
        return len(self.further_risks) + self.needs_nodes + bool(self.unready)

    @property
    def harm(self) -> Verdict:
        """AT_RISK if a failure causes an outage or a reserve is missed, and UNKNOWN if a node failure was left out."""
        goals = {gain.goal for gain in self.gains.records()} | {trial.goal for trial in self.no_advice.records()}
        return derive_verdict(
            is_at_risk=bool(self.outages or self.reserves.missed),
            has_warnings=self.other_risk_count > 0 or OUTAGE in goals,
            is_uncertain=self.played_nodes < self.nodes,
        )


def advise(
    paths: Input,
    shapes: str | Sequence[str] = (),
    *,
    usage: bool = False,
    namespace: str = "",
    most: int = 0,
    tries: int = 0,
    node_shapes: str | Sequence[str] = (),
    scheduler: Scheduler | None = None,
    variables: Mapping[str, str] | None = None,
    strict: bool = False,
    autoscaling: bool = True,
) -> Improvements:
    """Make one plan against outages, blocked drains, overloads and full disks, and then for a lower cost.

    The fixes are those of ``survive``, ``drain --all``, ``headroom`` and ``forecast``. A saving is kept only if it
    undoes none of their gains.

    Parameters
    ----------
    paths : Case, str, Path or sequence of paths
        The cluster: a snapshot or manifests, optionally with a Model.
    shapes : str or sequence of str, optional
        Node shapes to try in place of the workers, as for ``size``. By default, similar machine types are tried.
    usage : bool, default False
        Also try lowering requests towards the measured usage.
    namespace : str, optional
        Change only the workloads in this namespace.
    most : int, optional
        How many node failures, and how many zone failures, to simulate. 0 chooses by cluster size.
    tries : int, optional
        How many changes to try per goal. 0 tries a fix for every outage, and chooses the others by cluster size.
    node_shapes, scheduler, variables, strict
        As for ``load``.
    autoscaling : bool, default True
        Let node pools add and replace nodes. With False, the cluster has a fixed size.

    Returns
    -------
    Improvements
        The table ``gains`` ranks the changes that help. ``no_advice`` explains the others, ``fixes`` says what to
        do, and ``drawbacks`` what gets worse.

    Raises
    ------
    ScenarioError
        If the input is invalid, or has no nodes or no pods.

    Notes
    -----
    **The check of a plan.** gxsim rolls out all steps, and fails every zone and the nodes that ``survive`` simulates.
    In a large cluster, the other nodes are checked on the dependency graph. An application is worse off if its worst
    node failure or its worst zone failure is, because a plan may move its pods. A fix that does such harm is left out,
    and the rest is checked again. ``run`` makes this check only with ``--advise``. ``size`` and ``forecast`` check
    their steps against the failures that you ask them to survive.

    **Trade-offs.** A plan may trade a long outage for lesser harm, such as a failover that briefly stops another
    Service. Without capacity for a zone failure, new replicas compete for what remains. If an application would then
    stay down until repair, the plan adds nodes. Otherwise the answer names the applications that are worse off, also if
    that depends on the scheduling order. Other failures are compared in one order, unless you set a target for zones. A
    fix that unblocks a drain may prolong an outage of that drain, to at most twice its length.

    **Candidates.** For a workload that misses its target, gxsim tries redundancy on the present nodes, then a shorter
    toleration, and then another node. Without a target, a plan spreads replicas over zones if the nodes have several.
    Software with an embedded database, such as Keycloak without a shared one, gets no second replica.

    **Images.** gxsim contacts no registry. If the nodes of a snapshot list their images, a pod with a withdrawn image
    starts only on a node that has it. Without those lists, a fix for such pods says to check the images first.

    Examples
    --------
    >>> result = gxsim.advise("shop.yaml", most=1, tries=1)
    >>> result.gains.columns["workload"][0]
    'shop/postgres'
    """
    for name, count in (("most", most), ("tries", tries)):
        if count < 0:
            raise ScenarioError(Argument(name, str(count)), "expected a number above 0, or 0 for the default")
    case = resolve_case(paths, LoadOptions(node_shapes, scheduler, variables, strict=strict, autoscaling=autoscaling))
    if not case.cluster.nodes:
        raise ScenarioError("advise", "the input has no node; add some, for example ", EXAMPLE)
    require_node_sizes(case.cluster)
    if not (case.cluster.pods or case.cluster.workloads):
        raise ScenarioError("advise", "the input has no pods; give manifests or a snapshot")
    check_namespace(case, namespace)
    original = Revision.first(case)
    state = original.start.state
    suite = resolve_suite(case)
    verifier = SavingsVerifier(case, suite)
    before = Outcomes.of_cluster(original.start, suite, most)
    offered = as_list(shapes) or find_similar_machine_types(state, worker_nodes(original))
    offers, notes = build_offers(offered, case) if offered else ([], [])
    on_outages = OutageAdvice(PlanChecker(before), namespace, tries)
    with step(SIMULATE, "node and zone failures"):
        damages = [*before.damages(NODE), *before.damages(ZONE)]
    if on_outages.risks:
        announce_verdict(lambda: on_outages)
    sweep_work = sum(before.sweep.estimate_work(damage.failure) for damage in damages if damage.is_simulated)
    tries = tries or max(1, WorkBudget(SWEEP_WORK).count_runs(max(1, sweep_work), MAX_TRIES))
    requests = request_advice(state, case.model.usage).keep(lambda row: is_in_namespace(row.workload, namespace))
    plan = JoinedPlan(on_outages.checker, on_outages.fixes, on_outages.whole, original)
    risks, further_gains = _add_further_fixes(plan, namespace)
    relieved = on_outages.select_overloads({key for risk in risks for key in risk.relieved_workloads})
    trials = list(on_outages.list_trials(relieved))
    if usage:
        migrated = {replacement.old_key for replacement in plan.cluster.case.cluster.replacements}
        lowered = try_lower_requests(
            verifier, original, requests.keep(lambda row: row.workload not in migrated), tries=tries
        )
        trials += _admit_requests(plan, list(lowered))
    if why := _explain_needed_nodes(plan, risks):
        on_cost = CostTrials.without_trial(why, offered)
    else:
        on_cost = _try_cost_changes(plan, verifier, original, offered, tries=tries)
    whole = plan.check()
    trials += on_cost.trials
    trials += (
        _reject(gain, plan.rejected[fix]) if fix in plan.rejected else gain for fix, gain in further_gains.items()
    )
    asked = on_cost.shape_trials if shapes else {}
    summary = original.placed.beginning.with_notes(
        [*notes, *suite.notes_on_ignored(plans_reserves=True)]
    ).with_dependencies(before.sweep.baseline.graph)
    summary = summary.with_external_controllers(state, workloads_on_nodes(state, range(len(state.nodes))))
    summary = summary.measuring_capacity()
    prices = map(checked_price, (*state.nodes, *(offer.node for offer in offers)))
    gains = list(_rank_gains(trials))
    fixed_disks = [gain.row.object for gain in gains if gain.row.goal == DISK]
    reserves = verifier.reserves.check(reschedule_stranded_pods(state, case.profile))
    further_fixes = (fix for risk in risks for fix in risk.fixes)
    superseded = select_fixes(on_outages.fixes, [risk.key for risk in relieved])
    fixes = [fix for fix in on_outages.fixes if fix.label is Label.FIX or fix not in superseded]
    fixes = [*(_judge_fix(fix, plan) for fix in (*fixes, *further_fixes)), *list_gain_fixes(gains)]
    if reserves.missed or (on_cost.needs_nodes and not fixes):
        fixes.append(advise_on_too_few_nodes(misses_reserve=bool(reserves.missed)))
    if unready := tuple(node.name for node in state.nodes if not node.ready):
        fixes.append(Fix(Label.TO_DO, f"Repair or remove {listed(unready)}.", (NOT_READY,)))
    summary = add_missing_kind_notes(summary.with_node_failures(state, namespace), state, interrupts=True)
    return Improvements(
        gains=GAINS.build(gain.row for gain in gains),
        fixes=tabulate_fixes(
            [*(with_step_names(fixes, whole.steps) if whole.steps else fixes), *list_gap_needs(summary)]
        ),
        drawbacks=tabulate_drawbacks(original.start, whole, fixed_disks),
        further_risks=tuple(risks),
        planning=LazyJoinedPlan(on_outages, fixes),
        outage_advice=on_outages,
        no_advice=NO_ADVICE.build(trial for trial in trials if isinstance(trial, NoAdvice)),
        beginning=summary,
        nodes=len(before.nodes),
        played_nodes=len(before.simulated_nodes),
        zones=len(before.zones),
        played_zones=len(before.zones),
        tries=tries,
        usage=usage_coverage(state, case.model.usage),
        is_by_usage=usage,
        too_low=tuple(row.workload for row in requests.records() if RAISE in (row.cpu_advice, row.memory_advice)),
        shapes=tuple(offered),
        rejected_shapes={shape: trial.why for shape, trial in asked.items() if isinstance(trial, NoAdvice)},
        price_dates=tuple(sorted({price.listed for price in prices if price} - {""})),
        background=on_outages.background,
        settled=on_outages.settled,
        unready=unready,
        request_patches=tuple(patch for gain in gains for patch in gain.patches),
        needs_nodes=on_cost.needs_nodes,
        reserves=reserves,
    )


def _add_further_fixes(plan: JoinedPlan, namespace: str) -> tuple[list[FurtherRisk], dict[Fix, Recommendation]]:
    """Extend *plan* by the fixes for overloads, drains and disks. Return their risks, and the gains of the tried ones.

    Overloads come first, because their replicas may unblock a drain. Disks come last, as all replicas fill them.
    """
    find_overloads = partial(find_overload_risks, is_overloaded_in_failure=plan.is_overloaded_in_failure)
    risks, gains = dict[str, FurtherRisk](), dict[Fix, Recommendation]()
    for find_risks, rounds in ((find_overloads, 1), (find_drain_risks, MAX_DRAIN_ROUNDS), (find_disk_risks, 1)):
        for _ in range(rounds):
            new_risks = [risk for risk in find_risks(plan.cluster, namespace) if risk.key not in risks]
            risks |= {risk.key: replace(risk, follows_fixes=bool(plan.changes)) for risk in new_risks}
            tried = {fix: risk for risk in new_risks for fix in risk.fixes if fix.label is Label.FIX}
            for fix, risk in tried.items():
                gains[fix] = _recommend(risk, fix, plan, position=len(gains))
            if not plan.extend(tried, unblocks_drains=find_risks is find_drain_risks):
                break
    return list(risks.values()), gains


def _recommend(risk: FurtherRisk, fix: Fix, plan: JoinedPlan, *, position: int) -> Recommendation:
    """Return the row of ``gains`` for *fix*, which was tried with the steps that *plan* has so far."""
    row = GainRow(
        goal=risk.goal,
        **build_cost_cells(plan.cluster.case.cluster, fix),
        object=risk.object,
        workload=min(fix.workloads, default=""),
        change=str(fix.action or fix.text),
        caveat=Joined(tuple(map(str, fix.conditions)), "; "),
        command=risk.command,
        options=format_options([*plan.changes, *fix.changes]),
    )
    return Recommendation(row, (-position,), fix.patches, fix.changes)


def _admit_requests(plan: JoinedPlan, trials: Sequence[Trial]) -> Iterator[Trial]:
    """Add the lower requests among *trials* to *plan*. Yield *trials*, with those rejected that it cannot take."""
    plan.admit_savings([build_fix(trial) for trial in trials if isinstance(trial, Recommendation)])
    for trial in trials:
        why = plan.rejected.get(build_fix(trial)) if isinstance(trial, Recommendation) else None
        yield _reject(trial, why) if why and isinstance(trial, Recommendation) else trial


def _explain_needed_nodes(plan: JoinedPlan, risks: Sequence[FurtherRisk]) -> str:
    """Say why a saving on nodes would contradict *plan* or the advice on its *risks*; empty if it would not."""
    if any(change.option == "add_node" or find_copied_node(change) for change in plan.changes):
        return "the plan adds nodes"
    for risk in risks:
        if risk.goal == OVERLOAD and all(fix.label is not Label.FIX for fix in risk.fixes):
            return f"{risk.object} needs more capacity first"
    return ""


def _try_cost_changes(
    plan: JoinedPlan, verifier: SavingsVerifier, original: Revision, shapes: Sequence[str], *, tries: int
) -> CostTrials:
    """Try cheaper nodes for the cluster with the fixes of *plan*, and add the best saving that undoes none of them."""
    cluster = plan.cluster
    if cluster is not original:
        verifier = SavingsVerifier(cluster.case, resolve_suite(cluster.case))
    on_cost = try_cost_changes(verifier, cluster, shapes, tries=tries)
    rejected = {}
    for gain in _rank_gains(on_cost.trials):
        plan.admit_savings([fix := build_fix(gain)])
        if fix not in plan.rejected:
            break
        rejected[gain.row.change] = _reject(gain, plan.rejected[fix])

    def judge(trial: Trial) -> Trial:
        if isinstance(trial, NoAdvice):
            return trial
        options = f"{format_options(plan.changes)} {trial.row.options}".strip()
        return rejected.get(trial.row.change) or trial._replace(row=structs.replace(trial.row, options=options))

    shape_trials = {shape: judge(trial) for shape, trial in on_cost.shape_trials.items()}
    return on_cost._replace(trials=list(map(judge, on_cost.trials)), shape_trials=shape_trials)


def _reject(gain: Recommendation, why: str) -> NoAdvice:
    return NoAdvice(gain.row.goal, verdict=HARMS, why=why, object=gain.row.object, change=gain.row.change)


def _judge_fix(fix: Fix, plan: JoinedPlan) -> Fix:
    """Return *fix*, or else why *plan* leaves it out."""
    if fix not in plan.rejected:
        return fix
    text = Sentence(f'This fails together with the other fixes ({plan.rejected[fix]}): "', fix.action or fix.text, '"')
    return replace(fix, label=Label.NO_FIX, text=text, findings=(), does_harm=True)


def _rank_gains(trials: Sequence[Trial]) -> Iterator[Recommendation]:
    """Yield the changes that help by goal, best first, with their ranks."""
    for goal in GOALS:
        gains = (trial for trial in trials if isinstance(trial, Recommendation) and trial.row.goal == goal)
        for rank, gain in enumerate(sorted(gains, key=lambda gain: gain.merit, reverse=True), 1):
            yield gain._replace(row=structs.replace(gain.row, rank=rank))


class JoinedPlan:
    """The plan that begins with the *fixes* for failures, which *checker* has made the plan *first* of.

    Attributes
    ----------
    cluster, changes
        The cluster with the fixes so far, except for the savings, and the options that make it.
    rejected
        Why each later fix is left out.
    """

    def __init__(self, checker: PlanChecker, fixes: Sequence[Fix], first: WholePlan, unchanged: Revision):
        self._checker, self._first = checker, first
        self.cluster, self.changes = unchanged, _list_options(first)
        if first.outcomes:
            start = first.outcomes.start
            self.cluster = Revision.first(replace(start.case, is_trial=False), known_state=start.state)
        self.rejected: dict[Fix, str] = {}
        left_out = dict(first.left_out)
        self._steps = [step for step in list_steps(fixes) if step not in left_out]
        self._whole: WholePlan | None = first  # None while its last steps are unchecked
        self._unblocks_drains = False

    @property
    def is_overloaded_in_failure(self) -> bool:
        """True if a node failure overloads a workload despite the fixes for failures."""
        damages = (self._first.outcomes or self._checker.before).damages(NODE)
        return any(impact.is_overload for damage in damages for impact in damage.impacts)

    def extend(self, fixes: Iterable[Fix], *, unblocks_drains: bool = False) -> bool:
        """Add those of *fixes* that were tried in ``cluster``. Return False if there are none."""
        steps = list_steps(fixes)
        changes = [change for step in steps for change in step.changes]
        if not steps:
            return False
        self._steps += steps
        self._whole, self._unblocks_drains = None, self._unblocks_drains or unblocks_drains
        try:
            # An assignment to the Model takes another load, and the later questions do not depend on one.
            changed = self.cluster.apply_changes([change for change in changes if not sets_model(change)])
            self.cluster, self.changes = Revision.first(changed.checked_case), (*self.changes, *changes)
        except ScenarioError:  # The check of the whole plan then names the step.
            return False
        return True

    def admit_savings(self, fixes: Sequence[Fix]) -> None:
        """Add those of the tried *fixes* that do no harm together with the others, unless they undo a gain."""
        savings = list_steps(fixes)
        if not savings:
            return
        if not (self._steps or savings[1:]):  # Its own trial has checked all that the plan would.
            self._steps, self._whole = savings, None
            return
        whole = self._checker.build([*self._steps, *savings])
        left_out = {step: str(objection) for step, objection in whole.left_out}
        if loss := self._find_lost_gain(whole):
            self.rejected |= {saving: left_out.get(saving, loss) for saving in savings}
        else:
            self._accept(whole, [*self._steps, *savings])

    def check(self) -> WholePlan:
        """Return the plan, once all its steps are checked together. A single step has had its trial, and needs none."""
        if self._whole is None and self._steps[1:]:
            self._accept(self._checker.build(self._steps), self._steps)
        return self._whole or WholePlan()

    def _accept(self, whole: WholePlan, steps: Sequence[Fix]) -> None:
        self.rejected |= {step: str(objection) for step, objection in whole.left_out}
        self._steps, self._whole = [step for step in steps if step not in self.rejected], whole

    def _find_lost_gain(self, whole: WholePlan) -> str:
        """Say what is worse with the plan *whole* than with its fixes alone; empty if nothing is."""
        gained, after = self._first.outcomes, whole.outcomes
        if after is None:
            return ""
        if gained:
            before = _collect_node_impacts(gained)
            for regression in compare_sweeps(before, _collect_node_impacts(after), OTHER_NODES_NOISE, EXEMPTIONS):
                return (
                    f"it undoes the gain for {regression.after.name} in a node failure: {describe_change(regression)}"
                )
        if self._unblocks_drains and has_blocked_drain(after.start) and not has_blocked_drain(self.cluster.start):
            return "it blocks a drain again"
        return ""


def _list_options(plan: WholePlan) -> tuple[Change, ...]:
    """Return the options that make *plan* without its files."""
    migrations = dict.fromkeys(step.stage.part_of for step in plan.steps if step.stage)
    return *(change for step in plan.steps if not step.stage for change in step.changes), *migrations


def _collect_node_impacts(outcomes: Outcomes) -> SweepImpacts:
    impacts = [impact for damage in outcomes.damages(NODE) for impact in damage.impacts]
    return collect_impacts(outcomes.judge, impacts, outcomes.sweep.down_now)
