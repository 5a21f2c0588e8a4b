"""Warn of etcd clusters with slow writes.

A simulated disk has a constant delay. A real one also has spikes, which make etcd miss heartbeats and change leaders.
"""

from collections.abc import Iterator, Sequence

from gxsim.analysis.failures.outage.effects import Effect, Elapsed
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.outage.quorum_domains import follow_voters
from gxsim.kube.state.degradation import DISK_SLOW, Degradation
from gxsim.model.base.object_ref import ObjectRef
from gxsim.simulation.dependencies.graph import Vertex, group_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import evaluated_stores

ETCD = ObjectRef("Component", "", "etcd")
ETCD_PROTOCOLS = ("etcd", "k3s")
MAX_FSYNC_S = 0.01  # as advised in github.com/etcd-io/etcd/discussions/17305


def find_slow_etcd(health: Health) -> Iterator[Impact]:
    """Yield each etcd whose commits a fault delays, or that has a member with a slow disk."""
    commit_s = float(health.timeline.levels("etcd_commit_s")[1].max(initial=0.0))
    if commit_s:
        yield Impact(ETCD, Effect.SLOW_WRITES, payload=Elapsed(commit_s))
    faults = [fault for fault in health.timeline.degradations if fault.action == DISK_SLOW]
    if not faults:
        return
    names = [name for store, name in evaluated_stores(health) if store.kind == ETCD.name]
    for group in health.model.consensus_groups:
        if (group.control_plane or not group.namespace) and group.protocol in ETCD_PROTOCOLS and not commit_s:
            names.append(group.name)
    for vertex in map(group_vertex, dict.fromkeys(names)):
        delay_s = _find_longest_delay_s(health, vertex, faults)
        if delay_s > MAX_FSYNC_S:
            yield Impact(ObjectRef(*vertex), Effect.SLOW_WRITES, payload=Elapsed(delay_s))


def _find_longest_delay_s(health: Health, group: Vertex, faults: Sequence[Degradation]) -> float:
    """Return the longest delay that one of *faults* adds to the disk writes of a member of *group*."""
    pods = set(health.intrinsic.pods(group))
    nodes = {node for voters in follow_voters(health, group.key) for node in voters.node.tolist()}
    delays_s = (float(fault.amount) for fault in faults if nodes & set(fault.near.nodes) or pods & set(fault.near.pods))
    return max(delays_s, default=0.0)
