"""What happens to every write to the ledgers of a scenario, from the command to its projection."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from gxsim.analysis.core.case import Input, load
from gxsim.analysis.core.input_summary import Beginning
from gxsim.analysis.core.result import Answer, by_name
from gxsim.analysis.core.runner import Loss, play
from gxsim.analysis.core.seeds import first_with_ranges
from gxsim.analysis.core.tables import RunTables
from gxsim.analysis.scenario.channels import channels
from gxsim.analysis.scenario.data_plane import consensus_tables
from gxsim.analysis.scenario.result import Result
from gxsim.analysis.scenario.simulate import simulate
from gxsim.errors import Argument, ScenarioError
from gxsim.fabric.caliper import CaliperReport, read_report
from gxsim.fabric.caliper_fit import Fit, fit_report
from gxsim.fabric.saturation import DURATION_S, saturation_sweep
from gxsim.loader.case import Case
from gxsim.loader.files.fields import items_of
from gxsim.loader.files.size_limits import check_commands
from gxsim.model.base.table import Table
from gxsim.model.spec.ledger import ANEW, ENVELOPE, GATEWAY, LOST, PERSISTENT
from gxsim.simulation.dependencies.graph import CHANNEL
from gxsim.simulation.results.ranges import Figures
from gxsim.simulation.results.scope import Scope, scope_of
from gxsim.traffic.results.request_ranges import channel_figures

MEASURED_S = 60.0  # of the run without faults that shows what a channel has to work with
NO_ORDERER = "the input has no orderer of its ledgers; add the Fabric manifests"


@dataclass(frozen=True, slots=True, kw_only=True)
class LedgerAnswer(Answer):
    """The tables of ``result`` that are about ledgers; *saturation* is the one with the rates that were tried.

    Of several ``runs`` they are those of the first, and ``ranges`` has the figures of all. ``fit`` is what
    was taken from a Caliper report.
    """

    result: Result
    saturation: Table
    ranges: Table | None = None
    runs: int = 1
    fit: Fit | None = None

    @property
    def beginning(self) -> Beginning | None:
        """That of ``result``."""
        return self.result.beginning

    @property
    def tables(self) -> Mapping[str, Table]:
        about = {name: table for name, table in self.result.tables.items() if name.startswith("ledger")}
        by_graph = {name: self.result.tables[name] for name in ("failing", "health")}
        ranges = {} if self.ranges is None else by_name(self.ranges)
        fitted = {} if self.fit is None else by_name(*self.fit.tables)
        return about | {self.saturation.name: self.saturation} | by_graph | ranges | fitted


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
) -> LedgerAnswer:
    """Every write to the ledgers of *case* followed to its projection: latency, stalls, peers, clients, saturation.

    *rates* of commands are tried in place of those around the capacity. *resubmission* is what clients send again
    (``lost``, ``envelope`` or ``anew``), *broadcast* how they reach orderers (``gateway`` or ``persistent``); as the
    model says where they are empty. With *waits_for_commit* each submitter does so, whatever the model says. Further
    *runs* have the seeds after *seed*, and give the table ``ranges``; *progress* gets the share of them that is done.
    With *namespace* the answer is about the channels with a part in it: clients, peers or orderers.

    *fit* is a report of Hyperledger Caliper, to which the costs of a channel's peers are fitted before the run;
    *fit_round* and *fit_channel* choose its round and the channel. Raises ScenarioError where no ledger is described or
    runs, and for a report that says nothing of commits.
    """
    for rate in items_of(rates):
        check_commands(rate, DURATION_S)
    if fit is None and (fit_round or fit_channel):
        chosen = Argument("fit_round" if fit_round else "fit_channel")
        raise ScenarioError(chosen, "only applies when fitting a Caliper report; add ", Argument("fit", "REPORT"))
    report = None if fit is None else read_report(fit)
    case = load(case)
    _check("resubmission", resubmission, (LOST, ENVELOPE, ANEW))
    _check("broadcast", broadcast, (GATEWAY, PERSISTENT))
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
    scope, fitted = scope_of(case, namespace), None
    scope.check_has_any(CHANNEL, [channel.name for channel in ledgers])
    if report is not None:
        case, fitted = _fitted(case, name, report, round_name=fit_round, channel_name=fit_channel)
        scope.check_has_any(CHANNEL, [fitted.channel])
    once = partial(_run, case, name, scope=scope)
    result, ranges = first_with_ranges(once, _figures, seed=case.scenario.seed, runs=runs, progress=progress)
    result = replace(result, beginning=result.beginning and result.beginning.of_runs(runs, result.seed, "ledger"))
    saturation = result.tables["ledger_saturation"]
    if rates:
        saturation = Table.stacked([saturation_sweep(series.channel, items_of(rates)) for series in result.ledgers])
    return LedgerAnswer(result=result, saturation=saturation, ranges=ranges, runs=runs, fit=fitted)


def _fitted(case: Case, name: str, report: CaliperReport, *, round_name: str, channel_name: str) -> tuple[Case, Fit]:
    """*case* with the ``costs.scale`` that follows from *report*, which was measured without the scenario's faults."""
    case.check_names(*case.scenario.data_plane)
    with case.located():
        future = next(play(case, (), [Loss(faults=(), horizon_s=MEASURED_S)]))
        histories, _ = consensus_tables(case, future.timeline, future.streams)
        measured = list(channels(case, RunTables(case, future.timeline).health, histories, future.streams))
    if not measured:
        raise ScenarioError(name, NO_ORDERER)
    fit = fit_report(report, measured, case.model, round_name=round_name, channel_name=channel_name)
    ledgers = tuple(
        replace(one, costs=replace(one.costs, scale=fit.costs.scale))
        if one.name == fit.channel and fit.costs.scale
        else one
        for one in case.model.ledgers
    )
    return replace(case, model=replace(case.model, ledgers=ledgers)), fit


def _run(case: Case, name: str, seed: int | None, *, scope: Scope, progress: Callable[[float], None] | None) -> Result:
    result = simulate(case, seed=seed)
    ledgers = tuple(series for series in result.ledgers if scope.has(series.name, CHANNEL))
    if not ledgers:
        raise ScenarioError(name, NO_ORDERER)
    if progress:
        progress(1.0)
    return replace(result, ledgers=ledgers, tables=scope.tables(result.tables))


def _figures(result: Result) -> Figures:
    return channel_figures(result.tables)


def _check(argument: str, value: str, choices: tuple[str, ...]) -> None:
    if value and value not in choices:
        raise ScenarioError(Argument(argument), f"expected {', '.join(choices[:-1])} or {choices[-1]}, got {value!r}")
