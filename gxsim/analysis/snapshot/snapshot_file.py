"""The file of a snapshot: a List as kubectl prints it, with one object in each line."""

import zlib
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any

import msgspec

from gxsim.errors import ScenarioError
from gxsim.model.k8s.snapshot_header import FIELD, Origin
from gxsim.util.atomic_write import write_file as write_whole

SUFFIXES = (".json", ".json.gz")


def check_name(path: Path) -> None:
    """Raise ScenarioError if no snapshot can have the name of *path*."""
    if not path.name.endswith(SUFFIXES):
        raise ScenarioError(str(path), f"the file name must end in {' or '.join(SUFFIXES)}; use - for standard output")


def write_file(objects: Sequence[Any], origin: Origin, path: Path, *, private: bool = False) -> None:
    """Write *objects* and their *origin* to *path*, compressed if it ends in .gz; raises ScenarioError.

    Only its owner may read a *private* file.
    """
    write_lines(encode_snapshot(objects, origin), path, private=private)


def write_lines(lines: Iterable[bytes], path: Path, *, private: bool = False) -> None:
    """Write *lines* in the same way."""
    write_whole(path, _compressed(lines) if path.suffix == ".gz" else lines, private=private)


def _compressed(lines: Iterable[bytes]) -> Iterator[bytes]:
    compressor = zlib.compressobj(wbits=zlib.MAX_WBITS | 16)  # | 16: as a gzip file
    yield from map(compressor.compress, lines)
    yield compressor.flush()


def write_stream(objects: Sequence[Any], origin: Origin, descriptor: int) -> None:
    """Write *objects* and their *origin* to an open file, such as standard output; raises ScenarioError."""
    try:
        with open(descriptor, "wb", closefd=False) as file:
            file.writelines(encode_snapshot(objects, origin))
    except BrokenPipeError:
        raise  # the reader has enough
    except OSError as error:
        raise ScenarioError("standard output", f"cannot be written: {error.strerror}") from None


def encode_snapshot(objects: Sequence[Any], origin: Origin) -> Iterator[bytes]:
    """Yield the lines of a JSON List: the *origin*, then one line per object."""
    about = {
        "time": origin.time,
        "context": origin.context,
        "cluster": origin.cluster,
        "namespace": origin.namespace,
        "kinds": origin.kinds,
        "notListed": origin.not_listed,
        "format": origin.format,
    }
    if origin.api_versions:
        about["apiVersions"] = origin.api_versions
    head = msgspec.json.encode({"apiVersion": "v1", "kind": "List", "metadata": {FIELD: about}})
    yield head[:-1] + b',"items":[\n'
    for index, obj in enumerate(objects, 1):
        yield msgspec.json.encode(obj) + (b",\n" if index < len(objects) else b"\n")
    yield b"]}\n"
