"""Replay a Plan: ``--apply plan`` stands for the changes of its steps, as if they had been typed.

The changes are made in rounds, and within a round in the usual order of options. Most plans have one round, and one
more for each stage of their longest migration.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from gxsim.analysis.base.change import WITH, Change
from gxsim.analysis.fit.placement.cost import summarise_cost
from gxsim.analysis.fixes.edits.edits import CHANGE_ORDER, parse_edits
from gxsim.analysis.inputs.edit import Edit
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.state import ClusterState
from gxsim.loader.case import Case
from gxsim.loader.files.bundled_files import read_bundled
from gxsim.loader.render.options import MODEL_PREFIX
from gxsim.loader.scenario.plan_files import STEPS_FIELD, PlanFile, find_plan_file, read_plan
from gxsim.model.base.applied_change import AppliedPlan, ClusterFigures
from gxsim.model.spec.plan import MIGRATION, PlannedFix

FieldPath = tuple[str | int, ...]
LAST_OPTIONS = ("grow", "load", "remove_node")  # these act on the cluster that all other changes leave
MAX_SEPARATE_ROLLOUTS = 20  # a round with more changes of one option rolls them out together


class OrderedStep(NamedTuple):
    """The *changes* of the step *name*, which come after those of its *needs*. It may apply a stage of a migration."""

    name: str
    needs: tuple[str, ...]
    changes: tuple[Change, ...]
    is_stage: bool = False


def find_plan(change: Change) -> PlanFile | None:
    """Return the Plan that *change* applies, or None if it is another change. Raises ScenarioError."""
    if change.option != "apply":
        return None
    return read_bundled("plan", Path(change.value), lambda: _read_if_plan(change.value))


def _read_if_plan(path: str) -> PlanFile | None:
    file = find_plan_file(path)
    return read_plan(file) if file else None


def list_steps_in_order(file: PlanFile) -> list[tuple[PlannedFix, OrderedStep]]:
    """Return each step of the Plan in *file* as it is written, and with its changes. Raises ScenarioError."""
    steps = []
    for index in file.order:
        fields, changes = file.plan.steps[index], tuple(change for _, change in _locate_changes(file, [index]))
        applies_files = any(change.option == "apply" for change in changes)
        is_stage = bool(fields.name) and fields.effort == MIGRATION and applies_files
        steps.append((fields, OrderedStep(fields.name, fields.needs, changes, is_stage)))
    return steps


def expand_plans(changes: Iterable[Change]) -> Iterator[Change]:
    """Yield *changes* with all those of each Plan in place of the option that applies it. Raises ScenarioError."""
    for change in changes:
        if plan := find_plan(change):
            yield from (planned for _, planned in _locate_changes(plan, plan.order))
        else:
            yield change


def sets_model(change: Change) -> bool:
    """Return True if *change* assigns a field of the Model, which is done while the input is loaded."""
    return change.option == "set" and change.value.startswith(MODEL_PREFIX)


def list_model_fields(changes: Iterable[Change]) -> list[str]:
    """Return the assignments to the Model among *changes* and in their Plans. Raises ScenarioError."""
    return [change.value for change in expand_plans(changes) if sets_model(change)]


def list_rounds(plans: Iterable[Sequence[OrderedStep]], others: Sequence[Change] = ()) -> list[list[Change]]:
    """Put the changes of *plans* into rounds. Their steps must follow their needs.

    The *others* come before the planned changes of their option, since a plan may correct the question that it was
    made for. A stage waits for the settings, and for the rollout of the stage before it.
    """
    rounds = {0: [change for change in others if change.option not in LAST_OPTIONS]}
    last = [change for change in others if change.option in LAST_OPTIONS]
    for steps in plans:
        needed = {name for step in steps for name in step.needs}
        ends: dict[str, tuple[int, int]] = {}  # the round of each step, and the place of its last option in that
        changed = defaultdict[int, set[str]](set)  # the names of the objects in each round
        for step in steps:
            places = [CHANGE_ORDER.index(change.option) for change in step.changes]
            number, place = max((ends[name] for name in step.needs), default=(0, 0))
            names = set(map(_name_object, step.changes))
            # Far down a chain of needs, only two changes of one object are worth a further rollout.
            is_order_kept = number < MAX_SEPARATE_ROLLOUTS or not names.isdisjoint(changed[number])
            if places and (step.is_stage or (min(places) < place and is_order_kept)):
                number, place = number + 1, 0
            changed[number] |= names
            ends[step.name] = number, max([place, *places])
            for change in step.changes:
                is_last = change.option in LAST_OPTIONS and step.name not in needed
                (last if is_last else rounds.setdefault(number, [])).append(change)
    rounds[max(rounds)] += last
    return [rounds[number] for number in sorted(rounds)]


def _name_object(change: Change) -> str:
    """Return the name of the object that *change* is for, without its namespace and kind."""
    text = change.value.partition("=")[2 if change.option == WITH else 0]
    return text.partition(":")[0].rpartition("/")[2]


def parse_rounds(
    rounds: Sequence[Sequence[Change]], case: Case, variables: Mapping[str, str] | None = None, namespace: str = ""
) -> list[Edit]:
    """Turn *rounds* into the edits of *case*, which was loaded with their assignments to the Model."""
    loaded = {Change("set", change.value) for change in case.changes if change.flag == "--set"}
    edits = []
    for number, changes in enumerate(rounds):
        remaining = [change for change in changes if not (sets_model(change) and change in loaded)]
        parsed = parse_edits(remaining, variables, namespace=namespace)
        counts = Counter(edit.option for edit in parsed)
        for edit in parsed:
            is_joined = number or counts[edit.option] > MAX_SEPARATE_ROLLOUTS
            edits.append(replace(edit, batch=(number, edit.option)) if is_joined else edit)
    return edits


@contextmanager
def locate_plan_errors(plans: Iterable[PlanFile]) -> Iterator[None]:
    """Give an error about one of the changes of *plans* its file and line, because nobody has typed that option."""
    try:
        yield
    except ScenarioError as error:
        argument = error.args[0]
        if not isinstance(argument, Argument):
            raise
        for plan in plans:
            for path, change in _locate_changes(plan, plan.order):
                # Assignments to one object are made together, and reported together.
                if change.option == argument.name and change.masked_value in argument.value.split(" and "):
                    where = plan.document.error(path, "").path
                    masked = change._replace(value=change.masked_value)
                    hint = "; if it is done already, delete the step" if change.value.startswith("remedy=") else ""
                    raise ScenarioError(where, f"{masked}: ", *error.args[1:], hint) from None
        raise


def record_plan(
    file: PlanFile, done: Sequence[OrderedStep], before: ClusterState | None, after: ClusterState | None
) -> AppliedPlan:
    """Return the record of the Plan in *file* for the answer. A cluster without nodes has no states to compare."""
    steps, done_names = file.plan.steps, tuple(step.name for step in done if step.name)
    remaining = (step for step in steps if step.name not in done_names)
    return AppliedPlan(
        file=file.document.file,
        steps=len(steps),
        done=len(done),
        done_names=done_names,
        migrations=sum(step.effort == MIGRATION for step in steps),
        assumes=tuple(dict.fromkeys(assumption for step in remaining for assumption in step.assumes)),
        before=None if before is None else count_totals(before),
        after=None if after is None else count_totals(after),
    )


def count_totals(state: ClusterState) -> ClusterFigures:
    """Count the nodes and pods of *state*, and what its nodes cost."""
    cost = summarise_cost([node for node, exists in zip(state.nodes, state.node_exists, strict=True) if exists])
    return ClusterFigures(
        nodes=cost.nodes,
        pods=int(state.pod_active.sum()),
        pending_pods=len(state.pending_pods()),
        cost_per_month=cost.cost_per_month,
        currency=cost.currency,
    )


def _locate_changes(file: PlanFile, step_indexes: Iterable[int]) -> Iterator[tuple[FieldPath, Change]]:
    """Yield each change of some steps of the Plan in *file*, with its path in the document."""
    for step_index in step_indexes:
        for index, change in enumerate(file.plan.steps[step_index].changes):
            path, value = (*STEPS_FIELD, step_index, "changes", index), change.value
            if change.apply:
                value = str(Path(file.document.file).parent / value)
                if not Path(value).exists():
                    raise file.document.error(path, f"there is no {value}; give a path that is relative to the plan")
                if find_plan_file(value):
                    raise file.document.error(path, "a Plan cannot apply a Plan; copy its steps instead")
            yield path, Change(change.option, value)
