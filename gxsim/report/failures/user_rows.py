"""When users, hosts and ledgers are down or see errors: the leading rows of the charts of a failure."""

from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from gxsim.analysis.failures.outage.impact import HOST, Impact
from gxsim.model.base.object_ref import ObjectRef
from gxsim.report.failures.impacts import TITLES, full_title
from gxsim.simulation.dependencies.error_series import ErrorSeries
from gxsim.simulation.dependencies.graph import CHANNEL, ENTRY, PATH

USER_KINDS = (ENTRY, CHANNEL, HOST, PATH)  # in the order of their rows


class UserRow(NamedTuple):
    """The (start, end) of the periods in which *label* is *down* or *stalled*, and its failed connections."""

    label: str
    down: Sequence[tuple[float, float]] = ()
    stalled: Sequence[tuple[float, float]] = ()
    errors: ErrorSeries | None = None


def rank_for_users(ref: ObjectRef) -> int:
    """Return the position of *ref* in a chart: populations, channels, hosts, request paths, then all else."""
    return USER_KINDS.index(ref.kind) if ref.kind in USER_KINDS else len(USER_KINDS)


def list_user_rows(impacts: Iterable[Impact], errors: Mapping[ObjectRef, ErrorSeries]) -> list[UserRow]:
    """Return a row for each population, channel, entry point and request path that a run disturbs."""
    rows: dict[ObjectRef, UserRow] = {}
    for impact in impacts:
        if not (impact.object.kind in USER_KINDS or impact.is_entry_point):
            continue
        if impact.outage and (impact.is_felt or impact.is_incident):
            down = [(interval.from_s, interval.to_s) for interval in impact.outage.intervals]
            rows[impact.object] = UserRow(full_title(impact), down)
        elif impact.stalls_s:
            rows.setdefault(impact.object, UserRow(full_title(impact), stalled=impact.stalls_s))
    for ref, series in errors.items():
        if ref.kind == ENTRY:  # its errors include its outages, in which a node that is only cut off serves some users
            rows[ref] = UserRow(TITLES[ENTRY].format(ref.name), errors=series)
        elif ref in rows or ref.kind == HOST:
            rows[ref] = rows.get(ref, UserRow(ref.name))._replace(errors=series)
    if any(ref.kind == ENTRY for ref in errors):  # the errors of populations include those of their paths
        rows = {ref: row for ref, row in rows.items() if ref.kind != PATH}
    return [rows[ref] for ref in sorted(rows, key=rank_for_users)]
