"""Summarise the effects of a rollout: stuck workloads, preempted pods and Service outages."""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache, partial
from math import inf
from typing import NamedTuple

import numpy as np
from msgspec import structs

from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.state.service_status import find_unready_services
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.find_impacts import find_origin, outage_impacts
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.analysis.failures.outage.unprobed_starts import find_unprobed_starts
from gxsim.analysis.fit.placement.place import Placed
from gxsim.analysis.fit.utilisation.meter import LoadMeter, has_load
from gxsim.analysis.fit.utilisation.over_time import find_overloads
from gxsim.analysis.fixes.edits.rollout_orders import RolloutOrders
from gxsim.analysis.fixes.edits.rollout_result import RolloutInterruption, RolloutResult
from gxsim.analysis.fixes.edits.rollout_tables import (
    HeldRolloutRow,
    InterruptedServiceRow,
    PreemptedRow,
    StillWaitingRow,
    UnreadyRolloutRow,
)
from gxsim.analysis.fixes.overlay.rebuild import Key
from gxsim.analysis.inputs.input_summary import pending_pods_table
from gxsim.analysis.inputs.rollout_notes import STALLED, unsettled_note
from gxsim.analysis.inputs.rollout_run import (
    APPLY_AT_S,
    PROGRESS_DEADLINE_S,
    ManifestRollout,
    simulate_rollout_baseline,
    workload_cell,
)
from gxsim.kube.kubelet.image_pulls import Images
from gxsim.kube.kubelet.pod_timing import ASSUMED_START_S
from gxsim.kube.state import PENDING, pod_workload_key, top_owner
from gxsim.kube.state.timeline import Timeline
from gxsim.loader.apply.immutable_fields import RejectedUpdate
from gxsim.loader.case import Case
from gxsim.model.base.notes import GapReason, Note
from gxsim.model.base.object_ref import KindAndName, ObjectRef
from gxsim.model.k8s.cluster import explain_held_back
from gxsim.simulation.dependencies.graph import GROUP, PROVIDER_NAMES, SERVICE, Vertex, service_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import Outage, OutageKind, find_outages, outage_candidates
from gxsim.simulation.dependencies.propagation import FAILS
from gxsim.simulation.dependencies.root_cause import RootCauseFinder
from gxsim.simulation.raft.control_plane_roles import control_plane_roles
from gxsim.simulation.raft.members import member_nodes
from gxsim.simulation.reasons import Reason
from gxsim.simulation.results.node_pools import final_refusal_table, new_node_rows
from gxsim.simulation.results.overloads import Overload
from gxsim.simulation.upgrade import NodeUpgrade, blocked_s
lazy from gxsim.analysis.failures.outage.detectors import detect_run

POSSIBLE_DEPENDENCY, NO_READINESS_PROBE = "possible_dependency", "no_readiness_probe"


class UnstartedPods(NamedTuple):
    """The number of Pending or rejected pods of one workload, and the reason."""

    pods: int
    why: Reason | str
    is_rejected: bool = False


NONE_MISSING = UnstartedPods(0, "")


