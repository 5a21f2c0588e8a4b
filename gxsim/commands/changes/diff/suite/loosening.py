"""Report a change that asks less of the cluster, by editing a suite or by taking objects out of their targets.

A suite is loosened by a target that is raised, deleted or narrowed, a higher ``errorShare``, an exception that is
added, widened or extended, and anything that lets more pass in ``bench``.
"""

import math
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import replace
from datetime import date
from fnmatch import fnmatchcase
from operator import gt, lt, ne
from typing import Any, NamedTuple

from gxsim.analysis.failures.outage.impact import ImpactClass
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier
from gxsim.analysis.failures.targets.applications import is_comparable
from gxsim.analysis.failures.targets.judge import Judge
from gxsim.analysis.failures.targets.suite import Suite, Target
from gxsim.commands.changes.review.base.change import ReviewedChange
from gxsim.commands.changes.review.findings import LOOSER_SUITE, WARNING, FieldPath, Finding
from gxsim.commands.changes.review.source.both_sides import ChangeInputs
from gxsim.commands.changes.review.suite.acceptance import create_judge
from gxsim.loader.objects.ingresses import find_routes
from gxsim.loader.scenario.suites import SuiteFile
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.catalogue.lookup import find_declared_software
from gxsim.model.k8s.names import split_key
from gxsim.model.spec.expectation import Expectation
from gxsim.model.spec.suite import (
    EXPLICIT_RULES,
    POOL_METRICS,
    UNAVAILABLE,
    Accepted,
    Disruption,
    is_objective,
    matches_name,
    read_expectation,
)
from gxsim.simulation.dependencies.graph import Vertex, service_vertex
from gxsim.util.units import human_duration, listed


class Loosening(NamedTuple):
    """One edit that loosens a suite, at *path* below the spec of *file*."""

    file: SuiteFile
    path: FieldPath
    before: str
    after: str
    text: str


class LocatedExpectation(NamedTuple):
    """An *expectation* and its place."""

    file: SuiteFile
    path: FieldPath
    expectation: Expectation


def loosening_findings(sides: ChangeInputs, old: Suite, new: Suite, excusing: Collection[str]) -> Iterator[Finding]:
    """Warn of each way in which the suite *new* accepts more than *old*.

    A new target counts if it exceeds ``--max-downtime``, or is among those *excusing* an error of the same change.
    """
    loosenings = (
        *_compare_expectations(_list_expectations(old), _list_expectations(new)),
        *_find_relaxing_targets(old, new, excusing),
        *_compare_error_shares(old, new),
        *_compare_exceptions(old, new),
        *_compare_files(old, new),
    )
    for loosening in loosenings:
        yield Finding(
            object=loosening.file.suite.name,
            rule=LOOSER_SUITE,
            severity=WARNING,
            before=loosening.before,
            after=loosening.after,
            message=f"the suite is loosened: {loosening.text}",
            summary=f"the change loosens the suite: {loosening.text}",
            location=sides.locate(loosening.file.document, ("spec", *loosening.path)),
        )


# ---- expectations ---------------------------------------------------------------------------------------------------


def _list_expectations(suite: Suite) -> list[LocatedExpectation]:
    entries = []
    for file in suite.files:
        for position, expectation in enumerate(file.suite.expectations):
            entries.append(LocatedExpectation(file, ("expect", position), expectation))
    return entries


def _compare_expectations(old: list[LocatedExpectation], new: list[LocatedExpectation]) -> Iterator[Loosening]:
    """Yield the expectations in *old* that are raised, narrowed to fewer objects or removed."""
    unchanged = [entry.expectation for entry in old]
    edited = [entry for entry in new if entry.expectation not in unchanged]
    for file, path, before in old:
        if any(_implies(entry.expectation, before) for entry in new):
            continue
        raised = [entry for entry in edited if _covers(entry.expectation, before)]
        narrowed = [entry for entry in edited if _covers(before, entry.expectation)]
        if raised or narrowed:
            file, path, after = [*raised, *narrowed][0]
            verb = "becomes" if raised else "is narrowed to"
            yield Loosening(file, path, before.text, after.text, f"{before.text} {verb} {after.text}")
        else:
            yield Loosening(file, path, before.text, "", f"{before.text} is removed")


