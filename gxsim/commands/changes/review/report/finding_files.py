"""Export the ``findings`` table as SARIF, as GitLab's code quality report and as JUnit XML."""

import hashlib
import json
from collections import Counter
from collections.abc import Iterator, Mapping
from pathlib import Path
from urllib.parse import quote

from msgspec import structs

from gxsim.commands.changes.review.file_line import FileLine
from gxsim.commands.changes.review.findings import (
    ACCEPTED,
    CATALOGUE,
    CLUSTER,
    ERROR,
    FINDINGS,
    INFO,
    WARNING,
    FindingRow,
    is_failing,
)
from gxsim.commands.changes.review.source.repository import repository_path
from gxsim.model.base.table import Table
from gxsim.report.text.junit import JUnitCase, junit_xml
from gxsim.util.memory_files import LIVE_FILE
from gxsim.version import VERSION

NO_FILE = "."  # GitHub and GitLab require a location for every finding
PASSED = {"diff": "nothing gets worse", "check": "no finding"}
CODE_QUALITY_SEVERITIES = {ERROR: "critical", WARNING: "minor", INFO: "info"}


def with_repository_paths(findings: Table[FindingRow], file_names: Mapping[str, str]) -> Table[FindingRow]:
    """Return *findings* with paths from the repository root, which is where code hosts resolve them.

    A finding names its file from the working directory, or by its entry in *file_names* if the path was absolute.
    """
    absolute = {name: file for file, name in file_names.items() if Path(file).is_absolute()}
    rows = findings.records()
    names = {row.file for row in rows if row.file and not row.file.startswith(("<stdin>", LIVE_FILE))}
    paths = {name: repository_path(absolute.get(name, name)) for name in names}
    return FINDINGS.build(structs.replace(row, file=paths.get(row.file) or row.file) for row in rows)


def sarif(findings: Table[FindingRow]) -> str:
    """Return SARIF 2.1.0 (https://docs.oasis-open.org/sarif/sarif/v2.1.0/) for GitHub code scanning.

    See "SARIF support for code scanning" at https://docs.github.com/en/code-security/code-scanning. GitHub
    tells results apart by primaryLocationLineHash alone, and ignores suppressions
    (https://github.com/github/codeql-action/issues/1230), so accepted findings also get the lowest level.
    """
    rules = [
        {
            "id": name,
            "shortDescription": {"text": rule.description},
            "fullDescription": {"text": rule.description},
            "help": {"text": f"{rule.fix.format(name='the object') or 'Follow the fix in the message'}."},
        }
        for name, rule in CATALOGUE.items()
    ]
    results = [
        {
            "ruleId": row.rule,
            "level": "note" if row.severity in (INFO, ACCEPTED) else row.severity,
            "message": {"text": _message(row).replace("{", "{{").replace("}", "}}")},  # section 3.11.5
            "locations": [
                {
                    "physicalLocation": {
                        "artifactLocation": {"uri": _uri(row.file or NO_FILE)},
                        "region": {"startLine": row.line or 1},
                    }
                }
            ],
            "partialFingerprints": dict.fromkeys(("primaryLocationLineHash", "finding/v1"), _fingerprint(row, name)),
            "suppressions": [  # either all results have this list, or none
                {"kind": "external", "status": "accepted", "justification": text} for text in [_exception(row)] if text
            ],
        }
        for row, name in _name_rows(findings)
    ]
    run = {"tool": {"driver": {"name": "gxsim", "version": VERSION, "rules": rules}}, "results": results}
    log = {"$schema": "https://json.schemastore.org/sarif-2.1.0.json", "version": "2.1.0", "runs": [run]}
    return json.dumps(log, indent=1) + "\n"


def code_quality(findings: Table[FindingRow]) -> str:
    """Return GitLab's report (app/validators/json_schemas/codeclimate.json), without accepted findings."""
    issues = [
        {
            "description": _message(row),
            "check_name": row.rule,
            "fingerprint": _fingerprint(row, name),
            "severity": CODE_QUALITY_SEVERITIES[row.severity],
            "location": {"path": Path(row.file or NO_FILE).as_posix(), "lines": {"begin": row.line or 1}},
        }
        for row, name in _name_rows(findings)
        if row.severity != ACCEPTED
    ]
    return json.dumps(issues, indent=1) + "\n"


def junit(findings: Table[FindingRow], fail_on: str, command: str = "diff") -> str:
    """Return JUnit XML with one test case per finding, or a single passing one. Accepted findings count as skipped.

    *fail_on* is the key of ``FAIL_ON`` that selects the severities that fail. *command* names the test suite.
    """
    checks = [
        JUnitCase(
            group=row.object,
            name=name,
            failure=_message(row) if is_failing(row.rule, row.severity, fail_on) else "",
            detail=": ".join(filter(None, (str(FileLine(row.file, row.line)), _message(row)))),
            skipped=_exception(row),
        )
        for row, name in _name_rows(findings)
    ]
    return junit_xml(f"gxsim {command}", checks or [JUnitCase(CLUSTER, PASSED[command])])


def _name_rows(findings: Table[FindingRow]) -> Iterator[tuple[FindingRow, str]]:
    """Yield each finding with a name that is unique for its object."""
    seen: Counter[tuple[str, str]] = Counter()
    for row in findings.records():
        seen[row.object, row.rule] += 1
        count = seen[row.object, row.rule]
        yield row, row.rule if count == 1 else f"{row.rule} ({count})"


def _fingerprint(row: FindingRow, name: str) -> str:
    """Identify a finding regardless of its line. GitLab shows only the first one with a given fingerprint."""
    return hashlib.sha256(json.dumps([row.object, name]).encode()).hexdigest()


def _message(row: FindingRow) -> str:
    fix = f" {row.fix_label}: {row.fix}." if row.severity in (ERROR, WARNING) and row.fix else ""
    return f"{row.object}: {row.message}.{fix}"


def _exception(row: FindingRow) -> str:
    return f"Exception until {row.last_day}: {row.reason}" if row.severity == ACCEPTED else ""


def _uri(file: str) -> str:
    path = Path(file)
    return path.as_uri() if path.is_absolute() else quote(path.as_posix(), errors="surrogateescape")
