"""Unpack archives and compressed files. Imported lazily, because the compression modules are slow to import."""

import bz2
import gzip
import io
import lzma
import tarfile
import zipfile
import zlib
from collections.abc import Callable, Generator, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import IO

from gxsim.errors import ScenarioError
from gxsim.loader.files.skipped_files import DamagedFileError
from gxsim.model.base.input_limits import LIMIT_FACTOR, RAISE_LIMIT_HINT

_OPEN: Mapping[bytes, Callable[[IO[bytes]], io.BufferedIOBase]] = {
    b"\x1f\x8b": lambda file: gzip.GzipFile(fileobj=file),
    b"BZ": bz2.BZ2File,
    b"\xfd7": lzma.LZMAFile,
}
# Cluster exports expand up to 60 times, even with thousands of similar pods.
MAX_EXPANSION, SMALL_BYTES = 200 * LIMIT_FACTOR, (8 << 20) * LIMIT_FACTOR
_CHUNK_BYTES = 4 << 20
_MIN_LINE_BYTES = 16  # a shorter line counts as this long, because it takes as long to read
_CORRUPTION_ERRORS = (EOFError, OSError, zlib.error, lzma.LZMAError, tarfile.TarError, zipfile.BadZipFile, ValueError)


def check_expansion(name: str, packed_bytes: int, unpacked_bytes: int) -> None:
    """Raise ScenarioError if the file or folder *name* expands far more than any real export does."""
    if unpacked_bytes > max(SMALL_BYTES, MAX_EXPANSION * packed_bytes):
        raise ScenarioError(name, f"expands to more than {MAX_EXPANSION} times its compressed size{RAISE_LIMIT_HINT}")


def decompress(name: str, data: bytes, packed_bytes: int) -> bytes:
    """Decompress gzip, bzip2 or xz *data*. Raises ScenarioError if it is corrupt or expands too much.

    *packed_bytes* is the size of the outermost file on disk.
    """
    try:
        with _OPEN[data[:2]](packed := io.BytesIO(data)) as file:
            return _read_bounded(name, file, lambda: packed_bytes * packed.tell() // len(data))
    except _CORRUPTION_ERRORS:
        raise _corruption_error(name) from None


def read_unpacked_head(file: Path, size_bytes: int) -> bytes:
    """Return the start of the compressed *file*. It is empty if the file is corrupt, which a full read reports."""
    with suppress(*_CORRUPTION_ERRORS), file.open("rb") as packed, _unpack(packed) as stream:
        return stream.read(size_bytes)
    return b""


def unpack_head(head: bytes, size_bytes: int) -> bytes:
    """Return up to *size_bytes* of what the start *head* of a compressed file holds; nothing if it is corrupt."""
    with suppress(*_CORRUPTION_ERRORS), _OPEN[head[:2]](io.BytesIO(head)) as stream:
        return stream.read1(size_bytes)
    return b""


def read_lines(file: Path, max_line_bytes: int) -> Generator[bytes]:
    """Yield the lines of *file*, which may be compressed. Longer lines are split. Raises ScenarioError."""
    name, unpacked_bytes, pieces = str(file), 0, list[bytes]()
    try:
        with file.open("rb") as packed, _unpack(packed) as stream:
            while piece := stream.readline(min(max_line_bytes, _CHUNK_BYTES)):
                unpacked_bytes += max(len(piece), _MIN_LINE_BYTES)
                if stream is not packed:
                    check_expansion(name, packed.tell(), unpacked_bytes)
                pieces.append(piece)
                if piece.endswith(b"\n") or sum(map(len, pieces)) >= max_line_bytes:
                    line, pieces = b"".join(pieces), []
                    yield line
    except _CORRUPTION_ERRORS:
        raise _corruption_error(name) from None
    if pieces:
        yield b"".join(pieces)


def _unpack(packed: io.BufferedReader) -> io.BufferedIOBase:
    unpack = _OPEN.get(packed.peek(2)[:2])
    return unpack(packed) if unpack else packed


def archive_members(name: str, data: bytes, packed_bytes: int) -> Iterator[tuple[str, bytes | None]]:
    """Yield the name and content of each file in a zip or tar archive. A symbolic link has content None.

    Raises ScenarioError if the archive cannot be read.
    """
    try:
        unpacked_bytes = 0
        for member, content in (_zip_members if data.startswith(b"PK") else _tar_members)(name, data, packed_bytes):
            unpacked_bytes += len(content or b"")
            check_expansion(name, packed_bytes, unpacked_bytes)
            yield member, content
    except RuntimeError:  # zipfile raises this if a password is needed
        raise ScenarioError(name, "the archive is password-protected; extract it and pass the folder") from None
    except _CORRUPTION_ERRORS:
        raise _corruption_error(name) from None


def _read_bounded(name: str, file: IO[bytes] | io.BufferedIOBase, count_packed_bytes: Callable[[], int]) -> bytes:
    """Read all of *file*. Raises ScenarioError once it is too large for the packed bytes that were read so far."""
    chunks = list[bytes]()
    while chunk := file.read(_CHUNK_BYTES):
        chunks.append(chunk)
        check_expansion(name, count_packed_bytes(), sum(map(len, chunks)))
    return chunks[0] if len(chunks) == 1 else b"".join(chunks)


def _corruption_error(name: str) -> ScenarioError:
    return DamagedFileError(name, "the file is corrupt or truncated; copy it again")


def _tar_members(name: str, data: bytes, packed_bytes: int) -> Iterator[tuple[str, bytes | None]]:
    """Yield the name and content of each file in an uncompressed tar archive. A symbolic link has content None.

    Raises ScenarioError if the archive is truncated, or expands too much for *packed_bytes*, its size on disk.
    """
    with tarfile.open(fileobj=io.BytesIO(data), mode="r:") as archive:
        for member in archive:
            if member.isfile() and (content := archive.extractfile(member)):
                yield member.name, _read_bounded(name, content, lambda: packed_bytes)
            elif member.issym():
                yield member.name, None
        # tarfile treats a missing or damaged header as the end of the archive. The real end is a block of zeros.
        if not data.startswith(bytes(tarfile.BLOCKSIZE), archive.offset):
            raise _corruption_error(name)


def _zip_members(name: str, data: bytes, packed_bytes: int) -> Iterator[tuple[str, bytes]]:
    with zipfile.ZipFile(io.BytesIO(data)) as archive:
        check_expansion(name, packed_bytes, sum(member.file_size for member in archive.infolist()))
        for member in archive.infolist():
            if not member.is_dir():
                with archive.open(member) as content:
                    yield member.filename, _read_bounded(name, content, lambda: packed_bytes)
