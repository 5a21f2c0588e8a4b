"""What network policies do to a consensus group or a datastore: members that may not connect do not vote together.

Groups of nodes are not subject to policies. A connection that only may be refused counts as allowed.

Members are taken to find each other by host names. A connection that is open stays, but once either of two members has
started anew or is back from an outage, one of them has to look the other up.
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
    """The connections among *pods*, all that a group has had in the run of *timeline*; *group* is the Model's."""

    def __init__(
        self, timeline: Timeline, refusals: Refusals, pods: Sequence[int], group: ConsensusGroup | None = None
    ):
        self.pods, self._timeline, self._refusals, self._group = pods, timeline, refusals, group
        self._periods: dict[tuple[int, int], NDArray] = {}

    @cached_property
    def peering(self) -> Peering:
        """How its members connect, by the first of them."""
        state = self._timeline.state
        return peering_of(state.templates[state.pod_template[self.pods[0]]], state.cluster.services, self._group)

    @property
    def ports(self) -> Sequence[int | None]:
        """The ports that members need; None is any one."""
        return self.peering.ports or (None,)

    @property
    def are_refused(self) -> bool:
        """Whether a policy ever keeps one of them from another, or from DNS."""
        periods = self._refusals.periods if self._refusals and len(self.pods) > 1 else ()
        return bool(self.without_dns) or any(not self._among_all(period.from_s).all() for period in periods)

    def times_s(self, changes_s: NDArray) -> NDArray:
        """*changes_s* with the times at which the policies change, and at which members start while lookups matter."""
        return np.union1d(changes_s, np.append(self._refusals.change_times_s, self._all_starts_s))

    def passes(self, pods: NDArray, time_s: float) -> NDArray[np.bool_]:
        """(pods, pods) whether messages of the row get to the column; those of ``OUTSIDE``, which is no pod, do."""
        rows, is_none = np.searchsorted(self.pods, pods), pods == OUTSIDE
        return np.asarray(self._among_all(time_s)[np.ix_(rows, rows)] | is_none | is_none[:, None])

    def why_apart(self, time_s: float) -> str:
        """A clause on one member that a policy keeps from another, where that begins at *time_s*; else empty."""
        runs, names = self._timeline.at("pod_running", time_s) > 0, self._timeline.pod_names
        for row, column in np.argwhere(~self._among_all(time_s)).tolist() if len(self.pods) > 1 else ():
            caller, target = self.pods[row], self.pods[column]
            for port in self.ports if runs[caller] and runs[target] else ():
                for from_s, _, verdict in self._refusals.between(caller, target, port):
                    if from_s == time_s and not verdict.allowed:
                        return f"{names[caller]} cannot connect to {names[target]} because {verdict.why_with_sources}"
        return self._why_not_found(time_s)

    def _why_not_found(self, time_s: float) -> str:
        """The same for a member that cannot look up another, one of which starts at *time_s*."""
        if not self.without_dns:
            return ""
        runs, names = self._timeline.at("pod_running", time_s)[list(self.pods)] > 0, self._timeline.pod_names
        is_new = self._started_s(time_s) == time_s
        lacks = ~self._finds(time_s) & ~self._among_all(time_s) & runs & runs[:, None] & (is_new | is_new[:, None])
        for row, column in np.argwhere(lacks)[:1].tolist():
            caller, target = self.pods[row], self.pods[column]
            verdict = next(one.verdict for one in self.without_dns[caller] if one.from_s <= time_s < one.to_s)
            return f"{names[caller]} cannot resolve {names[target]} because {verdict.why_with_sources}"
        return ""

    def refused(self) -> Iterator[Refused]:
        """What policies refuse among the workloads of its members, or may."""
        for port in self.ports if len(self.pods) > 1 else ():
            yield from refused_on(self._timeline, self._refusals, Link(self.pods, self.pods, (port, "TCP")))
        for pod, refusals in self.without_dns.items():
            source, server = workload_of(self._timeline.state, pod), self._name_servers[0]
            for refusal in while_placed(self._timeline, refusals, [pod]):
                yield Refused(source, server.name, server.port, refusal)

    def notes(self, name: str) -> Iterator[Note]:
        """What is taken for the group *name* where policies refuse its lookups, or leave its members some ports."""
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
        """The periods in which policies refuse the lookups of a pod, for those that have any."""
        found, state = dict[int, list[Refusal]](), self._timeline.state
        for pod in (pod for pod in self.pods if len(self.pods) > 1 and _looks_peers_up(state, pod)):
            for from_s, to_s, policies, _ in self._refusals.periods:
                if (verdict := refused_lookup(policies, self._refusals.end_of(pod), self._name_servers)) is not None:
                    found.setdefault(pod, []).append(Refusal(from_s, to_s, verdict))
        return found

    @cached_property
    def _starts_s(self) -> list[list[float]]:
        """When each pod has started, or begun to serve; one that the snapshot shows has done so before the run."""
        timeline, starts_s = self._timeline, []
        for pod in self.pods:
            times_s, serves = timeline.changes("pod_serving").of(pod)
            own = [*(start_s for start_s, _ in lives_of(timeline, pod)), *times_s[serves > 0].tolist()]
            starts_s.append([s for s in own if s > 0 or timeline.state.pod_origin[pod] != ORIGIN_SNAPSHOT])
        return starts_s

    @cached_property
    def _all_starts_s(self) -> NDArray:
        return np.unique([s for own in self._starts_s for s in own] if self.without_dns else [])

    def _started_s(self, time_s: float) -> NDArray:
        return np.array([max((s for s in own if s <= time_s), default=-math.inf) for own in self._starts_s])

    def _finds(self, time_s: float) -> NDArray[np.bool_]:
        if not self.without_dns:
            return np.ones((len(self.pods), len(self.pods)), bool)
        since_s = [_refused_since_s(self.without_dns.get(pod, ()), time_s) for pod in self.pods]
        return _has_address(np.array(since_s), self._started_s(time_s))


