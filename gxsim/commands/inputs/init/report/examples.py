"""Implement ``gxsim init --examples``: copy the examples and notebooks of the manual out of the installed package."""

from pathlib import Path

from gxsim.commands.inputs.init.report.scaffold import check_no_overwrite, write_with_folders
from gxsim.loader.scenario.kinds import bundled_folder

EXAMPLES = "gxsim-examples"
# A wheel has these files at the same place beside the bundled scenarios as a checkout (see pyproject.toml).
PATTERNS = ("docs/example*/*.*", "notebooks/*.ipynb")


def write_examples(out: Path, *, force: bool = False) -> Path:
    """Write the examples to a folder in *out*, and return it. A file that was edited is replaced only with *force*."""
    folder = out / EXAMPLES
    contents = {}
    for pattern in PATTERNS:
        for file in sorted(bundled_folder().parent.glob(pattern)):
            contents[folder / file.parent.name / file.name] = file.read_bytes()
    check_no_overwrite(contents, force=force)
    write_with_folders(contents, folder)
    return folder
