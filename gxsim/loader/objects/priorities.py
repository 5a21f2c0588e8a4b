"""Priorities of pods: what running ones show of missing PriorityClasses, and what new ones state wrongly."""

from collections.abc import Collection, Iterable, Iterator
from typing import Any

from gxsim.kube.apiserver.admission_context import SYSTEM_PRIORITIES, AdmissionContext, missing_priority_class, name_of
from gxsim.kube.apiserver.mutation import refused_overhead, refused_priority
from gxsim.loader.files.documents import Document, subject_of
from gxsim.loader.objects.objects import WORKLOADS
from gxsim.loader.objects.precedence import is_returned
from gxsim.model.base.notes import ASSUMED, NO_EFFECT, Note, unknown_without
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.denial import PRIORITY_CLASS_NAME, RUNTIME_CLASS_NAME, Denial
from gxsim.model.k8s.pod import PodTemplate

Object = dict[str, Any]


def shown_priority_classes(objects: Collection[Object], known: Iterable[Object]) -> list[Object]:
    """The PriorityClasses of the running pods among *objects*, where the *known* ones of the input are not all.

    A server writes the priority of the class into each new pod, and the global default into those without a class. A
    class that was made anew may have another value, so that the newest pod counts.
    """
    names = {name_of(priority_class) for priority_class in known}
    if names >= SYSTEM_PRIORITIES.keys():
        return []
    pods = [obj for obj in objects if obj["kind"] == "Pod" and is_returned(obj)]
    if not any(_part(pod, "spec").get("priorityClassName") for pod in pods):
        return []
    classes, default = dict[str, Object](), ""
    without_class = _owners_without_class(objects)
    for pod in sorted(pods, key=lambda pod: str(pod["metadata"].get("creationTimestamp") or "")):
        spec = _part(pod, "spec")
        name = spec.get("priorityClassName") or ""
        if name and name not in names | SYSTEM_PRIORITIES.keys() and spec.get("priority") is not None:
            shown = {"value": spec["priority"], "preemptionPolicy": spec.get("preemptionPolicy")}
            classes[name] = {"kind": "PriorityClass", "metadata": {"name": name}, **shown}
        if any(owner.get("uid") in without_class for owner in pod["metadata"].get("ownerReferences") or ()):
            default = name
    if default in classes:
        classes[default]["globalDefault"] = True
    return list(classes.values())


def _owners_without_class(objects: Iterable[Object]) -> set[str]:
    """The uids of the live workloads whose pod template names no PriorityClass."""
    owners = set()
    for obj in objects:
        template = _part(_part(obj, "spec"), "template") if obj["kind"] in WORKLOADS and is_returned(obj) else {}
        if template and not _part(template, "spec").get("priorityClassName"):
            owners.add(str(obj["metadata"].get("uid") or ""))
    return owners - {""}


def _part(obj: Object, name: str) -> Object:
    """The field *name* of an object that nothing has checked yet; empty where it is absent or no object."""
    value = obj.get(name)
    return value if isinstance(value, dict) else {}


def refusal_of_stated(obj: Object, context: AdmissionContext, *, beside_live: bool) -> Denial | None:
    """Why admission refuses the priority or overhead that new pods of *obj* state; None where that is not known.

    Manifests alone are taken to have the default PriorityClass, if there is one; a cluster *beside_live* may have it.
    """
    spec = _spec_of_new_pods(obj)
    priority = refused_priority(spec, context)
    if priority and (not beside_live or _knows_class(spec, context)):
        return Denial(problem=priority, pod_field=PRIORITY_CLASS_NAME)
    overhead = refused_overhead(spec, context)
    return Denial(problem=overhead, pod_field=RUNTIME_CLASS_NAME) if overhead else None


def _knows_class(spec: Object, context: AdmissionContext) -> bool:
    """Whether *context* has the PriorityClass that a pod of *spec* gets, or shows that there is none."""
    has_all = {name_of(priority_class) for priority_class in context.priority_classes} >= SYSTEM_PRIORITIES.keys()
    return has_all or context.priority_class(spec.get("priorityClassName") or "") is not None


def notes_on_stated_priorities(
    objects: Iterable[tuple[Document, Object]], context: AdmissionContext, *, refused: bool
) -> Iterator[Note]:
    """A note on each of *objects*, Pods and workloads, whose new pods state another priority than their class gives.

    An API server refuses such pods. Unless they are *refused* here too, they count with the priority of the class.
    """
    for document, obj in objects:
        spec = _spec_of_new_pods(obj)
        if spec and (refusal := refused_priority(spec, context)):
            unless = "" if _knows_class(spec, context) else " unless a default PriorityClass has the same value"
            subject = f"priority of {subject_of(document)}"
            reason = f"the API server would reject its pods{unless}: {refusal}"
            reason += "" if refused else "; gxsim uses the computed value"
            category = ASSUMED if refused else NO_EFFECT
            yield Note(category=category, subject=subject, reason=reason, source=document.source, first=True)


def _spec_of_new_pods(obj: Object) -> Object:
    """The spec of the pods that *obj* asks for; empty for a pod that was admitted, and for what a controller made."""
    spec = _part(obj, "spec")
    if obj["metadata"].get("ownerReferences") and obj["kind"] in ("Pod", "ReplicaSet", "Job"):
        return {}
    if obj["kind"] == "Pod":
        return {} if is_returned(obj) or _part(obj, "status").get("phase") else spec
    run = _part(_part(spec, "jobTemplate"), "spec") if obj["kind"] == "CronJob" else spec
    return _part(_part(run, "template"), "spec")


def notes_on_priorities(cluster: Cluster) -> Iterator[Note]:
    """A note for each PriorityClass of new pods whose value nothing in the input shows."""
    known = {priority_class.name for priority_class in cluster.priority_classes}
    templates = [
        (workload.template, workload.source)
        for workload in cluster.workloads
        if workload.replicas and not workload.finished
    ]
    sources: dict[str, str] = {}
    for template, source in (*templates, *((pod.template, pod.source) for pod in cluster.pods)):
        if _is_unresolved(template):
            sources.setdefault(template.priority_class_name, source)
    for name, source in sources.items():
        if missing_priority_class(name, known) is None:
            yield unknown_without("PriorityClass", f"PriorityClass {name}", "its value is assumed to be 0", source)


def _is_unresolved(template: PodTemplate) -> bool:
    """Whether *template* names a class, and admission found no priority for it."""
    return bool(template.priority_class_name) and (template.manifest.get("spec") or {}).get("priority") is None