def _refused_since_s(refusals: Sequence[Refusal], time_s: float) -> float:
    """Since when *refusals* have held without a break at *time_s*; infinite where none holds."""
    since_s = math.inf
    for from_s, to_s, _ in reversed(refusals):
        if from_s <= time_s < to_s or to_s == since_s < math.inf:
            since_s = from_s
    return since_s


def _looks_peers_up(state: ClusterState, pod: int) -> bool:
    """Whether *pod* asks the cluster's DNS for its peers; members that are Deployments are taken to use cluster IPs."""
    template = state.templates[state.pod_template[pod]]
    quorums = (store.quorum for store in datastores_of(template, has_volume=True))
    return asks_cluster_dns(template) and not any(quorum and quorum.deployments for quorum in quorums)


def _has_address(without_dns_s: NDArray, started_s: NDArray) -> NDArray[np.bool_]:
    """(members, members) whether the row could ask DNS at some time since it and the column last started."""
    return np.asarray(np.maximum.outer(started_s, started_s) < without_dns_s[:, None])


def _passes_among(policies: Policies, ends: Sequence[End], peering: Peering, finds: NDArray) -> NDArray[np.bool_]:
    """(members, members) whether messages of the row get to the column, whose address it has where *finds* says so."""
    connects = np.all([policies.matrix(ends, ends, port) for port in peering.ports or (None,)], axis=0)
    opens = connects & finds
    return np.asarray((opens | opens.T) & (connects | peering.one_way_is_enough) | np.eye(len(ends), dtype=bool))


@dataclass(slots=True)
class WithoutDns:
    """Since when policies have refused the lookups of each member of a group; a record of the state.

    *back_s* has when a member last began to serve, and is infinite while it does not.
    """

    since_s: dict[int, float] = field(default_factory=dict)
    back_s: dict[int, float] = field(default_factory=dict)


def follow_lookups(state: ClusterState, pods: Sequence[int], now: float) -> None:
    """Bring ``WithoutDns`` up to *now* for the members *pods*."""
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
    """Those of *pods*, the members that are up now, which the policies keep out of the largest part."""
    if len(pods) < 2 or not (policies := policies_of(state.cluster)):
        return frozenset()
    peering = peering_of(state.templates[state.pod_template[pods[0]]], state.cluster.services, group)
    record = state.records.take(WithoutDns)
    started_s = np.fmax(state.pod_started_s[list(pods)], [record.back_s.get(pod, -math.inf) for pod in pods])
    at_first_s = np.where(state.pod_origin[list(pods)] == ORIGIN_SNAPSHOT, -math.inf, 0.0)
    without_dns_s = np.array([record.since_s.get(pod, math.inf) for pod in pods])
    finds = _has_address(without_dns_s, np.where(started_s > 0, started_s, at_first_s))
    passes = _passes_among(policies, [end_of_pod(state, pod) for pod in pods], peering, finds)
    together = largest_part(np.ones((1, len(pods)), bool), passes[None])[0]
    return frozenset(pod for pod, is_in in zip(pods, together, strict=True) if not is_in)


def linked_members(timeline: Timeline, group: ConsensusGroup) -> Members:
    """The ``members`` of *group*, with what network policies do to their messages."""
    voters = members(timeline, group)
    if not group.namespace or not (refusals := Refusals(timeline)):
        return voters
    links = VoterLinks(timeline, refusals, np.flatnonzero(member_pods(timeline.state, group)).tolist(), group)
    if not links.are_refused:
        return voters
    times_s = links.times_s(voters.times_s)
    change = np.searchsorted(voters.times_s, times_s, side="right") - 1
    pod = voters.pod[change]
    passes = np.array([links.passes(pods, time_s) for pods, time_s in zip(pod, times_s.tolist(), strict=True)])
    up, running, node = voters.up[change], voters.running[change], voters.node[change]
    inside = len(voters.names) - group.outside  # the others vote with the largest part, as in ``members_apart``
    up[:, :inside] = largest_part(up[:, :inside], passes[:, :inside, :inside])
    return replace(voters, times_s=times_s, up=up, running=running, node=node, pod=pod, passes=passes)


def linked_count(links: VoterLinks, answering: tuple[NDArray, ...]) -> tuple[NDArray, NDArray]:
    """Times, and how many pods of a datastore answer together; *answering* has their times, rows and +1 or -1."""
    changes_s, rows, step = answering
    times_s, pods = links.times_s(np.append(0.0, changes_s)), np.array(links.pods)
    changes = np.zeros((len(times_s), len(pods)), np.int64)
    np.add.at(changes, (np.searchsorted(times_s, changes_s), np.searchsorted(pods, rows)), step)
    passes = np.array([links.passes(pods, time_s) for time_s in times_s.tolist()])
    return times_s, largest_part(changes.cumsum(axis=0) > 0, passes).sum(axis=1)


def largest_part(up: NDArray, passes: NDArray) -> NDArray[np.bool_]:
    """(changes, members) those that are *up* and exchange messages with the member that has most of them.

    A leader needs its followers, and these do not need each other. *passes* is (changes, members, members).
    """
    together = passes & passes.transpose(0, 2, 1) & up[:, :, None] & up[:, None, :]
    return np.asarray(together[np.arange(len(up)), together.sum(axis=2).argmax(axis=1)])
