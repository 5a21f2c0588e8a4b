"""Report what goes wrong while a change rolls out, beyond what a plain restart of the same pods would cause."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from enum import IntEnum
from itertools import groupby
from math import inf
from typing import Any

from gxsim.analysis.base.runs.preemption import Preemptor
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.impact import Impact, ImpactClass, object_ref
from gxsim.analysis.failures.outage.races import Outcome, RaceRow, combine_races
from gxsim.analysis.failures.targets.severe_harm import SevereHarm, classify_severe_harm
from gxsim.analysis.fixes.edits.rollout_result import RolloutInterruption, RolloutResult
from gxsim.analysis.fixes.edits.rollout_tables import DriftedNodeRow
from gxsim.analysis.fixes.remediation.causes import Preempted, RolloutDowntime
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.inputs.gaps.gap_notes import is_scheduler_known
from gxsim.analysis.questions.drain.blockers import HOST_PATH, LOCAL_DATA, OUT_OF_MEMORY, TOLERATES_CORDON
from gxsim.analysis.questions.drain.impacts import find_obstacle_impact
from gxsim.analysis.questions.drain.node_removal import (
    describe_drain_side_effect,
    find_severe_loss,
    judge_removal,
    list_drifted_nodes,
)
from gxsim.commands.changes.check.rules.manifest_rules import rejection_finding
from gxsim.commands.changes.diff.rules.hooks import hook_findings, job_findings
from gxsim.commands.changes.diff.rules.next_rollout import surge_findings
from gxsim.commands.changes.diff.rules.unready_pods import unready_findings
from gxsim.commands.changes.diff.rules.workload import WorkloadChange, edited_workloads, stalled_before
from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.base.next_pod import rollout_bounds, workload_size
from gxsim.commands.changes.review.findings import ERROR, INFO, NODE_DRIFT, WARNING, Finding, Key, qualified_name
from gxsim.kube.datastores.catalog import has_store_files
from gxsim.kube.kubelet.node_local_data import can_restore_data, data_directories, empty_dirs, find_misplaced_data
from gxsim.kube.node_pools.drift import DELETED, find_changed_fields
from gxsim.kube.state import pod_top_owners, pod_workload_key
from gxsim.kube.state.selection import service_pod_mask, workloads_without_service
from gxsim.loader.node_pools.karpenter import KINDS
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.names import split_key
from gxsim.model.k8s.node_pool import NodePool
from gxsim.model.spec.suite import DATA_LOSS, Disruption
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.graph import (
    GROUP,
    PROVIDER_NAMES,
    SERVICE,
    VOLUME_REPLICAS,
    VOLUME_SERVER,
    Vertex,
    service_vertex,
)
from gxsim.simulation.reasons import brief_text
from gxsim.util.grouping import group_by
from gxsim.util.nested_fields import field_at
from gxsim.util.units import counted, human_duration, listed

TIMING_NOISE_S = 5.0  # assumed difference in downtime between two runs of the same rollout
BRIEF_DOWNTIME_S = 60.0
NODE_CLASSES = [kind for kind in KINDS if kind.endswith("NodeClass")]
ADD_SNAPSHOT = "Add a snapshot to see which Services go down while the nodes are drained"
TEMPLATE_ANNOTATIONS = ("spec", "template", "metadata", "annotations")


def rollout_findings(change: ReviewedChange, known: Sequence[Finding]) -> Iterator[Finding]:
    """Report rejected updates, stalled rollouts, outages and blocked drains during this rollout or the next.

    Unready pods are left out if a *known* finding on Pod Security, or on a CronJob's quota or nodes, explains them.
    """
    explained = {
        key
        for finding in known
        for key in finding.workloads
        if (finding.rule, finding.after) == ("pod-security", "refused")
        or (key[0] == "CronJob" and finding.rule in ("pinned", "quota") and finding.after in ("none", "refused"))
    }
    yield from (rejection_finding(key, update) for key, update in change.refused.items())
    unready = [finding for finding in unready_findings(change) if finding.workloads[0] not in explained]
    yield from unready
    yield from _erased_data_findings(change)
    yield from _outage_findings(change)
    if change.is_restart:
        return
    explained.update(finding.workloads[0] for finding in unready)
    of_jobs = (*job_findings(change), *hook_findings(change))
    yield from (finding for finding in of_jobs if finding.workloads[0] not in explained)
    yield from _preempted_and_held_findings(change)
    yield from _node_removal_findings(change)
    yield from node_drift_findings(change)
    yield from _paused_findings(change)
    yield from _unknown_scheduler_findings(change)
    yield from surge_findings(change)


def _finding(key: Key, rule: str, severity: str, text: str, **fields: Any) -> Finding:
    """Build a rollout finding on the object *key*. Its cause is looked up later, among the edits."""
    return Finding.on_workload(key, rule, severity, text, cause=None, effect=Verdict.DEGRADED, **fields)


def _erased_data_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report each datastore whose pods the change replaces although they hold its only data."""
    state = change.old.state
    for key in change.replaced:
        for pod in change.old.pods.get(change.old_key(key), [])[:1]:
            is_erased = data_directories(state, pod, empty_dirs(state, pod))
            if not is_erased or can_restore_data(state, pod, state.pod_active):
                continue
            harm = classify_severe_harm(state, Impact(object_ref(pod_workload_key(state, pod)), Effect.STARTS_EMPTY))
            if not (harm or has_store_files(state.template_of(pod))):
                continue
            place = "on a PVC"
            if misplaced := find_misplaced_data(state, pod):
                if misplaced.rejected_mount:  # The old pod cannot start, so it has written nothing.
                    continue
                place += f" that is mounted at {misplaced.image_volume or misplaced.directory or 'its data directory'}"
            name, text = qualified_name(key), "the rollout erases its data, which is on no persistent volume"
            summary = f"the rollout erases the data of {name}"
            finding = _finding(key, DATA_LOSS, WARNING, text, after="starts empty", summary=summary)
            fix = f"Back up {name} first, and keep its data {place}"
            yield replace(finding, effect=Verdict.DATA_LOSS, fix=fix).with_severe_harm(harm)


