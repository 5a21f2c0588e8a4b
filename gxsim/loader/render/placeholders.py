"""Supply placeholders for what a repository lacks: required chart values, secret files and ``${VARIABLES}``.

A value that is required inside ``range``, or passed in a ``dict``, cannot be replaced and is an error.
"""

import json
import os
import re
import shutil
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple
lazy import tarfile

from gxsim.kube.apiserver.admission_context import AdmissionContext
from gxsim.kube.apiserver.decoding import drop_unknown_fields, find_decoding_errors
from gxsim.kube.apiserver.defaulting import default_and_mutate
from gxsim.kube.apiserver.field_errors import UNDECODABLE
from gxsim.kube.apiserver.kinds import lookup_kind
from gxsim.kube.apiserver.versions import convert_to_current_version
from gxsim.loader.files.documents import Document, describe_document, dotted_path, split_path
from gxsim.loader.files.reader import VARIABLE
from gxsim.loader.objects.objects import READ_ERRORS
from gxsim.loader.render.template_values import TemplateAction, parse_actions
from gxsim.model.base.notes import ASSUMED, LEFT_OUT, Note
from gxsim.model.base.origin import FieldPath
from gxsim.util.nested_fields import field_at, text_at, walk_leaves, with_leaf
from gxsim.util.sentences import Option, Sentence
lazy from gxsim.kube.apiserver.validate import validate_object

ValuePath = tuple[str, ...]
ABOUT_PLACEHOLDERS = "stand-ins"  # topic of notes that are shown even if a change has no effect

FREE_TEXT = ("annotations", "args", "command", "data", "env", "image", "stringData")  # fields in which ${NAME} is valid
DECRYPTION_PLUGINS = ("ksops", "SopsSecretGenerator")  # kustomize plugins that need a decryption key

# Helm 3 and 4 errors for `required` and `fail`, a missing parent value, and values.schema.json.
_FAILED = re.compile(r"execution error at \((?P<file>[^:()]+):(?P<line>\d+):\d+\): (?P<message>.*?)(?: Use --debug|$)")
_NIL = re.compile(r"(?P<file>[^\s:\"]+):\d+:\d+:? executing \"[^\"]*\" at <\$?\.Values\.(?P<path>[\w.]+)>: nil pointer")
_EMPTY = re.compile(
    r"(?P<file>[^\s:\"]+):(?P<line>\d+):\d+:? executing \"[^\"]*\" at <[^>]*>: "
    r"(?:invalid value; expected string|wrong type for value; expected string; got interface|nil pointer)"
)
# Bitnami's common chart reads passwords from the cluster on upgrade (common.validations.values.single.empty).
_UPGRADE_PASSWORD = re.compile(r"'([\w.-]+)' must not be empty, please add '--set ")
_SECRET = re.compile(r"passw|secret|token|credential|key\b|b64enc", re.IGNORECASE)
_NOT_IN_SCHEMA = re.compile(r"- at '([\w/-]*)': missing propert\w+ ((?:'[\w-]+',? ?)+)|- (\S+): ([\w-]+) is required")
_QUOTED = re.compile(r"\"(?:\\.|[^\"\\])*\"")
_SWITCH = re.compile(r"(enabled?|create)$", re.IGNORECASE)  # a missing switch means off and needs no placeholder
ANY_TEXT = "stand-in"
# Keyed by the last word of a name. Two replicas are the minimum that exercises anti-affinity and spread rules.
PLACEHOLDERS = {
    r"replicas|replica-?count": "2",
    r"port|count|available|unavailable|surge|seconds|threshold": "1",
    r"cpu": "100m",
    r"memory": "128Mi",
    r"storage|size|capacity": "1Gi",
    r"time-?zone|tz": "Etc/UTC",
}
# For the fields that have no default and accept no plain name. The first network admits every peer.
_FORMATS = (
    *(1, 2, 3, 100, 30080, True, "1Gi", "1Ti"),
    *("/stand-in", "stand-in.example", "stand-in.example/stand-in", "0 0 * * *"),
    *("192.0.2.1", "0.0.0.0/0", "192.0.2.0/24"),
    *("ReadWriteOnce", "Prefix", "In", "Ingress", "Never", "ScheduleAnyway", "NoSchedule"),
)
_WORD_BOUNDARY = re.compile(r"[^A-Za-z0-9]+|(?<=[a-z0-9])(?=[A-Z])")

