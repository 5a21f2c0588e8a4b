"""The simulation loop: sleep until something is due, reconcile the controllers, check invariants and record."""

import math
from collections.abc import Callable, Generator, Sequence
from typing import Any

import numpy as np
import simpy

from gxsim.errors import InvariantError, ScenarioError
from gxsim.kube.controllers.common.sync_offsets import SyncOffsets, draw_sync_offsets
from gxsim.kube.controllers.node.lease import Leases
from gxsim.kube.controllers.node.taint_eviction import MIN_POD_LIFETIME_S
from gxsim.kube.scheduler.queue import Framework
from gxsim.kube.state import PHASE_FAILED, ClusterState, Event, Owner, pod_workload_key
from gxsim.kube.state.cluster_state import InvariantChecker
from gxsim.kube.state.records import TOLERANCE_S, NodeLogCursor
from gxsim.kube.state.timeline import LevelKey, Timeline
from gxsim.loader.cost_warnings import LONG_S, REJECTED_POD_S, warn_of_cost
from gxsim.loader.files.size_limits import MAX_PODS, format_limit
from gxsim.model.k8s.cluster import Workload
from gxsim.model.k8s.control_plane import Kubelet
from gxsim.model.spec.fault import Fault
from gxsim.simulation.engine.components import Components
from gxsim.simulation.engine.fast_forward import Clock, FastForward, PassiveTimeout
from gxsim.simulation.engine.node_joins import join_nodes
from gxsim.simulation.engine.setup import Setup
from gxsim.simulation.engine.wakeups import Wakeups
from gxsim.simulation.faults.kinds import FaultContext, FaultKind, find_fault_kind
from gxsim.simulation.faults.parameters import read_parameters
from gxsim.simulation.faults.runner import FaultRunner
from gxsim.util.progress import SIMULATE, step
from gxsim.util.rng import Streams

END_CHECK_INTERVAL_S = 60.0  # how often a run checks whether it can end early
MAX_ROUNDS = 10_000  # limits both the reconcile rounds in one settle and the settles at one instant
PODS_PER_CHECK = 1_000
LATE_ROUND = 500  # reconcile rounds within one instant, after which a loop is suspected


