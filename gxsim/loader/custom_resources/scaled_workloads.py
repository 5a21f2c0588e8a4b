"""Scale the workloads that a custom resource owns, as its operator would. Remedies name the field for that."""

from collections.abc import Iterable, Iterator, Sequence

from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.kube.apiserver.kinds import lookup_kind, unqualified_kind
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.precedence import as_manifest
from gxsim.loader.operators.documents import read_profiles, resource_name, value_at
from gxsim.model.catalogue.lookup import CATALOGUE
from gxsim.model.catalogue.remedies import BY_OWNER
from gxsim.model.k8s.operator_profile import Component, OperatorProfile
from gxsim.model.k8s.remedy_entry import VOLUME_DOWN, RemedyEntry
from gxsim.util.nested_fields import list_at, mapping_at, text_at

SCALED_KINDS = ("Deployment", "StatefulSet")


def with_scaled_workloads(documents: Sequence[Document], added: Sequence[Document] | None = None) -> list[Document]:
    """Scale a snapshot's workloads as the manifests of their owners say. If some were just *added*, only they count."""
    result = list(documents)
    if not any(document.is_live and document.kind in SCALED_KINDS for document in documents):
        return result
    manifests = (document for document in (documents if added is None else added) if not document.is_live)
    resources = list(filter(is_custom_resource, manifests))
    entries = [entry for _, entry in list_remedies(read_profiles(documents))] if resources else []
    for resource in resources:
        fields = {entry.scales for entry in entries if _scales_pods(entry, resource)}
        for replicas in (value_at(resource.value, field) for field in sorted(fields)):
            if type(replicas) is int:
                result = scale_workloads(result, resource, replicas) or result
    return result


def scale_workloads(documents: Sequence[Document], resource: Document, replicas: int) -> list[Document] | None:
    """Return *documents* with *replicas* in the workloads of *resource*. None if it has none, or an HPA scales it."""
    workloads = _find_workloads(documents, resource)
    if not workloads or any(_is_autoscaler_of(document, resource) for document in documents):
        return None
    result = list(documents)
    for workload in {document.identity: document for document in workloads}.values():
        spec = mapping_at(workload.value, "spec")
        if spec.get("replicas") == replicas:
            continue
        scaled = {**workload.value, "spec": {**spec, "replicas": replicas}}
        if workload.is_live:  # The snapshot still shows what runs before the change.
            result.append(workload.with_value(as_manifest(scaled)))
        else:
            result[result.index(workload)] = workload.with_value(scaled)
    return result


def is_custom_resource(document: Document) -> bool:
    return document.identity is not None and bool(document.identity[3]) and lookup_kind(document.value) is None


def list_remedies(profiles: Iterable[OperatorProfile]) -> Iterator[tuple[Component | None, RemedyEntry]]:
    """Yield the entries of *profiles* with their components, and then those of the catalogue."""
    for component in (component for profile in profiles for component in profile.components):
        yield from ((component, entry) for entry in component.remedies)
    yield from ((None, entry) for software in CATALOGUE for entry in software.remedies)
    yield from ((None, entry) for entry in BY_OWNER)


def _scales_pods(entry: RemedyEntry, resource: Document) -> bool:
    return bool(entry.scales) and entry.when.risk != VOLUME_DOWN and entry.resource == resource_name(resource.value)


def _find_workloads(documents: Sequence[Document], resource: Document) -> list[Document]:
    namespace, name = object_namespace(resource.value), object_name(resource.value)
    owner, owned, namesakes = (unqualified_kind(resource.value), name), [], []
    for document in documents:
        if document.kind not in SCALED_KINDS or object_namespace(document.value) != namespace:
            continue
        references = list_at(document.value, "metadata", "ownerReferences")
        if any((text_at(reference, "kind"), text_at(reference, "name")) == owner for reference in references):
            owned.append(document)
        elif document.kind == "StatefulSet" and object_name(document.value) == name and not references:
            namesakes.append(document)
    # Zalando's operator sets no owner references by default. Its pods name their resource in a label.
    return owned or [document for document in namesakes if _is_managed(document, documents, resource)]


def _is_managed(workload: Document, documents: Sequence[Document], resource: Document) -> bool:
    """Return True if a profile that knows the kind of *resource* describes the pods of *workload*."""
    labels = mapping_at(workload.value, "spec", "template", "metadata", "labels")
    return any(
        component and component.match.labels and component.match.has_labels(labels) and _scales_pods(entry, resource)
        for component, entry in list_remedies(read_profiles(documents))
    )


def _is_autoscaler_of(document: Document, resource: Document) -> bool:
    namespace = object_namespace(resource.value)
    if document.kind != "HorizontalPodAutoscaler" or object_namespace(document.value) != namespace:
        return False
    target = mapping_at(document.value, "spec", "scaleTargetRef")
    return (target.get("kind"), target.get("name")) == (unqualified_kind(resource.value), object_name(resource.value))
