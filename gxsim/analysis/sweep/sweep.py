"""The function behind ``gxsim sweep``."""

from collections.abc import Mapping, Sequence
from contextlib import closing
from pathlib import Path

from gxsim.analysis.core.parallel import cpu_count
from gxsim.analysis.sweep.plan import Plan, plan_of
from gxsim.analysis.sweep.processes import Processes
from gxsim.analysis.sweep.results import Sweep, sweep_of
from gxsim.analysis.sweep.rounds import Engine, Rounds
from gxsim.analysis.sweep.store import Store
from gxsim.analysis.sweep.tasks import Tasks
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.files.fields import items_of
from gxsim.loader.scenario.inputs import Input
from gxsim.util.progress import LOAD, step


def sweep(
    inputs: Input | Sequence[Input],
    *,
    out: str | Path | None = None,
    resume: bool = False,
    jobs: int = 0,
    dask: str = "",
    seed: int | None = None,
    runs: int | None = None,
    node_shapes: str | Sequence[str] = (),
    variables: Mapping[str, str] | None = None,
    strict: bool = False,
) -> Sweep:
    """How the answer of a scenario depends on the axes of the Study among the files *inputs*.

    Without a Study the axes are what the run assumed. Finished runs are kept in the folder *out*, from where *resume*
    takes them. They are played by *jobs* processes, one for each processor unless given, or by the Dask scheduler at
    the address *dask*; the answer is the same. *seed* and *runs* replace the first seed and the runs of each point. The
    other arguments are those of ``load``. A run that fails is a row of ``failed_runs``. Raises ScenarioError.
    """
    if not isinstance(inputs, str | Path | Sequence):
        raise ScenarioError(
            Argument("inputs"), "expected file paths, not a loaded cluster, because a study edits their fields"
        )
    paths = items_of(inputs)
    with step(LOAD):
        plan = plan_of(
            paths, seed=seed, runs=runs, node_shapes=items_of(node_shapes), variables=variables, strict=strict
        )
    return play_plan(plan, out=None if out is None else Path(out), resume=resume, jobs=jobs, dask=dask)


def play_plan(plan: Plan, *, out: Path | None, resume: bool, jobs: int, dask: str) -> Sweep:
    """``sweep`` of a study that is loaded."""
    if resume and out is None:
        raise ScenarioError(
            Argument("resume"), "requires the folder of the earlier runs, such as ", Argument("out", "study")
        )
    if jobs < 0 or (jobs and dask):
        raise ScenarioError(Argument("jobs"), "expected either a number of local processes or a Dask scheduler")
    with step(LOAD):
        tasks = Tasks(plan, out)
    with closing(_engine(tasks.parcel, jobs, dask)) as engine, closing(Store(out)) as store:
        rounds = Rounds(plan, tasks, store, resume=resume)
        outcomes = rounds.play(engine)
        store.finish()
    return sweep_of(plan, outcomes, rounds.resumed)


def _engine(parcel: bytes, jobs: int, dask: str) -> Engine:
    if not dask:
        return Processes(parcel, jobs or cpu_count())
    try:
        from gxsim.analysis.sweep.dask_cluster import DaskCluster  # start-up time, and Dask is an extra
    except ModuleNotFoundError:
        raise ScenarioError(Argument("dask", dask), "requires the Dask client: pip install distributed") from None
    return DaskCluster(parcel, dask)
