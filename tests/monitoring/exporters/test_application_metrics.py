"""The metrics of channels, HTTP servers and databases, and the flags of kube-state-metrics."""

from dataclasses import replace

import numpy as np
import pytest
import yaml

from gxsim.analysis.inputs.case import load
from gxsim.analysis.questions.scenario.monitored import simulate_for_monitoring
from gxsim.monitoring.base.signals import constant, step_signal
from gxsim.monitoring.diagnosis.known_metrics import explain_unknown
from gxsim.monitoring.exporters.channel_flow import compute_flow, oldest_age_s, simulate_queue
from gxsim.monitoring.exporters.databases import DATABASE_EXPORTERS
from gxsim.monitoring.exporters.kube_state.server import KUBE_STATE_OBJECTS, KUBE_STATE_TELEMETRY
from tests.support.cases.monitoring import CLUSTER, ROOM, endpoint_of, plain, replica_of, run_of, small_workload
from tests.support.paths import ROOT

GX = ROOT / "scenarios/gx"
BACKEND = "backend-mainnet"


def documented_run(folder, *faults, model="model.yaml", **spec):
    spec |= {
        "manifests": [str(GX / name) for name in ("cluster", "fabric", "backend", "monitoring")],
        "model": str(GX / model),
        "placement": str(GX / "placement/documented.yaml"),
        "faults": [{"name": "loss", "at": "10m", **one} for one in faults],
    }
    (folder / "scenario.yaml").write_text(yaml.safe_dump(plain("gxsim/v1alpha1", "Scenario", "test", spec=spec)))
    return simulate_for_monitoring(load(folder / "scenario.yaml"))


def values(replica, expression, *minutes):
    times_ms = np.array([replica.run.unix_ms(60.0 * minute) for minute in minutes])
    return replica.engine.evaluate(expression, times_ms).values[0].tolist()


def pod_failure(**selector):
    return {"kind": "PodChaos", "action": "pod-failure", "selector": selector}


