"""Accept dicts and DataFrames in place of files, by serialising each as a file in memory."""

import inspect
import json
import os
import sys
from collections.abc import Callable, Mapping, Sequence
from datetime import date
from functools import wraps
from pathlib import Path
from typing import Any, Protocol, TypeGuard

lazy import pandas

from gxsim.errors import ScenarioError
from gxsim.util.memory_files import DICT_PREFIX, MemoryFile, count_mounted, mounted
lazy from gxsim.loader.usage_formats.detect import is_usage

File = str | Path
Document = File | Mapping[str, Any]
OneOrMoreDocuments = Document | Sequence[Document]
USAGE_COLUMNS = "workload or pod, cpu or memory, and optionally time and namespace, with one sample per row"


class Frame(Protocol):
    """A pandas DataFrame, for annotations that are evaluated without importing pandas."""

    def iterrows(self) -> Any: ...


def is_frame(value: object) -> TypeGuard[pandas.DataFrame]:
    """Return True for a DataFrame, without importing pandas, which is slow."""
    return "pandas" in sys.modules and isinstance(value, pandas.DataFrame)


def is_in_memory(value: object) -> bool:
    """Return True if *value* is input itself, and not the name of a file."""
    return isinstance(value, Mapping) or is_frame(value)


def expand_home(paths: Any) -> Any:
    """Expand ``~`` in a path or in a list of paths, since Python has no shell to do so. Other values pass unchanged."""
    if isinstance(paths, list | tuple):
        return [*map(expand_home, paths)]
    if isinstance(paths, str | Path) and str(paths).startswith("~"):
        return type(paths)(os.path.expanduser(paths))
    return paths


class InMemoryInputs:
    """Collects the ``files`` that stand for dicts and DataFrames. They must be ``mounted`` to be read."""

    def __init__(self, files: tuple[MemoryFile, ...] = ()):
        self.files = files

    def to_path(self, value: Any) -> Any:
        """Return the name of a new file with a copy of the dict or DataFrame *value*, or else ``expand_home``.

        A dict is a manifest or a gxsim document, and a DataFrame is usage. Raises ScenarioError.
        """
        if not is_in_memory(value):
            return expand_home(value)
        name = self._next_name(value)
        return self._add(name, _usage_csv(name, value) if is_frame(value) else encode_document(name, value))

    def table_to_path(self, value: Any) -> Any:
        """Return the name of a new CSV file with a copy of the DataFrame *value*, or else ``expand_home``."""
        if not is_frame(value):
            return expand_home(value)
        return self._add(self._next_name(value), _csv(value))

    def to_paths(self, values: Any) -> Any:
        """Apply ``to_path`` to *values*, which is one input or a list of them."""
        if isinstance(values, list | tuple):
            return [*map(self.to_path, values)]
        return self.to_path(values)

    def _next_name(self, value: object) -> str:
        """Return a name that differs from those of ``files`` and of the files that are mounted."""
        number = count_mounted() + len(self.files) + 1
        return f"<DataFrame {number}>" if is_frame(value) else f"{DICT_PREFIX}{number}>"

    def _add(self, name: str, content: bytes) -> str:
        self.files = (*self.files, MemoryFile(name, content.__bytes__, ("-f", name)))
        return name


def accepts_in_memory[**P, R](
    *documents: str, tables: tuple[str, ...] = ()
) -> Callable[[Callable[P, R]], Callable[P, R]]:
    """Let a function take dicts for its file arguments *documents*, and DataFrames for the CSV files *tables*.

    The function itself receives only file names, so it may cast these arguments to ``File``.
    """

    def decorate(function: Callable[P, R]) -> Callable[P, R]:
        @wraps(function)
        def with_files(*args: P.args, **kwargs: P.kwargs) -> R:
            memory = InMemoryInputs()

            def convert(name: str, value: object) -> Any:
                if name in tables:
                    return memory.table_to_path(value)
                return memory.to_paths(value) if name in documents else value

            names = [*inspect.signature(function).parameters]
            positional: Any = [*map(convert, names, args, strict=False), *args[len(names) :]]
            keywords: Any = {name: convert(name, value) for name, value in kwargs.items()}
            with mounted(*memory.files):
                return function(*positional, **keywords)

        return with_files

    return decorate


def _csv(frame: pandas.DataFrame) -> bytes:
    """Write *frame* as CSV. Named index levels count as columns."""
    if levels := [level for level in frame.index.names if level is not None and level not in frame.columns]:
        frame = frame.reset_index(levels)
    return frame.to_csv(index=False, lineterminator="\n").encode()


def _usage_csv(name: str, frame: pandas.DataFrame) -> bytes:
    """Write *frame* as usage CSV. An unnamed DatetimeIndex is the time."""
    if frame.index.name is None and frame.index.inferred_type == "datetime64":
        frame = frame.rename_axis("time")
    content = _csv(frame)
    if not is_usage(content.partition(b"\n")[0]):
        columns = ", ".join(map(str, [*filter(None, frame.index.names), *frame.columns])) or "none"
        raise ScenarioError(name, f"expected usage with the columns {USAGE_COLUMNS}; got {columns}")
    if frame.empty:
        raise ScenarioError(name, "the usage has no rows")
    return content


def encode_document(name: str, document: Mapping[str, Any]) -> bytes:
    """Write a user's *document* as JSON. Raises ScenarioError, attributed to *name*."""
    try:
        return json.dumps(document, indent=1, default=_to_json_type, allow_nan=False).encode()
    except (TypeError, ValueError) as error:
        raise ScenarioError(name, f"cannot be written as JSON: {error}") from None


def _to_json_type(value: Any) -> Any:
    """Convert the values that YAML parsers, Kubernetes clients and numpy put into a dict. Raises TypeError."""
    if isinstance(value, Mapping):
        return dict(value)
    if isinstance(value, date):
        return value.isoformat()
    if hasattr(value, "tolist"):
        return value.tolist()
    raise TypeError(f"it contains a {type(value).__name__}")
