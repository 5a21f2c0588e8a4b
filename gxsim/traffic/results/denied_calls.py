"""List the calls on request paths that NetworkPolicies deny or may deny, with the deciding policies."""

from collections.abc import Iterator
from typing import Annotated

from gxsim.model.base.table import AnyTable, Joined, Row, TableSchema
from gxsim.traffic.topology.denials import CallDenial, is_denial_certain
lazy from gxsim.traffic.simulated import Traffic
lazy from gxsim.traffic.topology.routes import RequestRoute, TrafficPlan


class DeniedCallRow(Row, frozen=True):
    """Calls on a request path, or to a dependency of its pods, that NetworkPolicies deny or may deny; absent if
    there are none.
    """

    path: Annotated[str, "Name of the request path", "Path"]
    step: Annotated[str, "The step of the path that is called, or whose pods depend on the call"]
    caller: Annotated[str, "Users, a step, or a workload with a configured dependency", "Caller"]
    called: Annotated[str, "The Service that is called", "Called"]
    lookup: Annotated[bool, "Whether the DNS lookup before the call is denied"]
    port: Annotated[str, "Protocol and port of the called pod or the DNS pod", "Port"]
    from_s: Annotated[float, "Start of the denial", "From"]
    to_s: Annotated[float, "End of the denial", "To"]
    played: Annotated[bool, "Whether the calls are simulated as denied; false if an address or node is unknown"]
    certain: Annotated[bool, "Whether the denial is simulated, and the call and both its ends are known"]
    why: Annotated[str, "Why the call is denied", "Reason"]
    source: Annotated[Joined, "File and line of the policies that decide", "Source"]


DENIED_CALLS = TableSchema.of(DeniedCallRow, "denied_calls", given_by=("gxsim run", "gxsim paths"))


def denied_call_tables(traffic: Traffic) -> list[AnyTable]:
    """Return a list with the ``denied_calls`` table, or an empty list if it has no rows."""
    rows = [
        _row(traffic, route, step, denial)
        for route in traffic.plan.routes
        for step, denial in dict.fromkeys(route_denials(traffic.plan, route))
        if denial.from_s < traffic.horizon_s
    ]
    return [DENIED_CALLS.build(rows)] if rows else []


def route_denials(plan: TrafficPlan, route: RequestRoute) -> Iterator[tuple[str, CallDenial]]:
    """Yield (step name, NetworkPolicy denial) for the calls on the request path *route* and its pods' dependencies."""
    for step, stop_index in enumerate(route.stops):
        call_denials = route.denials[step].listed if step in route.denials else ()
        yield from (
            (route.steps[step], denial) for denial in (*call_denials, *plan.stops[stop_index].denied_dependencies)
        )


def _row(traffic: Traffic, route: RequestRoute, step: str, denial: CallDenial) -> DeniedCallRow:
    """Build the ``denied_calls`` row for one NetworkPolicy *denial* at a *step* of the request path *route*."""
    (port, protocol), verdict = denial.port, denial.verdict
    return DeniedCallRow(
        path=route.path.name,
        step=step,
        caller=denial.caller,
        called=denial.step,
        lookup=denial.is_lookup,
        port=protocol if port is None else f"{protocol} {port}",
        from_s=denial.from_s,
        to_s=min(denial.to_s, traffic.horizon_s),
        played=not verdict.allowed,
        certain=is_denial_certain(traffic.plan.model, route.path, step, denial),
        why=verdict.why,
        source=Joined(tuple(dict.fromkeys(policy.source for policy in verdict.policies if policy.source))),
    )
