"""The quota, retention and replication slots in a store's manifests decide what its data fills, and when."""

import json
import math

import pytest

import gxsim
from gxsim.analysis.base.state.initial_state import build_unscheduled_state
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.failures.lose.report.table import LossWording
from gxsim.kube.datastores.resolution import find_stores
from gxsim.model.base.notes import GapReason
from tests.support import builders as b
from tests.support.cases import datastores as d
from tests.support.cases.storage import DAY_S, GI

DATA = {"name": "data", "namespace": "shop", "workload": "*db", "perDay": ["1Gi", "1Gi"]}
WAL = DATA | {"name": "WAL", "perDay": ["10Gi", "10Gi"], "retention": "1h"}
PVC_SPEC = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "30Gi"}}}


def server(image, *args, **variables):
    return b.stateful_set(
        "shop/db", replicas=1, containers=[d.container(image, args=args, **variables)], storage=PVC_SPEC
    )


def prometheus_resource(**spec):
    return d.custom_resource(
        "monitoring.coreos.com/v1", "Prometheus", storage={"volumeClaimTemplate": {"spec": PVC_SPEC}}, **spec
    )


def write_usage(tmp_path, days):
    """Write the history of a PVC that has gained 0.1Gi a day, and now holds 1.5Gi."""
    values = [
        [1767225600 + step * DAY_S / 4, str((1.5 + 0.1 * (step / 4 - days)) * GI)] for step in range(4 * days + 1)
    ]
    metric = {"__name__": "kubelet_volume_stats_used_bytes", "namespace": "shop", "persistentvolumeclaim": "data-db-0"}
    data = {"resultType": "matrix", "result": [{"metric": metric, "values": values}]}
    path = tmp_path / "usage.json"
    path.write_text(json.dumps({"status": "success", "data": data}))
    return path


def forecast(tmp_path, store, *files):
    return gxsim.forecast(d.load_manifests(tmp_path, [store], *files), horizon_days=365, paths=10)


def find_full_days(result):
    rows = result.tables["disks"].rows()
    return {row["kind"]: round(row["p50_full_days"]) for row in rows if row["p50_full_days"] not in (None, math.inf)}


@pytest.mark.parametrize(
    ("store", "full_days"),
    [
        (server("etcd"), {"etcd": 2}),
        (server("etcd", "--quota-backend-bytes=0"), {"etcd": 2}),
        (server("etcd", ETCD_QUOTA_BACKEND_BYTES=8 * 2**30), {"etcd": 8}),
        (server("etcd", "--quota-backend-bytes", "-1"), {"volume": 30}),
        (server("prometheus"), {}),
        (server("prometheus", "--storage.tsdb.retention.time=1y"), {"volume": 30}),
        (server("prometheus", "--storage.tsdb.retention.time=$(UNSET)"), {"volume": 30}),
        (server("prometheus", "--storage.tsdb.retention.size=27GiB"), {}),
        (server("prometheus", "--storage.tsdb.retention.size=50GB"), {"volume": 30}),
        (prometheus_resource(), {}),
        (prometheus_resource(retention="26w"), {"volume": 30}),
    ],
)
def test_only_the_real_limit_fills_and_is_enlarged(tmp_path, store, full_days):
    result = forecast(tmp_path, store, d.write_model(tmp_path, growth=[DATA]))
    assert find_full_days(result) == full_days
    assert [purchase.row.kind for purchase in result.purchases] == list(full_days)


def test_a_computed_quota_is_unknown(tmp_path):
    slow = d.write_model(tmp_path, growth=[DATA | {"perDay": ["1Mi", "1Mi"]}])
    result = forecast(tmp_path, server("etcd", "--quota-backend-bytes=$(QUOTA)"), slow)
    assert (result.verdict, [gap.reason for gap in result.gaps]) == (Verdict.UNKNOWN, [GapReason.UNREAD_QUOTA])
    assert forecast(tmp_path, server("etcd"), slow).verdict is Verdict.OK