def _outage_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Yield the outages that do not end, or that last longer than in a plain restart of the same pods.

    One is an error if it puts the rollout in a worse ``RolloutClass``, unless background software only pauses.
    """
    restart_s = {outage.vertex: outage.downtime_s for outage in change.restart.interruptions}
    baseline_s = {outage.vertex: outage.downtime_s for outage in change.rollout.baseline_interruptions} | restart_s
    for outage in change.rollout.interruptions:
        is_as_before = outage.vertex in restart_s and outage.downtime_s <= restart_s[outage.vertex] + TIMING_NOISE_S
        if is_as_before and not outage.is_permanent:
            continue
        before = human_duration(baseline_s[outage.vertex]) if outage.vertex in baseline_s else ""
        remark = f" (was {before}{' in a restart' if outage.vertex in restart_s else ''})" if before else ""
        old_class = classify_downtime(restart_s.get(outage.vertex, 0.0))
        if _replaces_stall(change, outage):
            old_class, remark = RolloutClass.STALLED, " (the rollout stalled before)"
        if is_as_before:
            remark = ", as in any restart"
        impact_class = change.old.classifier.classify_outage(outage.vertex, is_permanent=outage.downtime_s == inf)
        impact = Impact(ObjectRef(*outage.vertex), Effect.DOWN, downtime_s=outage.downtime_s, impact_class=impact_class)
        is_worse = classify_downtime(outage.downtime_s) > old_class and impact_class > ImpactClass.BACKGROUND
        is_worse |= outage.is_permanent and classify_severe_harm(change.old.state, impact) is not None
        text = _describe_outage(outage)
        proposal = propose_for_downtime(change, outage)
        fix = proposal or f"Keep a ready pod behind {outage.name} throughout the change"
        explanation, problem = "", ""
        effect = Verdict.PERMANENT_OUTAGE if outage.is_permanent else Verdict.OUTAGE
        if not outage.is_direct and outage.dependency and outage.dependency.kind == VOLUME_REPLICAS:
            fix = "First copy its volume to a node that the change does not affect"
            explanation = "The change leaves no usable copy of its volume."
            if outage.is_permanent and change.rollout.removals:  # the copies go with the nodes
                effect, problem = Verdict.DATA_LOSS, "data loss"
        elif not outage.is_direct:
            dependency = _name_dependency(outage.dependency)
            fix = f"Keep {dependency} available throughout the change"
            if outage.dependency and outage.dependency.kind == VOLUME_SERVER and not outage.is_permanent:
                fix = Proposal(Remedy.ACCEPT, outage.name)  # that server never has a second pod
            explanation = f"The change takes down {dependency}, which it depends on."
        elif outage.vertex.kind == GROUP and not proposal:
            fix = f"Keep enough members of {outage.name} Ready throughout the change"
            explanation = "The change leaves too few of its members Ready."
        yield Finding(
            object=outage.name,
            rule="no-endpoint" if outage.vertex.kind == SERVICE else "drain",
            severity=ERROR if is_worse else WARNING,
            before=before or "none",
            after="permanent" if outage.downtime_s == inf else human_duration(outage.downtime_s),
            message=text + remark,
            summary=f"{outage.name} {text}",
            fix=fix if is_worse else f"Confirm that this downtime of {outage.name} is acceptable",
            cause=(SERVICE, outage.vertex.namespace, outage.vertex.name),
            workloads=_workloads_behind(change, outage.name),
            weight=outage.downtime_s if outage.is_direct else 0.0,
            effect=effect,
            problem=problem,
            explanation=explanation,
            is_symptom=True,
            preemptor=_find_preemptor(change, outage),
            impacts=(impact,) if outage.ends_with_drain else (),
            failure=_disruption_of(outage),
            downtime_s=None if outage.ends_with_drain else outage.downtime_s,
        )


def _name_dependency(dependency: Vertex | None) -> str:
    if dependency is None:
        return "the dependency"
    if dependency.kind in PROVIDER_NAMES:
        return f"{PROVIDER_NAMES[dependency.kind].format(name=dependency.name)} in {dependency.namespace}"
    return f"the quorum of {dependency.key}" if dependency.kind == GROUP else dependency.key


def _disruption_of(outage: RolloutInterruption) -> Disruption | None:
    """Return the kind of target that may allow *outage*. None allows a permanent one."""
    if outage.is_permanent:
        return None
    return Disruption.DRAIN if outage.ends_with_drain else Disruption.ROLLOUT


def _find_preemptor(change: ReviewedChange, outage: RolloutInterruption) -> Preemptor | None:
    return change.rollout.find_preemptor(_workloads_behind(change, outage.name)) if outage.is_direct else None


def propose_for_downtime(change: ReviewedChange, outage: RolloutInterruption) -> Proposal | None:
    """Return the fix for *outage*, if the pods behind a Service are preempted, or all replaced at once."""
    if preemptor := _find_preemptor(change, outage):
        return change.unblocker.propose_for_preemption(Preempted(outage.name, preemptor))
    if outage.is_direct and not (outage.is_permanent or outage.ends_with_drain):
        for key in _workloads_behind(change, outage.name):
            if key not in change.replaced or change.new.workloads[key].workload.recreated_by:
                continue  # no update strategy applies to what a tool recreates
            if rollout_bounds(change.new, key)[1] >= workload_size(change.new, key):
                return change.new.propose_fix(RolloutDowntime(change.new.workloads[key].workload))
    return None


def list_stopped_workloads(change: ReviewedChange) -> list[Key]:
    """List the workloads of which the rollout stops all pods at once, except those behind a Service that goes down."""
    excluded = {key for outage in change.rollout.interrupted for key in _workloads_behind(change, outage.name)}
    excluded |= {row.workload.key for row in change.rollout.held}
    stopped = []
    for key in change.replaced:
        if key not in excluded and change.old.pods.get(key):
            size = workload_size(change.new, key)
            if 0 < size <= rollout_bounds(change.new, key)[1]:
                stopped.append(key)
    return stopped


def _replaces_stall(change: ReviewedChange, outage: RolloutInterruption) -> bool:
    """Return True if *outage* comes from rollouts that take all pods down at once, where they used to stall."""
    if outage.ends_with_drain:
        return False
    graph = get_graph(change.old.state, change.old.placed.case.model)
    needed = set(graph.serving_closure(outage.vertex))
    recreated = [
        key
        for key in change.replaced
        if Vertex(*key) in needed and rollout_bounds(change.new, key)[1] >= workload_size(change.new, key)
    ]
    return bool(recreated) and all(stalled_before(change, key) for key in recreated)


def race_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report the harm to bystanders for which other scheduling orders have to be simulated."""
    yield from _outage_race_findings(change)
    yield from _pending_victim_findings(change)


