"""The table ``mixes``, in which ``size`` and its checks list the nodes of a plan."""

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
