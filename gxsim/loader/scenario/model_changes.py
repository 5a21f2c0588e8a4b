"""Change a Model without copying it: by another Model that extends it, or by one assignment at a time."""

import os
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from gxsim.errors import Argument, ScenarioError
from gxsim.loader.files.documents import Document
from gxsim.loader.files.fields import Path as KeyPath
from gxsim.loader.files.fields import describe_unknown_field
from gxsim.loader.files.files import nearest_file
from gxsim.loader.files.reader import read_one
from gxsim.loader.render.options import MODEL_PREFIX
from gxsim.loader.scenario.field_paths import REMOVED, FieldPath, find_fields, parse_field_path, read_field, with_field
from gxsim.loader.scenario.inputs import InputDocuments
from gxsim.loader.scenario.kinds import API_VERSION, attribute_errors_to, check_header, read_kind
from gxsim.loader.scenario.strategic_patch import PatchedDocument, apply_patch
from gxsim.model.base.fields import merge_keys
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.metrics import MEASURED
from gxsim.model.spec.model import Model
from gxsim.util.nested_fields import field_at
from gxsim.util.units import counted, listed
lazy from gxsim.loader.files.yaml_values import YamlError, yaml_documents

EXTENDS = ("spec", "extends")
APPENDS = "+"  # before the = of an assignment
MAX_LAYERS = 100


def choose_layers(named: Sequence[Document], others: Sequence[Document], digests: dict[str, str]) -> list[Document]:
    """Return the Models to merge, root first: the last of *named*, its bases, and other *named* extensions of those.

    A base may also be one of the *others*. Raises ScenarioError.
    """
    models = [*others, *named]
    layers = list_layers(named[-1], models, digests)
    for model in named:
        if model in layers or not is_extension(model):
            continue
        chain = list_layers(model, models, digests)
        merged = [*map(_location_of, layers)]
        if _location_of(chain[0]) != merged[0]:
            continue
        added = [layer for layer in chain if _location_of(layer) not in merged]
        if merged[-1] in map(_location_of, chain):  # the order of a Model and its extension does not matter
            layers += added
        else:
            layers[-1:-1] = added
        _check_layer_count(layers)
    return layers


def _check_layer_count(layers: Sequence[Document]) -> None:
    if len(layers) > MAX_LAYERS:
        raise layers[-1].error(EXTENDS, f"more than {MAX_LAYERS} Models extend each other; merge some of them")


def is_extension(document: Document) -> bool:
    """Return True if the Model in *document* declares that it extends another."""
    return document.kind == "Model" and bool(field_at(document.value, *EXTENDS))


def _find_base(extension: Document, models: Sequence[Document]) -> Document | None:
    """Return the last of *models* that *extension* refers to by its name or its file, or None."""
    reference = str(extension.value["spec"]["extends"])
    file = os.path.realpath(Path(extension.file).parent / reference)
    for model in reversed(models):
        if model is not extension and (_name_of(model) == reference or os.path.realpath(model.file) == file):
            return model
    return None


def list_layers(document: Document, models: Sequence[Document], digests: dict[str, str]) -> list[Document]:
    """Return the Model in *document* and those that it extends, root first. Each is one of *models*, or a file.

    Raises ScenarioError.
    """
    layers = [document]
    while is_extension(layers[0]):
        base = _find_base(layers[0], models) or _read_base(layers[0], models, digests)
        if _location_of(base) in map(_location_of, layers):
            raise layers[0].error(EXTENDS, "a Model cannot extend itself, directly or through others")
        layers.insert(0, base)
        _check_layer_count(layers)
    return layers


def merge_models(layers: Sequence[Document]) -> Document:
    """Merge each of *layers* into the Models before it. Raises ScenarioError."""
    merged, *extensions = layers
    for extension in extensions:
        check_header(merged, "Model")
        check_header(extension, "Model")
        changes = with_field(extension, [(key, None) for key in EXTENDS], REMOVED)
        merged = apply_patch(merged, changes, merge_keys(Model))
    return merged


def _read_base(extension: Document, models: Sequence[Document], digests: dict[str, str]) -> Document:
    reference = str(extension.value["spec"]["extends"])
    file = Path(extension.file).parent / reference
    if not file.is_file():
        names = [_name_of(model) for model in models if model is not extension]
        known = f"; the input has {listed(names, 3)}" if names else nearest_file(file)
        raise extension.error(EXTENDS, f"no Model is named {reference!r}, and there is no such file{known}")
    with attribute_errors_to(extension, "extends"):
        return read_one(file, digests)


def _location_of(model: Document) -> tuple[str, int]:
    return os.path.realpath(model.file), model.line


def _name_of(model: Document) -> str:
    name = field_at(model.value, "metadata", "name") if model.kind else None
    return str(name or Path(model.file).stem)


