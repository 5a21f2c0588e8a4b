"""Report datastores whose settings would cost them their data, or their return from a full stop."""

from collections.abc import Iterator

import numpy as np

from gxsim.analysis.placement.admission_denials import locate_in_pod_spec
from gxsim.commands.changes.review.base.change import Change
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.findings import STARTUP_CYCLE, WARNING, Finding
from gxsim.kube.datastores.data_directory import find_coverage
from gxsim.kube.datastores.replication import holds_no_data
from gxsim.kube.datastores.resolution import find_stores
from gxsim.kube.kubelet.node_local_data import WITHOUT_OWN_DATA, find_misplaced_data
from gxsim.kube.state import NO_OWNER, ClusterState, pod_top_owners
from gxsim.model.spec.suite import DATA_LOSS


def datastore_findings(inspection: Inspection) -> Iterator[Finding]:
    """Apply the rules of this module to every datastore."""
    return map(inspection.with_cause_location, _find_risks(inspection.state))


def new_datastore_findings(change: Change) -> list[Finding]:
    """Report what a change adds to the findings of ``datastore_findings``."""
    current = _find_risks(change.new.state)
    known = {(old.rule, old.workloads[0]) for old in _find_risks(change.old.state)} if current else set()
    return [finding for finding in current if (finding.rule, change.old_key(finding.workloads[0])) not in known]


def _find_risks(state: ClusterState) -> list[Finding]:
    return [*_misplaced_data(state), *_start_deadlocks(state)]


def _misplaced_data(state: ClusterState) -> Iterator[Finding]:
    """Report the stores that have a persistent volume, but keep their data beside it."""
    for row, pod in zip(*np.unique(pod_top_owners(state), return_index=True), strict=True):
        if row == NO_OWNER:
            continue
        owner = state.owners[row]
        if owner.kind in WITHOUT_OWN_DATA or holds_no_data(owner.template, owner.name):
            continue
        if misplaced := find_misplaced_data(state, int(pod)):
            directory = misplaced.directory or "its data directory"
            where = "on its volume"
            text = f"no persistent volume covers {directory}, so each new pod starts without its data"
        elif (coverage := find_coverage(owner.template, state.cluster.configurations)) and coverage.image_volume:
            directory = coverage.image_volume
            where = f"on its volume, outside {directory}"
            text = f"its image declares the VOLUME {directory}, which containerd empties for each new container"
        else:
            continue
        key = owner.workload.full_key
        yield Finding.on(
            key,
            DATA_LOSS,
            WARNING,
            text,
            problem=f"no volume covers {directory}",
            # Moving the mount is not safe: postgres 17 keeps nothing on a volume at /var/lib/postgresql.
            fix=f"Back up the data of {owner.key}, then set its data directory to a path {where}",
            weight=1.0,  # before the losses in failures, which it explains
            path=locate_in_pod_spec(key, "containers").path,
            workloads=(key,),
        )


def _start_deadlocks(state: ClusterState) -> Iterator[Finding]:
    """Report the stores whose first pod waits for peers that are created only after it."""
    for store in find_stores(state):
        owner = state.owners[store.members[0]]
        if store.has_start_deadlock and owner.replicas > 1:
            key = owner.workload.full_key
            yield Finding.on(
                key,
                STARTUP_CYCLE,
                WARNING,
                "cannot return from a full stop: its readiness probe needs peers, which OrderedReady does not create",
                problem="deadlock after a full stop: OrderedReady",
                fix=f"Recreate {owner.key} with podManagementPolicy: Parallel (--cascade=orphan keeps its pods)",
                path=("spec", "podManagementPolicy"),
                workloads=(key,),
                obstacle="startup deadlock",
            )