def summarise_rollout(
    before: Placed, run: ManifestRollout | None, placed: Placed, unchanged: Callable[[], SimulationStart] | None = None
) -> RolloutResult:
    """Summarise what happens between the placements *before* and *placed*.

    *run* is the rollout, or None if none was needed.

    *unchanged* returns the start of a baseline run. Outages that also occur there, such as from an eviction that was
    already due, are reported separately.
    """
    caused, baseline, unprobed = list[RolloutInterruption](), list[RolloutInterruption](), list[Impact]()
    possible = list[RolloutInterruption]()
    if run and unchanged:
        health = Health(run.timeline, run.case.model)
        caused, baseline = _simulated_interruptions(run, health, unchanged)
        if not run.drains.turns:
            unprobed, possible = find_unprobed_starts(health, APPLY_AT_S), _find_possible_interruptions(health, caused)
    gaps = {gap.vertex: gap for gap in caused}
    old_services = {service.key for service in before.state.cluster.services}
    down = old_services.intersection(find_unready_services(placed.state))
    for vertex in map(service_vertex, down.difference(find_unready_services(before.state) if down else ())):
        gaps[vertex] = RolloutInterruption(vertex=vertex, is_permanent=True)
    missing_before, missing_after = _find_missing_pods(before), _find_missing_pods(placed)
    reasons = _find_image_pull_errors(placed) | {name: missing.why for name, missing in missing_after.items()}
    unready = [
        UnreadyRolloutRow(
            workload=KindAndName.of(owner.full_key),
            stuck=is_update,
            unready=pods,
            why=rejection or reasons.get(KindAndName.of(owner.full_key), ""),
        )
        for owner, pods, is_update, rejection in (run.find_unready() if run else ())
    ]
    named = {row.workload for row in unready}
    for name, missing in missing_after.items():
        if name not in named and (increase := missing.pods - missing_before.get(name, NONE_MISSING).pods) > 0:
            unready.append(UnreadyRolloutRow(workload=name, stuck=False, unready=increase, why=missing.why))
    preempted = run.count_preempted() if run else {}
    return RolloutResult(
        placed=placed,
        start=run.start if run else None,
        rolled_out=run is not None,
        took_s=run.duration_s if run else 0.0,
        unready=tuple(unready),
        held=tuple(
            HeldRolloutRow(workload=KindAndName.of(owner.full_key), why=why)
            for owner, why in (run.find_held_back() if run else ())
        ),
        preempted=tuple(PreemptedRow(workload=subject, pods=pods) for subject, pods in preempted.items()),
        preemptors=tuple(run.list_preemptors()) if run else (),
        new_nodes=tuple(new_node_rows(run.state)) if run else (),
        pool_refusals=tuple(final_refusal_table(run.state).records()) if run else (),
        interruptions=tuple(sorted(gaps.values(), key=lambda gap: gap.name)),
        baseline_interruptions=tuple(baseline),
        unprobed=tuple(sorted(impact.name for impact in unprobed)),
        possible_interruptions=tuple(possible),
        orders=(RolloutOrders(run.case, run.start, run.removed_nodes, run.timeline),) if run else (),
        overload_finders=(partial(find_rollout_overloads, run.case, run.timeline),) if run else (),
        impact_finders=(_ImpactFinder(run, unchanged),) if run and unchanged and not run.drains.turns else (),
    )


def build_interrupted_rows(change: RolloutResult) -> Iterator[InterruptedServiceRow]:
    """Yield the rows of ``INTERRUPTED``. A Service has one for its outage, and one for each risk."""
    down, at_risk = Effect.DOWN.value, Effect.AT_RISK.value
    for gap in change.interrupted:
        none_s = gap.downtime_s if gap.is_permanent else gap.observed_s
        yield InterruptedServiceRow(service=gap.name, none_s=none_s, for_good=gap.is_permanent, effect=down, risk="")
    permanent = {gap.name for gap in change.interrupted if gap.is_permanent}
    risks = [(gap.name, gap.observed_s, POSSIBLE_DEPENDENCY) for gap in change.possible_interruptions]
    risks += ((name, ASSUMED_START_S, NO_READINESS_PROBE) for name in change.unprobed)
    for name, downtime_s, risk in risks:
        if name not in permanent:
            yield InterruptedServiceRow(service=name, none_s=downtime_s, for_good=False, effect=at_risk, risk=risk)


def _find_possible_interruptions(health: Health, caused: Sequence[RolloutInterruption]) -> list[RolloutInterruption]:
    """Return the temporary outages of the Services that may depend on those whose interruption is *caused*."""
    if not caused:
        return []
    dependents = health.graph.with_dependents([gap.vertex for gap in caused])
    services = sorted(vertex for vertex in dependents if vertex.kind == SERVICE)
    outages = find_outages(health, from_s=APPLY_AT_S, vertices=services, include_at_risk=True)
    risks = (outage.risk if outage.is_certain else outage for outage in outages)
    return [_as_interruption(risk, ()) for risk in risks if risk and not risk.is_permanent]


@dataclass(frozen=True, slots=True)
class _ImpactFinder:
    """Finds the impacts of *run* when called. A simulation cannot be pickled, so a pickle holds the impacts."""

    run: ManifestRollout
    unchanged: Callable[[], SimulationStart]

    def __call__(self) -> list[Impact]:
        """Return what *run* does to the objects that worked before it, and that the *unchanged* cluster is spared."""
        run, model = self.run, self.run.case.model
        at_rest = replace(run.case, model=replace(model, populations=()))  # a rollout does not follow the request rate
        start = SimulationStart(at_rest, state=run.start.state)

        def observe_baseline() -> ObservedRun:
            return ObservedRun(start, Health(simulate_rollout_baseline(self.unchanged(), run.end_s), model), APPLY_AT_S)

        observed = ObservedRun(start, Health(run.timeline, model), APPLY_AT_S, observe_baseline)
        health = observed.health
        outages = [outage for outage in observed.new_outages if health.status(outage.vertex).at(0.0) != FAILS]
        return [*outage_impacts(outages, health), *detect_run(observed), *find_unprobed_starts(health, APPLY_AT_S)]

    def __reduce__(self) -> tuple[object, ...]:
        return partial, (list, self())


