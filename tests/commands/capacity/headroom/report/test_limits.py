"""The workloads that a figure for the load leaves out."""

import pytest

from gxsim.analysis.capacity.load.load_result import (
    N_MINUS_1,
    ZONE_DOWN,
    LoadLimit,
    LoadLimits,
    LoadScope,
    OverloadedWorkload,
)
from gxsim.commands.capacity.headroom.report.limits import list_stopped_workloads
from gxsim.model.base.object_ref import ObjectRef
from gxsim.simulation.results.overloads import Resource, Shortage

DATABASE, OCR = ObjectRef("StatefulSet", "shop", "db"), ObjectRef("Deployment", "shop", "ocr")
NODE_DOWN = LoadLimit(factor=2.0, overloaded=[OverloadedWorkload(OCR, Shortage(OCR, Resource.CPU_LIMIT))])


@pytest.mark.parametrize(
    ("zone", "stopped"),
    [
        (LoadLimit(factor=3.0), ["shop/ocr"]),
        (LoadLimit(factor=2.0), []),
        (LoadLimit(factor=1.5, stranded=frozenset({DATABASE})), ["shop/db"]),
    ],
)
def test_more_load_with_a_zone_down_leaves_out_what_limits_it_with_a_node_down(zone, stopped):
    load = LoadLimits(scope=LoadScope(), limits={N_MINUS_1: NODE_DOWN, ZONE_DOWN: zone}, coverage=1.0)
    assert (list_stopped_workloads(load, ZONE_DOWN), list_stopped_workloads(load, N_MINUS_1)) == (stopped, [])
