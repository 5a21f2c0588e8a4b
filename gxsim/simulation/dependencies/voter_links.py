"""The effect of NetworkPolicies on consensus groups and datastores: members that cannot connect cannot vote together.

Groups that run on nodes are not subject to policies. An uncertain denial counts as allowed.

Members are assumed to address each other by host name. An open connection persists, but after either member restarts or
recovers, one of the two must resolve the other.
"""

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.datastores.catalog import datastores_of
from gxsim.kube.netpol.connections import Policies, policies_of
from gxsim.kube.netpol.peers import End, end_of_pod
from gxsim.kube.netpol.ranges import ALL_PORTS
from gxsim.kube.state import ORIGIN_SNAPSHOT, ClusterState, workload_of
from gxsim.kube.state.degradation import OUTSIDE
from gxsim.kube.state.timeline import Timeline
from gxsim.model.base.notes import ASSUMED, UNKNOWN, Note
from gxsim.model.spec.model import ConsensusGroup
from gxsim.simulation.dependencies.build import asks_cluster_dns
from gxsim.simulation.dependencies.name_servers import NameServer, name_servers, refused_lookup
from gxsim.simulation.dependencies.pod_links import Link, Refused, lives_of, refused_on, while_placed
from gxsim.simulation.dependencies.refusals import Refusal, Refusals
from gxsim.simulation.raft.members import Members, member_pods, members
from gxsim.simulation.raft.peer_ports import Peering, peering_of