def _outage_race_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report Services that go down, or stay down, only if pods are scheduled in another order than the simulated one.

    An outage that ends is only information if a plain restart of the same pods can cause it too.
    """
    races = _find_outage_races(change.rollout, Outcome.GOES_DOWN)
    in_restart = _find_outage_races(change.restart, Outcome.GOES_DOWN) if races and not change.is_restart else races
    endless = _find_outage_races(change.rollout, Outcome.STAYS_DOWN)
    for name, race in (races | endless).items():
        if race.value:
            continue
        share, preemptor = f"{race.runs_affected} of {race.runs}", race.preempted_by or None
        harm = "can go down permanently" if name in endless else "may go down during the rollout"
        finding = Finding(
            object=name,
            rule="no-endpoint",
            severity=INFO if name in in_restart else ERROR,
            before="none",
            after=f"{share} runs",
            message=f"{harm}, depending on scheduling order ({share} orders)",
            problem=f"{harm} ({share} orders)",
            explanation="Some orders of scheduling leave it without a ready pod.",
            preemptor=preemptor,
            summary=f"{name} {harm} ({share} orders)" if name in endless else f"{name} {harm}",
            fix=change.new.propose_fix(Preempted(name, preemptor)),
            cause=service_vertex(name),
            workloads=_workloads_behind(change, name),
            effect=Verdict.AT_RISK,
        )
        yield finding.with_severe_harm(SevereHarm.ENDLESS_OUTAGE if name in endless else None)


def _pending_victim_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Warn of preempted pods that stay Pending after a plain restart too, or only in another scheduling order.

    The workload lacks these pods until someone adds capacity. That is an error only if it has no others.
    """
    races = {
        (race.kind, *split_key(race.object)): race for race in find_preemption_races(change.rollout, Outcome.PENDING)
    }
    victims = {victim.key for victim, _ in change.rollout.preemptors}
    if not change.changes_nodes:  # nothing but preemption displaces the pods of a bystander
        victims.update(races)
    bystanders = [key for key in sorted(victims) if key in change.new.workloads and key not in change.edits]
    for key in bystanders:
        before, in_restart, after = (_count_pending(side, key) for side in (change.old, change.restarted, change.new))
        race = races.get(key)
        most = race.max if race else after
        if most <= before or after > max(before, in_restart):  # the latter is an error of the rule not-ready
            continue
        name, preemptor = qualified_name(key), change.rollout.find_preemptor([key])
        remark = ", as after any restart" if in_restart > before else ""
        if race and not race.min:
            remark = f" ({race.runs_affected} of {race.runs} orders)"
        verb, pods = "can leave" if race else "leaves", counted(most - before, "pod")
        summary = f"the rollout {verb} {pods} of {name} Pending{remark}"
        stays_down = most >= len(change.new.pods[key]) + after
        if stays_down:
            summary = f"the rollout {verb} {name} down permanently{remark}"
        text = f"preemption {verb} {pods} Pending{remark}"
        finding = _finding(key, "preempted", WARNING, text, before=str(before), after=str(most), summary=summary)
        if stays_down and name in workloads_without_service(change.old.state):  # a Service has its own finding
            finding = finding.with_severe_harm(SevereHarm.ENDLESS_OUTAGE)
        yield replace(finding, fix=change.unblocker.propose_for_preemption(Preempted(name, preemptor)))


