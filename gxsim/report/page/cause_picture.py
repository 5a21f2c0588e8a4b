"""The picture that opens the pages of ``survive``, ``lose`` and ``drain``: from a node through each cause to the users.

It is laid out by ``templates/causes.html.j2`` as HTML, so that names wrap on a phone and can be searched and copied.
"""

import math
from collections.abc import Callable, Hashable, Iterable, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import NamedTuple

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.impact import is_route
from gxsim.analysis.failures.targets.applications import ApplicationKind
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.judge import Judgement, Status
from gxsim.analysis.failures.targets.root_causes import Consequence, Harm, RootCause
from gxsim.analysis.failures.targets.stakes import rank_causes
from gxsim.analysis.inputs.gaps.assumed_cluster import has_assumed_nodes
from gxsim.model.spec.suite import UNAVAILABLE, Disruption
from gxsim.report.common.short_node_names import shorten_nodes
from gxsim.report.failures.applications import describe_harm, describe_root_cause
from gxsim.report.failures.dependants import choose_verbs, name_dependants, name_object
from gxsim.report.page.namespaces import list_namespaces
from gxsim.report.text.formatting import counted, duration
from gxsim.simulation.dependencies.graph import ENTRY
from gxsim.util.grouping import group_by

FIRST_BOXES = 6  # so that what to do first is still on the first screen
MAX_BOXES = 100  # bounds the size of the page
MAX_NODE_NAME_LENGTH = 24


class BranchStart(NamedTuple):
    """The start of a branch, such as the node *name* and the *event* "fails". *others* would do the same harm."""

    name: str
    event: str
    others: tuple[str, ...] = ()


class HarmLine(NamedTuple):
    """One harm in a box: its *effect*, the *target* that it misses, and the *reason*."""

    effect: str
    reason: str
    target: str = ""
    remark: str = ""


class Clause(NamedTuple):
    """The *names* of the dependants that share a *verb*, such as "takes down"."""

    verb: str
    names: Sequence[str]
    is_certain: bool


@dataclass(slots=True, kw_only=True)
class Box:
    """A root cause, or several that read the same, with the ``clients`` and ``users`` that it affects."""

    source: BranchStart
    names: list[str]
    lines: list[HarmLine]
    is_severe: bool
    namespaces: list[str]
    clients: list[Clause] = field(default_factory=list)
    users: list[Clause] = field(default_factory=list)


class Branch(NamedTuple):
    """The *boxes* that one *source* sets off."""

    source: BranchStart
    boxes: list[Box]


class CausePicture(NamedTuple):
    """The *first* branches, and the *further* ones that are folded. *left_out* counts the causes beyond both."""

    first: list[Branch]
    further: list[Branch]
    further_causes: int
    left_out: int


NOW = BranchStart("Now", "without any failure")
Describe = Callable[[RootCause], HarmLine]
Locate = Callable[[RootCause], BranchStart]


def draw_causes(
    assessment: Assessment, describe: Describe | None = None, locate: Locate | None = None
) -> CausePicture | None:
    """Arrange the open causes by what sets them off. Return None if there are none.

    *describe* and *locate* replace the wording and the source of a cause, which otherwise are those of a node failure.
    """
    describe = describe or partial(_describe_failure, assessment)
    by_object: dict[Hashable, list[tuple[RootCause, BranchStart]]] = {}
    for cause in rank_causes(assessment.judge, assessment.open_causes):
        source = locate(cause) if locate else _locate_failure(assessment, cause)
        by_object.setdefault((cause.object, source.name, source.event), []).append((cause, source))
    boxes = _merge_alike(_build_box(assessment, group, describe) for group in by_object.values())
    if not boxes:
        return None
    count = len(boxes) if len(boxes) <= FIRST_BOXES + 1 else FIRST_BOXES
    further, left_out = boxes[count:MAX_BOXES], boxes[MAX_BOXES:]
    return CausePicture(
        _group_by_source(boxes[:count]), _group_by_source(further), _count_causes(further), _count_causes(left_out)
    )


def _locate_failure(assessment: Assessment, cause: RootCause) -> BranchStart:
    if cause.failure is Disruption.DRAIN and cause.harm is not Harm.DOWN_NOW:
        return BranchStart("An upgrade", "drains each node")
    if cause.harm is Harm.DOWN_NOW or not cause.failed:
        return NOW
    if has_assumed_nodes(assessment.judge.classifier.state.cluster) and not assessment.is_asked:
        return BranchStart(f"One {cause.failure}", "fails")
    first, *others = (f"zone {name}" if cause.failure is Disruption.ZONE else name for name in cause.failed)
    return BranchStart(first, "fails" if cause.failure else "down", tuple(others))


