"""Charge a replicated store its failover time when it loses a member that may be its leader.

The input does not show which member leads, so each is assumed to. Leaders that an operator profile describes are
simulated instead.
"""

import re
from collections.abc import Collection, Iterator

from gxsim.analysis.outage.impact import Effect, Impact
from gxsim.analysis.outage.observed_run import ObservedRun
from gxsim.kube.state import ClusterState
from gxsim.model.base.object_ref import ObjectRef
from gxsim.simulation.dependencies.graph import GROUP, Vertex, group_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import CALLED_KINDS, evaluated_stores
from gxsim.simulation.dependencies.propagation import FAILS, MAY_FAIL, propagate_failure
from gxsim.simulation.dependencies.quorum_stores import QuorumStore
from gxsim.simulation.dependencies.settings import SettingsReader, objects_in
from gxsim.simulation.reasons import Reason, ReasonCode

PROMOTION_S = 5.0  # assumed: from detecting the failure until clients reach the new leader


def detect_failovers(run: ObservedRun) -> Iterator[Impact]:
    """Yield the failovers of the stores that lose a voter and keep their quorum."""
    health = run.health
    for store, name in evaluated_stores(health):
        group = group_vertex(name)
        votes = health.intrinsic.votes(group)
        is_loss = (votes.up[1:] < votes.up[:-1]) & (votes.times_s[1:] >= run.from_s)
        if is_loss.any() and votes.up[1:][is_loss].min() >= votes.quorum:
            yield from _failover_impacts(health, store, group)


def predict_failovers(baseline: Health, nodes: Collection[int], down: Collection[Vertex]) -> Iterator[Impact]:
    """Yield the failovers that a failure of *nodes* causes in the stores that it does not take *down*."""
    state = baseline.timeline.state
    for store, name in evaluated_stores(baseline):
        group = group_vertex(name)
        voters = (pod for pod in baseline.intrinsic.pods(group) if state.pod_active[pod] and state.pod_ready[pod])
        if group not in down and any(state.pod_node[pod] in nodes for pod in voters):
            yield from _failover_impacts(baseline, store, group)


def _failover_impacts(health: Health, store: QuorumStore, group: Vertex) -> Iterator[Impact]:
    """Yield an impact on *group*, on its Services and on their clients."""
    graph, state = health.graph, health.timeline.state
    managed = state.owners[store.voters[0]].template.managed
    if store.quorum.detection_s is None or (managed and (managed.component.role or managed.component.internal)):
        return
    downtime_s = (_configured_detection_s(state, store) or store.quorum.detection_s) + PROMOTION_S
    members = {health.intrinsic.pod_workloads[pod] for pod in health.intrinsic.pods(group)}
    for vertex, status in propagate_failure(graph, [group, *sorted(members)]).items():
        is_client = vertex in graph.workloads and vertex not in members and not graph.services_selecting(vertex)
        is_reported = is_client or vertex.kind in (GROUP, *CALLED_KINDS)
        if status >= MAY_FAIL and is_reported and vertex not in graph.redundant_members:
            yield Impact(
                ObjectRef(*vertex),
                Effect.FAILS_OVER,
                Reason(ReasonCode.ELECTS_LEADER, group.name),
                {"is_certain": status == FAILS},
                downtime_s=downtime_s,
                dependency=None if vertex == group else ObjectRef(*group),
            )


def _configured_detection_s(state: ClusterState, store: QuorumStore) -> float | None:
    """Return the longest timeout that the variables, commands and files of the members set, or None."""
    if not store.quorum.detection_setting:
        return None
    template, reader = state.owners[store.voters[0]].template, SettingsReader(state.cluster.configurations)
    spec, texts = template.manifest.get("spec") or {}, list[str]()
    for container in (*objects_in(spec.get("initContainers")), *objects_in(spec.get("containers"))):
        settings = reader.read(container, spec, template.namespace)
        texts += [settings.command, *settings.files.values()]
        texts += (f"{name}={value}" for name, value in settings.variables.items())
    timeouts_ms = re.findall(store.quorum.detection_setting, "\n".join(texts), re.IGNORECASE)
    return max((int(timeout_ms) / 1000 for timeout_ms in timeouts_ms), default=None)
