"""The cost of a request, from traces and usage: without throttling, and at the busiest traced load."""

import numpy as np
import pytest

import gxsim
from tests.support.traced_shop import BEGIN_NS, Span, load_shop, query


def trace_throttled(host):
    """Return requests that compute for 40 ms under a limit of 200m. Their one stall falls inside a call of 1 ms."""
    return [(number, Span("web", 0, 41 + 80, [query(20, 1 + 80, host)])) for number in range(0, 300, 10)]


@pytest.mark.parametrize("host", ["db", "db.example.com"])
@pytest.mark.parametrize(("limit", "highest_s", "lowest_s"), [("200m", 0.045, 0.04), ("2", 0.122, 0.12)])
def test_stalls_inside_client_spans_are_removed(tmp_path, host, limit, highest_s, lowest_s):
    usage = [{"namespace": "shop", "workload": "web", "cpu": "4m", "memory": "9Mi"}]
    (path,) = load_shop(tmp_path, trace_throttled(host), {"usage": usage}, workers=1, limit=limit).model.paths
    assert lowest_s <= path.calls[0].samples.response_s.mean() <= highest_s


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("quiet_milli", "busy_milli", "base_milli", "capacity"),
    [(80, 140, 60, 22), (20, 125, 0, 16), (120, 125, None, 16)],
    ids=["falling cost", "rising cost", "flat usage"],
)
def test_the_cost_comes_from_the_busiest_period(tmp_path, quiet_milli, busy_milli, base_milli, capacity):
    times_s = np.append(np.arange(0, 600, 1.0), np.arange(600, 900, 0.25))
    lines = ["time,namespace,pod,cpu,memory"]
    for time_s in range(0, 901, 30):
        milli = quiet_milli if time_s <= 600 else busy_milli
        lines.append(f"{BEGIN_NS // 10**9 + time_s},shop,web-5c9d7b6f48-m2q4b,{milli}m,9Mi")
    (tmp_path / "usage.csv").write_text("\n".join(lines))
    requests = [(time_s, Span("web", 0, 40)) for time_s in times_s]
    case = load_shop(tmp_path, requests, more=[tmp_path / "usage.csv"], workers=4, limit="500m")
    assert case.model.find_station("shop/web").base_cpu_milli == pytest.approx(base_milli, abs=1)
    assert gxsim.headroom(case).load.limits["now"].factor * 2 == pytest.approx(capacity, rel=0.03)
