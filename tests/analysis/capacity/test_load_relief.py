"""A pod may be short of CPU after a node failure only if it exceeds its request, and may land on a crowded node."""

import pytest

from gxsim.analysis.capacity.load.load_placement import LoadPlacer
from gxsim.analysis.capacity.load_relief import find_crowded_pods
from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.fixes.edits.load import LoadScope
from tests.support import builders as b
from tests.support.cases.load import load_cluster, web


@pytest.mark.parametrize(
    ("hosts", "request_cpu", "crowded"),
    [
        pytest.param(("a1", "a1"), "500m", 2, id="both fit on the small node by their requests"),
        pytest.param(("a1", "a1"), "900m", 2, id="they exceed their requests by a third"),
        pytest.param(("a1", "a2"), "500m", 0, id="a failure moves only one"),
        pytest.param(("a1", "a1"), "1100m", 0, id="only one fits on the small node"),
    ],
)
def test_pods_that_use_1200m_may_crowd_a_node_of_two_cpus(tmp_path, hosts, request_cpu, crowded):
    objects = [b.live(b.node("b1", cpu="2", zone="b")), *web(1200, on=hosts, request=request_cpu, limit=None)]
    case = load_cluster(tmp_path, *objects, nodes=("a1", "a2"), cpu="8")
    placer = LoadPlacer(place_case(case).state, case.model, case.profile, LoadScope())
    placement = placer.place(1.0)
    wanted_milli = placement.measure_pods(placer.build_load(1.0))[1]
    assert len(find_crowded_pods(placement, range(3), wanted_milli)) == crowded
