"""Serialise results as JSON and CSV. The same input and seed give the same bytes.

Numbers are in base units, named at the end of the key (``_s``, ``_bytes``, ``_milli``, ``_percent``). JSON has no
infinity and no NaN: infinity is the string ``"inf"`` or ``"-inf"``; what does not exist, NaN included, is ``null``.
"""

import csv
import io
import json
import math
import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from gxsim.model.base.table import AnyTable
from gxsim.report.text.printable import CONTROL_CHARACTERS, printable
from gxsim.util.sentences import Sentence
from gxsim.version import VERSION

API_VERSION = "gxsim/v1alpha1"
SCHEMA_VERSION = 1
# Text that a spreadsheet would run as a formula: https://owasp.org/www-community/attacks/CSV_Injection
FORMULA = re.compile(r"[=+\-@\t\r\n\uff1d\uff0b\uff0d\uff20]")
JSON_SCALAR_TYPES = frozenset({str, int, bool, type(None)})


def tables_document(kind: str, tables: Iterable[AnyTable], **fields: Any) -> dict[str, Any]:
    """Build a JSON result of the given *kind*: the version header, *fields*, and the *tables* by name."""
    head = {"apiVersion": API_VERSION, "kind": kind, "schemaVersion": SCHEMA_VERSION, "gxsim": VERSION}
    return to_json_types({**head, **fields, "tables": {table.name: TableDocument(table) for table in tables}})


def format_json(value: Any, depth: int = 0) -> str:
    """Format *value* as indented JSON that diffs well. A list of scalars stays on one line."""
    indent, closing_indent = "  " * (depth + 1), "  " * depth
    if isinstance(value, dict) and value and not isinstance(value, _Row):
        inner = ",\n".join(f"{indent}{_encode(key)}: {format_json(child, depth + 1)}" for key, child in value.items())
        return f"{{\n{inner}\n{closing_indent}}}"
    if isinstance(value, list) and any(issubclass(kind, dict | list) for kind in set(map(type, value))):
        inner = ",\n".join(f"{indent}{format_json(child, depth + 1)}" for child in value)
        return f"[\n{inner}\n{closing_indent}]"
    return _encode(value)


def format_json_rows(document: Mapping[str, Any]) -> str:
    """Format *document* as JSON in which each table is a list of row objects, one per line."""
    tables = {
        name: [_Row(zip(table["columns"], row, strict=True)) for row in zip(*table["columns"].values(), strict=True)]
        for name, table in document["tables"].items()
    }
    return format_json({**document, "tables": tables})


class _Row(dict[str, Any]):
    """A mapping that stays on one line."""


def _encode(value: Any) -> str:
    """Encode *value* as one line of JSON. Non-ASCII letters are kept, and control characters are escaped."""
    text = json.dumps(value, ensure_ascii=False, allow_nan=False)
    return text if text.isascii() else CONTROL_CHARACTERS.sub(lambda match: f"\\u{ord(match[0]):04x}", text)


def to_json_types(value: Any) -> Any:
    """Convert *value* to JSON types, recursively. NaN becomes None, and infinity becomes a string."""
    if type(value) in JSON_SCALAR_TYPES or (type(value) is float and math.isfinite(value)):
        return value
    if isinstance(value, Sentence):
        return str(value)
    if isinstance(value, TableDocument):
        return value
    if isinstance(value, Mapping):
        return {str(key): to_json_types(child) for key, child in value.items()}
    if isinstance(value, list | tuple):
        return [to_json_types(child) for child in value]
    if hasattr(value, "tolist"):  # a numpy scalar or array
        return to_json_types(value.tolist())
    if isinstance(value, float) and not math.isfinite(value):
        return None if math.isnan(value) else str(value)
    return value


class TableDocument(dict[str, Any]):
    """The JSON form of ``table``, which stays at hand so that ``-n`` can filter its typed rows."""

    def __init__(self, table: AnyTable) -> None:
        super().__init__(about=table.about, rows=len(table), columns=to_json_types(table.columns))
        self.table = table


def csv_text(columns: Mapping[str, Sequence[Any]]) -> str:
    """Format the *columns* of a table as CSV, with an empty field for None and NaN."""
    text = io.StringIO()
    writer = csv.writer(text, lineterminator="\n")
    writer.writerow(map(_csv_field, columns))  # column names can come from the input
    writer.writerows(zip(*(map(_csv_field, values) for values in columns.values()), strict=True))
    return text.getvalue()


def _csv_field(value: Any) -> Any:
    """Convert *value* to a CSV field. Text that a spreadsheet would run as a formula gets a leading quote."""
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, str):
        return f"'{printable(value)}" if FORMULA.match(value) else printable(value)
    return "" if value != value else value  # NaN is not equal to itself; None is written empty by csv
