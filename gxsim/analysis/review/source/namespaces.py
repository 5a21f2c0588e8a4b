"""In which namespace the manifests of a change are applied that name none: by a snapshot, or by ``-n``."""

from collections import defaultdict
from collections.abc import Iterator, Sequence

from gxsim.analysis.review.source.chart_releases import RUNNING, metadata_of
from gxsim.kube.apiserver.default_values import DEFAULT_NAMESPACE
from gxsim.loader.files.documents import Document
from gxsim.loader.render.placeholders import doubt
from gxsim.model.base.notes import ASSUMED, Note

_SUBJECT = "manifests without a namespace"


def namespace_of_manifests(documents: Sequence[Document], asked: str) -> tuple[str, Note] | None:
    """The namespace of the manifests among *documents* that name none, with the reason; None for the default.

    That is the one in which the snapshot has all of their workloads that it has at all; *asked* chooses among several.
    Where it has none of them it is *asked*, unless a manifest names that namespace itself.
    """
    unnamed = [*_without_namespace(documents)]
    if asked == DEFAULT_NAMESPACE:
        return None
    if shown := [namespaces for _, namespaces in unnamed if namespaces]:
        common = set.intersection(*shown)
        if asked in common or (len(common) == 1 and DEFAULT_NAMESPACE not in common):
            namespace = asked if asked in common else min(common)
            reason = f"applied in {namespace}, where the snapshot has their workloads"
            return namespace, Note(category=ASSUMED, subject=_SUBJECT, reason=reason)
    elif unnamed and asked and not any(metadata_of(one, "namespace") == asked for one in documents if not one.is_live):
        return asked, Note(category=ASSUMED, subject=_SUBJECT, reason=f"applied in {asked}, as requested")
    return None


def notes_on_namespaces(documents: Sequence[Document]) -> Iterator[Note]:
    """A note for each workload among *documents* that names no namespace and runs in another than the default."""
    for workload, others in _without_namespace(documents):
        if others and DEFAULT_NAMESPACE not in others:
            reason = f"no namespace, so counted in default and again in {' and '.join(sorted(others))} of the snapshot"
            yield doubt(f"{workload.kind} {metadata_of(workload, 'name')}", f"{reason}; set metadata.namespace")


def _without_namespace(documents: Sequence[Document]) -> Iterator[tuple[Document, set[str]]]:
    """Each manifest of a workload that names no namespace, and those in which the snapshot has one of its name."""
    workloads, running = [one for one in documents if one.kind in RUNNING], defaultdict[object, set[str]](set)
    for one in (one for one in workloads if one.is_live):
        running[one.kind, metadata_of(one, "name")].add(metadata_of(one, "namespace"))
    for one in (one for one in workloads if not one.is_live and not metadata_of(one, "namespace")):
        yield one, running[one.kind, metadata_of(one, "name")]
