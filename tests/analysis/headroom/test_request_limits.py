"""The utilisation of a station as its replicas fail."""

import numpy as np
import pytest

from gxsim.analysis.headroom.request_limits import RequestLimit, RequestModel
from gxsim.analysis.headroom.shortages import Resource, Shortage
from gxsim.model.base.object_ref import ObjectRef
from tests.support.cases.call_trees import app, call, plan_shop, station, write_shop


@pytest.mark.parametrize("kind", ["Service", "Edge"])
def test_the_remaining_replicas_take_the_load_of_a_failed_one(tmp_path, kind):
    plan, timeline = plan_shop(write_shop(tmp_path, app("web", 3), {"tree": call("web")}, [station("web", "1ms")]))
    shortage = Shortage(ObjectRef(kind, "shop", "web"), Resource.STATION)
    members = {"service": plan.stops[0].service} if kind == "Service" else {"hosts": (0, 1, 2)}
    limit = RequestLimit(shortage=shortage, utilisation=0.8, share=1.0, replicas=3, **members)
    model = RequestModel(timeline.state, [limit])
    assert not list(model.find_shortages(np.array([True, True, True]), (), 1.0))
    assert list(model.find_shortages(np.array([False, True, True]), (0,), 1.0)) == [(pytest.approx(1.2), shortage)]
