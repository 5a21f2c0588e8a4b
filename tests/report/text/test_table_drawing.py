"""A table is declared by its row, and drawn from that declaration."""

import pickle
from typing import Annotated

import pytest

from gxsim.model.base.table import SOONEST_S, Column, Joined, Repeated, Row, TableSchema
from gxsim.report.text.grid import Heading
from gxsim.report.text.table_drawing import draw_table, format_value


class MoveRow(Row, frozen=True):
    """One row per pod
    that moves.
    """

    pod: Annotated[str, "Its name", "Pod"]
    from_: Annotated[Joined, "Its earlier nodes", "From"]
    wait_s: Annotated[float | None, "Time until it is ready", "Wait"]
    owners: Annotated[tuple[str, ...], "Its owners"]


MOVES = TableSchema.of(MoveRow, "moves")
ROWS = [MoveRow("a", Joined(("n1", "n2")), 90.0, ()), MoveRow("b", Joined(), None, ("web",))]


def test_a_row_declares_the_columns_that_users_get():
    assert MOVES.about == "One row per pod that moves"
    assert MOVES.columns == (
        Column("pod", str, "Its name", "Pod"),
        Column("from", str, "Its earlier nodes", "From"),
        Column("wait_s", float, "Time until it is ready", "Wait"),
        Column("owners", tuple, "Its owners"),
    )


def test_calculations_get_records_and_users_get_text():
    table = pickle.loads(pickle.dumps(MOVES.build(ROWS)))
    assert table.records() == ROWS
    assert next(table.rows())["from"] == "n1, n2"
    assert table.keep(lambda move: move.wait_s is None).records() == ROWS[1:]


def test_a_missing_or_empty_table_has_no_records():
    assert not MOVES.read({})
    assert not MOVES.read({"moves": MOVES.build(())})
    assert MOVES.read({"moves": MOVES.build(ROWS)}) == ROWS


def test_the_soonest_fault_is_at_zero():
    assert MOVES.build([MoveRow("a", Joined(), SOONEST_S, ())]).records()[0].wait_s == 0


def test_a_column_is_drawn_as_declared_unless_it_has_its_own_heading_or_cells():
    owners = Heading("Owners", numeric=True), lambda move: str(len(move.owners))
    grid = draw_table(MOVES.build(ROWS), "Moves", "from", "wait_s", owners, rows=reversed(ROWS))
    assert [(column.title, column.numeric) for column in grid.columns] == [
        ("From", False),
        ("Wait", True),
        ("Owners", True),
    ]
    assert [[cell.text for cell in cells] for cells in grid.rows] == [["", "–", "1"], ["n1, n2", "1m30s", "0"]]


@pytest.mark.parametrize(
    ("value", "unit", "text"),
    [(False, "", "no"), (0, "", "0"), (1.2345, "", "1.23"), (2048, "bytes", "2Ki"), (250, "millicores", "250m")],
)
def test_a_value_is_formatted_in_its_unit(value, unit, text):
    assert format_value(value, unit) == text


class RequestsRow(Row, frozen=True):
    node: Annotated[str, "Name of the node"]
    offered: Annotated[dict[str, int | None], Repeated("offered_NAME"), "What it offers"]
    requested: Annotated[dict[str, int], Repeated("requested_NAME"), "What pods request"]
    ready: Annotated[bool, "Whether it is Ready"]


@pytest.mark.parametrize(
    ("row", "cells"),
    [
        (RequestsRow("a", {}, {}, ready=True), []),
        (
            RequestsRow("a", {"gpu": 4, "fpga": None}, {"gpu": 3, "fpga": 0}, ready=True),
            [("offered_gpu", 4), ("requested_gpu", 3), ("offered_fpga", None), ("requested_fpga", 0)],
        ),
    ],
)
def test_a_repeated_field_has_a_column_for_each_name_and_is_read_back_whole(row, cells):
    table = TableSchema.of(RequestsRow, "requests").for_each("NAME", row.offered).build([row])
    assert list(next(table.rows()).items()) == [("node", "a"), *cells, ("ready", True)]
    assert [column.type for column in table.schema.columns] == [str, *[int] * len(cells), bool]
    assert table.records() == [row]
