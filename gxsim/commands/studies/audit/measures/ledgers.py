"""Measures of ledger write latency in the baseline, with lower bounds."""

from dataclasses import replace

from numpy.typing import NDArray

from gxsim.analysis.questions.scenario.channels import build_channels
from gxsim.analysis.questions.scenario.data_plane import simulate_consensus
from gxsim.commands.studies.audit.measure import MeasureFunction, Measurement, MeasureTopic, is_assumed, not_measured
from gxsim.commands.studies.audit.measures.latency import (
    BASELINE_S,
    INSTANT_S,
    P99,
    SAMPLED_BOUND_FACTOR,
    baseline_health,
    describe_assumed_delays,
    format_ms,
    look_up,
    lower_bound_range,
    with_minimum_delays,
)
from gxsim.commands.studies.audit.quantities import DURATION
from gxsim.commands.studies.audit.source_lines import entry_lines
from gxsim.commands.studies.audit.subject import AuditSubject
from gxsim.fabric.channel import poisson_arrivals
from gxsim.fabric.inputs import input_table
from gxsim.fabric.series import LATENCIES, LedgerSeries, ledger_series
from gxsim.fabric.sharing import share_peer_resources
from gxsim.model.spec.ledger import Ledger, LedgerCosts
from gxsim.model.spec.model import Model
from gxsim.model.spec.rates import write_rate
from gxsim.util.kernels.histogram import quantile
from gxsim.util.rng import Streams
from gxsim.util.units import human_duration, listed

QUANTILES = {"p50": 0.5, P99: 0.99}
FASTEST_RATE = 5.0  # commands per second; chosen as enough for a quantile, but too few to queue
ZERO_COSTS = LedgerCosts(
    submit_s=INSTANT_S,
    endorse_s=INSTANT_S,
    order_s=INSTANT_S,
    write_s=INSTANT_S,
    block_s=INSTANT_S,
    commit_s=INSTANT_S,
    project_s=INSTANT_S,
    hop_s=0.0,
    transaction_bytes=1,
)
MEASURES = MeasureTopic()


def _with_minimum_latency(model: Model) -> Model:
    """Return *model* with minimum delays, instant stages and one block per command. The outbox poll is kept."""
    ledgers = tuple(
        replace(
            ledger,
            rate=FASTEST_RATE,
            costs=ZERO_COSTS,
            waits_for_commit=False,
            gateway_limit=0,
            max_message_count=1,
            max_inflight_blocks=1000,
        )
        for ledger in model.ledgers
    )
    return replace(model, ledgers=ledgers, network=model.network and with_minimum_delays(model.network))


def _simulate_channels(subject: AuditSubject, is_fastest: bool) -> dict[str, LedgerSeries]:
    """Simulate baseline writes, and return the series of each channel that has orderers, by name.

    With *is_fastest*, use the minimum latency that physics allows.
    """
    case, health, streams = subject.case, subject.cached(baseline_health), Streams(subject.case.scenario.seed)
    case.check_names("ledger")
    case = replace(case, model=_with_minimum_latency(case.model)) if is_fastest else case
    with case.located():
        histories, _ = simulate_consensus(case, health.timeline, streams, with_answers=False)
        separate = list(build_channels(case, health, histories, streams))
    rates, series = [write_rate(case.model, channel.ledger) for channel in separate], {}
    for channel, rate in zip(share_peer_resources(separate, rates), rates, strict=True):
        name = channel.ledger.name
        sent_s = poisson_arrivals(rate, BASELINE_S, streams.take(f"ledger/{name}/commands"))
        series[name] = ledger_series(channel, sent_s, BASELINE_S, rng=streams.take(f"ledger/{name}"))
    return series


def _quantile(histogram: NDArray, probability: float) -> float | None:
    return float(quantile(histogram, probability)) if histogram.any() else None


