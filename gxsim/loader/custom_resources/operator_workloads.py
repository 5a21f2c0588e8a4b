"""Add the objects that the templates in ``model.catalogue.operator_objects`` describe.

An export of a running cluster has these objects already, under names that manifests do not tell. Nothing is added to
one, so the pods of a new resource remain a gap there, unless the resource says that it replaces another store.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.loader.custom_resources.template_filler import Places, TemplateFiller, WrittenValue, to_plain
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.precedence import in_apply_order
from gxsim.loader.scenario.strategic_patch import PatchedDocument
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.catalogue.manifest_templates import Link, OperatorTemplate
from gxsim.model.catalogue.operator_objects import EMBEDDED_SPECS, OPERATOR_TEMPLATES
from gxsim.model.k8s.cluster import RUNNING_KINDS
from gxsim.model.k8s.pod import STORE_ANNOTATION
from gxsim.model.k8s.replacement import REPLACES
from gxsim.util.nested_fields import mapping_at, text_at
lazy from gxsim.loader.files.yaml_values import parse_embedded_yaml

GENERATED_FOR = "gxsim/generated-for"  # annotation with KIND/NAMESPACE/NAME of the custom resource
TEMPLATES = {(template.group, template.kind): template for template in OPERATOR_TEMPLATES}
READ_KINDS = {kind for _, kind in TEMPLATES} | {link.kind for entry in OPERATOR_TEMPLATES for link in entry.links}
Resources = Mapping[tuple[str, str], Sequence[WrittenValue]]  # by API group and kind


def with_operator_workloads(documents: Sequence[Document], added: Sequence[Document] | None = None) -> list[Document]:
    """Return *documents* with the objects of each resource that has a template.

    If some were just *added*, only the objects that rest on those are generated again.
    """
    resources = _index_resources(documents)
    if resources.keys().isdisjoint(TEMPLATES):
        return list(documents)
    if any(document.is_live and document.kind in RUNNING_KINDS for document in documents):
        resources = {key: list(filter(_is_new_store, of_kind)) for key, of_kind in resources.items()}
        if not any(resources.values()):
            return list(documents)
    given = [document for document in documents if not find_generating_resource(document)]
    present = {document.identity for document in given}
    generated, renewed = list[Document](), set[ObjectRef]()
    for key, template in TEMPLATES.items():
        for resource in resources.get(key, ()):
            filler = _link(template, resource, resources)
            if added is not None and not any(root.document in added for root in filler.roots.values()):
                continue
            renewed.add(_refer_to(resource))
            objects = _build_objects(template, filler)
            if not any(_is_workload_among(document, given) for document in objects):
                generated += [document for document in objects if document.identity not in present]
    kept = [document for document in documents if find_generating_resource(document) not in renewed]
    return [*kept, *generated]


def _is_new_store(resource: WrittenValue) -> bool:
    return not resource.document.is_live and bool(text_at(resource.value, "metadata", "annotations", REPLACES))


def find_generating_resource(document: Document) -> ObjectRef | None:
    """Return the custom resource for which gxsim generated *document* from a template, or None."""
    if document.is_live:
        return None
    parts = text_at(document.value, "metadata", "annotations", GENERATED_FOR).split("/")
    return ObjectRef(*parts) if len(parts) == 3 else None


def list_generating_resources(documents: Iterable[Document]) -> set[ObjectRef]:
    """Return the custom resources whose objects were generated from a template."""
    return set(filter(None, map(find_generating_resource, documents)))


def list_template_inputs(documents: Sequence[Document]) -> set[Document]:
    """Return the custom resources whose objects were generated from a template, and those to which they link."""
    generating, inputs = list_generating_resources(documents), set[Document]()
    resources = _index_resources(documents) if generating else {}
    for key, template in TEMPLATES.items():
        for resource in resources.get(key, ()):
            if _refer_to(resource) in generating:
                roots = _link(template, resource, resources).roots.values()
                inputs.update(root.document for root in roots if root.document.kind in READ_KINDS)
    return inputs


def has_lost_spec(document: Document) -> bool:
    """Return True if a snapshot has only the metadata of *document*. A manifest without a spec means the defaults."""
    return "spec" not in document.value and (document.is_live or document.origin is not None)


def _index_resources(documents: Sequence[Document]) -> Resources:
    """Index the last version of each resource that a template may read, with its namespace filled in."""
    candidates = in_apply_order([document for document in documents if document.kind in READ_KINDS])
    latest = {}
    for document in candidates:
        if document.identity and document.identity[3]:
            group, kind, _, name = document.identity
            latest[group, kind, object_namespace(document.value), name] = document
    resources = defaultdict[tuple[str, str], list[WrittenValue]](list)
    for (group, kind, namespace, _), document in sorted(latest.items()):
        metadata = {**document.value["metadata"], "namespace": namespace}
        resources[group, kind].append(WrittenValue({**document.value, "metadata": metadata}, document))
    for key, resource in find_embedded_specs(documents) if resources else ():
        resources[key].append(resource)
    return resources


def _link(template: OperatorTemplate, resource: WrittenValue, resources: Resources) -> TemplateFiller:
    """Return a filler that knows *resource* and the objects to which it links."""
    filler = TemplateFiller({"self": resource})
    for link in template.links:
        for candidate in resources.get((link.group, link.kind), ()):
            linked = filler.with_root(link.alias, candidate)
            if _is_linked(link, linked):
                filler = linked
                break
    return filler


def _is_linked(link: Link, filler: TemplateFiller) -> bool:
    for path, template in link.where.items():
        field = filler.find(f"{link.alias}.{path}")
        if field is None or field.value != to_plain(filler.fill(template)):
            return False
    return True


def _refer_to(resource: WrittenValue) -> ObjectRef:
    return ObjectRef(resource.document.kind, object_namespace(resource.value), object_name(resource.value))


def _build_objects(template: OperatorTemplate, filler: TemplateFiller) -> list[Document]:
    """Build the objects of one resource. Values are copied unchecked, so that validation reports their lines."""
    if any(has_lost_spec(root.document) for root in filler.roots.values()):
        return []
    if any(all(map(filler.holds, conditions)) for conditions in template.unless):
        return []
    resource = filler.roots["self"]
    ref = _refer_to(resource)
    owner = {"apiVersion": resource.value["apiVersion"], "kind": ref.kind, "name": ref.name, "uid": ref.name}
    annotations: dict[str, Any] = {GENERATED_FOR: f"{ref.kind}/{ref.namespace}/{ref.name}"}
    for root in filler.roots.values():  # Users cannot annotate a generated workload.
        if declared := text_at(root.value, "metadata", "annotations", STORE_ANNOTATION):
            annotations.setdefault(STORE_ANNOTATION, declared)
    metadata = {
        "namespace": template.namespace or ref.namespace,
        "annotations": annotations,
        "ownerReferences": [owner | {"controller": True}],
    }
    documents: list[Document] = []
    for filled in filler.fill(list(template.objects)):
        places: Places = {(): (resource.document, ())}
        value = to_plain(filled, places)
        value["metadata"] |= metadata
        documents.append(PatchedDocument(value, resource.document, places))
    return documents


def _is_workload_among(generated: Document, given: Sequence[Document]) -> bool:
    """Return True if *generated* is a workload whose name or pods *given* has already."""
    if generated.kind not in RUNNING_KINDS:
        return False
    selector = mapping_at(generated.value, "spec", "selector", "matchLabels")
    namespace = object_namespace(generated.value)
    for document in given:
        if document.kind not in RUNNING_KINDS or object_namespace(document.value) != namespace:
            continue
        pod = document.value if document.kind == "Pod" else mapping_at(document.value, "spec", "template")
        labels = mapping_at(pod, "metadata", "labels")
        has_same_pods = all(labels.get(key) == value for key, value in selector.items())
        if document.identity == generated.identity or has_same_pods:
            return True
    return False


def find_embedded_specs(documents: Iterable[Document]) -> Iterator[tuple[tuple[str, str], WrittenValue]]:
    """Yield the API group and kind of each configuration that *documents* have, and its last version as a resource."""
    config_maps = [document for document in documents if document.kind == "ConfigMap"]
    for embedded in EMBEDDED_SPECS:
        versions = [document for document in config_maps if embedded.key in mapping_at(document.value, "data")]
        for document in in_apply_order(versions)[-1:]:
            settings = parse_embedded_yaml(text_at(document.value, "data", embedded.key))
            if spec := mapping_at(settings, embedded.field):
                yield (embedded.group, embedded.kind), WrittenValue({"kind": embedded.kind, "spec": spec}, document)