def _count_pending(side: ClusterView, key: Key) -> int:
    owners = pod_top_owners(side.state)[side.state.pending_pods()]
    return owners.tolist().count(side.owner_rows.get(key))


def find_preemption_races(rollout: RolloutResult, outcome: Outcome) -> list[RaceRow]:
    """Return the rows of the table ``races`` on *outcome*. Other orders are tried only if new pods may preempt."""
    races = combine_races([orders.runs.races for orders in rollout.orders if orders.can_preempt])
    return [race for race in races.records() if race.outcome == outcome]


def _find_outage_races(rollout: RolloutResult, outcome: Outcome) -> dict[str, RaceRow]:
    """Map each Service that has *outcome* in only some scheduling orders to its row of the table ``races``."""
    races = find_preemption_races(rollout, outcome)
    return {race.object: race for race in races if race.kind == SERVICE}


def _workloads_behind(change: ReviewedChange, name: str) -> tuple[Key, ...]:
    """Return the workloads that the Service *name* selects before the change; none if it is no Service."""
    state = change.old.state
    service = next((service for service in state.cluster.services if service.key == name), None)
    return change.old.owning_workloads(service_pod_mask(state, service).nonzero()[0].tolist() if service else [])


def _describe_outage(outage: RolloutInterruption) -> str:
    """Return a phrase such as ``goes down for 30s during the rollout``."""
    missing = "goes down" if outage.vertex.kind == SERVICE else "loses quorum"
    if outage.is_permanent:
        return f"{missing} permanently" if outage.is_direct else "loses a dependency permanently"
    problem = missing if outage.is_direct else "loses a dependency"
    if outage.observed_s is None:
        return f"{problem} until a later change"
    phase = "while nodes are drained" if outage.ends_with_drain else "during the rollout"
    return f"{problem} for {human_duration(outage.observed_s)} {phase}"


