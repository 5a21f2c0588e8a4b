"""Findings in the fields of one workload: replicas, strategy, requests, priority, probes, tolerations."""

from collections.abc import Iterator, Mapping
from math import inf

from gxsim.controllers.deployment import bounds
from gxsim.controllers.taint_eviction import toleration_s
from gxsim.gate.change import Change, Side
from gxsim.gate.findings import ERROR, WARNING, FieldPath, Finding, Key, name_of
from gxsim.loader.horizontal_autoscalers import KIND as AUTOSCALER
from gxsim.model.autoscaler import Autoscaler
from gxsim.model.pod import Probe
from gxsim.plan.contention import UNREACHABLE
from gxsim.state import Owner
from gxsim.units import counted, human_bytes, human_cpu, human_duration, listed

SIZED = ("Deployment", "StatefulSet", "ReplicaSet")  # kinds with replicas
PROBES = {"readiness_probe": "readinessProbe", "liveness_probe": "livenessProbe", "startup_probe": "startupProbe"}
RESOURCES = {"cpu": ("CPU", human_cpu), "memory": ("memory", human_bytes)}


class Pair:
    """One workload before and after a *change*."""

    def __init__(self, change: Change, key: Key):
        self.change, self.key, self.name = change, key, name_of(key)
        self.old, self.new = change.old.workloads[key], change.new.workloads[key]
        self.templates = self.old.workload.template, self.new.workload.template

    def in_pod(self, *path: str | int) -> FieldPath:
        """The path of a field of its pods' spec."""
        return ("spec", *(("jobTemplate", "spec") if self.key[0] == "CronJob" else ()), "template", "spec", *path)

    def finding(
        self, rule: str, severity: str, states: tuple[str, str], text: str, *, path: FieldPath, cause: Key | None = None
    ) -> Finding:
        """A finding with the *states* before and after; *text* reads well after the workload's name and a colon."""
        return Finding(
            object=self.name,
            rule=rule,
            severity=severity,
            before=states[0],
            after=states[1],
            message=text,
            summary=f"{self.name}: {text.partition(' (')[0].partition('. ')[0]}",
            cause=cause or self.key,
            path=path,
            workloads=(self.key,),
        )


def pairs(change: Change) -> Iterator[Pair]:
    """The workloads that both sides have and that the change may concern."""
    return (Pair(change, key) for key in change.touched if key in change.old.workloads)


def workload_findings(change: Change) -> Iterator[Finding]:
    """What gets weaker in the workloads themselves, and which of them go."""
    for pair in pairs(change):
        for rule in (_replicas, _strategy, _requests, _priority, _probes, _toleration):
            yield from rule(pair)
    for key, owner in change.old.workloads.items():
        if key not in change.new.workloads and key in change.edits:
            pods, name = counted(len(change.old.pods[key]), "pod"), name_of(key)
            text = f"the {owner.kind} is removed, with {pods}"
            summary = f"{name} is removed"
            yield Finding(
                object=name,
                rule="removed",
                severity=WARNING,
                before=pods,
                after="none",
                message=text,
                summary=summary,
                cause=key,
            )


def _autoscaler(side: Side, key: Key) -> Autoscaler | None:
    return next((one for one in side.state.cluster.autoscalers if one.target == key), None)


def _replicas(pair: Pair) -> Iterator[Finding]:
    if pair.key[0] not in SIZED:
        return
    scalers = [_autoscaler(side, pair.key) for side in (pair.change.old, pair.change.new)]
    old, new = (
        min(one.least, owner.replicas) if one else owner.replicas
        for one, owner in zip(scalers, (pair.old, pair.new), strict=True)
    )
    if new < old:
        cause = pair.change.edits.first((AUTOSCALER, pair.key[1], one.name) for one in scalers if one)
        text = f"{old} → {new} replicas{' at least' if scalers[1] else ''}"
        path = ("spec", "minReplicas" if cause else "replicas")
        yield pair.finding(
            "replicas", ERROR if new < 2 else WARNING, (str(old), str(new)), text, path=path, cause=cause
        )


