"""The table of the share of new connections that fail over time."""

from collections.abc import Mapping

from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.simulation.dependencies.error_series import ErrorSeries

CONNECTION_ERRORS = TableSchema(
    "connection_errors",
    "One row per period in which new connections of a user population, or to a host or Service, fail. A host or "
    "Service that is only ever up or down has no rows",
    (
        Column("object", str, "Namespace and name of the host or Service, or the name of the population"),
        Column("kind", str, "Kind of the object, such as Host or Service"),
        Column("from_s", float, "When the period begins"),
        Column("to_s", float, "When it ends, or the end of the run"),
        Column("first_percent", float, "Share of new connections that fail when it begins"),
        Column("last_percent", float, "Share that fail when it ends; the share changes linearly in between"),
    ),
    given_by=("gxsim run", "gxsim lose"),
)


def connection_error_table(errors: Mapping[ObjectRef, ErrorSeries]) -> Table:
    """Build the table ``connection_errors``."""
    return CONNECTION_ERRORS.table(
        {
            "object": ref,
            "kind": ref.kind,
            "from_s": segment.from_s,
            "to_s": segment.to_s,
            "first_percent": 100 * segment.first,
            "last_percent": 100 * segment.last,
        }
        for ref, series in errors.items()
        for segment in series.segments
    )