def _preempted_and_held_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Warn of preempted pods, and of rollouts that do not reach all pods."""
    baseline = {row.workload: row.pods for row in change.restart.preempted}
    for row in (row for row in change.rollout.preempted if row.pods > baseline.get(row.workload, 0)):
        key = row.workload.key
        cause = Preempted(qualified_name(key), change.rollout.find_preemptor([key]))
        text = f"{counted(row.pods, 'pod')} preempted by {cause.by}"
        before, fix = str(baseline.get(row.workload, 0)), change.unblocker.propose_for_preemption(cause)
        yield _finding(key, "preempted", WARNING, text, before=before, after=str(row.pods), fix=fix)
    held = {row.workload for row in change.restart.held}
    for rollout in (row for row in change.rollout.held if row.workload not in held):
        key, text = rollout.workload.key, f"not all pods get the new template ({rollout.why})"
        summary = f"{qualified_name(key)} does not roll out to all pods"
        yield _finding(key, "held", WARNING, text, after="held", summary=summary)


def _paused_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Warn of workloads that the change pauses or suspends."""
    held = {row.workload.key for row in change.rollout.held}
    for pair in edited_workloads(change):
        old, new = pair.old.workload, pair.new.workload
        if new.paused and not old.paused and pair.key not in held:
            text = "the rollout is paused"
            detail = "template changes have no effect"
            yield pair.finding("held", WARNING, ("", "paused"), text, detail=detail, path=("spec", "paused"))
        elif (new.cron or new).suspend and not (old.cron or old).suspend:
            text = f"the {pair.key[0]} is suspended"
            detail = f"it {'starts no Job' if new.cron else 'runs no pod'}"
            yield pair.finding("held", WARNING, ("", "suspended"), text, detail=detail, path=("spec", "suspend"))