class Simulation:
    """One run of *state* under *faults*.

    Pass *phases* to fix the timer offsets that are otherwise random. The state holds everything that decides the rest
    of a run, so a run that starts from a copy taken at *start_s* continues exactly like the original.
    """

    def __init__(
        self,
        state: ClusterState,
        *,
        framework: Framework,
        streams: Streams,
        setup: Setup | None = None,
        faults: Sequence[Fault] = (),
        phases: SyncOffsets | None = None,
        start_s: float = 0.0,
    ):
        self.state, self.streams = state, streams
        self._setup = setup = setup or Setup()
        self.control_plane, self.kubelet = setup.control_plane, setup.kubelet
        phases = phases or draw_sync_offsets(streams, state, self.control_plane, self.kubelet)
        self.env = Clock(start_s)
        self.timeline = Timeline(state)
        self.leases = state.records.get_or_create(Leases, lambda: Leases(phases.leases_s, self.kubelet.lease_renew_s))
        self.components = Components(
            state, setup, framework=framework, streams=streams, leases=self.leases, phases=phases
        )
        self.faults = FaultRunner(
            faults,
            env=self.env,
            components=self.components,
            streams=streams,
            timeline=self.timeline,
            settle=self.settle,
            model=setup.model,
        )
        self._wakeups = Wakeups(state)
        self._steady_inputs: tuple[bytes, ...] | None = None
        self._checker = InvariantChecker(state)
        self._fast_forward = FastForward(self.components, self._setup.routine_jobs_s)
        self._rejections = RejectionLoopGuard(state, faults, start_s, self.kubelet)
        self._wake = self.env.event()
        self._next_step: simpy.Event | None = None
        self._loops: list[Generator[Any, Any]] = []
        self._nodes = NodeLogCursor()

    # ---- actions of an operator or a test -----------------------------------------------------------------------

    def at(self, time_s: float, act: Callable[[Simulation], None]) -> None:
        """Schedule the callback *act* to be called once, with this simulation as its argument, at *time_s*."""
        self.env.process(self._once(time_s, act))

    def begin(self, fault: Fault, target: int) -> None:
        """Start *fault* now on the row *target*, ignoring the fault's own schedule."""
        kind, context = self._context(fault)
        for group in kind.groups([target]):
            kind.begin(context, group)

    def end(self, fault: Fault, target: int) -> None:
        """End *fault* now on the row *target*."""
        kind, context = self._context(fault)
        if kind.end is not None:
            for group in kind.groups([target]):
                kind.end(context, group)

    def _context(self, fault: Fault) -> tuple[FaultKind, FaultContext]:
        """Return the type of *fault*, and the context to pass to that type's ``begin`` or ``end`` now."""
        kind = find_fault_kind(fault, "fault")
        parameters = read_parameters(kind, fault, "fault")
        return kind, FaultContext(fault, parameters, self.components, float(self.env.now))

    def create(self, workload: Workload) -> int:
        """Create *workload* and return its owner row. Its controller creates the pods."""
        return self.state.add_owner(Owner.from_workload(workload, created_s=float(self.env.now)))

    def _once(self, time_s: float, act: Callable[[Simulation], None]) -> Generator[Any, Any]:
        """Wait until *time_s*, run the callback *act*, and let the controllers react. This is a SimPy process."""
        yield self.env.timeout(time_s - self.env.now)
        act(self)
        self.settle()

    # ---- the main loop ------------------------------------------------------------------------------------------

    def run(
        self,
        until_s: float,
        progress: Callable[[float], None] | None = None,
        *,
        is_over: Callable[[float], bool] | None = None,
    ) -> Timeline:
        """Simulate until *until_s* and return the Timeline.

        *progress* is called periodically with the current time. *is_over* is called once per simulated minute and can
        end the run early.
        """
        self.settle()
        self.components.storage.look_ahead(until_s)
        self._loops.append(self._main_loop(until_s))
        self.env.process(self._loops[-1])
        self.faults.start()
        if progress:
            self.env.process(self._report_progress(until_s, progress))
        share_done = (lambda: self.env.now / until_s) if 0 < until_s < math.inf else None
        with step(SIMULATE, "cluster", share_done):
            self.env.run(until=until_s if is_over is None else self.env.process(self._wait_for_end(until_s, is_over)))
        self._checker.check()
        self.timeline.close(float(self.env.now))
        return self.timeline

    def close(self) -> None:
        """Break the reference cycles of a finished run, so that its state is freed without the garbage collector."""
        for loop in self._loops:
            loop.close()
        del self.faults

    def _wait_for_end(self, until_s: float, is_over: Callable[[float], bool]) -> Generator[Any, Any]:
        """Wait until *until_s*, or until *is_over* returns True (SimPy process)."""
        while self.env.now < until_s and not is_over(float(self.env.now)):
            yield PassiveTimeout(self.env, min(END_CHECK_INTERVAL_S, until_s - self.env.now))

    def settle(self, *, is_disturbed: bool = True) -> None:
        """Reconcile all active controllers until nothing changes, check invariants and record the state.

        Pass ``is_disturbed=False`` if nothing but the controllers has acted since the last call.
        """
        now = float(self.env.now)
        if is_disturbed:
            self._wakeups.wake_all()
        is_steady = not is_disturbed and self._is_control_plane_steady()
        if not is_steady:
            self.components.update(now)
            if self.components.next_join_s(now) <= now + TOLERANCE_S:
                self._join_nodes(now)
            self._steady_inputs = self.components.steady_inputs()
        for rounds in range(MAX_ROUNDS):
            earlier = len(self.state.events)
            if not self._wakeups.reconcile(self.components.active_controllers(now), now):
                break
            if rounds >= LATE_ROUND:
                check_preemption_loop(self.state, self.state.events[earlier:])
        else:
            raise InvariantError(f"the controllers did not converge at {now} s")
        self._checker.step()
        self._fast_forward.record_step(now, is_disturbed=is_disturbed)
        self.timeline.record(now)
        self.timeline.refusal_steps += self.components.evictions.has_refused_at(now)
        levels = {} if is_steady and self._is_control_plane_steady() else self.components.levels(now)
        for key, value in (levels | self._taint_levels()).items():
            self.timeline.level(key, now, value)
        if not self._wake.triggered:
            self._wake.succeed()
        if self._next_step is not None:
            self._next_step.succeed()
            self._next_step = None

    def next_step(self) -> simpy.Event:
        """Return an event for the end of the next ``settle``. Until then, the cluster does not change."""
        if self._next_step is None:
            self._next_step = self.env.event()
        return self._next_step

    def _join_nodes(self, now: float) -> None:
        """Add the nodes that pools have started, and continue with the components of the larger cluster."""
        first = len(self.state.nodes)
        self.components, self._setup = join_nodes(self.components, self._setup, self.streams, now)
        self._fast_forward = FastForward(self.components, self._setup.routine_jobs_s)
        self.faults.add_nodes(self.components, first)
        self.timeline.add_nodes()

    def _is_control_plane_steady(self) -> bool:
        """Return True if neither time nor the controllers have changed the control plane since its last update."""
        return self._steady_inputs is not None and self._steady_inputs == self.components.steady_inputs()

    def _taint_levels(self) -> dict[LevelKey, float]:
        """Return the values to record in the Timeline for the taints of the nodes that have changed.

        Each taint that a node has ever had is keyed by ``("taint", node, key, effect)``. Its value is 1 while it is
        set, and 0 otherwise.
        """
        state, taints, levels = self.state, self.timeline.taints, dict[LevelKey, float]()
        for node in self._nodes.read_new(state.revised_nodes, len(state.nodes)):
            if state.taints[node] or node in taints:
                ever = taints[node] = {*taints.get(node, ()), *state.taints[node]}
                for taint in sorted(ever):
                    key = ("taint", state.nodes[node].name, taint.key, taint.effect)
                    levels[key] = float(taint in state.taints[node])
        return levels

    def _main_loop(self, until_s: float) -> Generator[Any, Any]:
        """Sleep until the next controller is due, then settle or skip its idle retries (SimPy process)."""
        instant, rounds = -1.0, 0
        while True:
            now = float(self.env.now)
            component_due_s = self.components.due(now)
            due_s = min(component_due_s, self._wakeups.due_s(self.components.active_controllers(now), now))
            self._wake = self.env.event()
            if math.isinf(due_s):
                yield self._wake
                continue
            timer = PassiveTimeout(self.env, max(0.0, due_s - now))
            yield timer | self._wake
            if not timer.processed:
                continue
            rounds = rounds + 1 if self.env.now == instant else 0
            instant = float(self.env.now)
            if rounds > MAX_ROUNDS:
                raise InvariantError(f"a controller is repeatedly due at {instant} s")
            if not rounds and self._fast_forward.skip_idle_retries(instant, self.env.peek(), self._wakeups.next_due):
                self._wakeups.wake_all()  # their timers have moved
            else:
                if self._setup.counts_routine_jobs:
                    self._fast_forward.count_routine_jobs(self.env, omit_from_s=self._setup.routine_jobs_until_s)
                self.settle(is_disturbed=component_due_s <= instant + TOLERANCE_S)
                self._rejections.check(instant, until_s)

    def _report_progress(self, until_s: float, progress: Callable[[float], None]) -> Generator[Any, Any]:
        """Call *progress* at each percent of the run (SimPy process)."""
        for time_s in np.linspace(float(self.env.now), until_s, 101)[1:-1]:
            yield PassiveTimeout(self.env, time_s - self.env.now)
            progress(float(time_s))


