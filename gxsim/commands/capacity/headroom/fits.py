"""Read the ``headroom`` table: how many copies fit by one measure, now and with a node down."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Annotated, NamedTuple

from gxsim.analysis.capacity.copies.free_capacity import SEARCH_LIMIT
from gxsim.model.base.table import Row
from gxsim.simulation.reasons.reason import Reason


class HeadroomRow(Row, frozen=True):
    """Copies that fit by each measure in each situation, with the worst node failure and the limiting constraint."""

    counting: Annotated[
        str,
        "Measure: requests, limits, usage, volumes or quota; with --usage also p95; "
        "preemption (now and n-1) is by requests if pods of lower priority are preempted",
    ]
    situation: Annotated[
        str,
        "now, peak, n-1 (one node down) or n-2 (two nodes down); with a node autoscaler also pool-limits",
        "Situation",
    ]
    fits: Annotated[int | None, "Copies that fit; empty: usage, a disk size or a pool's limit is unknown"]
    limited: Annotated[bool, "Whether the search stopped at its limit, so more may fit"]
    worst_loss: Annotated[str, "Nodes whose failure leaves the fewest copies; any: all are equal", "Worst failure"]
    pending: Annotated[int, "Pods without a node before any copy is added"]
    binds: Annotated[Reason | str, "Constraint that rejects the next copy", "Limited by"]
    quota: Annotated[str, "ResourceQuota that has too little left for the next copy; empty: none"]
    quota_resources: Annotated[str, "Resources of which that quota has too little left"]
    losses_asked: Annotated[int, "Node failures that were checked"] = 1
    losses: Annotated[int, "Possible node failures"] = 1
    losses_of_control_plane: Annotated[int, "Checked failures that take down the control plane"] = 0
    other_fits: Annotated[
        int | None, "Copies that fit after the worst other failure; empty: there is none, or unknown"
    ] = None
    other_worst_loss: Annotated[str, "Nodes of that failure; any: all are equal"] = ""
    other_binds: Annotated[Reason | str, "Constraint that rejects the next copy after that failure"] = ""
    losses_of_webhooks: Annotated[int, "Other checked failures after which a webhook rejects the copies"] = 0
    losses_bounded: Annotated[int, "Further node failures that are covered by a bound instead of a simulation"] = 0
    bound_fits: Annotated[
        int | None, "Copies that certainly fit after each of those failures; empty: there is none"
    ] = None


@dataclass(frozen=True, slots=True, kw_only=True)
class FitCount:
    """The number of copies that fit in one situation, what ``binds`` them, and which failed nodes leave the fewest."""

    count: int
    situation: str
    binds: Reason | str
    failed_nodes: str
    quota: str
    quota_resources: str

    @property
    def is_lower_bound(self) -> bool:
        """True if the search stopped at its limit."""
        return self.binds == SEARCH_LIMIT

    @property
    def is_quota(self) -> bool:
        """True if a ResourceQuota rejects the next copy."""
        return bool(self.quota)

    def __str__(self) -> str:
        return f"at least {self.count}" if self.is_lower_bound else str(self.count or "none")


class Fits(NamedTuple):
    """The headroom by one measure, such as requests or usage.

    ``now`` is with all nodes up. ``n_minus_1`` is after the worst node failure that leaves the scheduler running, or
    None if there is no such value.
    """

    now: FitCount
    n_minus_1: FitCount | None
    pending: int  # displaced pods that no other node fits, unless they are pinned to the failed node
    fatal_failure: HeadroomRow | None  # the N-1 row, if a node failure stops scheduling or admission
    pending_with_pinned: int = 0

    @property
    def has_spare_capacity(self) -> bool:
        """True if more nodes are not needed: more pods fit at N-1 with none Pending, or a quota is the limit."""
        return bool(self.n_minus_1 and self.n_minus_1.count and not self.pending) or self.now.is_quota

    @property
    def loses_control_plane(self) -> bool:
        """True if the ``fatal_failure`` takes down the control plane."""
        return bool(self.fatal_failure and self.fatal_failure.losses_of_control_plane)


def stops_scheduling(fit: HeadroomRow) -> bool:
    """Return True if a failure behind this row takes down the control plane or a webhook."""
    return bool(fit.losses_of_control_plane or fit.losses_of_webhooks)


def read_fit_count(fit: HeadroomRow) -> FitCount | None:
    """Read one row. Failures that stop all scheduling are ignored, as they would hide the capacity."""
    count, binds, failed_nodes = fit.fits, fit.binds, fit.worst_loss
    if stops_scheduling(fit):
        count, binds, failed_nodes = fit.other_fits, fit.other_binds, fit.other_worst_loss
    if count is None:
        return None
    return FitCount(
        count=count,
        situation=fit.situation,
        binds=binds,
        failed_nodes=failed_nodes,
        quota=fit.quota,
        quota_resources=fit.quota_resources,
    )


def read_fits(records: Iterable[HeadroomRow], measure: str, movable_pending: Mapping[str, int]) -> Fits | None:
    """Return the headroom now and at N-1 by *measure*, or None if it is unknown."""
    rows = {row.situation: row for row in records if row.counting == measure}
    now = read_fit_count(rows["now"]) if rows else None
    if now is None:
        return None
    if (row := rows.get("n-1")) is None:
        return Fits(now, None, 0, None)
    movable = movable_pending.get(measure, row.pending)
    return Fits(now, read_fit_count(row), movable, row if stops_scheduling(row) else None, row.pending)
