"""Findings on the way to the changed cluster, as far as a restart of the same pods would have gone better."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import groupby
from math import inf

from gxsim.analysis.core.verdict import Verdict
from gxsim.analysis.drain.blockers import OUT_OF_MEMORY
from gxsim.analysis.edits.rolled_out import Interruption
from gxsim.analysis.edits.rollouts import drain_harm
from gxsim.analysis.placement.unschedulable import FARGATE_SCHEDULER
from gxsim.analysis.review.base.change import Change, Side
from gxsim.analysis.review.check_rules.manifest_rules import rejection_finding
from gxsim.analysis.review.diff_rules.surge import surge_findings
from gxsim.analysis.review.diff_rules.workload import Pair
from gxsim.analysis.review.findings import ERROR, WARNING, Finding, Key, key_of, name_of
from gxsim.kube.kubelet.image_pulls import Images
from gxsim.kube.state import PENDING, workload_of
from gxsim.kube.state.selection import selected
from gxsim.simulation.dependencies.graph import SERVICE
from gxsim.simulation.reasons import Reason, brief_text
from gxsim.util.units import counted, human_duration

TIMING_NOISE_S = 5.0  # assumed difference in downtime between two runs of the same rollout


def rollout_findings(change: Change, known: Sequence[Finding] = ()) -> Iterator[Finding]:
    """What is refused, gets stuck or has no endpoint while the change is rolled out, or the next one is.

    That the pods of a CronJob do not get ready is left out where a *known* finding says why.
    """
    yield from _stuck_anyway(change)
    if change.is_restart:
        return
    said = {
        key
        for one in known
        if one.rule in ("pinned", "quota") and one.after in ("none", "refused")
        for key in one.workloads
    }
    yield from (rejection_finding(key, update) for key, update in change.refused.items())
    insecure = {key for one in known if one.rule == "pod-security" and one.after == "refused" for key in one.workloads}
    unready = (one for one in _unready(change) if one.workloads[0] not in insecure)
    yield from (one for one in unready if one.workloads[0][0] != "CronJob" or one.workloads[0] not in said)
    for rule in (_interrupted, _lesser, _drains, _stopped, _other_schedulers, surge_findings):
        yield from rule(change)


def _finding(
    key: Key, rule: str, severity: str, states: tuple[str, str], text: str, summary: str, why: Reason | str = ""
) -> Finding:
    return Finding(
        object=name_of(key),
        rule=rule,
        severity=severity,
        before=states[0],
        after=states[1],
        message=text,
        summary=summary,
        why=why,
        workloads=(key,),
        effect=Verdict.DEGRADED,
    )


def _stuck_anyway(change: Change) -> Iterator[Finding]:
    """Rollouts that get stuck like a restart: a warning where nodes lack their images, an error if more nodes do."""
    anyway = {row["workload"]: row["unready"] for row in change.restart.unready}
    for row in change.rollout.unready:
        if row["stuck"] and row["workload"] in anyway and row["unready"] <= anyway[row["workload"]]:
            key, why = key_of(row["workload"]), row["why"]
            old, new = (_nodes_with_images(side, key) for side in (change.old, change.new))
            if new < old.intersection(change.new.state.node_index):
                text, summary = "the rollout stalls", f"the rollout of {name_of(key)} stalls"
                yield _finding(key, "not-ready", ERROR, ("stuck", "no image"), text, summary, why)
                continue
            if len(new) == len(change.new.state.nodes):  # no image holds it: the verdict tells of such restarts
                continue
            text = "the change will not roll out, because any restart stalls"
            yield _finding(
                key, "not-ready", WARNING, ("stuck", "stuck"), text, f"{name_of(key)} will not roll out", why
            )


def _nodes_with_images(side: Side, key: Key) -> set[str]:
    """The nodes that have or can pull all images of the workload *key*."""
    state, template = side.state, side.workloads[key].workload.template
    images = state.records.take(Images)
    return {node.name for row, node in enumerate(state.nodes) if not images.unpullable(state, template, row)}


def _unready(change: Change) -> Iterator[Finding]:
    anyway = {row["workload"]: row for row in change.restart.unready}
    state = change.old.state
    pending = (state.pod_active & (state.pod_node == PENDING)).nonzero()[0].tolist()
    waiting = Counter(workload_of(state, pod) for pod in pending)
    for row in change.rollout.unready:
        key, old = key_of(row["workload"]), anyway.get(row["workload"])
        if (old and row["unready"] <= old["unready"]) or (
            not row["stuck"] and 0 < row["unready"] <= waiting[name_of(key)]
        ):
            continue
        count, had = row["unready"], 0 if row["stuck"] else waiting[name_of(key)]
        new = "new " * (change.rollout.rolled_out and not had)
        pods = (
            f"{counted(count, f'{new}pod')} {'does' if count == 1 else 'do'} not become Ready"
            if count
            else "new pods are rejected"
        )
        text = f"the rollout stalls: {pods}" if row["stuck"] else pods
        if had:
            text += f" (was {had})"
        summary = f"the rollout of {name_of(key)} stalls" if row["stuck"] else f"{name_of(key)}: {pods}"
        yield _finding(
            key,
            "not-ready",
            ERROR,
            (str(old["unready"] if old else had), str(count or "refused")),
            text,
            summary,
            row["why"],
        )


def _interrupted(change: Change) -> Iterator[Finding]:
    """Yield the outages that last longer than in a plain restart of the same pods."""
    restart_s = {gap.vertex: gap.downtime_s for gap in change.restart.interruptions}
    baseline_s = {gap.vertex: gap.downtime_s for gap in change.rollout.baseline_interruptions} | restart_s
    services = {service.key: service for service in change.old.state.cluster.services}
    for gap in change.rollout.interruptions:
        if gap.vertex in restart_s and gap.downtime_s <= restart_s[gap.vertex] + TIMING_NOISE_S:
            continue
        before = human_duration(baseline_s[gap.vertex]) if gap.vertex in baseline_s else ""
        when = " in a restart" if gap.vertex in restart_s else ""
        pods = selected(change.old.state, services[gap.name]).nonzero()[0].tolist() if gap.name in services else []
        text = _describe(gap)
        yield Finding(
            object=gap.name,
            rule="no-endpoint" if gap.vertex.kind == SERVICE else "drain",
            severity=ERROR,
            before=before or "none",
            after="permanent" if gap.downtime_s == inf else human_duration(gap.downtime_s),
            message=f"{text} (was {before}{when})" if before else text,
            summary=f"{gap.name} {text}",
            fix=f"Keep a ready pod behind {gap.name} throughout the change"
            if gap.is_direct
            else f"Keep the dependencies of {gap.name} available",
            cause=key_of(f"Service {gap.name}"),
            workloads=change.old.workloads_of(pods),
            weight=gap.downtime_s if gap.is_direct else 0.0,
            effect=Verdict.PERMANENT_OUTAGE if gap.is_permanent else Verdict.OUTAGE,
        )


def _describe(gap: Interruption) -> str:
    missing = "goes down" if gap.vertex.kind == SERVICE else "loses quorum"
    if gap.is_permanent:
        return f"{missing} permanently" if gap.is_direct else "loses a dependency permanently"
    problem = missing if gap.is_direct else "loses a dependency"
    if gap.observed_s is None:
        return f"{problem} until a later change"
    phase = "while nodes are drained" if gap.ends_with_drain else "during the rollout"
    return f"{problem} for {human_duration(gap.observed_s)} {phase}"


def _lesser(change: Change) -> Iterator[Finding]:
    """Preempted pods, and rollouts that are held back."""
    anyway = {row["workload"]: row["pods"] for row in change.restart.preempted}
    for row in (row for row in change.rollout.preempted if row["pods"] > anyway.get(row["workload"], 0)):
        key, text = key_of(row["workload"]), f"{counted(row['pods'], 'pod')} preempted"
        states = str(anyway.get(row["workload"], 0)), str(row["pods"])
        yield _finding(key, "preempted", WARNING, states, text, f"{name_of(key)}: {text}")
    held = {row["workload"] for row in change.restart.held}
    for row in (row for row in change.rollout.held if row["workload"] not in held):
        key, text = key_of(row["workload"]), f"not all pods get the new template ({row['why']})"
        yield _finding(key, "held", WARNING, ("", "held"), text, f"{name_of(key)} does not roll out to all pods")


def _edited(change: Change) -> Iterator[Pair]:
    return (Pair(change, key) for key in change.edits if key in change.new.workloads)


def _stopped(change: Change) -> Iterator[Finding]:
    """Workloads that are paused or suspended now."""
    held = {key_of(row["workload"]) for row in change.rollout.held}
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


def _other_schedulers(change: Change) -> Iterator[Finding]:
    """Pods that name a scheduler of which the input shows nothing."""
    profile = change.sides.new.profile
    known = {profile.scheduler_name, *profile.other_names, FARGATE_SCHEDULER}
    for pair in _edited(change):
        old, new = (template.scheduler_name for template in pair.templates)
        if (new != old or pair.is_new) and new not in known and not _has_placed(change, new):
            text = f"new pods stay Pending unless scheduler {new} is running"
            states = "" if pair.is_new else old, new
            yield pair.finding("not-ready", WARNING, states, text, path=pair.in_pod("schedulerName"))


def _has_placed(change: Change, scheduler: str) -> bool:
    """Whether the input shows a pod of that *scheduler* on a node."""
    return any(pod.node_name and pod.template.scheduler_name == scheduler for pod in change.sides.old.cluster.pods)


def _drains(change: Change) -> Iterator[Finding]:
    """The nodes that go, and what keeps them from being drained."""
    verdicts = {obstacle: verdict for step in change.rollout.removals for obstacle, verdict in step.obstacles.items()}
    ordered = sorted(verdicts, key=lambda obstacle: (obstacle.node, -verdicts[obstacle]))
    for name, (worst, *others) in groupby(ordered, lambda obstacle: obstacle.node):
        key, verdict = ("Node", "", name), verdicts[worst]
        count = sum(verdicts[obstacle] == verdict for obstacle in others)
        more = f" (and {count} more)" if count else ""
        text, summary = drain_harm(worst._asdict()) + more, f"draining {name} disrupts {worst.pod}"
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
    old = change.old.state
    for row, node in enumerate(old.nodes):
        if node.name not in change.new.state.node_index:
            pods = counted(int((old.pod_active & (old.pod_node == row)).sum()), "pod")
            text = f"the node is removed, with {pods} on it"
            yield _finding(("Node", "", node.name), "removed", WARNING, (pods, "none"), text, f"{node.name} is removed")
