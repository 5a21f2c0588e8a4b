"""The periods in which a workload is short of CPU."""

from gxsim.analysis.fit.utilisation.meter import LoadMeter
from gxsim.analysis.fit.utilisation.over_time import find_overloads
from tests.support.cases.call_trees import app, call, plan_shop, station, write_shop


def test_an_overload_lasts_for_the_sum_of_its_periods(tmp_path):
    bursts = [{"at": "1m", "duration": "1m", "factor": 3}, {"at": "3m", "duration": "2m", "factor": 3}]
    file = write_shop(
        tmp_path,
        app("web", limit=1),
        {"tree": call("web")},
        [station("web", "1ms")],
        horizon="6m",
        populations=[{"name": "users", "rate": 10, "bursts": bursts}],
        usage=[{"namespace": "shop", "workload": "web", "cpu": "500m", "memory": "100Mi"}],
    )
    plan, timeline = plan_shop(file)
    (overload,) = find_overloads(timeline, LoadMeter(plan.model, timeline.state))
    assert overload.periods_s == ((60, 120), (180, 300))
    assert (overload.duration_s, overload.longest_s) == (180, 120)