def _unknown_scheduler_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Warn of pods that newly name a scheduler for which the input shows no evidence."""
    sides = change.sides.new, change.sides.old
    for pair in (*edited_workloads(change), *(WorkloadChange(change, key) for key in change.edited_hooks)):
        old, new = (template.scheduler_name for template in pair.templates)
        if (new != old or pair.is_new) and not any(is_scheduler_known(side, new) for side in sides):
            text = f"new pods stay Pending unless scheduler {new} is running"
            states = "" if pair.is_new else old, new
            yield pair.finding("not-ready", WARNING, states, text, path=pair.pod_field_path("schedulerName"))


def _node_removal_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report each removed node, and the worst obstacle to draining it."""
    verdicts = {
        obstacle: verdict for step in change.rollout.removals for obstacle, verdict in judge_removal(step).items()
    }
    ordered = sorted(verdicts, key=lambda obstacle: (obstacle.node, -verdicts[obstacle]))
    for name, (worst, *others) in groupby(ordered, lambda obstacle: obstacle.node):
        key, verdict = ("Node", "", name), verdicts[worst]
        count = sum(verdicts[obstacle] == verdict for obstacle in others)
        more = f" (and {count} more)" if count else ""
        text, summary = describe_drain_side_effect(worst) + more, f"draining {name} disrupts {worst.pod}"
        emptied = [obstacle for obstacle in (worst, *others) if obstacle.cause in (LOCAL_DATA, HOST_PATH)]
        if worst.blocks:
            text = f"the drain is blocked by {worst.pod}{more}: {brief_text(worst.why)}"
            summary = f"the drain of {name} is blocked"
        elif worst.cause == OUT_OF_MEMORY:
            summary = f"pods run out of memory without {name}"
        elif worst.cause == TOLERATES_CORDON:
            summary = f"{worst.pod} tolerates the cordon, and returns to {name}"
        elif verdict is Verdict.DATA_LOSS:
            summary = f"{worst.pod} loses its data" if worst.pod else f"removing {name} deletes the data of a PV"
        elif emptied:
            summary = f"{emptied[0].pod} restarts without its data"
        after = "blocked" if worst.blocks or worst.cause == OUT_OF_MEMORY else "harms"
        fix = f"Run gxsim drain {name}, and resolve what it reports before removing the node"
        finding = _finding(
            key, "drain", WARNING, text, after=after, summary=summary, fix=fix, deletes_files=bool(emptied)
        )
        errors = [obstacle for obstacle in (worst, *others) if verdicts[obstacle].is_error]
        if all(verdicts[obstacle] is Verdict.DATA_LOSS for obstacle in errors):
            names = (find_obstacle_impact(change.old.state, obstacle).name for obstacle in errors)
            finding = replace(finding, group_objects=tuple(dict.fromkeys(names)))
        yield replace(finding, severity=ERROR, effect=verdict) if verdict.is_error else finding
    old, drifted = change.old.state, {row.node for drift in change.rollout.drifts for row in drift.nodes}
    for row, node in enumerate(old.nodes):
        if node.name not in change.new.state.node_index and node.name not in drifted:
            pods = counted(int((old.pod_active & (old.pod_node == row)).sum()), "pod")
            text, summary = f"the node is removed, with {pods} on it", f"{node.name} is removed"
            yield _finding(
                ("Node", "", node.name), "removed", WARNING, text, before=pods, after="none", summary=summary
            )


class RolloutClass(IntEnum):
    """The effect of a rollout on a workload or a Service, from best to worst."""

    NO_DOWNTIME = 0
    BRIEF_DOWNTIME = 1
    LONG_DOWNTIME = 2
    STALLED = 3  # the old pods keep serving
    STALLED_AND_DOWN = 4


def classify_downtime(downtime_s: float) -> RolloutClass:
    """Return the class of a rollout with this downtime, which is inf if it does not end."""
    if downtime_s == inf:
        return RolloutClass.STALLED_AND_DOWN
    if downtime_s >= BRIEF_DOWNTIME_S:
        return RolloutClass.LONG_DOWNTIME
    return RolloutClass.BRIEF_DOWNTIME if downtime_s > 0 else RolloutClass.NO_DOWNTIME


