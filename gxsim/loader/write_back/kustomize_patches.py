"""Express changes of a rendered object as an entry of ``patches``, or as the Flux variable that sets its field.

Flux appends the ``patches`` of a Kustomization to those of the folder that it builds, and substitutes variables
afterwards. Inline variables override those of ``substituteFrom``. Sources: fluxcd/pkg kustomize/kustomize_generator.go
and kustomize/kustomize_varsub.go.
"""

import json
import re
from collections.abc import Mapping, Sequence
from typing import Any

from gxsim.loader.files.documents import Document
from gxsim.loader.gitops.releases import key_of
from gxsim.loader.render.folders import read_small_file
from gxsim.loader.render.kustomization import KustomizationTree
from gxsim.loader.render.rendering import Rendering
from gxsim.loader.write_back.changes import FieldChange
from gxsim.loader.write_back.yaml_text import dump_yaml
from gxsim.model.base.origin import FieldPath
from gxsim.util.nested_fields import field_at, list_at, text_at

_VARIABLE = re.compile(r"\$\{(\w+)")
_WHOLE_VARIABLE = re.compile(r"\$\{(\w+)(?::?[-=][^${}]*)?\}")  # with or without a default
_SPECIAL = re.compile(r"([.${}+*?])")


def list_variables(value: Any) -> set[str]:
    """Return the names of the ``${...}`` variables anywhere in *value*."""
    return set(_VARIABLE.findall(json.dumps(value, default=str)))


def find_own_variable(written: Any, tree: KustomizationTree, release: Document) -> str:
    """Return the variable of which a field as *written* consists, if nothing else in *release* uses it, or else ""."""
    match = _WHOLE_VARIABLE.fullmatch(written) if isinstance(written, str) else None
    if match is None or tree.remote or not field_at(release.value, "spec", "postBuild"):
        return ""
    texts = [read_small_file(file).decode(errors="replace") for file in tree.files]
    texts.append(json.dumps(release.value, default=str))
    uses = sum(_VARIABLE.findall(text).count(match[1]) for text in texts)
    return match[1] if uses == 1 else ""


def build_target(document: Document, rendering: Rendering) -> dict[str, str]:
    """Return the ``target`` that selects *document* in a patch of the outermost kustomization of *rendering*.

    Such a patch runs before that kustomization's name prefix and suffix, and before variables are substituted.
    """
    kind, namespace, name = key_of(document)
    written_name = key_of(document.written_at(())[0])[2]
    if rendering.tree and list_variables(written_name):
        name = written_name
    elif rendering.tree:
        content = next(iter(rendering.tree.contents.values()))
        name = name.removeprefix(text_at(content, "namePrefix")).removesuffix(text_at(content, "nameSuffix"))
    target = {"kind": kind, "name": _SPECIAL.sub(r"\\\1", name)}  # kustomize reads a regular expression
    identities = {rendered.identity for rendered in rendering.objects}
    if sum(identity[::2] == key_of(document)[::2] for identity in identities) > 1:
        target["namespace"] = namespace
    return target


def format_operations(obj: Any, changes: Sequence[FieldChange], like: str = "") -> str:
    """Return the *changes* of *obj* as a JSON patch in YAML, indented as the text *like* is."""
    return dump_yaml([_json_patch_operation(obj, change) for change in changes], like=like)


def append_patch(
    holder: Any, path: FieldPath, target: Mapping[str, str], operations: str, *, may_merge: bool
) -> FieldChange:
    """Add *operations* after all patches at *path* of *holder*. With *may_merge*, they may extend the last one."""
    patches = list_at(holder, *path)
    last = text_at(patches, -1, "patch")
    is_same_target = field_at(patches, -1, "target") == target
    if may_merge and is_same_target and last.startswith("- op:") and last.endswith("\n"):
        return FieldChange((*path, len(patches) - 1, "patch"), last + operations)
    return append_item(holder, path, {"target": target, "patch": operations})


def append_item(holder: Any, path: FieldPath, item: Any) -> FieldChange:
    """Add *item* to the list at *path* of *holder*, which may lack that list."""
    if items := list_at(holder, *path):
        return FieldChange((*path, len(items)), item)
    return set_field(holder, path, [item])


def set_field(holder: Any, path: FieldPath, value: Any) -> FieldChange:
    """Set *path* of *holder* through its outermost missing field, because a JSON patch creates no parents."""
    while len(path) > 1 and not field_at(holder, *path[:-1]):
        path, value = path[:-1], {path[-1]: value}
    return FieldChange(path, value)


def may_patch_kind(patches: Sequence[Any], kind: str) -> bool:
    """Return True if one of *patches* may select an object of *kind*."""
    for patch in patches:
        if field_at(patch, "target"):
            if text_at(patch, "target", "kind") in ("", kind):
                return True
        elif kind in text_at(patch, "patch"):
            return True
    return False


def _json_patch_operation(obj: Any, change: FieldChange) -> dict[str, Any]:
    """Return *change* of *obj* as an operation of RFC 6902."""
    steps = [str(step).replace("~", "~0").replace("/", "~1") for step in change.path]
    if change.removes:
        return {"op": "remove", "path": f"/{'/'.join(steps)}"}
    is_item = isinstance(change.path[-1], int)
    exists = field_at(obj, *change.path) is not None
    if is_item and not exists:
        steps[-1] = "-"
    return {"op": "replace" if exists else "add", "path": f"/{'/'.join(steps)}", "value": change.value}
