"""Report datastores that would lose their data, do not share it, or cannot return from a full stop."""

from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from posixpath import dirname

import numpy as np

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.targets.severe_harm import SevereHarm
from gxsim.analysis.fit.placement.admission_denials import locate_in_pod_spec
from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.findings import (
    ERROR,
    NOT_READY,
    STARTUP_CYCLE,
    WARNING,
    Finding,
    parse_key,
    qualified_name,
)
from gxsim.kube.datastores.availability import PeerNeed
from gxsim.kube.datastores.data_directory import DirectoryCoverage, find_data_version
from gxsim.kube.datastores.replication import holds_no_data
from gxsim.kube.datastores.resolution import find_stores
from gxsim.kube.kubelet.node_local_data import WITHOUT_OWN_DATA, find_misplaced_data, has_persistent_data
from gxsim.kube.state import NO_OWNER, ClusterState, Owner, pod_top_owners
from gxsim.model.base.model_options import ADD_REPLICAS
from gxsim.model.k8s.pod import STORE_ANNOTATION, PodTemplate
from gxsim.model.spec.suite import DATA_LOSS
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.graph import SERVICE
from gxsim.simulation.dependencies.separate_databases import SeparateDatabases, find_separate_databases
from gxsim.util.sentences import Sentence

CONVERTER_WORDS = ("upgrade", "migrat")  # Heuristic: most other init containers only set permissions or copy files.
SEPARATE_DATABASES = "separate-databases"


def datastore_findings(inspection: Inspection) -> Iterator[Finding]:
    """Apply the rules of this module to every datastore."""
    return map(inspection.with_cause_location, _find_risks(inspection.state))


def new_datastore_findings(change: ReviewedChange) -> list[Finding]:
    """Report what a change adds to the findings of ``datastore_findings``, and upgrades that cannot read their data."""
    current = _find_risks(change.new.state)
    earlier = _find_risks(change.old.state) if current else []
    known = {(old.rule, old.obstacle, old.workloads[0]) for old in earlier}  # Only a certain deadlock is an obstacle.
    added = [new for new in current if (new.rule, new.obstacle, change.old_key(new.workloads[0])) not in known]
    stopped = {finding.workloads[0] for finding in added if finding.rule == NOT_READY}
    return [*added, *(finding for finding in _major_upgrades(change) if finding.workloads[0] not in stopped)]


def _find_risks(state: ClusterState) -> list[Finding]:
    return [*_misplaced_data(state), *_start_deadlocks(state)]


def _misplaced_data(state: ClusterState) -> Iterator[Finding]:
    """Report the stores that have a persistent volume, but keep their data beside it or reject its mount."""
    for row, pod in zip(*np.unique(pod_top_owners(state), return_index=True), strict=True):
        if row == NO_OWNER:
            continue
        owner = state.owners[row]
        if owner.kind in WITHOUT_OWN_DATA or holds_no_data(owner.template, owner.name):
            continue
        if misplaced := find_misplaced_data(state, int(pod)):
            describe = _rejected_mount_finding if misplaced.rejected_mount else _lost_data_finding
            yield describe(owner, misplaced)


def _lost_data_finding(owner: Owner, coverage: DirectoryCoverage) -> Finding:
    key, directory = owner.workload.full_key, coverage.image_volume or coverage.directory or "its data directory"
    text = f"no persistent volume covers {directory}, so each new pod starts without its data"
    if coverage.image_volume:
        text = f"its image declares the VOLUME {directory}, which containerd empties for each new container"
    return Finding.on_workload(
        key,
        DATA_LOSS,
        WARNING,
        text,
        problem=f"no volume covers {directory}",
        fix=f"Back up the data of {owner.key}, mount a persistent volume at {directory}, and restore it",
        weight=1.0,  # before the losses in failures, which it explains
        path=locate_in_pod_spec(key, "containers").path,
    )


def _rejected_mount_finding(owner: Owner, coverage: DirectoryCoverage) -> Finding:
    key, mount = owner.workload.full_key, coverage.rejected_mount
    return Finding.on_workload(
        key,
        NOT_READY,
        ERROR,
        f"its image keeps data in {coverage.directory}, and does not start with a volume at {mount}",
        summary=f"{owner.key} does not start with a volume at {mount}",
        problem=f"cannot start with a volume at {mount}",
        fix=f"Dump any data of {owner.key} with the old image, and restore it to an empty volume at {dirname(mount)}",
        effect=Verdict.PERMANENT_OUTAGE,
        path=locate_in_pod_spec(key, "containers").path,
    )


