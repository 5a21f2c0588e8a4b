"""Check object-count quotas against the ReplicaSets, ControllerRevisions, Jobs and pods that workloads accumulate."""

from collections import Counter
from typing import NamedTuple

import numpy as np

from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.controllers.admission.count_quotas import check_count_quota, counts_as, quotas_limiting
from gxsim.kube.state import NO_OWNER, Owner
from gxsim.model.k8s.denial import Denial

PODS, REPLICA_SETS, JOBS = "count/pods", "count/replicasets.apps", "count/jobs.batch"
REVISIONS = "count/controllerrevisions.apps"
# By workload kind, the quota resource and the kind of the object that each rollout or run creates.
CREATED_PER_ROLLOUT = {
    "Deployment": (REPLICA_SETS, "ReplicaSet"),
    "StatefulSet": (REVISIONS, "ControllerRevision"),
    "DaemonSet": (REVISIONS, "ControllerRevision"),
    "CronJob": (JOBS, "Job"),
}


class QuotaHeadroom(NamedTuple):
    """How many objects are *present*, how many *more* a quota admits, and the *denial* of the one after that."""

    present: int
    more: int
    denial: Denial


class ObjectCounts:
    """Object counts per namespace, including empty ReplicaSets and finished Jobs and pods."""

    def __init__(self, inspection: Inspection, admission: Admission):
        self.inspection, self.quotas, state = inspection, admission.quotas, inspection.state
        self._total, self._transient = Counter[tuple[str, str]](), Counter[tuple[str, str]]()
        self._retained = Counter[int]()  # by the workload's row index
        for row, owner in enumerate(state.owners):
            if counts_as(owner, "ReplicaSet") or counts_as(owner, "Job"):
                key = owner.namespace, JOBS if owner.kind == "Job" else REPLICA_SETS
                self._total[key] += 1
                self._transient[key] += _is_transient_job(owner)
                self._retained[owner.parent] += not _is_transient_job(owner)
            elif owner.kind in ("StatefulSet", "DaemonSet") and not owner.deleted:
                self._total[owner.namespace, REVISIONS] += 1
                self._retained[row] = 1
        revisions = Counter((key[1], REVISIONS) for key in inspection.documents if key[0] == "ControllerRevision")
        self._total |= revisions
        for pod in np.flatnonzero(state.pod_exists).tolist():
            key = state.template_of(pod).namespace, PODS
            self._total[key] += 1
            self._transient[key] += bool(state.pod_terminating[pod])

    def headroom(self, namespace: str, resource: str) -> QuotaHeadroom | None:
        """Return the headroom for the quota *resource* in *namespace*, or None if no quota limits it.

        The quota's status is used too, because it counts objects that a snapshot leaves out.
        """
        if not (quotas := quotas_limiting(self.quotas.get(namespace, {}).values(), resource)):
            return None
        keys = (("ResourceQuota", namespace, quota.name) for quota in quotas)
        used = (self.inspection.read_field(key, "status", "used", resource) for key in keys)
        shown = [int(text) for text in map(str, used) if text.isdecimal() and resource != PODS]
        present = max([self._total[namespace, resource], *shown]) - self._transient[namespace, resource]
        more = max(0, min(int(quota.hard[resource].value) for quota in quotas) - present)
        denial = check_count_quota(quotas, resource, present + more)
        return QuotaHeadroom(present, more, denial) if denial else None

    def remaining_history(self, row: int) -> int:
        """Return how many more objects the workload in *row* will retain before its history limit is reached."""
        owner = self.inspection.state.owners[row]
        if cron := owner.workload.cron:
            kept = cron.successful_history if owner.workload.ttl_s is None else 0
        else:
            limit = self.inspection.read_field(owner.full_key, "spec", "revisionHistoryLimit")
            default = self.inspection.case.model.control_plane.revision_history_limit
            kept = 1 + (limit if isinstance(limit, int) else default)
        return max(0, kept - self._retained[row])


def _is_transient_job(owner: Owner) -> bool:
    """Return True if *owner* is a Job that may be deleted before the next run of a CronJob."""
    workload = owner.workload
    is_active_run = owner.parent != NO_OWNER and not workload.finished
    return owner.kind == "Job" and (workload.ttl_s is not None or is_active_run)
