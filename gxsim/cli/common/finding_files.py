"""Write the findings of ``diff`` and ``check`` for CI systems."""

from collections.abc import Mapping
from pathlib import Path
from typing import Annotated, NamedTuple

import typer

lazy from gxsim.commands.changes.review.findings import FindingRow
lazy from gxsim.commands.changes.review.report import finding_files
lazy from gxsim.model.base.table import Table
lazy from gxsim.util.atomic_write import write_file

Sarif = Annotated[Path | None, typer.Option(metavar="FILE", help="Write the findings as SARIF, for code scanning.")]
Junit = Annotated[Path | None, typer.Option(metavar="FILE", help="Write the findings as JUnit XML.")]
CodeQuality = Annotated[Path | None, typer.Option(metavar="FILE", help="Write a GitLab code quality report.")]


AllowUnrendered = Annotated[
    bool, typer.Option("--allow-unrendered", help="Do not fail on releases that could not be rendered.")
]


class FindingFiles(NamedTuple):
    """The output file of each format, or None if it is not requested."""

    sarif: Path | None
    junit: Path | None
    code_quality: Path | None

    def write(
        self, findings: Table[FindingRow], file_names: Mapping[str, str] | None, *, command: str, fail_on: str
    ) -> None:
        """Write the *findings* of *command*. Raises ScenarioError.

        *file_names* are those of the input, or None if the paths already start at the repository root.
        """
        if not any(self):
            return
        if file_names is not None:
            findings = finding_files.with_repository_paths(findings, file_names)
        if self.sarif:
            write_file(self.sarif, [finding_files.sarif(findings).encode()])
        if self.junit:
            write_file(self.junit, [finding_files.junit(findings, fail_on, command).encode()])
        if self.code_quality:
            write_file(self.code_quality, [finding_files.code_quality(findings).encode()])
