"""Find the cheapest nodes to add for a set of workloads, or the existing nodes that can be removed."""

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from operator import is_
from pathlib import Path

from gxsim.analysis.binpacking.kinds import FailureTolerance
from gxsim.analysis.core.case import Input, resolve_case, without_autoscaling
from gxsim.analysis.core.rollout import roll_out
from gxsim.analysis.edits.edits import notes_on_growth, parse_edits
from gxsim.analysis.edits.rebuild import build_edited_cluster
from gxsim.analysis.edits.revisions import Revision, apply_changes
from gxsim.analysis.size.pools import load_shapes
from gxsim.analysis.size.problem import NO_ZONE, SizingProblem
from gxsim.analysis.size.resilience_table import add_resilience_table
from gxsim.analysis.size.result import Sizing
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.files.fields import as_list
from gxsim.model.base.notes import ASSUMED, NO_EFFECT, NOT_MODELLED, Note
from gxsim.model.k8s.cluster import SCALABLE_KINDS
from gxsim.util.gc_tuning import collector_paused

NO_PREEMPTION = Note(
    category=ASSUMED, subject="additional replicas", reason="they wait for new nodes and do not preempt"
)


@collector_paused()
def size(
    paths: Input,
    shapes: str | Sequence[str] = (),
    *,
    shapes_file: str | Path | None = None,
    survive: str | Sequence[str] = (),
    growth: str | Sequence[str] = (),
    scale: str | Sequence[str] = (),
    max_replicas: bool = False,
    new_nodes: bool = False,
    resilience: bool = False,
    node_shapes: str | Sequence[str] = (),
    scheduler: str | Path | None = None,
    variables: Mapping[str, str] | None = None,
    strict: bool = False,
    autoscaling: bool = True,
) -> Sizing:
    """Find the cheapest nodes on which the scheduler places every pod.

    If the input's nodes are enough, find those that can be removed instead. If prices are missing or in different
    currencies, the number of nodes is minimised.

    Parameters
    ----------
    paths : path, list of paths or Case
        Manifests, a snapshot or a loaded Case.
    shapes : str or sequence of str, optional
        Machine types or node shapes to choose from, optionally with ``price``, ``zone`` and ``max``. Defaults to the
        most common shapes in the cluster.
    shapes_file : path, optional
        CSV file of further machine types.
    survive : str or sequence of str, optional
        Failure after which every pod must still fit: ``"node"``, ``"node=2"`` or ``"zone"``.
    growth, scale : str or sequence of str, optional
        Change replica counts first, like ``grow`` and ``scale`` in ``whatif``.
    max_replicas : bool, default False
        Scale every HPA to its maxReplicas first.
    new_nodes : bool, default False
        Plan a new cluster, without the input's nodes.
    resilience : bool, default False
        Add the ``resilience`` table and its plot: the cost of surviving no failure, one node, two nodes and a zone.
    node_shapes, scheduler, variables, strict : optional
        See ``place``.
    autoscaling : bool, default True
        Keep the plan within the limits of the node pools. With False, they are ignored.

    Returns
    -------
    Sizing
        The nodes to add or remove, their cost, and what limits the result.

    Raises
    ------
    ScenarioError
        If the input is invalid, or has neither nodes nor shapes.

    Examples
    --------
    >>> result = gxsim.size("shop.yaml", "m5.xlarge", new_nodes=True)
    >>> sum(row["nodes"] for row in result.rows_of("scheduler"))
    2
    >>> result.is_proven
    True
    """
    tolerance = _parse_survive(as_list(survive))
    texts, notes = load_shapes(shapes_file, as_list(shapes)) if shapes_file else (as_list(shapes), [])
    case = resolve_case(
        paths, node_shapes, variables, scheduler, strict=strict, rolls_out=False, autoscaling=autoscaling
    )
    is_loaded = isinstance(getattr(paths, "case", paths), Case)
    case = _daemon_sets_first(case if is_loaded else _without_new_nodes(case, roll_out))
    scaled = _apply_replica_changes(case, {"scale": as_list(scale)})
    grown = _apply_replica_changes(scaled, {"grow": as_list(growth)})
    changed = _apply_replica_changes(grown, {"scale": _max_replica_scales(case) if max_replicas else ()})
    notes += notes_on_growth(as_list(growth), changed.cluster)
    if case.cluster.nodes and changed is not case:
        notes.append(NO_PREEMPTION)
    case = _daemon_sets_first(changed)
    if not (texts or case.cluster.nodes):
        raise ScenarioError("size", "the input has no node; give a shape, such as ", Argument("shape", "m6i.xlarge"))
    if max_replicas and not case.cluster.autoscalers:
        reason = "the input has no HPA"
        notes.append(Note(category=NO_EFFECT, subject="scaling to maxReplicas", reason=reason, first=True))
    problem = SizingProblem(replace(case, notes=(*case.notes, *notes)), texts, new_nodes=new_nodes)
    if (answer := problem.solve(tolerance)) is None:
        raise ScenarioError(Argument("survive", "zone"), f"{NO_ZONE}; give one, such as zone=a")
    answer = replace(answer, grown=_replicas_changed(scaled, grown), is_loss_asked=any(tolerance))
    return add_resilience_table(answer, problem) if resilience and not answer.is_interrupted else answer