class VoterLinks:
    """The connections among *pods*, the rows of all members that a group has had during *timeline*.

    *group* is the group's entry in the Model, if it has one.
    """

    def __init__(self, timeline: Timeline, denials: Refusals, pods: Sequence[int], group: ConsensusGroup | None = None):
        self.pods, self._timeline, self._refusals, self._group = pods, timeline, denials, group
        self._periods: dict[tuple[int, int], NDArray] = {}

    @cached_property
    def peering(self) -> Peering:
        """The way members connect, derived from the first member's template."""
        state = self._timeline.state
        return peering_of(state.templates[state.pod_template[self.pods[0]]], state.cluster.services, self._group)

    @property
    def ports(self) -> Sequence[int | None]:
        """The peer ports that members need. None stands for any port."""
        return self.peering.ports or (None,)

    @property
    def are_refused(self) -> bool:
        """True if a policy ever blocks a member from another member or from DNS."""
        periods = self._refusals.periods if self._refusals and len(self.pods) > 1 else ()
        return bool(self.without_dns) or any(not self._among_all(period.from_s).all() for period in periods)

    def times_s(self, changes_s: NDArray) -> NDArray:
        """Merge *changes_s* with the times of policy changes and, if DNS is denied, of member starts."""
        return np.union1d(changes_s, np.append(self._refusals.change_times_s, self._all_starts_s))

    def passes(self, pods: NDArray, time_s: float) -> NDArray[np.bool_]:
        """Return a (pods, pods) mask of whether messages pass from row to column. ``OUTSIDE`` always passes."""
        rows, is_none = np.searchsorted(self.pods, pods), pods == OUTSIDE
        return np.asarray(self._among_all(time_s)[np.ix_(rows, rows)] | is_none | is_none[:, None])

    def why_apart(self, time_s: float) -> str:
        """Describe a denial between two members that starts at *time_s*; "" if there is none."""
        runs, names = self._timeline.at("pod_running", time_s) > 0, self._timeline.pod_names
        for row, column in np.argwhere(~self._among_all(time_s)).tolist() if len(self.pods) > 1 else ():
            caller, target = self.pods[row], self.pods[column]
            for port in self.ports if runs[caller] and runs[target] else ():
                for from_s, _, verdict in self._refusals.between(caller, target, port):
                    if from_s == time_s and not verdict.allowed:
                        return f"{names[caller]} cannot connect to {names[target]} because {verdict.why_with_sources}"
        return self._why_not_found(time_s)

    def _why_not_found(self, time_s: float) -> str:
        """Describe a denied DNS lookup between two members of which one starts at *time_s*; else ""."""
        if not self.without_dns:
            return ""
        runs, names = self._timeline.at("pod_running", time_s)[list(self.pods)] > 0, self._timeline.pod_names
        is_new = self._started_s(time_s) == time_s
        lacks = ~self._finds(time_s) & ~self._among_all(time_s) & runs & runs[:, None] & (is_new | is_new[:, None])
        for row, column in np.argwhere(lacks)[:1].tolist():
            caller, target = self.pods[row], self.pods[column]
            verdict = next(
                denial.verdict for denial in self.without_dns[caller] if denial.from_s <= time_s < denial.to_s
            )
            return f"{names[caller]} cannot resolve {names[target]} because {verdict.why_with_sources}"
        return ""

    def refused(self) -> Iterator[Refused]:
        """Yield the certain and possible denials between members, and from members to DNS."""
        for port in self.ports if len(self.pods) > 1 else ():
            yield from refused_on(self._timeline, self._refusals, Link(self.pods, self.pods, (port, "TCP")))
        for pod, denials in self.without_dns.items():
            source, server = workload_of(self._timeline.state, pod), self._name_servers[0]
            for denial in while_placed(self._timeline, denials, [pod]):
                yield Refused(source, server.name, server.port, denial)

    def notes(self, name: str) -> Iterator[Note]:
        """Yield the assumptions about the group *name* that matter if policies deny its DNS or some ports."""
        if self.without_dns:
            reason = "a restarted member cannot connect to a peer if neither can reach DNS"
            yield Note(category=ASSUMED, subject=f"peers of {name}", value="addressed by hostname", reason=reason)
        if len(self.pods) < 2 or not self.peering.basis:
            return
        first, last = (self._refusals.end_of(pod) for pod in (self.pods[0], self.pods[-1]))
        allowed = (period.policies.ports(first, last) for period in self._refusals.periods)
        if any(ports and ports != ALL_PORTS for ports in allowed):
            subject, ports = f"peer port of {name}", ", ".join(map(str, self.peering.ports))
            if ports:
                yield Note(category=ASSUMED, subject=subject, value=ports, reason=self.peering.basis)
            else:
                reason = "only policies that deny all ports are applied; set peerPort in consensusGroups"
                yield Note(category=UNKNOWN, subject=subject, reason=reason)

    def _among_all(self, time_s: float) -> NDArray[np.bool_]:
        """Return a (members, members) mask of whether messages pass from row to column at *time_s*."""
        period = int(np.searchsorted(self._refusals.change_times_s, time_s, side="right"))
        key = period, int(np.searchsorted(self._all_starts_s, time_s, side="right"))
        if key not in self._periods:
            ends = [self._refusals.end_of(int(pod)) for pod in self.pods]
            self._periods[key] = _passes_among(self._refusals.at(time_s), ends, self.peering, self._finds(time_s))
        return self._periods[key]

    @cached_property
    def _name_servers(self) -> list[NameServer]:
        return name_servers(self._timeline.state)

    @cached_property
    def without_dns(self) -> dict[int, list[Refusal]]:
        """The periods in which policies deny a pod's DNS lookups, for each pod that has any."""
        denials, state = dict[int, list[Refusal]](), self._timeline.state
        for pod in (pod for pod in self.pods if len(self.pods) > 1 and _looks_peers_up(state, pod)):
            for from_s, to_s, policies, _ in self._refusals.periods:
                if (verdict := refused_lookup(policies, self._refusals.end_of(pod), self._name_servers)) is not None:
                    denials.setdefault(pod, []).append(Refusal(from_s, to_s, verdict))
        return denials

    @cached_property
    def _starts_s(self) -> list[list[float]]:
        """The times at which each pod started or began to serve. Snapshot pods started before the run."""
        timeline, starts_s = self._timeline, []
        for pod in self.pods:
            times_s, serves = timeline.changes("pod_serving").of(pod)
            pod_starts_s = [*(start_s for start_s, _ in lives_of(timeline, pod)), *times_s[serves > 0].tolist()]
            starts_s.append([s for s in pod_starts_s if s > 0 or timeline.state.pod_origin[pod] != ORIGIN_SNAPSHOT])
        return starts_s

    @cached_property
    def _all_starts_s(self) -> NDArray:
        return np.unique([s for pod_starts_s in self._starts_s for s in pod_starts_s] if self.without_dns else [])

    def _started_s(self, time_s: float) -> NDArray:
        """Return each member's latest start up to *time_s*; -inf if it has none."""
        return np.array(
            [max((s for s in pod_starts_s if s <= time_s), default=-math.inf) for pod_starts_s in self._starts_s]
        )

    def _finds(self, time_s: float) -> NDArray[np.bool_]:
        """Return a (members, members) mask of whether the row knows the column's address at *time_s*."""
        if not self.without_dns:
            return np.ones((len(self.pods), len(self.pods)), bool)
        since_s = [_refused_since_s(self.without_dns.get(pod, ()), time_s) for pod in self.pods]
        return _has_address(np.array(since_s), self._started_s(time_s))


def _refused_since_s(denials: Sequence[Refusal], time_s: float) -> float:
    """Return the start of the unbroken run of *denials* that covers *time_s*; inf if none does."""
    since_s = math.inf
    for from_s, to_s, _ in reversed(denials):
        if from_s <= time_s < to_s or to_s == since_s < math.inf:
            since_s = from_s
    return since_s


def _looks_peers_up(state: ClusterState, pod: int) -> bool:
    """Return True if *pod* resolves its peers via cluster DNS. Deployment members are assumed to use cluster IPs."""
    template = state.templates[state.pod_template[pod]]
    quorums = (store.quorum for store in datastores_of(template, has_volume=True))
    return asks_cluster_dns(template) and not any(quorum and quorum.deployments for quorum in quorums)


def _has_address(without_dns_s: NDArray, started_s: NDArray) -> NDArray[np.bool_]:
    """Return a (members, members) mask of whether the row had DNS after both it and the column last started."""
    return np.asarray(np.maximum.outer(started_s, started_s) < without_dns_s[:, None])