def _find_relaxing_targets(old: Suite, new: Suite, excusing: Collection[str]) -> Iterator[Loosening]:
    """Yield the targets that allow outages of objects which had a tighter default, or no target at all."""
    relaxing = [entry.expectation for entry in _list_expectations(old) if entry.file.relaxes]
    for file, path, after in _list_expectations(new):
        if not file.relaxes or after.measure != UNAVAILABLE or any(_covers(other, after) for other in relaxing):
            continue
        has_default = _failure_of(after) in (Disruption.NODE, Disruption.ROLLOUT)
        default_s = old.default.limit_s if old.default and has_default else math.inf
        if float(after.value) > default_s or after.text in excusing:
            yield Loosening(file, path, "", after.text, f"{after.text} now allows outages")


def _compare_error_shares(old: Suite, new: Suite) -> Iterator[Loosening]:
    """Yield each file under whose ``errorShare`` more connections may fail before an earlier target counts the time."""
    raised = dict[int, Loosening]()
    for before in _list_downtime_targets(old):
        versions = [target for target in _list_downtime_targets(new) if _covers(target.expectation, before.expectation)]
        versions = [target for target in versions if (target is new.default) == (before is old.default)]
        after = min(versions, key=lambda target: target.error_share, default=before)
        if after.error_share > before.error_share:
            files = [file for file in new.files if file.document is after.document] or new.files or old.files
            shares = [f"{100 * target.error_share:g}%" for target in (before, after)]
            text = f"errorShare {shares[0]} → {shares[1]}"
            raised.setdefault(id(files[0]), Loosening(files[0], ("errorShare",), shares[0], shares[1], text))
    yield from raised.values()


def _list_downtime_targets(suite: Suite) -> list[Target]:
    targets = (*suite.targets, *suite.rollout_targets, *filter(None, [suite.default]))
    return [target for target in targets if target.relaxes and target.measure == UNAVAILABLE]


def _failure_of(expectation: Expectation) -> str:
    return expectation.failure or Disruption.NODE


def _is_decidable(pattern: str, other: str) -> bool:
    """Return True if matching *other* as a name shows whether *pattern* is as wide. ``a?`` matches the text ``a*``."""
    has_wildcards = any(character in other for character in "*?[")
    return is_comparable(pattern, other) and not (has_wildcards and any(character in pattern for character in "?["))


def _is_as_wide(pattern: str, other: str) -> bool:
    return pattern == other or (_is_decidable(pattern, other) and fnmatchcase(other, pattern))


def _covers(expectation: Expectation, other: Expectation) -> bool:
    """Return True if *expectation* bounds the same metric as *other*, for at least the same objects."""
    is_same = (expectation.measure, _failure_of(expectation)) == (other.measure, _failure_of(other))
    if expectation.measure in POOL_METRICS:  # A reserve for a failure also holds with all nodes up.
        is_same = expectation.measure == other.measure and other.failure in ("", expectation.failure)
        is_same &= bool(expectation.argument) == bool(other.argument)
    if is_objective(expectation):
        is_same = (expectation.measure, expectation.failure) == (other.measure, other.failure)
    return is_same and _is_as_wide(expectation.argument, other.argument)


def _implies(expectation: Expectation, other: Expectation) -> bool:
    """Return True if whatever meets *expectation* also meets *other*. Both change only at their bounds."""
    bounds = float(expectation.value), float(other.value)
    values = (max(0.0, bound + offset) for bound in bounds for offset in (-1e-6, 0.0, 1e-6))
    return _covers(expectation, other) and all(other.holds(value) for value in values if expectation.holds(value))