def _describe_failure(assessment: Assessment, cause: RootCause) -> HarmLine:
    lead = cause.lead
    effect = describe_harm(lead)
    if lead.downtime_s and lead.impact.is_overload and lead.downtime_s < math.inf:
        effect = f"overloaded {effect}"
    elif lead.downtime_s and lead.impact.is_down and cause.harm is Harm.OUTAGE:
        stays_down = lead.downtime_s == math.inf and lead.failure is Disruption.DRAIN  # its words include "down"
        effect = effect if stays_down else f"down {effect}"
    return HarmLine(effect, shorten_nodes(describe_root_cause(assessment, cause), assessment.judge.classifier.state))


def _build_box(assessment: Assessment, group: Sequence[tuple[RootCause, BranchStart]], describe: Describe) -> Box:
    """Build the box of one object from its causes in *group*, such as lost data and an outage."""
    causes, lines = [cause for cause, _ in group], []
    for cause, source in group:
        lines.append(describe(cause)._replace(target=_describe_target(cause), remark=_name_others(cause, source)))
    main = causes[0]
    name = name_object(assessment.judge, main.object)
    affected = [item for cause in causes for item in cause.dependants if not item.is_settled]
    if main.object.kind == ENTRY:
        name = f"entry point for {main.object.name}"
        affected += main.own
    return Box(
        source=group[0][1]._replace(others=()),
        names=[name],
        lines=lines,
        is_severe=any(map(_is_severe, causes)),
        namespaces=list_namespaces(assessment.judge.classifier.model, [main.application], affected),
        clients=_list_clauses(assessment, (item for item in affected if not _reaches_users(item))),
        users=_list_clauses(assessment, filter(_reaches_users, affected)),
    )


def _is_severe(cause: RootCause) -> bool:
    """Return True if only a person can end the harm: data is lost, a drain is blocked, or an outage is permanent."""
    return cause.lead.verdict in (Verdict.BLOCKED, Verdict.PERMANENT_OUTAGE, Verdict.DATA_LOSS)


def _describe_target(cause: RootCause) -> str:
    worst = cause.worst
    if worst.status is Status.UNDECIDED:
        return "undecided"
    if worst.status is not Status.VIOLATED or worst.target is None:
        return ""
    if worst.target.measure != UNAVAILABLE:
        return f"target {duration(worst.target.limit_s)} of writes"
    if cause.lead.status is Status.ACCEPTED:
        return "accepted, but not what it takes down"
    return "" if worst.loses_data else f"target {duration(worst.target.limit_s)}"


def _name_others(cause: RootCause, source: BranchStart) -> str:
    if len(source.others) == 1 and len(source.others[0]) <= MAX_NODE_NAME_LENGTH:
        return f"also with {source.others[0]}"
    noun = "other zone" if cause.failure is Disruption.ZONE else "other node"
    return f"also with {counted(len(source.others), noun)}" if source.others else ""


def _reaches_users(judgement: Judgement) -> bool:
    return is_route(judgement.impact) or judgement.application.kind is not ApplicationKind.APP


def _list_clauses(assessment: Assessment, dependants: Iterable[Judgement]) -> list[Clause]:
    worst_first = sorted(dependants, key=Consequence.of, reverse=True)
    names, verbs = name_dependants(assessment.judge, worst_first, None), choose_verbs(worst_first)
    return [Clause(verbs[effect], names[effect], effect is Consequence.DOWN) for effect in names]


def _merge_alike(boxes: Iterable[Box]) -> list[Box]:
    """Merge the boxes that affect nothing else and read the same."""
    merged: dict[Hashable, Box] = {}
    for position, box in enumerate(boxes):
        likeness = position if box.clients or box.users else (box.source, *box.lines)
        if likeness in merged:
            first = merged[likeness]
            first.names += box.names
            concerns_all = not (first.namespaces and box.namespaces)
            first.namespaces = [] if concerns_all else sorted({*first.namespaces, *box.namespaces})
        else:
            merged[likeness] = box
    return list(merged.values())


def _group_by_source(boxes: Iterable[Box]) -> list[Branch]:
    return [Branch(source, group) for source, group in group_by(boxes, lambda box: box.source).items()]


def _count_causes(boxes: Iterable[Box]) -> int:
    return sum(len(box.names) * len(box.lines) for box in boxes)
