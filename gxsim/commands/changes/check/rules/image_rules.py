"""Report pods whose image cannot be pulled, because no registry has it or its pull policy is Never.

A change of the Model or the nodes replaces no pod, so ``diff`` runs the rule of ``check`` on both sides.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace

import numpy as np

from gxsim.analysis.fit.placement.admission_denials import locate_in_pod_spec
from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.fit.placement.restarts import workload_key
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.commands.changes.check.rules.restart_rules import RULE
from gxsim.commands.changes.review.base.change import ReviewedChange
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.file_line import NOWHERE
from gxsim.commands.changes.review.findings import ERROR, WARNING, Finding, Key, find_unready_workloads, qualified_name
from gxsim.kube.kubelet.image_pulls import Images
from gxsim.kube.state import PENDING, pod_workload_kind
from gxsim.loader.case import Case
from gxsim.loader.source_locations import ObjectField
from gxsim.model.catalogue.lookup import is_withdrawn_image
from gxsim.util.grouping import group_by
from gxsim.util.units import counted, listed


def image_findings(inspection: Inspection) -> Iterator[Finding]:
    """Report workloads whose pods cannot start on their node, or could start on no other node."""
    state = inspection.state
    images = state.records.get_or_create(Images)
    unpulled = np.array([bool(images.never_pulled(template)) for template in state.templates], bool)
    bound = np.flatnonzero(state.pod_active & (state.pod_node != PENDING) & unpulled[state.pod_template]).tolist()
    pods_by_workload = group_by(bound, lambda pod: workload_key(state, pod))
    for workload, pods in sorted(pods_by_workload.items()):
        finding = _missing_image_finding(inspection, workload, pods) or _no_failover_finding(inspection, workload, pods)
        if finding:
            yield inspection.with_location(finding, [locate_in_pod_spec(workload, "containers"), ObjectField(workload)])


def _missing_image_finding(inspection: Inspection, workload: Key, pods: list[int]) -> Finding | None:
    """Return an error if any of *pods* is on a node that lacks its image."""
    state, images = inspection.state, inspection.state.records.get_or_create(Images)
    obstacles = {pod: images.unpullable(state, state.template_of(pod), state.pod_node.item(pod)) for pod in pods}
    reasons = {pod: obstacle.why for pod, obstacle in obstacles.items() if obstacle}
    if not reasons:
        return None
    effect = "cannot restart" if state.pod_running[list(reasons)].all() else "cannot start"
    finding = _finding(workload, ERROR, f"{counted(len(reasons), 'pod')} {effect}", next(iter(reasons.values())))
    problem = f"{effect} (image cannot be pulled)"
    return replace(finding, obstacle="image cannot be pulled", problem=problem, root_cause=workload)


def _no_failover_finding(inspection: Inspection, workload: Key, pods: list[int]) -> Finding | None:
    """Return a warning if no other node has the image. DaemonSet and static pods never move and are exempt."""
    state, images = inspection.state, inspection.state.records.get_or_create(Images)
    template, current_nodes = state.template_of(pods[-1]), set(state.pod_node[pods].tolist())
    others = [node for node in range(len(state.nodes)) if node not in current_nodes]
    if not others or pod_workload_kind(state, pods[0]) == "DaemonSet" or state.pod_static[pods[0]]:
        return None
    obstacles = [images.unpullable(state, template, node) for node in others]
    if not (obstacles[0] and all(obstacles)):
        return None
    image, nodes = obstacles[0].image, listed(sorted(state.nodes[node].name for node in current_nodes), 3)
    is_known = all(images.is_known(state, node, image) for node in others)
    why = "no registry has it" if images.find_local_image(image) else "imagePullPolicy is Never"
    reason = f"the image is {'only' if is_known else 'only known to be'} on {nodes}"
    effect = f"{counted(len(pods), 'pod')} cannot be rescheduled"
    finding = _finding(workload, WARNING, effect, f"{reason} ({image}; {why})")
    if is_withdrawn_image(image):
        finding = replace(finding, fix=Proposal(Remedy.WITHDRAWN_IMAGE, qualified_name(workload), {"image": image}))
    return replace(finding, obstacle="image on no other node", problem="image is on no other node")


def _finding(workload: Key, severity: str, what: str, reason: str) -> Finding:
    """Build a finding on an image of *workload*. *what* states the effect, and *reason* its cause."""
    return Finding.on_workload(
        workload,
        RULE,
        severity,
        f"{what}: {reason}",
        after=reason,
        summary=f"{qualified_name(workload)}: {what}",
        fix=f"Push the image of {qualified_name(workload)} to a registry, and allow pulling it",
        path=locate_in_pod_spec(workload, "containers").path,
    )


def lost_image_findings(change: ReviewedChange, known: Sequence[Finding]) -> Iterator[Finding]:
    """Report workloads whose nodes newly lack their images, unless a *known* error already covers them."""
    sides = change.sides
    images = Images(local=sides.new.model.local_images)
    is_edited = sides.old.model.local_images != images.local or any(key[0] == "Node" for key in change.edits)
    if not (is_edited and any(map(images.never_pulled, change.new.state.templates))):
        return
    reported = find_unready_workloads(known)
    if errors := [finding for finding in _image_errors(sides.new, change) if reported.isdisjoint(finding.workloads)]:
        before = {finding.workloads for finding in _image_errors(sides.old, change)}
        yield from (_locate_in_change(finding, change) for finding in errors if finding.workloads not in before)


def _locate_in_change(finding: Finding, change: ReviewedChange) -> Finding:
    """Locate *finding* at its workload's containers, naming the file as other ``diff`` findings do."""
    for document in reversed(change.sides.new.objects):
        if document.identity and document.identity[1:] == finding.cause:
            return replace(finding, location=change.sides.locate(document, finding.path))
    return replace(finding, location=NOWHERE)


def _image_errors(case: Case, change: ReviewedChange) -> list[Finding]:
    """Run the image rule on one side alone. A side without nodes uses those of the old cluster."""
    nodes = case.cluster.nodes or change.old.state.cluster.nodes
    inspection = Inspection(place_case(replace(case, cluster=replace(case.cluster, nodes=nodes))), case.objects)
    return [finding for finding in image_findings(inspection) if finding.severity == ERROR]
