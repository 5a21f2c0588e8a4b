"""The table of changes that help, ranked by benefit."""

from typing import Annotated

from gxsim.model.base.table import Joined, Row, TableSchema

GIVEN_BY = ("gxsim advise",)
GainGoal = Annotated[str, "Goal of the change: outage, overload, drain, disk, headroom or price", "For"]
Beneficiary = Annotated[
    str, "The Service, workload, consensus group or disk that benefits; empty for node changes", "Object"
]


class GainRow(Row, frozen=True):
    """Changes that help, ranked within each goal. Apart from the lesser savings on nodes, they form one plan."""

    goal: GainGoal
    rank: Annotated[int | None, "Rank by benefit within the goal; 1 is the best"] = None
    object: Beneficiary = ""
    workload: Annotated[str, "The workload to change, if any"] = ""
    change: Annotated[str, "The change"] = ""
    lost: Annotated[str, "The node or zone whose failure causes the longest outage; empty for other goals"] = ""
    none_s: Annotated[float | None, "Downtime in that failure; inf if permanent; empty for other goals"] = None
    none_with_change_s: Annotated[float | None, "Downtime with the change"] = None
    gain_s: Annotated[
        float | None, "Reduction of the longest downtime in failures of that kind; a permanent outage counts as an hour"
    ] = None
    also_helps: Annotated[tuple, "Other Services and workloads whose longest outage gets shorter"] = ()
    callers: Annotated[int | None, "Further Services that depend on these"] = None
    room: Annotated[int | None, "Median-sized pods that fit; empty for other goals"] = None
    room_with_change: Annotated[int | None, "Median-sized pods that fit with the change"] = None
    room_n1: Annotated[int | None, "Median-sized pods that fit after the worst node failure"] = None
    room_n1_with_change: Annotated[
        int | None, "Median-sized pods that fit after the worst node failure, with the change"
    ] = None
    saved_per_month: Annotated[float | None, "Monthly saving on nodes, negative for a cost; empty if unknown"] = 0.0
    cost_per_month: Annotated[float | None, "Monthly cost of the nodes of the new shape, if any"] = None
    currency: Annotated[str, "Currency of the cost; empty: the prices name none"] = ""
    caveat: Annotated[Joined, "Preconditions and side effects"] = Joined()
    command: Annotated[str, "The gxsim command that simulates the change, without input options"] = ""
    options: Annotated[
        str, "The shell-quoted options that apply the change, and any earlier steps that it was tried with"
    ] = ""
    checked: Annotated[str, "For fewer nodes or lower requests: the failures and replay that show no new harm"] = ""


GAINS = TableSchema.of(GainRow, "gains", given_by=GIVEN_BY)
