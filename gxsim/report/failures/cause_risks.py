"""Word root causes as risks, for the commands that try every failure: ``survive`` and ``check``."""

import math
from collections.abc import Iterator
from dataclasses import replace
from functools import cached_property

from gxsim.analysis.failures.outage.effects import Effect, Overloaded
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.judge import Judge, Judgement, Status
from gxsim.analysis.failures.targets.mechanisms import Mechanism
from gxsim.analysis.failures.targets.risk_records import RiskRecord, record_cause
from gxsim.analysis.failures.targets.root_causes import Harm, RootCause
from gxsim.analysis.fit.placement.restarts import workload_key
from gxsim.analysis.inputs.gaps.assumed_cluster import has_assumed_nodes
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.spec.suite import UNAVAILABLE, Disruption
from gxsim.report.common.risk import Risk
from gxsim.report.failures.connection_errors import describe_share
from gxsim.report.failures.data_recovery import describe_workload_loss
from gxsim.report.failures.effects import describe_effect
from gxsim.report.failures.risks import describe_record, describe_victims
from gxsim.report.failures.unknown_starts import describe_unknown_start
from gxsim.report.text.formatting import UNTIL_REPAIR, approximate_duration, duration
from gxsim.simulation.dependencies.graph import ENTRY
from gxsim.util.sentences import NamedNode, Sentence, as_sentence, join_sentences

NODE_FAILS = "if a node fails"
# For a failure that was screened on the dependency graph, and not simulated.
MAY_NEED_OTHERS = "It may need a workload that goes down in that failure."
NOT_TRACED = "That failure takes down its pods or what it needs."


class CauseRisks:
    """Words the root causes of *assessment*. The input *beginning* tells which loads are only assumed."""

    def __init__(self, assessment: Assessment, beginning: InputSummary | None):
        self._assessment, self._judge, self._beginning = assessment, assessment.judge, beginning
        self._state = assessment.judge.classifier.state
        self._mechanisms = assessment.mechanisms

    def describe(self, cause: RootCause) -> Risk:
        """Return the risk that *cause* is, without its fix."""
        return self.describe_record(record_cause(self._assessment, cause))

    def describe_record(self, record: RiskRecord) -> Risk:
        """Word *record*, which is that of a root cause."""
        suffered = record.cause
        assert suffered is not None
        harm, downtimes_s = _describe_harm(suffered.lead)
        mechanism = self._find_mechanism(suffered)
        risk = describe_record(self._judge, record, harm=harm, downtimes_s=downtimes_s, mechanism=mechanism)
        if not risk.why:
            risk = replace(risk, why=MAY_NEED_OTHERS if suffered.lead.impact.effect is Effect.AT_RISK else NOT_TRACED)
        trigger, shared_trigger = self._describe_triggers(suffered)
        failure = NODE_FAILS if _is_node_failure(suffered) else shared_trigger
        remark = "".join(self._list_remarks(suffered))
        risk = replace(risk, trigger=trigger, shared_trigger=shared_trigger, failure=failure, remark=remark)
        if suffered.lead.impact.is_estimated:
            risk = replace(risk, remark="".join(self._list_remarks(suffered, "estimated")), shared_remark=remark)
        return with_status(self._judge, risk, suffered)

    @cached_property
    def _zone_causes(self) -> dict[tuple[ObjectRef, Harm], RootCause]:
        return {cause.key: cause for cause in self._assessment.root_causes if cause.failure is Disruption.ZONE}

    def _find_mechanism(self, cause: RootCause) -> Mechanism:
        """Return the mechanism of *cause*. If its failure was only screened, cluster DNS takes that of its Service."""
        mechanism = self._mechanisms.of_cause(cause)
        if mechanism.reasons or cause.lead.impact.reason:
            return mechanism
        of_parts = (
            self._mechanisms.of_impact(item.impact, mechanism.site) for item in cause.own if item.impact.is_down
        )
        return next((other for other in of_parts if other.reasons), mechanism)

    def _describe_triggers(self, cause: RootCause) -> tuple[str, str]:
        """Name the failure that sets off *cause*: for its own block, and for one that it shares."""
        if cause.harm is Harm.DOWN_NOW or cause.failure is None:
            return "", ""
        if cause.failure is Disruption.DRAIN:
            return "when the nodes are drained", "when the nodes are drained"
        is_disk = bool(cause.lead.impact.recovery)
        is_named = _has_one_worst_failure(cause) and not has_assumed_nodes(self._state.cluster)
        if cause.failure is Disruption.ZONE:
            return f"if zone {cause.failed[0]} fails" if is_named else "if one zone fails", "if one zone fails"
        if is_disk:
            trigger = Sentence("if the disk of ", NamedNode(cause.failed[0]), " fails") if is_named else ""
            return trigger or "if its disk fails", "if one disk fails"
        if cause.object.kind == ENTRY and len(cause.failed) == 1:
            return "if their node fails", "if their node fails"
        if cause.failed and self._list_nodes(cause.object) == {cause.failed[0]}:
            return "if its node fails", "if their node fails"
        trigger = Sentence("if ", NamedNode(cause.failed[0]), " fails") if is_named else ""
        return trigger or "if one node fails", "if one node fails"

    def _list_nodes(self, ref: ObjectRef) -> set[str]:
        """Return the names of the nodes that run the pods behind *ref*."""
        workloads = self._judge.applications.workloads(ref)
        return {node for workload in workloads for node in self._nodes_by_workload.get(tuple(workload), ())}

    @cached_property
    def _nodes_by_workload(self) -> dict[tuple[str, ...], set[str]]:
        state, nodes = self._state, dict[tuple[str, ...], set[str]]()
        for pod in (state.pod_active & (state.pod_node >= 0)).nonzero()[0].tolist():
            nodes.setdefault(tuple(workload_key(state, pod)), set()).add(state.nodes[state.pod_node[pod]].name)
        return nodes

    def _list_remarks(self, cause: RootCause, *first_notes: str) -> Iterator[str]:
        """Yield what follows the trigger in the title, each with its punctuation."""
        lead, in_zone = cause.lead, self._zone_causes.get(cause.key)
        if in_zone and cause.harm is Harm.OUTAGE and in_zone.lead.downtime_s == math.inf != lead.downtime_s:
            yield f", {UNTIL_REPAIR} if a zone fails"
        notes = list(first_notes)
        if cause.harm is Harm.OUTAGE and lead.impact.is_down and lead.downtime_s is None:
            notes.append("duration not simulated")
        if isinstance(lead.impact.payload, Overloaded) and self._beginning:
            assumption = self._beginning.assumed.find_for_shortage(lead.impact.payload.overload.cause)
            notes += [assumption.basis] if assumption else []
        if cause.worst.fails:
            notes.append(describe_target(cause.worst, is_own=cause.worst in cause.own))
        if notes:
            yield f" ({'; '.join(notes)})"


