"""What ``survive`` proposes against a Spot reclaim."""

from collections.abc import Iterable

from gxsim.analysis.outage.damage import Damage
from gxsim.analysis.remediation.proposal import Proposal
from gxsim.analysis.remediation.propose import propose_leaving_spot, propose_on_demand_node
from gxsim.analysis.targets.judge import Judge


def propose_for_spot(reclaims: Iterable[Damage], judge: Judge) -> Proposal | None:
    """Return the fix for what goes down when Spot nodes are reclaimed, if no replica or spread could avoid that."""
    applications = judge.applications
    down = (impact for damage in reclaims for impact in damage.felt if not impact.dependency)
    ranked = sorted(down, key=lambda impact: judge.importance.of(impact.object).rank)
    # A fix for a test environment would seem to answer the outage in production.
    important = [impact for impact in ranked if not judge.importance.of(impact.object).is_minor] or ranked
    vertices = (vertex for impact in important for vertex in applications.workloads(impact.object))
    state, workloads = judge.classifier.state, list(filter(None, map(applications.find_workload, vertices)))
    proposal = propose_on_demand_node(state, workloads) or propose_leaving_spot(state, workloads)
    return proposal.rename(applications.deployment_keys) if proposal else None
