"""Find the steps of a Plan that a cluster has already. Start with ``find_progress``.

A change that could do harm a second time is left out once it is done. ``set``, ``scale`` and ``apply`` give the same
objects however often they are made, so they stay, and still correct an earlier change of the same object.
"""

import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from typing import Any, NamedTuple

from gxsim.analysis.base.change import WITH, Change
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fixes.edits.edits import parse_edits
from gxsim.analysis.fixes.edits.node_totals import NodeCounter, NodeCriteria, count_new_nodes, drop_new_nodes
from gxsim.analysis.fixes.edits.plans import OrderedStep, list_steps_in_order
from gxsim.analysis.fixes.remediation.changes import list_changes
from gxsim.analysis.fixes.remediation.control_plane import ControlPlaneLayout
from gxsim.analysis.fixes.remediation.fixes import Shorthand, parse_fixes, replicated_workloads
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.remedy_finder import RemedyFinder
from gxsim.errors import ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.files.documents import Document
from gxsim.loader.node_pools.node_sets import find_nodes
from gxsim.loader.scenario.plan_files import PlanFile
from gxsim.model.k8s.replacement import REPLACES
from gxsim.util.nested_fields import field_at
from gxsim.util.units import read_quantity

# The limits of a ResourceQuota and of a NodePool, and the size of a PVC
RAISED_FIELD = re.compile(r"[^:]+:spec\.(hard\[.+\]|limits\[.+\]|resources\.requests\.storage)=")
WORKLOAD_OPTIONS = frozenset(kind.facts.option for kind in Remedy if kind.facts.has_patch)


class PlanProgress(NamedTuple):
    """The *steps* of the Plan in *file* with the changes that are still to be made, and those that are *done*."""

    file: PlanFile
    steps: Sequence[OrderedStep]
    done: Sequence[OrderedStep]


def find_progress(file: PlanFile, case: Case, variables: Mapping[str, str] | None) -> PlanProgress:
    """Compare the Plan in *file* with *case*. An invalid change counts as open, so that its replay reports it."""
    planned = list_steps_in_order(file)
    inspector = _Inspector(case, variables)
    counter = NodeCounter(case, [change for _, step in planned for change in step.changes])
    finished = inspector.find_finished_stages([step for _, step in planned if step.is_stage])
    steps, done = [], []
    for fields, step in planned:
        changes = step.changes
        if fields.total_nodes:
            kind = NodeCriteria(fields.node_labels, fields.node_taints, fields.node_resources)
            surplus = counter.count(kind) + count_new_nodes(changes) - fields.total_nodes
            changes = drop_new_nodes(changes, surplus)
            counter.add(kind, count_new_nodes(changes))
        is_finished = step in finished
        changes = tuple(change for change in changes if not (is_finished and change.option == "apply"))
        changes = tuple(change for change in changes if not inspector.is_obsolete(change, is_named=bool(step.name)))
        steps.append(step._replace(changes=changes))
        if (is_finished or not step.is_stage) and all(map(inspector.changes_nothing, changes)):
            done.append(step)
    return PlanProgress(file, steps, done)


def sets_limit(change: Change) -> bool:
    """Return True if *change* sets a field that the named steps of a Plan only ever raise."""
    return change.option == "set" and RAISED_FIELD.match(change.value) is not None


class _Effect(NamedTuple):
    """The documents that a change has *edited* or added, each after its present value or None."""

    edited: list[tuple[Any, Document]]
    deletes: bool


