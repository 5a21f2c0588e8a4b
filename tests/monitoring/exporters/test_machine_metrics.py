"""Metrics of nodes, kubelets, containers and the control plane."""

import numpy as np
import pytest

from gxsim.analysis.questions.scenario.monitored import simulate_for_monitoring
from gxsim.loader.case import load_case
from gxsim.model.prometheus.prometheus import API_SERVER, ETCD, KUBELET, NODE_EXPORTER, SCHEDULER
from gxsim.monitoring.base.exporter import ScrapeEndpoint
from gxsim.monitoring.base.signals import HISTORY_S, constant, sum_signals
from gxsim.monitoring.exporters.registry import EXPORTERS
from tests.support.small_runs import app, node, stop, write

MI, GI = 2**20, 2**30
SERVERS = [node(f"server-{number}", server=True) for number in (1, 2, 3)]
WORKER = 3
HOST, OWN = ScrapeEndpoint(process=NODE_EXPORTER, node=WORKER), ScrapeEndpoint(process=KUBELET, node=WORKER)
CADVISOR, PROBES = OWN._replace(path="/metrics/cadvisor"), OWN._replace(path="/metrics/probes")
ON_WORKER, OF_WEB = {"nodes": ["worker"]}, {"workloads": ["web"]}
USAGE = {"namespace": "default", "workload": "web", "cpu": "200m", "memory": "100Mi", "source": "a test"}


def web(**pod):
    objects = app("web", 1, nodeSelector={"kubernetes.io/hostname": "worker"}, **pod)
    resources = {"requests": {"cpu": "100m", "memory": "200Mi"}, "limits": {"cpu": "1", "memory": "500Mi"}}
    objects[0]["spec"]["template"]["spec"]["containers"][0]["resources"] = resources
    return objects


def fault(kind, action, selector=None, at="10m", duration="10m", **parameters):
    own = {"kind": kind, "action": action, "at": at, "duration": duration, "parameters": parameters}
    return own | ({"selector": selector} if selector else {})


@pytest.fixture
def played(tmp_path):
    def run(*faults, objects=None, **model):
        cluster = [*SERVERS, node("worker"), *(objects or web())]
        return simulate_for_monitoring(load_case(write(tmp_path, cluster, faults, "1h", **model)))

    return run


def exporter_of(run, endpoint):
    [exporter] = [exporter for exporter in EXPORTERS if exporter.serves(run, endpoint)]
    return exporter


def signals(run, endpoint, name, **labels):
    exposed = exporter_of(run, endpoint).metrics[name](run, endpoint)
    return [one.signal for one in exposed if all(one.labels.get(key, "") == value for key, value in labels.items())]


def values(run, endpoint, name, minutes, **labels):
    [signal] = signals(run, endpoint, name, **labels)
    return pytest.approx(signal.at(60.0 * np.array(minutes)).tolist(), nan_ok=True, abs=1e-6)


def rates(run, endpoint, name, minutes, **labels):
    signal = sum_signals(signals(run, endpoint, name, **labels))
    return pytest.approx(signal.slopes[signal.pieces_at(60.0 * np.array(minutes))].tolist())


def answers(run, endpoint, minutes):
    return exporter_of(run, endpoint).answers(run, endpoint).at(60.0 * np.array(minutes)).tolist()


