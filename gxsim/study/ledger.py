"""What happens to every write to the ledgers of a scenario, from the command to its projection."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial

from gxsim.errors import Argument, ScenarioError
from gxsim.fabric.saturation import DURATION_S, saturation_sweep
from gxsim.loader.bounds import check_commands
from gxsim.loader.case import Case
from gxsim.loader.inputs import items_of
from gxsim.model.ledger import ANEW, ENVELOPE, GATEWAY, LOST, PERSISTENT
from gxsim.observe.answer import Answer, by_name
from gxsim.observe.ranges import Figures
from gxsim.observe.request_ranges import channel_figures
from gxsim.observe.table import Table
from gxsim.study.beginning import Beginning
from gxsim.study.case import Input, load
from gxsim.study.result import Result
from gxsim.study.seeds import first_with_ranges
from gxsim.study.simulate import simulate


@dataclass(frozen=True, slots=True, kw_only=True)
class LedgerAnswer(Answer):
    """The tables of ``result`` that are about ledgers; *saturation* is the one with the rates that were tried.

    Of several ``runs`` they are those of the first, and ``ranges`` has the figures of all.
    """

    result: Result
    saturation: Table
    ranges: Table | None = None
    runs: int = 1

    @property
    def beginning(self) -> Beginning | None:
        """That of ``result``."""
        return self.result.beginning

    @property
    def tables(self) -> Mapping[str, Table]:
        about = {name: table for name, table in self.result.tables.items() if name.startswith("ledger")}
        by_graph = {name: self.result.tables[name] for name in ("failing", "health")}
        ranges = {} if self.ranges is None else by_name(self.ranges)
        return about | {self.saturation.name: self.saturation} | by_graph | ranges


def ledger(
    case: Input,
    *,
    rates: float | Sequence[float] = (),
    resubmission: str = "",
    broadcast: str = "",
    waits_for_commit: bool = False,
    seed: int | None = None,
    runs: int = 1,
    progress: Callable[[float], None] | None = None,
) -> LedgerAnswer:
    """Every write to the ledgers of *case* followed to its projection: latency, stalls, peers, clients, saturation.

    *rates* of commands are tried in place of those around the capacity. *resubmission* is what clients send again
    (``lost``, ``envelope`` or ``anew``), *broadcast* how they reach orderers (``gateway`` or ``persistent``); as the
    model says where they are empty. With *waits_for_commit* each submitter does so, whatever the model says. Further
    *runs* have the seeds after *seed*, and give the table ``ranges``; *progress* gets the share of them that is done.
    Raises ScenarioError where no ledger is described or runs.
    """
    for rate in items_of(rates):
        check_commands(rate, DURATION_S)
    case = load(case)
    _check("resubmission", resubmission, (LOST, ENVELOPE, ANEW))
    _check("broadcast", broadcast, (GATEWAY, PERSISTENT))
    name = case.document.file if case.document else case.scenario.name
    if not case.model.ledgers:
        raise ScenarioError(name, "its model has no ledger; describe a channel under spec.ledgers of the model")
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
    once = partial(_run, case, name)
    result, ranges = first_with_ranges(once, _figures, seed=case.scenario.seed, runs=runs, progress=progress)
    result = replace(result, beginning=result.beginning and result.beginning.of_runs(runs, result.seed, "ledger"))
    saturation = result.tables["ledger_saturation"]
    if rates:
        saturation = Table.stacked([saturation_sweep(series.channel, items_of(rates)) for series in result.ledgers])
    return LedgerAnswer(result=result, saturation=saturation, ranges=ranges, runs=runs)


def _run(case: Case, name: str, seed: int | None, *, progress: Callable[[float], None] | None) -> Result:
    result = simulate(case, seed=seed)
    if not result.ledgers:
        raise ScenarioError(name, "no orderer of its ledgers is in the manifests; add the manifests of Fabric")
    if progress:
        progress(1.0)
    return result


def _figures(result: Result) -> Figures:
    return channel_figures(result.tables)


def _check(argument: str, value: str, choices: tuple[str, ...]) -> None:
    if value and value not in choices:
        raise ScenarioError(Argument(argument), f"expected {', '.join(choices[:-1])} or {choices[-1]}, got {value!r}")
