"""``lose`` for a snapshot without Node objects: what goes down at once, judged from each pod's ``nodeName``.

No controller reacts, because recovery depends on the capacity, labels and taints of the nodes.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace

import numpy as np

from gxsim.analysis.core.arguments import check_namespace
from gxsim.analysis.core.failures import BEGIN_S
from gxsim.analysis.core.input_summary import PENDING_PODS, InputSummary, summarise_input
from gxsim.analysis.core.missing_kinds import add_missing_kind_notes
from gxsim.analysis.core.result import CommandResult
from gxsim.analysis.core.runner import SimulationStart, create_simulation
from gxsim.analysis.core.verdict import Verdict
from gxsim.analysis.lose.result import SERVICES_AFTER_LOSS
from gxsim.errors import ScenarioError
from gxsim.kube.controllers.workloads.endpoint_slice import EndpointSlice
from gxsim.kube.state.columns import EXIT_UNKNOWN
from gxsim.loader.case import Case
from gxsim.loader.scenario.targets import ObjectTarget, find_target
from gxsim.model.base.table import Table
from gxsim.model.k8s.names import is_in_namespace
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import Outage, OutageKind, find_outages
from gxsim.simulation.results.health import FAILING, outage_table
from gxsim.simulation.results.scope import is_in_scope
from gxsim.simulation.results.services import service_table
from gxsim.util.rng import Streams


@dataclass(frozen=True, slots=True, kw_only=True)
class ImmediateImpact(CommandResult):
    """What goes down when *targets* fail. In the tables, values that depend on recovery are None."""

    targets: tuple[ObjectTarget, ...]
    down: tuple[str, ...]
    at_risk: tuple[str, ...]
    services: Table
    failing_objects: Table
    beginning: InputSummary

    @property
    def is_outage(self) -> bool:
        return bool(self.down)

    @property
    def verdict(self) -> Verdict:
        """OUTAGE or UNKNOWN. It is never OK, because replacement pods may stay Pending or preempt other pods."""
        return Verdict.OUTAGE if self.is_outage else Verdict.UNKNOWN


def find_immediate_impact(case: Case, names: Sequence[str], namespace: str = "") -> ImmediateImpact:
    """Find what goes down when the nodes, workloads or Services in *names* fail. Raises ScenarioError."""
    check_namespace(case, namespace)
    if not names:
        raise ScenarioError("lose", "name a node, a workload or a Service")
    start = SimulationStart(case)
    targets = tuple(_find_target(start, name, namespace) for name in dict.fromkeys(names))
    health = _record_failure(start, targets)
    outages = [
        outage
        for outage in find_outages(health, from_s=BEGIN_S, include_at_risk=True)
        if outage.kind is OutageKind.CONTROL_PLANE
        or is_in_scope(namespace, outage.vertex.kind, outage.name, case.model)
    ]
    return ImmediateImpact(
        targets=targets,
        down=tuple(dict.fromkeys(outage.name for outage in outages if outage.is_certain)),
        at_risk=tuple(dict.fromkeys(outage.name for outage in outages if not outage.is_certain)),
        services=_services_table(health, namespace),
        failing_objects=_failing_table(health, outages),
        beginning=_summarise_without_scheduling(start),
    )


def _summarise_without_scheduling(start: SimulationStart) -> InputSummary:
    """Summarise the input without scheduling problems, which would describe the placeholder nodes."""
    summary = add_missing_kind_notes(summarise_input(start.case, start.state), start.state, interrupts=True)
    notes = tuple(note for note in summary.notes if {"PersistentVolume", "StorageClass"}.isdisjoint(note.missing))
    return replace(summary, notes=notes, pending=PENDING_PODS.table(()))


def _find_target(start: SimulationStart, name: str, namespace: str) -> ObjectTarget:
    if name.lower().startswith(("zone/", "region/")) and name.partition("/")[0] not in start.state.cluster.namespaces:
        raise ScenarioError(name, "the snapshot has no Nodes, so zones and regions are unknown; name the nodes instead")
    with start.case.located():
        return find_target(start.state, name, namespace, domains=start.case.model.failure_domains)


def _record_failure(start: SimulationStart, targets: Sequence[ObjectTarget]) -> Health:
    """Fail *targets* in a copy of the initial state and record the effect, without letting controllers react."""
    state = start.state.copy()
    run = create_simulation(start, state, Streams(start.seed), ())
    EndpointSlice(state).reconcile(state, 0.0)
    run.timeline.record(0.0)
    nodes = sorted({node for target in targets for node in target.nodes})
    for node in nodes:
        state.fail(node)
    is_failed = np.isin(state.pod_node, nodes)
    is_failed[[pod for target in targets for pod in target.pods]] = True
    for pod in np.flatnonzero(is_failed & state.pod_running).tolist():
        state.crash(pod, EXIT_UNKNOWN)
    run.components.update(BEGIN_S)
    run.timeline.record(BEGIN_S)
    levels = run.components.levels(BEGIN_S)
    for key in (("apiserver_up",), ("etcd_quorum",)):  # not the leader, whose failover takes time
        run.timeline.level(key, 0.0, 1.0)
        run.timeline.level(key, BEGIN_S, levels[key])
    run.timeline.close(2 * BEGIN_S)
    return Health(run.timeline, start.case.model)


def _services_table(health: Health, namespace: str) -> Table:
    """Build the table ``services``, leaving the columns that depend on recovery empty."""
    series = [service for service in health.services if is_in_namespace(service.name, namespace)]
    unknown = dict.fromkeys(column.name for column in SERVICES_AFTER_LOSS.columns)
    known = ("service", "answering_at_start", "wanted", "fewest_answering", "none_from_s")
    rows = []
    for row in service_table(series, health.timeline.horizon_s).rows():
        downtime = {"none_s": None, "why": "recovery is unknown"} if row["none_s"] else {"none_s": 0.0, "why": ""}
        rows.append(unknown | {name: row[name] for name in known} | downtime)
    return SERVICES_AFTER_LOSS.table(rows)


def _failing_table(health: Health, outages: Sequence[Outage]) -> Table:
    """Build the table ``failing`` without durations, which depend on recovery."""
    unknown = {"failing_s": None, "may_fail_s": None}
    return FAILING.table(row | unknown for row in outage_table(health, outages, BEGIN_S).typed_rows())
