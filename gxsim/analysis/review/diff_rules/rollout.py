"""Report what goes wrong while a change rolls out, beyond what a plain restart of the same pods would cause."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import groupby
from math import inf

from gxsim.analysis.core.races import Outcome, combine_races
from gxsim.analysis.core.rollout_run import ATTACHED_ELSEWHERE
from gxsim.analysis.core.verdict import Verdict
from gxsim.analysis.drain.blockers import OUT_OF_MEMORY
from gxsim.analysis.edits.rollout_result import Interruption
from gxsim.analysis.edits.rollouts import describe_drain_side_effect
from gxsim.analysis.review.base.assumed_cluster import UNLESS_NODE_LOCAL, is_multi_attach_assumed
from gxsim.analysis.review.base.change import Change, ClusterView
from gxsim.analysis.review.check_rules.manifest_rules import rejection_finding
from gxsim.analysis.review.diff_rules.node_drift import node_drift_findings
from gxsim.analysis.review.diff_rules.surge import surge_findings
from gxsim.analysis.review.diff_rules.workload import WorkloadChange
from gxsim.analysis.review.findings import ERROR, WARNING, Finding, Key, multi_attach_fix, parse_key, qualified_name
from gxsim.kube.kubelet.image_pulls import Images
from gxsim.kube.state import PENDING, pod_workload_key
from gxsim.kube.state.selection import service_pod_mask
from gxsim.loader.objects.node_autoscalers import FARGATE_SCHEDULER
from gxsim.model.k8s.fit_error import NODE_AFFINITY_CONSTRAINTS, Constraint
from gxsim.simulation.dependencies.graph import SERVICE
from gxsim.simulation.reasons import Reason, brief_text
from gxsim.util.units import counted, human_duration

TIMING_NOISE_S = 5.0  # assumed difference in downtime between two runs of the same rollout


def rollout_findings(change: Change, known: Sequence[Finding] = ()) -> Iterator[Finding]:
    """Report rejected updates, stalled rollouts, outages and blocked drains during this rollout or the next.

    Unready pods are left out if a *known* finding on Pod Security, or on a CronJob's quota or nodes, explains them.
    """
    yield from _baseline_stall_findings(change)
    if change.is_restart:
        return
    explained = {
        key
        for finding in known
        if finding.rule in ("pinned", "quota") and finding.after in ("none", "refused")
        for key in finding.workloads
    }
    yield from (rejection_finding(key, update) for key, update in change.refused.items())
    insecure = {
        key
        for finding in known
        if finding.rule == "pod-security" and finding.after == "refused"
        for key in finding.workloads
    }
    unready = (finding for finding in _unready_findings(change) if finding.workloads[0] not in insecure)
    yield from (
        finding for finding in unready if finding.workloads[0][0] != "CronJob" or finding.workloads[0] not in explained
    )
    for rule in (
        _outage_findings,
        _preempted_and_held_findings,
        _node_removal_findings,
        node_drift_findings,
        _paused_findings,
        _unknown_scheduler_findings,
        surge_findings,
    ):
        yield from rule(change)


def _finding(
    key: Key, rule: str, severity: str, states: tuple[str, str], text: str, summary: str, why: Reason | str = ""
) -> Finding:
    """Build a rollout finding on the object *key*.

    *states* are the values before and after, and *text* is the message.
    """
    return Finding(
        object=qualified_name(key),
        rule=rule,
        severity=severity,
        before=states[0],
        after=states[1],
        message=text,
        summary=summary,
        why=why,
        workloads=(key,),
        effect=Verdict.DEGRADED,
        fix=_unready_fix(qualified_name(key), why) if rule == "not-ready" else "",
    )


def _unready_fix(name: str, why: Reason | str) -> str:
    """Suggest a manifest change for the workload *name*, whose pods do not become Ready because of *why*.

    The fix cannot point to events or logs, as the change is not applied yet.
    """
    error = why.fit_error if isinstance(why, Reason) else None
    if error is None:
        return f"Correct the pod template of {name}, or provide what its pods need"
    if Constraint.RESOURCE in error.constraints:
        return f"Lower the requests or replicas of {name}, or add a node"
    if not error.constraints.isdisjoint(NODE_AFFINITY_CONSTRAINTS):
        return f"Correct the nodeSelector or node affinity of {name}, or add a matching node"
    return f"Relax the scheduling constraints of {name}, or add a node that meets them"


def _baseline_stall_findings(change: Change) -> Iterator[Finding]:
    """Report rollouts that stall just as a restart would, where nodes lack their images.

    It is an error if more nodes lack them than before, and otherwise a warning.
    """
    baseline = {row["workload"]: row["unready"] for row in change.restart.unready}
    for row in change.rollout.unready:
        if row["stuck"] and row["workload"] in baseline and row["unready"] <= baseline[row["workload"]]:
            key, why = parse_key(row["workload"]), row["why"]
            old, new = (_nodes_with_images(side, key) for side in (change.old, change.new))
            if new < old.intersection(change.new.state.node_index):
                text, summary = "the rollout stalls", f"the rollout of {qualified_name(key)} stalls"
                yield _finding(key, "not-ready", ERROR, ("stuck", "no image"), text, summary, why)
                continue
            if len(new) == len(change.new.state.nodes):  # not caused by an image; the verdict covers such restarts
                continue
            text = "the change will not roll out, because any restart stalls"
            yield _finding(
                key, "not-ready", WARNING, ("stuck", "stuck"), text, f"{qualified_name(key)} will not roll out", why
            )


def _nodes_with_images(side: ClusterView, key: Key) -> set[str]:
    """Return the names of the nodes that have or can pull all images of the workload *key*."""
    state, template = side.state, side.workloads[key].workload.template
    images = state.records.get_or_create(Images)
    return {node.name for row, node in enumerate(state.nodes) if not images.unpullable(state, template, row)}


def _unready_findings(change: Change) -> Iterator[Finding]:
    """Report workloads with more unready pods after the rollout than after a restart or before the change."""
    baseline = {row["workload"]: row for row in change.restart.unready}
    state = change.old.state
    pending = (state.pod_active & (state.pod_node == PENDING)).nonzero()[0].tolist()
    waiting = Counter(pod_workload_key(state, pod) for pod in pending)
    uncertain = {row["workload"] for row in change.rollout.pool_refusals if row["is_unknown"]}
    for row in change.rollout.unready:
        key, old = parse_key(row["workload"]), baseline.get(row["workload"])
        if (old and row["unready"] <= old["unready"]) or (
            not row["stuck"] and 0 < row["unready"] <= waiting[qualified_name(key)]
        ):
            continue
        count, pending_before = row["unready"], 0 if row["stuck"] else waiting[qualified_name(key)]
        noun = "new pod" if change.rollout.rolled_out and not pending_before else "pod"
        pods = "new pods are rejected"
        if count:
            pods = f"{counted(count, noun)} {'does' if count == 1 else 'do'} not become Ready"
        text = f"the rollout stalls: {pods}" if row["stuck"] else pods
        if pending_before:
            text += f" (was {pending_before})"
        summary = f"the rollout of {qualified_name(key)} stalls" if row["stuck"] else f"{qualified_name(key)}: {pods}"
        states = str(old["unready"] if old else pending_before), str(count or "refused")
        finding = _finding(key, "not-ready", ERROR, states, text, summary, row["why"])
        doubt = " unless a node is added" if qualified_name(key) in uncertain else ""
        if row["why"] == ATTACHED_ELSEWHERE:
            finding = replace(finding, fix=multi_attach_fix(qualified_name(key), is_rollout=row["stuck"]))
            if is_multi_attach_assumed(change.sides.new.cluster, change.new.workloads[key].workload.template):
                summary, doubt = f"{qualified_name(key)} gets a Multi-Attach error", UNLESS_NODE_LOCAL
        if doubt:
            finding = replace(finding, message=text + doubt, summary=summary + doubt, effect=Verdict.UNKNOWN)
        yield finding


def _outage_findings(change: Change) -> Iterator[Finding]:
    """Yield the outages that last longer than in a plain restart of the same pods."""
    restart_s = {outage.vertex: outage.downtime_s for outage in change.restart.interruptions}
    baseline_s = {outage.vertex: outage.downtime_s for outage in change.rollout.baseline_interruptions} | restart_s
    for outage in change.rollout.interruptions:
        if outage.vertex in restart_s and outage.downtime_s <= restart_s[outage.vertex] + TIMING_NOISE_S:
            continue
        before = human_duration(baseline_s[outage.vertex]) if outage.vertex in baseline_s else ""
        when = " in a restart" if outage.vertex in restart_s else ""
        text = _describe_outage(outage)
        yield Finding(
            object=outage.name,
            rule="no-endpoint" if outage.vertex.kind == SERVICE else "drain",
            severity=ERROR,
            before=before or "none",
            after="permanent" if outage.downtime_s == inf else human_duration(outage.downtime_s),
            message=f"{text} (was {before}{when})" if before else text,
            summary=f"{outage.name} {text}",
            fix=f"Keep a ready pod behind {outage.name} throughout the change"
            if outage.is_direct
            else f"Keep the dependencies of {outage.name} available",
            cause=parse_key(f"Service {outage.name}"),
            workloads=_workloads_behind(change, outage.name),
            weight=outage.downtime_s if outage.is_direct else 0.0,
            effect=Verdict.PERMANENT_OUTAGE if outage.is_permanent else Verdict.OUTAGE,
        )


def race_findings(change: Change) -> Iterator[Finding]:
    """Report Services that stay up in the simulated rollout, but go down if pods are scheduled in another order."""
    races = combine_races([find(only_with_preemption=True) for find in change.rollout.race_finders])
    for race in races.rows():
        if race["outcome"] == Outcome.GOES_DOWN and not race["value"]:
            name, share = race["object"], f"{race['runs_affected']} of {race['runs']} runs"
            yield Finding(
                object=name,
                rule="no-endpoint",
                severity=ERROR,
                before="none",
                after=share,
                message=f"may go down during the rollout, depending on scheduling order ({share})",
                summary=f"{name} may go down during the rollout",
                fix=f"Add capacity, or raise the priority of the pods behind {name}",
                cause=parse_key(f"Service {name}"),
                workloads=_workloads_behind(change, name),
                effect=Verdict.AT_RISK,
            )


def _workloads_behind(change: Change, name: str) -> tuple[Key, ...]:
    """Return the workloads that the Service *name* selects before the change; none if it is no Service."""
    state = change.old.state
    service = next((service for service in state.cluster.services if service.key == name), None)
    return change.old.owning_workloads(service_pod_mask(state, service).nonzero()[0].tolist() if service else [])


def _describe_outage(outage: Interruption) -> str:
    """Return a phrase such as ``goes down for 30s during the rollout``."""
    missing = "goes down" if outage.vertex.kind == SERVICE else "loses quorum"
    if outage.is_permanent:
        return f"{missing} permanently" if outage.is_direct else "loses a dependency permanently"
    problem = missing if outage.is_direct else "loses a dependency"
    if outage.observed_s is None:
        return f"{problem} until a later change"
    phase = "while nodes are drained" if outage.ends_with_drain else "during the rollout"
    return f"{problem} for {human_duration(outage.observed_s)} {phase}"


def _preempted_and_held_findings(change: Change) -> Iterator[Finding]:
    """Warn of preempted pods, and of rollouts that do not reach all pods."""
    baseline = {row["workload"]: row["pods"] for row in change.restart.preempted}
    for row in (row for row in change.rollout.preempted if row["pods"] > baseline.get(row["workload"], 0)):
        key, text = parse_key(row["workload"]), f"{counted(row['pods'], 'pod')} preempted"
        states = str(baseline.get(row["workload"], 0)), str(row["pods"])
        yield _finding(key, "preempted", WARNING, states, text, f"{qualified_name(key)}: {text}")
    held = {row["workload"] for row in change.restart.held}
    for row in (row for row in change.rollout.held if row["workload"] not in held):
        key, text = parse_key(row["workload"]), f"not all pods get the new template ({row['why']})"
        yield _finding(key, "held", WARNING, ("", "held"), text, f"{qualified_name(key)} does not roll out to all pods")


def _edited(change: Change) -> Iterator[WorkloadChange]:
    return (WorkloadChange(change, key) for key in change.edits if key in change.new.workloads)


def _paused_findings(change: Change) -> Iterator[Finding]:
    """Warn of workloads that the change pauses or suspends."""
    held = {parse_key(row["workload"]) for row in change.rollout.held}
    for pair in _edited(change):
        old, new = pair.old.workload, pair.new.workload
        if new.paused and not old.paused and pair.key not in held:
            text = "the rollout is paused"
            detail = "template changes have no effect"
            yield pair.finding("held", WARNING, ("", "paused"), text, detail=detail, path=("spec", "paused"))
        elif (new.cron or new).suspend and not (old.cron or old).suspend:
            text = f"the {pair.key[0]} is suspended"
            detail = f"it {'starts no Job' if new.cron else 'runs no pod'}"
            yield pair.finding("held", WARNING, ("", "suspended"), text, detail=detail, path=("spec", "suspend"))


def _unknown_scheduler_findings(change: Change) -> Iterator[Finding]:
    """Warn of pods that newly name a scheduler for which the input shows no evidence."""
    profile = change.sides.new.profile
    known = {profile.scheduler_name, *profile.other_names, FARGATE_SCHEDULER}
    for pair in _edited(change):
        old, new = (template.scheduler_name for template in pair.templates)
        if (new != old or pair.is_new) and new not in known and not _has_placed(change, new):
            text = f"new pods stay Pending unless scheduler {new} is running"
            states = "" if pair.is_new else old, new
            yield pair.finding("not-ready", WARNING, states, text, path=pair.pod_field_path("schedulerName"))


def _has_placed(change: Change, scheduler: str) -> bool:
    """Return True if the input has a running pod that *scheduler* placed."""
    return any(pod.node_name and pod.template.scheduler_name == scheduler for pod in change.sides.old.cluster.pods)


def _node_removal_findings(change: Change) -> Iterator[Finding]:
    """Report each removed node, and the worst obstacle to draining it."""
    verdicts = {obstacle: verdict for step in change.rollout.removals for obstacle, verdict in step.obstacles.items()}
    ordered = sorted(verdicts, key=lambda obstacle: (obstacle.node, -verdicts[obstacle]))
    for name, (worst, *others) in groupby(ordered, lambda obstacle: obstacle.node):
        key, verdict = ("Node", "", name), verdicts[worst]
        count = sum(verdicts[obstacle] == verdict for obstacle in others)
        more = f" (and {count} more)" if count else ""
        text, summary = describe_drain_side_effect(worst._asdict()) + more, f"draining {name} disrupts {worst.pod}"
        if worst.blocks:
            text = f"the drain is blocked by {worst.pod}{more}: {brief_text(worst.why)}"
            summary = f"the drain of {name} is blocked"
        elif worst.cause == OUT_OF_MEMORY:
            summary = f"pods run out of memory without {name}"
        elif verdict is Verdict.DATA_LOSS:
            summary = f"{worst.pod} loses its data"
        states = "", "blocked" if worst.blocks or worst.cause == OUT_OF_MEMORY else "harms"
        finding = _finding(key, "drain", WARNING, states, text, summary)
        finding = replace(finding, fix=f"Run gxsim drain {name}, and resolve what it reports before removing the node")
        yield replace(finding, severity=ERROR, effect=verdict) if verdict.is_error else finding
    old, drifted = change.old.state, {row["node"] for row in change.rollout.drifted}
    for row, node in enumerate(old.nodes):
        if node.name not in change.new.state.node_index and node.name not in drifted:
            pods = counted(int((old.pod_active & (old.pod_node == row)).sum()), "pod")
            text = f"the node is removed, with {pods} on it"
            yield _finding(("Node", "", node.name), "removed", WARNING, (pods, "none"), text, f"{node.name} is removed")
