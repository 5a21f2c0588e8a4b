"""Prepare a Case for its requests: set their rates, and settle the cluster at that load.

Usage was measured at today's rate, which is the Model's or, without one, that of ``--rate``. Any other rate is recorded
in the cluster's ``LoadFactors``, so that the CPU cost of a request stays as measured.
"""

import math
from dataclasses import replace

from gxsim.analysis.fixes.edits.edits import parse_edits
from gxsim.analysis.fixes.edits.load import LoadScope, find_rate_factors
from gxsim.analysis.fixes.edits.revisions import Revision
from gxsim.analysis.questions.scenario.request_model import complete_request_model
from gxsim.analysis.questions.scenario.request_rates import Rate
from gxsim.analysis.questions.scenario.simulate import simulate
from gxsim.loader.case import Case
from gxsim.model.base.notes import ABOUT_PATHS, ASSUMED, GapReason, NoGap, Note
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.delays import user_delays
from gxsim.simulation.results.scalings import SCALINGS
from gxsim.util.units import counted

HPA_SETTLING_S = 1800.0  # assumed: six times the default window for scaling down


def prepare_requests(case: Case, rate: Rate = None) -> Case:
    """Return *case* with a complete request model, at *rate* times any change of load. Raises ScenarioError."""
    case = _defer_usage_gaps(_move_users_from_removed_nodes(case))
    keeps_rates = rate is None and _has_requests(case.model)
    case = complete_request_model(case) if keeps_rates else _set_rates(case, rate)
    return _settle_hpas(case) if _needs_settling(case) else case


def complete_before_load(case: Case, rate: Rate = None) -> Case:
    """Complete the request model of *case* at *rate*, without the changes of load. Raises ScenarioError."""
    model = _apply_load(case.cluster, case.model, undo=True)
    return complete_request_model(replace(case, model=model), rate)


def _has_requests(model: Model) -> bool:
    return bool(model.populations) and any(path.share > 0 for path in model.paths)


def _defer_usage_gaps(case: Case) -> Case:
    """Leave missing usage to the caller, which knows the steps that get more load, and their CPU times."""
    notes = []
    for note in case.notes:
        is_on_usage = note.gap is not None and note.gap.reason is GapReason.NO_USAGE
        notes.append(replace(note, gap=None, no_gap=NoGap.JUDGED) if is_on_usage else note)
    return replace(case, notes=tuple(notes))


def _set_rates(case: Case, rate: Rate) -> Case:
    """Set *rate*, apply the changes of load on top, and record how that differs from the rate of the measured usage."""
    completed = complete_before_load(case, rate)
    cluster = completed.cluster
    model = _apply_load(cluster, completed.model)
    if _has_requests(case.model):
        factors = find_rate_factors(cluster, case.model, model)
    else:  # The changes of load found no requests to scale, and so reached only the workloads in their scope.
        today = complete_request_model(case) if case.model.populations and rate else completed
        loaded = _apply_load(cluster, today.model)
        by_load = find_rate_factors(cluster, today.model, loaded)
        scopes = [LoadScope(change.namespace, change.workload) for change in cluster.load.changes]
        others = {key: value for key, value in by_load.workloads.items() if not any(s.has(key) for s in scopes)}
        factors = replace(by_load, workloads=others).times(find_rate_factors(cluster, loaded, model))
    if factors.steps:
        cluster = replace(cluster, load=cluster.load.times(factors))
    return replace(completed, cluster=cluster, model=_widen_placeholders(cluster, model))


def _apply_load(cluster: Cluster, model: Model, *, undo: bool = False) -> Model:
    """Multiply the request rates of *model* by the changes of load on *cluster*, or divide them to *undo* that."""
    for change in cluster.load.changes:
        scope = LoadScope(change.namespace, change.workload).with_requests(cluster, model)
        model = scope.scale_requests(model, 1 / change.factor if undo else change.factor)
    return model


def _widen_placeholders(cluster: Cluster, model: Model) -> Model:
    """Add servers to the assumed stations in step with the load, so that no request waits for a placeholder."""
    growth = math.ceil(math.prod(max(change.factor, 1.0) for change in cluster.load.changes))
    stations = (
        replace(station, servers=station.servers * growth) if station.assumed else station for station in model.stations
    )
    return replace(model, stations=tuple(stations))


def _move_users_from_removed_nodes(case: Case) -> Case:
    """Take the removed nodes out of the edge proxies, and send their users to the nearest remaining entry node."""
    removed = {node.name for node in case.removed.nodes} - {node.name for node in case.cluster.nodes}
    if not removed:
        return case
    model, populations, notes = case.model, [], []
    for users in model.populations:
        proxies = [edge for edge in model.edges if users.edge in edge.nodes]
        nodes = [node for node in case.cluster.nodes if all(node.name in edge.nodes for edge in proxies)]
        if users.edge in removed and nodes:
            nearest = nodes[int(user_delays(model.network, (users,), nodes).argmin())].name
            subject, reason = f"{users.name} enters at {nearest}", f"{users.edge} is removed"
            notes.append(Note(category=ASSUMED, subject=subject, reason=reason, about=ABOUT_PATHS, first=True))
            users = replace(users, edge=nearest)
        populations.append(users)
    edges = []
    for edge in model.edges:
        remaining = tuple(name for name in edge.nodes if name not in removed)
        edges.append(replace(edge, nodes=remaining or edge.nodes))  # an edge without any node is rejected later
    model = replace(model, edges=tuple(edges), populations=tuple(populations))
    return replace(case, model=model, notes=(*case.notes, *notes))


def _needs_settling(case: Case) -> bool:
    """Return True if HPAs may have to follow a new load. In a Scenario, they react to ``--rate`` during the run."""
    cluster = case.cluster
    return bool(cluster.autoscalers and (cluster.load.changes or (cluster.load and case.document is None)))


def _settle_hpas(case: Case) -> Case:
    """Return *case* once its HPAs have followed the request rate, so that the run does not start with too few pods."""
    scenario = replace(case.scenario, horizon_s=HPA_SETTLING_S, faults=(), data_plane=(), expect=())
    populations = tuple(replace(users, bursts=()) for users in case.model.populations)
    tables = simulate(replace(case, scenario=scenario, model=replace(case.model, populations=populations))).tables
    settled = {row.autoscaler: row.replicas for row in SCALINGS.read(tables) if row.replicas != row.replicas_before}
    scales, notes = [], []
    for hpa in case.cluster.autoscalers:
        if hpa.key in settled:
            kind, namespace, name = hpa.target
            scales.append(f"{namespace}/{kind}/{name}={settled[hpa.key]}")
            subject = f"HPA {hpa.key} has scaled to {counted(settled[hpa.key], 'replica')}"
            notes.append(Note(category=ASSUMED, subject=subject, reason="it follows the request rate", first=True))
    if not scales:
        return case
    return Revision.first(replace(case, notes=(*case.notes, *notes))).apply_edits(parse_edits({"scale": scales})).case
