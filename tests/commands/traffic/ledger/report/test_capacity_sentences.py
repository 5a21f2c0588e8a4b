"""When the report of ``gxsim ledger`` gives the latency, and when it leaves capacity to ``-v``."""

from types import SimpleNamespace

import pytest

from gxsim.commands.traffic.ledger.report.screen import _describe_capacity
from gxsim.report.common.answer import Detail


def describe(*, low_latency_s=1.2, has_rates=False, impacts=(), faults=()):
    limit = {"channel": "main", "cause": "validation", "low_latency_s": low_latency_s, "high_latency_s": 1.8}
    tables = {"ledger_limit": SimpleNamespace(records=lambda: [SimpleNamespace(**limit)])}
    run = SimpleNamespace(tables=tables, case=SimpleNamespace(scenario=SimpleNamespace(faults=faults)))
    return _describe_capacity(SimpleNamespace(result=run, impacts=impacts), "main", has_rates=has_rates)


@pytest.mark.parametrize(
    ("options", "is_given"), [({}, True), ({"has_rates": True}, False), ({"low_latency_s": None}, False)]
)
def test_the_latency_is_given_unless_it_is_unknown_or_the_table_has_it(options, is_given):
    bottleneck, *latency = describe(**options)
    assert "validation" in bottleneck
    assert ["1.2s to 1.8s" in sentence for sentence in latency] == ([True] if is_given else [])


@pytest.mark.parametrize(
    ("options", "is_detail"),
    [({}, False), ({"faults": ["node-stop"]}, True), ({"faults": ["node-stop"], "has_rates": True}, False)],
)
def test_capacity_is_a_detail_of_a_question_about_a_failure(options, is_detail):
    assert isinstance(describe(**options)[0], Detail) == is_detail
