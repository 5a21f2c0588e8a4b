"""The file of ``--names``: what each replaced word and address of an anonymised snapshot stands for."""

from pathlib import Path

import msgspec

from gxsim.analysis.snapshot.snapshot_file import write_lines
from gxsim.errors import ScenarioError
from gxsim.loader.files.files import text_of


def read_names(path: Path) -> dict[str, str]:
    """The replacements in an earlier snapshot, by word; none if there is no file yet. Raises ScenarioError."""
    try:
        names = msgspec.json.decode(text_of(path), type=dict[str, str]) if path.exists() else {}
    except msgspec.DecodeError as error:
        problem = f"expected a new file, or one written by --names: {error}"
        raise ScenarioError(str(path), problem) from None
    return {word: replacement for replacement, word in names.items()}


def write_names(replacements: dict[str, str], path: Path) -> None:
    """Write what each of *replacements* stands for, one in a line; raises ScenarioError."""
    names = {replacement: word for word, replacement in sorted(replacements.items(), key=lambda pair: pair[1])}
    write_lines([msgspec.json.format(msgspec.json.encode(names), indent=1), b"\n"], path, private=True)
