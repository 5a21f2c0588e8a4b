"""Unpack archives and compressed files. Imported lazily, because the compression modules are slow to import."""

import bz2
import gzip
import io
import lzma
import tarfile
import zipfile
import zlib
from collections.abc import Callable, Iterator, Mapping
from typing import IO

from gxsim.errors import ScenarioError
from gxsim.model.base.input_limits import RAISE, TIMES

_OPEN: Mapping[bytes, Callable[[io.BytesIO], io.BufferedIOBase]] = {
    b"\x1f\x8b": lambda file: gzip.GzipFile(fileobj=file),
    b"BZ": bz2.BZ2File,
    b"\xfd7": lzma.LZMAFile,
}
# Cluster exports expand up to 60 times, even with thousands of similar pods.
MOST_TIMES, SMALL_BYTES = 200 * TIMES, (8 << 20) * TIMES
_CHUNK_BYTES = 4 << 20
_CUT_OFF = (EOFError, OSError, zlib.error, lzma.LZMAError, tarfile.TarError, zipfile.BadZipFile, ValueError)


def check_growth(name: str, packed_bytes: int, unpacked_bytes: int) -> None:
    """Raise ScenarioError if the file or folder *name* expands far more than any real export does."""
    if unpacked_bytes > max(SMALL_BYTES, MOST_TIMES * packed_bytes):
        raise ScenarioError(name, f"expands to more than {MOST_TIMES} times its compressed size{RAISE}")


def decompressed(name: str, data: bytes, packed_bytes: int) -> bytes:
    """Decompress gzip, bzip2 or xz *data*. Raises ScenarioError if it is corrupt or expands too much.

    *packed_bytes* is the size of the outermost file on disk.
    """
    try:
        with _OPEN[data[:2]](io.BytesIO(data)) as file:
            return _content(name, file, packed_bytes)
    except _CUT_OFF:
        raise _damaged(name) from None


def members(name: str, data: bytes, packed_bytes: int) -> Iterator[tuple[str, bytes | None]]:
    """Yield the name and content of each file in a zip or tar archive. A symbolic link has content None.

    Raises ScenarioError if the archive cannot be read.
    """
    try:
        unpacked_bytes = 0
        for member, content in (_of_zip if data.startswith(b"PK") else _of_tar)(name, data, packed_bytes):
            unpacked_bytes += len(content or b"")
            check_growth(name, packed_bytes, unpacked_bytes)
            yield member, content
    except RuntimeError:  # zipfile raises this if a password is needed
        raise ScenarioError(name, "the archive is password-protected; extract it and pass the folder") from None
    except _CUT_OFF:
        raise _damaged(name) from None


def _content(name: str, file: IO[bytes] | io.BufferedIOBase, packed_bytes: int) -> bytes:
    """Read all of *file*. Raises ScenarioError once it exceeds the expansion limit."""
    chunks = list[bytes]()
    while chunk := file.read(_CHUNK_BYTES):
        chunks.append(chunk)
        check_growth(name, packed_bytes, sum(map(len, chunks)))
    return chunks[0] if len(chunks) == 1 else b"".join(chunks)


def _damaged(name: str) -> ScenarioError:
    return ScenarioError(name, "the file is corrupt or truncated; copy it again")


def _of_tar(name: str, data: bytes, packed_bytes: int) -> Iterator[tuple[str, bytes | None]]:
    with tarfile.open(fileobj=io.BytesIO(data), mode="r:") as archive:
        for member in archive:
            if member.isfile() and (content := archive.extractfile(member)):
                yield member.name, _content(name, content, packed_bytes)
            elif member.issym():
                yield member.name, None
        # tarfile treats a missing or damaged header as the end of the archive. The real end is a block of zeros.
        if not data.startswith(bytes(tarfile.BLOCKSIZE), archive.offset):
            raise _damaged(name)


def _of_zip(name: str, data: bytes, packed_bytes: int) -> Iterator[tuple[str, bytes]]:
    with zipfile.ZipFile(io.BytesIO(data)) as archive:
        for member in archive.infolist():
            if not member.is_dir():
                with archive.open(member) as content:
                    yield member.filename, _content(name, content, packed_bytes)