def test_the_model_overrides_quota_and_retention(tmp_path):
    stores = [{"name": "etcd", "namespace": "shop", "workload": "db", "quota": "4Gi"}]
    model = d.write_model(tmp_path, growth=[DATA | {"retention": "90d"}], stores=stores)
    assert find_full_days(forecast(tmp_path, server("etcd", "--quota-backend-bytes=-1"), model)) == {"etcd": 4}
    assert find_full_days(forecast(tmp_path, server("prometheus"), model)) == {"volume": 30}


@pytest.mark.parametrize(
    ("store", "full_days"),
    [
        (server("etcd"), {"etcd": 5}),
        (server("prometheus"), {}),
        (server("prometheus", "--storage.tsdb.retention.time=1y"), {"volume": 285}),
        pytest.param(server("prometheus", "--storage.tsdb.retention.time=2d"), {"volume": 285}, id="rising ingestion"),
    ],
)
def test_measured_growth_ends_at_the_limit_of_its_store(tmp_path, store, full_days):
    result = forecast(tmp_path, store, write_usage(tmp_path, days=7))
    assert {limit.kind: round(limit.days[1]) for limit in result.trends.reached} == find_full_days(result) == full_days


@pytest.mark.parametrize(
    ("spec", "expected"),
    [
        ({}, [("shop/db-1", 19)]),
        ({"walStorage": {"size": "90Gi"}}, [("shop/db-1-wal", 9)]),
        (
            {"walStorage": {"size": "90Gi"}, "postgresql": {"parameters": {"max_slot_wal_keep_size": "20GB"}}},
            [("shop/db-1-wal", math.inf)],
        ),
        ({"replicationSlots": {"highAvailability": {"enabled": False}}}, []),
    ],
)
def test_the_slot_of_a_failed_standby_fills_the_wal_volume(tmp_path, spec, expected):
    result = forecast(tmp_path, d.cloudnative_pg(**spec), d.write_model(tmp_path, growth=[DATA, WAL]))
    assert [(standby.claim, standby.claim_days[1]) for standby in result.lost_standbys] == expected


def test_patroni_drops_the_slot_in_time(tmp_path):
    patroni = server("spilo-17")
    patroni["spec"]["replicas"] = 2
    [standby] = forecast(tmp_path, patroni, d.write_model(tmp_path, growth=[WAL])).lost_standbys
    assert standby.claim_days[1] == math.inf


@pytest.mark.parametrize(("declared", "days"), [({}, 90), ({"retention": "15d"}, 15)])
def test_any_declared_retention_of_samples_overrides_the_flag(tmp_path, declared, days):
    samples = {"namespace": "shop", "workload": "db", "series": [], **declared}
    model = d.write_model(tmp_path, monitoring={"store": samples})
    case = d.load_manifests(tmp_path, [server("prometheus", "--storage.tsdb.retention.time=90d")], model)
    [store] = find_stores(build_unscheduled_state(case), case.model)
    assert store.limits.retention_s == days * DAY_S


@pytest.mark.parametrize(("growth", "days"), [(DATA, [8]), (DATA | {"retention": "3d"}, [])])
def test_etcd_is_down_from_its_quota_on(tmp_path, growth, days):
    objects = [server("etcd", ETCD_QUOTA_BACKEND_BYTES=8 * 2**30), b.service("shop/db")]
    scenario = b.document("Scenario", horizon="10d")
    result = gxsim.run(d.load_manifests(tmp_path, [*objects, scenario], d.write_model(tmp_path, growth=[growth])))
    assert [round(impact.outage.start_s / DAY_S) for impact in result.impacts if impact.is_down] == days


@pytest.mark.slow
def test_a_primary_with_a_full_wal_volume_is_not_said_to_carry_on(tmp_path):
    model = d.write_model(tmp_path, growth=[WAL])
    case = d.load_manifests(tmp_path, [d.cloudnative_pg(walStorage={"size": "1Gi"})], model)
    wording = LossWording(gxsim.lose(case, "b", duration_s=7200))
    rows = list(map(wording.describe, wording.impacts))
    assert any("db-rw is also down" in row.why for row in rows)
