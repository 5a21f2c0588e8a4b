"""``gxsim run --replay``: follow a usage series with HPAs, the scheduler and node autoscalers.

A replay starts with the snapshot's nodes, and each sample holds until the next. CPU and memory follow the series, but
HPAs see only the mean of the memory. Nodes cost their on-demand price from launch to removal, and do not expire.
Removals obey the autoscalers' timers and budgets, but can come later than real ones.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace

from gxsim.analysis.base.fix_table import tabulate_fixes
from gxsim.analysis.base.result import CommandResult, tables_by_name
from gxsim.analysis.base.verdict import Verdict, derive_verdict
from gxsim.analysis.failures.outage.effects import Count, Effect, Overloaded
from gxsim.analysis.failures.outage.find_impacts import find_impacts, judge_preexisting, outage_impacts
from gxsim.analysis.failures.outage.impact import Impact, impacts_table, object_ref, worst_verdict
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.analysis.failures.outage.out_of_memory import detect_out_of_memory
from gxsim.analysis.failures.outage.overloads import judge_overload, with_process_gap
from gxsim.analysis.fit.placement.cost import is_spot_at_list_price
from gxsim.analysis.inputs.case import Input, load
from gxsim.analysis.inputs.gap_needs import list_gap_needs
from gxsim.analysis.inputs.input_summary import InputSummary, summarise_input
from gxsim.analysis.inputs.replay_case import prepare_replay
from gxsim.analysis.questions.scenario.expectations import ExpectationResult, evaluate_expectations
from gxsim.analysis.questions.scenario.replay_fixes import advise_on_replay
from gxsim.analysis.questions.scenario.simulate import LazyRun
from gxsim.kube.node_pools.scale_up import PROVISION_TIMEOUT_S
from gxsim.loader.case import Case
from gxsim.model.base.notes import Action
from gxsim.model.base.table import SOONEST_S, AnyTable
from gxsim.simulation.dependencies.outages import find_outages
from gxsim.simulation.results.node_pools import POOL_REFUSALS, pool_tables
from gxsim.simulation.results.replay import SUMMARY, ReplayResults, ReplaySummaryRow
from gxsim.simulation.results.scope import resolve_scope


@dataclass(frozen=True, slots=True, kw_only=True)
class Replay(CommandResult):
    """The result of a replay.

    Attributes
    ----------
    tables : mapping
        ``summary``, ``limits``, ``history``, ``replicas``, ``replica_errors``, ``usage_gaps``, ``impacts``,
        ``fixes``, and those of node pools.
    verdicts : tuple
        The outcome of each expectation of the Scenario.
    unfollowed_hpas : tuple of str
        The HPAs whose workload has no series, or that have a metric which does not follow from CPU usage.
    undecided_pools : tuple of str
        The pools that kept a node only because a setting or a price is unknown.
    missed_faults : tuple of str
        The faults that hit no node, such as one on a node that its autoscaler had removed.
    is_throttled : bool
        Whether drains were delayed to bound the work of the replay. The verdict is then at least UNKNOWN.
    """

    case: Case
    tables: Mapping[str, AnyTable] = field()
    impacts: tuple[Impact, ...]
    verdicts: tuple[ExpectationResult, ...]
    beginning: InputSummary
    unfollowed_hpas: tuple[str, ...]
    undecided_pools: tuple[str, ...]
    missed_faults: tuple[str, ...]
    has_spot_nodes: bool
    is_throttled: bool = False

    @property
    def totals(self) -> ReplaySummaryRow:
        """The only row of the table ``summary``."""
        return SUMMARY.read(self.tables)[0]

    @property
    def passed(self) -> bool:
        """True if every expectation holds."""
        return all(verdict.holds for verdict in self.verdicts)

    @property
    def harm(self) -> Verdict:
        """The worst of ``impacts``, and at least UNKNOWN if part of the load, scaling or faults is not simulated."""
        has_gaps = len(self.tables["usage_gaps"]) > 0
        is_uncertain = bool(has_gaps or self.unfollowed_hpas or self.undecided_pools or self.missed_faults)
        least = derive_verdict(is_uncertain=is_uncertain or self.is_throttled, has_warnings=not self.passed)
        return max(worst_verdict(self.impacts), least)


def replay(case: Input, *, seed: int | None = None, namespace: str = "") -> Replay:
    """Replay the usage series of *case*, with the faults of its Scenario, if any.

    *namespace* limits the impacts and expectations. Raises ScenarioError if the input has no usage over time.
    """
    case = prepare_replay(load(case).with_seed(seed))
    scope = resolve_scope(case, namespace)
    with case.located():
        run = LazyRun(case)
        verdicts = evaluate_expectations(case.scenario.expect, run, scope)
    results, health, state = run.replay_results, run.cluster_tables.health, run.run.state
    outages = find_outages(health, include_at_risk=True, include_preexisting=True)
    summary = summarise_input(case, run.start.state).with_run(health, has_outage=bool(outages), namespace=namespace)
    observed = [*judge_preexisting(outage_impacts(outages, health), summary.services, case.cluster, SOONEST_S)]
    observed += detect_out_of_memory(ObservedRun(run.start, health, 0.0))
    impacts = find_impacts([*observed, *_find_capacity_impacts(results)], ImpactClassifier(case, state), namespace)
    pools = tables_by_name(*pool_tables(state))
    summary = with_process_gap(summary.touching(Action.MEASURE), impacts)
    fixes = tabulate_fixes([*advise_on_replay(impacts, pools.get(POOL_REFUSALS.name)), *list_gap_needs(summary)])
    return Replay(
        case=case,
        tables=results.tables | tables_by_name(impacts_table(impacts), *pools.values(), fixes),
        impacts=impacts,
        verdicts=verdicts,
        beginning=summary,
        unfollowed_hpas=results.unfollowed_hpas,
        undecided_pools=results.undecided_pools,
        missed_faults=results.missed_faults,
        has_spot_nodes=any(map(is_spot_at_list_price, state.nodes)),
        is_throttled=results.is_throttled,
    )


def _find_capacity_impacts(results: ReplayResults) -> Iterator[Impact]:
    """Yield the overloads, the longest wait of each workload for a node, and the evictions."""
    for overload in results.overloads.values():
        payload = Overloaded(overload)
        impact = Impact(overload.workload, Effect.OVERLOADED, overload.reason, payload, downtime_s=overload.duration_s)
        yield replace(impact, severity=judge_overload(overload))
    for workload in results.waits:
        wait = results.longest_wait(workload)
        effect = Effect.PENDING if wait.duration_s > PROVISION_TIMEOUT_S else Effect.WAITS_FOR_NODE
        yield Impact(object_ref(workload), effect, results.explain_wait(wait) or "", downtime_s=wait.duration_s)
    for workload, pods in results.evictions.items():
        yield Impact(object_ref(workload), Effect.EVICTED, payload=Count(pods))
