"""The schema of the table ``connection_changes``, kept apart from the network rules, which are slow to import."""

from collections.abc import Iterable
from typing import Annotated

from gxsim.model.base.table import Joined, Row, Table, TableSchema

OPENS, CLOSES = "opens", "closes"


class ConnectionChangeRow(Row, frozen=True):
    """Connections that the change opens or closes, grouped by targets and ports."""

    change: Annotated[str, f"{OPENS} or {CLOSES}", "Change"]
    from_: Annotated[Joined, "Comma-separated sources; shop/* is a whole namespace, */* every workload", "From"]
    to: Annotated[Joined, "Targets, in the same form", "To"]
    ports: Annotated[str, "Ports of the target pods", "Ports"]
    is_certain: Annotated[bool, "Whether the row certainly applies to all their pods and addresses"]
    pairs: Annotated[int, "Number of source and target pairs"]
    cause: Annotated[str, "Kind, namespace and name of the changed object that causes it for the first pair"]
    file: Annotated[str, "File of that object; empty if unknown", "File"]
    line: Annotated[int | None, "Line of the rule or field; empty if unknown"]


CONNECTION_CHANGES = TableSchema.of(ConnectionChangeRow, "connection_changes", given_by=("gxsim diff",))


def filter_by_namespace(table: Table[ConnectionChangeRow], namespaces: Iterable[str]) -> Table[ConnectionChangeRow]:
    """Return the rows of *table* that have a source or target in one of *namespaces*."""
    wanted = {"*", *namespaces}
    return table.keep(lambda row: any(name.partition("/")[0] in wanted for name in row.from_.items + row.to.items))
