"""The words for the errors of new connections."""

from collections.abc import Iterable, Iterator

from gxsim.analysis.failures.outage.damage import Damage
from gxsim.analysis.failures.outage.effects import Effect, FailedConnections
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.outage.user_harms import MIN_WHOLE_SHARE
from gxsim.model.k8s.names import name_in
from gxsim.report.text.formatting import approximate_duration, listed
from gxsim.simulation.dependencies.graph import ENTRY


def describe_share(impact: Impact, *, is_bound: bool = False) -> str:
    """Return the highest share of new connections that fail, such as "50%" or "up to 100%"."""
    series = impact.payload_as(FailedConnections).outside_pauses
    return f"{series.peak:.0%}" if series.is_constant and not is_bound else f"up to {series.peak:.0%}"


def error_clause(impacts: Iterable[Impact], permanent: str, *, with_name: bool = False) -> str:
    """Sum up the errors among *impacts*, as in "50% of new connections fail for ~50s". Return "" if there are none."""
    failing = [impact for impact in impacts if impact.effect is Effect.CONNECTIONS_FAIL]
    failing = [impact for impact in failing if impact.is_certain] or failing
    if not failing:
        return ""
    worst = max(failing, key=lambda impact: (impact.downtime_s, impact.payload_as(FailedConnections).series.peak))
    share = describe_share(worst, is_bound=len(set(map(describe_share, failing))) > 1)
    lasts = permanent if worst.is_permanent else f"for {approximate_duration(worst.downtime_s or 0.0)}"
    whose = f" {'from' if worst.object.kind == ENTRY else 'to'} {worst.name}" if with_name else ""
    return f"{share} of new connections{whose} {'fail' if worst.is_certain else 'may fail'} {lasts}"


def fails_all_connections(impacts: Iterable[Impact]) -> bool:
    """Return True if one of *impacts* fails every new connection for longer than a failover."""
    errors = (impact.payload for impact in impacts if isinstance(impact.payload, FailedConnections))
    return any(failed.outside_pauses.peak >= MIN_WHOLE_SHARE for failed in errors)


def detection_facts(damages: Iterable[Damage]) -> Iterator[str]:
    """Yield a sentence on the Services that send most connections to a failed node until it is detected."""
    percents, longest_s = dict[str, float](), 0.0
    for damage in damages:
        for service, percent in damage.metrics.get("misdirected_percent", {}).items():
            percents[service] = max(percents.get(service, 0.0), percent)
            longest_s = max(longest_s, damage.metrics["detection_s"])
    if longest_s:
        worst = max(percents.values())
        names = sorted({name_in(service) for service, percent in percents.items() if percent == worst})
        when = f"Until a node failure is detected ({approximate_duration(longest_s)})"
        yield f"{when}, {worst:.0f}% or more of connections to {listed(names, 2)} fail."