# ---- exceptions -----------------------------------------------------------------------------------------------------


def _includes_name(pattern: str, other: str) -> bool:
    return pattern == other or (_is_decidable(pattern, other) and matches_name(pattern, other))


def _describe_widenings(old: Accepted, new: Accepted) -> Iterator[str]:
    """Describe each field in which the exception *new* accepts more than *old*."""
    if not _includes_name(old.object, new.object):
        yield f"object {old.object} → {new.object}"
    includes_rule = old.rule == new.rule if new.rule in EXPLICIT_RULES else _is_as_wide(old.rule, new.rule)
    if not includes_rule:
        yield f"rule {old.rule} → {new.rule}"
    if old.failure not in ("", new.failure):
        yield f"failure {old.failure} → {new.failure or 'any'}"
    # Only a limit of 0, or none, also accepts harm that has no duration.
    old_s, new_s = old.max_downtime_s, new.max_downtime_s
    if old_s is not None and old_s != new_s and not (new_s and new_s < old_s):
        yield f"maxDowntime {human_duration(old_s)} → {'no limit' if new_s is None else human_duration(new_s)}"
    if old.indirect and not new.indirect:
        yield "indirect true → false"
    added = [name for name in new.takes_down if not any(_includes_name(pattern, name) for pattern in old.takes_down)]
    if added:
        yield f"takesDown gains {listed(added, 3)}"
    if date.fromisoformat(new.last_day) > date.fromisoformat(old.last_day):
        yield f"lastDay {old.last_day} → {new.last_day}"


def _compare_exceptions(old: Suite, new: Suite) -> Iterator[Loosening]:
    """Yield the exceptions that are new, wider or prolonged."""
    replaced = [exception for exception in old.exceptions if exception not in new.exceptions]
    for file in new.files:
        for position, exception in enumerate(file.suite.exceptions):
            if not all(any(_describe_widenings(other, exception)) for other in old.exceptions):
                continue
            path = ("exceptions", position)
            after = f"{exception.rule} of {exception.object} is accepted until {exception.last_day}"
            versions = [other for other in replaced if _includes_name(exception.object, other.object)]
            if widenings := min(
                ([*_describe_widenings(other, exception)] for other in versions), key=len, default=None
            ):
                text = f"the exception for {exception.object} accepts more ({', '.join(widenings)})"
                yield Loosening(file, path, "", after, text)
            else:
                yield Loosening(file, path, "", after, after)


# ---- settings and cases ---------------------------------------------------------------------------------------------


# For each plain field, its name in a document and a test of (old, new) for whether the new value lets more pass.
Settings = Mapping[str, tuple[str, Callable[[Any, Any], bool]]]
SUITE_SETTINGS: Settings = {
    "fail_on": ("failOn", lambda old, new: (old, new) == ("regressions", "outcomes")),
    "speed_percent": ("speedPercent", lt),
}
CASE_SETTINGS: Settings = {
    "clock": ("clock", gt),
    "score": ("score", gt),
    "losses": ("losses", gt),
    "optional": ("optional", lt),
    "grow": ("grow", gt),
    "remove_nodes": ("removeNodes", lambda old, new: not set(old) <= set(new)),
    "node_shapes": ("nodeShapes", lambda old, new: not set(new) <= set(old)),
    "files": ("files", lambda old, new: not set(old) <= set(new)),
    "trace_nodes": ("traceNodes", ne),
    "trace_pods": ("tracePods", ne),
}


def _compare_files(old: Suite, new: Suite) -> Iterator[Loosening]:
    """Yield the looser settings and cases of each suite. One that was renamed is compared with those that are gone."""
    old_names = {file.suite.name for file in old.files}
    for before in old.files:
        versions = [file for file in new.files if file.suite.name == before.suite.name]
        versions = versions or [file for file in new.files if file.suite.name not in old_names]
        if not versions:
            yield from _compare_cases(before, None)
        elif not any((file.suite, file.relaxes) == (before.suite, before.relaxes) for file in versions):
            yield from _compare_file(before, versions[0])


