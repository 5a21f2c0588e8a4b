"""The table ``mixes``, in which ``size`` and its checks list the nodes of a plan, and the rows that compare plans."""

from __future__ import annotations  # so that users can read signatures without the imports for type checking

from typing import Annotated

from gxsim.analysis.fit.placement.cost import Currency, MonthlyCost
from gxsim.model.base.table import Row, TableSchema


class MixRow(Row, frozen=True):
    """The nodes to add or to remove, by shape and zone."""

    plan: Annotated[
        str,
        "scheduler: kube-scheduler places every pod; packing: cheaper, if pods are packed; next best; "
        "preemption: cheaper, if large pods get a higher priority; remove; remove if packed",
        "Plan",
    ]
    shape: Annotated[str, "Machine type, name or CPU of the shape; for remove the name of the node", "Shape"]
    zone: Annotated[str, "Its zone; empty: it has none", "Zone"]
    nodes: Annotated[int, "How many", "Nodes"]
    cpu_milli: Annotated[int, "Allocatable CPU of each", "CPU"]
    memory_bytes: Annotated[int, "Allocatable memory of each", "Memory"]
    cost_per_month: MonthlyCost
    currency: Currency
    option: Annotated[str, "The flag that applies it in place and whatif", "Option"]


MIXES = TableSchema.of(MixRow, "mixes", given_by=("gxsim size",))


class ResilienceRow(Row, frozen=True):
    """With --resilience: the cheapest nodes that survive each failure; empty where none were found."""

    survive: Annotated[str, "The failure after which every pod still fits: none, node, node=2 or zone", "Survives"]
    nodes: Annotated[int | None, "Total nodes, including existing ones", "Nodes"] = None
    cost_per_month: Annotated[float | None, "What all of them cost in 730 hours; empty: unknown", "Cost per month"] = (
        None
    )
    nodes_added: Annotated[int | None, "Nodes to add; negative: nodes to remove"] = None
    cost_added_per_month: Annotated[float | None, "What those cost; negative: what is saved", "Change in cost"] = None
    currency: Annotated[str, "Of both costs; empty where the prices name none"] = ""
    mix: Annotated[str, "The shapes to add with their zones, or the names of the nodes to remove", "Plan"] = ""
    proven: Annotated[bool | None, "Whether no cheaper packing exists; empty: not searched", "Proven"] = None
    limited_by: Annotated[
        str, "What prevents fewer nodes: a resource, a scheduler filter, a reserve, loss, or nodes that stay"
    ] = ""
    why_not: Annotated[str, "If no plan was found: the failure, a workload that stays Pending, and why"] = ""


class ShapePlanRow(Row, frozen=True):
    """With several --shape options: the nodes to add if only one shape is used, cheapest first."""

    shape: Annotated[str, "The shape as it was given, without its zone and price", "Shape"]
    nodes: Annotated[int | None, "Nodes to add; empty: no plan was found", "Nodes to add"]
    cost_per_month: Annotated[float | None, "What they cost in 730 hours; empty: unknown", "Cost per month"]
    currency: Annotated[str, "Of that cost; empty where the prices name none"]
    proven: Annotated[bool | None, "Whether no fewer nodes of this shape are enough; empty: no plan", "Proven fewest"]
    why_not: Annotated[str, "Why no plan was found, or the reserve or target that it misses", "Why not"]
