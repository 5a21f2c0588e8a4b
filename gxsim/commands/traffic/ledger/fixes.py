"""The advice of ``gxsim ledger``. It follows from rules, and is not simulated."""

from collections import defaultdict
from collections.abc import Iterator, Sequence

from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.analysis.failures.outage.effects import Effect, WriteLoad
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.fixes.advice.adviser import propose_for_impact
from gxsim.analysis.questions.scenario.result import Result
from gxsim.fabric.caliper_fit import CaliperFit
from gxsim.fabric.capacity_tables import LEDGER_LIMIT
from gxsim.model.spec.ledger import Ledger
from gxsim.simulation.dependencies.graph import CHANNEL, DISK, NODE
from gxsim.simulation.results.health import FAILING, FailingRow
from gxsim.simulation.results.lags import PROJECTIONS, ProjectionRow
from gxsim.util.sentences import NamedNode, Sentence, gxsim_command, set_in_model

RECONNECT = "Restore the connection that is cut or denied."
CALIBRATION = "calibration"  # the subject of the fixes for a Caliper report


def find_fixes(run: Result, impacts: Sequence[Impact], fit: CaliperFit | None) -> Iterator[Fix]:
    """Yield what keeps the calibration *fit*, and then the action against each of the *impacts* of *run*."""
    if fit:
        yield from _keep_calibration(fit)
    subjects = defaultdict[str, list[str]](list)
    for impact in impacts:
        if action := _choose_action(impact, run):
            subjects[action].append(identify_impact(impact))
    for action, keys in subjects.items():
        yield Fix(Label.TO_DO, action, tuple(keys))
    if not (impacts or run.case.scenario.faults):  # then the question is about latency
        for limit in LEDGER_LIMIT.read(run.tables):
            if limit.local_low_latency_s is not None:
                yield Fix(Label.TO_DO, f"Run the chaincode of {limit.channel} beside each peer.", (limit.channel,))


def identify_impact(impact: Impact) -> str:
    """Return the subject of the fixes for *impact*."""
    return f"{impact.name} {impact.effect.name}"


def find_channel_failure(run: Result, channel: str) -> FailingRow | None:
    """Return the row of the table ``failing`` for *channel*, unless it stays up or is down from the start."""
    failures = (row for row in FAILING.read(run.tables) if (row.kind, row.object) == (CHANNEL, channel))
    return next(failures, None)


def _keep_calibration(fit: CaliperFit) -> Iterator[Fix]:
    """Yield the edits to the Model that make it match the measurement."""
    if fit.costs.scale:
        low, high = fit.costs.scale
        option = set_in_model(f"ledgers[{fit.channel}].costs.scale=[{low:g}, {high:g}]")
        text = Sentence("To keep this calibration, add ", option)
        yield Fix(Label.TO_DO, text, (CALIBRATION,))
    for conflict in fit.costs.contradictions:
        yield Fix(Label.TO_DO, f"{conflict.remedy[:1].upper()}{conflict.remedy[1:]}.", (CALIBRATION,))
    if fit.costs.is_lower_bound and not fit.costs.limited_by:
        yield Fix(Label.NEEDS, "Benchmark a send rate above capacity to narrow the range.", (CALIBRATION,))


def find_projection(run: Result, channel: str) -> ProjectionRow:
    """Return the row of the table ``projections`` for *channel*."""
    return next(row for row in PROJECTIONS.read(run.tables) if row.channel == channel)


def _choose_action(impact: Impact, run: Result) -> str:
    """Return the action against *impact*, which is on one of the channels of *run*, or "" if there is none."""
    ledger = next(series.ledger for series in run.ledgers if series.name == impact.name)
    if impact.effect is Effect.STALLS:
        return _fix_stall(impact, run, ledger)
    if impact.effect in (Effect.DOWN, Effect.AT_RISK):
        failure = find_channel_failure(run, impact.name)
        return RECONNECT if failure and failure.cut else _fix_outage(impact, ledger)
    if impact.effect is Effect.PROJECTION_LAGS:
        return _fix_lag(run, ledger)
    if impact.effect is Effect.SATURATED:
        return f"Add {impact.payload_as(WriteLoad).stage} capacity, or lower the write rate."
    proposal = propose_for_impact(impact)
    return f"{proposal}." if proposal else ""


def _fix_outage(impact: Impact, ledger: Ledger) -> str:
    """Return the fix for the part of *ledger* in which its outage begins."""
    root = impact.root_cause.vertex if impact.root_cause else None
    if root and root.kind == DISK:
        return f"Free or enlarge the disk of {root.name}."
    peers_by_database = {database: peer for peer, database in ledger.state_databases.items()}
    part = peers_by_database.get(str(impact.root_object), str(impact.root_object))
    if part == ledger.orderers:
        action = f"Bring back a majority of {part}. "
        return Sentence(action, gxsim_command("quorum"), " shows which failures they tolerate.")
    if part == ledger.outbox:
        return f"Give the outbox {part} a standby with automatic failover."
    if part == ledger.event_peer:
        return f"Let the clients and the projector fail over from {part} to another peer."
    if part in ledger.peers:
        return f"Give {ledger.peers[part]} an endorsing peer that does not fail together with {part}."
    if part == ledger.chaincode and root and root.kind == NODE:
        return Sentence(f"Run a replica of {part} on a node other than ", NamedNode(root.name), ".")
    return "" if impact.root_object == impact.object else f"Restore {part}; the channel cannot commit without it."


def _fix_stall(impact: Impact, run: Result, ledger: Ledger) -> str:
    """Return the fix for a stall in which every required part stays up. An election needs none."""
    if run.timeline.degradations:
        return "Repair the slow or cut links and disks that the orderers and peers use."
    if run.timeline.fault_events and (impact.downtime_s or 0.0) > ledger.patience.call_timeout_s:
        return "Shorten Fabric's keepalive timeouts, so that connections to a failed server close sooner."
    return ""


def _fix_lag(run: Result, ledger: Ledger) -> str:
    projection, projector = find_projection(run, ledger.name), ledger.projector or "the projector"
    if projection.cut:
        return RECONNECT
    if projection.first_cause:
        return f"Restore {projector}, and alert on its lag."
    return f"Speed up {projector} or {ledger.event_peer}, or lower the write rate."