def node_drift_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report the drifted nodes of each pool, and the pools whose drift cannot be simulated."""
    by_pool = group_by(list_drifted_nodes(change.rollout), lambda row: row.pool)
    for name, rows in by_pool.items():
        yield from _simulated_drift_findings(change, name, rows)
    old_pools = {pool.name: pool for pool in change.sides.old.cluster.node_pools}
    for pool in change.sides.new.cluster.node_pools:
        if pool.disruption and pool.name in old_pools and pool.name not in by_pool:
            yield from _unsimulated_drift_findings(change, old_pools[pool.name], pool)
    for (kind, _, name), edit in change.edits.items() if change.has_assumed_nodes else ():
        if kind == "NodePool" and name in old_pools and not edit.new:
            yield _drift_finding(name, "unknown", "Karpenter deletes all its nodes", detail=DELETED, fix=ADD_SNAPSHOT)


def _drift_finding(pool: str, nodes: str, text: str, *, detail: str = "", fix: str = "") -> Finding:
    """Build a warning on the NodePool *pool*. *nodes* is the value of the column ``after``."""
    message, summary = f"{text} ({detail})" if detail else text, f"NodePool {pool}: {text}"
    return Finding.on(("NodePool", "", pool), NODE_DRIFT, WARNING, message, after=nodes, summary=summary, fix=fix)


def _simulated_drift_findings(change: ReviewedChange, pool: str, rows: Sequence[DriftedNodeRow]) -> Iterator[Finding]:
    """Report the nodes of *pool* that are replaced, those that stay, and the data that is lost."""
    if replaced := [row.node for row in rows if row.replaced]:
        fields = listed([*dict.fromkeys(row.fields for row in rows)], 2)
        verb = "deletes" if fields == DELETED else "replaces"
        yield _drift_finding(pool, str(len(replaced)), f"Karpenter {verb} {listed(replaced, 3)}", detail=fields)
    if staying := [row for row in rows if not row.replaced]:
        first = next((row for row in staying if row.replaced is None), staying[0])
        names = listed([row.node for row in staying if row.causes == first.causes], 2)
        others = sum(row.causes != first.causes for row in staying)
        detail = f"{first.why}: {first.workloads}" if first.workloads else first.why
        detail += f"; {counted(others, 'more node')} for other reasons" if others else ""
        verb = "may replace" if first.replaced is None else "cannot replace"
        fix = f"Resolve what keeps {names} on the old NodePool settings: {first.why}"
        finding = _drift_finding(pool, "blocked", f"Karpenter {verb} the drifted {names}", detail=detail, fix=fix)
        yield replace(finding, severity=ERROR, effect=Verdict.UNKNOWN) if first.replaced is None else finding
    if losing := [row for row in rows if row.loses]:
        nodes = [row.node for row in losing]
        text = f"local data or work on {listed(nodes, 2)} is lost"
        finding = _drift_finding(
            pool, "harms", text, detail=losing[0].loses, fix="Move the data or finish the work first"
        )
        old_nodes = [node for node in nodes if node in change.old.state.node_index]
        yield finding.with_severe_harm(find_severe_loss(change.old.state, old_nodes))


def _unsimulated_drift_findings(change: ReviewedChange, old: NodePool, new: NodePool) -> Iterator[Finding]:
    """Report a change from the pool *old* to *new* that may replace nodes, but was not simulated."""
    has_nodes = any(map(old.has, change.old.state.nodes))
    if change.has_assumed_nodes:
        fields = find_changed_fields(old, new)
        if fields or old.requirements != new.requirements:
            text = "Karpenter replaces all its nodes" if fields else "Karpenter replaces the nodes that no longer match"
            yield _drift_finding(
                new.name, "unknown", text, detail=", ".join(fields) or "requirements", fix=ADD_SNAPSHOT
            )
            return
    elif not has_nodes:
        return
    edited = [(kind, "", new.node_class) for kind in NODE_CLASSES if _differs(change, kind, new.node_class, ("spec",))]
    edited += [("NodePool", "", new.name)] if _differs(change, "NodePool", new.name, TEMPLATE_ANNOTATIONS) else []
    for key in edited[:1]:
        subject = "its template's annotations change" if key[0] == "NodePool" else f"{key[0]} {key[2]} changes"
        fix = f"Check the effect of replacing the nodes with gxsim drain -l karpenter.sh/nodepool={new.name}"
        finding = _drift_finding(new.name, "unknown", "Karpenter may replace all its nodes", detail=subject, fix=fix)
        yield replace(finding, cause=key)


def _differs(change: ReviewedChange, kind: str, name: str, path: tuple[str, ...]) -> bool:
    """Return True if the change edits the field at *path* of an existing cluster-scoped object."""
    old, new = change.edits.get((kind, "", name), (None, None))
    return bool(old and new and field_at(old.value, *path) != field_at(new.value, *path))
