"""The table of connections between workloads that NetworkPolicies deny during a run."""

import math
from collections.abc import Iterable, Iterator, Mapping
from itertools import pairwise, product
from typing import Annotated

import numpy as np

from gxsim.kube.netpol.verdicts import ConnectionVerdict
from gxsim.kube.state.selection import service_pod_mask
from gxsim.loader.files.file_names import portable_source
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.network_policy import NetworkPolicy
from gxsim.simulation.dependencies.connections import USERS
from gxsim.simulation.dependencies.graph import CONTROL_PLANE, SERVICE, Dependency, Vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.policy_denials import DeniedConnection, Port, TimedDenial
from gxsim.simulation.dependencies.propagation import FAILS

KINDS = REQUEST, CONSENSUS, LEDGER, NEED, SCRAPE, NOTIFICATION = (
    *("request", "consensus", "ledger"),
    *("need", "scrape", "notification"),
)
CALLER_NAMES = {USERS: "users", CONTROL_PLANE: "kube-apiserver"}


class DeniedConnectionRow(Row, frozen=True):
    """Connections between workloads that a network policy denies or may deny. Present only if there are any."""

    kind: Annotated[str, f"Purpose of the connection: {', '.join(KINDS)}", "Kind"]
    caller: Annotated[str, "Source workload or peer", "From"]
    target: Annotated[str, "Destination workload or peer", "To"]
    port: Annotated[str, "Destination protocol and port; only the protocol if the port is unknown", "Port"]
    from_s: Annotated[float, "Time from which the connection is denied", "Begins"]
    to_s: Annotated[float | None, "Time until which it is denied; empty if beyond the end of the run", "Ends"]
    is_certain: Annotated[bool, "Whether the input is sufficient to confirm the denial"]
    side: Annotated[str, "Side that denies it: the source's egress or the destination's ingress"]
    policy: Annotated[
        str, "Deciding policy; if there are several, the one whose rule comes closest to matching", "Policy"
    ]
    source: Annotated[str, "File and line of the policy", "File"]
    other_policies: Annotated[str, "Other policies that select that side and do not allow the connection"]
    why: Annotated[str, "Explanation, in which 'it' refers to the destination"]


DENIED_CONNECTIONS = TableSchema.of(
    DeniedConnectionRow, "refused_connections", given_by=("gxsim run", "gxsim lose", "gxsim alerts", "gxsim quorum")
)


def denied_connection_table(
    by_kind: Mapping[str, Iterable[DeniedConnection]], horizon_s: float, file_names: Mapping[str, str]
) -> Table[DeniedConnectionRow]:
    """Build the table ``refused_connections``, with one row per kind, workload pair, port and interval.

    A dependency that also appears under another kind is listed only under that kind.
    """
    rows, listed_already = list[DeniedConnectionRow](), set[tuple[str, str, Port]]()
    for kind in (*(kind for kind in KINDS if kind != NEED), NEED):
        connections = [
            connection for connection in by_kind.get(kind, ()) if kind != NEED or connection[:3] not in listed_already
        ]
        listed_already.update(connection[:3] for connection in connections)
        rows += (
            _row(kind, connection, horizon_s, file_names)
            for connection in _merge_intervals(connections)
            if connection.denial.from_s < horizon_s
        )
    rows.sort(key=lambda row: (not row.is_certain, KINDS.index(row.kind), row.from_s))
    return DENIED_CONNECTIONS.build(rows)


def _merge_intervals(connections: Iterable[DeniedConnection]) -> Iterator[DeniedConnection]:
    """Merge the *connections* that differ only in their times, if those overlap or touch."""
    by_connection = dict[tuple[str, str, Port, ConnectionVerdict], list[TimedDenial]]()
    for source, target, port, denial in sorted(
        connections, key=lambda connection: (connection.source, connection.target, connection.denial.from_s)
    ):
        denials = by_connection.setdefault((source, target, port, denial.verdict), [])
        if denials and denial.from_s <= denials[-1].to_s:
            denials[-1] = denials[-1]._replace(to_s=max(denials[-1].to_s, denial.to_s))
        else:
            denials.append(denial)
    return (
        DeniedConnection(source, target, port, interval)
        for (source, target, port, _), denials in by_connection.items()
        for interval in denials
    )


def _rank_policies(verdict: ConnectionVerdict) -> list[NetworkPolicy]:
    """Sort the policies of *verdict*: first those with a rule for the peer, then those with "deny" in the name."""
    ruling = [policy for policy, _ in (*verdict.rules, *filter(None, [verdict.near_miss]))]
    return sorted(verdict.policies, key=lambda policy: (policy not in ruling, "deny" not in policy.name))


def _row(
    kind: str, connection: DeniedConnection, horizon_s: float, file_names: Mapping[str, str]
) -> DeniedConnectionRow:
    """Build the table row for one denied *connection*. Its ``to_s`` is None if the denial lasts until *horizon_s*."""
    (number, protocol), (from_s, to_s, verdict) = connection.port, connection.denial
    first, *others = _rank_policies(verdict)
    return DeniedConnectionRow(
        kind=kind,
        caller=connection.source,
        target=connection.target,
        port=f"{protocol} {number or ''}".strip(),
        from_s=max(from_s, 0.0),
        to_s=to_s if to_s < horizon_s else None,
        is_certain=not verdict.allowed,
        side=verdict.side,
        policy=first.title,
        source=portable_source(first.source, file_names),
        other_policies=", ".join(policy.title for policy in others),
        why=verdict.why,
    )


def find_denied_calls(health: Health) -> Iterator[tuple[Dependency, DeniedConnection]]:
    """Yield each dependency with each period in which a policy denies, or may deny, its direct connections.

    If one side goes down, there are no calls left to deny. The period then lasts as long as the policies do.
    """
    graph = health.graph
    for dependency, caller, restriction, (times_s, states) in health.policy_blocks():
        for (from_s, end_s), state in zip(pairwise([*times_s.tolist(), math.inf]), states.tolist(), strict=True):
            if state and (denied := restriction.find_denial(dependency, caller, from_s)):
                called = graph.resolve_target(dependency)[0]
                spans = health.denials.merged_periods((caller.key, called.key))
                stops = any(health.intrinsic(side).at(end_s) == FAILS for side in (caller, called))
                to_s = next(span.to_s for span in spans if from_s < span.to_s) if stops else end_s
                targets = _backends_at(health, called, from_s)
                denied_targets = [target for target in targets if target not in denied.reachable_backends] or targets
                for source, target in product(_backends_at(health, caller, from_s), denied_targets):
                    denial = TimedDenial(from_s, to_s, denied.verdict)
                    yield (
                        dependency,
                        DeniedConnection(CALLER_NAMES.get(source, source.key), target.key, denied.port, denial),
                    )


def _backends_at(health: Health, vertex: Vertex, time_s: float) -> list[Vertex]:
    """Return the workloads behind the Service *vertex* at *time_s*, or else *vertex* itself."""
    if vertex.kind == SERVICE and (service := health.denials.period_at(time_s).services.get(vertex.key)):
        pods = np.flatnonzero(service_pod_mask(health.timeline.state, service)).tolist()
        return [*dict.fromkeys(health.intrinsic.pod_workloads[pod] for pod in pods)] or [vertex]
    return [*health.graph.backends.get(vertex, ())] or [vertex]
