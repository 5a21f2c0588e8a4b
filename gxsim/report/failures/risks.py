"""Build the ``Risk`` for the impacts of a failure: its subject, and what else it breaks."""

import re
from collections.abc import Sequence

from gxsim.analysis.failures.outage.impact import HOST, Impact
from gxsim.analysis.failures.outage.user_harms import find_population_share
from gxsim.analysis.failures.targets.applications import (
    ALL_USERS,
    CONTROL_PLANE_APPLICATION,
    DNS_APPLICATION,
    ApplicationKind,
)
from gxsim.analysis.failures.targets.judge import Judge, Judgement
from gxsim.analysis.failures.targets.mechanisms import Mechanism
from gxsim.analysis.failures.targets.risk_records import RiskRecord
from gxsim.analysis.failures.targets.risk_records import list_keys as list_keys
from gxsim.analysis.failures.targets.root_causes import Consequence, find_workload
from gxsim.model.base.object_ref import ObjectRef
from gxsim.report.common.risk import USERS_PREFIX, Risk
from gxsim.report.failures.dependants import VERBS, choose_verbs, name_affected, name_dependants
from gxsim.report.failures.mechanisms import describe_mechanism, mechanism_key
from gxsim.report.failures.user_harms import describe_request_share
from gxsim.report.text.formatting import listed
from gxsim.simulation.dependencies.graph import ENTRY, PATH, Vertex
from gxsim.util.sentences import NamedNode, Sentence, capitalise

APPLICATION_TITLES = {
    DNS_APPLICATION: "cluster DNS",
    CONTROL_PLANE_APPLICATION: "the control plane",
    ALL_USERS: "requests",
}
KIND_TITLES = {ApplicationKind.USERS: USERS_PREFIX + "{}", ApplicationKind.CHANNEL: "Fabric channel {}"}
OUTAGE_TEXTS = {
    Consequence.DOWN: "{}.",
    Consequence.MAY_BE_DOWN: "{} may fail too.",
    Consequence.DEGRADED: "It degrades {}.",
}
ERROR_TEXTS = OUTAGE_TEXTS | {
    Consequence.DOWN: "Errors in {}.",
    Consequence.MAY_BE_DOWN: "{} may have errors too.",
}
WITHOUT_CONTROL_PLANE = "No pod is replaced, scaled or failed over."
MAX_BROKEN_NAMES = 4
# A hash or a UUID, by which no owner knows a workload.
GENERATED_SUFFIX = re.compile(
    r"-(?:(?=\d*[a-f])(?=[a-f]*\d)[0-9a-f]{10,}|[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})$"
)


def describe_record(
    judge: Judge,
    record: RiskRecord,
    *,
    harm: str,
    mechanism: Mechanism | None = None,
    why: str = "",
    downtimes_s: Sequence[float] = (),
) -> Risk:
    """Word the risk *record*. *why* replaces the words for the *mechanism*."""
    subject, stake, impacts, dependants = record.subject, record.stake, record.impacts, record.dependants
    application = judge.applications.of(subject)
    breaks = _describe_users(judge, impacts) or describe_victims(judge, dependants, stake.downtime_s)
    if application == CONTROL_PLANE_APPLICATION and impacts[0].is_down:
        breaks = f"{WITHOUT_CONTROL_PLANE} {breaks}".strip()
    return Risk(
        subject=subject,
        application=application,
        stake=stake,
        name=name_subject(judge, subject),
        harm=harm,
        downtimes_s=tuple(downtimes_s),
        order_share=impacts[0].order_share,
        why=why or (describe_mechanism(mechanism) if mechanism else ""),
        mechanism=None if why else mechanism,
        breaks=breaks,
        key=record.key,
        cause_key=(impacts[0].effect, why or (mechanism_key(mechanism) if mechanism else None)),
        keys=record.keys,
        victims=record.victims,
        fallout=record.fallout,
        impacts=impacts,
        dependants=dependants,
        root_cause=record.cause,
    )


def name_subject(judge: Judge, ref: ObjectRef) -> str:
    """Name *ref* as its owner would: a workload with its namespace, a host, or a part of the cluster."""
    application = judge.applications.of(ref)
    if ref.kind == HOST:
        return ref.name
    if ref.kind == "Node":
        return Sentence(NamedNode(ref.name))
    if application in APPLICATION_TITLES:
        return APPLICATION_TITLES[application]
    if application.kind in KIND_TITLES:
        return KIND_TITLES[application.kind].format(application.name)
    ref = find_workload(judge, ref)
    if deployment := judge.applications.deployment_keys.get(str(ref)):
        return deployment
    name = judge.applications.name_without_node(Vertex(ref.kind, ref.namespace, ref.name))
    name = GENERATED_SUFFIX.sub("", name)
    return f"{ref.namespace}/{name}" if ref.namespace else name


def describe_victims(judge: Judge, dependants: Sequence[Judgement], cause_s: float | None) -> str:
    """Name what a cause that lasts *cause_s* takes down, and then what it may take down or degrades."""
    worst_first = sorted(dependants, key=Consequence.of, reverse=True)
    possible = [item for item in worst_first if Consequence.of(item) is Consequence.MAY_BE_DOWN]
    paths = [item for item in possible if item.impact.object.kind == PATH]
    if len(paths) < len(possible) < len(worst_first):  # a share that only may fail would blur the one that does
        worst_first = [item for item in worst_first if all(item is not path for path in paths)]
    texts = OUTAGE_TEXTS if choose_verbs(worst_first) is VERBS else ERROR_TEXTS
    object_names = {name_affected(judge, judgement.impact) for judgement in dependants}
    sentences: list[str] = []
    for consequence, names in name_dependants(judge, worst_first, cause_s).items():
        is_brief = bool(sentences) or consequence is Consequence.MAY_BE_DOWN
        sentence = texts[consequence].format(listed(names, 2 if is_brief else MAX_BROKEN_NAMES))
        sentences.append(capitalise(sentence, object_names))
    return " ".join(sentences[:2])


def _describe_users(judge: Judge, impacts: Sequence[Impact]) -> str:
    """Give the share of all requests that locked-out users send. Return "" for any other subject."""
    populations = [impact.object.name for impact in impacts if impact.object.kind == ENTRY]
    share = find_population_share(populations, judge.classifier.model) if populations else 0.0
    return f"{describe_request_share(share).capitalize()}." if share else ""
