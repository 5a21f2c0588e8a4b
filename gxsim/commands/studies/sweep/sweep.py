"""Run a parameter study, for ``gxsim sweep``."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import replace
from pathlib import Path

from gxsim.analysis.base.fix_table import Fix, Label, tabulate_fixes
from gxsim.analysis.base.runs.parallel import use_workers
from gxsim.analysis.inputs.gap_needs import list_gap_needs
from gxsim.commands.studies.sweep.plan import StudyPlan, build_plan
from gxsim.commands.studies.sweep.results import Sweep, build_result
from gxsim.commands.studies.sweep.rounds import RunScheduler, TaskFactory
from gxsim.commands.studies.sweep.store import RunStore
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.files.fields import as_list
from gxsim.loader.files.in_memory import OneOrMoreDocuments, accepts_in_memory
from gxsim.loader.load_options import LoadOptions
from gxsim.util.progress import LOAD, step


@accepts_in_memory("inputs")
def sweep(
    inputs: OneOrMoreDocuments,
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
    """Simulate a Scenario at every point of a Study, and rank the points.

    Without a Study, vary the values that the run of the Scenario assumed. The result is the same for any number of
    workers. A run that fails becomes a row of ``failed_runs``.

    Parameters
    ----------
    inputs : str, Path, dict or sequence of these
        A Study or a Scenario, and further input.
    out : str or Path, optional
        Folder in which finished runs are saved.
    resume : bool, default False
        Reuse the runs saved in *out*. A run is reused only if its input, metrics, seed and gxsim build are the same.
    jobs : int, optional
        Number of local worker processes. Defaults to one per CPU. With 1, everything runs in this process.
    dask : str, optional
        Address of a Dask scheduler to use instead. The input, including its Secrets, is sent to the workers.
    seed : int, optional
        First seed. Defaults to the seed of the Scenario.
    runs : int, optional
        Runs per point. Overrides the Study.
    node_shapes, variables, strict
        See ``load``.

    Returns
    -------
    Sweep
        Has the tables ``points``, ``sensitivity``, ``runs``, ``failed_runs`` and ``point_notes``.

    Raises
    ------
    ScenarioError
        If the Study or its input is invalid, or the Dask cluster cannot run it.

    Notes
    -----
    A changed value can move pods, so that a named node holds different pods in each combination. To avoid that, let the
    fault pick its node with ``mode: one``.

    A Dask scheduler needs the extra ``dask``. Workers need the same gxsim and Python, and ``--nthreads 1``. They
    receive the whole input, including its Secrets.

    Examples
    --------
    >>> from pathlib import Path
    >>> _ = Path("study.yaml").write_text('''
    ... apiVersion: gxsim/v1alpha1
    ... kind: Study
    ... spec:
    ...   input: ../example-study/node-loss.yaml
    ...   axes: [{field: "model:controlPlane.nodeMonitorGracePeriod", name: grace, values: [20s, 60s]}]
    ...   measures: [unavailable(shop/cart)]
    ... ''')
    >>> result = gxsim.sweep("study.yaml", jobs=1)
    >>> [row["grace"] for row in result.ranking]
    ['20s', '60s']
    """
    if not isinstance(inputs, str | Path | Sequence):
        raise ScenarioError(
            Argument("inputs"), "expected file paths, not a loaded cluster, because a study edits their fields"
        )
    paths = as_list(inputs)
    with step(LOAD):
        plan = build_plan(paths, LoadOptions(node_shapes, variables=variables, strict=strict), seed=seed, runs=runs)
    return run_plan(plan, out=None if out is None else Path(out).expanduser(), resume=resume, jobs=jobs, dask=dask)


def run_plan(plan: StudyPlan, *, out: Path | None, resume: bool, jobs: int, dask: str) -> Sweep:
    """Run a study that is already planned. The arguments are those of ``sweep``."""
    if resume and out is None:
        raise ScenarioError(
            Argument("resume"), "requires the folder of the earlier runs, such as ", Argument("out", "study")
        )
    with use_workers(jobs, dask):
        with step(LOAD):
            tasks = TaskFactory(plan, out)
        with closing(RunStore(out)) as store:
            rounds = RunScheduler(plan, tasks, store, resume=resume)
            outcomes = rounds.run_study()
            store.finish()
    result = build_result(plan, outcomes, rounds.resumed)
    return replace(result, fixes=tabulate_fixes([*_find_fixes(result), *list_gap_needs(result.beginning)]))


def _find_fixes(result: Sweep) -> Iterator[Fix]:
    """Yield the assumed value that is worth measuring, or what to do if the best point misses an expectation."""
    ranking = result.ranked_points
    if not ranking:
        return
    if not result.has_study:
        if influences := result.significant_influences:
            yield Fix(Label.NEEDS, f"Measure {influences[0].axis}, on which the result depends most.")
    elif result.list_unmet([ranking[0].point]):
        expectations = result.expectations.values()
        point = next((point for point in ranking if all(is_met[point.point] for is_met in expectations)), None)
        if point is None:
            yield Fix(Label.TO_DO, "Widen the axes; no point meets every expectation.")
        else:
            label = result.plan.label(point.point)
            yield Fix(Label.TO_DO, f"Use {label}, the best point that meets every expectation.")
