"""Write a result to a folder: the page, the JSON document, and a CSV file per table."""

import re
from collections.abc import Iterable, Mapping
from pathlib import Path

import msgspec

from gxsim.errors import ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.files.reader import PATCHES, PLAN
from gxsim.model.base.table import Table
from gxsim.report.common import document
from gxsim.report.common.patch_files import VALUES, find_generated_patches
from gxsim.util.atomic_write import check_not_input, write_files

PAGE, DOCUMENT, TABLES = "report.html", "result.json", "tables"


def table_files(tables: Mapping[str, Table]) -> dict[str, str]:
    """Return the CSV text of each of *tables*, by file name."""
    return {f"{TABLES}/{name}.csv": document.csv_text(table.columns) for name, table in tables.items()}


def write_texts(
    texts: Mapping[str, str], folder: Path, case: Case, *, replaces_run: bool = True, replaces_patches: bool = True
) -> list[Path]:
    """Write *texts* by file name into *folder*, and return the paths. Raises ScenarioError.

    No file is replaced until all are complete. *replaces_patches* removes earlier generated patches, and
    *replaces_run* the other files of an earlier run.
    """
    contents = {folder / name: (text.encode(),) for name, text in texts.items()}
    if link := next(
        (path for path in (folder / TABLES, folder / PATCHES, folder / VALUES, *contents) if path.is_symlink()), None
    ):
        raise ScenarioError(str(link), "is a symbolic link, which gxsim does not follow; remove it")
    check_input_is_kept(case, folder, contents)
    if PLAN in texts and (folder / PLAN).exists() and folder / PLAN not in find_generated_patches(folder):
        raise ScenarioError(str(folder / PLAN), "gxsim did not write this file; choose another output folder")
    try:
        for parent in sorted({folder, *(path.parent for path in contents)}, reverse=True):
            parent.mkdir(parents=True, exist_ok=True)
        stale = find_generated_patches(folder) if replaces_patches else set()
        stale |= _earlier_files(folder) if replaces_run else set()
        write_files(contents, stale - contents.keys())
    except OSError as error:
        raise ScenarioError(str(folder), f"cannot be written: {error.strerror}") from None
    return sorted(contents)


def check_input_is_kept(case: Case, folder: Path, written: Iterable[Path] = ()) -> None:
    """Raise ScenarioError if writing the files *written* to *folder* would replace or remove an input of *case*.

    An earlier result does not count as input, even inside a folder that was read.
    """
    changed = _earlier_files(folder)
    changed = {*changed, *written} - {folder / DOCUMENT} if changed else {folder / DOCUMENT, *written}
    inputs = [file for file, name in case.file_names.items() if name in case.digests]
    inputs += (change.plan.file for change in case.changes if change.plan)
    check_not_input(sorted(changed | find_generated_patches(folder)), inputs, "choose another output folder")


def _earlier_files(folder: Path) -> set[Path]:
    """Return the files of an earlier run in *folder*. Any others belong to the user."""
    try:
        tables = msgspec.json.decode((folder / DOCUMENT).read_bytes(), type=_EarlierResult).tables
    except OSError, msgspec.DecodeError:
        return set()
    return {folder / PAGE, *(path for path in (folder / TABLES).glob("*.csv") if path.stem in tables)}


class _EarlierResult(msgspec.Struct):
    """The part of result.json that names its tables."""

    tables: dict[str, msgspec.Raw]


def folder_of(name: str) -> Path:
    """Return the default output folder of the scenario *name*. No name leads outside ``out/``."""
    parts = [part.strip(" .") for part in re.split(r"[/\\]", name)]
    safe = [re.sub(r'[\x00-\x1f\x7f<>:"|?*]', "-", part) for part in parts if part]
    return Path("out", *(safe or ["scenario"]))


def summary(written: list[Path], folder: Path) -> str:
    """Say in one line where the files are."""
    inside = [path.relative_to(folder).as_posix() for path in written]
    named = [name for name in inside if "/" not in name]
    subfolders = [f"{name}/" for name in (VALUES, PATCHES) if any(path.startswith(f"{name}/") for path in inside)]
    return f"{folder}/ ({', '.join([*named, *subfolders, f'{TABLES}/'])})"
