"""Join the tried fixes of a result into the plan that ``--out`` writes, and check it against all failures.

Start with ``build_whole_plan``. Each fix has passed its own trial, which fails only a few nodes. Together they may lack
quota or nodes, which a first step then adds. A step that does harm nevertheless is left out.
"""

from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import NamedTuple

from gxsim.analysis.advice.candidate import Candidate
from gxsim.analysis.advice.fix_sentences import Attempt, name_field
from gxsim.analysis.advice.plan_nodes import find_nodes_for_failures
from gxsim.analysis.advice.question import ChangedCluster, Question, TrialReply
from gxsim.analysis.advice.trial import Trial
from gxsim.analysis.advice.trial_checks import ClusterBefore, ClusterChecks, Setback
from gxsim.analysis.advice.try_fix import join_changes
from gxsim.analysis.base.change import WITH, Change, without_date
from gxsim.analysis.base.fix_table import Effort, Fix, Label, list_measured_objects
from gxsim.analysis.placement.admission_denials import describe_quota_limits
from gxsim.analysis.remediation.causes import Unavailability
from gxsim.analysis.remediation.fixes import OPTIONS, Objection, ObjectionCode, find_copied_node, list_new_nodes
from gxsim.analysis.remediation.outcomes import Outcomes, list_harm
from gxsim.analysis.remediation.plan import Standing
from gxsim.analysis.remediation.proposal import count_nodes
from gxsim.analysis.remediation.remedy import Remedy
from gxsim.errors import ScenarioError
from gxsim.util.progress import SIMULATE, step
from gxsim.util.units import listed

MAX_REPAIRS = 4  # rounds of more quota or more nodes
MAX_LEFT_OUT = 4  # each takes a bisection; after these, the plan ends before the next harmful step


@dataclass(frozen=True, slots=True)
class Step:
    """One step of a plan: its *text*, the *changes* that simulate it, its *effort* and what it *assumes*.

    It *helps* the objects with these keys, if it is for any.
    """

    text: str
    changes: tuple[Change, ...]
    effort: Effort = Effort.SETTING
    assumes: tuple[str, ...] = ()
    helps: tuple[str, ...] = ()


class LeftOutStep(NamedTuple):
    """A *step* that the plan lacks, and the *objection* to it together with the earlier ones."""

    step: Step
    objection: Objection


class Standings(NamedTuple):
    """The results of single failures *now*, *with_patches* alone, and *with_plan* as a whole."""

    now: Standing
    with_patches: Standing
    with_plan: Standing


@dataclass(frozen=True, slots=True)
class WholePlan:
    """*steps* that hold together, most important first. No two have the same change.

    *outcomes* are those of all node and zone failures with the plan, unless it is empty or was not checked.
    *standings* compare it with today, if they are known.
    """

    steps: tuple[Step, ...] = ()
    left_out: tuple[LeftOutStep, ...] = ()
    outcomes: Outcomes | None = field(default=None, repr=False, compare=False)
    standings: Standings | None = None

    @property
    def changes(self) -> tuple[Change, ...]:
        return tuple(change for item in self.steps for change in item.changes)

    @property
    def migrations(self) -> int:
        return sum(item.effort is Effort.MIGRATION for item in self.steps)


def list_steps(fixes: Iterable[Fix]) -> list[Step]:
    """Return a step for each of *fixes* that was tried, and helps. Only ``forecast`` reads dates, so it has none."""
    return [
        Step(
            str(fix.text_with_note),
            tuple(map(without_date, fix.changes)),
            fix.effort,
            fix.assumes,
            tuple(list_measured_objects(fix)),
        )
        for fix in fixes
        if fix.label is Label.FIX
    ]


def build_whole_plan(steps: Sequence[Step], before: Outcomes | None) -> WholePlan:
    """Return the plan of those *steps* that together make none of the failures in *before* worse.

    Without *before*, all steps are kept. Pass None only if there are no nodes, or the command has checked them as one.
    """
    steps = _with_one_spread(steps)
    if before is None or not steps:
        return WholePlan(tuple(_without_repeats(steps)))
    check, kept, left_out = partial(_check_steps, _Checker(before)), list(steps), list[LeftOutStep]()
    with step(SIMULATE, "the whole plan"):
        while isinstance(result := check(kept), Objection):
            harmful = _find_first_harmful(kept, result, check)
            end = harmful.position + 1 if len(left_out) < MAX_LEFT_OUT else len(kept)
            left_out.append(LeftOutStep(kept[harmful.position], harmful.objection))
            left_out += (
                LeftOutStep(item, Objection(ObjectionCode.OVER_BUDGET)) for item in kept[harmful.position + 1 : end]
            )
            del kept[harmful.position : end]
    return replace(result, left_out=tuple(left_out))


def simulate_steps(steps: Sequence[Step], before: Outcomes) -> Outcomes:
    """Return the outcomes of the failures in *before* after *steps*, unchecked. Raises ScenarioError."""
    changes = join_changes(item.changes for item in steps)
    return before.after_change(_ask_nothing(before).apply_changes(changes).checked_start) if changes else before


def _ask_nothing(before: Outcomes) -> Question:
    """Return a question that only applies changes to the cluster of *before*, together with the user's."""
    return Question(before.start.case, TrialReply({}), lambda _: TrialReply({}), start=before.start)


