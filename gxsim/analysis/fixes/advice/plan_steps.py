"""Turn tried fixes into the steps of a plan, each with its name and its needs. Start with ``arrange_steps``.

A quota, or the copies of one node, are a step of their own, so that a user can drop any fix without taking them from
the others. A migration has a step for each of its stages.
"""

import re
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace
from enum import IntEnum, auto

from gxsim.analysis.base.change import Change, format_options
from gxsim.analysis.base.fix_table import Effort, Fix, list_measured_objects
from gxsim.analysis.base.patch import Patch
from gxsim.analysis.base.stage import MigrationStage
from gxsim.analysis.base.step_names import (
    find_free_name,
    list_setting_changes,
    match_quota_limit,
    name_setting,
    name_supply,
)
from gxsim.analysis.fit.placement.admission_denials import describe_quota_limits
from gxsim.analysis.fixes.advice.candidate import as_full_sentence
from gxsim.analysis.fixes.remediation.fixes import find_copied_node
from gxsim.analysis.fixes.remediation.plan import PlannedSetting
from gxsim.analysis.fixes.remediation.proposal import count_nodes
from gxsim.model.k8s.names import namespace_in
from gxsim.util.output_record import STEPS
from gxsim.util.sentences import join_sentences
from gxsim.util.units import Quantity, listed, read_quantity

MAX_NAMES = 10  # of the workloads that a step helps


@dataclass(frozen=True, slots=True, kw_only=True)
class NamedStep:
    """One step of a plan.

    Attributes
    ----------
    name, needs
        Its name, and those of the steps that come first.
    shared_needs
        Those of its needs that only the trial of all steps together has shown.
    text, gain, assumes
        What to do, what the trial of its fix has measured once it is done, and what must be true for it to work.
    changes, stage
        The options that simulate it, and the stage of a migration whose files they apply.
    fixes
        The fixes that it is part of.
    follows_migration
        It changes objects that a migration creates, so the input lacks them.
    patches, settings
        Those that make it and are safe once its needs are met, if ``patches/`` cannot have them without those.
    is_patch
        ``patches/`` or the edits of the source make it.
    """

    name: str
    needs: tuple[str, ...] = ()
    shared_needs: tuple[str, ...] = ()
    text: str
    gain: str = ""
    effort: Effort = Effort.SETTING
    assumes: tuple[str, ...] = ()
    changes: tuple[Change, ...]
    stage: MigrationStage | None = None
    fixes: tuple[Fix, ...] = field(default=(), repr=False)
    follows_migration: bool = False
    patches: tuple[Patch, ...] = field(default=(), repr=False)
    settings: tuple[PlannedSetting, ...] = field(default=(), repr=False)
    is_patch: bool = False

    @property
    def folder(self) -> str:
        """The folder of its files, relative to the plan."""
        return f"{STEPS}/{self.name}"

    @property
    def quotas(self) -> dict[str, dict[str, Quantity]]:
        """The limits that it sets, by the ``namespace/name`` of their ResourceQuota."""
        return _collect_limits(self.changes)


def arrange_steps(fixes: Sequence[Fix], supplies: Sequence[Change] = ()) -> tuple[NamedStep, ...]:
    """Return the steps of *fixes*, which come most important first, and need the *supplies* to fit together.

    Settings come before migrations, and savings last. Each step follows those that it needs.
    """
    builder = _StepBuilder(fixes, supplies)
    for fix in sorted(fixes, key=builder.find_phase):
        builder.add_fix(fix)
    return builder.finish()


def with_step_names(fixes: Iterable[Fix], steps: Sequence[NamedStep]) -> list[Fix]:
    """Return *fixes* with the names of those *steps* that each of them takes."""
    names: dict[Fix, list[str]] = {}
    for step in steps:
        for fix in step.fixes:
            names.setdefault(fix, []).append(step.name)
    return [replace(fix, steps=tuple(names.get(fix, ()))) for fix in fixes]


class _Phase(IntEnum):
    SETTINGS = auto()
    MIGRATIONS = auto()
    NEW_STORES = auto()  # changes of what a migration has installed
    SAVINGS = auto()


def _find_migrations(fix: Fix, fixes: Iterable[Fix]) -> list[Fix]:
    """Return the migrations among *fixes* that create an object which *fix* changes, or one that is named after it."""
    migrations = []
    for other in fixes if not fix.stages else ():
        files = (file for stage in other.stages for file in stage.files if file.adds_objects)
        for metadata in (document["metadata"] for file in files for document in file.documents):
            name = re.compile(rf"\b{re.escape(metadata['namespace'])}/[^:=]*\b{re.escape(metadata['name'])}\b")
            if other not in migrations and any(name.search(change.value) for change in fix.changes):
                migrations.append(other)
    return migrations


