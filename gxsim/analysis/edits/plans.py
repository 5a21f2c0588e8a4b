"""Replay a Plan: ``--apply plan`` stands for the changes of its steps, as if they had been typed."""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path

from gxsim.analysis.base.change import Change
from gxsim.analysis.placement.cost import summarise_cost
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.state import ClusterState
from gxsim.loader.files.bundled_files import read_bundled
from gxsim.loader.scenario.plan_files import PlanFile, find_plan_file, read_plan
from gxsim.model.base.applied_change import AppliedPlan, ClusterFigures
from gxsim.model.spec.plan import MIGRATION

FieldPath = tuple[str | int, ...]


def find_plan(change: Change) -> PlanFile | None:
    """Return the Plan that *change* applies, or None if it is another change. Raises ScenarioError."""
    if change.option != "apply":
        return None
    return read_bundled("plan", Path(change.value), lambda: _read_if_plan(change.value))


def _read_if_plan(path: str) -> PlanFile | None:
    file = find_plan_file(path)
    return read_plan(file) if file else None


def expand_plans(changes: Iterable[Change]) -> list[Change]:
    """Return *changes* with those of each Plan in place of the option that applies it. Raises ScenarioError.

    Those of the plans come last, because they may correct another option of the question that they were made for.
    """
    planned, others = list[Change](), list[Change]()
    for change in changes:
        if plan := find_plan(change):
            planned += (planned_change for _, planned_change in _locate_changes(plan))
        else:
            others.append(change)
    return [*others, *planned]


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
            for path, change in _locate_changes(plan):
                # Assignments to one object are made together, and reported together.
                if change.option == argument.name and change.masked_value in argument.value.split(" and "):
                    where = plan.document.error(path, "").path
                    masked = change._replace(value=change.masked_value)
                    raise ScenarioError(where, f"{masked}: ", *error.args[1:]) from None
        raise


def record_plan(file: PlanFile, before: ClusterState | None, after: ClusterState | None) -> AppliedPlan:
    """Return the record of the Plan in *file* for the answer. A cluster without nodes has no states to compare."""
    steps = file.plan.steps
    return AppliedPlan(
        file=file.document.file,
        steps=len(steps),
        migrations=sum(step.effort == MIGRATION for step in steps),
        assumes=tuple(dict.fromkeys(assumption for step in steps for assumption in step.assumes)),
        before=None if before is None else count_totals(before),
        after=None if after is None else count_totals(after),
    )


def count_totals(state: ClusterState) -> ClusterFigures:
    """Count the nodes and pods of *state*, and what its nodes cost."""
    cost = summarise_cost([node for node, exists in zip(state.nodes, state.node_exists, strict=True) if exists])
    return ClusterFigures(
        nodes=cost["nodes"],
        pods=int(state.pod_active.sum()),
        pending_pods=len(state.pending_pods()),
        cost_per_month=cost["cost_per_month"],
        currency=cost["currency"],
    )


def _locate_changes(file: PlanFile) -> Iterator[tuple[FieldPath, Change]]:
    """Yield each change of the Plan in *file* with its path in the document."""
    for step_index, step in enumerate(file.plan.steps):
        for index, change in enumerate(step.changes):
            path, value = ("spec", "steps", step_index, "changes", index), change.value
            if change.apply:
                value = str(Path(file.document.file).parent / value)
                if not Path(value).exists():
                    raise file.document.error(path, f"there is no {value}; give a path that is relative to the plan")
                if find_plan_file(value):
                    raise file.document.error(path, "a Plan cannot apply a Plan; copy its steps instead")
            yield path, Change(change.option, value)