def _passes_among(
    policies: Policies, ends: Sequence[End], peering: Peering, knows_address: NDArray
) -> NDArray[np.bool_]:
    """Return a (members, members) mask of whether messages pass, given *policies* and who knows which address."""
    connects = np.all([policies.matrix(ends, ends, port) for port in peering.ports or (None,)], axis=0)
    opens = connects & knows_address
    return np.asarray((opens | opens.T) & (connects | peering.one_way_is_enough) | np.eye(len(ends), dtype=bool))


@dataclass(slots=True)
class WithoutDns:
    """State record of since when policies have denied each member's DNS lookups, by pod row.

    *back_s* holds when each member last began to serve; inf while it does not serve.
    """

    since_s: dict[int, float] = field(default_factory=dict)
    back_s: dict[int, float] = field(default_factory=dict)


def follow_lookups(state: ClusterState, pods: Sequence[int], now: float) -> None:
    """Update the ``MemberDnsDenials`` record for the member *pods* at time *now*."""
    since_s, policies = state.records.take(WithoutDns).since_s, policies_of(state.cluster)
    back_s, serving, servers = state.records.take(WithoutDns).back_s, state.pod_serving, name_servers(state)
    for pod in pods:
        if not serving[pod] or back_s.get(pod) == math.inf:
            back_s[pod] = now if serving[pod] else math.inf
        if _looks_peers_up(state, pod) and refused_lookup(policies, end_of_pod(state, pod), servers) is not None:
            since_s.setdefault(pod, now)
        else:
            since_s.pop(pod, None)


def members_apart(state: ClusterState, pods: Sequence[int], group: ConsensusGroup | None) -> frozenset[int]:
    """Return those of the running member *pods* that policies cut off from the largest connected part."""
    if len(pods) < 2 or not (policies := policies_of(state.cluster)):
        return frozenset()
    peering = peering_of(state.templates[state.pod_template[pods[0]]], state.cluster.services, group)
    record = state.records.take(WithoutDns)
    started_s = np.fmax(state.pod_started_s[list(pods)], [record.back_s.get(pod, -math.inf) for pod in pods])
    initial_start_s = np.where(state.pod_origin[list(pods)] == ORIGIN_SNAPSHOT, -math.inf, 0.0)
    without_dns_s = np.array([record.since_s.get(pod, math.inf) for pod in pods])
    knows_address = _has_address(without_dns_s, np.where(started_s > 0, started_s, initial_start_s))
    passes = _passes_among(policies, [end_of_pod(state, pod) for pod in pods], peering, knows_address)
    together = largest_part(np.ones((1, len(pods)), bool), passes[None])[0]
    return frozenset(pod for pod, is_in in zip(pods, together, strict=True) if not is_in)


def linked_members(timeline: Timeline, group: ConsensusGroup) -> Members:
    """Return the members of *group* over time, with NetworkPolicies applied to their messages."""
    voters = members(timeline, group)
    if not group.namespace or not (denials := Refusals(timeline)):
        return voters
    links = VoterLinks(timeline, denials, np.flatnonzero(member_pods(timeline.state, group)).tolist(), group)
    if not links.are_refused:
        return voters
    times_s = links.times_s(voters.times_s)
    change = np.searchsorted(voters.times_s, times_s, side="right") - 1
    pod = voters.pod[change]
    passes = np.array([links.passes(pods, time_s) for pods, time_s in zip(pod, times_s.tolist(), strict=True)])
    up, running, node = voters.up[change], voters.running[change], voters.node[change]
    # external members vote with the largest part, as in ``find_isolated_members``
    inside = len(voters.names) - group.outside
    up[:, :inside] = largest_part(up[:, :inside], passes[:, :inside, :inside])
    return replace(voters, times_s=times_s, up=up, running=running, node=node, pod=pod, passes=passes)


def linked_count(links: VoterLinks, serving_changes: tuple[NDArray, ...]) -> tuple[NDArray, NDArray]:
    """Return change times, and the size of the largest connected set of serving datastore pods at each.

    *serving_changes* holds the times, pod rows and +1/-1 steps at which pods start or stop serving.
    """
    changes_s, rows, step = serving_changes
    times_s, pods = links.times_s(np.append(0.0, changes_s)), np.array(links.pods)
    changes = np.zeros((len(times_s), len(pods)), np.int64)
    np.add.at(changes, (np.searchsorted(times_s, changes_s), np.searchsorted(pods, rows)), step)
    passes = np.array([links.passes(pods, time_s) for time_s in times_s.tolist()])
    return times_s, largest_part(changes.cumsum(axis=0) > 0, passes).sum(axis=1)


def largest_part(up: NDArray, passes: NDArray) -> NDArray[np.bool_]:
    """Return a (changes, members) mask of the members that are *up* and connected to the best-connected one.

    A leader needs its followers, but they do not need each other. *passes* has the shape (changes, members, members).
    """
    together = passes & passes.transpose(0, 2, 1) & up[:, :, None] & up[:, None, :]
    return np.asarray(together[np.arange(len(up)), together.sum(axis=2).argmax(axis=1)])
