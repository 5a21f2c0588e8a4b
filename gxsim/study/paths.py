"""What users feel of a scenario, request by request."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING

import numpy as np

from gxsim.dependencies.health import Health
from gxsim.errors import Argument, ScenarioError
from gxsim.observe.answer import Answer, by_name
from gxsim.observe.bridged import bridged_tables
from gxsim.observe.ranges import Figures
from gxsim.observe.remedies import remedy_table
from gxsim.observe.request_failures import Failures
from gxsim.observe.request_ranges import path_figures
from gxsim.observe.saturation import capacity_of
from gxsim.observe.table import Table
from gxsim.observe.traffic import compared_table, sweep_table, tables_of
from gxsim.rng import Streams
from gxsim.study.case import Input, load
from gxsim.study.request_model import with_requests
from gxsim.study.request_rates import Rate
from gxsim.study.seeds import first_with_ranges
from gxsim.study.simulate import simulate
from gxsim.traffic.load_curve import load_curve
from gxsim.traffic.run import Traffic, run_traffic

if TYPE_CHECKING:
    from gxsim.loader.case import Case
    from gxsim.model.model import Model
    from gxsim.study.beginning import Beginning
    from gxsim.timeline import FaultEvent, Timeline

DELAYS = ("distance", "links")


@dataclass(frozen=True, slots=True, kw_only=True)
class PathsAnswer(Answer):
    """``tables`` about the requests of the scenario of ``case``; ``traffic`` is what they were made from.

    Of several ``runs`` they are those of the first, with the table ``ranges`` of all.
    """

    case: Case
    tables: Mapping[str, Table] = field()
    traffic: Traffic
    failures: Failures = field(repr=False)
    fault_events: tuple[FaultEvent, ...] = field(repr=False)
    beginning: Beginning | None
    runs: int = 1


def paths(
    case: Input,
    *,
    rate: Rate = None,
    delays: str = "",
    load_sweep: bool = False,
    seed: int | None = None,
    runs: int = 1,
    progress: Callable[[float], None] | None = None,
) -> PathsAnswer:
    """Every request of *case* followed to its end: success, latency by region and phase, bottlenecks.

    *rate* gives the requests a second: ``200`` in all, ``{"shop/web": 100}`` or ``"shop/web=100"`` those that users
    send to one Service, or a list of both kinds; populations of the Model are scaled to it. What the Model lacks comes
    from the dependency graph or is assumed, as the notes say; ``case.model`` of the answer is what was played.

    *delays* between nodes are by ``distance``, by ``links`` or ``both``, which adds a table that compares them; as the
    model says where it is empty. *load_sweep* adds the latency under a load that grows up to saturation. Further *runs*
    have the following seeds, and give the table ``ranges``. *progress* is called with the part that is done, 0 to 1.
    Raises ScenarioError.
    """
    case = with_requests(load(case).with_seed(seed), rate)
    case.check_names("traffic")
    once = partial(_run, case, delays=delays, load_sweep=load_sweep)
    first, ranges = first_with_ranges(once, _figures, seed=case.scenario.seed, runs=runs, progress=progress)
    tables = first.tables if ranges is None else {**first.tables, **by_name(ranges)}
    started = first.beginning and first.beginning.of_runs(runs, case.scenario.seed, "paths")
    return dataclasses.replace(first, tables=tables, beginning=started, runs=runs)


def _figures(answer: PathsAnswer) -> Figures:
    return path_figures(answer.tables)


def _run(
    case: Case, seed: int | None, *, delays: str, load_sweep: bool, progress: Callable[[float], None] | None
) -> PathsAnswer:
    """The first run, or a further one with its *seed*; that plays only what its figures need."""
    case, names = case.with_seed(seed), DELAYS if delays == "both" else (delays,)
    if seed is not None:
        names, load_sweep = names[:1], False
    models = {name: _with_delays(case.model, name) for name in names}
    # Only the cluster is played here: the requests follow, and expectations about other data planes have no tables.
    scenario = dataclasses.replace(case.scenario, data_plane=(), expect=())
    result = simulate(dataclasses.replace(case, scenario=scenario))
    timeline, runs = result.timeline, dict[str, Traffic]()
    health = Health(timeline, case.model)
    for name, model in models.items():
        with case.located():
            runs[name] = run_traffic(
                model,
                timeline,
                Streams(result.seed),
                health=health,
                clock_s=case.scenario.clock_s,
                progress=_part(progress, len(runs), len(models), timeline.horizon_s),
            )
    traffic = runs[names[0]]
    tables = tables_of(traffic, result.state)
    tables += [result.tables[name] for name in ("connections", "scalings") if len(result.tables.get(name, ()))]
    tables += [result.tables["failing"], result.tables["health"], *bridged_tables(traffic, health)]
    failures = Failures(traffic)
    failed = failures.table()
    tables += [failed, remedy_table(failed, traffic.plan, health)]
    if len(runs) > 1:
        tables.append(compared_table(runs))
    if load_sweep:
        tables.append(sweep_load(timeline, result.seed, traffic))
    return PathsAnswer(
        case=case,
        tables=by_name(*tables),
        traffic=traffic,
        failures=failures,
        fault_events=tuple(timeline.fault_events),
        beginning=result.beginning,
    )


def sweep_load(timeline: Timeline, seed: int, traffic: Traffic) -> Table:
    """Latency as the load of *traffic*'s plan grows up to saturation, on the cluster before anything goes wrong."""
    capacity = capacity_of(traffic)
    rate = float(capacity.saturation_rate[capacity.bottleneck])
    later = np.flatnonzero(traffic.slots.phase != traffic.slots.phase[0])
    calm_s = float(traffic.slots.edges_s[later[0]]) if len(later) else traffic.horizon_s
    curve = load_curve(traffic.plan.model, timeline, seed, rate=capacity.rate, saturation_rate=rate, calm_s=calm_s)
    return sweep_table(curve, rate)


def _part(
    progress: Callable[[float], None] | None, done: int, runs: int, horizon_s: float
) -> Callable[[float], None] | None:
    return None if progress is None else lambda now_s: progress((done + now_s / horizon_s) / runs)


def _with_delays(model: Model, delays: str) -> Model:
    """*model* with delays between nodes by *delays*; as it is where that is empty."""
    if not delays:
        return model
    if delays not in DELAYS:
        raise ScenarioError(Argument("delays"), f"expected distance, links or both, got {delays!r}")
    if model.network is None:
        raise ScenarioError(Argument("delays"), "the model has no network; leave this out")
    return dataclasses.replace(model, network=dataclasses.replace(model.network, delays=delays))
