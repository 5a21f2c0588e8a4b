"""Word what an answer assumes about the failovers of datastores, and the annotation that settles an undecided one."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import FailoverDoubt, OpenQuestion, Pauses
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.outage.quorum_loss import find_stores_without_quorum
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.fixes.advice.needs import group_store_needs, list_open_failovers
from gxsim.model.catalogue.store_rules import Form
from gxsim.model.catalogue.store_settings import OPERATOR_SYNC_STANDBYS, PARITY
from gxsim.model.spec.suite import Disruption
from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Block, Foot
from gxsim.report.common.gaps import with_input_blocks
from gxsim.report.text.formatting import counted, listed
from gxsim.simulation.dependencies.quorum_stores import find_requirement, member_count
from gxsim.simulation.reasons import Reason, ReasonCode

MAX_NAMED = 2
CAUSES = {
    FailoverDoubt.CHOSEN_ELSEWHERE: "it loses a member, and {doubt}",
    FailoverDoubt.COPIES_NOT_SET: "it loses a member, and its pods do not show whether the shards have replicas",
    FailoverDoubt.NO_PROMOTER: "it loses a member, and nothing is known to promote a replica to primary",
    FailoverDoubt.UNREADABLE: "it loses a member, and the settings that decide on a failover are not in the input",
    FailoverDoubt.COPIES_TOGETHER: "it loses several members at once, which may hold all copies of the same data",
    FailoverDoubt.SEALED: "a member restarts sealed, and the input does not show whether anything unseals it",
}
CLIENT_TIMEOUTS = "Failover times assume clients with timeouts."


def describe_open_cause(impact: Impact) -> str:
    """Say why the failover of *impact* is undecided; "" if it is not."""
    pauses = impact.payload
    if not (isinstance(pauses, Pauses) and pauses.question):
        return ""
    return CAUSES[pauses.question.doubt].format(doubt=pauses.question.setting.doubt)


def name_undecided_stores(impacts: Iterable[Impact]) -> str:
    """Name the datastores whose failover among *impacts* is undecided; "" if there are none."""
    undecided = [impact for impact in impacts if impact.is_undecided_failover]
    names = [pauses.store.name for pauses in _by_store(undecided)]
    return listed(names, MAX_NAMED) if names else ""


def with_store_notes(answer: Answer, impacts: Iterable[Impact], assessment: Assessment | None) -> Answer:
    """Add to *answer* what the failovers among *impacts* rest on, and how to settle those that are undecided."""
    impacts = list(impacts)
    blocks = []
    with_risk = {key for risk in answer.risks for key in risk.keys}  # their blocks give the cause and a fix
    # A migration or a new setting is needless if the store fails over already, which only the annotation can say.
    with_change = {key for risk in answer.risks if any(fix.changes for fix in risk.fixes) for key in risk.keys}
    headline = answer.headline
    is_undecided = answer.verdict is Verdict.UNKNOWN
    payloads = [impact.payload_as(Pauses) for impact in list_open_failovers(impacts, assessment)]
    open_stores = [(pauses, pauses.question) for pauses in payloads if pauses.question]
    needs = group_store_needs(impacts, assessment)
    if open_stores and is_undecided and not (assessment and assessment.has_targets):
        headline = _describe_problem(*open_stores[0])
    for pauses, question in open_stores:
        has_block = str(pauses.store) in with_risk
        if not has_block or str(pauses.store) in with_change:
            title, why = f"{pauses.store}: may not fail over", _describe_problem(pauses, question)
            blocks.append(Block(title=title, why=why, fixes=[needs[pauses.store]]))
    requirements = list(_describe_requirements(assessment)) if assessment else []
    foot = Foot(findings=requirements[:MAX_NAMED]) + answer.foot + Foot(assumed=[*_list_caveats(impacts, assessment)])
    return with_input_blocks(replace(answer, headline=headline, foot=foot), blocks)


def _describe_requirements(assessment: Assessment) -> Iterator[str]:
    """Yield a sentence on each store that goes down because it needs more than a majority of its members."""
    state = assessment.judge.classifier.state
    for store in find_stores_without_quorum(state, assessment.unsettled):
        needed, setting = find_requirement(state, store)
        subject = f"{store.kind} {store.name} needs {needed} of its {counted(member_count(state, store), 'member')}"
        if setting is OPERATOR_SYNC_STANDBYS:
            yield f"{subject}, because commits wait for synchronous replication."
        elif setting is PARITY:
            yield f"{subject}, because its parity covers no more drives."
        elif setting and setting.form is Form.SWITCH:
            yield f"{subject}, because {setting.keys[0]} is on."
        elif setting and (names := setting.keys or setting.variables):
            name = setting.name if setting.position else names[0]  # the quorum is only one word of "sentinel monitor"
            yield f"{subject}, because {name} is {store.rules.number(setting):g}."
        elif store.arbiters and store.arbiters[0] not in store.voters:
            yield f"{subject} with data, because an arbiter cannot confirm a majority write."


def _by_store(impacts: Iterable[Impact]) -> list[Pauses]:
    """Return one payload for each store that fails over in *impacts*: the one with the most open settings."""
    payloads = [impact.payload for impact in impacts if isinstance(impact.payload, Pauses)]
    payloads.sort(key=lambda pauses: len(pauses.question.values) if pauses.question else 0)
    by_store = {pauses.store: pauses for pauses in payloads}
    return [by_store[store] for store in sorted(by_store)]


def _describe_problem(pauses: Pauses, question: OpenQuestion) -> str:
    cause = CAUSES[question.doubt].format(doubt=question.setting.doubt)
    return f"{pauses.product} {pauses.store} may go down: {cause}."


def _list_caveats(impacts: Sequence[Impact], assessment: Assessment | None) -> Iterator[str]:
    """Yield what could make the failovers among *impacts* take longer than a target allows."""
    payloads = [impact.payload for impact in impacts if isinstance(impact.payload, Pauses)]
    if not (assessment and assessment.has_targets):
        return
    timed = [pauses for pauses in payloads if pauses.question is None]
    reasons = (impact.reason for impact in impacts if isinstance(impact.reason, Reason))
    has_failover = bool(timed) or any(reason.code is ReasonCode.FAILS_OVER for reason in reasons)
    sentences = []
    if has_failover and assessment.kinds != [Disruption.DRAIN]:  # a clean stop closes the connections
        sentences.append(CLIENT_TIMEOUTS)
    if assumed := sorted({pauses.product for pauses in timed if pauses.is_time_assumed}):
        sentences.append(f"The failover time of {listed(assumed, MAX_NAMED)} is assumed, not measured.")
    if sentences:
        yield " ".join(sentences)