class _HarmfulStep(NamedTuple):
    position: int
    objection: Objection


def _find_first_harmful(
    steps: Sequence[Step], objection: Objection, check: Callable[[Sequence[Step]], WholePlan | Objection]
) -> _HarmfulStep:
    """Find the first of *steps* with which *check* fails. All of them together meet *objection*."""
    objections = {len(steps): objection}

    def is_harmful(count: int) -> bool:
        if isinstance(result := check(steps[:count]), Objection):
            objections[count] = result
        return count in objections

    position = bisect_left(range(1, len(steps)), True, key=is_harmful)
    return _HarmfulStep(position, objections[position + 1])


class _Checker:
    """Rolls changes out on the cluster of *before*, and compares all failures."""

    def __init__(self, before: Outcomes):
        self._before = before
        self._question = _ask_nothing(before)
        self._cluster = ClusterBefore(self._question)

    def check(self, changes: tuple[Change, ...]) -> Outcomes | Setback:
        """Return the outcomes with *changes*, or what is wrong with them."""
        new_nodes = list(filter(None, map(find_copied_node, changes)))
        try:
            changed = ChangedCluster(self._question, self._question.apply_changes(changes), changes, ())
            for update in changed.revision.refused.values():
                return Setback(Objection(ObjectionCode.INVALID, f"{update.subject}: {update.why}"))
            old = self._cluster.trial
            new = Trial(old.case, list_new_nodes(new_nodes), changed.start, origin=old.origin)
        except ScenarioError as error:
            return Setback(Objection(ObjectionCode.INVALID, error.problem))
        if setback := ClusterChecks(self._cluster, changed, (), new_nodes).check_pods():
            return setback
        after = self._before.after_change(changed.start)
        grown = {key for (kind, key), pods in new.pods.items() if len(pods) > len(old.pods.get((kind, key), ()))}
        if harm := next(list_harm(self._before, after, grown), ""):
            failures = [Unavailability((new.start.state.node_index[node],)) for node in new.costliest_nodes]
            find_nodes = partial(find_nodes_for_failures, new, failures, grown)
            return Setback(Objection(ObjectionCode.HARMFUL, harm), find_nodes=find_nodes)
        return after


def _check_steps(checker: _Checker, steps: Sequence[Step]) -> WholePlan | Objection:
    """Return the plan of *steps*, with the quota and the nodes that they lack together, or the harm that remains."""
    if not steps:
        return WholePlan()
    supplies = Attempt(Candidate(""), [])
    removes_nodes = any(change.option == "remove_node" for item in steps for change in item.changes)
    for _ in range(1 + MAX_REPAIRS):
        plan = WholePlan(tuple(_add_supplies(steps, supplies)))
        result = checker.check(plan.changes)
        if isinstance(result, Outcomes):
            return replace(plan, outcomes=result)
        supplied = supplies.changes
        supplies.raise_quotas(result.quotas)
        if not (result.quotas or removes_nodes):  # a new node would only undo a removal
            supplies.nodes += result.find_nodes()
        if supplies.changes == supplied:
            break
    assert isinstance(result, Setback)
    return result.objection


def _add_supplies(steps: Sequence[Step], supplies: Attempt) -> Iterator[Step]:
    """Yield a step for the *supplies*, if there are any, and then *steps* without the lower limits that they set."""
    if supplies.changes:
        yield Step(_describe_supplies(supplies), supplies.changes)
    raised = set(filter(None, map(name_field, supplies.changes)))
    for item in _without_repeats(steps):
        if changes := tuple(change for change in item.changes if name_field(change) not in raised):
            yield replace(item, changes=changes)


def _describe_supplies(supplies: Attempt) -> str:
    actions = [f"add {count_nodes(count)} like {like}" for like, count in Counter(supplies.nodes).items()]
    if supplies.quotas:
        actions.append(f"raise {describe_quota_limits(supplies.quotas)}")
    return f"So that all steps fit together, first {listed(actions, len(actions))}."


def _with_one_spread(steps: Sequence[Step]) -> list[Step]:
    """Spread a workload only over zones if one of *steps* does that, because it also parts the pods by node."""
    by_zone = {}
    for change in (change for item in steps for change in item.changes):
        kind, _, workload = change.value.partition("=")
        if (change.option, kind) == (WITH, OPTIONS[Remedy.ZONE_SPREAD]):
            by_zone[Change(WITH, f"{OPTIONS[Remedy.SPREAD]}={workload}")] = change, workload
    joined = []
    for item in steps:
        if workloads := [by_zone[change][1] for change in item.changes if change in by_zone]:
            text = f"{item.text} In this plan, spread {listed(workloads)} over zones instead of nodes."
            changes = tuple(by_zone[change][0] if change in by_zone else change for change in item.changes)
            item = replace(item, text=text, changes=changes)
        joined.append(item)
    return joined


def _without_repeats(steps: Iterable[Step]) -> Iterator[Step]:
    """Yield *steps* without the changes that earlier ones make, such as the nodes that they share."""
    made: tuple[Change, ...] = ()
    for item in steps:
        joined = join_changes([made, item.changes])
        if new := Counter(joined) - Counter(made):
            yield replace(item, changes=tuple(new.elements()))
        made = joined