def _major_upgrades(change: ReviewedChange) -> Iterator[Finding]:
    """Report each new major version that meets the data of the old one."""
    for key in change.replaced:
        old, new = (side.workloads[key].template for side in (change.old, change.new))
        before, after = find_data_version(old), find_data_version(new)
        if before is None or after is None or before == after or _may_convert_data(new):
            continue
        if any(has_persistent_data(change.old.state, pod) for pod in change.old.pods[key]):
            name = qualified_name(key)
            yield Finding.on_workload(
                key,
                NOT_READY,
                WARNING,
                f"version {after} cannot read the data of version {before}",
                before=str(before),
                after=str(after),
                fix=f"Dump the data of {name} with the old image, and restore it to an empty volume",
                path=locate_in_pod_spec(key, "containers").path,
            ).with_severe_harm(SevereHarm.ENDLESS_OUTAGE)


def _may_convert_data(template: PodTemplate) -> bool:
    """Return True if the name or image of an init container says that it converts the data of an older version."""
    names = " ".join(f"{container.name} {container.image}" for container in template.init_containers)
    return any(word in names for word in CONVERTER_WORDS)


def _start_deadlocks(state: ClusterState) -> Iterator[Finding]:
    """Report the stores whose first pod waits, or may wait, for peers that are created only after it."""
    for store in find_stores(state):
        owner = state.owners[store.members[0]]
        if store.peer_need is PeerNeed.NONE or owner.replicas < 2 or owner.workload.pod_management_policy == "Parallel":
            continue
        key = owner.workload.full_key
        deadlock = Finding.on_workload(
            key,
            STARTUP_CYCLE,
            WARNING,
            "cannot return from a full stop: its readiness probe needs peers, which OrderedReady does not create",
            problem="deadlock after a full stop: OrderedReady",
            fix=f"Recreate {owner.key} with podManagementPolicy: Parallel (--cascade=orphan keeps its pods)",
            path=("spec", "podManagementPolicy"),
            obstacle="startup deadlock",
        )
        yield _as_doubt(deadlock) if store.peer_need is PeerNeed.UNKNOWN else deadlock


def _as_doubt(deadlock: Finding) -> Finding:
    """Reword the finding on a *deadlock* for a readiness probe that is not recognised."""
    name = deadlock.object
    text = "may not return from a full stop: OrderedReady waits for a readiness probe that may need peers"
    return replace(
        deadlock,
        message=text,
        after=text,
        summary=f"{name} may not return from a full stop under OrderedReady",
        problem="may deadlock after a full stop: OrderedReady",
        fix=f"If the probe of {name} passes without peers, annotate it with {STORE_ANNOTATION}: probeNeedsPeers=false. "
        "Otherwise use podManagementPolicy: Parallel",
        obstacle="",
    )


def database_findings(inspection: Inspection) -> Iterator[Finding]:
    """Report each Service that selects several unreplicated databases, at its selector."""
    for databases in _find_separate_databases(inspection.side):
        yield inspection.with_cause_location(_separate_databases_finding(databases))


def new_database_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report Services that select more unreplicated databases than before, at the edited Service or replica count."""
    current = _find_separate_databases(change.new)
    earlier = _find_separate_databases(change.old) if current else []
    before = {previous.service: len(previous.pods) for previous in earlier}
    for databases in current:
        count = before.get(databases.service, 0)
        if len(databases.pods) > count:
            finding = replace(_separate_databases_finding(databases), before=f"{count} databases" if count else "")
            edited = [key for key in finding.workloads if key in change.edits and finding.cause not in change.edits]
            yield replace(finding, cause=edited[0], path=("spec", "replicas")) if edited else finding


def _find_separate_databases(side: ClusterView) -> list[SeparateDatabases]:
    model = side.placed.case.model
    return find_separate_databases(side.state, model, partial(get_graph, side.state, model))


def _separate_databases_finding(databases: SeparateDatabases) -> Finding:
    """Build the finding. It is an error only if the Model confirms it, because manifests omit manual setup."""
    problem = f"{len(databases.pods)} databases do not share their data"
    fix = Sentence(f"Replicate the databases behind {databases.service}, or declare their replicas: ", ADD_REPLICAS)
    return Finding.on(
        parse_key(f"{SERVICE} {databases.service}"),
        SEPARATE_DATABASES,
        ERROR if databases.is_stated else WARNING,
        f"the Service's {problem}: {databases.effect}",
        after=f"{len(databases.pods)} databases",
        problem=problem,
        fix="" if databases.is_stated else fix,
        summary=databases.summary,
        path=("spec", "selector"),
        weight=float(databases.is_called),
        workloads=tuple(parse_key(f"{workload.kind} {workload.key}") for workload in databases.workloads),
    )