class _StepBuilder:
    def __init__(self, fixes: Sequence[Fix], supplies: Sequence[Change]):
        self._steps: dict[str, NamedStep] = {}
        self._owners: dict[Change, str] = {}  # the step that makes each change of a setting
        self._made = Counter[Change]()
        with_stages = [fix for fix in fixes if fix.stages]
        self._migrations = {fix: _find_migrations(fix, with_stages) for fix in fixes}
        self._supplies = _join_supplies([*(fix.changes for fix in fixes), supplies])
        # No trial has shown who needs what the fixes lack only together, so all that could use it get it.
        self._extra: dict[Fix, list[str]] = {}
        for name, change in {name_supply(change): change for change in supplies}.items():
            for fix in [fix for fix in fixes if _may_use(fix, change)] or fixes:
                self._extra.setdefault(fix, []).append(name)

    def finish(self) -> tuple[NamedStep, ...]:
        def find_step_phase(step: NamedStep) -> _Phase:
            phase = self.find_phase(step.fixes[0])
            return _Phase.SETTINGS if phase is _Phase.MIGRATIONS and step.effort is Effort.SETTING else phase

        return tuple(sorted(map(self._explain_needs, self._steps.values()), key=find_step_phase))

    def _explain_needs(self, step: NamedStep) -> NamedStep:
        """Mark the needs that *step* has only together with others. If it adds nodes, say for which steps."""
        fix = step.fixes[0]
        shared = set(self._extra.get(fix, ())).difference(map(name_supply, fix.changes))
        if shared and sum(not shared.isdisjoint(names) for names in self._extra.values()) > 1:
            step = replace(step, shared_needs=tuple(name for name in step.needs if name in shared))
        users = [other.name for other in self._steps.values() if step.name in other.needs]
        if step.gain or not (users and find_copied_node(step.changes[0])):
            return step
        purpose = f"Step {users[0]} needs this capacity."
        if users[1:]:
            purpose = f"{len(users)} steps need this capacity together, and one of them alone may fit without it."
        return replace(step, text=f"{step.text} {purpose}")

    def find_phase(self, fix: Fix) -> _Phase:
        if fix.is_saving or any(change.option == "remove_node" for change in fix.changes):
            return _Phase.SAVINGS
        if self._migrations[fix]:
            return _Phase.NEW_STORES
        return _Phase.MIGRATIONS if fix.stages or fix.effort is Effort.MIGRATION else _Phase.SETTINGS

    def add_fix(self, fix: Fix) -> None:
        own_supplies = list(filter(None, map(name_supply, fix.changes)))
        needs = list(dict.fromkeys([*own_supplies, *self._extra.get(fix, ())]))
        for name in needs:
            changes = self._supplies[name]
            self._steps.setdefault(name, NamedStep(name=name, text=_describe_supply(changes), changes=changes))
        settings = list_setting_changes(fix.changes, fix.stages)
        if not (settings or fix.stages):
            self._credit_supplies(fix, own_supplies[-1])
        needs += dict.fromkeys(self._owners[change] for change in settings if change in self._owners)
        for migration in self._migrations[fix]:
            needs += (step.name for step in self._steps.values() if step.stage == migration.stages[-1])
        self._share(needs, fix)
        if new := tuple((Counter(settings) - self._made).elements()):
            self._made |= Counter(settings)
            needs = [self._add_setting(fix, new, needs)]
        if fix.stages:
            self._add_stages(fix, needs)

    def _share(self, names: Iterable[str], fix: Fix) -> None:
        """Record that *fix* takes the steps *names*, and all that they need."""
        pending = list(names)
        while pending:
            step = self._steps[pending.pop()]
            if fix not in step.fixes:
                self._steps[step.name] = replace(step, fixes=(*step.fixes, fix))
                pending += step.needs

    def _credit_supplies(self, fix: Fix, name: str) -> None:
        """Give the step *name* the gain of *fix*, which has only supplies, and its words if the step adds no more."""
        step = self._steps[name]
        text = _describe_fix(fix) if Counter(step.changes) == Counter(fix.changes) and not step.gain else step.text
        gain, assumes = join_sentences([step.gain, _describe_gain(fix)]), (*step.assumes, *fix.assumes)
        self._steps[name] = replace(step, text=text, gain=gain, assumes=assumes)

    def _add_setting(self, fix: Fix, changes: tuple[Change, ...], needs: Sequence[str]) -> str:
        name = self._find_free_name(name_setting(changes[0]))
        step = NamedStep(name=name, needs=tuple(needs), text="", changes=changes, fixes=(fix,))
        step = replace(step, follows_migration=bool(self._migrations[fix]))
        if fix.stages:
            step = replace(step, text=f"Make the changes that the migration needs: {format_options(changes)}.")
        else:
            gain = _describe_gain(fix)
            step = replace(step, text=_describe_fix(fix), gain=gain, effort=fix.effort, assumes=fix.assumes)
        self._steps[name] = step
        self._owners |= dict.fromkeys(changes, name)
        return name

    def _add_stages(self, fix: Fix, needs: Sequence[str]) -> None:
        known = {step.stage: step.name for step in self._steps.values() if step.stage}
        if fix.stages[-1] in known:
            self._share([known[fix.stages[-1]]], fix)
            return
        remarks = [*map(as_full_sentence, filter(None, fix.conditions)), fix.note]  # to be read before it begins
        names: dict[str, str] = {}  # two namespaces may have a store of the same name
        for stage in fix.stages:
            name = names[stage.name] = self._find_free_name(stage.name)
            self._steps[name] = NamedStep(
                name=name,
                needs=tuple(names[need] for need in stage.needs) or tuple(needs),
                text=stage.text if stage.needs else str(join_sentences([stage.text, *remarks])),
                gain=_describe_gain(fix) if stage is fix.stages[-1] else "",
                effort=Effort.MIGRATION,
                assumes=stage.assumes,
                changes=(Change("apply", f"{STEPS}/{name}"),),
                stage=stage,
                fixes=(fix,),
            )

    def _find_free_name(self, name: str) -> str:
        return find_free_name(name, {*self._steps, *self._supplies})