def _at_once(owner: Owner, replicas: int) -> int:
    """How many of so many *replicas* a rollout of *owner* may take down at once."""
    workload = owner.workload
    if workload.update_strategy == "Recreate":
        return replicas
    return (
        0
        if workload.update_strategy == "OnDelete"
        else bounds(replicas, workload.max_surge, workload.max_unavailable)[1]
    )


def _strategy(pair: Pair) -> Iterator[Finding]:
    if pair.key[0] not in ("Deployment", "DaemonSet"):
        return
    replicas = len(pair.change.new.pods[pair.key]) if pair.key[0] == "DaemonSet" else pair.new.replicas
    old, new = _at_once(pair.old, replicas), _at_once(pair.new, replicas)
    if new > old:
        workload, is_all = pair.new.workload, new >= replicas
        why = "Recreate" if workload.update_strategy == "Recreate" else f"maxUnavailable {workload.max_unavailable}"
        pods = "its only pod" if replicas == 1 else f"all {replicas} pods" if is_all else f"{new} of {replicas} pods"
        text = f"a rollout may now take {pods} down at once ({why}; before: {old or 'none'})"
        path = ("spec", "strategy" if pair.key[0] == "Deployment" else "updateStrategy")
        yield pair.finding("strategy", ERROR if is_all else WARNING, (str(old), str(new)), text, path=path)


def _requests(pair: Pair) -> Iterator[Finding]:
    old, new = (template.requests for template in pair.templates)
    names = [name for name in {**old, **new} if name != "pods" and old.get(name, 0) != new.get(name, 0)]
    if not names:
        return

    def amounts(requests: Mapping[str, int]) -> str:
        return listed([_amount(name, requests.get(name, 0)) for name in names])

    gone = [RESOURCES[name][0] for name in names if name in RESOURCES and not new.get(name)]
    text = f"each pod requests {amounts(new)} (before: {amounts(old)})"
    changed = (
        one.requests != other.requests for one, other in zip(*(t.containers for t in pair.templates), strict=False)
    )
    path = pair.in_pod("containers", next((index for index, differs in enumerate(changed) if differs), 0), "resources")
    yield pair.finding("requests", ERROR if gone else WARNING, (amounts(old), amounts(new)), text, path=path)


def _amount(name: str, amount: int) -> str:
    title, written = RESOURCES.get(name, (name, str))
    return f"{written(amount) if amount else 'no'} {title}"


def _priority(pair: Pair) -> Iterator[Finding]:
    old, new = pair.templates
    if new.priority < old.priority:
        is_class = old.priority_class_name == new.priority_class_name != ""
        cause = ("PriorityClass", "", new.priority_class_name) if is_class else None
        path = ("value",) if is_class else pair.in_pod("priorityClassName")
        text = f"priority {old.priority} → {new.priority} (its pods are preempted and evicted sooner)"
        yield pair.finding("priority", ERROR, (str(old.priority), str(new.priority)), text, path=path, cause=cause)


def _notices_s(probe: Probe) -> float:
    return probe.period_s * probe.failure_threshold


def _probes(pair: Pair) -> Iterator[Finding]:
    before = {container.name: container for container in pair.templates[0].containers}
    for index, container in enumerate(pair.templates[1].containers):
        for field, name in PROBES.items():
            old, new = getattr(before.get(container.name), field, None), getattr(container, field)
            path, of = pair.in_pod("containers", index, name), f" of {container.name}" if len(before) > 1 else ""
            if old and not new:
                yield pair.finding("probe", ERROR, (name, "none"), f"the {name}{of} is removed", path=path)
            elif old and field != "startup_probe" and _notices_s(new) > _notices_s(old):
                times = human_duration(_notices_s(old)), human_duration(_notices_s(new))
                text = f"the {name}{of} notices a failure after {times[1]} (before: {times[0]})"
                yield pair.finding("probe", WARNING, times, text, path=path)


def _toleration(pair: Pair) -> Iterator[Finding]:
    old, new = (toleration_s(template.tolerations, [UNREACHABLE]) for template in pair.templates)
    if new > old and pair.key[0] != "DaemonSet":
        times = human_duration(old), "ever" if new == inf else human_duration(new)
        text = f"its pods stay on a lost node for {times[1]} (before: {times[0]})"
        yield pair.finding("toleration", WARNING, times, text, path=pair.in_pod("tolerations"))
