"""The parts of an output folder that all commands share: its tables, its default name and its inputs."""

import re
from collections.abc import Iterable, Mapping
from pathlib import Path

from gxsim.loader.case import Case
from gxsim.model.base.table import AnyTable
from gxsim.report.common import document
from gxsim.util.output_record import PATCHES, TABLES, VALUES, list_applied_paths


def table_files(tables: Mapping[str, AnyTable]) -> dict[str, str]:
    """Return the CSV text of each of *tables*, by file name."""
    return {f"{TABLES}/{name}.csv": document.csv_text(table.columns) for name, table in tables.items()}


def list_inputs(case: Case) -> list[Path]:
    """Return the paths from which *case* was loaded, and those that were applied to it."""
    applied = (change.value for change in case.changes if change.flag == "--apply")
    read = (Path(file) for file, name in case.file_names.items() if name in case.digests)  # Notes name others too.
    return [*read, *(path for value in applied for path in list_applied_paths(value))]


def folder_of(name: str) -> Path:
    """Return the default output folder of the scenario *name*. No name leads outside ``out/``."""
    parts = [part.strip(" .") for part in re.split(r"[/\\]", name)]
    safe = [re.sub(r'[\x00-\x1f\x7f<>:"|?*]', "-", part) for part in parts if part]
    return Path("out", *(safe or ["scenario"]))


def summary(names: Iterable[str], folder: Path) -> str:
    """Say in one line that the files *names* are in *folder*."""
    paths = sorted(names)
    named = [name for name in paths if "/" not in name]
    subfolders = [f"{name}/" for name in (VALUES, PATCHES) if any(path.startswith(f"{name}/") for path in paths)]
    return f"{folder}/ ({', '.join([*named, *subfolders, f'{TABLES}/'])})"
