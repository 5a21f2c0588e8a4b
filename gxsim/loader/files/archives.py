"""Archives and compressed files into their contents. Imported only where the input has one, as it takes its time."""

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
# Exports of clusters become up to 60 times as large, even with thousands of pods that are alike.
MOST_TIMES, SMALL_BYTES = 200 * TIMES, (8 << 20) * TIMES
_CHUNK_BYTES = 4 << 20
_CUT_OFF = (EOFError, OSError, zlib.error, lzma.LZMAError, tarfile.TarError, zipfile.BadZipFile, ValueError)


def check_growth(name: str, packed_bytes: int, unpacked_bytes: int) -> None:
    """Raise ScenarioError where the file or folder *name* has become far larger than any export does."""
    if unpacked_bytes > max(SMALL_BYTES, MOST_TIMES * packed_bytes):
        raise ScenarioError(name, f"expands to more than {MOST_TIMES} times its compressed size{RAISE}")


def decompressed(name: str, data: bytes, packed_bytes: int) -> bytes:
    """*data*, which begins like a compressed file, as it was before; raises ScenarioError where it is damaged.

    *packed_bytes* is the size of the file on the disk that holds it.
    """
    try:
        with _OPEN[data[:2]](io.BytesIO(data)) as file:
            return _content(name, file, packed_bytes)
    except _CUT_OFF:
        raise _damaged(name) from None


def members(name: str, data: bytes, packed_bytes: int) -> Iterator[tuple[str, bytes | None]]:
    """Name and content of each file in the archive *data*, None of a symbolic link.

    Raises ScenarioError where it cannot be read.
    """
    try:
        unpacked_bytes = 0
        for member, content in (_of_zip if data.startswith(b"PK") else _of_tar)(name, data, packed_bytes):
            unpacked_bytes += len(content or b"")
            check_growth(name, packed_bytes, unpacked_bytes)
            yield member, content
    except RuntimeError:  # what zipfile raises for want of a password
        raise ScenarioError(name, "the archive is password-protected; extract it and pass the folder") from None
    except _CUT_OFF:
        raise _damaged(name) from None


def _content(name: str, file: IO[bytes] | io.BufferedIOBase, packed_bytes: int) -> bytes:
    """All of *file*; raises ScenarioError where it goes on and on."""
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
        # tarfile takes a header that is missing, cut or damaged for the end, which is a block of zeros.
        if not data.startswith(bytes(tarfile.BLOCKSIZE), archive.offset):
            raise _damaged(name)


def _of_zip(name: str, data: bytes, packed_bytes: int) -> Iterator[tuple[str, bytes]]:
    with zipfile.ZipFile(io.BytesIO(data)) as archive:
        for member in archive.infolist():
            if not member.is_dir():
                with archive.open(member) as content:
                    yield member.filename, _content(name, content, packed_bytes)