class _Inspector:
    """Tells whether the cluster *case* has what a change would give it."""

    def __init__(self, case: Case, variables: Mapping[str, str] | None):
        self._case, self._cluster, self._variables = case, case.cluster, variables
        self._documents = list(case.objects)
        self._by_identity = {document.identity: document for document in self._documents}
        self._known = set(self._documents)
        self._effects: dict[Change, _Effect] = {}

    @cached_property
    def _start(self) -> SimulationStart:
        return SimulationStart(self._case)

    def _find_effect(self, change: Change) -> _Effect:
        """Make *change* to the present documents, once. Raises ScenarioError."""
        if change not in self._effects:
            [edit] = parse_edits([change], self._variables)
            documents, edited = edit.apply(self._documents), []
            for new in documents:
                if new not in self._known:
                    old = self._by_identity.get(new.identity)
                    edited.append((old and old.value, new))
            self._effects[change] = _Effect(edited, deletes=len(documents) < len(self._documents))
        return self._effects[change]

    def changes_nothing(self, change: Change) -> bool:
        """Return True if *change* only sets fields, and these have its values."""
        if change.option not in ("set", "scale", "apply"):
            return False
        try:
            edited, deletes = self._find_effect(change)
        except ScenarioError:
            return False
        if deletes:
            return False
        if change.option == "apply":  # the API server adds defaults to a manifest
            return all(_includes(old, new.value) for old, new in edited)
        return all(_includes(old, new.value) and _includes(new.value, old) for old, new in edited)

    def is_obsolete(self, change: Change, *, is_named: bool) -> bool:
        """Return True if *change* is done, and would fail or undo something if it were made again."""
        if change.option == "remove_node":
            return not self._has_nodes(change.value)
        with suppress(ScenarioError):
            if change.option == WITH:
                return self._has_shorthand(change.value)
            # Only a step that was written by hand has no name, and it may mean to lower a limit.
            if is_named and sets_limit(change):
                edited = self._find_effect(change).edited
                return all(_includes(old, new.value, or_more=True) for old, new in edited)
        return False

    def _has_nodes(self, text: str) -> bool:
        try:
            found = find_nodes(self._cluster, text, domains=self._case.model.failure_domains, allow_empty=True)
        except ScenarioError:
            return False
        return bool(found.nodes or found.groups)

    def _has_shorthand(self, text: str) -> bool:
        option, _, argument = text.partition("=")
        if option == Remedy.UNCORDON.facts.option:
            return any(node.name == argument and not node.unschedulable for node in self._cluster.nodes)
        if option == Remedy.NODE_UP.facts.option:
            return any(node.name == argument and node.ready for node in self._cluster.nodes)
        if option == Remedy.KNOWN.facts.option:
            name, _, key = argument.partition(":")
            return self._is_retired(key) or RemedyFinder(self._start.state, self._documents).is_applied(name, key)
        if option in WORKLOAD_OPTIONS and self._is_retired(argument.partition(":")[0]):
            return True
        [fix] = parse_fixes(text, self._cluster)
        if fix.kind is Remedy.CONTROL_PLANE:
            sizes = [len(names) for names in ControlPlaneLayout.from_start(self._start) if names]
            return min(sizes, default=0) >= fix.size
        if fix.kind is Remedy.DNS_HEALTH_CHECKS:
            return self._case.model.dns is not None and self._case.model.dns.check_interval_s == fix.size
        if fix.kind is Remedy.OFF_DISK_BACKUP:
            return {backup.off_node for backup in self._case.model.backups if backup.name == fix.target.name} == {True}
        if fix.kind is Remedy.POOL_SIZE:
            return {pool.max_nodes for pool in self._cluster.node_pools if pool.family == fix.target.name} == {fix.size}
        return option in WORKLOAD_OPTIONS and self._has_workload_fix(fix)

    def _has_workload_fix(self, fix: Shorthand) -> bool:
        workload = replicated_workloads(self._cluster)[fix.target]
        if fix.kind is Remedy.TOLERATE_TAINT:
            return any(rule.key == fix.argument and rule.operator == "Exists" for rule in workload.template.tolerations)
        return not list_changes(self._cluster, workload, [fix])

    def _is_retired(self, key: str) -> bool:
        """Return True if a new store has taken the place of the workload *key*, which is gone."""
        is_replaced = any(key in (store.old_key, store.old) for store in self._cluster.replacements)
        return is_replaced and not self._cluster.find_workloads(key)

    def find_finished_stages(self, stages: Sequence[OrderedStep]) -> set[OrderedStep]:
        """Return the *stages* of migrations that are finished. Each comes after those that it needs.

        A later stage may undo an earlier one, so the latest that the cluster shows vouches for all that it needs.
        """
        finished, begun = set[OrderedStep](), set[str]()
        for stage in stages:
            follows_stage = not {other.name for other in stages}.isdisjoint(stage.needs)
            is_begun = not begun.isdisjoint(stage.needs)
            # That an object is absent proves nothing in a cluster that never began the migration.
            if self._shows_stage(stage, trusts_absence=is_begun or not follows_stage):
                finished.add(stage)
            if is_begun or stage in finished:
                begun.add(stage.name)
        vouched = set[str]()
        for stage in reversed(stages):
            if stage in finished or stage.name in vouched:
                finished.add(stage)
                vouched.update(stage.needs)
        return finished

    def _shows_stage(self, stage: OrderedStep, *, trusts_absence: bool) -> bool:
        applied = [change for change in stage.changes if change.option == "apply"]
        try:
            edited = [pair for change in applied for pair in self._find_effect(change).edited]
        except ScenarioError:
            return False
        # The new store may have been tuned since, or rendered from a chart of which the plan has only a preview.
        replacing = ((old, new) for old, new in edited if field_at(new.value, "metadata", "annotations", REPLACES))
        if stores := [old for old, new in replacing if new.kind != "Service"]:
            return all(stores)
        return (trusts_absence or bool(edited)) and all(map(self.changes_nothing, applied))


def _includes(present: Any, wanted: Any, *, or_more: bool = False) -> bool:
    """Return True if *present* has all fields of *wanted*. Quantities count by their amount, *or_more* than that."""
    if isinstance(wanted, Mapping) and isinstance(present, Mapping):
        return all(_includes(present.get(key), value, or_more=or_more) for key, value in wanted.items())
    if isinstance(wanted, list) and isinstance(present, list) and len(wanted) == len(present):
        return all(_includes(*pair, or_more=or_more) for pair in zip(present, wanted, strict=True))
    if present == wanted:
        return True
    try:
        surplus = read_quantity(str(present)).value - read_quantity(str(wanted)).value
    except ValueError:
        return False
    return surplus >= 0 if or_more else surplus == 0
