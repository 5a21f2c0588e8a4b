"""JUnit XML, as GitLab reads it: https://docs.gitlab.com/ci/testing/unit_test_reports/#file-format-and-size-limits."""

import xml.etree.ElementTree as ET
from collections.abc import Sequence
from typing import NamedTuple

from gxsim.report.printable import printable


class Check(NamedTuple):
    """One test case, which has failed if it has a *failure*; *detail* is shown with it either way."""

    group: str
    name: str
    failure: str = ""
    detail: str = ""
    file: str = ""


def junit_xml(suite: str, checks: Sequence[Check]) -> str:
    """The test suite of *checks*."""
    failures = sum(bool(check.failure) for check in checks)
    root = ET.Element("testsuite", name=suite, tests=str(len(checks)), failures=str(failures))
    for check in checks:
        case = ET.SubElement(root, "testcase", classname=check.group, name=check.name)
        if check.file:
            case.set("file", check.file)
        if check.failure:
            ET.SubElement(case, "failure", message=check.failure).text = check.detail
        elif check.detail:
            ET.SubElement(case, "system-out").text = check.detail
    ET.indent(root)
    return printable(ET.tostring(root, encoding="unicode", xml_declaration=True)) + "\n"