def find_rollout_overloads(case: Case, timeline: Timeline) -> list[Overload]:
    """Return the overloads of the rollout in *timeline*, during which the Model's request rate is constant."""
    populations = tuple(replace(users, profile=(), bursts=()) for users in case.model.populations if not users.trace)
    model = replace(case.model, populations=populations, ledgers=())
    if not has_load(model, timeline.state):
        return []
    return find_overloads(timeline, LoadMeter(model, timeline.state), APPLY_AT_S)


def _find_image_pull_errors(placed: Placed) -> dict[KindAndName, str]:
    """Return why an image cannot be pulled, for each affected workload."""
    state, images, reasons = placed.state, placed.state.records.get_or_create(Images), dict[KindAndName, str]()
    for pod in np.flatnonzero(state.pod_active & ~state.pod_ready & (state.pod_node != PENDING)).tolist():
        if obstacle := images.unpullable(state, state.template_of(pod), state.pod_node.item(pod)):
            reasons.setdefault(workload_cell(state, pod), obstacle.why)
    return reasons


def build_still_waiting_rows(before: Placed, after: Placed) -> Iterator[StillWaitingRow]:
    """Yield a ``STILL_WAITING`` row for each workload with Pending or rejected pods both *before* and *after*."""
    missing_before = _find_missing_pods(before)
    for name, missing in (_find_missing_pods(after) if missing_before else {}).items():
        if name in missing_before:
            yield StillWaitingRow(workload=name, pods=min(missing.pods, missing_before[name].pods), why=missing.why)


def _find_missing_pods(placed: Placed) -> dict[KindAndName, UnstartedPods]:
    """Return the Pending or rejected pods of each workload."""
    state, missing = placed.state, dict[KindAndName, UnstartedPods]()
    reasons = {row.workload: row.diagnosis for row in pending_pods_table(state, placed.case.profile).records()}
    for pod in state.pending_pods():
        name, why = workload_cell(state, pod), reasons.get(pod_workload_key(state, pod), "")
        missing[name] = UnstartedPods(missing.get(name, NONE_MISSING).pods + 1, why)
    rejected = placed.refused()
    owners = {f"{owner.kind} {owner.key}": index for index, owner in enumerate(state.owners if len(rejected) else ())}
    for row in rejected.records():
        top = state.owners[top_owner(state, owners[f"{row.kind} {row.workload}"])]
        name, rejection = KindAndName.of(top.full_key), Reason.rejected(row.why.message, row.why.denial)
        missing[name] = UnstartedPods(missing.get(name, NONE_MISSING).pods + row.missing, rejection, is_rejected=True)
    return missing


def combine_steps(steps: Sequence[RolloutResult]) -> RolloutResult:
    """Merge consecutive changes into one. Problems that a later step solves, such as Pending pods, are dropped."""
    if len(steps) == 1:
        return steps[0]
    interruptions = _merge_interruptions(steps)
    caused = {gap.vertex for gap in interruptions if gap.downtime_s == inf}
    baseline = (gap for step in steps for gap in step.baseline_interruptions if gap.vertex not in caused)
    return RolloutResult(
        placed=steps[-1].placed,
        took_s=sum(step.took_s for step in steps),
        rolled_out=any(step.rolled_out for step in steps),
        unready=tuple(_still_unready(steps)),
        held=tuple(row for step in steps for row in step.held),
        preempted=tuple(row for step in steps for row in step.preempted),
        preemptors=tuple(pair for step in steps for pair in step.preemptors),
        new_nodes=tuple(row for step in steps for row in step.new_nodes),
        drifts=tuple(drift for step in steps for drift in step.drifts),
        pool_refusals=next((step.pool_refusals for step in reversed(steps) if step.start), ()),
        interruptions=tuple(interruptions),
        baseline_interruptions=tuple(baseline),
        unprobed=tuple(sorted({name for step in steps for name in step.unprobed})),
        possible_interruptions=tuple(gap for step in steps for gap in step.possible_interruptions),
        removals=tuple(removal for step in steps for removal in step.removals),
        orders=tuple(orders for step in steps for orders in step.orders),
        overload_finders=tuple(finder for step in steps for finder in step.overload_finders),
        impact_finders=tuple(finder for step in steps for finder in step.impact_finders),
    )