def with_status(judge: Judge, risk: Risk, cause: RootCause) -> Risk:
    """Add what an unknown start time or an exception means for *risk*."""
    lead = cause.lead
    if lead.unknown_start and lead.fails:
        doubt = describe_unknown_start(lead, lead.unknown_start)
        return replace(
            risk, why=join_sentences([risk.why, as_sentence(doubt, [lead.unknown_start.workload.name])]), mechanism=None
        )
    if lead.status is Status.ACCEPTED:
        uncovered = [judgement for judgement in risk.dependants if not judgement.is_settled]
        breaks = describe_victims(judge, uncovered, lead.downtime_s)
        remark = "An exception accepts the outage itself, but its takesDown does not cover these."
        return replace(risk, breaks=f"{breaks} {remark}".strip(), cause_key=None)
    return risk


def _is_node_failure(cause: RootCause) -> bool:
    return cause.failure is Disruption.NODE and cause.harm is not Harm.DOWN_NOW and not cause.lead.impact.recovery


def _has_one_worst_failure(cause: RootCause) -> bool:
    """Return True if only the first failure of *cause* does its worst. Another one may cause a mere election."""
    lead = cause.lead.impact
    as_bad = [item for item in cause.own if (item.impact.object, item.impact.effect) == (lead.object, lead.effect)]
    as_bad = [item for item in as_bad if item.impact.is_permanent == lead.is_permanent]
    return len(cause.failed) == 1 or (bool(cause.failed) and len(as_bad) == 1)


def describe_target(judgement: Judgement, *, is_own: bool = True) -> str:
    """Say which target *judgement* misses or may miss. Unless it *is_own*, it concerns a client."""
    target = judgement.target
    limit = "allows no data loss"
    if target and not (judgement.loses_data and target.measure == UNAVAILABLE):
        limit = f"is {duration(target.limit_s)}" + ("" if target.measure == UNAVAILABLE else " of lost writes")
    text = f"the target {limit}" if is_own else f"the target of {judgement.application.name} {limit}"
    return f"undecided: {text}" if judgement.status is Status.UNDECIDED else text


def _describe_harm(judgement: Judgement) -> tuple[str, tuple[float, ...]]:
    """Return the words for what happens to the object of *judgement*, and the downtime that completes them."""
    impact, downtime_s = judgement.impact, judgement.downtime_s
    if impact.recovery:
        return f"{'loses' if impact.is_certain else 'may lose'} {describe_workload_loss(impact.recovery)}", ()
    if judgement.loses_data or impact.loses_files:
        return "data loss", ()
    if impact.is_preexisting:
        return "down now" if impact.is_certain else "may be down now", ()
    if judgement.unknown_start and judgement.fails:
        length = f"for {approximate_duration(downtime_s)} plus" if downtime_s else "during"
        return f"down {length} its start-up time", ()
    if impact.effect is Effect.CONNECTIONS_FAIL:
        words = f"{describe_share(impact)} of new connections {'fail' if impact.is_certain else 'may fail'}"
    elif impact.effect is Effect.OVERLOADED:
        words = "overloaded"
    elif impact.effect in (Effect.DOWN, Effect.MAY_GO_DOWN, Effect.AT_RISK):
        words = "down" if impact.is_down and impact.is_certain else "may be down"
    elif impact.effect is Effect.UNKNOWN_PLACEMENT:
        words = "unknown effect"
    else:
        words = describe_effect(impact).effect
    if downtime_s == math.inf:
        return f"{words} {'permanently' if judgement.failure is Disruption.DRAIN else UNTIL_REPAIR}", ()
    if not downtime_s:
        return words, ()
    if judgement.target and approximate_duration(downtime_s) == approximate_duration(judgement.target.limit_s):
        return f"{words} for {duration(downtime_s)}", ()  # rounding would hide on which side of the target it is
    return words, (downtime_s,)
