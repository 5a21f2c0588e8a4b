"""Members that are Ready only with their peers do not return from a full stop under OrderedReady."""

import pytest

import gxsim
from gxsim.analysis.fit.placement.place import place_case
from gxsim.kube.datastores.availability import PeerNeed
from gxsim.kube.datastores.resolution import find_stores
from gxsim.kube.kubelet.peer_waits import PeerWaits
from tests.support import builders as b
from tests.support import small_runs
from tests.support.answers import risks
from tests.support.cases import datastores as d

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

ETCD_MEMBERS = ",".join(f"db-{n}=http://db-{n}.db:2380" for n in range(3))
ONCE = "[ -f /tmp/.es_start_file ] || curl -f localhost:9200/_cluster/health && touch /tmp/.es_start_file"
SIDECAR_PROBE = {"httpGet": {"path": "/ready", "port": 80}}


def rabbitmq(check="check_running", policy="OrderedReady", conf=d.CLUSTERED_RABBITMQ, **variables):
    probe = {"exec": {"command": ["rabbitmq-diagnostics", "-q", check]}}
    objects = d.store(d.container("rabbitmq:4", **variables) | {"readinessProbe": probe}, conf=conf)
    next(obj for obj in objects if obj["kind"] == "StatefulSet")["spec"]["podManagementPolicy"] = policy
    return objects


def etcd(path, **variables):
    return d.store(d.container("etcd", **variables) | {"readinessProbe": {"httpGet": {"path": path, "port": 2381}}})


def probed(image, probe, policy="OrderedReady", **options):
    """Build a store whose *probe* is a path, a port or a shell command."""
    if isinstance(probe, int):
        handler = {"tcpSocket": {"port": probe}}
    elif probe.startswith("/"):
        handler = {"httpGet": {"path": probe, "port": 8080}}
    else:
        handler = {"exec": {"command": ["sh", "-c", probe]}}
    objects = d.store(d.container(image) | {"readinessProbe": handler}, **options)
    next(obj for obj in objects if obj["kind"] == "StatefulSet")["spec"]["podManagementPolicy"] = policy
    return objects


def kafka(port, roles="broker,controller"):
    return d.store(
        d.container("apache/kafka:4", KAFKA_PROCESS_ROLES=roles) | {"readinessProbe": {"tcpSocket": {"port": port}}}
    )


def kill(*pods):
    return {
        "kind": "PodChaos",
        "action": "pod-kill",
        "selector": {"pods": {"shop": [f"db-{n}" for n in pods]}},
        "at": "0s",
    }


def scale(replicas, at):
    selector = {"workloads": ["sts/db"]}
    return {
        "kind": "Operation",
        "action": "scale",
        "selector": selector,
        "parameters": {"replicas": replicas},
        "at": at,
    }


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("objects", "faults", "down"),
    [
        (rabbitmq(), [kill(0, 1, 2)], 3),
        (rabbitmq(), [kill(0, 1)], 0),
        (rabbitmq(), [scale(0, "1m"), scale(3, "10m")], 0),  # The first pod is the last to stop.
        (etcd("/health", ETCD_INITIAL_CLUSTER=ETCD_MEMBERS), [scale(0, "1m"), scale(3, "10m")], 3),
        (rabbitmq(policy="Parallel"), [kill(0, 1, 2)], 0),
        (rabbitmq(RABBITMQ_FORCE_BOOT="yes"), [kill(0, 1, 2)], 3),
        (probed("opensearch", "/_cluster/health"), [kill(0, 1, 2)], 3),
        (probed("opensearch", "/_cluster/health"), [kill(0)], 0),
        (probed("opensearch", "/_cluster/health"), [scale(0, "1m"), scale(3, "10m")], 3),
        (probed("opensearch", "/_cluster/health", "Parallel"), [kill(0, 1, 2)], 0),
        (probed("opensearch", "/unknown"), [kill(0, 1, 2)], 0),
    ],
)
def test_only_an_ordered_start_after_a_full_stop_is_stuck(tmp_path, objects, faults, down):
    result = small_runs.run(tmp_path, [*map(b.node, "abc"), *objects], faults, "30m")
    assert sum(result.tables["unrecovered"].columns["pods"]) == down


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("probe", "is_ready"),
    [("curl -f localhost:9200/_cluster/health", False), (ONCE, True), ("/_cluster/health?local=true", True)],
)
def test_a_running_member_is_unready_while_it_lacks_a_majority(tmp_path, probe, is_ready):
    outage = kill(1, 2) | {"action": "pod-failure", "duration": "10m"}
    objects = [*map(b.node, "abc"), *probed("elasticsearch", probe, "Parallel")]
    timeline = small_runs.run(tmp_path, objects, [outage], "30m").timeline
    pod = timeline.state.pod_names.index("db-0")
    assert [bool(timeline.at("pod_ready", time_s)[pod]) for time_s in (300, 1700)] == [is_ready, True]


@pytest.mark.slow
def test_members_that_were_scaled_away_do_not_count(tmp_path):
    outage = kill(2) | {"action": "pod-failure", "at": "10m", "duration": "10m"}
    objects = [*map(b.node, "abcde"), *probed("opensearch", "/_cluster/health", on="abcde")]
    timeline = small_runs.run(tmp_path, objects, [scale(3, "1m"), outage], "20m").timeline
    assert timeline.at("pod_ready", 900)[timeline.state.pod_names.index("db-0")]