def find_degraded_workloads(placed: Placed) -> set[KindAndName]:
    """Return the workloads that have unready, Pending or rejected pods."""
    unready = np.flatnonzero(placed.state.pod_active & ~placed.state.pod_ready).tolist()
    return {*_find_missing_pods(placed), *(workload_cell(placed.state, pod) for pod in unready)}


def _still_unready(steps: Sequence[RolloutResult]) -> list[UnreadyRolloutRow]:
    """Return the ``unready`` rows of all *steps* for the workloads that still lack Ready pods after the last step."""
    missing, degraded = _find_missing_pods(steps[-1].placed), find_degraded_workloads(steps[-1].placed)
    rows = {row.workload: row for step in steps for row in step.unready if row.workload in degraded}
    for name in rows.keys() & missing.keys():
        why = missing[name].why
        if rows[name].unready or not missing[name].is_rejected:
            rows[name] = structs.replace(rows[name], unready=missing[name].pods, why=why)
        elif isinstance(why, Reason) and why.denial:  # a later step may have changed what rejects them
            rows[name] = structs.replace(rows[name], why=Reason.rejected(why.denial.problem, why.denial))
    return list(rows.values())


def _merge_interruptions(steps: Sequence[RolloutResult]) -> list[RolloutInterruption]:
    """List the interruptions of all steps. One stays permanent only if the object is down after the last step."""
    gaps = [gap for step in steps for gap in step.interruptions]
    permanent = {gap.vertex: gap for gap in gaps if gap.is_permanent}
    earlier = permanent.keys() - {gap.vertex for gap in steps[-1].interruptions if gap.is_permanent}
    for vertex in _find_recovered(steps[-1].placed, earlier):
        permanent[vertex] = replace(permanent[vertex], is_permanent=False)
    return [*permanent.values(), *(gap for gap in gaps if gap.vertex not in permanent)]


def _find_recovered(placed: Placed, vertices: set[Vertex]) -> set[Vertex]:
    """Return those *vertices* (Services or consensus groups) that are not permanently down in *placed*."""
    vertices = vertices.difference(map(service_vertex, find_unready_services(placed.state)))
    if not vertices:
        return vertices
    health = Health(
        simulate_rollout_baseline(SimulationStart(placed.case, state=placed.state), PROGRESS_DEADLINE_S),
        placed.case.model,
    )
    outages = find_outages(health, vertices=vertices.intersection(health.graph.vertices), include_preexisting=True)
    return vertices - {outage.vertex for outage in outages if outage.is_permanent}


def _simulated_interruptions(
    run: ManifestRollout, health: Health, unchanged: Callable[[], SimulationStart]
) -> tuple[list[RolloutInterruption], list[RolloutInterruption]]:
    """Return the outages that *run* causes, and those that also occur in the *unchanged* cluster.

    The first list has the outages of Services and, during drains, of consensus groups. *unchanged* builds the initial
    state without the change, and is called only if needed.
    """
    model, turns = run.case.model, run.drains.turns
    baseline = cache(lambda: Health(simulate_rollout_baseline(unchanged(), run.end_s), model))
    kinds = (SERVICE, GROUP) if turns else (SERVICE,)  # a manifest may resize a group, which is no loss of quorum
    candidates = (vertex for vertex in outage_candidates(health) if vertex.kind in kinds)
    working = [vertex for vertex in candidates if health.status(vertex).at(0.0) != FAILS]
    outages = find_outages(health, baseline, from_s=APPLY_AT_S, vertices=working, include_preexisting=True)
    if not outages:
        return [], []
    known = [outage.vertex for outage in outages if outage.vertex in baseline().graph.vertices]
    preexisting = find_outages(baseline(), from_s=APPLY_AT_S, vertices=known)
    # A blocked drain is reported as such. Its temporary outages depend on how the operator unblocks it.
    forced_s = min((turn.given_up_s for turn in turns if turn.given_up_s is not None), default=inf)
    caused = [outage for outage in outages if not outage.is_preexisting]
    interruptions = []
    for outage in caused:
        if outage.is_permanent or outage.start_s < forced_s:
            interruptions.append(replace(_as_interruption(outage, turns), dependency=_find_dependency(outage, health)))
    return interruptions, [_as_interruption(outage, ()) for outage in preexisting if outage.kind is OutageKind.SERVICE]