def _on_channel(measure: MeasureFunction) -> MeasureFunction:
    """Make *measure* take the name of a channel in place of its ledger. An unknown name raises ValueError."""

    def wrapper(subject: AuditSubject, name: str, *arguments: str) -> Measurement:
        if not (ledgers := subject.case.model.ledgers):
            return not_measured("No Model describes a channel.", lacking="the channel (ledgers of a Model)")
        return measure(subject, look_up(name, {ledger.name: ledger for ledger in ledgers}, "channel"), *arguments)

    return wrapper


def _without_writes(ledger: Ledger) -> Measurement:
    why = f"{ledger.name} commits too few writes in {human_duration(BASELINE_S)} without faults."
    return not_measured(why, lacking="writes, and the pods that order and commit them")


@MEASURES.declare("outbox_poll(CHANNEL)", DURATION, "Polling interval of the outbox")
@_on_channel
def _measure_outbox_poll(subject: AuditSubject, ledger: Ledger) -> Measurement:
    """Measure the interval at which the submitters of *ledger* poll the outbox."""
    waits = f"a command waits {format_ms(ledger.poll_s / 2)} on average"
    evidence = f"In the Model, the submitters of {ledger.name} poll every {format_ms(ledger.poll_s)}; {waits}."
    lines = entry_lines(subject, "ledgers", "poll", name=ledger.name)
    return Measurement(value=ledger.poll_s, evidence=evidence, read_from=lines)


@MEASURES.declare("block_interval(CHANNEL)", DURATION, "Median time between two blocks without any failure")
@_on_channel
def _measure_block_interval(subject: AuditSubject, ledger: Ledger) -> Measurement:
    """Measure the median time between two blocks of *ledger* in the baseline."""
    series = subject.cached(_simulate_channels, False).get(ledger.name)
    if series is None or (value_s := _quantile(series.block_intervals, 0.5)) is None:
        return _without_writes(ledger)
    (inputs,) = input_table(subject.case.model, [ledger]).records()
    assumed = "the write rate, which is assumed"
    if inputs.contradicted_by:
        assumed += f"; the growth allows {inputs.growth_low_per_s:.2g}–{inputs.growth_high_per_s:.2g}/s"
    return Measurement(
        value=value_s,
        evidence=f"A block is cut {human_duration(ledger.batch_timeout_s)} after its first write, or when full. "
        f"Idle channels cut none. The Model sets {inputs.writes_per_s:.3g} writes/s.",
        command=subject.command("ledger", "-v"),
        depends_on=assumed if is_assumed(inputs.source) else "",
    )


@MEASURES.declare(
    "write_latency(CHANNEL, LATENCY, [STATISTIC])",
    DURATION,
    f"`p50` or `p99` of a write latency without any failure: {', '.join(f'`{name}`' for name in LATENCIES)}",
)
@_on_channel
def _measure_write_latency(subject: AuditSubject, ledger: Ledger, span: str, statistic: str = "p50") -> Measurement:
    """Measure the baseline p50 or p99 write latency of *ledger* over *span*, such as ``created_to_committed``."""
    look_up(span, LATENCIES, "latency")
    probability, network = look_up(statistic, QUANTILES, "statistic"), subject.case.model.network
    series = subject.cached(_simulate_channels, False).get(ledger.name)
    if series is None or (value_s := _quantile(series.histograms[span], probability)) is None:
        return _without_writes(ledger)
    least_s = _quantile(subject.cached(_simulate_channels, True)[ledger.name].histograms[span], probability) or 0.0
    causes = []
    if LATENCIES[span][0] == "created_s":
        causes.append(f"the {format_ms(ledger.poll_s)} poll interval")
    if network is not None:
        causes.append("the speed of light")
    least = f"The minimum from {listed(causes)} is {format_ms(least_s)} ({statistic})"
    delays = describe_assumed_delays(network) if network else "the delays between nodes"
    return Measurement(
        value=value_s,
        evidence=f"{least if causes else 'No delay is known'}; processing time adds to that.",
        command=subject.command("ledger", "-v"),
        depends_on=listed([*filter(None, ("the processing times", "the write rate", delays))]),
        bounds=lower_bound_range(SAMPLED_BOUND_FACTOR * least_s, value_s),
    )
