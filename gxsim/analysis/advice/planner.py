"""The joint search for the patches of ``advise`` and ``--out``: propose, roll out together, simulate, compare.

Each workload has a queue of safe candidates, which for one failure or drain holds only its tried fix. All current
candidates are tried at once. One that fails a check gives way to the next, unless a new node removes the objection.
This repeats until the whole set passes, so the number of simulations depends on the length of the queues and not on the
number of workloads.

If the trials exceed the work budget, as after a zone failure in a large cluster, the plan has no patches.
"""

from bisect import bisect_left
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import lru_cache, partial
from itertools import chain, dropwhile, takewhile
from math import inf
from typing import NamedTuple
from weakref import WeakValueDictionary

from gxsim.analysis.advice.describe import FixDescriber
from gxsim.analysis.advice.plan_nodes import (
    find_nodes_against_preemption,
    find_nodes_for_failures,
    find_nodes_for_pods,
    propose_relief_nodes,
)
from gxsim.analysis.advice.problems import Problem, apply_evidence
from gxsim.analysis.advice.scopes import AllFailures, Scope
from gxsim.analysis.advice.trial import Trial
from gxsim.analysis.base.change import WITH
from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.analysis.outage.comparison import DOWNTIME_NOISE_S
from gxsim.analysis.outage.outages import API, QUORUM
from gxsim.analysis.remediation.causes import Unavailability
from gxsim.analysis.remediation.fixes import (
    IN_PLACE_FIXES,
    TOPOLOGY_KEYS,
    Objection,
    ObjectionCode,
    Shorthand,
    Shorthands,
    group_by_workload,
    list_new_nodes,
    parse_fixes,
    without_serials,
)
from gxsim.analysis.remediation.plan import Advice, MeasuredTrial, PatchPlan, PlannedSetting, Verification
from gxsim.analysis.remediation.remedy import Remedy
from gxsim.analysis.runs.work_budget import WORK_PER_SWEPT_FIX, WorkBudget, estimate_work
from gxsim.errors import ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.scenario.targets import ObjectTarget
from gxsim.model.k8s.cluster import Cluster
from gxsim.util.progress import SIMULATE, ProgressStep, step

REDUNDANCY_FIXES = frozenset({Remedy.REPLICA, *TOPOLOGY_KEYS})
ROLLOUT_RUNS = 2  # a rollout and its new initial state cost about as much as this many node failures
MIN_TRIALS = 2  # the first candidates rarely all pass
WORK_PER_EDITED_POD = 4  # fitted at 400 pods: a remedy edits documents, so the cluster is built again


class PlannerCandidate(NamedTuple):
    """*fixes* that are meant to end *problem*. One that *has_substitute* gives way to that rather than get a node."""

    fixes: Shorthands
    problem: Problem
    has_substitute: bool = False


@dataclass(slots=True, eq=False)
class _Task:
    """The search for the fixes of one workload, or of the control plane.

    ``nodes`` were added for the ``current`` candidate. ``fallback`` is the best one that only shortens an outage.
    """

    problems: list[Problem]
    queue: Iterator[PlannerCandidate] = field(default_factory=lambda: iter(()))
    current: PlannerCandidate | None = None
    nodes: Shorthands = ()
    fallback: tuple[PlannerCandidate, Shorthands] | None = None
    to_beat_s: dict[Advice, float] = field(default_factory=dict)
    rejected: dict[Shorthands, Objection] = field(default_factory=dict)
    is_settled: bool = False
    is_cut_short: bool = False

    @property
    def target(self) -> ObjectTarget | None:
        return self.problems[0].advice.target

    @property
    def fixes(self) -> Shorthands:
        return (*self.nodes, *self.current.fixes) if self.current else ()

    @property
    def is_zonal(self) -> bool:
        """True if only zone failures cause its outages."""
        return all(problem.is_zonal for problem in self.problems)

    @property
    def goals(self) -> list[Advice]:
        """The outages that a candidate must end: those in node failures, or else those in zone failures."""
        return [problem.advice for problem in self.problems if problem.is_zonal == self.is_zonal]

    def advance(self, *, can_continue: bool = True) -> None:
        """Move on to the next candidate, or back to the fallback if there is none."""
        self.current, self.nodes = next(self.queue, None), ()
        if self.current and not can_continue:
            self.current, self.is_cut_short = None, True
        self.is_settled = self.current is None
        if self.current is None and self.fallback:
            (self.current, self.nodes), self.fallback, self.to_beat_s = self.fallback, None, {}

    def threshold_s(self, advice: Advice) -> float:
        """Return the downtime of *advice* below which a candidate counts as a gain."""
        down_s = inf if advice.downtime_s is None else advice.downtime_s
        limit_s = min(down_s, advice.goal.limit_s) if advice.goal else 0.0
        return max(limit_s, self.to_beat_s.get(advice, max(down_s - DOWNTIME_NOISE_S, down_s / 2)))