@pytest.mark.slow
def test_every_signal_is_well_formed_and_no_counter_falls_between_its_resets(played):
    run = played(
        stop("0s", "5m", nodes=["server-1"]),
        fault("StressChaos", "cpu-stress", ON_WORKER, cores="9"),
        fault("StressChaos", "memory-stress", OF_WEB, at="0s", size="1Gi", time="5m"),
        fault("IOChaos", "disk-fill", ON_WORKER, percent="100%", rate="1Gi"),
        fault("NetworkChaos", "partition", {"nodes": ["server-2"]}, at="30m"),
        objects=[*web(), *app("coredns", 1)],
        usage=[USAGE],
    )
    processes = (API_SERVER, ETCD, SCHEDULER, "kube-controller-manager", "kube-proxy")
    endpoints = [HOST, OWN, CADVISOR, PROBES, ScrapeEndpoint(pod=0, process="coredns")]
    endpoints += [ScrapeEndpoint(process=process, node=row) for process in processes for row in (-1, 0, 1)]
    for endpoint in endpoints:
        for name, metric in exporter_of(run, endpoint).metrics.items():
            exposed = list(metric(run, endpoint))
            assert len({tuple(sorted(one.labels.items())) for one in exposed}) == len(exposed), name
            for _, (times_s, _, slopes) in exposed:
                assert times_s[0] == -HISTORY_S, name
                assert (np.diff(times_s, append=1e9) > 0).all(), name
                assert not name.endswith("_total") or (slopes >= 0).all(), name


@pytest.mark.slow
def test_a_sum_of_many_signals_is_that_of_all():
    assert sum_signals(constant(number) for number in range(2000)).values.tolist() == [1999000.0]


def test_a_stress_of_a_node_fills_its_cores_and_the_rest_waits(played):
    run = played(fault("StressChaos", "cpu-stress", ON_WORKER, workers=10), usage=[USAGE])
    assert rates(run, HOST, "node_cpu_seconds_total", [5, 15, 25], mode="idle") == [3.8, 0, 3.8]
    assert values(run, HOST, "node_load1", [5, 10.5, 15, 25]) == [0.2, 5.2, 10.2, 0.2]


def test_counters_of_a_host_begin_anew_with_a_boot_but_not_after_a_partition(played):
    run = played(stop("10m", "10m", nodes=["worker"]), fault("NetworkChaos", "partition", ON_WORKER, at="30m"))
    assert values(run, HOST, "node_cpu_seconds_total", [21, 50], cpu="0", mode="idle") == [60, 1800]
    assert values(run, HOST, "node_boot_time_seconds", [50]) == [run.case.began_unix_s + 1200]


def test_a_container_that_wants_more_than_its_limit_is_throttled(played):
    run = played(fault("StressChaos", "cpu-stress", OF_WEB, cores="2"), usage=[USAGE])
    assert rates(run, CADVISOR, "container_cpu_usage_seconds_total", [5, 15], container="web") == [0.2, 1]
    assert rates(run, CADVISOR, "container_cpu_cfs_throttled_periods_total", [5, 15], container="web") == [0, 10]


def test_a_container_that_its_node_starves_is_not_throttled(played):
    stresses = [fault("StressChaos", "cpu-stress", selector, cores="8") for selector in (OF_WEB, ON_WORKER)]
    run = played(*(stress | {"name": f"stress-{number}"} for number, stress in enumerate(stresses)))
    assert rates(run, CADVISOR, "container_cpu_usage_seconds_total", [15], container="web") == [4 * 100 / 1100]
    assert rates(run, CADVISOR, "container_cpu_cfs_throttled_periods_total", [15], container="web") == [0]


@pytest.mark.slow_variations
@pytest.mark.parametrize("usage", [[USAGE], [USAGE | {"memoryPerDay": "5Gi"}], []])
def test_the_working_set_is_at_the_limit_when_the_kernel_kills(played, usage):
    run = played(fault("StressChaos", "memory-stress", OF_WEB, size="1Gi", time="10m"), usage=usage)
    kills_s = [event.time_s for event in run.timeline.events if event.reason == "OOMKilling"]
    [used] = signals(run, CADVISOR, "container_memory_working_set_bytes", container="web")
    assert len(kills_s) > 1
    assert used.at(np.array(kills_s) - 1.0) == pytest.approx(498 * MI, abs=MI)


def test_a_pod_of_unknown_usage_shows_half_of_its_request(played):
    assert values(played(), CADVISOR, "container_memory_working_set_bytes", [5], container="web") == [100 * MI]