def check_preemption_loop(state: ClusterState, events: Sequence[Event]) -> None:
    """Raise ScenarioError if *events*, from a late reconcile round, preempt a pod that sets ``nodeName``."""
    for event in (event for event in events if event.reason == "Preempted"):
        pod = next(pod for pod in reversed(range(len(state.pod_names))) if state.pod_key(pod) == event.name)
        if node := state.template_of(pod).node_name:
            problem = f"its pods are preempted in an endless loop because nodeName binds each replacement to {node}"
            raise ScenarioError(pod_workload_key(state, pod), f"{problem}; use a nodeSelector instead")


class RejectionLoopGuard:
    """Counts the new pods that fail without starting or are evicted right after their creation."""

    def __init__(self, state: ClusterState, faults: Sequence[Fault], start_s: float, kubelet: Kubelet):
        self._state = state
        after_s = kubelet.pressure_transition_s + 2 * kubelet.eviction_period_s  # pressure outlasts its cause
        self._ends_s = [fault.at_s + fault.duration_s + after_s for fault in faults if fault.duration_s is not None]
        self._seen, self._seen_s = len(state.pod_names), start_s
        self._count, self._has_warned = 0, False

    def check(self, now: float, until_s: float) -> None:
        """Warn once if most new pods are rejected and simulating that until a fault ends or *until_s* is slow.

        Raise ScenarioError once the number of rejected pods exceeds the limit.
        """
        state, new = self._state, slice(self._seen, None)
        created = len(state.pod_names) - self._seen
        if created < PODS_PER_CHECK or now <= self._seen_s:
            return
        is_rejected = (state.pod_phase[new] == PHASE_FAILED) & np.isnan(state.pod_started_s[new])
        lives_s = state.pod_deleted_s[new] - state.pod_created_s[new]
        is_rejected |= state.pod_disrupted[new] & (lives_s < 2 * MIN_POD_LIFETIME_S)
        rejected = self._seen + np.flatnonzero(is_rejected)
        rate = len(rejected) / (now - self._seen_s)
        self._seen, self._seen_s, self._count = len(state.pod_names), now, self._count + len(rejected)
        if 2 * len(rejected) < created:
            return
        workload = pod_workload_key(state, int(rejected[-1]))
        if self._count > MAX_PODS:
            problem = f"{self._count:,} pods were rejected and recreated, most recently for {workload}"
            raise ScenarioError("horizon", f"{problem}; gxsim simulates {format_limit(MAX_PODS)}")
        expected_pods = rate * (min([until_s, *(end_s for end_s in self._ends_s if end_s > now)]) - now)
        if not self._has_warned and expected_pods * REJECTED_POD_S >= LONG_S:
            self._has_warned = True
            more = f"{round(expected_pods, -3):,.0f}"
            message = f"pods of {workload} keep being rejected and recreated (about {more} more at this rate)"
            if self._count + expected_pods > MAX_PODS:
                message += f", and the run will fail at {MAX_PODS:,} pods"
            warn_of_cost(message, min(expected_pods, MAX_PODS) * REJECTED_POD_S)