def with_assignments(document: Document | None, assignments: Sequence[str], inputs: InputDocuments) -> Document | None:
    """Apply *assignments* such as ``model:growth[ledger].perDay=[1G,2G]`` to the Model, creating one if needed.

    Each is recorded in the notes of *inputs*. Raises ScenarioError.
    """
    if not assignments:
        return document
    if document is None:
        empty = {"apiVersion": API_VERSION, "kind": "Model", "metadata": {"name": "model"}, "spec": {}}
        document = inputs.needs[0] if inputs.needs else Document(empty, "--set")
    check_header(document, "Model")
    for assignment in assignments:
        steps, value = _parse_assignment(assignment)
        try:
            paths = find_fields(document, steps)
        except ScenarioError as error:
            raise ScenarioError(Argument("set", assignment), error.problem) from None
        if value is REMOVED and (problem := describe_unknown_field(Model, paths[0][1:])):
            raise ScenarioError(Argument("set", assignment), problem)
        field, _, text = assignment.removeprefix(MODEL_PREFIX).partition("=")
        if field.endswith(APPENDS):
            value = [*_read_list(document, paths, assignment), value]
        source = Document(None, f"--set {assignment}")
        places = {path: (source, path) for path in paths if value is not REMOVED}
        changed = document
        for path in paths:
            changed = changed.with_value(_with_assignment_as_source(changed.value, path))
        document = PatchedDocument(with_field(changed, steps, value).value, document, {(): (document, ()), **places})
        reason = f"{'extended by' if field.endswith(APPENDS) else 'set to'} {text}"
        reason += f" in {counted(len(paths), 'place')}" if len(paths) > 1 else ""
        inputs.notes.append(
            Note(category=ASSUMED, subject=f"{field.removesuffix(APPENDS)} of the Model", reason=reason)
        )
    _reject_invalid_values(document, assignments)
    return document


def _read_list(document: Document, paths: Sequence[KeyPath], assignment: str) -> list[Any]:
    """Return the entries of the one list that *assignment* appends to. Raises ScenarioError."""
    entries = read_field(document, paths[0]) or []
    if paths[1:] or not isinstance(entries, list):
        raise ScenarioError(Argument("set", assignment), "in a Model, += appends to one list; use = for other fields")
    return entries


def _with_assignment_as_source(parent: Any, path: KeyPath, depth: int = 0) -> Any:
    """Return *parent*, which is *depth* steps down *path*, with the assigned field excepted from each ``source``."""
    if depth == len(path) or path[-1] == "source" or not isinstance(parent, dict | list):
        return parent
    key: Any = path[depth]
    changed = parent.copy()
    if isinstance(parent, list) or key in parent:
        changed[key] = _with_assignment_as_source(parent[key], path, depth + 1)
    if not isinstance(changed, dict) or _accepts_any_key(path[1:depth]):
        return changed
    source, label = changed.get("source"), f"{key} from --set"
    if isinstance(source, str) and source and label not in source:
        # In a usage entry, the prefix also selects the request rate at which the values apply.
        keeps_prefix = path[1] == "usage" and source.startswith(MEASURED)
        changed["source"] = f"{source}; {label}" if keeps_prefix else f"{label}; the rest: {source}"
    return changed


def _accepts_any_key(path: KeyPath) -> bool:
    """Return True if *path* leads to a free-form mapping of the Model, such as labels."""
    return not describe_unknown_field(Model, (*path, ""))


def _reject_invalid_values(document: Document, assignments: Sequence[str]) -> None:
    """Raise the Model's errors, and attribute those in assigned fields to their assignment."""
    try:
        read_kind(document, "Model")
    except ScenarioError as error:
        for assignment in assignments:
            if error.errors[0].path.startswith(f"--set {assignment}:"):
                raise ScenarioError(Argument("set", assignment), error.errors[0].problem) from None
        raise


def _parse_assignment(assignment: str) -> tuple[FieldPath, Any]:
    """Parse ``model:PATH=VALUE`` or ``+=``. The value is YAML, and ``null`` removes the field."""
    path, _, text = assignment.removeprefix(MODEL_PREFIX).partition("=")
    steps = list(parse_field_path(path.strip().removesuffix(APPENDS).removeprefix("spec.")))
    if not steps or not text.strip():
        example = "model:kubelet.start=10s"
        raise ScenarioError(Argument("set", assignment), f"expected model:PATH=VALUE, for example {example}")
    if steps[0][0] == EXTENDS[-1]:
        problem = "extends is read before any assignment; pass a Model that has this field with -f"
        raise ScenarioError(Argument("set", assignment), problem)
    try:
        value = yaml_documents(f"value: {text}".encode())[0].value["value"]
    except YamlError:
        value = text  # such as a pattern that starts with *
    return [("spec", None), *steps], REMOVED if value is None else value