def _find_dependency(outage: Outage, health: Health) -> Vertex | None:
    """Return the dependency in which *outage* begins, or None if it begins in the object itself."""
    if outage.is_direct:
        return None
    chain = RootCauseFinder(health).chain(outage.vertex, outage.intervals[-1].from_s)
    for step in chain:
        if step.vertex.kind in PROVIDER_NAMES:  # nobody knows a storage pod by its name
            return step.vertex
    origin = find_origin(chain, health)
    return Vertex(origin.kind, origin.namespace, origin.name) if origin else None


def _as_interruption(outage: Outage, turns: Sequence[NodeUpgrade]) -> RolloutInterruption:
    """Convert *outage* to an Interruption, excluding the time spent waiting for blocked drains.

    *turns* has one record per drained node.
    """
    waiting_s = sum(blocked_s(turns, interval.from_s, interval.to_s) for interval in outage.intervals)
    return RolloutInterruption(
        vertex=outage.vertex,
        observed_s=None if outage.is_permanent else outage.observed_s - waiting_s,
        is_permanent=outage.is_permanent,
        is_direct=outage.is_direct,
        ends_with_drain=bool(turns) and not outage.is_permanent,
    )


def loses_control_plane(before: Placed, after: Placed) -> bool:
    """Return True if removing nodes leaves no running API server, or etcd without a quorum.

    Removed nodes are assumed to leave etcd's membership in order, and new control-plane nodes to join it first.
    """
    old, new, model = before.state, after.state, before.case.model
    if old.node_index.keys() <= new.node_index.keys():
        return False
    joined = {new.nodes[node].name for node in control_plane_roles(new, after.case.model).nodes}
    joined -= {old.nodes[node].name for node in control_plane_roles(old, model).nodes}

    def is_lost(members: Collection[str], outside: int, *, needs_majority: bool) -> bool:
        remaining = [new.node_index[name] for name in (*members, *joined) if name in new.node_index]
        running = outside + sum(not new.node_down[node] for node in remaining)
        needed = (outside + len(remaining)) // 2 + 1 if needs_majority else 1
        return running < needed and any(name not in new.node_index for name in members)

    for group in (group for group in model.consensus_groups if group.control_plane):
        if is_lost([old.nodes[node].name for node in member_nodes(old, group)], group.outside, needs_majority=True):
            return True
    return is_lost(model.control_plane.servers, model.control_plane.servers_outside, needs_majority=False)


def notes_on_unsettled(
    steps: Sequence[RolloutResult], placed: Placed, rejected: Mapping[Key, RejectedUpdate], *, with_unstarted: bool
) -> Iterator[Note]:
    """Yield a note on each object that the *steps* have not fully changed in the final cluster *placed*.

    An answer about the cluster that such edits leave is never OK.
    """
    for key in rejected:
        yield unsettled_note(key, GapReason.UNFINISHED_CHANGE, "the API server rejects it")
    held = {row.workload.key for step in steps for row in step.held}
    for workload in placed.state.cluster.workloads:
        if workload.full_key in held and (why := explain_held_back(workload)):
            yield unsettled_note(workload.full_key, GapReason.UNFINISHED_CHANGE, why)
    is_stuck = {row.workload: row.stuck for step in steps for row in step.unready}
    degraded = find_degraded_workloads(placed) if is_stuck else set()
    for name in sorted(degraded.intersection(is_stuck), key=str):
        if is_stuck[name]:
            yield unsettled_note(name.key, GapReason.UNFINISHED_CHANGE, STALLED)
        elif with_unstarted:
            yield unsettled_note(name.key, GapReason.UNSTARTED_PODS, "they are Pending, rejected or unready")


def without_resumed(notes: Iterable[Note], placed: Placed) -> Iterator[Note]:
    """Yield *notes* without those on earlier stalled rollouts that have finished in *placed*."""
    for note in notes:
        if note.gap and note.gap.cause == STALLED:
            degraded = {ObjectRef(*workload.key) for workload in find_degraded_workloads(placed)}
            if degraded.isdisjoint(note.gap.objects):
                continue
        yield note
