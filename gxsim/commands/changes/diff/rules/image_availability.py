"""Report images that become unavailable through a change of the Model or the nodes.

Such a change replaces no pod, so the rollout does not reveal it. The image rule of ``check`` runs on both sides
instead.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from gxsim.analysis.placement.place import place_case
from gxsim.commands.changes.check.rules.image_rules import image_findings
from gxsim.commands.changes.review.base.change import ReviewedChange
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.file_line import NOWHERE
from gxsim.commands.changes.review.findings import ERROR, Finding, find_unready_workloads
from gxsim.kube.kubelet.image_pulls import Images
from gxsim.loader.case import Case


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
        yield from (_located(finding, change) for finding in errors if finding.workloads not in before)


def _located(finding: Finding, change: ReviewedChange) -> Finding:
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
