"""The series of databases, channels and HTTP servers of the documented cluster while its database's node is away."""

from pathlib import Path

import numpy as np
import pytest

from gxsim.loader.monitoring_setup import monitoring_setup
from gxsim.monitoring.scrape import scraped
from gxsim.promql.engine import Engine
from gxsim.study.case import load
from gxsim.study.monitored import monitored_run

SCENARIO = Path(__file__).parent.parent / "scenarios/node-loss.yaml"
BEFORE_DURING_AFTER_S = (13 * 3600, 15 * 3600, 21 * 3600)


@pytest.fixture(scope="module")
def values():
    run = monitored_run(load(SCENARIO))
    engine = Engine(scraped(run, monitoring_setup(run.case).prometheuses[0])[0].store)
    times_ms = np.array([run.unix_ms(time_s) for time_s in BEFORE_DURING_AFTER_S])
    return lambda expression: engine.evaluate(expression, times_ms).values[0].tolist()


@pytest.mark.parametrize(
    ("expression", "expected"),
    [
        ('sum(up{job="postgres-exporter"})', [2, 2, 2]),
        ("sum(pg_up)", [2, 0, 2]),
        ("sum(pg_stat_activity_count) or vector(0)", [135, 0, 135]),
        ("max(pg_settings_max_connections) or vector(0)", [200, 0, 200]),
        ("sum(couchdb_httpd_up)", [4, 3, 4]),
        ('sum(rate(http_requests_total{service="svc-identity", status="200"}[5m]))', [104, 0, 104]),
        ('sum(rate(http_requests_total{service="svc-identity", status="500"}[5m]))', [0, 104, 0]),
        ("max(delta(fabric_ledger_height[5m])) > bool 0", [1, 0, 1]),
        ("sum(consensus_etcdraft_is_leader)", [1, 1, 1]),
        ("max(consensus_etcdraft_active_nodes)", [5, 3, 5]),
    ],
)
def test_applications_show_the_loss_of_their_database(values, expression, expected):
    assert values(expression) == pytest.approx(expected)