Object = dict[str, Any]


def placeholder_note(subject: str, assumed: str, option: str = "") -> Note:
    """Build the note that *subject* is missing and *assumed* is used. *option* is the one that sets it."""
    reason = f"not provided; assumed {assumed}"
    if option:
        reason = Sentence(reason, "; set it with ", Option(option))
    return prominent_assumption(subject, reason)


def prominent_assumption(subject: str, reason: str) -> Note:
    """Build an assumption note that leads the answer, even if a change has no effect."""
    return Note(category=ASSUMED, subject=subject, reason=reason, about=ABOUT_PLACEHOLDERS, first=True)


# ---- charts ---------------------------------------------------------------------------------------------------------


def required_values(problem: str, files: Sequence[Path], folder: Path, chart: str) -> list[ValuePath]:
    """Return the value paths that Helm's error *problem* asks for, or [] for any other error.

    *files* are those of the *chart* in *folder*.
    """
    if _NOT_IN_SCHEMA.search(problem):
        return [*_required_by_schemas(problem, chart)]
    failed = _FAILED.search(problem) or _NIL.search(problem) or _EMPTY.search(problem)
    if failed is None:
        return []
    subcharts = tuple(re.findall(r"/charts/([^/]+)", failed["file"]))  # aliases
    template = "/templates/" + failed["file"].rpartition("/templates/")[2]
    paths: list[str] = _UPGRADE_PASSWORD.findall(problem)
    for name, text in read_templates(files, folder):
        if name.endswith(template) and (empty := _EMPTY.search(problem)):
            paths += _secrets_in(text, int(empty["line"]), failed["path"] if failed.re is _NIL else "")
        for action in parse_actions(text) if failed.re is not _EMPTY else ():
            asked = _values_required_by(action)
            if failed.re is _NIL:
                paths += [path for path in asked if path == failed["path"]]
            elif f'"{failed["message"]}"' in action.text:
                paths[:0] = asked
            elif name.endswith(template) and action.line == int(failed["line"]):
                paths += asked
    steps = (tuple(path.split(".")) for path in paths if path)
    return [path if path[0] == "global" else (*subcharts, *path) for path in steps]


def _values_required_by(action: TemplateAction) -> list[str]:
    """Return the values whose absence can make *action* fail: the argument of ``required``, or guards of ``fail``."""
    words = set(re.findall(r"(?<![\w.$])\w+", _QUOTED.sub("", action.text)))
    if "required" in words:
        return action.values[:1]
    return [path for path in action.conditions if "fail" in words and not _SWITCH.search(path)]


def _secrets_in(template: str, line: int, path: str) -> list[str]:
    """Return the Helm value paths that *line* of *template* needs if it concerns a secret, otherwise [].

    These are *path* if it is not empty, and otherwise all ``.Values`` references on that line.
    """
    text = "".join(template.split("\n")[line - 1 : line])
    if not _SECRET.search(text) and not re.search(r"^kind: *Secret\b", template, re.MULTILINE):
        return []
    return [path] if path else re.findall(r"\.Values\.([\w.]+)", text)


def _required_by_schemas(problem: str, chart: str) -> Iterator[ValuePath]:
    """Yield the value paths that schema errors in *problem* report missing, for *chart* and its subcharts."""
    parts = re.split(r"([\w-]+): (?=- )", problem)
    for owner, text in zip(parts[1::2], parts[2::2], strict=True):
        prefix = [owner] if owner != chart else []
        for pointer, names, dotted, single_name in _NOT_IN_SCHEMA.findall(text):
            steps = [*prefix, *re.split(r"[/.]", pointer or dotted.replace("(root)", ""))]
            yield from ((*filter(None, steps), name) for name in re.findall(r"[\w-]+", names or single_name))


def read_templates(files: Sequence[Path], folder: Path) -> Iterator[tuple[str, str]]:
    """Yield the name and text of each chart template, including those in packed subcharts."""
    for file in files:
        if file.suffix == ".tgz":
            with suppress(tarfile.TarError, OSError, EOFError), tarfile.open(file) as archive:
                for member in archive:
                    if "/templates/" in member.name and member.isfile() and (packed := archive.extractfile(member)):
                        yield member.name, packed.read().decode(errors="replace")
        elif "templates" in Path(os.path.relpath(file, folder)).parts:
            yield f"/{Path(os.path.relpath(file, folder)).as_posix()}", file.read_text("utf-8", "replace")


