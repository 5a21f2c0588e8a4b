"""Replace, merge and build the documents of an edit."""

from collections.abc import Callable, Iterable, Mapping
from itertools import filterfalse

from gxsim.analysis.fixes.overlay.deletions import delete_objects, is_deletion
from gxsim.analysis.fixes.overlay.resource_edits import follow_resource_edits
from gxsim.analysis.inputs.edit import Documents
from gxsim.kube.apiserver.kinds import Identity
from gxsim.loader.apply.admission import check_change
from gxsim.loader.apply.server_version import ServerVersion
from gxsim.loader.custom_resources.generated import with_generated_objects
from gxsim.loader.files.documents import Document
from gxsim.loader.files.problems import ProblemCollector
from gxsim.loader.nodes.node_shape import SOURCE, build_node_manifest
from gxsim.loader.scenario.strategic_patch import apply_patch
from gxsim.model.base.notes import Note
from gxsim.model.k8s.node import Node


def with_change(documents: Documents, index: int, changed: Document) -> Documents:
    """Return *documents* with *changed* at *index*. Raises ScenarioError if the API server would reject the update."""
    return with_changes(documents, {index: changed})


def with_changes(documents: Documents, changed: Mapping[int, Document]) -> Documents:
    """Like ``with_change``, for several documents by their index."""
    server, edited = ServerVersion(documents), list(documents)
    for index, document in changed.items():
        check_change(documents[index], document, allows_unknown_values=server.is_newer)
        if problems := server.find_gated_values(document.value):
            ProblemCollector(strict=True).reject(document, problems)
        edited[index] = document
    return edited


def merge_documents(
    batches: Iterable[Documents], is_patch: Callable[[Document], bool], unread: list[Note], documents: Documents
) -> Documents:
    """Return *documents* with the patches of each of *batches* merged into their objects, and the others appended.

    In each batch, those with ``$patch: delete`` remove their objects first. Operators react once, after the last.
    """
    before, appended = documents, set[Identity | None]()
    for batch in batches:
        if deletions := list(filter(is_deletion, batch)):
            documents = delete_objects(documents, deletions)
        indices = {document.identity: index for index, document in enumerate(documents)}
        added = []
        for document in filterfalse(is_deletion, batch):
            if (index := indices.get(document.identity)) is not None and is_patch(document):
                documents = with_change(documents, index, apply_patch(documents[index], document))
            else:
                added.append(document)
        documents = [*documents, *added]
        appended.update(document.identity for document in added)
    unchanged = set(before)
    manifests = [document for document in documents if document not in unchanged and document.identity in appended]
    return follow_resource_edits(before, with_generated_objects(documents, manifests), unread)


def nodes_as_documents(nodes: Iterable[Node]) -> Documents:
    """Return a Node manifest for each of *nodes* that was created from a node shape."""
    return [Document(build_node_manifest(node), node.source) for node in nodes if node.source == SOURCE]
