"""The contract between a finding and its rule."""

from math import inf

import pytest

from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.commands.changes.review.file_line import FileLine
from gxsim.commands.changes.review.findings import WARNING, Downtime, Finding

WEB = ("Deployment", "shop", "web")


@pytest.mark.parametrize("rule", ["capacity", "headroom", "strategy", "pinned"])
def test_a_rule_without_a_default_fix_needs_a_proposal(rule):
    with pytest.raises(TypeError, match="needs a Proposal"):
        Finding.on(WEB, rule, WARNING, "is stuck", fix="Add a node")
    proposal = Proposal(Remedy.ANY_NODE, "shop/web")
    assert Finding.on(WEB, rule, WARNING, "is stuck", fix=proposal).remediation == str(proposal)


@pytest.mark.parametrize(
    ("before_s", "after_s", "is_only_longer"), [(60, 90, True), (60, inf, False), (0, 90, False), (None, 90, False)]
)
def test_a_new_or_permanent_outage_is_not_only_longer(before_s, after_s, is_only_longer):
    assert Downtime("zone a", before_s, after_s).is_only_longer is is_only_longer


@pytest.mark.parametrize(("file", "line", "text"), [("a.yaml", 3, "a.yaml:3"), ("a.yaml", None, "a.yaml"), ("", 3, "")])
def test_a_location_shows_what_is_known(file, line, text):
    assert str(FileLine(file, line)) == text