def _compare_file(old: SuiteFile, new: SuiteFile) -> Iterator[Loosening]:
    if old.relaxes and not new.relaxes and old.suite.expect:
        text = f"as a {new.document.kind}, its targets bound only Services"
        yield Loosening(new, (), str(old.document.kind), str(new.document.kind), text)
    looser = [*_list_looser_settings(old.suite, new.suite, SUITE_SETTINGS)]
    looser += _list_raised_tolerances(old.suite.tolerance, new.suite.tolerance)
    for name, before, after in looser:
        yield Loosening(new, (name.partition(".")[0],), before, after, f"{name} {before} → {after}")
    yield from _compare_cases(old, new)


def _compare_cases(old: SuiteFile, new: SuiteFile | None) -> Iterator[Loosening]:
    positions = {case.name: position for position, case in enumerate(new.suite.cases if new else ())}
    for old_position, old_case in enumerate(old.suite.cases):
        if new is None or old_case.name not in positions:
            yield Loosening(old, ("cases", old_position), old_case.name, "", f"case {old_case.name} is removed")
            continue
        path, case = ("cases", positions[old_case.name]), new.suite.cases[positions[old_case.name]]
        looser = [*_list_looser_settings(old_case, case, CASE_SETTINGS)]
        if old_case.tolerance or case.tolerance:
            old_tolerance = {**old.suite.tolerance, **old_case.tolerance}
            looser += _list_raised_tolerances(old_tolerance, {**new.suite.tolerance, **case.tolerance})
        for name, before, after in looser:
            yield Loosening(new, path, before, after, f"{name} {before} → {after} in case {case.name}")
        earlier = [LocatedExpectation(new, path, read_expectation(text)) for text in old_case.expect]
        current = [LocatedExpectation(new, path, read_expectation(text)) for text in (*case.expect, *new.suite.expect)]
        for loosening in _compare_expectations(earlier, current):
            yield loosening._replace(text=f"{loosening.text} in case {case.name}")


def _list_looser_settings(old: object, new: object, settings: Settings) -> Iterator[tuple[str, str, str]]:
    """Yield the name, old value and new value of each of the *settings* that lets more pass."""
    for field, (name, is_looser) in settings.items():
        before, after = getattr(old, field), getattr(new, field)
        if is_looser(before, after):
            yield name, _format_value(before), _format_value(after)


def _list_raised_tolerances(old: Mapping[str, float], new: Mapping[str, float]) -> Iterator[tuple[str, str, str]]:
    for metric, after in new.items():
        before = old.get(metric, 0.0)
        if after > before:
            yield f"tolerance.{metric}", f"{before:g}", f"{after:g}"


def _format_value(value: object) -> str:
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, tuple):
        return f"[{', '.join(value)}]"
    return f"{value:g}" if isinstance(value, float) else str(value)


def exemption_findings(change: ReviewedChange, old_suite: Suite, suite: Suite) -> Iterator[Finding]:
    """Warn of objects that are newly background or planned, or that have a looser target than before."""
    if not (old_suite.has_targets or old_suite.rollout_targets):
        return
    if change.edits or change.changes_model:
        yield from _background_findings(change)
        yield from _planned_findings(change)
    if change.edits or change.changes_model or old_suite.targets != suite.targets:
        yield from _escape_findings(create_judge(old_suite, change.old), create_judge(suite, change.new))


def _exemption_finding(ref: ObjectRef, before: str, after: str, text: str) -> Finding:
    message, summary = f"the suite is loosened: it {text}", f"the change loosens the suite: {ref} {text}"
    key = ref.kind, ref.namespace, ref.name
    return Finding.on_workload(key, LOOSER_SUITE, WARNING, message, before=before, after=after, summary=summary)


