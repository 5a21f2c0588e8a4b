"""Turn the tried fixes into a plan, and those that are safe to apply into patches. Start with ``plan_fixes``.

A patch only changes a setting. A migration gets none, because applying it would lose data. Neither does a standby:
until replication is configured, its Service would send clients to an empty database.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import cached_property, partial
from typing import NamedTuple

from msgspec import Struct

from gxsim.analysis.base.change import WITH
from gxsim.analysis.base.fix_locations import find_fix_location
from gxsim.analysis.base.fix_table import Effort, Fix, TreatedRisk, list_measured_objects
from gxsim.analysis.base.patch import Patch
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.step_names import name_supply
from gxsim.analysis.fixes.advice.plan_steps import NamedStep
from gxsim.analysis.fixes.advice.standing import summarise_outcomes
from gxsim.analysis.fixes.advice.trial import Trial
from gxsim.analysis.fixes.advice.whole_plan import (
    PlanChecker,
    Standings,
    WholePlan,
    join_steps,
    list_steps,
    prepare_checker,
)
from gxsim.analysis.fixes.edits.at_source import SourceChange, write_at_source
from gxsim.analysis.fixes.migration.files import InputObjects
from gxsim.analysis.fixes.remediation.changes import format_changes, list_changes
from gxsim.analysis.fixes.remediation.fixes import (
    KINDS_WITHOUT_ROLLOUT,
    Objection,
    ObjectionCode,
    Shorthand,
    Shorthands,
    group_by_workload,
    parse_fixes,
    replicated_workloads,
)
from gxsim.analysis.fixes.remediation.known_remedies import KnownRemedy
from gxsim.analysis.fixes.remediation.outcomes import NODE, Outcomes
from gxsim.analysis.fixes.remediation.patches import build_patches, has_unsafe_surge
from gxsim.analysis.fixes.remediation.plan import (
    TOLERATION_CAVEAT,
    Decision,
    MeasuredTrial,
    PatchPlan,
    PlannedSetting,
    Verification,
    WorkloadFixes,
)
from gxsim.analysis.fixes.remediation.redundancy import adds_replica
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.remedy_files import build_remedy_patch, build_remedy_values
from gxsim.analysis.fixes.remediation.remedy_finder import RemedyFinder
from gxsim.analysis.fixes.remediation.safety import list_conditions
from gxsim.analysis.fixes.remediation.second_replica import STATELESS_CONDITION, is_assumed_stateless
from gxsim.errors import Argument
from gxsim.loader.case import Case
from gxsim.loader.nodes.cloned_nodes import with_cloned_nodes
from gxsim.loader.scenario.targets import ObjectTarget
from gxsim.loader.write_back.origins import Origins
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import Workload
from gxsim.model.k8s.node import Node

NODE_OPERATIONS = (Remedy.ADD_NODE, Remedy.UNCORDON)  # a patch may rest on these


class FixPlan(NamedTuple):
    """The *whole* plan of some tried fixes, and the *patches* that make the safe ones among them."""

    whole: WholePlan
    patches: PatchPlan


def plan_fixes(case: Case, fixes: Sequence[Fix], checker: PlanChecker | None, namespace: str = "") -> FixPlan:
    """Return the plan for the rows *fixes* of a result about *case*. Its standings count only *namespace*.

    The *checker* rolls out the whole plan, and then the patches alone. Without one, all tried fixes are kept.
    """
    writer, steps = _PatchWriter(case, checker), list_steps(fixes)
    whole = checker.build(steps) if checker else join_steps(steps)
    left_out = [item.step for item in whole.left_out]
    left_out += (item.fixes[0] for item in whole.steps if item.follows_migration)
    safe = [step for step in steps if step not in left_out and writer.is_patch(step)]
    patched = checker.build(safe, raises_quotas=False) if checker else join_steps(safe)
    withheld = dict(patched.left_out)
    safe = [step for step in safe if step not in withheld]
    shorthands = tuple(parse_fixes([change.value for change in patched.changes], case.cluster))
    rows = [step for fix in fixes for step in list_steps([fix]) or [fix]]
    plan = PatchPlan(
        case=case,
        steps=tuple(writer.list_workload_fixes(shorthands, safe, rows)),
        new_nodes=writer.list_new_nodes(shorthands),
        settings=tuple(setting for step in safe for setting in writer.list_settings(step)),
        fixes=shorthands,
        decisions=_list_decisions(rows, safe, dict(whole.left_out) | withheld),
        verify=partial(_verify, case, checker, patched, namespace),
    )
    if checker:
        before, after = checker.before, patched.outcomes or checker.before
        plan = replace(
            plan,
            before=summarise_outcomes(before, namespace),
            after=summarise_outcomes(after, namespace),
            measured=MeasuredTrial(shorthands, after),
            importance=before.judge.importance,
        )
    named = []
    for item in whole.steps:
        if item.fixes[0] in safe:  # The nodes that a patch needs are a step of the same fix.
            named.append(replace(item, is_patch=not name_supply(item.changes[0])))
        else:
            named.append(writer.with_own_patches(item))
    return FixPlan(replace(whole, steps=tuple(named), patch_trade_offs=patched.trade_offs), plan)


def _verify(case: Case, checker: PlanChecker | None, patched: WholePlan, namespace: str, edited: Case) -> Verification:
    """Check *edited*, which is *case* with the source edits for the plan *patched*, as that plan was checked."""
    checker = checker or prepare_checker(case)
    if checker is None:
        return Verification(None, None)
    shorthands = parse_fixes([change.value for change in patched.changes], case.cluster)
    given = tuple(fix for fix in shorthands if not fix.kind.facts.has_patch)  # these are in no source
    comparison = checker.compare(Trial(edited, given))
    if harm := next(comparison.list_harm(), None):
        return Verification(None, Objection(ObjectionCode.HARMFUL, harm.text))
    after = comparison.after
    unfixed = _list_down_workloads(after) - _list_down_workloads(patched.outcomes) if patched.outcomes else set()
    return Verification(summarise_outcomes(after, namespace), None, MeasuredTrial(given, after), tuple(sorted(unfixed)))


def _list_down_workloads(outcomes: Outcomes) -> set[str]:
    """Return the keys of the workloads that a node failure takes down by itself, and not through a dependency."""
    own = (impact for damage in outcomes.damages(NODE) for impact in damage.outages if not impact.dependency)
    return {workload.key for impact in own for workload in outcomes.judge.applications.workloads(impact.object)}


def _list_decisions(
    rows: Sequence[Fix], patched: Sequence[Fix], left_out: dict[Fix, Objection]
) -> tuple[Decision, ...]:
    """Group by object the risks of *rows* that the *patched* ones leave, each with its advice."""
    ended = {concern for fix in patched for concern in fix.concerns}
    groups: dict[ObjectRef, list[tuple[TreatedRisk, Fix]]] = {}
    for fix in rows:
        for concern in fix.concerns:
            if concern not in ended:
                groups.setdefault(concern.object, []).append((concern, fix))
    decisions = []
    for subject, group in groups.items():
        concerns, fixes = [concern for concern, _ in group], tuple(dict.fromkeys(fix for _, fix in group))
        causes = [str(left_out[fix]) for fix in fixes if fix in left_out]
        is_unconfirmed = any(str(subject) in fix.unconfirmed for fix in fixes)
        causes += [str(Objection(ObjectionCode.UNCONFIRMED))] if is_unconfirmed else []
        causes += (concern.obstacle for concern in concerns if concern.obstacle)
        decisions.append(
            Decision(
                subject,
                fixes,
                next(iter(causes), ""),
                position=rows.index(fixes[0]),
                is_zonal=all(concern.is_zonal for concern in concerns),
                misses_target=any(concern.misses_target for concern in concerns),
                is_unconfirmed=is_unconfirmed,
            )
        )
    return tuple(decisions)


class _PatchWriter:
    """Builds the patches for fixes to *case*."""

    def __init__(self, case: Case, checker: PlanChecker | None):
        self._case, self._cluster, self._checker = case, case.cluster, checker
        self._workloads, self._objects = replicated_workloads(case.cluster), InputObjects(case.cluster, case.objects)

    @cached_property
    def _finder(self) -> RemedyFinder:
        start = self._checker.before.start if self._checker else SimulationStart(self._case)
        return RemedyFinder(start.state, self._case.objects)

    @cached_property
    def _origins(self) -> Origins:
        return Origins(self._case)

    def _parse(self, fix: Fix) -> Shorthands:
        return tuple(parse_fixes([change.value for change in fix.changes], self._cluster))

    def _find_known(self, shorthand: Shorthand) -> KnownRemedy:
        return self._finder.parse(shorthand.target.name, Argument(WITH, shorthand.target.name))

    def is_patch(self, fix: Fix) -> bool:
        """Return True if patches make all of the tried *fix*, apart from its nodes, and are safe to apply."""
        if fix.effort is Effort.MIGRATION or any(change.option != WITH for change in fix.changes):
            return False
        edits = [shorthand for shorthand in self._parse(fix) if shorthand.kind not in NODE_OPERATIONS]
        return bool(edits) and all(self._is_safe(shorthand, fix) for shorthand in edits)

    def _is_safe(self, shorthand: Shorthand, fix: Fix) -> bool:
        if shorthand.kind is Remedy.KNOWN:
            return self._find_known(shorthand).is_patch
        if shorthand.kind is Remedy.REPLICA:
            is_standby = bool(self._workloads[shorthand.target].claim_templates)
            return not (is_standby or shorthand.target.key in fix.unconfirmed)
        return shorthand.kind.facts.has_patch and not shorthand.kind.facts.lifts_rule

    def with_own_patches(self, step: NamedStep) -> NamedStep:
        """Give *step* its patches, if only the steps that it needs keep them out of ``patches/``."""
        fix = replace(step.fixes[0], changes=step.changes)
        if step.follows_migration or not (step.needs and self.is_patch(fix)):
            return step
        workloads = self.list_workload_fixes(self._parse(fix), [fix], [fix])
        patches = tuple(patch for workload in workloads for patch in workload.patches)
        return replace(step, patches=patches, settings=tuple(self.list_settings(fix)))

    def list_new_nodes(self, shorthands: Shorthands) -> tuple[Node, ...]:
        originals = {node.name: node for node in self._cluster.nodes}
        copied = [originals[fix.target.name] for fix in shorthands if fix.kind is Remedy.ADD_NODE]
        nodes = with_cloned_nodes(self._cluster, copied).nodes if copied else ()
        return tuple(node for node in nodes if node.name not in originals)

    def list_workload_fixes(
        self, shorthands: Shorthands, safe: Sequence[Fix], rows: Sequence[Fix]
    ) -> Iterator[WorkloadFixes]:
        """Yield the patches of each workload that *shorthands* change. They come from the *safe* ones among *rows*."""
        by_workload: dict[ObjectTarget, list[Fix]] = {}
        for fix in safe:
            for target in group_by_workload(self._parse(fix)):
                by_workload.setdefault(target, []).append(fix)
        for target, own in group_by_workload(shorthands).items():
            workload, fixes = self._workloads[target], by_workload[target]
            changes, caveats = list_changes(self._cluster, workload, own), tuple(self._list_caveats(workload, own))
            notes = [f"Fix: {format_changes(changes)}", *(f"Note: {caveat}" for caveat in caveats)]
            if release := self._origins.find_release(ObjectRef(*workload.full_key)):
                notes.append(f"Preview only: {release.label} manages this object, and would undo or reject this patch.")
            patches = build_patches(self._cluster, workload, own)
            helped = [key for fix in fixes for key in list_measured_objects(fix)]
            yield WorkloadFixes(
                target,
                tuple(own),
                tuple(replace(patch, notes=tuple(notes)) for patch in patches),
                changes,
                caveats=caveats,
                helps=(target.key,) if target.key in helped else tuple(dict.fromkeys(helped)),
                position=rows.index(fixes[0]),
                misses_target=any(concern.misses_target for fix in fixes for concern in fix.concerns),
                is_unconfirmed=any(target.key in fix.unconfirmed for fix in fixes),
            )

    def _list_caveats(self, workload: Workload, fixes: Sequence[Shorthand]) -> Iterator[str]:
        """Yield the preconditions and side effects of the patches that make *fixes* to *workload*."""
        kinds = {fix.kind for fix in fixes}
        yield from list_conditions(self._cluster, workload, fixes)
        if Remedy.FASTER_EVICTION in kinds:
            yield TOLERATION_CAVEAT
        if adds_replica(tuple(fixes)) and workload.replicas < 2 and is_assumed_stateless(self._cluster, workload):
            yield STATELESS_CONDITION
        if any(kind.facts.edits_template for kind in kinds):
            if workload.kind in KINDS_WITHOUT_ROLLOUT:
                yield f"delete its pods one by one, because a {workload.kind} does not roll out a new template"
            if has_unsafe_surge(workload):
                yield "roll it out with strategy Recreate, so that its volume keeps a single writer"

    def list_settings(self, fix: Fix) -> Iterator[PlannedSetting]:
        """Yield the settings of operators and charts that *fix* consists of."""
        for shorthand in self._parse(fix):
            if shorthand.kind is Remedy.KNOWN:
                known = self._find_known(shorthand)
                patch, values = build_remedy_patch(known, self._objects), build_remedy_values(known)
                yield PlannedSetting(known, fix, patch, values, find_fix_location(self._case, known.defined_with))


class WrittenFixes(Struct, frozen=True):
    """The content of the files with fixes.

    Attributes
    ----------
    patches, change, plan
        The patches, their edits of the source, and the plan that they come from. Its standings are those of the
        edited source.
    whole
        All tried fixes, for ``plan.yaml``.
    """

    patches: Sequence[Patch]
    change: SourceChange
    plan: PatchPlan
    whole: WholePlan


def collect_fixes(planned: FixPlan, other_patches: Sequence[Patch] = ()) -> WrittenFixes:
    """Edit the source as the patches that were *planned* do, and the *other_patches* of the same command."""
    whole, plan = planned
    if whole.outcomes and plan.before and plan.after:
        whole = replace(whole, standings=Standings(plan.before, plan.after, summarise_outcomes(whole.outcomes)))
    patches = [*other_patches, *plan.patches]
    change = write_at_source(plan.case, patches, plan)
    if change.verification:
        plan = replace(plan, after=change.verification.standing)
    return WrittenFixes(patches, change, plan, whole)
