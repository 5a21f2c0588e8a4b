"""The table of the share of new connections that fail over time."""

from collections.abc import Mapping
from typing import Annotated

from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.simulation.dependencies.error_series import ErrorSeries


class ConnectionErrorRow(Row, frozen=True):
    """One row per period in which new connections of a user population, or to a host or Service, fail. A host or
    Service that is only ever up or down has no rows.
    """

    object: Annotated[ObjectRef, "Namespace and name of the host or Service, or the name of the population"]
    kind: Annotated[str, "Kind of the object, such as Host or Service"]
    from_s: Annotated[float, "When the period begins"]
    to_s: Annotated[float, "When it ends, or the end of the run"]
    first_percent: Annotated[float, "Share of new connections that fail when it begins"]
    last_percent: Annotated[float, "Share that fail when it ends; the share changes linearly in between"]


CONNECTION_ERRORS = TableSchema.of(ConnectionErrorRow, "connection_errors", given_by=("gxsim run", "gxsim lose"))


def connection_error_table(errors: Mapping[ObjectRef, ErrorSeries]) -> Table[ConnectionErrorRow]:
    """Build the table ``connection_errors``."""
    return CONNECTION_ERRORS.build(
        ConnectionErrorRow(
            object=ref,
            kind=ref.kind,
            from_s=segment.from_s,
            to_s=segment.to_s,
            first_percent=100 * segment.first,
            last_percent=100 * segment.last,
        )
        for ref, series in errors.items()
        for segment in series.segments
    )