class _Setback(NamedTuple):
    """The result of a check: the *objections* to single tasks, or *harm* that cannot be traced to one yet.

    *size* measures it, to tell whether a new node helps. *find_nodes* names the nodes that may, as the ones to copy.
    If it names none, those of *relief_nodes* are tried in turn.
    """

    objections: Mapping[_Task, Objection] = {}
    harm: Objection | None = None
    size: int = 0
    find_nodes: Callable[[], Sequence[str]] | None = None
    relief_nodes: Callable[[], Iterable[Sequence[str]]] = tuple


Check = Callable[[Trial, Sequence[_Task]], _Setback | None]


class Planner:
    """Plan fixes for the outages of *scope*, on top of the *base* trial.

    Parameters
    ----------
    budget
        Once it is spent, rejected candidates get no successor. The steps of the plan are always simulated.
    guard
        Further simulations that the patches must not make worse.
    tried
        The rows of the result's table ``fixes``. With them, the planner proposes nothing itself: it keeps those that a
        patch can make safely, and checks them together.
    simulates_decisions
        Also measure the fixes that have no patch, such as a standby, on top of the plan.
    most
        Change at most this many workloads.
    unscalable
        The workloads whose source takes no second replica or spread. They try faster eviction first.
    settings
        Changes to operators that have passed their own trial. Every trial includes them, and so does the plan.
    """

    def __init__(
        self,
        base: Trial,
        scope: Scope,
        budget: WorkBudget,
        *,
        guard: AllFailures | None = None,
        tried: Iterable[Fix] | None = None,
        simulates_decisions: bool = True,
        most: int | None = None,
        unscalable: Collection[ObjectTarget] = (),
        settings: Sequence[PlannedSetting] = (),
    ):
        self.base, self.scope, self.budget, self.guard = base, scope, budget, guard
        self.simulates_decisions, self.most = simulates_decisions and tried is None, most
        self._tried = None if tried is None else _group_tried_fixes(tried, base.case.cluster)
        self.describer, self.unscalable = FixDescriber(base), unscalable
        self._trial: Callable[[Shorthands], Trial] = lru_cache(maxsize=3)(self._roll_out)
        self._twins = WeakValueDictionary[Shorthands, Trial]()  # equal new nodes are interchangeable
        self._displaced: dict[Shorthands, list[str]] = {}  # outlasts the trials, as bisections repeat steps
        self._settled: list[_Task] = []  # the tasks that every further trial includes
        self._settings = tuple(settings)
        self._progress, self._trial_count = ProgressStep(SIMULATE), 0

    def plan(self) -> PatchPlan:
        """Search for the plan, then measure what is left to decide. Call it once."""
        with step(SIMULATE, "fixes") as self._progress:
            return self._search()

    def _search(self) -> PatchPlan:
        problems = self.scope.list_problems()
        apply_evidence(problems)
        tasks = _group_into_tasks(problems)[: self.most]
        if not self._can_afford(MIN_TRIALS):
            for problem in (problem for task in tasks for problem in task.problems if problem.advice.subject != API):
                problem.advice.obstacle = problem.find_obstacle()
            plan = self.describer.build_plan(
                problems, self.base, self._verifier(self.base, ()), self.scope.get_importance
            )
            return replace(plan, decisions=self.describer.list_decisions(problems, plan))
        for task in tasks:
            self._start(task, self._patch_candidates(task) if self._tried is None else self._tried_candidates(task))
        trial = self._solve(tasks, self._checks(with_guard=True))
        self._record(tasks, trial, problems)
        plan = self.describer.build_plan(problems, trial, self._verifier(trial, tasks), self.scope.get_importance)
        plan = replace(plan, settings=self._settings)
        if sweep := self._sweep:
            plan = replace(plan, measured=MeasuredTrial(trial.fixes, sweep.simulate(trial)))
            if sweep is self.scope or trial is not self.base:  # a guard with nothing to check simulates nothing
                plan = replace(plan, after=sweep.find_standing(trial), before=sweep.find_standing(self.base))
        self._settled = [task for task in tasks if task.current]
        undecided = [task for task in tasks if not task.current and not task.is_cut_short and self.simulates_decisions]
        for task in undecided:
            self._start(task, self._other_candidates(task))
        if any(task.current for task in undecided):
            self._record(undecided, self._solve(undecided, self._checks(with_guard=False)), ())
        return replace(plan, decisions=self.describer.list_decisions(problems, plan))

    def _can_afford(self, trials: int) -> bool:
        """Return True if so many more *trials* may run. A plan for all failures has no such limit."""
        if isinstance(self.scope, AllFailures):
            return True
        return self.budget.can_overdraw(trials * (self._rollout_work + self.scope.work))

    @property
    def _rollout_work(self) -> int:
        return ROLLOUT_RUNS * estimate_work(self.base.start.state)

    @property
    def _sweep(self) -> AllFailures | None:
        return self.scope if isinstance(self.scope, AllFailures) else self.guard

    def _start(self, task: _Task, candidates: Iterable[PlannerCandidate]) -> None:
        """Queue the *candidates* that *task* has not tried for the same kind of failure."""
        seen = set[tuple[Shorthands, str, bool]]()

        def is_new(candidate: PlannerCandidate) -> bool:
            key = candidate.fixes, candidate.problem.advice.failure.kind, candidate.has_substitute
            was_seen = key in seen or (candidate.fixes in rejected)
            seen.add(key)
            return not was_seen

        rejected = set(task.rejected)
        task.queue = filter(is_new, candidates)
        task.advance()

    def _tried_candidates(self, task: _Task) -> Iterator[PlannerCandidate]:
        """Yield the tried fix for the workload of *task*, if patches and nodes can make it safely."""
        assert self._tried is not None
        fixes = self._tried.get(task.target) if task.target else None
        if fixes and self.describer.has_patches(fixes):
            for problem in task.problems:
                yield from (PlannerCandidate(safe, problem) for safe in problem.select_safe([fixes]))

    def _patch_candidates(self, task: _Task) -> Iterator[PlannerCandidate]:
        """Yield the candidates of *task* that consist of patches and nodes.

        Under a target, redundancy on the present nodes comes first, then faster eviction, and only then a new node.
        A workload without evidence that it can run twice starts with faster eviction.
        """
        for problem in task.problems:
            routine = list(filter(self.describer.has_patches, problem.routine_fixes()))
            if substitutes := problem.faster_eviction():
                first = [] if task.target in self.unscalable else routine[:1]
                yield from (PlannerCandidate(fixes, problem, has_substitute=True) for fixes in first)
                yield from (PlannerCandidate(fixes, problem) for fixes in substitutes)
            is_sweep = isinstance(self.scope, AllFailures)
            for fixes in routine if is_sweep else takewhile(self.describer.has_patches, problem.all_fixes()):
                yield PlannerCandidate(fixes, problem)

    def _other_candidates(self, task: _Task) -> Iterator[PlannerCandidate]:
        """Yield the remaining candidates of *task*, which a person has to decide on."""
        for problem in task.problems:
            proposals = problem.all_fixes()
            if not isinstance(self.scope, AllFailures):
                proposals = dropwhile(self.describer.has_patches, proposals)
            yield from (PlannerCandidate(fixes, problem) for fixes in proposals)

    # The search

    def _roll_out(self, fixes: Shorthands) -> Trial:
        self._trial_count += 1
        self._progress.attempt = f"trial {self._trial_count} of the fixes"
        self.budget.charge(self._rollout_work)
        if any(fix.kind is Remedy.KNOWN for fix in fixes):
            self.budget.charge(WORK_PER_EDITED_POD * len(self.base.case.cluster.pods))
        if isinstance(self.scope, AllFailures):
            self.budget.charge(WORK_PER_SWEPT_FIX * len(fixes))
        all_fixes = (*self.base.fixes, *fixes)
        key = without_serials(all_fixes)
        trial = Trial(self.base.case, all_fixes, origin=self.base.origin, twin=self._twins.get(key))
        self._twins.setdefault(key, trial)
        return trial

    def _try(self, tasks: Iterable[_Task], extra: Shorthands = (), without: Collection[Shorthand] = ()) -> Trial:
        """Return the trial of the current candidates of *tasks*. Equal new nodes count once."""
        groups = [*(setting.fixes for setting in self._settings), *(task.fixes for task in (*self._settled, *tasks))]
        fixes = dict.fromkeys(chain(*groups, extra))
        in_order = sorted((fix for fix in fixes if fix not in without), key=lambda fix: fix.kind != Remedy.ADD_NODE)
        return self._trial(tuple(in_order)) if in_order else self.base

    def _checks(self, *, with_guard: bool) -> list[Check]:
        """List the checks, cheapest first."""
        checks: list[Check] = [
            self._check_rollout,
            self._check_placement,
            self._check_replacements,
            self._check_preemption,
            self._check_headroom,
            self._check_gain,
        ]
        scopes = [self.scope, *([self.guard] if with_guard and self.guard else [])]
        return checks + [partial(self._check_harm, scope) for scope in scopes]

    def _solve(self, tasks: Sequence[_Task], checks: Sequence[Check]) -> Trial:
        """Advance *tasks* until their candidates pass all *checks* together, and return that trial."""
        while active := [task for task in tasks if task.current]:
            if not self._can_afford(1):
                for task in active:
                    task.current, task.nodes, task.is_cut_short = None, (), True
                break
            trial = self._try(active)
            stage, setback = _first_setback(checks, trial, active)
            if setback is None:
                if not self._seek_better(trial, active):
                    return self._drop_spare_nodes(trial, active, checks)
            elif yielding := _find_yielding(setback, active):
                for task in yielding:
                    task.rejected[task.fixes] = setback.harm or setback.objections[task]
                    task.advance()
            elif not self._add_nodes(setback, active, checks[stage]):
                for task, objection in (setback.objections or self._blame(setback, active, checks[stage])).items():
                    task.rejected[task.fixes] = objection
                    task.advance(can_continue=self._can_retry)
        return self._try(())

    @property
    def _can_retry(self) -> bool:
        return self.budget.remaining > 0

    def _seek_better(self, trial: Trial, tasks: Sequence[_Task]) -> bool:
        """Move the *tasks* whose outage is only shorter in *trial* to their next candidate. Return True if any did."""
        has_moved = False
        for task in (task for task in tasks if not task.is_settled):
            assert task.current is not None
            remaining_s = {advice: self._direct_downtime_s(trial, advice) for advice in task.goals}
            if task.fallback:
                task.rejected[(*task.fallback[1], *task.fallback[0].fixes)] = Objection(ObjectionCode.LESS_GAIN)
            # More members never shorten the leader election that remains.
            is_met = all(advice.is_met_by(down_s) for advice, down_s in remaining_s.items())
            if task.target and not is_met and self._can_retry:
                task.fallback, before = (task.current, task.nodes), task.fixes
                task.to_beat_s = {advice: down_s - DOWNTIME_NOISE_S for advice, down_s in remaining_s.items()}
                task.advance()
                has_moved |= task.fixes != before
            else:
                task.fallback, task.to_beat_s, task.is_settled = None, {}, True
        return has_moved

    def _add_nodes(self, setback: _Setback, tasks: Sequence[_Task], check: Check) -> bool:
        """Give the tasks behind *setback* the nodes that ``Unblocker`` names, if *check* then finds less."""
        needy = list(setback.objections) or [task for task in tasks if _takes_capacity(task)] or tasks
        if not (setback.find_nodes and self._can_retry) or self._fits_without_spread(needy, tasks, check):
            return False
        likes = setback.find_nodes()
        nodes = self._find_helpful_nodes([likes] if likes else setback.relief_nodes(), setback, tasks, check)
        if not nodes:
            return False
        for task in needy:
            task.rejected.setdefault(task.fixes, setback.harm or setback.objections[task])
            task.nodes += nodes
        return True

    def _find_helpful_nodes(
        self, choices: Iterable[Sequence[str]], setback: _Setback, tasks: Sequence[_Task], check: Check
    ) -> Shorthands:
        """Return the copies of the first of *choices* with which *check* finds less than *setback*, if any."""
        for likes in filter(None, choices):
            nodes = list_new_nodes(likes, self._try(tasks).fixes)
            rest = check(self._try(tasks, nodes), tasks)
            if rest is None or rest.size < setback.size:
                return nodes
            if not self._can_retry:
                break
        return ()

    def _fits_without_spread(self, needy: Sequence[_Task], tasks: Sequence[_Task], check: Check) -> bool:
        """Return True if the *needy* tasks have their node, and only the rollout of a spread would need another."""
        scaled = (task for task in needy if task.nodes and any(fix.kind == Remedy.REPLICA for fix in task.fixes))
        spreads = [fix for task in scaled for fix in task.fixes if fix.kind == Remedy.SPREAD]
        return bool(spreads) and check(self._try(tasks, without=spreads), tasks) is None

    def _blame(self, setback: _Setback, tasks: Sequence[_Task], check: Check) -> dict[_Task, Objection]:
        """Find the first of *tasks* with which *check* finds harm. Without a budget, give up the less critical half."""
        assert setback.harm is not None
        if len(tasks) > 1 and not self._can_retry:
            return dict.fromkeys(tasks[len(tasks) // 2 :], Objection(ObjectionCode.OVER_BUDGET))
        harm_by_count = {len(tasks): setback.harm}

        def is_harmful(count: int) -> bool:
            if (found := check(self._try(tasks[:count]), tasks[:count])) and found.harm:
                harm_by_count[count] = found.harm
            return count in harm_by_count

        count = 1 + bisect_left(range(1, len(tasks)), True, key=is_harmful)
        return {tasks[count - 1]: harm_by_count[count]}

    def _drop_spare_nodes(self, trial: Trial, tasks: Sequence[_Task], checks: Sequence[Check]) -> Trial:
        """Remove each new node that the final candidates do not need, such as one for a candidate that was rejected."""
        nodes = list(dict.fromkeys(node for task in tasks for node in task.nodes))
        if len(nodes) == 1 and len(tasks) == 1:
            return trial
        for node in reversed(nodes):
            if (
                self._can_retry
                and _first_setback(checks, smaller := self._try(tasks, without=[node]), tasks)[1] is None
            ):
                trial = smaller
                for task in tasks:
                    task.nodes = tuple(other for other in task.nodes if other != node)
        return trial

    # The checks

    def _check_rollout(self, trial: Trial, tasks: Sequence[_Task]) -> _Setback | None:
        """Apply the fixes. A fault, Model or Placement may name pods that they replace."""
        try:
            self.scope.check_input(trial)
        except ScenarioError as error:
            code = ObjectionCode.REPLACES_NAMED_PODS if ".selector.pods." in str(error.path) else ObjectionCode.INVALID
            return _Setback(harm=Objection(code, str(error)))
        return None

    def _check_placement(self, trial: Trial, tasks: Sequence[_Task]) -> _Setback | None:
        """Check that the new pods are Ready, and that redundant ones are not all in one place."""
        objections, short, size = dict[_Task, Objection](), list[_Task](), 0
        for task in tasks:
            if not (task.target and task.current):
                continue
            problem, kinds = task.current.problem, {fix.kind for fix in task.fixes}
            unready = trial.count_unready(task.target) - self.base.count_unready(task.target)
            if unready > 0:
                objections[task] = Objection(ObjectionCode.NOT_READY)
            elif unready < 0 and problem.candidates.broken_pods(problem.advice.subject, task.target):
                objections[task] = Objection(ObjectionCode.HIDES_BROKEN_PODS)  # new pods are assumed to work
            elif Remedy.REPLICA in kinds and (objection := trial.check_replica_quota(task.target)):
                objections[task] = objection
                continue  # no node helps
            elif kinds & REDUNDANCY_FIXES and (objection := _check_confinement(trial, problem)):
                objections[task] = objection
            if task in objections and (unready > 0 or (unready == 0 and Remedy.SPREAD in kinds)):
                short.append(task)
                size += max(unready, 1)
        if others := {task: objection for task, objection in objections.items() if task not in short}:
            return _Setback(others, size=size)
        if not short:
            return None
        selector = short[0].problems[0].candidates.selector
        find_nodes = partial(find_nodes_for_pods, trial, _list_targets(short), selector)
        return _Setback(objections, size=size, find_nodes=find_nodes)

    def _check_replacements(self, trial: Trial, tasks: Sequence[_Task]) -> _Setback | None:
        """Check that a hard spread rule keeps no replacement pod Pending that finds a node without it."""
        objections = {}
        for task in tasks if self._sweep else ():
            kinds = {fix.kind for fix in task.fixes}
            adds_pod = Remedy.REPLICA in kinds and not all(problem.luck for problem in task.problems)
            if task.target and kinds & TOPOLOGY_KEYS.keys() and not adds_pod:  # an added pod may stay Pending
                node = trial.find_unreplaced_node(task.target)
                if node and not self.base.find_unreplaced_node(task.target):
                    objections[task] = Objection(ObjectionCode.BLOCKS_REPLACEMENT, node)
        return _Setback(objections, size=len(objections)) if objections else None

    def _check_preemption(self, trial: Trial, tasks: Sequence[_Task]) -> _Setback | None:
        """Check that the rollout leaves the pods of other workloads alone."""
        fixed, needy = self._fixed_workloads(tasks), list(filter(_takes_capacity, tasks))
        if not needy:
            return None
        if trial.fixes not in self._displaced:
            self._displaced[trial.fixes] = trial.list_displaced(self.base)
        victims = [key for key in self._displaced[trial.fixes] if key not in fixed]
        if not victims:
            return None
        harm = Objection(ObjectionCode.PREEMPTS, victims[0])
        find_nodes = partial(find_nodes_against_preemption, trial, self.base, _list_targets(needy))
        return _Setback(harm=harm, size=len(victims), find_nodes=find_nodes)

    def _check_headroom(self, trial: Trial, tasks: Sequence[_Task]) -> _Setback | None:
        """Check that no other workload loses the capacity that it needs when a node fails or is drained."""
        if not any(map(_takes_capacity, tasks)):
            return None
        fixed, lost = self._fixed_workloads(tasks), dict[str, int]()
        for node in self.base.costliest_nodes:
            if pending := {name: count for name, count in trial.find_pending(node).items() if name not in fixed}:
                before = self.base.find_pending(node)
                if (count := sum(pending.values()) - sum(before[name] for name in before if name not in fixed)) > 0:
                    lost[node] = count
        if not lost:
            return None
        nodes = sorted(lost, key=lambda node: -lost[node])
        failures = [Unavailability((trial.start.state.node_index[node],)) for node in nodes]
        find_nodes = partial(find_nodes_for_failures, trial, failures, fixed)
        harm = Objection(ObjectionCode.USES_HEADROOM, nodes[0])
        return _Setback(harm=harm, size=sum(lost.values()), find_nodes=find_nodes)

    def _check_gain(self, trial: Trial, tasks: Sequence[_Task]) -> _Setback | None:
        """Simulate the failures, and check that each candidate shortens an outage without moving it elsewhere."""
        self.budget.charge(self.scope.work)
        for is_zonal in (True, False):  # the few zone failures can spare the many node failures
            judged = ((task, self._judge_gain(trial, task)) for task in tasks if task.is_zonal == is_zonal)
            if objections := {task: objection for task, objection in judged if objection}:
                return _Setback(objections, size=len(objections))
        return None

    def _judge_gain(self, trial: Trial, task: _Task) -> Objection | None:
        assert task.current is not None
        downtimes_s = {advice: self._direct_downtime_s(trial, advice) for advice in task.goals}
        if all(down_s >= task.threshold_s(advice) for advice, down_s in downtimes_s.items()):
            return Objection(ObjectionCode.NO_GAIN)
        is_missed = all(advice.goal and not advice.is_met_by(down_s) for advice, down_s in downtimes_s.items())
        if is_missed and task.fixes[-1].kind == Remedy.FASTER_EVICTION:  # then it is not worth its side effect
            return Objection(ObjectionCode.STILL_TOO_LONG)
        return None if downtimes_s.get(task.current.problem.advice) else _check_moved_risk(trial, task.current)

    def _check_harm(self, scope: Scope, trial: Trial, tasks: Sequence[_Task]) -> _Setback | None:
        """Check that nothing else gets worse in *scope*. Changes to the control plane name such effects instead."""
        changing = [task for task in tasks if task.target or _has_known_remedy(task)]
        if not changing or not (harm := scope.list_harm(trial, self._fixed_workloads(tasks))):
            return None
        self.budget.charge(scope.work)
        failures = _list_failures(changing, trial)
        if isinstance(scope, AllFailures):
            failures += (Unavailability((trial.start.state.node_index[node],)) for node in self.base.costliest_nodes)
        find_nodes = partial(find_nodes_for_failures, trial, failures)
        relief_nodes = partial(propose_relief_nodes, trial, _list_targets(changing))
        return _Setback(harm=harm[0], size=len(harm), find_nodes=find_nodes, relief_nodes=relief_nodes)

    def _fixed_workloads(self, tasks: Sequence[_Task]) -> set[str]:
        """Return the keys of the workloads to which *tasks* may add pods."""
        targets = (task.target for task in (*self._settled, *tasks) if task.target and _takes_capacity(task))
        others = {other.key for task in tasks for problem in task.problems for other in problem.also_changed}
        others |= {workload.key for setting in self._settings for workload in setting.known.workloads}
        return others | {key for target in targets for key in (target.key, f"{target.key}-standby")}

    def _direct_downtime_s(self, trial: Trial, advice: Advice) -> float:
        down_s = self.scope.downtime_s(trial, advice, is_direct=True)
        return inf if down_s is None else down_s

    # The result

    def _record(self, tasks: Sequence[_Task], trial: Trial, others: Sequence[Problem]) -> None:
        """Store the outcome of *tasks* in their advice, and the downtime in *trial* also in that of *others*."""
        for advice in (problem.advice for problem in others):
            is_changed = trial is not self.base
            advice.after_s = self.scope.downtime_s(trial, advice, is_direct=False) if is_changed else advice.downtime_s
        for task in tasks:
            task.rejected.pop(task.fixes, None)
            is_over_budget = task.is_cut_short and not task.current
            for problem in task.problems:
                advice = problem.advice
                advice.rejected, advice.is_tried = dict(task.rejected), not is_over_budget
                if task.current and self._direct_downtime_s(trial, advice) < task.threshold_s(advice):
                    advice.fixes = task.fixes
                    self._record_downtime(trial, advice)
                advice.obstacle = None
                if not (advice.fixes or advice.rejected or advice.subject == API):
                    advice.obstacle = problem.find_obstacle()
                    advice.is_tried &= advice.obstacle is None
                self.describer.describe(problem, trial, self.scope)

    def _record_downtime(self, trial: Trial, advice: Advice) -> None:
        """Store the downtime that the fixes of *advice* leave, so that it compares with the downtime without them.

        Among all failures, the latter is that of the subject's own pods, even if a dependency stays down for longer.
        """
        advice.after_s = self.scope.downtime_s(trial, advice, is_direct=False)
        if not isinstance(self.scope, AllFailures) or advice.after_s is None or advice.downtime_s is None:
            return
        if advice.after_s > advice.downtime_s + DOWNTIME_NOISE_S:
            advice.after_s, advice.has_longer_indirect_outage = self._direct_downtime_s(trial, advice), True

    def _verifier(self, trial: Trial, tasks: Sequence[_Task]) -> Callable[[Case], Verification]:
        """Return the function behind ``Plan.verify``, for the plan that *tasks* have in *trial*."""
        given = tuple(fix for fix in trial.fixes if fix.kind in (Remedy.ADD_NODE, Remedy.KNOWN))  # in no source
        fixed = self._fixed_workloads([task for task in tasks if task.current])
        limits_s = {
            problem.advice: task.threshold_s(problem.advice)
            for task in tasks
            for problem in task.problems
            if problem.advice.fixes
        }

        def verify(case: Case) -> Verification:
            edited, sweep = Trial(case, given), self._sweep
            unfixed = (advice for advice in limits_s if self._direct_downtime_s(edited, advice) >= limits_s[advice])
            harm = (
                objection for scope in (self.scope, self.guard) if scope for objection in scope.list_harm(edited, fixed)
            )
            standing = sweep.find_standing(edited) if sweep else None
            measured = MeasuredTrial(given, sweep.simulate(edited)) if sweep else None
            return Verification(standing, tuple(unfixed), next(harm, None), measured)

        return verify


def _group_tried_fixes(fixes: Iterable[Fix], cluster: Cluster) -> dict[ObjectTarget, Shorthands]:
    """Return the shorthands of the tried *fixes* by workload, each after the nodes that its fix adds.

    A fix with any other option, such as a higher quota, is left out, because no patch makes all of it.
    """
    by_workload: dict[ObjectTarget, Shorthands] = {}
    for fix in fixes:
        if fix.label is Label.FIX and all(change.option == WITH for change in fix.changes):
            shorthands = parse_fixes([change.value for change in fix.changes], cluster)
            nodes = [shorthand for shorthand in shorthands if shorthand.target.kind == "Node"]
            for target, own in group_by_workload(shorthands).items():
                by_workload.setdefault(target, (*nodes, *own))
    return by_workload


def _group_into_tasks(problems: Iterable[Problem]) -> list[_Task]:
    """Group the *problems* that may have a fix by their workload. A fix for a zone covers a node, so it goes first."""
    groups: dict[tuple[ObjectTarget | None, bool], list[Problem]] = {}
    for problem in problems:
        if not problem.advice.obstacle:
            groups.setdefault((problem.advice.target, problem.overload is None), []).append(problem)
    return [_Task(sorted(group, key=lambda problem: not problem.is_zonal)) for group in groups.values()]


def _first_setback(checks: Sequence[Check], trial: Trial, tasks: Sequence[_Task]) -> tuple[int, _Setback | None]:
    """Return the index and finding of the first of *checks* that *trial* fails, or None if it passes all."""
    for stage, check in enumerate(checks):
        if setback := check(trial, tasks):
            return stage, setback
    return len(checks), None


def _find_yielding(setback: _Setback, tasks: Sequence[_Task]) -> list[_Task]:
    """Return the tasks that answer *setback* with their substitute. For joint harm, that is the less critical half."""
    able = [task for task in setback.objections or tasks if task.current and task.current.has_substitute]
    return able if setback.objections else able[len(able) // 2 :]


def _check_confinement(trial: Trial, problem: Problem) -> Objection | None:
    """Reject *trial* if a failure that hit the workload's pods would still do so on one node, or in one zone."""
    advice, candidates = problem.advice, problem.candidates
    if advice.target is None or problem.overload or not (candidates.failed and candidates.is_hit(advice.subject)):
        return None
    if trial.is_confined(advice.target, is_zonal=problem.is_zonal, needs_majority=advice.subject.kind == QUORUM):
        return Objection(ObjectionCode.MOVES_RISK, "another zone" if problem.is_zonal else "another node")
    return None


def _check_moved_risk(trial: Trial, candidate: PlannerCandidate) -> Objection | None:
    """Reject a *candidate* that avoids its outage only because the pods now depend on another node or zone.

    A standby is a workload of its own, and moving a sole volume is a last resort that says so.
    """
    problem, kinds = candidate.problem, {fix.kind for fix in candidate.fixes}
    if problem.advice.target is None or problem.overload or Remedy.STANDBY in kinds:
        return None
    is_single = len(problem.candidates.run.nodes_before(problem.advice.subject)) == 1
    return None if is_single and Remedy.MOVE_VOLUME in kinds else _check_confinement(trial, problem)


def _has_known_remedy(task: _Task) -> bool:
    return any(fix.kind is Remedy.KNOWN for fix in task.fixes)


def _takes_capacity(task: _Task) -> bool:
    return task.target is not None and any(fix.kind not in (Remedy.ADD_NODE, *IN_PLACE_FIXES) for fix in task.fixes)


def _list_targets(tasks: Iterable[_Task]) -> list[ObjectTarget]:
    return [task.target for task in tasks if task.target]


def _list_failures(tasks: Iterable[_Task], trial: Trial) -> list[Unavailability]:
    """Return the failures that cause the outages of *tasks*, in the cluster of *trial*."""
    return [problem.candidates.find_failure(trial.start.state) for task in tasks for problem in task.problems]