@pytest.mark.slow
def test_a_member_that_waits_for_a_quorum_still_counts_as_up(tmp_path):
    result = gxsim.lose(d.load(tmp_path, probed("cockroach", "/health?ready=1", on="aab")), "a", advise=False)
    assert "but has 1 left" in risks(result)[0].why


@pytest.mark.parametrize(
    ("objects", "need"),
    [
        (rabbitmq(), PeerNeed.ALWAYS),
        (rabbitmq("status"), PeerNeed.ALWAYS),
        (rabbitmq("ping"), PeerNeed.NONE),
        (rabbitmq(conf="log.console = true"), PeerNeed.NONE),
        (probed("rabbitmq", 5672, conf=d.CLUSTERED_RABBITMQ, declare="forceBoot=true"), PeerNeed.ALWAYS),
        (etcd("/health"), PeerNeed.ALWAYS),
        (etcd("/readyz"), PeerNeed.ALWAYS),
        (etcd("/health?serializable=true"), PeerNeed.NONE),
        (etcd("/livez"), PeerNeed.NONE),
        (probed("elasticsearch", "/_cluster/health?wait_for_status=green"), PeerNeed.ALWAYS),
        (probed("elasticsearch", ONCE), PeerNeed.AT_START),
        (probed("elasticsearch", "/"), PeerNeed.NONE),
        (probed("opensearch", 9200), PeerNeed.NONE),
        (probed("opensearch", "/_cluster/health", labels={"app.kubernetes.io/component": "data"}), PeerNeed.NONE),
        (probed("consul", "curl http://127.0.0.1:8500/v1/status/leader | grep -E '\".+\"'"), PeerNeed.ALWAYS),
        (probed("consul", "consul members"), PeerNeed.NONE),
        (kafka(9092), PeerNeed.AT_START),
        (kafka("client"), PeerNeed.AT_START),
        (kafka(9093), PeerNeed.NONE),
        (kafka(9092, roles="broker"), PeerNeed.NONE),
        (probed("confluentinc/cp-kafka:7.4.0", 9092), PeerNeed.NONE),  # It relies on ZooKeeper.
        (probed("zookeeper", "zkServer.sh status"), PeerNeed.ALWAYS),
        (probed("zookeeper", '[ "$(echo ruok | nc localhost 2181)" = imok ]'), PeerNeed.NONE),
        (probed("zookeeper", "sh /conf/db.conf", conf="echo srvr | nc localhost 2181 | grep Mode"), PeerNeed.ALWAYS),
        (probed("cockroach", "/health?ready=1"), PeerNeed.ALWAYS),
        (probed("cockroach", "/health"), PeerNeed.NONE),
        (probed("cockroach", "ready.sh"), PeerNeed.UNKNOWN),
        (probed("cockroach", "ready.sh", declare="probeNeedsPeers=false"), PeerNeed.NONE),
        (probed("vault", "ready.sh", declare="probeNeedsPeers=true"), PeerNeed.ALWAYS),
        (probed("postgres:17", "ready.sh"), PeerNeed.NONE),
        (d.store(d.container("cockroach"), b.container("backup", readinessProbe=SIDECAR_PROBE)), PeerNeed.NONE),
    ],
)
def test_probes_are_classified_by_the_catalogue(tmp_path, objects, need):
    [store] = find_stores(place_case(d.load(tmp_path, objects)).state)
    assert store.peer_need is need


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("probe", "policy", "is_reported"),
    [
        ("/health?ready=1", "OrderedReady", True),
        ("ready.sh", "OrderedReady", True),
        ("/health", "OrderedReady", False),
        ("/health?ready=1", "Parallel", False),
    ],
)
def test_check_reports_the_deadlock(tmp_path, probe, policy, is_reported):
    rules = gxsim.check(d.load(tmp_path, probed("cockroach", probe, policy))).tables["findings"].columns["rule"]
    assert ("startup-cycle" in rules) == is_reported


@pytest.mark.slow_variations
@pytest.mark.parametrize(("old_check", "is_reported"), [("ping", True), ("status", False)])
def test_diff_reports_only_a_new_deadlock(tmp_path, old_check, is_reported):
    old = b.write_yaml(tmp_path / "old.yaml", [*map(b.node, "abc"), *rabbitmq(old_check)])
    new = b.write_yaml(tmp_path / "new.yaml", [*map(b.node, "abc"), *rabbitmq()])
    assert ("startup-cycle" in gxsim.diff(old, new).findings.columns["rule"]) == is_reported


def test_members_are_checked_again_only_if_they_may_have_changed(tmp_path, monkeypatch):
    objects = [*probed("cockroach", "/health?ready=1"), *b.running(b.deployment("shop/web", 1), "a")]
    state = place_case(d.load(tmp_path, objects)).state.copy()
    waits, checks = PeerWaits(state), []
    waits.reconcile(state, 0.0)
    monkeypatch.setattr(waits, "_find_waiting", lambda state: checks.append(state) or set())

    def is_checked():
        checks.clear()
        waits.reconcile(state, 1.0)
        return bool(checks)

    state.crash(state.pod_names.index("web-5d9c-0"))
    assert not is_checked()
    state.crash(state.pod_names.index("db-1"))
    assert is_checked()
    state.fail(state.node_index["c"])
    assert is_checked()
    state.touch_owner(0)
    assert is_checked()
    assert not is_checked()
