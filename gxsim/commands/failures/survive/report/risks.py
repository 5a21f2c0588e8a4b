"""The risks of ``survive``: the open root causes, what only a zone failure does, and the undecided workloads."""

from dataclasses import replace

from gxsim.analysis.failures.targets.importance import FOUNDATION
from gxsim.analysis.failures.targets.root_causes import Harm
from gxsim.analysis.failures.targets.stakes import Stake, Urgency
from gxsim.commands.failures.survive.fixes import ONLY_NODE, list_survival_risks
from gxsim.commands.failures.survive.result import Survival
from gxsim.commands.failures.survive.spot import SpotRisk, list_spot_risks
from gxsim.model.base.object_ref import ObjectRef
from gxsim.report.common.risk import Risk, rank_risks
from gxsim.report.failures.cause_risks import CauseRisks
from gxsim.report.failures.risks import describe_record
from gxsim.report.text.formatting import UNTIL_REPAIR
from gxsim.util.sentences import NamedNode, Sentence, as_sentence

IN_RECLAIM = "in a Spot reclaim"


def list_risks(result: Survival) -> list[Risk]:
    """Return the risks of *result* without their fixes, most important first."""
    risks = list(map(CauseRisks(result.assessment, result.beginning).describe_record, list_survival_risks(result)))
    risks = [_with_present_cause(result, risk) for risk in risks]
    risks += (_describe_reclaim(result, risk) for risk in list_spot_risks(result))
    if result.owner_label:
        risks = [_with_owners(result, risk) for risk in risks]
    if result.has_one_node and not result.runs_nothing:
        risks.append(_describe_only_node(result))
    return rank_risks(risks)


def _with_present_cause(result: Survival, risk: Risk) -> Risk:
    """Say why the subject of *risk* is down before any failure, if it is. No failure explains that."""
    if not (risk.root_cause and risk.root_cause.harm is Harm.DOWN_NOW):
        return risk
    causes = result.already_down
    why = next((causes[impact.name] for impact in risk.impacts if impact.name in causes), "")
    return replace(risk, why=as_sentence(why), mechanism=None, cause_key=why) if why else risk


def _with_owners(result: Survival, risk: Risk) -> Risk:
    impacts = (*risk.impacts, *(judgement.impact for judgement in risk.dependants))
    return replace(risk, owners=result.owners_of(impacts))


def _describe_reclaim(result: Survival, spot: SpotRisk) -> Risk:
    """Return the risk of a store that goes down when the Spot nodes of a pool are reclaimed."""
    stake, failure, state = spot.record.stake, spot.reclaim.failure, result.judge.classifier.state
    reclaimed = sum(state.pod_node[pod] in failure.nodes for pod in spot.pods)
    share = "All its pods run" if reclaimed == len(spot.pods) else f"It runs {reclaimed} of its {len(spot.pods)} pods"
    why = f"{share} on Spot nodes of pool {failure.name}, which the provider can reclaim at once."
    harm = f"down {UNTIL_REPAIR}" if stake.is_permanent else "down"
    downtimes_s = [stake.downtime_s] if stake.downtime_s and not stake.is_permanent else []
    risk = describe_record(result.judge, spot.record, harm=harm, why=why, downtimes_s=downtimes_s)
    # The table root_causes, and with it the headline, has only the failures of nodes and zones.
    return replace(risk, trigger=IN_RECLAIM, failure=IN_RECLAIM, key=spot.key, root_cause=None)


def _describe_only_node(result: Survival) -> Risk:
    """Return the risk of a cluster with one node, whose failure needs no simulation."""
    node = ObjectRef("Node", "", result.nodes[0])
    return Risk(
        subject=node,
        application=result.judge.applications.of(node),
        stake=Stake(FOUNDATION, Urgency.OUTAGE, is_down=True),
        name="every workload",
        harm="down",
        trigger=Sentence("if ", NamedNode(node.name), " fails"),
        why="The cluster has only this node, so no pod has another one to move to.",
        key=ONLY_NODE,
    )
