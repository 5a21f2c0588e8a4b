"""The risks of ``survive``: the open root causes, what only a zone failure does, and the undecided workloads."""

from collections.abc import Sequence
from dataclasses import replace

from gxsim.analysis.advice.adviser import Adviser
from gxsim.analysis.remediation.changes import format_changes
from gxsim.analysis.remediation.plan import Plan
from gxsim.analysis.remediation.second_replica import CONFIRM_FLAG
from gxsim.analysis.targets.importance import FOUNDATION
from gxsim.analysis.targets.root_causes import Harm, RootCause
from gxsim.analysis.targets.stakes import Stake, Urgency
from gxsim.commands.failures.survive.cause_groups import find_step, is_unconfirmed
from gxsim.commands.failures.survive.fixes import ONLY_NODE, list_survival_risks
from gxsim.commands.failures.survive.result import Survival
from gxsim.model.base.object_ref import ObjectRef
from gxsim.report.common.risk import Risk, rank_risks
from gxsim.report.failures.arrange_risks import ArrangedRisks, arrange_risks
from gxsim.report.failures.cause_risks import CauseRisks
from gxsim.report.failures.fix_texts import describe_setting
from gxsim.report.failures.mechanisms import as_sentence
from gxsim.util.sentences import NodeName, Sentence


def list_risks(result: Survival) -> list[Risk]:
    """Return the risks of *result* without their fixes, most important first."""
    risks = list(map(CauseRisks(result.assessment, result.beginning).describe_record, list_survival_risks(result)))
    risks = [_with_present_cause(result, risk) for risk in risks]
    if result.owner_label:
        risks = [_with_owners(result, risk) for risk in risks]
    if result.has_one_node and not result.runs_nothing:
        risks.append(_describe_only_node(result))
    return rank_risks(risks)


def add_fixes(result: Survival, risks: Sequence[Risk], *, try_fixes: bool) -> ArrangedRisks:
    """Merge the *risks* of *result*, and give each its fix."""
    return arrange_risks(risks, Adviser(result.judge, start=result.start), try_fixes=try_fixes and result.has_advice)


def list_planned_risks(result: Survival, plan: Plan) -> list[Risk]:
    """Return the risks of *result*. The fix of those that *plan* ends is its step."""
    risks = add_fixes(result, [_with_step(risk, plan) for risk in list_risks(result)], try_fixes=True).risks
    return [_with_confirmation(risk, plan) for risk in risks]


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


def _describe_only_node(result: Survival) -> Risk:
    """Return the risk of a cluster with one node, whose failure needs no simulation."""
    node = ObjectRef("Node", "", result.nodes[0])
    return Risk(
        subject=node,
        application=result.judge.applications.of(node),
        stake=Stake(FOUNDATION, Urgency.OUTAGE, is_down=True),
        name="every workload",
        harm="down",
        trigger=Sentence("if ", NodeName(node.name), " fails"),
        why="The cluster has only this node, so no pod has another one to move to.",
        key=ONLY_NODE,
    )


def _with_step(risk: Risk, plan: Plan) -> Risk:
    for setting in plan.settings:
        if isinstance(risk.trouble, RootCause) and risk.trouble.object in setting.gains:
            text = describe_setting(setting, risk.trouble.object)
            return replace(risk, fix=text.fix, place=text.where, trouble=None)
    step = find_step(plan, risk.root_cause) if risk.root_cause else None
    if step is None:
        return risk
    fix = f"Apply the plan's patch: {format_changes(step.changes)}."
    if step.rejected_replica:
        fix += f" The plan adds no second replica: {step.rejected_replica}."
    return replace(risk, fix=fix, trouble=None)


def _with_confirmation(risk: Risk, plan: Plan) -> Risk:
    """Say how to get a patch for a second replica, if *plan* waits for the user's word."""
    if not (risk.trouble and risk.root_cause and is_unconfirmed(plan, risk.root_cause)):
        return risk
    option = f"{CONFIRM_FLAG} {risk.root_cause.object}"
    return replace(risk, fix=f"{risk.fix} If {risk.short_name} can run as two pods, {option} adds that to the plan.")
