"""What ``gxsim ledger --fit`` took from a Caliper report, and how far to trust it."""

from collections.abc import Iterator

from gxsim.analysis.scenario.traffic_problems import format_rate
from gxsim.fabric.caliper_fit import CAPACITY, MANY_FAILED, CaliperFit
from gxsim.fabric.capacity import PROJECTOR, SUBMITTER
from gxsim.fabric.capacity_tables import LedgerLimitRow
from gxsim.model.spec.model import Model
from gxsim.report.sections.channel_grids import format_known_rate
from gxsim.report.text.formatting import duration
from gxsim.report.text.grid import Cell, Grid, Heading, row
from gxsim.report.text.table_drawing import draw_table
from gxsim.util.sentences import Option, Sentence

MAX_PLAUSIBLE_SCALE = 5.0  # beyond this factor, the Model probably describes other peers or transactions


def describe_fit(fit: CaliperFit) -> str:
    """Say which round was used and what it shows."""
    bound = "at least " if fit.costs.is_lower_bound else ""
    measured = fit.used.round
    return f"Round {measured.name!r} shows that the peers of {fit.channel} commit {bound}{format_rate(measured.rate)}."


def fit_conflicts(fit: CaliperFit, limit: LedgerLimitRow) -> Iterator[str]:
    """Yield what keeps the simulated channel, with its capacity *limit*, below the measured rate."""
    measured = format_rate(fit.used.round.rate)
    for conflict in fit.costs.contradictions:
        yield f"The measured {measured} contradicts {conflict.field}, which allows {format_rate(conflict.limit.rate)}."
    if limit.low_per_s < 0.95 * fit.used.round.rate and limit.low_limit in (SUBMITTER, PROJECTOR):
        yield f"The Model's {limit.low_limit} allows only {format_rate(limit.low_per_s)}; Caliper bypasses it."


def list_fit_doubts(fit: CaliperFit, model: Model) -> Iterator[str]:
    """Yield reasons to doubt the fit, the most specific first."""
    measured, scale = fit.used.round, fit.costs.scale
    ledger = next(ledger for ledger in model.ledgers if ledger.name == fit.channel)
    if fit.doubt:
        yield Sentence("This round would be skipped without ", Option("--round"), f": {fit.doubt}.")
    if measured.config.channel not in ("", fit.channel):
        yield f"The benchmark config names channel {measured.config.channel}."
    if fit.used.shows == CAPACITY and measured.failed > MANY_FAILED * measured.succeeded:
        yield "Capacity is higher if the failed transactions were in blocks too."
    contradicted = {conflict.field for conflict in fit.costs.contradictions}
    if scale and ledger.costs.commit_s is not None and "costs.commit" not in contradicted:
        yield "costs.commit is set and was not scaled; remove it to fit all costs."
    elif scale and not 1 / MAX_PLAUSIBLE_SCALE < scale[1] < MAX_PLAUSIBLE_SCALE:
        yield "The fitted costs are far from published ones; check CPUs, keysWritten and costs.transaction."
    if fit.report.config_problem:
        yield f"The benchmark config could not be read ({fit.report.config_problem})."


def list_fit_assumptions(model: Model) -> Iterator[str]:
    """Yield what every fit assumes."""
    yield "The benchmark matches the Model's peers, blocks and transactions."
    if len(model.ledgers) > 1:
        yield "Other channels ran at their mean rates during the benchmark."


def fit_grids(fit: CaliperFit) -> list[Grid]:
    """Tabulate the round that was used, and why each of the others was not."""
    measured, other_limit = fit.used.round, fit.costs.limited_by
    values = {
        "report": fit.report.file,
        "round": f"{measured.number} ({measured.name})",
        "failed transactions": f"{measured.failed:,} of {measured.failed + measured.succeeded:,}",
        "mean latency": duration(measured.mean_latency_s),
        "shows": f"{fit.used.shows}: {fit.used.evidence}",
        "also limited by": other_limit.stage if other_limit else "",
        "costs.scale": str(list(fit.costs.scale)) if fit.costs.scale else "unchanged",
    }
    facts = tuple(row(name, value) for name, value in values.items() if value)
    _, rounds = fit.tables
    return [
        Grid(name="ledger_fit", title="Calibration", columns=(Heading("Item"), Heading("Value")), rows=facts),
        draw_table(
            rounds,
            "Caliper rounds",
            "number",
            "round",
            ("sent_per_s", lambda round_: format_known_rate(round_.sent_per_s)),
            ("succeeded_per_s", lambda round_: format_known_rate(round_.succeeded_per_s)),
            "shows",
            (
                "reason",
                lambda round_: Cell(f"used: {round_.reason}", "good") if round_.used else f"skipped: {round_.reason}",
            ),
            legend=Sentence("Select another with ", Option("--round"), "."),
        ),
    ]