def placeholder_values_json(paths: Sequence[ValuePath]) -> str:
    """Return the text of a values file with a placeholder at each of *paths*."""
    values = dict[str, Any]()
    for *parents, name in paths:
        inner = values
        for step in parents:
            if not isinstance(inner.get(step), dict):
                inner[step] = {}
            inner = inner[step]
        inner.setdefault(name, parse_placeholder(placeholder_for(name)))
    return json.dumps(values)


# ---- kustomizations -------------------------------------------------------------------------------------------------


def missing_secrets(file: Path, content: Mapping[str, Any]) -> list[Path]:
    """Return the missing secret files and env files that the generators of the kustomization *file* read."""
    names = [
        name.rpartition("=")[2]
        for key, fields in (("secretGenerator", ("env", "envs", "files")), ("configMapGenerator", ("env", "envs")))
        for generator in _items_of_type(content.get(key), dict)
        for field in fields
        for name in _items_of_type(generator.get(field), str)
    ]
    paths = (Path(os.path.normpath(file.parent / name)) for name in names if name)
    return [path for path in paths if not os.path.lexists(path)]


def _items_of_type(value: Any, kind: type) -> list[Any]:
    return [item for item in (value if isinstance(value, list) else [value]) if isinstance(item, kind)]


def copy_below(top: Path, files: Sequence[Path], empty: Sequence[Path]) -> None:
    """Copy *files* into *top* under their absolute paths, and create the *empty* files there."""
    for file in (*files, *empty):
        copy = path_below(top, file)
        copy.parent.mkdir(parents=True, exist_ok=True)
        if file in empty:
            copy.write_bytes(b"")
        else:
            shutil.copyfile(file, copy)


def path_below(top: Path, path: Path) -> Path:
    """Return the location at which ``copy_below`` puts *path*."""
    return top.joinpath(*Path(os.path.abspath(path)).parts[1:])


# ---- variables ------------------------------------------------------------------------------------------------------


def missing_variables(
    documents: Sequence[Document], notes: Sequence[Note], other: Sequence[Document]
) -> dict[str, str]:
    """Return a placeholder for each ``${...}`` in the *documents* that *notes* list as left out.

    The keys are the text in the braces. The value is the default in ``${NAME:=default}``, or else the field's value on
    the *other* side of the diff, or else a generic placeholder.
    """
    subjects = {note.subject for note in notes if note.category == LEFT_OUT}
    placeholders = dict[str, str]()
    for document in documents if subjects else ():
        if document.is_live or describe_document(document) not in subjects:
            continue
        of_kind = (candidate for candidate in other if candidate.kind == document.kind)
        counterparts = (candidate.value for candidate in of_kind if candidate.identity == document.identity)
        guesses = dict[str, str]()
        for inner, text in _variables("", document.value, [None, *counterparts][-1]):
            guesses.setdefault(inner, text)
        placeholders = _make_valid(document, guesses | placeholders) | placeholders
    return placeholders


def _make_valid(document: Document, guesses: Mapping[str, str]) -> dict[str, str]:
    """Return the *guesses* for variables, with other values for those that would make *document* invalid."""
    obj, variables = document.value, dict[FieldPath, re.Match[bytes]]()
    for path, written in walk_leaves(document.value):
        matches = list(VARIABLE.finditer(written.encode())) if isinstance(written, str) else []
        for match in matches:
            text = guesses.get(match["inner"].decode(), ANY_TEXT)
            written = written.replace(match[0].decode(), text)
            obj = with_leaf(obj, path, parse_placeholder(written) if set(FREE_TEXT).isdisjoint(path) else written)
        if len(matches) == 1 and matches[0]["inner"].decode() in guesses and matches[0]["default"] is None:
            variables[path] = matches[0]
    repaired = repair_placeholders(obj, {path: guesses[match["inner"].decode()] for path, match in variables.items()})
    valid = dict(guesses)
    for path, match in variables.items():
        if field_at(repaired, *path) != field_at(obj, *path):
            encoded = text_at(repaired, *path).encode()
            before, after = match.string[: match.start()], match.string[match.end() :]
            valid[match["inner"].decode()] = encoded.removeprefix(before).removesuffix(after).decode()
    return valid