def _background_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Warn of each object that a declaration turns into background. A workload stands for its Services and routes."""
    old, new = change.old.classifier, change.new.classifier
    exempt = [vertex for vertex in new.graph.workloads if _becomes_background(change, vertex)]
    for service, backends in new.graph.backends.items():
        is_inherited = any(new.configured_class(workload) is ImpactClass.BACKGROUND for workload in backends)
        if not is_inherited and _becomes_background(change, service):
            exempt.append(service)
    for route in find_routes(new.case.objects):
        vertex = Vertex(route.kind, *split_key(route.name))
        was_background = old.configured_class(vertex) is ImpactClass.BACKGROUND
        if new.configured_class(vertex) is ImpactClass.BACKGROUND and not was_background:
            exempt.append(vertex)
    for vertex in dict.fromkeys(exempt):
        yield _exemption_finding(ObjectRef(*vertex), "", "background", "is now background, which * does not cover")


def _becomes_background(change: ReviewedChange, vertex: Vertex) -> bool:
    """Return True if *vertex* is newly declared as background, or loses the class that kept it from being that."""
    old, new = change.old.classifier, change.new.classifier
    if not new.is_background(vertex) or _is_declared_background(old, vertex):
        return False
    return _is_declared_background(new, vertex) or old.configured_class(vertex) is not None


def _is_declared_background(classifier: ImpactClassifier, vertex: Vertex) -> bool:
    if (configured := classifier.configured_class(vertex)) is not None:
        return configured is ImpactClass.BACKGROUND
    rows = classifier.graph.workloads.get(vertex)
    if not (rows and any(entry.background for entry in classifier.model.software)):
        return False
    software = find_declared_software(classifier.state.owners[rows[0]].template, classifier.model.software)
    return software is not None and software.is_background


def _planned_findings(change: ReviewedChange) -> Iterator[Finding]:
    old, new = (side.classifier.model.planned_services for side in (change.old, change.new))
    for service in new.services if new else ():
        if old is None or service not in old.services:
            ref = ObjectRef(*service_vertex(service))
            yield _exemption_finding(ref, "", "planned", "is now planned, so it never counts as down")


def _escape_findings(old: Judge, new: Judge) -> Iterator[Finding]:
    """Warn once per application whose target stays in the suite, but no longer applies to one of its objects."""
    kept = {*new.suite.targets, *new.suite.rollout_targets}
    current, reported = set(new.applications.objects), set[object]()
    judges = [(old, new, failure) for failure in (Disruption.NODE, Disruption.ZONE, Disruption.DRAIN)]
    if old.suite.rollout_targets:
        old_rollout, new_rollout = (Judge(judge.suite.for_rollouts(), judge.classifier) for judge in (old, new))
        judges.append((old_rollout, new_rollout, Disruption.ROLLOUT))
    for old_judge, new_judge, failure in judges:
        for ref in old.applications.objects if old_judge.suite.asks_about(failure) else ():
            before = _find_target(old_judge, ref, failure)
            if before not in kept or ref not in current:
                continue
            after = _find_target(new_judge, ref, failure)
            subject = old.applications.of(ref), before
            if before and subject not in reported and (after.limit_s if after else math.inf) > before.limit_s:
                reported.add(subject)
                text = f"no longer falls under {before.text}"
                finding = _exemption_finding(ref, before.text, after.text if after else "", text)
                yield replace(finding, workloads=tuple(new.applications.workloads(ref)))


def _find_target(judge: Judge, ref: ObjectRef, failure: Disruption) -> Target | None:
    """Return the tightest target for the downtime of *ref*. A host without any has those of its backends."""
    targets = judge.find_targets(ref, failure, UNAVAILABLE)
    if not targets:
        backends = (ObjectRef(*route.backend) for route in judge.classifier.routes_by_host.get(ref, ()))
        targets = [target for backend in backends for target in judge.find_targets(backend, failure, UNAVAILABLE)]
    default = judge.suite.default if failure in (Disruption.NODE, Disruption.ROLLOUT) else None
    return min(targets, key=lambda target: target.limit_s, default=default)
