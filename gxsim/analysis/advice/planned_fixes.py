"""Read from the advice on one event the fix that its planner has found for a root cause."""

from collections import Counter
from dataclasses import replace

from gxsim.analysis.advice.advice_tables import AdviceTables
from gxsim.analysis.advice.ranking import Row
from gxsim.analysis.remediation.fixes import CONTROL_PLANE_FIXES, NOT_SIMULATED, Shorthand
from gxsim.analysis.remediation.plan import Advice, Gain
from gxsim.analysis.remediation.proposal import Proposal
from gxsim.analysis.remediation.recommendation import Untried
from gxsim.analysis.remediation.recovery_actions import FORCE, RECOVERY_ACTIONS, RESTORE, TAINT
from gxsim.analysis.remediation.remedy import Remedy
from gxsim.analysis.remediation.second_replica import STATELESS_CONDITION
from gxsim.analysis.targets.root_causes import RootCause
from gxsim.util.units import listed

RECOVERY_REMEDIES = {TAINT: Remedy.OUT_OF_SERVICE, FORCE: Remedy.FORCE_DELETE, RESTORE: Remedy.RESTORE}


def find_planned_fix(tables: AdviceTables, cause: RootCause) -> tuple[Proposal, Gain | Untried] | None:
    """Return the change that the plan of *tables* has for *cause*, and its gain. A standby is no such change."""
    names = _list_names(cause)
    for advice in tables.plan.advice if tables.plan else ():
        is_own = advice.subject.name in names or (advice.target is not None and advice.target.key in names)
        if is_own and advice.fixes and not advice.change.grounds:
            if advice.after_s is None:
                return _build_proposal(advice), Untried.NEEDS_ADVISE
            gain = Gain(
                victim=cause.object,
                before_s=advice.downtime_s,
                after_s=advice.after_s,
                remaining_errors=advice.change.remaining_errors,
                fixes=advice.fixes,
            )
            return _build_proposal(advice), gain
    return None


def find_recovery(tables: AdviceTables, cause: RootCause) -> tuple[Proposal, Gain] | None:
    """Return the action that ends the outage *cause* soonest, if the snapshot shows it under way."""
    names = _list_names(cause)
    for action in tables[RECOVERY_ACTIONS.name].typed_rows():
        if action["is_best"] and action["is_under_way"] and action["object"] in names:
            after_s = action["left_with_action_s"] + (action["restore_s"] or 0.0)
            gain = Gain(victim=cause.object, before_s=action["left_s"], after_s=after_s)
            return _describe_recovery(action), gain
    return None


def _list_names(cause: RootCause) -> set[str]:
    return {str(cause.object), *(judgement.impact.name for judgement in cause.own)}


def _describe_recovery(action: Row) -> Proposal:
    nodes = action["nodes"].items
    risks = [risk[0].upper() + risk[1:] for risk in action["risk"].items]
    if action["action"] == TAINT:  # the other commands are destructive, and -v gives them with their safeguards
        risks.append(f"The command is: {'; '.join(action['commands'].commands)}")
    remedy = RECOVERY_REMEDIES[action["action"]]
    return Proposal(remedy, action["object"], {"nodes": listed(nodes)}, remains=". ".join(risks))


def _build_proposal(advice: Advice) -> Proposal:
    name = advice.target.key if advice.target else advice.subject.name
    new_nodes = Counter(fix.target.name for fix in advice.fixes if fix.kind is Remedy.ADD_NODE)
    steps = list(filter(None, map(_describe_cluster_fix, advice.fixes)))
    if advice.change.changes:
        remedy = Remedy.REPLICA_IF_STATELESS if STATELESS_CONDITION in advice.caveats else Remedy.CHANGE
        steps.append(Proposal(remedy, name, fixes=advice.fixes, changes=advice.change.changes))
    # The fixes of a plan share their new nodes. A simulated one names them as what it needs, so that none counts twice.
    if advice.after_s is None or not steps:
        steps[:0] = (
            Proposal(Remedy.ADD_NODE, name, {"node": like}, like=like, times=count) for like, count in new_nodes.items()
        )
    caveats = [text for text in advice.caveats if text not in (STATELESS_CONDITION, NOT_SIMULATED)]
    remains = ". ".join(text[0].upper() + text[1:] for text in caveats)
    return replace(steps[0], then=tuple(steps[1:]), remains=remains) if steps else Proposal(Remedy.REDESIGN, name)


def _describe_cluster_fix(fix: Shorthand) -> Proposal | None:
    """Return the step for a *fix* that neither adds a node nor edits a workload."""
    if fix.kind in (Remedy.UNCORDON, Remedy.NODE_UP):
        return Proposal(fix.kind, fix.target.name)
    if fix.kind is Remedy.MOVE_VOLUME:
        return Proposal(fix.kind, fix.target.key, {"node": fix.argument})
    if fix.kind in CONTROL_PLANE_FIXES:
        return Proposal(fix.kind, details={"size": str(fix.size)})
    return None
