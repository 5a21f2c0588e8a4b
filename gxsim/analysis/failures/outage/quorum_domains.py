"""Find the failure domains that hold more members of a consensus group than it can spare.

This only counts votes. A seeded test compares it with the simulation of ``lose``.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.base.runs.failures import Failure, FailureKind
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import CriticalDomain, Effect
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.kube.state import PENDING
from gxsim.kube.state.columns import PHASE_RUNNING
from gxsim.model.base.object_ref import ObjectRef
from gxsim.simulation.dependencies.graph import group_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import evaluated_groups
from gxsim.simulation.dependencies.voter_links import largest_connected_part
from gxsim.simulation.raft.subsets import without_failure


class Voters(NamedTuple):
    """The members of *group* at *time_s*, each with the row of its *node* and whether it is *up*."""

    group: str
    time_s: float
    names: tuple[str, ...]
    node: NDArray
    up: NDArray
    needed: int

    @property
    def ref(self) -> ObjectRef:
        return ObjectRef(*group_vertex(self.group))

    @property
    def up_count(self) -> int:
        return int(self.up.sum())

    @property
    def has_quorum(self) -> bool:
        return self.up_count >= self.needed

    @property
    def tolerated_nodes(self) -> int:
        """The number of further node failures that the group survives in the worst case; -1 without quorum."""
        return int(without_failure(self.node, self.up, self.needed).tolerates_nodes[0])


def list_initial_voters(health: Health) -> list[Voters]:
    """List the members of each configured or detected consensus group at the start of a run."""
    return [next(follow_voters(health, group)) for group, _ in evaluated_groups(health)]


def follow_voters(health: Health, group: str) -> Iterator[Voters]:
    """Yield the members of *group* at the start of a run, and after each change."""
    vertex = group_vertex(group)
    votes = health.intrinsic.votes(vertex)
    if vertex in health.intrinsic.groups:
        members = health.intrinsic.members(vertex)
        for time_s, node, up in zip(members.times_s.tolist(), members.node, members.up, strict=True):
            yield Voters(group, time_s, members.names, node, up, votes.quorum)
    else:
        for time_s in sorted({0.0, *votes.times_s.tolist()}):
            yield _find_ready_voters(health, group, time_s, votes.members, votes.quorum)


def _find_ready_voters(health: Health, group: str, time_s: float, size: int, needed: int) -> Voters:
    """Return the *size* members of a datastore whose pods vote while they are Ready."""
    timeline, vertex = health.timeline, group_vertex(group)
    exists, is_ready, is_serving, is_terminating = (
        timeline.at(quantity, time_s) > 0 for quantity in ("pod_exists", "pod_ready", "pod_serving", "pod_terminating")
    )
    is_active = exists & (timeline.at("pod_phase", time_s) <= PHASE_RUNNING)
    is_up = is_ready & is_serving & ~is_terminating
    active = (pod for pod in health.intrinsic.pods(vertex) if is_active[pod])
    pods = np.array(sorted(active, key=lambda pod: (not is_up[pod], timeline.pod_names[pod]))[:size], np.intp)
    up, links = is_up[pods], health.intrinsic.voter_links.get(vertex)
    if links and links.has_denials and len(pods):
        up = largest_connected_part(up[None], links.passes(pods, time_s)[None])[0]
    missing = size - len(pods)
    names = (*(timeline.state.pod_names[pod] for pod in pods), *(f"missing-{index + 1}" for index in range(missing)))
    nodes = np.pad(timeline.at("pod_node", time_s)[pods].astype(np.intp), (0, missing), constant_values=PENDING)
    return Voters(group, time_s, names, nodes, np.pad(up, (0, missing)), needed)


def find_critical_domains(voters: Voters, domains: Iterable[Failure]) -> list[CriticalDomain]:
    """Return those of *domains* whose failure alone ends the quorum of *voters*; none if it is already lost."""
    if not voters.has_quorum:
        return []
    hosts, critical = voters.node[voters.up].tolist(), []
    for domain in domains:
        left = sum(node not in domain.nodes for node in hosts)
        if left < voters.needed:
            critical.append(CriticalDomain(domain, left, len(voters.names)))
    return critical


def find_quorum_risks(voters: Voters, domains: Sequence[Failure]) -> list[Impact]:
    """Return an impact for each node that the quorum of *voters* depends on, or else for each larger domain."""
    critical = find_critical_domains(voters, domains)
    if nodes := [domain for domain in critical if domain.failure.kind is FailureKind.NODE]:
        return [Impact(voters.ref, Effect.QUORUM_AT_RISK, payload=node) for node in nodes]
    return [Impact(voters.ref, Effect.QUORUM_AT_RISK, payload=area, severity=Verdict.WARNING) for area in critical]
