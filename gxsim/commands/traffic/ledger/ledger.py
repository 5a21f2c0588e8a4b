"""``gxsim ledger``: follow each write to a Hyperledger Fabric channel from its command to its projection."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path

from gxsim.analysis.base.fix_table import FixRow, tabulate_fixes
from gxsim.analysis.base.result import CommandResult, tables_by_name
from gxsim.analysis.base.runs.runner import RunSpec, simulate_failures
from gxsim.analysis.base.runs.seeds import simulate_with_ranges
from gxsim.analysis.base.runs.tables import RunTables
from gxsim.analysis.base.verdict import Verdict, derive_verdict
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.impact import Impact, sort_impacts, worst_verdict
from gxsim.analysis.inputs.case import Input, load
from gxsim.analysis.inputs.gap_needs import list_gap_needs
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.analysis.questions.scenario.channel_impacts import find_capacity_impacts, find_load_test_impacts
from gxsim.analysis.questions.scenario.channels import build_channels
from gxsim.analysis.questions.scenario.data_plane import simulate_consensus
from gxsim.analysis.questions.scenario.result import Result
from gxsim.analysis.questions.scenario.simulate import simulate
from gxsim.commands.traffic.ledger.fixes import find_fixes
from gxsim.errors import Argument, ScenarioError
from gxsim.fabric.caliper import CaliperReport, read_report
from gxsim.fabric.caliper_fit import CaliperFit, fit_report
from gxsim.fabric.capacity_tables import LEDGER_LIMIT
from gxsim.fabric.inputs import LEDGER_INPUTS
from gxsim.fabric.interruptions import election_table
from gxsim.fabric.run_metrics import channel_metrics
from gxsim.fabric.saturation import DURATION_S, LoadTestRow, saturation_sweep
from gxsim.fabric.tables import get_channel_row
from gxsim.loader.case import Case
from gxsim.loader.files.fields import as_list
from gxsim.loader.files.in_memory import expand_home
from gxsim.loader.files.size_limits import check_commands
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import AnyTable, Table
from gxsim.model.spec.ledger import ANEW, ENVELOPE, GATEWAY, LOST, PERSISTENT
from gxsim.simulation.dependencies.graph import CHANNEL
from gxsim.simulation.results.ranges import RangeRow, RunMetrics
from gxsim.simulation.results.scope import NamespaceScope, resolve_scope

MEASURED_S = 60.0  # length of the baseline run that determines a channel's resources for a fit
NO_ORDERER = "the input has no orderer of its ledgers; add the Fabric manifests"


@dataclass(frozen=True, slots=True, kw_only=True)
class LedgerAnswer(CommandResult):
    """The result of ``ledger``: the ledger tables of ``result``, and the load test in ``saturation``.

    With several ``runs``, these describe the first, and ``ranges`` covers all. ``fit`` holds the costs fitted to a
    Caliper report. ``rates`` are the write rates that the user asked about, which count towards the verdict.
    """

    result: Result
    saturation: Table[LoadTestRow]
    ranges: Table[RangeRow] | None = None
    runs: int = 1
    fit: CaliperFit | None = None
    rates: tuple[float, ...] = ()
    fixes: Table[FixRow] = field(default_factory=lambda: tabulate_fixes(()))

    @property
    def beginning(self) -> InputSummary | None:
        """The summary of the input."""
        return self.result.beginning

    @property
    def tables(self) -> Mapping[str, AnyTable]:
        of_run = self.result.tables
        return tables_by_name(
            *(table for name, table in of_run.items() if name.startswith("ledger")),
            election_table([series.channel for series in self.result.ledgers]),
            self.saturation,
            of_run["failing"],
            of_run["health"],
            *(() if self.ranges is None else [self.ranges]),
            *(self.fit.tables if self.fit else ()),
            self.fixes,
        )

    @property
    def impacts(self) -> tuple[Impact, ...]:
        """The harm to all channels, worst first."""
        return sort_impacts(impact for impacts in self.problems.values() for impact in impacts)

    @property
    def problems(self) -> dict[str, list[Impact]]:
        """The harm to each channel, by its name: that of the run, and that of the write rates."""
        problems = {}
        for series in self.result.ledgers:
            channel = ObjectRef(CHANNEL, "", series.name)
            limit = get_channel_row(LEDGER_LIMIT, self.result.tables, series.name)
            impacts = list(_find_harm(self.result, channel))
            if not (impacts or series.committed.any()):
                impacts.append(Impact(channel, Effect.NO_COMMITS))
            rate = get_channel_row(LEDGER_INPUTS, self.result.tables, series.name).writes_per_s
            impacts += find_capacity_impacts(limit, rate)
            for load_test in self.saturation.records() if self.rates else ():
                if load_test.channel == series.name:
                    impacts += find_load_test_impacts(limit, load_test)
            problems[series.name] = impacts
        return problems

    @property
    def harm(self) -> Verdict:
        """The worst of ``impacts``, and at least WARNING if a Caliper report contradicts the Model."""
        of_fit = derive_verdict(has_warnings=bool(self.fit and self.fit.costs.contradictions))
        return max(worst_verdict(self.impacts), of_fit)


def ledger(
    case: Input,
    *,
    rates: float | Sequence[float] = (),
    resubmission: str = "",
    broadcast: str = "",
    waits_for_commit: bool = False,
    fit: str | Path | None = None,
    fit_round: str = "",
    fit_channel: str = "",
    seed: int | None = None,
    runs: int = 1,
    progress: Callable[[float], None] | None = None,
    namespace: str = "",
    autoscaling: bool = True,
) -> LedgerAnswer:
    """Simulate every write to the Model's Hyperledger Fabric channels, and report latency, stalls and saturation.

    Parameters
    ----------
    case : Case, str, Path or sequence of paths
        The cluster, a Model with ``ledgers``, and optionally a Scenario.
    rates : float or sequence of float, optional
        Command rates per second to test for saturation. By default they lie around the channel's capacity.
    resubmission : {"lost", "envelope", "anew"}, optional
        What clients resubmit. By default the Model decides.
    broadcast : {"gateway", "persistent"}, optional
        How clients reach the orderers. By default the Model decides.
    waits_for_commit : bool, default False
        Make each submitter wait for its commit, whatever the Model says.
    fit : str or Path, optional
        A Hyperledger Caliper report to which the peers' costs are fitted before the run.
    fit_round, fit_channel : str, optional
        The round of that report, and the channel to fit.
    seed, runs : int, optional
        The random seed, and the number of runs. More than one run adds the table ``ranges``.
    progress : callable, optional
        Called with the fraction of runs that is done.
    namespace : str, optional
        Report only the channels with clients, peers or orderers in this namespace.
    autoscaling : bool, default True
        Let node pools add and replace nodes. With False, the cluster has a fixed size.

    Returns
    -------
    LedgerAnswer

    Raises
    ------
    ScenarioError
        If no ledger is configured or running, or the Caliper report has no commits.

    Examples
    --------
    >>> result = gxsim.ledger("gx/link-slow")
    >>> result.tables["ledger_clients"].columns["channel"]
    ['mainnet']
    """
    for rate in as_list(rates):
        check_commands(rate, DURATION_S)
    if fit is None and (fit_round or fit_channel):
        argument = Argument("fit_round" if fit_round else "fit_channel")
        raise ScenarioError(argument, "only applies when fitting a Caliper report; add ", Argument("fit", "REPORT"))
    report = None if fit is None else read_report(expand_home(fit))
    case = load(case, autoscaling=autoscaling)
    _check_choice("resubmission", resubmission, (LOST, ENVELOPE, ANEW))
    _check_choice("broadcast", broadcast, (GATEWAY, PERSISTENT))
    name = case.document.file if case.document else case.scenario.name
    if not case.model.ledgers:
        raise ScenarioError(name, "its Model has no ledger; add a channel under spec.ledgers")
    ledgers = tuple(
        replace(
            channel,
            resubmission=resubmission or channel.resubmission,
            broadcast=broadcast or channel.broadcast,
            waits_for_commit=waits_for_commit or channel.waits_for_commit,
        )
        for channel in case.model.ledgers
    )
    data_plane = tuple(dict.fromkeys((*case.scenario.data_plane, "ledger")))
    case = replace(
        case, scenario=replace(case.scenario, data_plane=data_plane), model=replace(case.model, ledgers=ledgers)
    )
    case = case.with_seed(seed)
    scope, fitted = resolve_scope(case, namespace), None
    scope.check_has_any(CHANNEL, [channel.name for channel in ledgers])
    if report is not None:
        case, fitted = _fit_costs(case, name, report, round_name=fit_round, channel_name=fit_channel)
        scope.check_has_any(CHANNEL, [fitted.channel])
    simulate_once = partial(_simulate_seed, case, name, scope=scope)
    result, ranges = simulate_with_ranges(
        simulate_once, _extract_metrics, seed=case.scenario.seed, runs=runs, progress=progress
    )
    result = replace(
        result, beginning=result.beginning and result.beginning.with_run_count(runs, result.seed, "ledger")
    )
    saturation = result.tables["ledger_saturation"]
    if rates:
        saturation = Table.stacked([saturation_sweep(series.channel, as_list(rates)) for series in result.ledgers])
    answer = LedgerAnswer(
        result=result, saturation=saturation, ranges=ranges, runs=runs, fit=fitted, rates=tuple(as_list(rates))
    )
    return replace(
        answer, fixes=tabulate_fixes([*find_fixes(result, answer.impacts, fitted), *list_gap_needs(answer.beginning)])
    )


def _find_harm(result: Result, channel: ObjectRef) -> Iterator[Impact]:
    """Yield the impacts of a run on *channel*. An outage counts even if it precedes the faults."""
    for impact in result.impacts:
        if impact.object != channel:
            continue
        if impact.outage:
            yield replace(impact, is_preexisting=False)
        elif impact.verdict is not Verdict.OK:
            yield impact


def _fit_costs(
    case: Case, name: str, report: CaliperReport, *, round_name: str, channel_name: str
) -> tuple[Case, CaliperFit]:
    """Calibrate a channel's ``costs.scale`` against a Caliper benchmark *report*, on a run without faults.

    *round_name* and *channel_name* select the benchmark round and the channel. *name* identifies the input in errors.
    Return the updated Case and the fit.
    """
    case.check_names(*case.scenario.data_plane)
    with case.located():
        run = next(simulate_failures(case, (), [RunSpec(faults=(), horizon_s=MEASURED_S)]))
        histories, _ = simulate_consensus(case, run.timeline, run.streams)
        measured = list(build_channels(case, RunTables(case, run.timeline).health, histories, run.streams))
    if not measured:
        raise ScenarioError(name, NO_ORDERER)
    fit = fit_report(report, measured, case.model, round_name=round_name, channel_name=channel_name)
    ledgers = tuple(
        replace(ledger, costs=replace(ledger.costs, scale=fit.costs.scale))
        if ledger.name == fit.channel and fit.costs.scale
        else ledger
        for ledger in case.model.ledgers
    )
    return replace(case, model=replace(case.model, ledgers=ledgers)), fit


def _simulate_seed(
    case: Case, name: str, seed: int | None, *, scope: NamespaceScope, progress: Callable[[float], None] | None
) -> Result:
    """Simulate one *seed* and keep the channels in *scope*. *name* identifies the input in errors."""
    result = simulate(case, seed=seed)
    ledgers = tuple(series for series in result.ledgers if scope.has(series.name, CHANNEL))
    if not ledgers:
        raise ScenarioError(name, NO_ORDERER)
    if progress:
        progress(1.0)
    return replace(result, ledgers=ledgers, tables=scope.filter_tables(result.tables))


def _extract_metrics(result: Result) -> RunMetrics:
    return channel_metrics(result.tables)


def _check_choice(argument: str, value: str, choices: tuple[str, ...]) -> None:
    if value and value not in choices:
        raise ScenarioError(Argument(argument), f"expected {', '.join(choices[:-1])} or {choices[-1]}, got {value!r}")