def test_memory_of_a_node_comes_back_when_the_kernel_ends_the_stress(played):
    objects = web(priorityClassName="system-node-critical")
    stress = fault("StressChaos", "memory-stress", ON_WORKER, duration="40m", size="16Gi", time="16m")
    run = played(stress, objects=objects, usage=[USAGE])
    free = 8 * GI - 100 * MI
    assert values(run, HOST, "node_memory_MemAvailable_bytes", [5, 14, 30]) == [free, free - 4 * GI, free]


@pytest.mark.slow
def test_a_disk_fills_at_the_rate_of_the_fault_and_the_kubelet_counts_its_eviction(played):
    run = played(fault("IOChaos", "disk-fill", ON_WORKER, percent="100%", rate="256Mi", inodes="50%"))
    assert values(run, HOST, "node_filesystem_avail_bytes", [5, 11, 19, 25]) == [80 * GI, 65 * GI, 0, 80 * GI]
    assert values(run, HOST, "node_filesystem_files_free", [5, 15, 25]) == [5 * MI, 2.5 * MI, 5 * MI]
    assert values(run, OWN, "kubelet_evictions", [5, 25], eviction_signal="nodefs.available") == [np.nan, 1]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("signal", "filling", "pod", "kubelet"),
    [
        ("nodefs.inodesFree", {"percent": "30%", "inodes": "99%"}, {}, {"inodesFree": 0.05}),
        ("imagefs.available", {"percent": "88%"}, {}, {"nodefsAvailable": 0.1, "imagefsAvailable": 0.15}),
        ("emptydirfs.limit", {"size": "2Gi"}, {"volumes": [{"name": "tmp", "emptyDir": {"sizeLimit": "1Gi"}}]}, {}),
    ],
)
def test_an_eviction_is_counted_under_the_signal_that_caused_it(played, signal, filling, pod, kubelet):
    kind = ("PodChaos", "pod-disk-fill", OF_WEB) if pod else ("IOChaos", "disk-fill", ON_WORKER)
    run = played(fault(*kind, rate="256Mi", **filling), objects=web(**pod), kubelet=kubelet)
    evictions = exporter_of(run, OWN).metrics["kubelet_evictions"](run, OWN)
    assert [one.labels for one in evictions] == [{"eviction_signal": signal}]


def test_a_network_volume_has_grown_before_the_run_and_stops_at_its_size(played):
    spec = {"accessModes": ["ReadWriteOnce"], "storageClassName": "disk", "resources": {"requests": {"storage": "1Gi"}}}
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"}, "spec": spec}
    disk = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "disk"}}
    objects = [claim, disk | {"provisioner": "ebs.csi.aws.com"}]
    objects += web(volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}])
    growth = {"name": "rows", "namespace": "default", "workload": "web", "source": "a test"}
    run = played(objects=objects, growth=[growth | {"perDay": ["1440Mi", "1440Mi"], "level": ["1000Mi", "1000Mi"]}])
    expected = [0, 940 * MI, 1010 * MI, GI]
    assert values(run, OWN, "kubelet_volume_stats_used_bytes", [-2000, -60, 10, 50]) == expected


def test_slow_disks_lost_packets_and_a_wrong_clock_show_at_their_node(played):
    run = played(
        fault("IOChaos", "disk-slow", ON_WORKER, latency="2s"),
        fault("NetworkChaos", "loss", ON_WORKER, loss="5%"),
        fault("TimeChaos", "clock-skew", ON_WORKER, offset="-3s"),
    )
    assert rates(run, HOST, "node_disk_io_time_seconds_total", [5, 15]) == [0.02, 1]
    assert rates(run, HOST, "node_network_receive_errs_total", [5, 15]) == [0, 50]
    assert values(run, HOST, "node_timex_offset_seconds", [5, 15, 25]) == [0, -3, 0]


def test_probes_fail_while_a_pod_does_not_answer(played):
    run = played(fault("PodChaos", "pod-unresponsive", OF_WEB))
    assert rates(run, PROBES, "prober_probe_total", [5, 15], result="failed") == [0, 0.1]


