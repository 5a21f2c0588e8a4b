"""Write a snapshot as a kubectl-style JSON List with one object per line, and keep the file of ``--names``."""

import json
import zlib
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import msgspec

from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.kinds import unqualified_kind
from gxsim.loader.files.files import read_text_file
from gxsim.model.k8s.snapshot_header import FIELD, SnapshotHeader
from gxsim.util.atomic_write import write_file as write_whole

SUFFIXES = (".json", ".json.gz")


class BuiltSnapshot(NamedTuple):
    """A snapshot to write. ``replacements`` maps words to pseudonyms, and ``redactions`` counts redacted values."""

    objects: list[dict[str, Any]]
    header: SnapshotHeader
    replacements: dict[str, str]
    redactions: int = 0


def check_name(path: Path) -> None:
    """Raise ScenarioError unless *path* has the suffix of a snapshot."""
    if not path.name.endswith(SUFFIXES):
        raise ScenarioError(str(path), f"the file name must end in {' or '.join(SUFFIXES)}; use - for standard output")


def write_file(objects: Sequence[Any], origin: SnapshotHeader, path: Path, *, private: bool = False) -> None:
    """Write a snapshot to *path*, gzipped if it ends in .gz. Only its owner can read a *private* file."""
    write_lines(encode_snapshot(objects, origin), path, private=private)


def write_lines(lines: Iterable[bytes], path: Path, *, private: bool = False) -> None:
    """Write *lines* to *path* atomically, gzipped if it ends in .gz. Raise ScenarioError if that fails."""
    write_whole(path, _compressed(lines) if path.suffix == ".gz" else lines, private=private)


def _compressed(lines: Iterable[bytes]) -> Iterator[bytes]:
    compressor = zlib.compressobj(wbits=zlib.MAX_WBITS | 16)  # 16 selects the gzip format
    yield from map(compressor.compress, lines)
    yield compressor.flush()


def write_stream(objects: Sequence[Any], origin: SnapshotHeader, descriptor: int) -> None:
    """Write a snapshot to an open file descriptor, such as stdout. Raise ScenarioError if that fails."""
    try:
        with open(descriptor, "wb", closefd=False) as file:
            file.writelines(encode_snapshot(objects, origin))
    except BrokenPipeError:
        raise  # the reader closed the pipe, which is no error
    except OSError as error:
        raise ScenarioError("standard output", f"cannot be written: {error.strerror}") from None


def encode_snapshot(objects: Sequence[Any], origin: SnapshotHeader) -> Iterator[bytes]:
    """Yield the lines of a JSON List: the *origin*, then one line per object."""
    header: dict[str, Any] = {
        **({"simulated": True} if origin.simulated else {}),
        "time": origin.time,
        "context": origin.context,
        "cluster": origin.cluster,
        "namespace": origin.namespace,
        "kinds": origin.kinds,
        "notListed": origin.not_listed,
        "format": origin.format,
    }
    optional = {"apiVersions": origin.api_versions, "gaps": origin.gaps, "injectors": origin.injectors}
    header |= {field: values for field, values in optional.items() if values}
    head = _encode({"apiVersion": "v1", "kind": "List", "metadata": {FIELD: header}})
    yield head[:-1] + b',"items":[\n'
    for index, obj in enumerate(objects, 1):
        written = {**obj, "kind": unqualified_kind(obj)} if "." in str(obj.get("kind")) else obj
        yield _encode(written) + (b",\n" if index < len(objects) else b"\n")
    yield b"]}\n"


def read_names(path: Path) -> dict[str, str]:
    """Read a ``--names`` file as a map from original word to pseudonym; empty if it does not exist yet."""
    try:
        names = msgspec.json.decode(read_text_file(path), type=dict[str, str]) if path.exists() else {}
    except msgspec.DecodeError as error:
        problem = f"expected a new file, or one written by --names: {error}"
        raise ScenarioError(str(path), problem) from None
    return {word: replacement for replacement, word in names.items()}


def write_names(replacements: dict[str, str], path: Path) -> None:
    """Save *replacements* as a private ``--names`` file that maps each pseudonym to its original word."""
    names = {replacement: word for word, replacement in sorted(replacements.items(), key=lambda pair: pair[1])}
    write_lines([msgspec.json.format(msgspec.json.encode(names), indent=1), b"\n"], path, private=True)


def _encode(value: Any) -> bytes:
    """Encode *value* as JSON. Characters that a terminal would interpret are escaped, and so keep their value."""
    encoded = msgspec.json.encode(value)
    if encoded.decode().isprintable():
        return encoded
    return json.dumps(json.loads(encoded), separators=(",", ":")).encode()
