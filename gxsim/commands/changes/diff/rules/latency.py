"""Compare the latency of requests before and after a change: against objectives, or else for a large rise.

Both sides get the same simulated requests, and traces are assumed to describe the old side. An objective that the
change adds or edits is always simulated.
"""

import math
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace

import numpy as np

from gxsim.analysis.base.assumed_load import find_assumed_load
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.targets.exceptions import ExceptionTracker
from gxsim.analysis.failures.targets.judge import Status
from gxsim.analysis.failures.targets.suite import Suite
from gxsim.analysis.fixes.edits.keep_placement import roll_out_templates
from gxsim.commands.changes.diff.rules.workload import WorkloadChange
from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.findings import ACCEPTED, ERROR, LATENCY, WARNING, Finding, Key
from gxsim.commands.changes.review.suite.expectation_rules import (
    AS_BEFORE,
    BROKEN,
    HOLDS,
    UNDECIDED,
    ExpectedRow,
    objective_finding,
    with_old_value,
)
from gxsim.kube.demand.supply import build_cpu_model
from gxsim.kube.state import PENDING
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.expectation import Expectation
from gxsim.model.spec.suite import ALL_PATHS, ANSWERED, select_paths
from gxsim.simulation.faults.operations import RESTARTED_AT
lazy from gxsim.analysis.questions.latency.objectives import ObjectiveMeter, ObjectiveResult
lazy from gxsim.analysis.questions.latency.trace_comparison import COMPARED, MIN_SLOWDOWN

BUSY_NODE_SHARE = 0.5  # assumed: while other pods leave this much of a node's CPU idle, they delay no request
VERDICTS = {Status.MET: HOLDS, Status.ACCEPTED: ACCEPTED, Status.UNDECIDED: UNDECIDED, Status.VIOLATED: BROKEN}


def review_latency(
    change: ReviewedChange, suite: Suite, old_suite: Suite, exceptions: ExceptionTracker, known: Sequence[Finding]
) -> tuple[list[Finding], list[ExpectedRow]]:
    """Judge the objectives of *suite* on both sides of *change*, and warn if latency that none bounds rises by half.

    If the change cannot affect a path, only the objectives that *old_suite* lacks are simulated. No rise is sought if
    *known* has an overload or outage. Returns the findings, and the rows of the objectives for the table ``expected``.
    """
    objectives = suite.objectives
    is_broken = any(finding.severity == ERROR and finding.effect >= Verdict.DEGRADED for finding in known)
    unbounded = [] if is_broken else _list_unbounded_paths(change, objectives)
    if (objectives or unbounded) and not can_affect_paths(change):
        unchanged = {objective.text for objective in old_suite.objectives}
        objectives, unbounded = tuple(objective for objective in objectives if objective.text not in unchanged), []
    if not (objectives or unbounded):
        return [], []
    findings, rows = list[Finding](), list[ExpectedRow]()
    old, new = _create_meters(change, exceptions)
    for objective in objectives:
        after = new.judge(objective)
        before = old.judge(objective)
        verdict = VERDICTS[after.status]
        if after.status is not Status.MET and _is_to_blame(before, after):
            findings.append(_compared_finding(change.new, before, after))
        elif after.status is Status.VIOLATED:
            verdict = AS_BEFORE
        observed = f"{after.describe()} (was {before.value_text})" if before.estimate else after.describe()
        rows.append(ExpectedRow(objective.text, verdict, after.name, observed))
    if rise := next(_find_rises(old, new, unbounded), None):
        findings.append(_rise_finding(change.new, new, *rise))
    return findings, rows


def can_affect_paths(change: ReviewedChange) -> bool:
    """Return True if *change* alters the load, the Model, a workload on a request path, or a node of one."""
    if change.changes_load or change.changes_model:
        return True
    if change.is_restart:
        return False
    if _find_defaulted_templates(change):
        return True
    old, new = change.restarted, change.new
    services = _list_called_services(old) | _list_called_services(new)
    workloads = _list_backends(old, services) | _list_backends(new, services)
    for key in workloads:
        if key not in old.workloads or key not in new.workloads or len(old.pods[key]) != len(new.pods[key]):
            return True
        if key not in change.replaced and _list_hosts(old, key) != _list_hosts(new, key):
            return True
        if key in change.edits and not change.is_harmless(key):
            return True
    hosts = {name for side in (old, new) for key in workloads for name in _list_hosts(side, key)}
    hpas = (hpa for side in (old, new) for hpa in side.state.cluster.autoscalers if hpa.target in workloads)
    related = {*services, *(("HorizontalPodAutoscaler", hpa.target[1], hpa.name) for hpa in hpas)}
    if change.changes_nodes:
        related |= {("Node", "", name) for name in hosts}
    if not related.isdisjoint(change.edits):
        return True
    before, after = _measure_node_cpu(old), _measure_node_cpu(new)
    return any(after.get(name, 0.0) > max(before.get(name, 0.0), BUSY_NODE_SHARE) for name in hosts)


def _find_defaulted_templates(change: ReviewedChange) -> dict[Key, PodTemplate]:
    """Return a template for each workload on a path whose next pods get other resources, as from a LimitRange."""
    if not change.new.state.cluster.has_new_defaults:
        return {}
    templates = {}
    for key in sorted(_list_backends(change.new, _list_called_services(change.new))):
        pair = WorkloadChange(change, key)
        _, defaulted = pair.templates
        if defaulted.containers != pair.new.workload.template.containers:
            templates[key] = replace(defaulted, annotations={**defaulted.annotations, RESTARTED_AT: "now"})
    return templates


