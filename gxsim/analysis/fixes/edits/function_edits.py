"""Edit objects with a Python function. It runs once, and its results are kept, so that they can be applied again."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

import msgspec
from msgspec import Struct

from gxsim.analysis.fixes.edits.change_outcomes import judge_edit
from gxsim.analysis.fixes.edits.documents import with_changes
from gxsim.analysis.fixes.edits.lookup import DocumentLookup, find_node_set, index_documents
from gxsim.analysis.fixes.edits.revisions import Revision
from gxsim.analysis.fixes.overlay.resource_edits import follow_resource_edits
from gxsim.analysis.inputs.edit import Documents, Edit
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.files.documents import Document
from gxsim.loader.files.in_memory import encode_document
from gxsim.loader.scenario.targets import ObjectTarget
from gxsim.model.base.applied_change import AppliedChange
from gxsim.model.base.notes import Note
from gxsim.util.units import listed

EDIT = "edit"
EditFunction = Callable[[dict[str, Any]], object]


class EditedObjects(Struct, frozen=True):
    """The new ``manifests`` of those objects that a function has changed. ``names`` is what the user selected."""

    names: str
    manifests: Mapping[ObjectTarget, dict[str, Any]]

    def apply_to(self, revision: Revision) -> Revision:
        """Return the revision in which all the objects change in one rollout. Raises ScenarioError."""
        unread = list[Note]()
        edit = Edit(name=f"{EDIT} {self.names}", apply=partial(self._replace_documents, unread), unread=unread)
        edited = revision.apply_edits([edit])
        outcome = judge_edit(edit, revision.loaded, revision.documents, edited.documents)
        return replace(edited, changes=(*revision.changes, AppliedChange(EDIT, self.names, outcome)))

    def _replace_documents(self, unread: list[Note], documents: Documents) -> Documents:
        where, known, changed = Argument(EDIT, self.names), index_documents(documents), dict[int, Document]()
        for target, manifest in self.manifests.items():
            if target not in known:  # a Scenario that was added later has deleted it
                raise ScenarioError(where, f"there is no {target.qualified_name} any more")
            index = known[target][-1]
            changed[index] = documents[index].with_value(manifest)
        try:
            edited = with_changes(documents, changed)
        except ScenarioError as error:
            raise ScenarioError(where, str(error)) from None
        return follow_resource_edits(documents, edited, unread)


def call_on_objects(revision: Revision, names: Sequence[str], function: EditFunction) -> EditedObjects:
    """Let *function* change a copy of each object that *names* select, as for ``--set``. Raises ScenarioError."""
    documents, selection = revision.documents, listed(names, 3)
    where = Argument(EDIT, selection)
    lookup = DocumentLookup(documents, where)
    selected = {index for name in names for index in lookup.find_all(name, find_node_set(revision.case, name, where))}
    manifests = {}
    for target, indexes in index_documents(documents).items():
        if indexes[-1] in selected and (manifest := _call(function, documents[indexes[-1]], target)):
            manifests[target] = manifest
    return EditedObjects(selection, manifests)


def _call(function: EditFunction, document: Document, target: ObjectTarget) -> dict[str, Any] | None:
    """Return what *function* makes of *document*, or None if it changes nothing."""
    name = target.qualified_name
    where, original = Argument(EDIT, name), encode_document(name, document.value)
    # Unlike deepcopy, this separates equal parts that a document shares, such as the resources of two containers.
    manifest: dict[str, Any] = msgspec.json.decode(original)
    try:
        returned = function(manifest)
    except Exception as error:
        error.add_note(f"The function was editing {name}.")
        raise
    edited = encode_document(name, manifest)
    if edited == original:
        if isinstance(returned, Mapping) and "apiVersion" in returned and returned != manifest:
            raise ScenarioError(where, "the function returned a new object; change its argument in place instead")
        return None
    manifest = msgspec.json.decode(edited)  # the caller may still hold parts of it
    if document.with_value(manifest).identity != document.identity:
        raise ScenarioError(where, "the kind, namespace and name cannot change; add another object with apply()")
    return manifest
