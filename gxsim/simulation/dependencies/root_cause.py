"""Root cause analysis: trace an unhealthy object through its dependencies to what failed first.

A root cause is a node, a whole zone or failure domain, a cut or slow link, a full or slow disk, a NetworkPolicy, or a
workload whose pods fail by themselves. Start with ``RootCauseFinder.chain``.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import cached_property
from itertools import islice
from typing import NamedTuple

import numpy as np

from gxsim.kube.kubelet.replication_slots import ReplicationSlotStates
from gxsim.kube.state import PENDING, Event
from gxsim.kube.state.degradation import DISK_SLOW, Degradation
from gxsim.kube.state.selection import find_unresolved_target_ports
from gxsim.kube.state.timeline import FaultEvent
from gxsim.model.spec.dependencies import ALIVE, PROJECTION, READY
from gxsim.model.spec.fault import FaultEffect
from gxsim.simulation.dependencies.build import node_zone
from gxsim.simulation.dependencies.graph import (
    CONTROL_PLANE,
    DEPENDENCY_LOST,
    DISK,
    DNS,
    DOMAIN,
    ENTRY,
    FROM_MODEL,
    GROUP,
    HOST_KINDS,
    INFERRED,
    LEADER_LOCK,
    LINK,
    NODE,
    OPERATOR_KINDS,
    SERVICE,
    SIDECAR,
    SLOW_DISK,
    TITLES,
    VOLUME,
    VOLUME_SERVER,
    WRONG_ADDRESS,
    ZONE,
    Dependency,
    Vertex,
)
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.intrinsic_health import degradation_vertex
from gxsim.simulation.dependencies.lags import Lags
from gxsim.simulation.dependencies.partitions import PartitionReachability
from gxsim.simulation.dependencies.propagation import DEGRADED, FAILS, MAY_FAIL, WORKING, is_selector
from gxsim.simulation.dependencies.workloads import is_scaled_to_zero
from gxsim.simulation.raft.conditions import RAFT_FAULT_ACTIONS
from gxsim.simulation.raft.control_plane_roles import control_plane_roles
from gxsim.simulation.raft.lost_voters import VOTER_LOST
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.simulation.reasons.broken_components import explain_stopped_component
from gxsim.util.grouping import group_by
from gxsim.util.kernels.intervals import at
from gxsim.util.units import human_duration

STOP_REASONS = {  # why a pod stops, by Event reason
    "OOMKilling": Reason(ReasonCode.IS_OOM_KILLED),
    "Evicted": Reason(ReasonCode.IS_EVICTED),
    "Preempted": Reason(ReasonCode.IS_PREEMPTED),
    "TaintManagerEviction": Reason(ReasonCode.IS_EVICTED_BY_TAINT),
}
EVENT_LOOKBACK_S = 3600.0  # how long before a pod stops an Event can explain it; longer than any usual grace period


class CausalStep(NamedTuple):
    """One link in a causal chain: *vertex* has had *state* since *since_s* for this *reason*.

    If *dependency* is set, the next step is about its target.
    """

    vertex: Vertex
    state: int
    since_s: float
    reason: Reason
    dependency: Dependency | None = None


class _Cause(NamedTuple):
    """A candidate explanation: its *reason*, and the *vertex* and *time_s* to examine next.

    The chain ends here if *vertex* is None, or with the step *last* if that is set.
    """

    reason: Reason
    vertex: Vertex | None = None
    time_s: float = 0.0
    dependency: Dependency | None = None
    last: CausalStep | None = None


class RootCauseFinder:
    """Traces outages in the run of *health* to their root causes."""

    def __init__(self, health: Health):
        self.health, self.intrinsic, self.states = health, health.intrinsic, health.states
        self.timeline, self.state = health.timeline, health.timeline.state
        self._stops: dict[Vertex, tuple[np.ndarray, np.ndarray]] = {}
        self._best_causes: dict[tuple[Vertex, float], _Cause | None] = {}

    def chain(self, vertex: Vertex, time_s: float) -> list[CausalStep]:
        """Return the steps from *vertex* to its root cause at *time_s*; empty if it is healthy."""
        known = self.health.causal_chains
        if (vertex, time_s) not in known:
            known[vertex, time_s] = tuple(self._find_chain(vertex, time_s))
        return list(known[vertex, time_s])

    def _find_chain(self, vertex: Vertex, time_s: float) -> list[CausalStep]:
        missing_data = self.health.missing_data(vertex)
        if missing_data is not WORKING and missing_data.at(time_s) > self.states.overall(vertex).at(time_s):
            return self._missing_data_chain(vertex, time_s)
        if step := self._external_step(vertex, time_s):
            return [step]
        return self._graph_chain(vertex, time_s)

    def external_cause(self, service: Vertex) -> CausalStep | None:
        """Return why *service* was first unreachable from outside despite its endpoints, or None if it never was."""
        times_s, states = self.health.external_states.get(service, WORKING)
        return self._external_step(service, float(times_s[states.argmax()]))

    def _external_step(self, service: Vertex, time_s: float) -> CausalStep | None:
        external = self.health.external_states.get(service, WORKING)
        if external is WORKING or (state := int(external.at(time_s))) <= self.states.overall(service).at(time_s):
            return None
        code = ReasonCode.NO_ELIGIBLE_NODE
        if self.intrinsic.services[service.key].external_traffic_policy == "Local":
            code = ReasonCode.NO_ELIGIBLE_ENDPOINT if state == FAILS else ReasonCode.ANNOUNCED_WITHOUT_ENDPOINT
        return CausalStep(service, state, external.since_s(time_s), Reason(code))

    def _missing_data_chain(self, service: Vertex, time_s: float) -> list[CausalStep]:
        """Return the chain for a Service that lacks a pod with unreplicated data."""
        pods = self.health.unreplicated_pods[service]
        since_s, name = min((steps.since_s(time_s), name) for name, steps in pods.items() if steps.at(time_s))
        times_s, rows = self.intrinsic.pod_stops(service)
        pod = min(rows[times_s == since_s].tolist(), key=lambda row: self.state.pod_names[row] != name)
        cause = self._pod_cause(pod, since_s)
        step = CausalStep(service, FAILS, since_s, cause.reason.wrap(ReasonCode.UNREPLICATED_DATA, name))
        return [step, *self._graph_chain(cause.vertex or self.intrinsic.pod_workloads[pod], cause.time_s or since_s)]

    def _graph_chain(self, vertex: Vertex, time_s: float) -> list[CausalStep]:
        """Search the dependency graph for the chain from *vertex* to its root cause at *time_s*."""
        if not self.states.overall(vertex).at(time_s):
            return []
        chain, seen = list[CausalStep](), {vertex}
        choices = [(vertex, time_s, self._causes(vertex, time_s))]
        while choices:  # depth first; a dependency cycle explains nothing, so backtrack
            vertex, time_s, causes = choices[-1]
            cause = next((c for c in causes if c.vertex not in seen or not c.dependency), None)
            del chain[len(choices) - 1 :]
            if cause is None:
                choices.pop()
                continue
            chain.append(self._build_step(vertex, time_s, cause.reason, cause.dependency))
            if cause.last:
                return [*chain, cause.last]
            if cause.vertex is None or cause.vertex in seen:
                return chain
            seen.add(cause.vertex)
            choices.append((cause.vertex, cause.time_s, self._causes(cause.vertex, cause.time_s)))
        return [self._build_step(vertex, time_s, Reason(ReasonCode.DEPENDENCY_CYCLE))]

    def _build_step(self, vertex: Vertex, time_s: float, reason: Reason, edge: Dependency | None = None) -> CausalStep:
        steps = self.states.overall(vertex)
        return CausalStep(vertex, int(steps.at(time_s)), steps.since_s(time_s), reason, edge)

    def dependency_chain(self, dependency: Dependency, time_s: float) -> list[CausalStep]:
        """Return the steps from the source of *dependency* to the root cause of why it is unmet at *time_s*.

        The list is empty unless the dependency is unmet for all pods of the source.
        """
        steps = self.states.target_state(dependency)
        if steps.at(time_s) != FAILS:
            return []
        cause = self._follow_dependency(dependency, time_s, explain_dependency(dependency))
        further = [cause.last] if cause.last else self.chain(cause.vertex or dependency.target, time_s)
        return [CausalStep(dependency.source, FAILS, steps.since_s(time_s), cause.reason, dependency), *further]

    def describe_network_block(self, chain: Sequence[CausalStep]) -> str:
        """Describe the partition or NetworkPolicy that is the root cause of *chain*; "" for any other cause.

        An example is ``fault cut blocks shop/web from reaching shop/db``.
        """
        dependency, root_cause = chain[-2].dependency if len(chain) > 1 else None, chain[-1].vertex
        if dependency is None or not (root_cause.kind == LINK or root_cause.kind.endswith("NetworkPolicy")):
            return ""
        time_s = max(chain[-2].since_s, chain[-1].since_s)
        if (block := self.health.find_block(dependency, time_s)) is None or block.directly.at(time_s) != FAILS:
            return ""
        key = dependency.target.key
        target = f"a quorum of {key}" if dependency.target.kind == GROUP else TITLES.get(dependency.target, key)
        noun = "fault" if root_cause.kind == LINK else "NetworkPolicy"
        return f"{noun} {root_cause.key} blocks {block.caller.key} from reaching {target}"

    def dependency_stop_reason(self, pods: Sequence[int], time_s: float) -> Reason | None:
        """Return the dependency failure that stopped the last of *pods* to stop by *time_s*.

        Return None if none of them stopped, or the cause was not a dependency.
        """
        times_s, rows, step = self.intrinsic.serving_changes_for(pods)
        stops = (step < 0) & (times_s <= time_s)
        if not stops.any():
            return None
        stopped_s = float(times_s[stops].max())
        causes = [(pod, self._pod_cause(pod, stopped_s)) for pod in rows[stops & (times_s == stopped_s)].tolist()]
        pod, cause = min(causes, key=_cause_priority)
        return cause.reason.wrap(ReasonCode.ABOUT_POD, self.state.pod_names[pod]) if cause.dependency else None

    def _causes(self, vertex: Vertex, time_s: float) -> Iterator[_Cause]:
        """Yield the explanations of *vertex* at *time_s*, best first. The best is cached, as chains overlap."""
        if (vertex, time_s) not in self._best_causes:
            self._best_causes[vertex, time_s] = next(self._generate_causes(vertex, time_s), None)
        if (best := self._best_causes[vertex, time_s]) is not None:
            yield best
            yield from islice(self._generate_causes(vertex, time_s), 1, None)

    def _generate_causes(self, vertex: Vertex, time_s: float) -> Iterator[_Cause]:
        """Yield the explanations of *vertex* at *time_s*, from its dependencies or its own state, whichever is worse.

        An explanation from its own state is repeated without a next vertex, so that a chain can end there.
        """
        intrinsic, dependency_state = self.intrinsic(vertex), int(self.states.from_dependencies(vertex).at(time_s))
        state = int(intrinsic.at(time_s))
        is_tie_for_dependency = dependency_state == state == DEGRADED
        if dependency_state > state or is_tie_for_dependency or (dependency_state == FAILS and vertex == CONTROL_PLANE):
            yield from self._dependency_causes(vertex, time_s, dependency_state)
        if state >= dependency_state:
            cause = self._intrinsic_cause(vertex, intrinsic.since_s(time_s) if state else time_s, fails=state == FAILS)
            yield cause
            yield _Cause(cause.reason)

    def _dependency_causes(self, vertex: Vertex, time_s: float, state: int) -> Iterator[_Cause]:
        """Yield a cause for each dependency that puts *vertex* in *state*, worst and earliest failure first."""
        states, failing = self.states, list[Dependency]()
        for group, effect in states.group_effects(vertex):
            if effect.at(time_s) < state:
                continue
            if is_selector(group[0]):
                having_pods = [d for d in group if self.intrinsic(d.target).at(time_s) != FAILS] or group
                failing += [d for d in having_pods if states.from_dependencies(d.target).at(time_s) >= state]
            else:
                for dependency in group:
                    is_down = states.target_state(dependency).at(time_s) >= MAY_FAIL
                    if is_down or self.health.find_block(dependency, time_s):
                        failing.append(dependency)
        if len(failing) > 1:
            failing.sort(key=lambda dependency: self._rank(dependency, time_s))
        for dependency in failing:
            is_capped = vertex in states.caps and states.target_state(dependency).at(time_s) > state
            reason = explain_dependency(dependency)
            if is_capped:
                reason = reason.wrap(ReasonCode.SERVED_ON_ONE_SIDE, reason.object)
            yield self._policy_cause(dependency, time_s) or self._follow_dependency(dependency, time_s, reason)

    def _rank(self, dependency: Dependency, time_s: float) -> tuple[int, float, bool]:
        """Return a sort key: the worst target first, then the earliest to fail, then one that failed itself."""
        target = self.states.target_state(dependency)
        is_inherited = bool(self.intrinsic(dependency.target).at(time_s) != FAILS)
        return -int(target.at(time_s)), target.since_s(time_s), is_inherited

    def _follow_dependency(self, dependency: Dependency, time_s: float, reason: Reason) -> _Cause:
        """Return the next cause behind an unmet *dependency*: the policy or partition that blocks it, or its target.

        *reason* says how the source is affected. It is extended with the policy or partition, if there is one.
        """
        if denial := self._policy_cause(dependency, time_s):
            return denial._replace(reason=reason.also(denial.reason))
        block = self.health.find_block(dependency, time_s)
        at_target = _Cause(reason, dependency.target, time_s, dependency)
        if block is None or not isinstance(block.cut, PartitionReachability):
            return at_target
        is_direct = block.directly.at(time_s) == FAILS
        onward = self.health.graph.onward_dependencies(dependency)
        is_blocked_onward = onward and not is_direct and all(self.health.find_block(edge, time_s) for edge in onward)
        if is_blocked_onward or self.states.overall(dependency.target).at(time_s) == FAILS:
            return at_target
        code = ReasonCode.CUT_OFF_FROM_DEPENDENCY if is_direct else ReasonCode.DEPENDENCY_DOWN_ON_THIS_SIDE
        if dependency.target.kind == GROUP and not (dependency.caller and is_direct):
            code = ReasonCode.NO_QUORUM_ON_THIS_SIDE
        reason = reason.wrap(code, reason.object, caller=dependency.caller.title if dependency.caller else "it")
        return _Cause(reason, Vertex(LINK, "", block.cut.cut.fault), time_s, dependency)

    def _policy_cause(self, dependency: Dependency, time_s: float) -> _Cause | None:
        """Return the policy that denies *dependency* as the cause; None if its target is worse or failed earlier."""
        block, target = self.health.find_block(dependency, time_s), self.states.overall(dependency.target)
        if block is None or (denial := self.health.find_denial(dependency, time_s)) is None:
            return None
        state, since_s = int(block.directly.at(time_s)), block.directly.since_s(time_s)
        is_worse_or_earlier = target.at(time_s) > state or target.since_s(time_s) < since_s
        if target.at(time_s) >= max(state, MAY_FAIL) and is_worse_or_earlier:
            return None
        code = ReasonCode.POLICY_MAY_DENY if state == MAY_FAIL else ReasonCode.POLICY_DENIES
        denies = _with_note(Reason(code, dependency.target.title), denial.source)
        last = CausalStep(denial.policy, state, since_s, denies)
        reason = Reason(ReasonCode.VERBATIM, dependency.target.title, {"message": denial.why})
        return _Cause(reason, denial.policy, time_s, dependency, last)

    # ---- intrinsic failures -------------------------------------------------------------------------------------

    def _intrinsic_cause(self, vertex: Vertex, since_s: float, *, fails: bool) -> _Cause:
        """Explain the intrinsic state that *vertex* entered at *since_s*: down if *fails*, else degraded."""
        if vertex.kind == ENTRY:
            entered = self.intrinsic.entries.worst_node(vertex, since_s)
            code = ReasonCode.ALL_USERS_ENTER_AT if fails else ReasonCode.SOME_USERS_ENTER_AT
            return _Cause(Reason(code, entered.name), entered, since_s)
        if vertex.kind == NODE:
            return self._node_cause(vertex, since_s)
        if vertex.kind == GROUP and fails and self.intrinsic.leaderless_state(vertex).at(since_s):
            return self._leaderless_cause(vertex, since_s)
        links = self.intrinsic.voter_links.get(vertex) if vertex.kind == GROUP else None
        if links and (why := links.describe_denial(since_s)):
            denial = Reason(ReasonCode.MEMBERS_DENIED, details={"policy": why})
            return _Cause(_because(_SYMPTOMS[GROUP][fails], denial))
        if vertex.kind == SLOW_DISK:
            slow = next(degradation for degradation in self.timeline.degradations if degradation.fault == vertex.name)
            return _Cause(Reason(ReasonCode.SLOW_WRITES, details={"delay_s": slow.amount}))
        if vertex.kind in (ZONE, DOMAIN, VOLUME) or (vertex.kind == GROUP and not self.intrinsic.pods(vertex)):
            return self._node_set_cause(vertex, since_s, fails=fails)
        if vertex.kind == DISK:
            return self._full_disk_cause(vertex, since_s, Reason(ReasonCode.FULL if fails else ReasonCode.LOW_ON_SPACE))
        if vertex.kind == LEADER_LOCK:
            return _Cause(Reason(ReasonCode.LOCK_NOT_RENEWED), CONTROL_PLANE, since_s)
        if vertex.kind == SIDECAR:
            injector = self.health.graph.direct_dependencies(vertex)[0].target
            created_s = float(self.state.pod_created_s[self.intrinsic.uninjected_pods(vertex)].min())
            return _Cause(Reason(ReasonCode.NOT_INJECTED, injector.title), injector, created_s)
        if vertex.kind == VOLUME_SERVER:
            return _Cause(Reason(ReasonCode.SERVER_RECOVERS), vertex, float(np.nextafter(since_s, 0.0)))
        if vertex.kind == WRONG_ADDRESS:
            return _Cause(Reason(ReasonCode.NO_SUCH_SERVICE))
        if vertex.kind == PROJECTION:
            return _Cause(Reason(ReasonCode.NO_CHANNEL_EVENTS))
        if vertex.kind == LINK:
            return _Cause(Reason(ReasonCode.LINK_CUT) if fails else Reason(ReasonCode.LINK_DEGRADED))
        if vertex == CONTROL_PLANE:
            if stopped := explain_stopped_component(self.state):
                return _Cause(stopped)
            effects = (FaultEffect.STOPS_COMPONENTS, FaultEffect.STOPS_ETCD, FaultEffect.SLOWS_DOWN)
            fault = self._active_fault(since_s, effects=effects)
            roles = control_plane_roles(self.state, self.health.model)
            control_plane_nodes = (Vertex(NODE, "", self.state.nodes[row].name) for row in roles.api_servers)
            if fault is None and (node := self.intrinsic.last_down(control_plane_nodes, since_s)):
                return _Cause(Reason(ReasonCode.CONTROLLERS_RAN_ON, node.name), node, since_s)
            return _Cause(_with_fault(Reason(ReasonCode.CONTROL_PLANE_DOWN), fault))
        if self.intrinsic.over_quota_s.get(vertex, np.inf) <= since_s:
            return _Cause(Reason(ReasonCode.DATABASE_AT_QUOTA))
        return self._pod_set_cause(vertex, since_s, fails=fails)

    def _leaderless_cause(self, group: Vertex, since_s: float) -> _Cause:
        """Explain why a group with quorum has no leader: the latest fault that affects its members."""
        members = self.intrinsic.members(group)
        change = np.searchsorted(members.times_s, since_s, side="right") - 1
        node, pod = members.node[change], members.pod[change]

        def is_felt(fault: Degradation) -> bool:
            if fault.action == DISK_SLOW:
                return bool(fault.near.has(node, pod).any())
            return bool(fault.affects_link(node[:, None], pod[:, None], node, pod).any())

        faults = (fault for fault in self.timeline.degradations if fault.action in RAFT_FAULT_ACTIONS)
        relevant = [fault for fault in faults if fault.begin_s <= since_s < fault.end_s and is_felt(fault)]
        if not relevant:
            return _Cause(_because(Reason(ReasonCode.NO_LEADER), Reason(ReasonCode.ELECTION_TIMEOUT)))
        code = ReasonCode.MEMBER_LINKS_CUT if relevant[-1].severs else ReasonCode.MEMBER_LINKS_DEGRADED
        if relevant[-1].action == DISK_SLOW:
            code = ReasonCode.MEMBER_DISKS_SLOW
        return _Cause(_because(Reason(ReasonCode.NO_LEADER), Reason(code)), degradation_vertex(relevant[-1]), since_s)

    def _full_disk_cause(self, vertex: Vertex, since_s: float, symptom: Reason) -> _Cause:
        """Explain why the node disk or network volume *vertex* has had this *symptom* (full or low) since *since_s*.

        If WAL retained for a stopped standby fills it, the cause leads on to why the standby stopped.
        """
        state, node = self.state, self.state.node_index.get(vertex.name) if vertex.kind == DISK else None
        fillings = state.records.get_or_create(ReplicationSlotStates).fillings(since_s)
        standby_pvcs = {*f.standbys for f in fillings if f.primary.node == node or f.primary.claim == vertex.key}
        times_s, pods, steps = self.intrinsic.serving_changes
        stops = (steps < 0) & (times_s <= since_s) & bool(standby_pvcs)
        for stopped_s, pod in sorted(zip(times_s[stops].tolist(), pods[stops].tolist(), strict=True), reverse=True):
            template = state.template_of(pod)
            if any(key in standby_pvcs for key in template.claim_keys):
                cause = self._pod_cause(pod, stopped_s)
                wal = cause.reason.wrap(ReasonCode.FILLED_BY_WAL, state.pod_names[pod])
                following = cause.vertex or self.intrinsic.pod_workloads[pod]
                return cause._replace(reason=_because(symptom, wal), vertex=following, time_s=cause.time_s or stopped_s)
        return _Cause(symptom)

    def _node_cause(self, node: Vertex, since_s: float) -> _Cause:
        """Explain a cordoned, partitioned or failed node, following a failure of its whole domain or zone."""
        if self.intrinsic(node).at(since_s) != FAILS:
            fault = self._active_fault(since_s, node.name)
            reason = Reason(ReasonCode.FAULT_UNDER_WAY, fault.action) if fault else Reason(ReasonCode.NODE_CORDONED)
            return _Cause(reason)
        if at(*self.timeline.levels("cut_off", node.name), since_s) > 0:
            cuts = (cut for cut in self.timeline.degradations if cut.severs and cut.is_active_at(np.array(since_s)))
            link = next((Vertex(LINK, "", cut.fault) for cut in cuts if cut.near.nodes), None)
            return _Cause(Reason(ReasonCode.NODE_PARTITIONED), link, since_s)
        fault = self._active_fault(since_s, node.name)
        if fault and fault.domain and self.intrinsic(domain := Vertex(DOMAIN, "", fault.domain)).at(since_s) == FAILS:
            return _Cause(Reason(ReasonCode.DOMAIN_DOWN, domain.name), domain, since_s)
        row = self.state.node_index.get(node.name, PENDING)
        zone = Vertex(ZONE, "", node_zone(self.state.nodes[row]))
        if zone.name and len(self.intrinsic.nodes(zone)) > 1 and self.intrinsic(zone).at(since_s) == FAILS:
            return _Cause(Reason(ReasonCode.ZONE_DOWN, zone.name), zone, since_s)
        return _Cause(_with_fault(Reason(ReasonCode.NODE_DOWN, "it"), fault))

    def _node_set_cause(self, vertex: Vertex, since_s: float, *, fails: bool) -> _Cause:
        """Explain the state of a zone, failure domain, volume, or consensus group that runs on nodes.

        *vertex* has been down since *since_s* if *fails*, and degraded otherwise.
        """
        if vertex.kind == VOLUME and not fails and self.intrinsic.full_pvc_state(vertex).at(since_s):
            return self._full_disk_cause(vertex, since_s, Reason(ReasonCode.FULL))
        nodes, node = self.intrinsic.nodes(vertex), self.intrinsic.failed_node(vertex, since_s)
        if vertex.kind in (ZONE, DOMAIN):
            if fails:
                return _Cause(Reason(ReasonCode.ALL_NODES_DOWN))
            return _Cause(Reason(ReasonCode.SOME_NODES_DOWN), node, since_s)
        if vertex.kind == GROUP:
            symptom = _SYMPTOMS[GROUP][fails]
            if node is None:
                return _Cause(symptom)
            return _Cause(_because(symptom, Reason(ReasonCode.NODE_DOWN, node.name)), node, since_s)
        lost = self.intrinsic.lost_volumes.get(vertex.key, ())
        if node is None and not fails and any(volume.lost_s <= since_s < volume.replaced_s for volume in lost):
            return _Cause(Reason(ReasonCode.VOLUME_EMPTY))
        if node is not None:
            code = ReasonCode.VOLUME_ON_NODE if len(nodes) == 1 else ReasonCode.VOLUME_UNREACHABLE
            return _Cause(Reason(code, node.name), node, since_s)
        if fails:
            return _Cause(Reason(ReasonCode.VOLUME_GONE))
        return _Cause(Reason(ReasonCode.DISK_FULL), Vertex(DISK, "", nodes[0].name), since_s)

    def _find_idle_backend(self, service: Vertex) -> Vertex | None:
        """Return a workload behind *service* if all of them are scaled to zero."""
        graph = self.health.graph
        workloads = graph.backends.get(service, ())
        is_off = workloads and all(is_scaled_to_zero(self.state, graph, workload) for workload in workloads)
        return workloads[0] if is_off else None

    def _explain_terminating(self, vertex: Vertex) -> Reason | None:
        """Name a pod of *vertex* that the snapshot shows Terminating on a Ready node, if it has no other pods."""
        pods, reported = self.intrinsic.pods(vertex), self.state.cluster.pods
        first = [pod for pod in pods if pod < len(reported)]
        if not first or not all(reported[pod].terminating for pod in first):
            return None
        node = int(self.state.pod_node[first[0]])
        is_on_ready_node = node >= 0 and self.state.nodes[node].ready
        return Reason(ReasonCode.TERMINATING_AT_START, self.state.pod_key(first[0])) if is_on_ready_node else None

    def _pod_set_cause(self, vertex: Vertex, since_s: float, *, fails: bool) -> _Cause:
        """Explain a Service, workload or consensus group by the last of its pods to stop serving.

        *vertex* has been down since *since_s* if *fails*, and degraded otherwise.
        """
        symptom = _SYMPTOMS.get(vertex.kind, _WORKLOAD_SYMPTOMS)[fails]
        if vertex not in self._stops:
            self._stops[vertex] = self.intrinsic.pod_stops(vertex)
        times_s, pods = self._stops[vertex]
        if not self.intrinsic.pods(vertex):
            service = self.intrinsic.services.get(vertex.key) if vertex.kind == SERVICE else None
            if service and (names := find_unresolved_target_ports(self.state, service)):
                return _Cause(Reason(ReasonCode.NO_NAMED_PORT, details={"names": tuple(names)}))
            if idle := self._find_idle_backend(vertex):
                return _Cause(Reason(ReasonCode.BACKEND_SCALED_TO_ZERO, idle.key, {"workload": idle}))
            return _Cause(Reason(ReasonCode.SELECTS_NO_POD) if vertex.kind == SERVICE else Reason(ReasonCode.NO_PODS))
        if not len(times_s) or times_s[0] > since_s:
            full = (disk for pod in self.intrinsic.pods(vertex) if (disk := self._full_disk(pod, since_s)))
            disk = next(full, None)
            if disk is None:
                return _Cause(self._explain_terminating(vertex) or symptom.wrap(ReasonCode.FROM_THE_START))
            return _Cause(Reason(ReasonCode.CANNOT_WRITE), disk, since_s)
        stopped_s = float(times_s[times_s <= since_s][-1])
        causes = [(pod, self._pod_cause(pod, stopped_s)) for pod in pods[times_s == stopped_s].tolist()]
        pod, cause = min(causes, key=_cause_priority)
        workload = self.intrinsic.pod_workloads[pod]
        events = self.timeline.events if vertex.kind == GROUP else ()
        if any(event.reason == VOTER_LOST and event.related == vertex.name for event in events):
            symptom = symptom.wrap(ReasonCode.MEMBERS_WITHOUT_LOG)
        following = cause.vertex or (None if workload == vertex else workload)
        reason = _because(symptom, cause.reason.wrap(ReasonCode.ABOUT_POD, self.state.pod_names[pod]))
        return cause._replace(reason=reason, vertex=following, time_s=cause.time_s or stopped_s)

    def _pod_cause(self, pod: int, stopped_s: float) -> _Cause:
        """Explain why *pod* stopped serving at *stopped_s*."""
        state, workload = self.state, self.intrinsic.pod_workloads[pod]
        node = Vertex(NODE, "", state.nodes[state.pod_node[pod]].name)
        if self.intrinsic(node).at(stopped_s) == FAILS:
            return _Cause(Reason(ReasonCode.RUNS_ON, node.name), node, stopped_s)
        for cut in self.timeline.degradations:
            if cut.severs and cut.far is None and pod in cut.near.pods and cut.is_active_at(np.array(stopped_s)):
                return _Cause(Reason(ReasonCode.IS_PARTITIONED), Vertex(LINK, "", cut.fault), stopped_s)
        events = [e for e in self._events[state.pod_key(pod)] if stopped_s - EVENT_LOOKBACK_S <= e.time_s <= stopped_s]
        event = next((e for e in reversed(events) if e.time_s > self._started_s(pod, stopped_s)), None)
        if cause := self._probe_cause(pod, stopped_s, event):
            return cause
        if disk := self._full_disk(pod, stopped_s):
            return _Cause(Reason(ReasonCode.EXITS_ON_FULL_DISK), disk, stopped_s)
        if event and event.reason == "Evicted" and event.resource not in ("", "memory"):
            if self.intrinsic(disk := Vertex(DISK, "", node.name)).at(event.time_s):
                return _Cause(Reason(ReasonCode.IS_EVICTED_BY_DISK_PRESSURE), disk, event.time_s)
            return _Cause(Reason(ReasonCode.EXCEEDS_STORAGE_LIMIT))
        known = STOP_REASONS.get(event.reason) if event else None
        if event and event.probe:
            known = Reason(ReasonCode.FAILS_PROBE, details={"probe": event.probe})
        reason = known or Reason(ReasonCode.STOPS)
        if fault := self._active_fault(stopped_s, state.pod_key(pod), workload.key):
            return _Cause(_with_fault(reason, fault))
        if fault := self._active_fault(stopped_s, node.name):
            return _Cause(_with_note(reason, f"{fault.action} of {node.name}"), node, stopped_s)
        return _Cause(
            known or _with_fault(reason, self._active_fault(stopped_s, effects=(FaultEffect.CHANGES_OBJECTS,)))
        )

    def _probe_cause(self, pod: int, stopped_s: float, event: Event | None) -> _Cause | None:
        """Return the dependency failure that made *pod* fail a probe or exit at *stopped_s*, or None.

        *event* is the latest Event since the pod started that can explain a stop, if there is one.
        """
        workload = self.intrinsic.pod_workloads[pod]
        serves = at(*self.timeline.changes("pod_serving").for_row(pod), stopped_s) > 0
        without_dns = cut_off = None
        for dependency in self.health.graph.direct_dependencies(workload):
            target = dependency.target.title
            if dependency.older_than_s is not None:
                lags = self.state.records.get_or_create(Lags)
                if not lags.was_too_old(dependency, event.time_s if event else stopped_s):
                    continue
                target += f" with a maximum lag of {human_duration(dependency.older_than_s)}"
            if dependency.kind == READY and serves:
                time_s, reason = stopped_s, Reason(ReasonCode.FAILS_READINESS_PROBE, target)
            elif dependency.kind == ALIVE and event and event.probe:
                time_s, reason = event.time_s, Reason(ReasonCode.FAILS_LIVENESS_PROBE, target)
            elif dependency.ends_after_s is not None and event and event.reason == DEPENDENCY_LOST:
                time_s, reason = event.time_s, Reason(ReasonCode.EXITS_WITHOUT, target)
            else:
                continue
            for moment_s in (time_s, float(np.nextafter(time_s, 0.0))):
                if self.states.target_state(dependency).at(moment_s) == FAILS:
                    return self._follow_dependency(dependency, moment_s, reason)
            cut_off = cut_off or self._partition_cause(pod, dependency, time_s, reason)
            if self.health.graph.uses_cluster_dns(workload) and dependency.target.kind in (SERVICE, *HOST_KINDS):
                lookup = next(edge for edge in self.health.graph.direct_dependencies(workload) if edge.target == DNS)
                if without_dns is None and self.states.target_state(lookup).at(time_s) == FAILS:
                    without_dns = self._follow_dependency(lookup, time_s, reason.wrap(ReasonCode.LOOKUP_FAILS))
                cut_off = cut_off or self._partition_cause(pod, lookup, time_s, reason.wrap(ReasonCode.NEEDS_LOOKUP))
        return without_dns or cut_off

    def _partition_cause(self, pod: int, dependency: Dependency, time_s: float, reason: Reason) -> _Cause | None:
        """Return as the cause the partition that blocks *pod* from the target of *dependency* at *time_s*, or None.

        Other pods of its workload may be unaffected. *reason* says how the pod is affected, and is extended with the
        partition.
        """
        for directly in (True, False):
            code = ReasonCode.CUT_OFF_FROM_DEPENDENCY if directly else ReasonCode.DEPENDENCY_DOWN_ON_THIS_SIDE
            for partition in self.health.partitions:
                steps = partition.blocked_state([pod], dependency, directly=directly)
                for moment_s in (time_s, float(np.nextafter(time_s, 0.0))):
                    if steps.at(moment_s) == FAILS:
                        link = Vertex(LINK, "", partition.cut.fault)
                        return _Cause(reason.wrap(code, caller="it"), link, moment_s, dependency)
        return None

    def _full_disk(self, pod: int, time_s: float) -> Vertex | None:
        """Return the node disk or PVC of *pod* that is full at *time_s*, or None."""
        node = int(self.state.pod_node[pod])
        disk = Vertex(DISK, "", self.state.nodes[node].name) if node != PENDING else None
        if disk and self.intrinsic(disk).at(time_s) == FAILS:
            return disk
        template = self.state.template_of(pod)
        volumes = (Vertex(VOLUME, template.namespace, claim) for claim in template.claims)
        return next((volume for volume in volumes if self.intrinsic.full_pvc_state(volume).at(time_s)), None)

    def _started_s(self, pod: int, before_s: float) -> float:
        """Return the last time before *before_s* at which the containers of *pod* started; 0 if none."""
        times_s, running = self.timeline.changes("pod_running").for_row(pod)
        return float(max(times_s[(running > 0) & (times_s < before_s)], default=0.0))

    @cached_property
    def _events(self) -> dict[str, list[Event]]:
        """The Events that explain why a pod stops, by pod key."""
        stops = (e for e in self.timeline.events if e.reason in (*STOP_REASONS, DEPENDENCY_LOST) or e.probe)
        return group_by(stops, lambda event: event.name)

    @cached_property
    def _faults(self) -> dict[str, list[FaultEvent]]:
        """The start and end events of faults, by target name. The empty name maps to all of them."""
        faults = defaultdict[str, list[FaultEvent]](list)
        for event in self.timeline.fault_events:
            for target in ("", *event.targets):
                faults[target].append(event)
        return faults

    @cached_property
    def _fault_effects(self) -> frozenset[FaultEffect | None]:
        return frozenset(event.effect for event in self.timeline.fault_events)

    def _active_fault(self, time_s: float, *targets: str, effects: tuple[FaultEffect, ...] = ()) -> FaultEvent | None:
        """Return the latest fault that is active at *time_s*, filtered by *targets* and *effects* if given."""
        if effects and self._fault_effects.isdisjoint(effects):
            return None
        events = (event for target in targets or ("",) for event in self._faults[target] if event.time_s <= time_s)
        last = {event.fault: event for event in events if not effects or event.effect in effects}
        return max((event for event in last.values() if event.begins), key=lambda event: event.time_s, default=None)


_WORKLOAD_SYMPTOMS = (Reason(ReasonCode.FEWER_READY_PODS), Reason(ReasonCode.NO_READY_POD))
_SYMPTOMS = {  # the symptoms of a degraded and of a failed object
    SERVICE: (Reason(ReasonCode.FEWER_ENDPOINTS), Reason(ReasonCode.NO_READY_ENDPOINT)),
    GROUP: (Reason(ReasonCode.FEWER_MEMBERS), Reason(ReasonCode.NO_QUORUM)),
}


def _cause_priority(pod_cause: tuple[int, _Cause]) -> tuple[bool, Vertex]:
    """Return a sort key for pods that stop together, preferring a cause that leads to another object."""
    return pod_cause[1].vertex is None, pod_cause[1].vertex or Vertex("", "", "")


def _because(symptom: Reason, cause: Reason) -> Reason:
    return symptom.wrap(ReasonCode.BECAUSE, other=cause)


def _with_note(reason: Reason, note: str) -> Reason:
    return reason.wrap(ReasonCode.WITH_NOTE, note=note) if note else reason


def _with_fault(reason: Reason, fault: FaultEvent | None) -> Reason:
    return _with_note(reason, fault.action) if fault else reason


def explain_dependency(dependency: Dependency) -> Reason:
    """Explain why the source of the dependency does not work without its target."""
    target = dependency.target.title
    if is_selector(dependency):
        return Reason(ReasonCode.SELECTS_WORKLOAD, target)
    if dependency.source.kind in OPERATOR_KINDS or dependency.target.kind == LEADER_LOCK:
        return Reason(ReasonCode.VERBATIM, target, {"message": dependency.why})
    if dependency.target.kind in OPERATOR_KINDS:
        return Reason(ReasonCode.VOLUME_HANGS, target)
    if (dependency.source.kind, dependency.target.kind) == (SERVICE, NODE):
        return Reason(ReasonCode.ENDPOINT_ON_NODE, dependency.target.name)
    if dependency.source.kind == SERVICE:
        return Reason(ReasonCode.ALIAS_OF, target)
    if dependency.origin == INFERRED and not dependency.why:
        return Reason(ReasonCode.MAY_DEPEND_ON, target)
    is_declared_dns = dependency.target == DNS and dependency.origin == FROM_MODEL
    if dependency.origin == INFERRED or dependency.target.kind == ENTRY or not dependency.is_certain or is_declared_dns:
        return Reason(ReasonCode.VERBATIM, target, {"message": dependency.why})
    if dependency.group and dependency.origin == FROM_MODEL:
        return Reason(ReasonCode.DEPENDS_ON_GROUP, target, {"count": dependency.enough, "group": dependency.group})
    return Reason(ReasonCode.DEPENDS_ON, target)


def immediate_reason(chain: list[CausalStep]) -> Reason:
    """Return the first reason of the chain; for a Service that fails with its workload, the workload's."""
    return next(step.reason for step in chain if not (step.dependency and is_selector(step.dependency)))
