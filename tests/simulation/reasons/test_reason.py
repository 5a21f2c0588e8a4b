"""Reasons become text in tables, and name the constraint that really blocks a pod."""

import pickle
from pathlib import Path
from typing import Annotated

import pytest

import gxsim
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.fit_error import Constraint
from gxsim.simulation.reasons import Cause, Reason, ReasonCode, brief_text
from tests.support.builders import ZONE, Object, anti_affinity, deployment, node, pod, running, snapshot, write_list

APART = {"affinity": anti_affinity("web", ZONE)}
SPREAD = {
    "topologySpreadConstraints": [
        {
            "maxSkew": 1,
            "topologyKey": ZONE,
            "whenUnsatisfiable": "DoNotSchedule",
            "labelSelector": {"matchLabels": {"app": "web"}},
        }
    ]
}


class CauseRow(Row, frozen=True):
    cause: Annotated[str, ""]
    why: Annotated[Reason | str, ""]


def test_table_publishes_text_and_keeps_the_reason() -> None:
    reason = Reason(ReasonCode.LOCAL_VOLUME, "data")
    schema = TableSchema.of(CauseRow, "pods")
    table = schema.build([CauseRow("", ""), CauseRow(reason.cause, reason)])
    table = pickle.loads(pickle.dumps(Table.stacked([table, table]).where(lambda row: row["cause"] == "volume")))
    assert {type(cell) for row in table.rows() for cell in row.values()} == {str}
    assert table.columns["why"] == [str(reason)] * 2
    assert table.records() == [CauseRow(Cause.VOLUME, reason)] * 2


def test_past_tense_reaches_nested_reasons_but_not_names() -> None:
    reason = Reason(ReasonCode.RUNS_ON, "may").wrap(ReasonCode.ABOUT_POD, "runs")
    assert (reason.text(), reason.text(past=True)) == ("runs runs on may", "runs ran on may")


def test_every_cause_has_a_reason() -> None:
    assert {code.cause for code in ReasonCode} == set(Cause)


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("pod_spec", "constraint", "label"),
    [
        (APART, Constraint.POD_ANTI_AFFINITY, "anti-affinity"),
        (SPREAD, Constraint.TOPOLOGY_SPREAD, "topology spread"),
        ({}, Constraint.RESOURCE, "cpu"),
    ],
)
def test_full_node_does_not_hide_a_rule(tmp_path: Path, pod_spec: Object, constraint: Constraint, label: str) -> None:
    nodes = [node("a", zone="east"), node("b", zone="west"), node("c", zone="west")]
    web = running(deployment("web", cpu="3", pod_spec=pod_spec), on="ab")
    path = write_list(tmp_path / "cluster.json", snapshot(*nodes, *web, pod("filler", "c", cpu="3")))
    answer = gxsim.lose(path, "a")

    (reason,) = (row.why for row in answer.pods.records())
    assert reason.fit_error.constraints == {Constraint.TAINT, constraint}
    assert "2 Insufficient cpu" in reason.fit_error.message
    assert [row.why.attempt.constraints >= {constraint} for row in answer.missing_pods.records()] == [True]
    assert label in str(answer.propose_for_pending()).lower()
    texts = [brief_text(reason), *answer.missing_pods.columns["why"]]
    texts += gxsim.drain(path, ["a"]).obstacles.columns["why"]
    assert [label in text for text in texts] == [True] * 3


def test_oversized_request_is_named_with_the_rule(tmp_path: Path) -> None:
    nodes = [node("a", zone="east"), node("small", zone="east", cpu="1")]
    path = write_list(tmp_path / "cluster.json", [*nodes, deployment("web", 2, cpu="2", pod_spec=APART)])
    (reason,) = (row.why for row in gxsim.place(path).pods().records() if not row.node)
    counts = {violation.constraint: count for violation, count in reason.fit_error.blocking}
    assert counts == {Constraint.RESOURCE: 1, Constraint.POD_ANTI_AFFINITY: 2}
