from math import inf

import pytest

from gxsim.analysis.base.change import Change
from gxsim.analysis.base.fix_table import Fix, Label, Measure, MeasuredFinding, defer_fixes, list_fixes, tabulate_fixes


def outage(name, after_s):
    return MeasuredFinding(Measure("root_causes", "downtime_s", (("object", name), ("failure", "node"))), inf, after_s)


ADD_NODE = (Change("add_node", "like=n1"),)
SHARED = Fix(Label.FIX, "Add a node.", changes=ADD_NODE, findings=(outage("a/web", 360), outage("a/api", 0)))
FREE_DISK = Fix(Label.TO_DO, "Free disk space on n2.")


def test_the_findings_of_one_fix_share_its_number():
    table = tabulate_fixes([SHARED, FREE_DISK, FREE_DISK])
    assert table.columns["fix"] == [1, 1, 2]
    assert table.columns["options"] == ["--add-node like=n1", "--add-node like=n1", ""]
    assert table.columns["where"] == ["object=a/web failure=node", "object=a/api failure=node", ""]
    assert table.columns["after"] == [360, 0, None]
    assert list_fixes(table) == [SHARED, FREE_DISK]


@pytest.mark.parametrize("findings", [(), (outage("a/web", None),)])
def test_what_was_not_tried_is_no_fix(findings):
    with pytest.raises(ValueError, match="what they gained"):
        Fix(Label.FIX, "Add a node.", changes=ADD_NODE, findings=findings)


def test_deferred_fixes_are_searched_once_and_only_when_read():
    searches = []
    table = defer_fixes(lambda: searches.append(1) or [FREE_DISK])
    assert not searches
    assert list_fixes(table) == list_fixes(table) == [FREE_DISK]
    assert searches == [1]
