"""Decide whether the input shows everything in the cluster that could use an object.

Only then may an answer call the object unused, or advise removing it. Manifests never suffice, because another
repository may deploy to the same namespace. No input shows clients outside the cluster, so such advice names them as
a condition.
"""

from functools import cached_property

from gxsim.analysis.base.state.service_status import NamespaceCoverage, may_get_pods
from gxsim.kube.state import ClusterState
from gxsim.loader.case import Case, partial_snapshot_namespaces
from gxsim.loader.render.unrendered import may_create_in
from gxsim.model.base.notes import GapReason
from gxsim.model.base.object_ref import ObjectRef

# Pods alone do not show a workload that is scaled to zero, or a CronJob between its runs.
_USER_KINDS = ("Pod", "Deployment", "StatefulSet", "DaemonSet", "Job", "CronJob")


class PossibleUsers:
    """Tells whether *case* shows all possible users of a ServiceAccount, Service, PDB or PVC."""

    def __init__(self, case: Case, state: ClusterState):
        self._case, self._cluster = case, state.cluster
        self._coverage = NamespaceCoverage(case, state)

    def are_all_shown(self, target: ObjectRef) -> bool:
        """Return True if nothing in the cluster can use *target* without being in the input."""
        if target.kind == "Service" and not self._shows_all_callers:
            return False
        return self._shows_all_workloads(target.namespace)

    def _shows_all_workloads(self, namespace: str) -> bool:
        if self._has_unread_objects or may_create_in(self._case.unrendered, namespace):
            return False
        if namespace in self._with_operator_resources or not self._coverage.has_all_pods(namespace):
            return False
        return all(self._cluster.has_exported(kind, namespace) for kind in _USER_KINDS)

    @cached_property
    def _shows_all_callers(self) -> bool:
        """True if the input has the workloads and Ingresses of every namespace, as any of them may call a Service."""
        cluster = self._cluster
        if partial_snapshot_namespaces(cluster) or self._case.unrendered:
            return False
        kinds = (*_USER_KINDS, "Ingress")
        return all(cluster.has_exported(kind) and kind not in cluster.partial_kinds for kind in kinds)

    @cached_property
    def _has_unread_objects(self) -> bool:
        """True if a file or a workload of the input was not read. Missing pods are judged by namespace instead."""
        gaps = (note.gap for note in self._case.notes if note.gap)
        return any(gap.may_hide_pods and gap.reason is not GapReason.MISSING_PODS for gap in gaps)

    @cached_property
    def _with_operator_resources(self) -> set[str]:
        """The namespaces with a custom resource for which an operator may start pods at any time."""
        resources = filter(may_get_pods, self._case.objects)
        return {resource.identity[2] for resource in resources if resource.identity}
