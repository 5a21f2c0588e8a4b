"""``gxsim run``: simulate a Scenario and advise on its outages."""

from collections import ChainMap
from collections.abc import Callable, Collection, Sequence
from dataclasses import replace
from functools import partial

from gxsim.analysis.base.fix_table import defer_fixes, list_fixes
from gxsim.analysis.base.result import tables_by_name
from gxsim.analysis.base.runs.runner import RunSpec, simulate_failures
from gxsim.analysis.failures.outage.find_impacts import add_impacts, race_impacts
from gxsim.analysis.failures.outage.impact import impacts_table
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier
from gxsim.analysis.failures.outage.overloads import with_process_gap
from gxsim.analysis.failures.outage.races import RACES, RaceRow, races_in_namespace, try_orders
from gxsim.analysis.failures.targets.root_causes import ROOT_CAUSES, root_causes_table
from gxsim.analysis.fixes.advice.advice_tables import AdviceTables, with_fixes
from gxsim.analysis.fixes.advice.lazy_fixes import LazyFixes
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.analysis.inputs.case import Input, load, with_settled_hpas
from gxsim.analysis.inputs.gap_needs import list_gap_needs
from gxsim.analysis.inputs.gaps.assumed_cluster import with_nodes_assumed
from gxsim.analysis.inputs.replay_case import prepare_replay
from gxsim.analysis.questions.scenario.result import Result
from gxsim.analysis.questions.scenario.simulate import simulate
from gxsim.commands.failures.run.fixes import assess_run, find_run_fixes
from gxsim.loader.case import Case
from gxsim.model.base.table import Table
from gxsim.model.spec.fault import has_random_faults
from gxsim.simulation.dependencies.health import Health

MAX_FAULT_EVENTS = 8  # a Scenario with more starts and ends of faults is too costly to repeat unless --runs asks for it


def run(
    case: Input,
    *,
    seed: int | None = None,
    runs: int = 1,
    progress: Callable[[float], None] | None = None,
    changes: str | Sequence[str] = (),
    advise: bool | None = None,
    namespace: str = "",
    autoscaling: bool = True,
    brief: bool = False,
) -> Result:
    """Simulate a Scenario, check its expectations, and suggest fixes for its outages.

    This is ``simulate`` plus the tables ``advice`` and ``recovery_actions``, which are computed on first access.

    Parameters
    ----------
    case : Case, str, Path or sequence of paths
        The Scenario with its cluster, or the name of a bundled scenario. Without a Scenario, nothing fails.
    seed, runs, progress
        As for ``simulate``.
    changes : str or sequence of str, optional
        Fixes to apply first, as for ``--with``: for example ``spread=shop/cart``.
    advise : bool, optional
        True tries the fixes of all risks, and False none. By default those of the leading risks are tried.
    namespace : str, optional
        Limit advice and expectations to this namespace.
    autoscaling : bool, default True
        Let node pools add and replace nodes. With False, the cluster has a fixed size.
    brief : bool, default False
        Propose fixes only for the risks that can get a block. The default screen of the command does so.

    Returns
    -------
    Result

    Raises
    ------
    ScenarioError
        If the input is invalid. An outage or a failed expectation raises nothing.

    Examples
    --------
    >>> result = gxsim.run("shop.yaml", changes="replica=shop/cart")
    >>> {row["service"]: row["answering_at_start"] for row in result.tables["services"].rows()}["shop/cart"]
    2
    """
    case = with_nodes_assumed(load(case, autoscaling=autoscaling))
    if case.scenario.replay:
        case = prepare_replay(case)
    elif not case.model.populations:  # With requests, the run shows how the HPAs react to them.
        case = with_settled_hpas(case)
    case = case.with_seed(seed)
    case = apply_changes(case, {"changes": changes}, namespace=namespace)
    result = simulate(case, runs=runs, progress=progress, namespace=namespace)
    health = Health(result.timeline, case.model, result.services)
    advice = scenario_advice(case, health, advise=advise, namespace=namespace)
    races = races_in_namespace(_find_scenario_races(result), namespace)
    impacts = add_impacts(result.impacts, race_impacts(races), ImpactClassifier(result.case, result.state), namespace)
    # ChainMap expects mutable mappings, but this one is only read.
    tables = ChainMap(advice, tables_by_name(races, impacts_table(impacts)), result.tables)  # type: ignore[arg-type]
    summary = result.beginning and with_process_gap(result.beginning, impacts)
    result = replace(result, advice=advice, impacts=impacts, tables=tables, beginning=summary)
    return with_run_fixes(result, advise, is_brief=brief and not advise)


def with_run_fixes(
    result: Result, advise: bool | None, harmless: Collection[str] | None = None, *, is_brief: bool = False
) -> Result:
    """Add the tables ``fixes`` and ``root_causes`` to *result*. For the parameters, see ``find_run_fixes``."""
    fixes = LazyFixes(partial(find_run_fixes, result, harmless=harmless, is_brief=is_brief), advise)
    table = defer_fixes(lambda: [*list_fixes(fixes.table), *list_gap_needs(result.beginning)])
    causes = ROOT_CAUSES.deferred(lambda: root_causes_table(assess_run(result).root_causes))
    advice = with_fixes(result.advice, fixes)
    tables = ChainMap(advice, tables_by_name(table, causes), result.tables)  # type: ignore[arg-type]  # only read
    return replace(result, advice=advice, tables=tables)


def _find_scenario_races(result: Result) -> Table[RaceRow]:
    """Tabulate the outcomes that depend on scheduling order, if the Scenario is a single, fixed incident."""
    scenario, events = result.case.scenario, result.timeline.fault_events
    if result.start is None or not 0 < len(events) <= MAX_FAULT_EVENTS or has_random_faults(scenario.faults):
        return RACES.build(())
    spec = RunSpec.from_scenario(scenario)
    orders = try_orders(
        result.start,
        result.timeline,
        lambda start: next(simulate_failures(start, (), [spec])).timeline,
        from_s=min(event.time_s for event in events),
    )
    return orders.races


def scenario_advice(case: Case, health: Health, *, advise: bool | None, namespace: str = "") -> AdviceTables:
    """Return the tables of recommended fixes for the Scenario of *case*, which are computed on first use.

    *health* comes from its run. *advise* and *namespace* are as for ``run``.
    """
    scenario = case.scenario
    return AdviceTables(
        case=case,
        loss=RunSpec.from_scenario(scenario),
        health=health,
        from_s=min((event.time_s for event in health.timeline.fault_events), default=0.0),
        advise=advise,
        namespace=namespace,
    )
