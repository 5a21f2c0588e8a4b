"""Write JUnit XML in the dialect that GitLab and Jenkins read. The format has no standard.

Sources: lib/gitlab/ci/parsers/test/junit.rb of GitLab, and junit-10.xsd of https://github.com/jenkinsci/xunit-plugin.
"""

import xml.etree.ElementTree as ET
from collections.abc import Sequence
from typing import NamedTuple

from gxsim.report.text.printable import printable


class JUnitCase(NamedTuple):
    """One test case. It passes unless it has a *failure* or a reason why it is *skipped*."""

    group: str
    name: str
    failure: str = ""
    detail: str = ""
    skipped: str = ""


def junit_xml(suite: str, checks: Sequence[JUnitCase]) -> str:
    """Return *checks* as one test suite."""
    failures = sum(bool(check.failure) for check in checks)
    root = ET.Element("testsuite", name=suite, tests=str(len(checks)), failures=str(failures), errors="0")
    if skipped := sum(bool(check.skipped and not check.failure) for check in checks):
        root.set("skipped", str(skipped))
    for check in checks:
        case = ET.SubElement(root, "testcase", classname=check.group, name=check.name)
        if check.failure:
            ET.SubElement(case, "failure", message=check.failure).text = check.detail
        elif check.skipped:
            ET.SubElement(case, "skipped", message=check.skipped).text = f"{check.detail}\n{check.skipped}"
        elif check.detail:
            ET.SubElement(case, "system-out").text = check.detail
    ET.indent(root)
    return printable(ET.tostring(root, encoding="unicode", xml_declaration=True)) + "\n"
