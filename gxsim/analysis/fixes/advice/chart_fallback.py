"""Let a shorter toleration lead where a chart has a value for that, but none for a second replica."""

from dataclasses import replace

from gxsim.analysis.fixes.edits.at_source import write_at_source
from gxsim.analysis.fixes.remediation.fixes import group_by_workload, replicated_workloads
from gxsim.analysis.fixes.remediation.patches import build_patches
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.loader.case import Case


def prefer_writable(proposal: Proposal, case: Case) -> Proposal:
    """Return *proposal*, or its toleration first if only that can be written at the source. It renders the charts."""
    toleration = next((other for other in proposal.fallbacks if _only_shortens_eviction(other)), None)
    if toleration is None or not any(document.rendered_by for document in case.objects):
        return proposal
    if _is_writable(proposal, case) or not _is_writable(toleration, case):
        return proposal
    others = (replace(other, fallbacks=()) for other in proposal.candidates if other is not toleration)
    return toleration.or_else(*others)


def _only_shortens_eviction(proposal: Proposal) -> bool:
    return {fix.kind for fix in proposal.fixes} == {Remedy.FASTER_EVICTION}


def _is_writable(proposal: Proposal, case: Case) -> bool:
    workloads, patches = replicated_workloads(case.cluster), []
    for target, fixes in group_by_workload(proposal.fixes).items():
        patches += build_patches(case.cluster, workloads[target], fixes)
    return all(edit.places for edit in write_at_source(case, patches).edits)