def _list_called_services(side: ClusterView) -> set[Key]:
    """List the Services on the request paths. Without configured paths, any may be called."""
    steps = {step for path in side.placed.case.model.paths if path.share for step in path.steps}
    called = (service for service in side.state.cluster.services if service.key in steps or not steps)
    return {("Service", service.namespace, service.name) for service in called}


def _list_backends(side: ClusterView, services: Collection[Key]) -> set[Key]:
    backends = set()
    for service in side.state.cluster.services:
        if ("Service", service.namespace, service.name) in services:
            owners = side.workloads_by_namespace.get(service.namespace, ())
            backends |= {owner.full_key for owner in owners if service.reaches(owner.workload.template)}
    return backends


def _list_hosts(side: ClusterView, key: Key) -> list[str]:
    return sorted(side.state.nodes[node].name for node in side.state.pod_node[side.pods[key]].tolist())


def _measure_node_cpu(side: ClusterView) -> dict[str, float]:
    """Return the share of each node's CPU that is known to be used."""
    state = side.state
    cpu, is_placed = build_cpu_model(state, side.placed.case.model), state.pod_active & (state.pod_node != PENDING)
    used_milli = cpu.host + np.bincount(state.pod_node[is_placed], cpu.used[is_placed], len(state.nodes))
    return {name: float(used_milli[row] / cpu.capacity[row]) for name, row in state.node_index.items()}


def _list_unbounded_paths(change: ReviewedChange, objectives: Sequence[Expectation]) -> list[str]:
    """List ``all`` and the paths with known service times, as far as no objective bounds their latency."""
    model = change.new.placed.case.model
    paths = [path for path in model.paths if path.share] if model.populations else []
    timed = [path.name for path in paths if any(map(model.find_station, path.steps))]
    bounds = [objective for objective in objectives if objective.measure != ANSWERED and not objective.failure]
    bounded = {name for objective in bounds for name in select_paths(objective, timed)}
    unbounded = [name for name in timed if name not in bounded]
    return [ALL_PATHS, *unbounded] if unbounded and not bounded else unbounded


def _create_meters(change: ReviewedChange, exceptions: ExceptionTracker) -> tuple[ObjectiveMeter, ObjectiveMeter]:
    """Return the meters of both sides. They share a seed, and the traces describe the old side."""
    before = change.old.placed.case
    old = ObjectiveMeter(before, change.old.state, exceptions=exceptions.without_tracking())
    placed = change.new.placed
    if templates := _find_defaulted_templates(change):  # they take effect with the next restart
        placed = roll_out_templates(placed, templates).placed
    after, today = placed.case.with_seed(before.scenario.seed), old.today if before.as_traced else None
    return old, ObjectiveMeter(after, placed.state, exceptions=exceptions, today=today)


def _is_to_blame(before: ObjectiveResult, after: ObjectiveResult) -> bool:
    """Return True if an objective that is not met *after* the change was met *before*, is missed by more, or may be."""
    if before.status is Status.MET or after.why_unknown or not (before.estimate and after.estimate):
        return True
    if after.objective.measure == ANSWERED:
        return before.estimate.exceeds(after.estimate)
    return after.estimate.exceeds(before.estimate)


def _compared_finding(side: ClusterView, before: ObjectiveResult, after: ObjectiveResult) -> Finding:
    finding = objective_finding(side, after)
    if after.why_unknown or not before.estimate:
        return finding
    return replace(with_old_value(finding, before.value_text), summary=f"{finding.summary} (was {before.value_text})")


def _find_rises(
    old: ObjectiveMeter, new: ObjectiveMeter, paths: Sequence[str]
) -> Iterator[tuple[ObjectiveResult, ObjectiveResult]]:
    """Yield the results before and after for each percentile of *paths* that rises by half, beyond sampling error."""
    for path in paths:
        for measure in COMPARED:
            bound = Expectation(
                text=f"{measure}({path})", measure=measure, argument=path, comparison="<", value=math.inf
            )
            before, after = old.measure(bound), new.measure(bound)
            was, now = before.estimate, after.estimate
            if was and now and now.value >= MIN_SLOWDOWN * was.value and now.exceeds(was):
                yield before, after


def _rise_finding(side: ClusterView, meter: ObjectiveMeter, before: ObjectiveResult, after: ObjectiveResult) -> Finding:
    objective, cause = after.objective, meter.find_binding(after)
    subject = "all requests" if objective.argument == ALL_PATHS else objective.argument
    rise = f"rises from {before.value_text} to {after.value_text}"
    return Finding(
        object=after.name,
        rule=LATENCY,
        severity=WARNING,
        before=before.value_text,
        after=after.value_text,
        message=f"{objective.measure} latency {rise}",
        summary=f"the {objective.measure} latency of {subject} {rise}",
        target_namespace="",
        assumption=find_assumed_load(side.placed.case.model).requests,
        fix=side.propose_fix(cause) if cause else "",
        workloads=(cause.workload.full_key,) if cause and cause.workload else (),
    )
