"""Apply a Scenario's ``patches`` to the cluster objects, Model and Placement."""

from collections import defaultdict
from collections.abc import Iterable, Sequence

from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.kinds import Identity
from gxsim.kube.apiserver.live_types import find_type_error
from gxsim.loader.files.documents import Document, describe_document, split_path
from gxsim.loader.files.fields import nearest_name, suggest_name
from gxsim.loader.files.reader import read_documents
from gxsim.loader.objects.objects import WORKLOADS
from gxsim.loader.scenario.bases import ScenarioLayer
from gxsim.loader.scenario.inputs import InputDocuments
from gxsim.loader.scenario.kinds import attribute_errors_to, check_header
from gxsim.loader.scenario.strategic_patch import DELETE, DIRECTIVE, apply_patch, patch_directive
from gxsim.model.base.notes import ASSUMED, NO_EFFECT, Note

PATCHED_KINDS = ("Model", "Placement")  # gxsim kinds that can be patched
PODS_STAY = "patching does not change the pods in the snapshot; list the manifest under overlays to roll it out"


def read_patches(layer: ScenarioLayer, inputs: InputDocuments) -> list[Document]:
    """Read the patches of *layer* in order. Raises ScenarioError for a patch without a valid target."""
    with attribute_errors_to(layer.document, "patches"):
        paths = [layer.folder / name for name in layer.scenario.patches]
        documents = read_documents(paths, inputs.digests, inputs.variables, inputs.notes)
    patches = [document for document in documents if document.value is not None]
    for patch in patches:
        if patch.identity is None:
            raise patch.error((), "expected a patch with apiVersion, kind, metadata.name and the fields to change")
        if not _targets_gxsim_kind(patch):
            if not patch.identity[3]:
                raise patch.error(("metadata",), f"expected the name of the {patch.kind} to patch")
        elif patch.kind not in PATCHED_KINDS:
            raise patch.error(
                ("kind",), f"a {patch.kind} cannot be patched; expected a Model, a Placement or a Kubernetes object"
            )
        elif patch_directive(patch, patch.value) != DELETE:
            header = {name: value for name, value in patch.value.items() if name != DIRECTIVE}
            check_header(patch.with_value(header), patch.kind)
    return patches


def patch_objects(objects: Sequence[Document], patches: Iterable[Document], notes: list[Note]) -> list[Document | None]:
    """Return each of *objects* after *patches*, or None if deleted. Raises ScenarioError if a patch has no target.

    *notes* receives a note for each patched live workload, because its pods do not change.
    """
    result: list[Document | None] = [*objects]
    patches = [patch for patch in patches if not _targets_gxsim_kind(patch)]
    indices = defaultdict[Identity, list[int]](list)
    for index, document in enumerate(objects if patches else ()):
        if document.identity:
            indices[document.identity].append(index)
    for patch in patches:
        assert patch.identity
        if patch.identity not in indices:
            raise patch.error(("metadata", "name"), _describe_missing_target(patch.identity, indices))
        is_deleted = patch_directive(patch, patch.value) == DELETE
        for index in indices.pop(patch.identity) if is_deleted else indices[patch.identity]:
            original = result[index]
            assert original
            result[index] = None if is_deleted else _check_types(apply_patch(original, patch))
            if original.is_live and original.kind in WORKLOADS and (is_deleted or "spec" in patch.value):
                notes.append(
                    Note(category=ASSUMED, subject=describe_document(patch), reason=PODS_STAY, source=patch.source)
                )
    return result


def _check_types(document: Document) -> Document:
    """Return *document*, or raise ScenarioError if it is live and has a wrongly typed value.

    Nothing checks it later.
    """
    if document.is_live and (problem := find_type_error(document.value)):
        raise ScenarioError(f"{document.at(split_path(problem.path))}: {describe_document(document)}", str(problem))
    return document


def patch_gxsim_document(document: Document | None, kind: str, patches: Iterable[Document]) -> Document | None:
    """Apply the *patches* of *kind* to a Model or Placement. Return None if they delete it."""
    for patch in _patches_for(kind, patches):
        if document is None:
            raise patch.error(("kind",), f"there is no {kind} to patch; list this file under {kind.lower()} instead")
        check_header(document, kind)
        document = None if patch_directive(patch, patch.value) == DELETE else apply_patch(document, patch)
    return document


def notes_on_unused_patches(chosen: Document, patches: Iterable[Document]) -> list[Note]:
    """Return a note for each patch file that is ignored because the user named the *chosen* Model or Placement."""
    reason = f"{chosen.file} is used unpatched"
    return [
        Note(category=NO_EFFECT, subject=f"{chosen.kind} patch in {file}", reason=reason, files=(file, chosen.file))
        for file in dict.fromkeys(patch.file for patch in _patches_for(chosen.kind, patches))
    ]


def _targets_gxsim_kind(patch: Document) -> bool:
    return str(patch.value["apiVersion"]).lower().startswith("gxsim")


def _patches_for(kind: str, patches: Iterable[Document]) -> list[Document]:
    return [patch for patch in patches if _targets_gxsim_kind(patch) and patch.kind == kind]


def _describe_missing_target(wanted: Identity, known: Iterable[Identity]) -> str:
    """Build the error for a patch whose *wanted* object is not among the *known* ones, with a suggestion."""
    names = {key: "/".join(filter(None, key[2:])) for key in (*known, wanted)}
    name = names.pop(wanted)
    of_kind = [other for key, other in names.items() if key[:2] == wanted[:2]]
    namesakes = [key for key in names if key[3] == wanted[3] and (key[1] == wanted[1] or key[2] == wanted[2])]
    if namesakes:
        closest = min(namesakes, key=lambda key: key[1] != wanted[1])
        group, kind, *_ = closest
        in_group = f" in API group {group!r}" if group != wanted[0] else ""
        hint = f"did you mean {kind} {names[closest]}{in_group}?"
    elif nearest_name(name, of_kind):
        hint = suggest_name(name, of_kind)
    else:
        hint = "list new objects under overlays"
    return f"cannot patch {wanted[1]} {name}: not found; {hint}"
