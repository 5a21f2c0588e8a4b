"""Report edits to workloads that run no pod on either side, so that no simulation can show their effect."""

from collections.abc import Iterator, Sequence

from gxsim.commands.changes.diff.rules.workload import WorkloadChange
from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.base.pdb_status import PDB_KIND
from gxsim.commands.changes.review.findings import (
    ERROR,
    NOT_JUDGED,
    WARNING,
    Finding,
    Key,
    find_unready_workloads,
    qualified_name,
)
from gxsim.loader.objects.hpa import KIND as AUTOSCALER
from gxsim.model.k8s.cluster import SCALABLE_KINDS
from gxsim.util.nested_fields import field_at
from gxsim.util.units import counted


def unchecked_workload_findings(change: ReviewedChange, known: Sequence[Finding]) -> Iterator[Finding]:
    """Warn that edits to workloads that run no pod before or after the change cannot be checked.

    Added replicas are reported as Pending, unless a *known* finding already does.
    """
    reported = find_unready_workloads(known)
    for key, (status, why) in change.workloads_without_pods.items():
        if (cause := _find_related_edit(change, key)) is None:
            continue
        pair = WorkloadChange(change, key)
        old, new = pair.old.replicas, pair.new.replicas
        if key[0] in SCALABLE_KINDS and new > old and key not in reported:
            text = f"{counted(new - old, 'more pod')} Pending"
            detail = f"{old} → {new} replicas"
            yield pair.finding("not-ready", ERROR, (str(old), str(new)), text, detail=detail, cause=cause)
        yield Finding.on_workload(
            key,
            NOT_JUDGED,
            WARNING,
            f"not checked: {status}",
            before="no pod runs",
            after="no pod runs",
            why="" if key in reported else why,  # the error on its pods gives the cause
            summary=f"{qualified_name(key)} is not checked: {status}",
            cause=cause,
        )


def _find_related_edit(change: ReviewedChange, key: Key) -> Key | None:
    """Return the edited object that may affect the workload: itself, or its Service, PDB or HPA; else None."""
    if key in change.edits and not change.is_harmless(key):
        return key
    for other in (*_related_objects(change.new, key), *_related_objects(change.old, key)):
        specs = [document and field_at(document.value, "spec") for document in change.edits.get(other, (None, None))]
        if specs[0] != specs[1]:
            return other
    return None


def _related_objects(side: ClusterView, key: Key) -> Iterator[Key]:
    """Yield the Services and PDBs that select the pods of the workload *key*, and its HPA."""
    cluster, labels = side.state.cluster, side.workloads[key].workload.template.labels
    selectors = [("Service", service.namespace, service.name, service.selector) for service in cluster.services]
    selectors += [(PDB_KIND, pdb.namespace, pdb.name, pdb.selector) for pdb in cluster.disruption_budgets]
    for kind, namespace, name, selector in selectors:
        if namespace == key[1] and selector is not None and selector.matches(labels):
            yield kind, namespace, name
    yield from ((AUTOSCALER, key[1], hpa.name) for hpa in cluster.autoscalers if hpa.target == key)
