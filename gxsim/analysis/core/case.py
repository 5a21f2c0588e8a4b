"""The Case that every command works with: what its input says, once the manifests in it are rolled out."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from gxsim.errors import ScenarioError
from gxsim.loader import case as reading
from gxsim.loader.case import Case
from gxsim.loader.files.documents import STDIN
from gxsim.loader.scenario.kinds import find_scenario
from gxsim.loader.scenario_apply import with_later_manifests
from gxsim.loader.snapshot.missing_nodes import MissingNodes
from gxsim.util.progress import LOAD, step

Input = Case | str | Path | Sequence[str | Path]


def case_of(
    inputs: Input,
    node_shapes: str | Sequence[str] = (),
    variables: Mapping[str, str] | None = None,
    scheduler: str | Path | None = None,
    *,
    strict: bool = False,
    former_nodes: Collection[str] = (),
    missing_nodes: MissingNodes = MissingNodes.REJECT,
    allow_all_rejected: bool = False,
    rolls_out: bool = True,
) -> Case:
    """The Case of *inputs* as ``gxsim.loader.case`` reads it, with what its manifests change of a snapshot done.

    A Case is returned as it is, also that of a ``gxsim.cluster``;
    ``gxsim.load`` takes everything that adds to one. Without *rolls_out* the changes
    of a snapshot are left to the caller.
    """
    inputs = getattr(inputs, "case", inputs)
    if isinstance(inputs, Case):
        if node_shapes or variables or scheduler or strict:
            raise ScenarioError(
                "case", "is already loaded; pass node shapes, variables and the scheduler to gxsim.load"
            )
        return inputs
    with step(LOAD):
        case = reading.case_of(
            inputs,
            node_shapes,
            variables,
            scheduler,
            strict=strict,
            former_nodes=former_nodes,
            missing_nodes=missing_nodes,
            allow_all_rejected=allow_all_rejected,
        )
        return completed(case, variables or {}, strict=strict, rolls_out=rolls_out)


def completed(case: Case, variables: Mapping[str, str], *, strict: bool, rolls_out: bool = True) -> Case:
    """The loader's *case* with the manifests that its faults apply, and with those beside a snapshot rolled out."""
    case = _with_notes_on_faults(_with_applied_powers(with_later_manifests(case, variables, strict=strict)))
    return _rolled_out(case) if rolls_out else case


def load(
    path: Input,
    node_shapes: str | Sequence[str] = (),
    *,
    scheduler: str | Path | None = None,
    variables: Mapping[str, str] | None = None,
    strict: bool = False,
) -> Case:
    """The Case that *path* describes, with everything that its files name; every function of gxsim takes it.

    *path* is a file, a folder, an archive or the name of a bundled scenario such as ``gx/node-loss``, or several of
    them: a snapshot, manifests, a Scenario, a Model, in any mix. *node_shapes* add nodes, such as
    ``count=4,cpu=16,memory=64Gi``. *scheduler* is a KubeSchedulerConfiguration file. *variables* replace ``${NAME}`` in
    manifests. *strict* makes it an error that an object is left out. Raises ScenarioError with file, line and path.
    """
    if isinstance(path, str | Path) and str(path) != STDIN and not Path(path).exists():
        find_scenario(path)  # raises with the nearest name
    return case_of(path, node_shapes, variables, scheduler, strict=strict)


def _with_applied_powers(case: Case) -> Case:
    """*case* with notes that say what powers the roles and bindings of its ``apply`` operations add."""
    if not any(later.access_objects for later in case.cluster.later_manifests.values()):
        return case
    from gxsim.analysis.rbac.privilege_diff import with_applied_powers  # start-up time

    return replace(case, notes=with_applied_powers(case.cluster, case.notes))


def _with_notes_on_faults(case: Case) -> Case:
    """*case* with a note for each parameter of its faults that is given and changes nothing."""
    if case.document is None or not case.scenario.faults:
        return case
    from gxsim.simulation.faults.parameters import parameters_without_effect  # start-up time, as below

    notes = parameters_without_effect(case.scenario.faults, case.document)
    return replace(case, notes=(*case.notes, *notes))


def _rolled_out(case: Case) -> Case:
    if not case.cluster.changes_snapshot:
        return case
    from gxsim.analysis.core.rollout import rolled_out  # the clock takes longer to import than most inputs to read

    return rolled_out(case)
