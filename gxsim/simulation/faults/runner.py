"""Start and end faults at their scheduled times, and run workflows of faults."""

import math
from collections.abc import Callable, Sequence

import simpy

from gxsim.errors import InvariantError
from gxsim.kube.state.fault_runs import FaultKey, FaultRun, FaultRuns
from gxsim.kube.state.timeline import FaultEvent, Timeline
from gxsim.model.base.table import SOONEST_S
from gxsim.model.spec.fault import Fault
from gxsim.model.spec.model import Model
from gxsim.simulation.engine.components import COMPONENTS, Components
from gxsim.simulation.faults.injections import Injection, build_injections, next_occurrence
from gxsim.simulation.faults.kinds import FaultContext, FaultKind
from gxsim.simulation.faults.targets import RaftLeader, find_leader
from gxsim.util.rng import NO_OBJECT, Streams

RETRY_INTERVAL_S = 5.0  # how long an operator or chaos tool waits after a failed request
MAX_LEADER_WAIT_S = 60.0  # several elections; a group that takes longer is down, and the fault then hits nothing


class FaultRunner:
    """Starts and ends the faults of a run. Active and pending faults are in the state, so a copy can resume them."""

    def __init__(
        self,
        faults: Sequence[Fault],
        *,
        env: simpy.Environment,
        components: Components,
        streams: Streams,
        timeline: Timeline,
        settle: Callable[[], None],
        model: Model,
    ):
        """Validate *faults*. *settle* is called after each change, so that the controllers react."""
        self.env, self.components, self.state = env, components, components.state
        self.streams, self.timeline, self.settle = streams, timeline, settle
        self.model = model
        injections = build_injections(self.state, faults, model.failure_domains, model.consensus_groups)
        self.injections = {injection.fault.name: injection for injection in injections}
        self.runs = self.state.records.get_or_create(FaultRuns)

    def start(self) -> None:
        """Resume the state's active and pending faults in their original order, and schedule the new ones."""
        for key, run in sorted(self.runs.by_key.items(), key=lambda entry: entry[1].turn):
            if math.isfinite(run.due_s) and key[0] not in self.injections:
                raise InvariantError(f"fault {key[0]!r} is active in the state but unknown to this run")
            self._set_timer(key, run)
        for name, injection in self.injections.items():
            if name not in self.runs.planned:
                self.runs.planned.add(name)
                for key in injection.run_keys():
                    self._schedule_occurrence(key, 0, 0.0)

    def add_nodes(self, components: Components, first: int) -> None:
        """Continue with the *components* of a cluster that has new nodes from the row *first* on."""
        self.components = components
        for injection in self.injections.values():
            for key in injection.keys_of_new_nodes(self.state, first):
                self._schedule_occurrence(key, 0, float(self.env.now))

    def _schedule_occurrence(self, key: FaultKey, count: int, over_s: float) -> None:
        """Schedule occurrence number *count* of the fault *key*, if any. The previous one ended at *over_s*."""
        self.runs.by_key.pop(key, None)
        injection = self.injections[str(key[0])].resolve(key)
        draw_key = injection.draw_key(self.state, injection.rows[0]) if len(key) > 1 else NO_OBJECT
        following = next_occurrence(injection.fault, count, over_s, self.streams, draw_key)
        if following is not None:
            begin_s = max(following.begin_s, SOONEST_S)
            self._register(key, FaultRun(due_s=begin_s, duration_s=following.duration_s, count=count))

    def _register(self, key: FaultKey, run: FaultRun) -> None:
        """Store *run* as the current occurrence of the fault *key*, and schedule its start."""
        self.runs.by_key[key] = run
        self._set_due(key, run, run.due_s)

    def _set_due(self, key: FaultKey, run: FaultRun, due_s: float) -> None:
        """Schedule the next start or end of *run* at *due_s* (inf for never).

        The order of these calls is recorded, so that a resumed simulation handles simultaneous faults in the same
        order.
        """
        self.runs.turns += 1
        run.due_s, run.turn = due_s, self.runs.turns
        self._set_timer(key, run)

    def _set_timer(self, key: FaultKey, run: FaultRun) -> None:
        """Set a SimPy timer that calls ``_on_due`` when *run* is due, unless it never is."""
        if math.isfinite(run.due_s):
            timeout = self.env.timeout(max(0.0, run.due_s - self.env.now))
            timeout.callbacks.append(lambda _: self._on_due(key, run))

    def _on_due(self, key: FaultKey, run: FaultRun) -> None:
        """Start the fault *key* if it is pending, or end it if it is active.

        An operator action is retried while the API server is down.
        """
        injection, now = self.injections[str(key[0])].resolve(key), float(self.env.now)
        if injection.kind is None:
            self._on_workflow_due(key, run, injection)
        elif injection.kind.by_operator and not self._is_api_available(injection.kind, run):
            run.refused_s = min(run.refused_s, now)
            self._set_due(key, run, now + RETRY_INTERVAL_S)
        elif run.open:
            self._end(key, run, injection, injection.kind)
        elif injection.is_for_removed_node(self.state):
            del self.runs.by_key[key]
        elif injection.fault.selector.leader_of:
            self._begin_on_leader(key, run, injection, injection.kind)
        else:
            self._begin(key, run, injection, injection.kind)

    def _begin_on_leader(self, key: FaultKey, run: FaultRun, injection: Injection, kind: FaultKind) -> None:
        """Start the fault on the current leader of its group, or try again soon if there is none."""
        now, name = float(self.env.now), injection.fault.selector.leader_of
        group = next(group for group in self.model.consensus_groups if group.name == name)
        leader = find_leader(self.timeline.until(now), self.model, group, self.streams)
        if leader is None:
            run.leaderless_s = min(run.leaderless_s, now)
            if now - run.leaderless_s < MAX_LEADER_WAIT_S:
                self._set_due(key, run, now + RETRY_INTERVAL_S)
                return
        self._begin(key, run, injection, kind, leader)

    def _is_api_available(self, kind: FaultKind, run: FaultRun) -> bool:
        """Return True if the API server can serve the request that starts or ends *run*.

        Starting a fault that only deletes objects also works while etcd is over its quota.
        """
        return self.components.api_reads if kind.only_deletes and not run.open else self.components.api_up

    def _begin(
        self, key: FaultKey, run: FaultRun, injection: Injection, kind: FaultKind, leader: RaftLeader | None = None
    ) -> None:
        """Start the fault on newly selected targets, let the controllers react, and schedule its end.

        An instantaneous fault finishes at once.
        """
        now, run.refused_s = float(self.env.now), math.inf
        run.targets = tuple(injection.select_targets(self.state, self.streams, run.count, leader))
        if kind.targets == "nodes" and not run.targets:
            self.runs.missed.add(injection.fault.name)
        context = FaultContext(injection.fault, injection.parameters, self.components, float(self.env.now))
        for target in kind.groups(run.targets):
            kind.begin(context, target)
        self._record(injection, kind, run.targets, begins=True)
        self.settle()
        if kind.end is None:
            self._on_finished(key, run)
            return
        run.open = True
        self._set_due(key, run, math.inf if run.duration_s is None else now + run.duration_s)
        if run.duration_s is None and self._is_step(key):
            self._on_step_finished(key[:-1])  # the workflow continues while this fault stays active

    def _end(self, key: FaultKey, run: FaultRun, injection: Injection, kind: FaultKind) -> None:
        """End the fault on the targets that it started on, let the controllers react, and schedule what follows it."""
        assert kind.end is not None
        context = FaultContext(injection.fault, injection.parameters, self.components, float(self.env.now))
        for target in kind.groups(run.targets):
            kind.end(context, target)
        self._record(injection, kind, run.targets, begins=False)
        self.settle()
        self._on_finished(key, run)

    def _on_finished(self, key: FaultKey, run: FaultRun) -> None:
        """Continue the workflow of a finished step, or schedule the next occurrence of a finished fault."""
        if self._is_step(key):
            del self.runs.by_key[key]
            self._on_step_finished(key[:-1])
        else:
            self._schedule_occurrence(key, run.count + 1, float(self.env.now))

    def _record(self, injection: Injection, kind: FaultKind, targets: Sequence[int], *, begins: bool) -> None:
        """Add the start or end of a fault on the rows *targets* to the Timeline."""
        state = self.state
        names: dict[str, Callable[[int], str]] = {
            "nodes": lambda row: state.nodes[row].name,
            "pods": state.pod_key,
            "workloads": lambda row: state.owners[row].key,
            "components": COMPONENTS.__getitem__,
        }
        name = names.get(kind.targets)
        event = FaultEvent(
            time_s=float(self.env.now),
            fault=injection.fault.name,
            action=kind.action,
            effect=kind.effect,
            by_operator=kind.by_operator,
            phrase=kind.begins if begins else kind.ends,
            targets=tuple(name(target) for target in targets) if name else (),
            begins=begins,
            domain=next(iter(injection.fault.selector.failure_domains), ""),
        )
        self.timeline.add(event)

    # ---- workflows ----------------------------------------------------------------------------------------------

    def _is_step(self, key: FaultKey) -> bool:
        """Return True if *key* refers to a step of a workflow."""
        return len(key) > 1 and self.injections[str(key[0])].kind is None

    def _on_workflow_due(self, key: FaultKey, run: FaultRun, workflow: Injection) -> None:
        """Start the first or all steps of *workflow*, or start or finish a ``suspend`` pause."""
        if run.open:
            self._on_finished(key, run)
            return
        run.open, now = True, float(self.env.now)
        if workflow.fault.action == "suspend":
            self._set_due(key, run, now + (run.duration_s or 0.0))
            return
        self._set_due(key, run, math.inf)
        for i in range(1 if workflow.fault.action == "serial" else len(workflow.steps)):
            self._begin_step(key, run, workflow, i)

    def _begin_step(self, key: FaultKey, run: FaultRun, workflow: Injection, i: int) -> None:
        """Schedule step *i* of *workflow*. Its ``at`` is relative to now."""
        step = workflow.steps[i].fault
        due_s = float(self.env.now) + step.at_s
        self._register((*key, i), FaultRun(due_s=due_s, duration_s=step.duration_s, count=run.count))

    def _on_step_finished(self, key: FaultKey) -> None:
        """Count a finished step of the workflow *key*. Finish the workflow, or start its next step if it is serial."""
        run, workflow = self.runs.by_key[key], self.injections[str(key[0])].resolve(key)
        run.steps_over += 1
        if run.steps_over == len(workflow.steps):
            self._on_finished(key, run)
        elif workflow.fault.action == "serial":
            self._begin_step(key, run, workflow, run.steps_over)
