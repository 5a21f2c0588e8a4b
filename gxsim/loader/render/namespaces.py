"""Put manifests that name no namespace where the snapshot runs their workloads.

``kubectl apply -n`` leaves no trace in the files. Without this, the application would be counted again in ``default``.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from pathlib import PurePath

from gxsim.kube.apiserver.default_values import DEFAULT_NAMESPACE
from gxsim.loader.files.default_namespace import in_namespace, read_scopes
from gxsim.loader.files.documents import Document, value_at
from gxsim.loader.objects.pod_owners import Key, workload_key
from gxsim.loader.render.chart_releases import metadata_value
from gxsim.loader.render.options import preferred_namespace
from gxsim.loader.render.placeholders import prominent_assumption
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.cluster import WORKLOAD_KINDS
from gxsim.model.k8s.pod import HASH_LABEL
from gxsim.util.nested_fields import mapping_at

_SUBJECT = "manifests without a namespace"


def with_inferred_namespaces(
    documents: Sequence[Document], notes: list[Note], earlier: Sequence[Document] = ()
) -> list[Document]:
    """Return *documents* in the namespaces that the live objects among them and in *earlier* suggest, with *notes*.

    A manifest follows the workloads of its file, or else those of the nearest folder that has any in the snapshot.
    """
    asked = preferred_namespace()
    known = [*(document for document in earlier if document.is_live), *documents]
    shown = defaultdict[PurePath, list[set[str]]](list)
    for workload, namespaces in _without_namespace(known) if asked != DEFAULT_NAMESPACE else ():
        for scope in _scopes(workload) if namespaces else ():
            shown[scope].append(namespaces)
    if not shown:
        return list(documents)
    chosen = {scope: _choose_namespace(namespaces, asked) for scope, namespaces in shown.items()}
    moved, used, declared = [], set[str](), read_scopes(known)
    for document in documents:
        scopes = () if document.is_live else _scopes(document)
        namespace = next((chosen[scope] for scope in scopes if scope in chosen), "")
        if namespace and (value := in_namespace(document.value, namespace, declared)) is not document.value:
            document = document.with_value(value)
            used.add(namespace)
        moved.append(document)
    notes += [*map(_note_on_inference, sorted(used)), *notes_on_namespaces([*earlier, *moved])]
    return moved


def _scopes(document: Document) -> tuple[PurePath, ...]:
    """Return the file of *document* and its folders, innermost first."""
    path = PurePath(document.file)
    return path, *path.parents


def _choose_namespace(shown: Sequence[set[str]], asked: str) -> str:
    """Return the namespace that all of *shown* have in common, or "" if that is ``default`` or in doubt."""
    common = set.intersection(*shown)
    if asked in common:
        return asked
    return min(common) if len(common) == 1 and DEFAULT_NAMESPACE not in common else ""


def _note_on_inference(namespace: str) -> Note:
    return Note(
        category=ASSUMED, subject=_SUBJECT, reason=f"applied in {namespace}, where the snapshot has their workloads"
    )


def infer_namespace(documents: Sequence[Document], asked: str) -> tuple[str, Note] | None:
    """Choose one namespace for both sides of a change, with a note on why; None means ``default``.

    It is the namespace in which the snapshot runs their workloads, and *asked* chooses among several. If the snapshot
    has none of them it is *asked*, unless a manifest names that namespace explicitly.
    """
    unnamed = [*_without_namespace(documents)]
    if asked == DEFAULT_NAMESPACE:
        return None
    if shown := [namespaces for _, namespaces in unnamed if namespaces]:
        if namespace := _choose_namespace(shown, asked):
            return namespace, _note_on_inference(namespace)
    elif (
        unnamed
        and asked
        and not any(metadata_value(document, "namespace") == asked for document in documents if not document.is_live)
    ):
        return asked, Note(category=ASSUMED, subject=_SUBJECT, reason=f"applied in {asked}, as requested")
    return None


def notes_on_namespaces(documents: Sequence[Document]) -> Iterator[Note]:
    """Note each workload manifest without a namespace that the snapshot runs outside ``default``."""
    for workload, others in _without_namespace(documents):
        if others and DEFAULT_NAMESPACE not in others:
            reason = f"no namespace, so counted in default and again in {' and '.join(sorted(others))} of the snapshot"
            yield prominent_assumption(
                f"{workload.kind} {metadata_value(workload, 'name')}", f"{reason}; set metadata.namespace"
            )


def _without_namespace(documents: Sequence[Document]) -> Iterator[tuple[Document, set[str]]]:
    """Yield each workload manifest without a namespace, with the namespaces in which the snapshot has that workload."""
    manifests = (document for document in documents if document.kind in WORKLOAD_KINDS and not document.is_live)
    unnamed = [document for document in manifests if not metadata_value(document, "namespace")]
    running = defaultdict[tuple[str, str], set[str]](set)
    for document in documents if unnamed else ():
        if document.is_live and document.kind in (*WORKLOAD_KINDS, "Pod"):
            kind, namespace, name = _live_workload(document)
            running[kind, name].add(namespace)
    for document in unnamed:
        yield document, running[document.kind, metadata_value(document, "name")]


def _live_workload(document: Document) -> Key:
    """Return the key of a workload, or of a pod's workload, which the snapshot may lack."""
    metadata = mapping_at(document.outline, "metadata")
    namespace = value_at(metadata, ("namespace",))
    if document.kind != "Pod":
        return document.kind, namespace, value_at(metadata, ("name",))
    kind, name = (value_at(metadata, ("ownerReferences", 0, field)) for field in ("kind", "name"))
    return workload_key((kind, namespace, name), value_at(metadata, ("labels", HASH_LABEL)), {})
