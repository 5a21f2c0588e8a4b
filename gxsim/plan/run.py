"""A scenario with advice: the function behind ``gxsim run``."""

from collections import ChainMap
from collections.abc import Callable, Sequence
from dataclasses import replace

from gxsim.dependencies.health import Health
from gxsim.plan.advice_changes import changes_of, with_changes
from gxsim.plan.advice_tables import AdviceTables
from gxsim.study.case import Input, load
from gxsim.study.play import Loss
from gxsim.study.result import Result
from gxsim.study.simulate import simulate


def run(
    case: Input,
    *,
    seed: int | None = None,
    runs: int = 1,
    progress: Callable[[float], None] | None = None,
    changes: str | Sequence[str] = (),
    advise: bool | None = None,
    namespace: str = "",
) -> Result:
    """``simulate`` with the tables ``advice`` and ``recovery_actions``, which are worked out when they are read.

    *changes* are made first, such as ``spread=shop/cart``. *advise* True tries changes for all outages, False for none,
    None for as many as take a few seconds; with *namespace* only for its objects. Raises ScenarioError.
    """
    case = load(case).with_seed(seed)
    made = changes_of(changes, case.cluster, namespace)
    result = simulate(with_changes(case, made), runs=runs, progress=progress)
    timeline, scenario = result.timeline, case.scenario
    advice = AdviceTables(
        case=case,
        made=made,
        loss=Loss(faults=scenario.faults, horizon_s=scenario.horizon_s),
        health=Health(timeline, case.model, result.services),
        from_s=min((event.time_s for event in timeline.fault_events), default=0.0),
        advise=advise,
        namespace=namespace,
        is_of_zones=any(fault.kind == "ZoneChaos" for fault in scenario.faults),
    )
    return replace(result, tables=ChainMap(advice, result.tables))  # type: ignore[arg-type]  # only read
