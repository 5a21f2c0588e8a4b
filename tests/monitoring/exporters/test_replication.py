"""PostgreSQL roles, replication lag and slots, as postgres-exporter reports them."""

import numpy as np
import pytest
import yaml

from gxsim.analysis.inputs.case import load
from gxsim.analysis.questions.scenario.monitored import simulate_for_monitoring
from gxsim.monitoring.base.exporter import ScrapeEndpoint
from gxsim.monitoring.exporters.replication import REPLICATION_METRICS
from tests.support.builders import dump_yaml
from tests.support.cases.storage import DAY_S, GI, PG, replicated, scenario

NAN, HOUR_S = np.nan, 3600.0
LAG = {"replicaLag": ["2s", "4s"]}
WAL_RATE_BYTES = 12 * GI / DAY_S


def run_with(folder, model, *faults):
    """A primary and a standby, each with an exporter beside it."""
    path = scenario(folder, model, *faults, horizon="6h")
    objects = list(yaml.safe_load_all((folder / "cluster.yaml").read_text()))
    [server] = [one for one in objects if one["kind"] == "StatefulSet"]
    server["spec"]["template"]["spec"]["containers"].append({"name": "exporter", "image": "postgres-exporter"})
    (folder / "cluster.yaml").write_text(dump_yaml(objects))
    return simulate_for_monitoring(load(path))


def away(pod):
    selector = {"pods": {"default": [pod]}}
    return {"kind": "PodChaos", "action": "pod-failure", "selector": selector, "at": "1h", "duration": "3h"}


def values(run, pod, metric, *hours, tag="v0.17.1"):
    endpoint = ScrapeEndpoint(
        pod=list(run.state.pod_names).index(pod), container="exporter", image=f"postgres-exporter:{tag}"
    )
    series = REPLICATION_METRICS.metrics[f"pg_replication_{metric}"](run, endpoint)
    return [value for one in series for value in one.signal.at(np.array(hours) * HOUR_S).tolist()]


def about(*expected):
    return pytest.approx(list(expected), nan_ok=True)


def test_a_standby_without_its_primary_shows_no_lag_but_an_old_replay(tmp_path):
    run = run_with(tmp_path, replicated(**LAG), away("pg-0"))
    assert values(run, "pg-1", "is_replica", 0.5, 2, 5) == [1, 1, 1]
    assert values(run, "pg-1", "lag_seconds", 0.5, 2, 5) == [3, 0, 3]
    assert values(run, "pg-1", "last_replay_seconds", 0.5, 2, 5) == about(3, 3 + HOUR_S, 3)
    assert values(run, "pg-1", "lag_seconds", 0.5, 2, 5, tag="v0.13.2") == about(3, 3 + HOUR_S, 3)
    assert values(run, "pg-1", "last_replay_seconds", 2, tag="v0.15.0") == []
    assert values(run, "pg-0", "lag_seconds", 0.5, 2, 5) == about(0, NAN, 0)


def test_after_a_failover_the_old_primary_is_the_standby(tmp_path):
    run = run_with(tmp_path, replicated(**LAG, failover=["20m", "40m"]), away("pg-0"))
    assert values(run, "pg-1", "is_replica", 1.49, 1.51, 5) == [1, 0, 0]
    assert values(run, "pg-0", "is_replica", 0.5, 5) == [0, 1]
    assert values(run, "pg-1", "slots_active", 1.49, 2, 5) == about(NAN, 0, 1)


@pytest.mark.parametrize(
    ("store", "active", "kept_s"),
    [({}, 0, 2 * HOUR_S), ({"maxSlotWalKeep": "768Mi"}, 0, NAN), ({"slotTimeout": "90m"}, NAN, NAN)],
)
def test_a_slot_keeps_wal_until_its_standby_is_back_or_the_run_gives_it_up(tmp_path, store, active, kept_s):
    run = run_with(tmp_path, replicated(**store), away("pg-1"))
    dropped_s = [event.time_s for event in run.timeline.events if event.reason == "SlotDropped"]
    assert dropped_s == pytest.approx([2.5 * HOUR_S] if store else [])
    assert values(run, "pg-0", "slots_active", 0.5, 2.49, 3, 5) == about(1, 0, active, 1)
    kept_bytes = values(run, "pg-0", "slots_pg_wal_lsn_diff", 0.5, 2.49, 3, 5)
    assert [one / WAL_RATE_BYTES for one in kept_bytes] == about(0, 1.49 * HOUR_S, kept_s, 0)


@pytest.mark.parametrize(
    ("stores", "roles", "slots"),
    [([], [], []), ([{"name": "alone", **PG}], [0], []), ([{"name": "no WAL", "replicas": 1, **PG}], [0], [1])],
)
def test_what_the_model_does_not_say_has_no_series(tmp_path, stores, roles, slots):
    run = run_with(tmp_path, {"stores": stores})
    metrics = ("is_replica", "slots_active", "slots_pg_wal_lsn_diff")
    assert [values(run, "pg-0", metric, 1) for metric in metrics] == [roles, slots, []]
