"""The load that reaches each step, from the Model alone."""

import numpy as np
import pytest

from gxsim.traffic.results.overloads import offered_loads
from tests.support.cases.call_trees import app, call, plan_shop, station, write_shop


def test_a_saturated_step_passes_on_only_what_it_serves(tmp_path):
    stations = [station("*", "100ms", servers=1)]
    plan, _ = plan_shop(write_shop(tmp_path, [*app("web"), *app("api")], {"tree": call("web", call("api"))}, stations))
    web, api = offered_loads(plan, np.array([0.0, 1.0]), np.array([5.0, 40.0]).reshape(2, 1, 1), {})
    assert web.utilisation[:, 0] == pytest.approx([0.5, 4])
    assert api.reaching == pytest.approx([1, 10 / 40])