def _variables(field: str, value: Any, other: Any) -> Iterator[tuple[str, str]]:
    """Yield the name and placeholder of each variable in *value*. *other* is the same field on the other side."""
    if isinstance(value, dict):
        for name in (name for name in value if name not in FREE_TEXT):
            yield from _variables(str(name), value[name], other.get(name) if isinstance(other, dict) else None)
    elif isinstance(value, list):
        for index, item in enumerate(value):
            yield from _variables(field, item, other[index] if isinstance(other, list) and other[index:] else None)
    elif isinstance(value, str):
        for match in VARIABLE.finditer(value.encode()):
            is_whole = match[0].decode() == value
            text = match["name"].decode().lower().replace("_", "-").strip("-")
            if match["default"] is not None:
                text = match["default"].decode()
            elif is_whole and isinstance(other, str | int | float) and "${" not in str(other):
                text = str(other)
            elif is_whole:
                text = placeholder_for(field, text)
            yield match["inner"].decode(), text


# ---- placeholders that the API server accepts -----------------------------------------------------------------------
# The name of a variable only hints at its type. If an object is invalid and another placeholder cures that, the fault
# was gxsim's. The errors that remain are the user's.


class _Error(NamedTuple):
    """A FieldError without its message, which quotes the value."""

    path: str
    reason: str


def placeholder_for(name: str, otherwise: str = ANY_TEXT) -> str:
    """Return the placeholder that the *name* of a field or variable suggests, or *otherwise* if any text will do."""
    words = _WORD_BOUNDARY.sub("-", name).lower()
    return next((text for end, text in PLACEHOLDERS.items() if re.search(f"(^|-)({end})$", words)), otherwise)


def parse_placeholder(text: str) -> str | int:
    """Return the placeholder *text* as YAML reads it."""
    return int(text) if text.isdecimal() else text


def find_placeholders(obj: Object, texts: Sequence[str]) -> dict[FieldPath, str]:
    """Return the fields of *obj* that may hold one of the placeholders *texts*, each with its made-up part.

    A number counts only by itself. A field with several placeholders is made up as a whole.
    """
    placeholders = {}
    for path, leaf in walk_leaves(obj) if texts else ():
        value = str(leaf)
        if found := {text for text in texts if (text == value if text.isdecimal() else text in value)}:
            placeholders[path] = found.pop() if len(found) == 1 else value
    return placeholders


def repair_placeholders(obj: Object, placeholders: Mapping[FieldPath, str]) -> Object:
    """Return *obj* with other values for those of the *placeholders*, by field, that the API server would reject."""
    if not placeholders or lookup_kind(obj) is None:
        return obj
    errors, tried = _find_errors(obj), set[_Error]()
    while untried := errors - tried:
        error = min(untried)
        tried.add(error)
        for candidate in _list_candidates(obj, placeholders, error):
            remaining = _find_errors(candidate)
            # A type error hides all others, so its cure may reveal some.
            if remaining < errors or (error.reason == UNDECODABLE and error not in remaining):
                obj, errors = candidate, remaining
                break
    return obj


def _list_candidates(obj: Object, placeholders: Mapping[FieldPath, str], error: _Error) -> Iterator[Object]:
    """Yield *obj* with one placeholder replaced, most likely first. None leaves the field to its default."""
    named = [path for path in placeholders if split_path(dotted_path(path)) == split_path(error.path)]
    # Elsewhere, a placeholder could only hide a type error behind another.
    for path in named if named or error.reason == UNDECODABLE else placeholders:
        field = next(step for step in reversed(path) if isinstance(step, str))
        current, text = field_at(obj, *path), placeholders[path]
        values: Iterable[object]
        if isinstance(current, str) and text in current and text != current:  # the rest of it is the user's
            values = (current.replace(text, str(value)) for value in (ANY_TEXT, *_FORMATS))
        else:
            values = (text, parse_placeholder(placeholder_for(field)), None, *_FORMATS)
        yield from (with_leaf(obj, path, value) for value in values)


def _find_errors(obj: Object) -> set[_Error]:
    """Return the errors for which the API server would reject *obj*."""
    try:
        known, _ = drop_unknown_fields(convert_to_current_version(obj))
        errors = find_decoding_errors(known) or validate_object(default_and_mutate(known, AdmissionContext()))
    except READ_ERRORS:
        return {_Error("", UNDECODABLE)}
    return {_Error(error.path, error.reason) for error in errors}
