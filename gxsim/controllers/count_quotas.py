"""Quotas on the number of ReplicaSets and Jobs, as they hold for those that Deployments and CronJobs create."""

from dataclasses import replace
from fractions import Fraction

from gxsim.api.quota import demands, exceeded
from gxsim.controllers.admission import Admission
from gxsim.state import ClusterState, Event, Owner
from gxsim.state.columns import SET_REFUSED
from gxsim.units import Quantity

# By kind: apiVersion, resource, and the reason and message of its controller's Event. Sources: getNewReplicaSet in
# kubernetes pkg/controller/deployment/sync.go, syncCronJob in pkg/controller/cronjob/cronjob_controllerv2.go.
COUNTED = {
    "ReplicaSet": ("apps/v1", "replicasets.apps", SET_REFUSED, 'Failed to create new replica set "{name}": {denial}'),
    "Job": ("batch/v1", "jobs.batch", "FailedCreate", "Error creating job: {denial}"),
}


def admit_owner(
    state: ClusterState, new: Owner, admission: Admission, now: float, *, present: int | None = None
) -> bool:
    """Whether quotas let in *new*, a ReplicaSet or Job; if not, an Event of its controller says why.

    Empty ReplicaSets and finished Jobs count until they are deleted. So many are *present*; None: those of *state*.
    """
    api_version, plural, reason, message = COUNTED[new.kind]
    quotas = admission.quotas.get(new.namespace, {}).values()
    asked = demands(quotas, {"apiVersion": api_version, "kind": new.kind})
    if not any(asked.values()):
        return True
    if present is None:
        present = sum(owner.namespace == new.namespace and counts_as(owner, new.kind) for owner in state.owners)
    count = Quantity(Fraction(present))
    denial = exceeded(quotas, {quota: dict.fromkeys(amounts, count) for quota, amounts in asked.items()}, asked)
    if denial is None:
        return True
    denial, parent = replace(denial, plural=plural, name=new.name), state.owners[new.parent]
    text = message.format(name=new.name, denial=denial)
    state.emit(Event(max(now, 0.0), parent.kind, f"{parent.namespace}/{parent.name}", reason, text, denial=denial))
    return False


def counts_as(owner: Owner, kind: str) -> bool:
    """Whether *owner* is an object of *kind*, and does not just stand for a controller of another kind."""
    if owner.deleted or owner.kind != kind:
        return False
    workload = owner.workload
    stands_in = (
        not (workload.source or workload.uid) and workload.owner is not None and workload.owner.name == owner.name
    )
    made_as = workload.owner.kind if stands_in and workload.owner else workload.kind
    return made_as in (kind, "Deployment", "CronJob")
