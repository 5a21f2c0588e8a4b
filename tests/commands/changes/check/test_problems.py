"""The finding on a whole zone is told apart from those on nodes and on single workloads."""

from dataclasses import replace

import gxsim
from gxsim.commands.changes.check.problems import is_zone_outage
from gxsim.commands.changes.review.findings import ERROR
from gxsim.model.spec.suite import Disruption
from tests.support import builders as b


def test_only_the_warning_on_a_zone_is_a_zone_outage():
    nodes = [b.node("a1", zone="a"), b.node("a2", cpu="2", zone="a"), b.node("b1", cpu="8", zone="b")]
    web = [*b.running(b.deployment("shop/web"), ["a1", "a2"]), b.service("shop/web")]
    [finding] = filter(is_zone_outage, gxsim.check(b.snapshot(*nodes, *web)).all_findings)
    assert finding.object == "a"
    for fields in ({"failure": Disruption.NODE}, {"severity": ERROR}, {"rule": "drain"}, {"impacts": ()}):
        assert not is_zone_outage(replace(finding, **fields))
