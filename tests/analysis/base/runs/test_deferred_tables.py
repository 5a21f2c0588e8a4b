"""Tables that are computed when they are first read."""

import copy
import dataclasses
import pickle
from typing import Annotated
from unittest.mock import Mock, patch

import pytest

import gxsim
from gxsim.analysis.fit.checker import FitChecker
from gxsim.analysis.questions.scenario import quorum_tables
from gxsim.commands.studies.fleet.fleet import FleetClusterRow, _with_headroom
from gxsim.model.base.table import Joined, Row, Table, TableSchema
from gxsim.notebook.reply import Reply
from gxsim.simulation.results.scope import NamespaceScope
from tests.support import builders, small_runs


class PodRow(Row, frozen=True):
    pod: Annotated[str, "Its name"]
    nodes: Annotated[Joined, "Its nodes"]


SCHEMA = TableSchema.of(PodRow, "pods")
TABLE = SCHEMA.build(PodRow(pod, Joined(("a", "b"))) for pod in ("shop/web", "batch/job"))


def repickle(value):
    return pickle.loads(pickle.dumps(value))


@pytest.mark.parametrize(
    "read",
    [len, repickle, copy.deepcopy, dataclasses.replace, TABLE.__eq__, Table.records],
)
def test_a_deferred_table_is_built_once_and_reads_like_any_other(read):
    build = Mock(return_value=TABLE)
    table = SCHEMA.deferred(build)
    assert (table.name, repr(table), hasattr(table, "other")) == ("pods", repr(TABLE), False)
    build.assert_not_called()
    assert read(table) == read(TABLE)
    assert table.records() == TABLE.records()
    build.assert_called_once()


def test_an_interrupted_table_can_be_read_again():
    table = SCHEMA.deferred(Mock(side_effect=[KeyboardInterrupt, TABLE]))
    with pytest.raises(KeyboardInterrupt):
        len(table)
    assert table == TABLE


def test_a_namespace_does_not_build_the_table():
    build = Mock(return_value=TABLE)
    table = NamespaceScope(namespace="shop").filter_table(SCHEMA.deferred(build))
    build.assert_not_called()
    assert table.columns["pod"] == ["shop/web"]
    assert not NamespaceScope(namespace="shop").filter_table(TABLE).is_deferred


def test_the_footer_of_a_notebook_cell_names_the_table_without_building_it(tmp_path):
    build = Mock(return_value=TABLE)
    result = gxsim.place(builders.write_yaml(tmp_path / "cluster.yaml", [builders.node("a")]))
    with patch.object(type(result), "tables", {**result.tables, "costly": SCHEMA.deferred(build)}):
        assert ".costly" in Reply(result)._repr_html_()
    build.assert_not_called()


def test_quorum_simulates_hidden_elections_later_and_alike_in_any_order(tmp_path, monkeypatch):
    monkeypatch.setattr("gxsim.commands.failures.quorum.quorum.TRIALS", 30)
    monkeypatch.setattr(quorum_tables, "_simulate_failovers", quorum_tables._simulate_failovers.__wrapped__)
    path = builders.write_yaml(tmp_path / "cluster.yaml", [small_runs.node(name, server=True) for name in "abc"])
    with patch.object(quorum_tables, "simulate_failover", wraps=quorum_tables.simulate_failover) as simulate:
        result = gxsim.quorum(path)
        assert str(result)
    simulate.assert_called_once()
    backwards = {name: table.columns for name, table in reversed(gxsim.quorum(path).tables.items())}
    assert {name: table.columns for name, table in repickle(result).tables.items()} == backwards


@pytest.mark.slow
def test_headroom_fails_pairs_of_nodes_only_for_its_full_table(tmp_path):
    objects = [*(builders.node(name, cpu="4") for name in "abc"), builders.deployment("shop/web", 3, cpu="1")]
    path = builders.write_yaml(tmp_path / "cluster.yaml", objects)
    with patch.object(FitChecker, "reschedule", autospec=True, side_effect=FitChecker.reschedule) as simulate:
        result = gxsim.headroom(path, workload="shop/web")
        report = str(result)
    assert {len(call.args[1]) for call in simulate.call_args_list} == {1}
    restored = repickle(result)
    fits = {row["situation"]: row["fits"] for row in restored.fits.rows() if row["counting"] == "requests"}
    assert fits == {"now": 9, "peak": 8, "n-1": 5, "n-2": 1}  # a rollout surges by one pod
    assert result.main_rows == tuple(row for row in result.fits.records() if row.situation != "n-2")
    assert str(restored) == report


def test_a_fleet_report_fails_no_pairs_of_nodes(tmp_path):
    objects = [*(builders.node(name, cpu="4") for name in "abc"), builders.deployment("shop/web", 3, cpu="1")]
    path = builders.write_yaml(tmp_path / "cluster.yaml", objects)
    with patch.object(FitChecker, "reschedule", autospec=True, side_effect=FitChecker.reschedule) as simulate:
        row = _with_headroom(FleetClusterRow(cluster="shop"), gxsim.load(path))
    assert {len(call.args[1]) for call in simulate.call_args_list} == {1}
    assert (row.room, type(row.room_limited_by)) == (5, str)
