"""What network policies do to a consensus group or a datastore: members that may not connect do not vote together.

Groups of nodes are not subject to policies. A connection that only may be refused counts as allowed.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import cached_property

import numpy as np
from numpy.typing import NDArray

from gxsim.consensus.members import Members, member_pods, members
from gxsim.consensus.peer_ports import Peering, peering_of
from gxsim.dependencies.calls import with_sources
from gxsim.dependencies.pod_links import Link, Refused, refused_on
from gxsim.dependencies.refusals import Refusals
from gxsim.model.model import ConsensusGroup
from gxsim.model.notes import ASSUMED, UNKNOWN, Note
from gxsim.security.connections import Policies, policies_of
from gxsim.security.ends import End, end_of_pod
from gxsim.security.ranges import ALL_PORTS
from gxsim.state import ClusterState
from gxsim.state.degradation import OUTSIDE
from gxsim.timeline import Timeline


class VoterLinks:
    """The connections among *pods*, all that a group has had in the run of *timeline*; *group* is the Model's."""

    def __init__(
        self, timeline: Timeline, refusals: Refusals, pods: Sequence[int], group: ConsensusGroup | None = None
    ):
        self.pods, self._timeline, self._refusals, self._group = pods, timeline, refusals, group
        self._periods: dict[int, NDArray] = {}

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
        """Whether a policy ever keeps one of them from another."""
        periods = self._refusals.periods if self._refusals and len(self.pods) > 1 else ()
        return any(not self._among_all(period.from_s).all() for period in periods)

    def times_s(self, changes_s: NDArray) -> NDArray:
        """*changes_s* with the times at which the policies change."""
        return np.union1d(changes_s, self._refusals.change_times_s)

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
                        return f"{names[caller]} may not connect to {names[target]}, as {with_sources(verdict)}"
        return ""

    def refused(self) -> Iterator[Refused]:
        """What policies refuse among the workloads of its members, or may."""
        for port in self.ports if len(self.pods) > 1 else ():
            yield from refused_on(self._timeline, self._refusals, Link(self.pods, self.pods, (port, "TCP")))

    def notes(self, name: str) -> Iterator[Note]:
        """What is taken for the peer port of the group *name*, where policies leave its members only some ports."""
        if len(self.pods) < 2 or not self.peering.basis:
            return
        first, last = (self._refusals.end_of(pod) for pod in (self.pods[0], self.pods[-1]))
        allowed = (period.policies.ports(first, last) for period in self._refusals.periods)
        if any(ports and ports != ALL_PORTS for ports in allowed):
            subject, ports = f"peer port of {name}", ", ".join(map(str, self.peering.ports))
            if ports:
                yield Note(category=ASSUMED, subject=subject, value=ports, reason=self.peering.basis)
            else:
                reason = "only a policy that refuses all ports counts; peerPort of a consensus group says which it is"
                yield Note(category=UNKNOWN, subject=subject, reason=reason)

    def _among_all(self, time_s: float) -> NDArray[np.bool_]:
        period = int(np.searchsorted(self._refusals.change_times_s, time_s, side="right"))
        if period not in self._periods:
            ends = [self._refusals.end_of(int(pod)) for pod in self.pods]
            self._periods[period] = _passes_among(self._refusals.at(time_s), ends, self.peering)
        return self._periods[period]


def _passes_among(policies: Policies, ends: Sequence[End], peering: Peering) -> NDArray[np.bool_]:
    """(members, members) whether messages of the row get to the column."""
    each = [policies.matrix(ends, ends, port) for port in peering.ports or (None,)]
    connects = np.all(each, axis=0) | np.eye(len(ends), dtype=bool)
    return np.asarray(connects | connects.T if peering.one_way_is_enough else connects)


def members_apart(state: ClusterState, pods: Sequence[int], group: ConsensusGroup | None) -> frozenset[int]:
    """Those of *pods*, the members that are up now, which the policies keep out of the largest part."""
    if len(pods) < 2 or not (policies := policies_of(state.cluster)):
        return frozenset()
    peering = peering_of(state.templates[state.pod_template[pods[0]]], state.cluster.services, group)
    passes = _passes_among(policies, [end_of_pod(state, pod) for pod in pods], peering)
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
    up, running, node = largest_part(voters.up[change], passes), voters.running[change], voters.node[change]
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
