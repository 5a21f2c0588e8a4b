"""Report objects that a change takes out of their recovery targets without weakening any entry of the suite."""

import math
from collections.abc import Iterator
from dataclasses import replace

from gxsim.analysis.outage.impact import ImpactClass
from gxsim.analysis.outage.impact_classes import ImpactClassifier
from gxsim.analysis.targets.judge import Judge
from gxsim.analysis.targets.suite import Suite, Target
from gxsim.commands.changes.review.base.change import ReviewedChange
from gxsim.commands.changes.review.findings import LOOSER_SUITE, WARNING, Finding
from gxsim.commands.changes.review.suite.acceptance import create_judge
from gxsim.loader.objects.ingresses import find_routes
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.catalogue.lookup import find_declared_software
from gxsim.model.k8s.names import split_key
from gxsim.model.spec.suite import UNAVAILABLE, Disruption
from gxsim.simulation.dependencies.graph import Vertex, service_vertex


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
