"""Read CSV files in any encoding, compressed or not. ``gxsim.util.csv_table`` parses them."""

from collections.abc import Sequence
from pathlib import Path

from gxsim.errors import ScenarioError
from gxsim.loader.files.bundled_files import read_bundled
from gxsim.loader.files.files import nearest_file, read_text_file
from gxsim.loader.files.size_limits import check_rows
from gxsim.util.csv_table import CsvTable, HeaderTest, parse_table
from gxsim.util.memory_files import find_memory_file


def read_table(
    file: Path,
    columns: Sequence[str] = (),
    *,
    is_header: HeaderTest | None = None,
    field: str = "",
    digests: dict[str, str] | None = None,
) -> CsvTable:
    """Read *file* with ``parse_table``. *digests* receives its SHA-256. Raises ScenarioError."""
    text, file_digests = read_bundled("table", file, lambda: _read_text(file, field))
    if digests is not None:
        digests |= file_digests
    check_rows(str(file), text.count("\n"))
    return parse_table(str(file), text, columns, is_header=is_header, field=field)


def _read_text(file: Path, field: str) -> tuple[str, dict[str, str]]:
    if not (find_memory_file(file) or file.exists()):
        raise ScenarioError(field or str(file), f"file {str(file)!r} not found{nearest_file(file)}")
    digests: dict[str, str] = {}
    return read_text_file(file, digests), digests