def node_stop(name):
    return {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": [name]}}


def test_a_queue_fills_while_nothing_is_served_and_empties_at_the_difference_of_the_rates():
    served, waiting = simulate_queue(constant(10.0), step_signal([100, 200], [0, 30], 30))
    assert waiting.at([50, 200, 225, 250, 900]).tolist() == [0, 1000, 500, 0, 0]
    assert oldest_age_s(constant(10.0), served, 1000.0).at([50, 200, 225, 900]) == pytest.approx(
        [0, 100, 50, 0], abs=0.1
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fault", "falls_behind"),
    [
        (pod_failure(pods={BACKEND: ["postgres-0"]}), False),
        (pod_failure(workloads=[f"{BACKEND}/Deployment/outbox-submitter"]), False),
        (pod_failure(workloads=[f"{BACKEND}/Deployment/projector"]), True),
        (pod_failure(pods={"fabric": ["peer0-org1-0"]}), True),
        (node_stop("srv1089618"), True),
    ],
)
def test_the_lag_of_the_fluid_passes_5_s_when_that_of_the_played_ledger_does(tmp_path, fault, falls_behind):
    run = documented_run(tmp_path, {**fault, "duration": "1h"}, horizon="110m", dataPlane=["ledger"])
    ledger, times_s = run.case.model.ledgers[0], np.arange(0.0, 6600.0, 10.0)
    played, fluid = (
        times_s[compute_flow(one, ledger).projector_lag_s.at(times_s) > 5] for one in (run, replace(run, ledgers=()))
    )
    assert bool(len(played)) == bool(len(fluid)) == falls_behind
    assert fluid[:1] == pytest.approx(played[:1], abs=60)
    assert fluid[-1:] == pytest.approx(played[-1:], abs=300)


@pytest.fixture(scope="module")
def calm(tmp_path_factory):
    return replica_of(documented_run(tmp_path_factory.mktemp("calm"), horizon="1h"))


@pytest.fixture(scope="module")
def storm(tmp_path_factory):
    loss = {**node_stop("srv1089624"), "duration": "10m"}
    spec = {"model": "model-retrying.yaml", "horizon": "40m", "dataPlane": ["traffic"]}
    return replica_of(documented_run(tmp_path_factory.mktemp("storm"), loss, **spec))


@pytest.mark.slow
def test_a_storm_of_retries_shows_in_the_requests_after_the_node_is_back(storm):
    counted = 'sum(rate(http_requests_total{service="svc-identity", status="%s"}[5m]))'
    assert values(storm, counted % "200", 9, 35) == pytest.approx([35, 0], abs=2)
    assert values(storm, counted % "500", 35)[0] > 3 * 35


@pytest.mark.slow
def test_the_durations_are_those_of_the_played_requests(storm):
    mean = "sum(rate(http_request_duration_seconds_sum[5m])) / sum(rate(http_request_duration_seconds_count[5m]))"
    median = "histogram_quantile(0.5, sum by (le) (rate(http_request_duration_seconds_bucket[5m])))"
    assert 0.3 < values(storm, median, 9)[0] < values(storm, mean, 9)[0] < 1


@pytest.mark.slow
@pytest.mark.parametrize(
    ("expression", "is_known"),
    [
        ('http_requests_total{status=~"5.."}', True),
        ('http_requests_total{job="misspelt"}', True),
        ('http_requests_total{code=~"5.."}', False),
        ('http_requests_total{path!="/healthz"}', False),
        ('http_requests_total{status="429"}', False),
        ("http_request_duration_seconds_bucket", False),
        ("pg_database_size_bytes", True),
        ("database_query_duration_seconds_sum", False),
        ("fabric_chaincode_execution_duration_seconds_bucket", False),
        ("ledger_block_processing_time_bucket", True),
        ('pg_stat_activity_count{state="idle"}', False),
        ("fabric_peer_gossip_messages_sent_total", True),
        ("gossip_comm_messages_received", False),
        ("fabric_orderer_raft_data_persistence_duration_seconds_bucket", True),
        ("pg_replication_lag_seconds", True),
        ("pg_replication_last_replay_seconds", False),
        ("pg_replication_slots_active", False),
    ],
)
def test_a_rule_is_not_judged_that_asks_for_what_is_not_simulated_of_a_metric(calm, expression, is_known):
    rule = replace(calm.scraped.prometheus.groups[0].rules[0], expr=expression)
    assert (explain_unknown(calm, rule) == "") == is_known


@pytest.mark.slow
def test_the_documented_name_for_the_phase_of_claims_leads_to_the_real_one(calm):
    rule = replace(calm.scraped.prometheus.groups[0].rules[0], expr="kube_pvc_status_phase")
    assert "meant to be kube_persistentvolumeclaim_status_phase, the rule never fires" in explain_unknown(calm, rule)


@pytest.fixture(scope="module")
def troubled(tmp_path_factory):
    slow = {"kind": "IOChaos", "action": "disk-slow", "selector": {"pods": {"fabric": ["orderer1-0"]}}}
    faults = slow | {"name": "slow", "parameters": {"latency": "100ms"}}, pod_failure(pods={"fabric": ["peer1-org2-0"]})
    return replica_of(documented_run(tmp_path_factory.mktemp("troubled"), *faults, horizon="30m"))


@pytest.mark.slow
def test_a_peer_gossips_with_the_peers_that_work(troubled):
    [blocks] = values(troubled, "max(rate(fabric_ledger_height[5m]))", 9)
    in_organisation = 2 / 4 + blocks  # a pull and its answer, and each block, for the one other peer
    with_three, with_two = (spread / 5 + spread / 4 + 3 * 2 * others / 4 for others, spread in ((3, 9), (2, 4)))
    sent = values(troubled, "max(rate(gossip_comm_messages_sent[5m]))", 9, 25)
    assert sent == pytest.approx([with_three + in_organisation, with_two + in_organisation])
    assert values(troubled, "min(rate(gossip_comm_messages_sent[5m]))", 25) == pytest.approx([with_two])


@pytest.mark.slow
def test_a_slow_disk_shows_in_the_writes_of_blocks_at_its_orderer_alone(troubled):
    rate = "rate(consensus_etcdraft_data_persist_duration_%s[5m])"
    [blocks] = values(troubled, "max(rate(fabric_ledger_height[5m]))", 9)
    slow = "sum({} - ignoring (le) {})".format(rate % "count", rate % 'bucket{le="0.1"}')
    assert values(troubled, slow, 9, 25) == pytest.approx([0, blocks], abs=1e-6)
    assert values(troubled, f"max({rate % 'count'})", 9) == pytest.approx([2 * blocks + 10])  # ten heartbeats
    before_s, after_s = values(troubled, f"sum({rate % 'sum'})", 9, 25)
    assert after_s - before_s == pytest.approx(0.1 * blocks)


@pytest.mark.slow
def test_postgresql_grows_and_commits_as_the_model_says(calm):
    assert values(calm, 'rate(pg_stat_database_xact_commit{database="postgres"}[5m])', 30) == pytest.approx([200])
    assert values(calm, 'deriv(pg_database_size_bytes{database="postgres"}[5m]) * 86400', 30) == pytest.approx([950e6])


@pytest.mark.slow
def test_peers_endorse_each_transaction_as_often_as_the_policy_needs(calm):
    [committed] = values(calm, "max(rate(ledger_transaction_count[5m]))", 30)
    needed = calm.run.case.model.ledgers[0].endorsements
    assert values(calm, "sum(rate(endorser_proposals_received[5m]))", 30) == pytest.approx([needed * committed])


@pytest.mark.slow
def test_a_slow_disk_adds_to_each_synchronous_write_of_a_block(tmp_path):
    slow = {"kind": "IOChaos", "action": "disk-slow", "selector": {"pods": {"fabric": ["peer0-org1-0"]}}}
    replica = replica_of(documented_run(tmp_path, slow | {"parameters": {"latency": "100ms"}}, horizon="30m"))
    mean = "max(rate(ledger_block_processing_time_sum[5m]) / rate(ledger_block_processing_time_count[5m]))"
    before_s, after_s = values(replica, mean, 9, 25)
    assert after_s - before_s == pytest.approx(0.5, abs=0.01)


@pytest.mark.parametrize(
    ("image", "exporter", "address", "metric"),
    [
        ("redis", "oliver006/redis_exporter", ("REDIS_ADDR", "redis://db:6379"), "redis_up"),
        ("mysql", "prom/mysqld-exporter", ("DATA_SOURCE_NAME", "user@tcp(db:3306)/"), "mysql_up"),
        ("mongo", "percona/mongodb_exporter", ("MONGODB_URI", "mongodb://db:27017"), "mongodb_up"),
    ],
)
def test_an_exporter_says_when_its_database_is_away(tmp_path, image, exporter, address, metric):
    server, watcher = small_workload("StatefulSet", "db", serviceName="db"), small_workload("Deployment", "exporter")
    server["spec"]["template"]["spec"]["containers"][0]["image"] = image
    variable = {"name": address[0], "value": address[1]}
    watcher["spec"]["template"]["spec"]["containers"][0] |= {"image": exporter, "env": [variable]}
    ports = [{"name": f"p{port}", "port": port} for port in (6379, 3306, 27017)]
    service = plain("v1", "Service", "db", spec={"selector": {"app": "db"}, "ports": ports})
    fault = {**pod_failure(pods={"default": ["db-0"]}), "at": "10m", "duration": "10m"}
    run = run_of(tmp_path, [plain("v1", "Node", "a", status=ROOM), server, watcher, service], fault)
    endpoint = endpoint_of(run, "exporter", image=exporter)
    [own] = [one for one in DATABASE_EXPORTERS if one.serves(run, endpoint)]
    [series] = own.metrics[metric](run, endpoint)
    assert series.signal.at([0, 900, 3000]).tolist() == [1, 0, 1]


def with_flags(folder, *flags, faults=()):
    server = small_workload("Deployment", "objects")
    server["spec"]["template"]["spec"]["containers"][0]["args"] = list(flags)
    run = run_of(folder, [*CLUSTER, server], *faults)
    return run, endpoint_of(run, "objects", process="kube-state-metrics", image="kube-state-metrics:v2.16.0")


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("flag", "kept", "left_out"),
    [
        ("--resources=nodes,jobs", "kube_node_info", "kube_pod_info"),
        ("--namespaces=other", "kube_node_info", "kube_pod_info"),
        ("--namespaces-denylist=default", "kube_node_info", "kube_pod_info"),
        ("--metric-allowlist=kube_pod_.*", "kube_pod_info", "kube_node_info"),
        ("--metric-denylist=^kube_pod_info$", "kube_pod_status_phase", "kube_pod_info"),
        ("--metric-labels-allowlist=pods=[app]", "kube_pod_labels", "kube_node_labels"),
    ],
)
def test_the_flags_of_kube_state_metrics_choose_its_series(tmp_path, flag, kept, left_out):
    run, endpoint = with_flags(tmp_path, flag)
    assert [bool(list(KUBE_STATE_OBJECTS.metrics[name](run, endpoint))) for name in (kept, left_out)] == [True, False]


def test_the_telemetry_port_counts_watches_that_fail_without_the_api_server(tmp_path):
    away = {"kind": "ComponentChaos", "action": "component-stop", "parameters": {"component": "kube-apiserver"}}
    run, endpoint = with_flags(tmp_path, "--telemetry-port=9000", faults=[{**away, "at": "10m", "duration": "15m"}])
    assert [KUBE_STATE_TELEMETRY.serves(run, endpoint._replace(port=port)) for port in (8080, 9000)] == [False, True]
    _, errors = KUBE_STATE_TELEMETRY.metrics["kube_state_metrics_watch_total"](run, endpoint)
    assert errors.signal.at([600, 3000]) == pytest.approx([0, 20], abs=1)