def _without_new_nodes(case: Case, change: Callable[[Case], Case]) -> Case:
    """Apply *change* to *case* while its node pools stand still, so that the plan shows all nodes that are needed."""
    if not case.cluster.node_pools:
        return change(case)
    changed, old = change(without_autoscaling(case)), case.cluster
    notes = (*case.notes, *(note for note in changed.notes if note.category != NOT_MODELLED))
    cluster = replace(changed.cluster, node_pools=old.node_pools, unmodelled=old.unmodelled, notes=old.notes)
    return replace(changed, cluster=cluster, model=case.model, notes=tuple(dict.fromkeys(notes)))


def _parse_survive(texts: Sequence[str]) -> FailureTolerance:
    """Combine the values of ``--survive``, such as ``node=2`` and ``zone``. Raises ScenarioError."""
    survive = FailureTolerance()
    for text in texts:
        if not (match := re.fullmatch(r"(zone)|nodes?(?:=([0-3]))?", text.strip().lower())):
            raise ScenarioError(Argument("survive", text), "expected node, node=2, node=3 or zone")
        survive = survive._replace(zone=True) if match[1] else survive._replace(nodes=int(match[2] or 1))
    return survive


def _apply_replica_changes(case: Case, changes: Mapping[str, Sequence[str]]) -> Case:
    """Return *case* with the replica *changes* applied.

    They are rolled out without preemption if the case has nodes.
    """
    if not any(changes.values()):
        return case
    if case.cluster.nodes:
        without_preemption = replace(case, profile=replace(case.profile, preemption=False))
        return replace(
            _without_new_nodes(without_preemption, partial(apply_changes, changes=changes)), profile=case.profile
        )
    first = Revision.first(case)
    documents = first.apply_edits(parse_edits(changes)).documents
    cluster = build_edited_cluster(case.cluster, first.documents, documents, model=case.model)
    notes = tuple(dict.fromkeys((*case.notes, *cluster.notes)))
    return replace(case, cluster=cluster, objects=tuple(documents), notes=notes)


def _max_replica_scales(case: Case) -> list[str]:
    """Return a ``scale`` argument that sets each active HPA's workload to its maxReplicas."""
    active = {workload.full_key for workload in case.cluster.workloads if workload.replicas}
    hpas = (hpa for hpa in case.cluster.autoscalers if hpa.target in active)
    return [f"{hpa.target[1]}/{hpa.target[0].lower()}/{hpa.target[2]}={hpa.max_replicas}" for hpa in hpas]


def _replicas_changed(old: Case, new: Case) -> tuple[int, int] | None:
    """Return the total replicas of all top-level workloads before and after, or None if they are equal."""

    def count(case: Case) -> int:
        replicated = (workload for workload in case.cluster.workloads if workload.kind in SCALABLE_KINDS)
        return sum(workload.replicas for workload in replicated if workload.kind != "ReplicaSet" or not workload.owner)

    before, after = count(old), count(new)
    return None if before == after else (before, after)


def _daemon_sets_first(case: Case) -> Case:
    """Return *case* with its manifests' DaemonSets ordered first, because a new node gets their pods first."""
    given = case.cluster.workloads
    workloads = tuple(
        sorted(given, key=lambda workload: workload.kind != "DaemonSet" or workload.created_unix_s is not None)
    )
    if all(map(is_, workloads, given)):
        return case
    reason = "their pods are on each node first; place takes the manifests in their order"
    notes = tuple(dict.fromkeys((*case.notes, Note(category=ASSUMED, subject="DaemonSets", reason=reason))))
    return replace(case, cluster=replace(case.cluster, workloads=workloads), notes=notes)
