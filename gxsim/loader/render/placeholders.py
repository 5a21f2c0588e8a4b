"""Stand-ins for what a repository lacks and only its author knows: values of charts, secrets, variables."""

import json
import os
import re
import shutil
import tarfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from gxsim.loader.files.documents import VARIABLE, Document, subject_of
from gxsim.loader.objects.precedence import identity_of
from gxsim.loader.render.template_values import Action, actions_of
from gxsim.model.base.notes import ASSUMED, LEFT_OUT, Note

ValuePath = tuple[str, ...]
ABOUT_STAND_INS = "stand-ins"  # on which even the answer rests that a change has no effect

# By the end of the name of a field or value. Two replicas are the fewest on which rules that keep them apart show.
STAND_INS = {
    r"replicas|replicacount": "2",
    r"port|count|available|surge|seconds|threshold": "1",
    r"cpu": "100m",
    r"memory": "128Mi",
    r"storage|size": "1Gi",
}
FREE_TEXT = ("annotations", "args", "command", "data", "env", "image", "stringData")  # where a server takes ${NAME}
DECRYPTING = ("ksops", "SopsSecretGenerator")  # kinds of plugins of kustomize that need a key

# What helm 3 and 4 say of `required` and `fail`, of a value below one that is missing, and of values.schema.json.
_FAILED = re.compile(r"execution error at \((?P<file>[^:()]+):(?P<line>\d+):\d+\): (?P<message>.*?)(?: Use --debug|$)")
_NIL = re.compile(r"(?P<file>[^\s:\"]+):\d+:\d+:? executing \"[^\"]*\" at <\$?\.Values\.(?P<path>[\w.]+)>: nil pointer")
_EMPTY = re.compile(
    r"(?P<file>[^\s:\"]+):(?P<line>\d+):\d+:? executing \"[^\"]*\" at <[^>]*>: "
    r"(?:invalid value; expected string|wrong type for value; expected string; got interface|nil pointer)"
)
# Bitnami's common chart, which on an upgrade reads passwords from the cluster (common.validations.values.single.empty).
_UPGRADE_PASSWORD = re.compile(r"'([\w.-]+)' must not be empty, please add '--set ")
_SECRET = re.compile(r"passw|secret|token|credential|key\b|b64enc", re.IGNORECASE)
_NOT_IN_SCHEMA = re.compile(r"- at '([\w/-]*)': missing propert\w+ ((?:'[\w-]+',? ?)+)|- (\S+): ([\w-]+) is required")
_QUOTED = re.compile(r"\"(?:\\.|[^\"\\])*\"")
_SWITCH = re.compile(r"(enabled?|create)$", re.IGNORECASE)  # where it is missing it is off, which is no secret


def stand_in(field: str, otherwise: str = "stand-in") -> str:
    """A text that the *field* of this name takes."""
    return next((text for end, text in STAND_INS.items() if re.search(f"({end})$", field.lower())), otherwise)


def stand_in_note(subject: str, taken: str, remedy: str = "") -> Note:
    """That *subject* is missing, and what is *taken* for it."""
    reason = f"not provided; assumed {taken}" + (f"; set it with {remedy}" if remedy else "")
    return doubt(subject, reason)


def doubt(subject: str, reason: str) -> Note:
    """An assumption that is said first, also where a change has no effect."""
    return Note(category=ASSUMED, subject=subject, reason=reason, about=ABOUT_STAND_INS, first=True)


# ---- charts ---------------------------------------------------------------------------------------------------------


def required_values(problem: str, files: Sequence[Path], folder: Path, chart: str) -> list[ValuePath]:
    """The values that helm's *problem* with the *chart* of *files* in *folder* asks for; empty for other problems."""
    if _NOT_IN_SCHEMA.search(problem):
        return [*_required_by_schemas(problem, chart)]
    failed = _FAILED.search(problem) or _NIL.search(problem) or _EMPTY.search(problem)
    if failed is None:
        return []
    subcharts = tuple(re.findall(r"/charts/([^/]+)", failed["file"]))  # by their aliases
    template = "/templates/" + failed["file"].rpartition("/templates/")[2]
    paths: list[str] = _UPGRADE_PASSWORD.findall(problem)
    for name, text in templates_of(files, folder):
        if name.endswith(template) and (empty := _EMPTY.search(problem)):
            paths += _secrets_in(text, int(empty["line"]), failed["path"] if failed.re is _NIL else "")
        for action in actions_of(text) if failed.re is not _EMPTY else ():
            asked = _asked_by(action)
            if failed.re is _NIL:
                paths += [path for path in asked if path == failed["path"]]
            elif f'"{failed["message"]}"' in action.text:
                paths[:0] = asked
            elif name.endswith(template) and action.line == int(failed["line"]):
                paths += asked
    steps = (tuple(path.split(".")) for path in paths if path)
    return [path if path[0] == "global" else (*subcharts, *path) for path in steps]