def _join_supplies(groups: Iterable[Sequence[Change]]) -> dict[str, tuple[Change, ...]]:
    """Return the changes of each step with supplies: the most nodes, and the highest limits, of any of the *groups*."""
    nodes, limits = Counter[Change](), dict[str, tuple[Quantity, Change]]()
    for changes in groups:
        nodes |= Counter(filter(find_copied_node, changes))
        for change in changes:
            if limit := match_quota_limit(change):
                field_name, amount = change.value.rpartition("=")[0], read_quantity(limit["amount"])
                if field_name not in limits or amount.value > limits[field_name][0].value:
                    limits[field_name] = amount, change
    joined: dict[str, tuple[Change, ...]] = {}
    for change in (*nodes.elements(), *(change for _, change in limits.values())):
        joined[name_supply(change)] = (*joined.get(name_supply(change), ()), change)
    return joined


def _may_use(fix: Fix, supply: Change) -> bool:
    """Return True if *fix* adds or replaces pods that the quota or the node of *supply* could be for."""
    limit = match_quota_limit(supply)
    return any(limit is None or namespace_in(key) == limit["namespace"] for key in fix.workloads)


def _collect_limits(changes: Iterable[Change]) -> dict[str, dict[str, Quantity]]:
    quotas: dict[str, dict[str, Quantity]] = {}
    for limit in filter(None, map(match_quota_limit, changes)):
        key = f"{limit['namespace']}/{limit['name']}"
        quotas.setdefault(key, {})[limit["resource"]] = read_quantity(limit["amount"])
    return quotas


def _describe_supply(changes: Sequence[Change]) -> str:
    if quotas := _collect_limits(changes):
        return f"Raise {describe_quota_limits(quotas)}."
    return f"Add {count_nodes(len(changes))} like {find_copied_node(changes[0])}."


def _describe_fix(fix: Fix) -> str:
    """Say what *fix* does apart from the quota and the nodes that its trial has added."""
    text = str(join_sentences([fix.instruction or fix.text, fix.note]))
    helped = list_measured_objects(fix)
    return f"{listed(helped, 2)}: {text}" if helped and fix.effort is Effort.MIGRATION else text


def _describe_gain(fix: Fix) -> str:
    if not fix.gain:
        return ""
    # The failure of its own node is another risk to the client of a storage system, which this fix leaves.
    triggers = {str(risk.object): f" if {listed(risk.failed, 3, 'or')} fails" for risk in fix.concerns if risk.failed}
    helped = [name + triggers.get(name, "") for name in list_measured_objects(fix)]
    return f"{fix.gain} ({listed(helped, MAX_NAMES)})." if helped else f"{fix.gain}."