@pytest.mark.parametrize(("is_one", "expected"), [(True, [1, 0, 1]), (False, [1, 1, 1])])
def test_an_api_server_ends_with_its_kubelet_only_where_they_are_one_process(played, is_one, expected):
    run = played(fault("NodeChaos", "kubelet-stop", {"nodes": ["server-1"]}), controlPlane={"singleProcess": is_one})
    assert answers(run, ScrapeEndpoint(process=KUBELET, node=0), [5, 15, 25]) == [1, 0, 1]
    assert answers(run, ScrapeEndpoint(process=API_SERVER, node=0), [5, 15, 25]) == expected


def test_a_kubelet_refuses_scrapes_two_minutes_after_the_last_api_server_has_stopped(played):
    run = played(fault("ComponentChaos", "component-stop", component=API_SERVER))
    assert answers(run, OWN, [11, 13, 21]) == [1, 0, 1]
    assert rates(run, OWN, "rest_client_requests_total", [5, 15], code="<error>") == [0, 2]


@pytest.mark.parametrize(("action", "code", "rate"), [("quorum-loss", "504", 20), ("etcd-nospace", "500", 10)])
def test_an_api_server_answers_scrapes_while_etcd_fails_its_requests(played, action, code, rate):
    run, server = played(fault("ComponentChaos", action)), ScrapeEndpoint(process=API_SERVER, node=0)
    assert answers(run, server, [15]) == [1]
    assert rates(run, server, "apiserver_request_total", [5, 15, 25], code=code) == [0, rate, 0]


def test_slow_disks_of_etcd_slow_its_fsync_and_the_writes_of_the_api(played):
    run = played(fault("IOChaos", "disk-slow", {"nodes": ["server-1", "server-2"]}, latency="1500ms"))
    server, member = ScrapeEndpoint(process=API_SERVER, node=2), ScrapeEndpoint(process=ETCD, node=0)
    assert rates(run, server, "apiserver_request_sli_duration_seconds_bucket", [5, 15], le="1") == [20, 10]
    assert rates(run, member, "etcd_disk_wal_fsync_duration_seconds_bucket", [5, 15], le="1.024") == [10, 0]


def test_a_delay_counts_twice_in_the_round_trips_to_both_peers(played):
    run = played(fault("NetworkChaos", "delay", {"nodes": ["server-1"]}, latency="100ms"))
    member = ScrapeEndpoint(process=ETCD, node=0)
    assert rates(run, member, "etcd_network_peer_round_trip_time_seconds_sum", [15]) == [2 * 0.2005 / 5]


def test_the_last_member_of_etcd_has_no_leader_and_counts_the_next(played):
    run = played(stop("10m", "10m", nodes=["server-1", "server-2"]))
    member = ScrapeEndpoint(process=ETCD, node=2)
    assert values(run, member, "etcd_server_has_leader", [5, 15, 25]) == [1, 0, 1]
    assert values(run, member, "etcd_server_leader_changes_seen_total", [5, 25]) == [1, 2]


def test_another_scheduler_leads_after_a_loss_and_has_the_pods_that_wait(played):
    run = played(stop("10m", None, nodes=["server-1", "worker"]))
    scheduler = ScrapeEndpoint(process=SCHEDULER, node=1)
    assert values(run, scheduler, "leader_election_master_status", [5, 15]) == [0, 1]
    assert values(run, scheduler, "scheduler_pending_pods", [5, 30]) == [0, 1]


def test_the_api_of_metrics_server_is_unavailable_without_its_pods(played):
    objects = app("metrics-server", 1)
    for one in objects:
        one["metadata"]["namespace"] = "kube-system"
    run = played(fault("PodChaos", "pod-failure", {"namespaces": ["kube-system"]}), objects=objects)
    assert values(run, ScrapeEndpoint(process=API_SERVER), "aggregator_unavailable_apiservice", [5, 15, 40]) == [
        0,
        1,
        0,
    ]