def _asked_by(action: Action) -> list[str]:
    """The values for which *action* may stop the rendering: the one it requires, or those that lead to its ``fail``."""
    words = set(re.findall(r"(?<![\w.$])\w+", _QUOTED.sub("", action.text)))
    if "required" in words:
        return action.values[:1]
    return [path for path in action.conditions if "fail" in words and not _SWITCH.search(path)]


def _secrets_in(template: str, line: int, path: str) -> list[str]:
    """The values in a *line* of *template*, or that at *path*, if the line is about a secret."""
    text = "".join(template.split("\n")[line - 1 : line])
    if not _SECRET.search(text) and not re.search(r"^kind: *Secret\b", template, re.MULTILINE):
        return []
    return [path] if path else re.findall(r"\.Values\.([\w.]+)", text)


def _required_by_schemas(problem: str, chart: str) -> Iterator[ValuePath]:
    """The values that *problem* lists below the name of *chart*, or of a subchart."""
    parts = re.split(r"([\w-]+): (?=- )", problem)
    for owner, text in zip(parts[1::2], parts[2::2], strict=True):
        for above, names, earlier, one in _NOT_IN_SCHEMA.findall(text):
            steps = [*[owner] * (owner != chart), *re.split(r"[/.]", above or earlier.replace("(root)", ""))]
            yield from ((*filter(None, steps), name) for name in re.findall(r"[\w-]+", names or one))


def templates_of(files: Sequence[Path], folder: Path) -> Iterator[tuple[str, str]]:
    """Name and text of each template, also in packed subcharts."""
    for file in files:
        if file.suffix == ".tgz":
            with suppress(tarfile.TarError, OSError, EOFError), tarfile.open(file) as archive:
                for member in archive:
                    if "/templates/" in member.name and member.isfile() and (packed := archive.extractfile(member)):
                        yield member.name, packed.read().decode(errors="replace")
        elif "templates" in Path(os.path.relpath(file, folder)).parts:
            yield f"/{Path(os.path.relpath(file, folder)).as_posix()}", file.read_text("utf-8", "replace")


def values_text(paths: Sequence[ValuePath]) -> str:
    """A file of values with a stand-in at each of *paths*."""
    values = dict[str, Any]()
    for *above, name in paths:
        inner = values
        for step in above:
            if not isinstance(inner.get(step), dict):
                inner[step] = {}
            inner = inner[step]
        text = stand_in(name)
        inner.setdefault(name, int(text) if text.isdecimal() else text)
    return json.dumps(values)


# ---- kustomizations -------------------------------------------------------------------------------------------------


def missing_secrets(file: Path, content: Mapping[str, Any]) -> list[Path]:
    """What the generators of the kustomization in *file* read and is not there: files of Secrets, and env files."""
    names = [
        name.rpartition("=")[2]
        for key, fields in (("secretGenerator", ("env", "envs", "files")), ("configMapGenerator", ("env", "envs")))
        for generator in _listed(content.get(key), dict)
        for field in fields
        for name in _listed(generator.get(field), str)
    ]
    paths = (Path(os.path.normpath(file.parent / name)) for name in names if name)
    return [path for path in paths if not os.path.lexists(path)]


def _listed(value: Any, kind: type) -> list[Any]:
    return [item for item in (value if isinstance(value, list) else [value]) if isinstance(item, kind)]


def copy_below(top: Path, files: Sequence[Path], empty: Sequence[Path]) -> None:
    """Copy *files* to their whole paths below *top*, and make those that are to be *empty*."""
    for file in (*files, *empty):
        copy = path_below(top, file)
        copy.parent.mkdir(parents=True, exist_ok=True)
        if file in empty:
            copy.write_bytes(b"")
        else:
            shutil.copyfile(file, copy)


def path_below(top: Path, path: Path) -> Path:
    """Where ``copy_below`` puts *path*."""
    return top.joinpath(*Path(os.path.abspath(path)).parts[1:])


# ---- variables ------------------------------------------------------------------------------------------------------


def missing_variables(
    documents: Sequence[Document], notes: Sequence[Note], other: Sequence[Document]
) -> dict[str, str]:
    """A stand-in for each ``${NAME}`` of those *documents* that their *notes* leave out, by what stands in the braces.

    That is the default of ``${NAME:=default}``, else what the field is in the *other* side, else one that it takes.
    """
    subjects = {note.subject for note in notes if note.category == LEFT_OUT}
    found = dict[str, str]()
    for document in (one for one in documents if subjects and not one.is_live and subject_of(one) in subjects):
        alike = (one.value for one in other if one.kind == document.kind and identity_of(one) == identity_of(document))
        for inner, text in _variables("", document.value, [None, *alike][-1]):
            found.setdefault(inner, text)
    return found


def _variables(field: str, value: Any, other: Any) -> Iterator[tuple[str, str]]:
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
                text = stand_in(field, text)
            yield match["inner"].decode(), text
