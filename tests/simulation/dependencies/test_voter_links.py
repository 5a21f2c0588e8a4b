"""Consensus traffic, channels, scrapes and notifications that NetworkPolicies deny."""

from pathlib import Path
from typing import Any

import numpy as np
import pytest
import yaml

import gxsim
from gxsim.analysis.questions.scenario.result import Result
from gxsim.commands.failures.quorum.quorum import quorum
from gxsim.model.base.notes import GapReason
from gxsim.simulation.dependencies.voter_links import largest_connected_part
from tests.support import small_runs, stock_cluster
from tests.support.answers import assert_transcript
from tests.support.builders import dump_yaml
from tests.support.messages import Like
from tests.support.small_runs import Object

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

NODES = [small_runs.node(name) for name in "abc"]
FOR_TEN_MINUTES = {"kind": "Operation", "action": "apply", "at": "5m", "duration": "10m"}
FOR_TEN_MINUTES |= {"parameters": {"file": "policies.yaml"}}  # type: ignore[dict-item]
TEN_MINUTES = (300.0, 900.0)


def policy(name: str, side: str = "ingress", *rules: Object, namespace: str = "default", **labels: str) -> Object:
    """One that leaves this *side* of the pods of *name* only what *rules* allow."""
    spec = {"podSelector": {"matchLabels": labels or {"app": name}}, "policyTypes": [side.title()], side: list(rules)}
    return stock_cluster.named("networking.k8s.io/v1", "NetworkPolicy", f"{namespace}/{name}-{side}", spec=spec)


def on(*ports: int, protocol: str = "TCP") -> Object:
    return {"ports": [{"port": port, "protocol": protocol} for port in ports]}


def workload(name: str, *ports: int, replicas: int = 1, image: str = "", namespace: str = "default") -> list[Object]:
    key = f"{namespace}/{name}"
    return stock_cluster.workload(key, replicas, kind="StatefulSet", pool="", image=image, ports=ports or (80,))


def written(folder: Path, objects: list[Object], policies: list[Object], **model: Any) -> Path:
    """A scenario in which *policies* hold for ten minutes."""
    (folder / "policies.yaml").write_text(dump_yaml(policies))
    return small_runs.write(folder, [*NODES, *objects], [FOR_TEN_MINUTES], "30m", **model)


def refused(answer: Any, kind: str) -> set[tuple[str, str, str]]:
    rows = answer.tables["refused_connections"].rows()
    return {(row["caller"], row["target"], row["port"]) for row in rows if row["kind"] == kind and row["is_certain"]}


def outages(result: Result, name: str) -> list[tuple[float, float]]:
    rows = result.tables["failing"].rows()
    return [(row["from_s"], row["to_s"]) for row in rows if row["object"] == name and row["state"] == "fails"]


# ---- consensus ------------------------------------------------------------------------------------------------------

GROUP = {"name": "store", "namespace": "default", "podSelector": {"app": "store"}, "source": "test"}


def with_store(folder: Path, store: list[Object], policies: list[Object], **group: Any) -> Result:
    return gxsim.simulate(written(folder, store, policies, consensusGroups=[GROUP | group]))


def without_quorum(result: Result) -> list[tuple[float, float]]:
    return [(row["from_s"], row["to_s"]) for row in result.tables["quorum"].rows() if not row["quorum"]]


@pytest.mark.slow
def test_members_that_may_not_connect_on_their_peer_port_lose_quorum_and_leader(tmp_path):
    etcd = workload("store", 2379, 2380, replicas=3, image="etcd:3.6")
    result = with_store(tmp_path, etcd, [policy("store", "ingress", on(2379))])
    assert without_quorum(result) == [TEN_MINUTES]
    assert TEN_MINUTES in outages(result, "default/store")
    [history] = result.histories
    assert history.leader[np.searchsorted(history.times_s, 600.0) - 1] == -1
    assert history.writable[-1]
    assert refused(result, "consensus") == {("default/store", "default/store", "TCP 2380")}
    causes = gxsim.explain(tmp_path / "scenario.yaml", "svc/store").tables["causes"]
    assert "NetworkPolicy default/store-ingress (policies.yaml:1)" in str(causes.columns)


@pytest.mark.parametrize(("allowed", "group", "lost"), [(2380, {}, False), (2380, {"peerPort": 7000}, True)])
def test_the_peer_port_of_the_model_comes_before_that_of_the_program(tmp_path, allowed, group, lost):
    etcd = workload("store", 2379, 2380, replicas=3, image="etcd:3.6")
    assert bool(without_quorum(with_store(tmp_path, etcd, [policy("store", "ingress", on(allowed))], **group))) == lost


def test_the_peer_port_of_another_program_is_that_of_its_headless_service(tmp_path):
    store, service = workload("store", 80, 7000, replicas=3)
    service["spec"] |= {
        "clusterIP": "None",
        "ports": [{"name": "http", "port": 80}, {"name": "tcp-raft", "port": 7000}],
    }
    result = with_store(tmp_path, [store, service], [policy("store", "ingress", on(80))])
    assert without_quorum(result) == [TEN_MINUTES]
    assert [(note.category, note.value) for note in result.notes if "peer port" in note.subject] == [
        ("assumed", "7000")
    ]


@pytest.mark.slow
def test_with_an_unknown_peer_port_only_the_refusal_of_all_ports_counts(tmp_path):
    store = workload("store", 80, 7000, replicas=3)
    some = with_store(tmp_path, store, [policy("store", "ingress", on(80))])
    assert not without_quorum(some)
    assert GapReason.UNKNOWN_PEER_PORT in [gap.reason for gap in some.gaps]
    assert without_quorum(with_store(tmp_path, store, [policy("store")])) == [TEN_MINUTES]


@pytest.mark.parametrize(("image", "up"), [("etcd:3.6", 3), ("other:1", 2)])
def test_a_member_that_may_only_be_called_stays_a_member_of_etcd_alone(tmp_path, image, up):
    store = workload("store", 2380, replicas=3, image=image)
    mute = policy("store", "egress", **{"statefulset.kubernetes.io/pod-name": "store-0"})
    assert min(with_store(tmp_path, store, [mute]).tables["quorum"].columns["up"]) == up


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("labels", "allowed", "ready"),
    [({}, 2380, 3), ({}, 2379, 0), ({"statefulset.kubernetes.io/pod-name": "store-0"}, 2379, 2)],
)
def test_probes_that_ask_the_group_fail_where_a_policy_takes_the_majority(tmp_path, labels, allowed, ready):
    etcd = workload("store", 2379, 2380, replicas=3, image="etcd:3.6")
    policies = [policy("store", side, on(allowed), **labels) for side in ("ingress", "egress")]
    needs = [{"from": "StatefulSet/store", "to": "ConsensusGroup/store", "kind": "ready"}]
    timeline = gxsim.simulate(written(tmp_path, etcd, policies, consensusGroups=[GROUP], needs=needs)).timeline
    assert [timeline.at("pod_ready", time_s).sum() for time_s in (290.0, 600.0, 1200.0)] == [3, ready, 3]


ONLY_PEERS = policy("store", "egress", {"to": [{"podSelector": {}}]})
PROBING = [{"from": "StatefulSet/store", "to": "ConsensusGroup/store", "kind": "ready"}]


@pytest.mark.slow
@pytest.mark.parametrize("how", [{"action": "container-kill"}, {"action": "pod-failure", "duration": "30s"}])
@pytest.mark.parametrize(
    ("killed", "labels", "up"),
    [
        ({"app": "store"}, {"app": "store"}, 1),
        ({"statefulset.kubernetes.io/pod-name": "store-0"}, {"app": "store"}, 2),
        ({"app": "store"}, {"statefulset.kubernetes.io/pod-name": "store-0"}, 3),
    ],
)
def test_a_member_that_starts_anew_has_a_link_only_where_one_end_may_ask_dns(tmp_path, killed, labels, up, how):
    store = workload("store", 7000, replicas=3)
    only_peers = policy("store", "egress", {"to": [{"podSelector": {}}]}, **labels)
    (tmp_path / "policies.yaml").write_text(yaml.safe_dump(only_peers))
    kill = {"kind": "PodChaos", "mode": "all", "at": "7m"} | how
    faults = [FOR_TEN_MINUTES, kill | {"selector": {"labelSelectors": killed}}]
    groups = [GROUP | {"rejoinsEmpty": True}]
    scenario = small_runs.write(tmp_path, [*NODES, *store], faults, "30m", consensusGroups=groups, needs=PROBING)
    result, times_s = gxsim.simulate(scenario), (400.0, 800.0, 1200.0)
    rows = list(result.tables["quorum"].rows())
    assert [row["up"] for time_s in times_s for row in rows if row["from_s"] <= time_s < row["to_s"]] == [3, up, 3]
    assert [result.timeline.at("pod_ready", time_s).sum() for time_s in times_s] == [3, up if up > 1 else 0, 3]
    assert refused(result, "consensus") == {("default/store", "DNS", "UDP 53")}
    assert [note.value for note in result.notes if note.subject == "peers of store"] == ["addressed by hostname"]


def test_members_of_manifests_that_may_not_ask_dns_never_have_a_quorum(tmp_path):
    etcd = workload("store", 2379, 2380, replicas=3, image="etcd:3.6")
    result = gxsim.simulate(small_runs.write(tmp_path, [*NODES, *etcd, ONLY_PEERS], [], "5m", consensusGroups=[GROUP]))
    assert without_quorum(result) == [(0.0, 300.0)]


def test_a_change_that_takes_dns_from_the_members_of_a_group_is_an_error(tmp_path):
    objects = [*NODES, *workload("store", 2379, 2380, replicas=3, image="etcd:3.6")]
    (tmp_path / "old.yaml").write_text(dump_yaml(objects))
    (tmp_path / "new.yaml").write_text(dump_yaml([*objects, ONLY_PEERS]))
    review = gxsim.diff(tmp_path / "old.yaml", tmp_path / "new.yaml")
    errors = [row["message"] for row in review.findings.rows() if row["severity"] == "error"]
    assert Like("...DNS...") in errors


def test_a_datastore_without_a_model_needs_all_its_peer_ports(tmp_path):
    store = workload("zk", 2181, 2888, 3888, replicas=3, image="zookeeper:3.9")
    result = gxsim.simulate(written(tmp_path, store, [policy("zk", "ingress", on(2181, 2888))]))
    assert TEN_MINUTES in outages(result, "default/zk")
    assert refused(result, "consensus") == {("default/zk", "default/zk", "TCP 3888")}


def test_members_of_cockroachdb_connect_on_the_port_of_its_operator(tmp_path):
    store = workload("crdb", 26257, 26258, replicas=3, image="cockroachdb/cockroach:v25.2.0")
    result = gxsim.simulate(written(tmp_path, store, [policy("crdb", "ingress", on(26257))]))
    assert refused(result, "consensus") == {("default/crdb", "default/crdb", "TCP 26258")}


def test_quorum_names_the_policy_that_keeps_members_apart(tmp_path):
    objects = [*NODES, *workload("store", 2380, replicas=3, image="etcd:3.6"), policy("store")]
    answer = quorum(small_runs.write(tmp_path, objects, [], "1m", consensusGroups=[GROUP]))
    assert answer.tables["consensus_groups"].columns["tolerates_members"] == [-1]
    assert answer.tables["refused_connections"].columns["policy"] == ["NetworkPolicy default/store-ingress"]


@pytest.mark.slow
@pytest.mark.parametrize("answer", [gxsim.lose, gxsim.drain])
def test_a_majority_that_a_policy_prevents_is_said_to_fail_from_the_start(tmp_path, answer):
    objects = [*NODES, *workload("store", 2380, replicas=3, image="etcd:3.6"), policy("store", "ingress", on(2379))]
    (tmp_path / "cluster.yaml").write_text(dump_yaml(objects))
    (need,) = answer(tmp_path / "cluster.yaml", "a").beginning.refused_needs
    assert need.fails
    assert need.why == Like("...store-0 ... store-1...NetworkPolicy default/store-ingress (cluster.yaml:...")


def test_followers_that_reach_only_their_leader_count_together():
    star = np.eye(3, dtype=bool)
    star[1] = star[:, 1] = True
    assert largest_connected_part(np.array([[1, 1, 1], [1, 0, 1]], bool), np.array([star, star])).sum(
        axis=1
    ).tolist() == [3, 1]


# ---- channels -------------------------------------------------------------------------------------------------------


def from_app(name: str) -> Object:
    return {"from": [{"podSelector": {"matchLabels": {"app": name}}}]}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("broadcast", "refusing", "link"),
    [
        ("gateway", policy("client", "egress"), ("client", "peer1", 7051)),
        ("gateway", policy("peer2"), ("peer1", "peer2", 7051)),
        ("gateway", policy("peer2", "ingress", from_app("peer1")), None),
        ("persistent", policy("peer2", "ingress", from_app("peer1")), ("client", "peer2", 7051)),
        ("persistent", policy("store", "ingress", from_app("peer1"), from_app("peer2")), ("client", "store", 7050)),
        ("persistent", policy("store", "ingress", from_app("client"), from_app("peer2")), ("peer1", "store", 7050)),
        ("gateway", policy("couchdb"), ("peer2", "couchdb", 5984)),
        ("gateway", policy("chaincode", "ingress", from_app("peer1")), ("peer2", "chaincode", 9999)),
    ],
)
def test_a_channel_stalls_while_a_link_that_it_uses_is_refused(tmp_path, broadcast, refusing, link):
    result = with_channel(tmp_path, broadcast, [], [refusing])
    assert refused(result, "ledger") == (
        {(f"default/{link[0]}", f"default/{link[1]}", f"TCP {link[2]}")} if link else set()
    )
    bins = result.tables["ledger"].rows()
    assert (sum(row["committed"] for row in bins if 420 < row["time_s"] <= 780) == 0) == bool(link)


@pytest.mark.slow
def test_chaincode_is_called_at_the_port_that_its_service_has_at_each_time(tmp_path):
    later = [sending_to(7777, "chaincode", 9999), policy("unrelated")]
    result = with_channel(tmp_path, "gateway", [policy("chaincode", "ingress", on(9999))], later)
    assert spans(result, "ledger") == {("TCP 7777", 300, None)}
    committing = [row["time_s"] for row in result.tables["ledger"].rows() if row["committed"]]
    assert 200 < max(committing) < 420


def with_channel(folder: Path, broadcast: str, from_the_start: list[Object], later: list[Object]) -> Result:
    ports = {"store": 7050, "peer1": 7051, "peer2": 7051, "couchdb": 5984, "chaincode": 9999, "client": 80}
    ledger = {"name": "main", "rate": 1, "orderers": "store", "broadcast": broadcast, "source": "test"}
    ledger |= {"endorsers": {"one": ["default/peer1"], "two": ["default/peer2"]}, "eventPeer": "default/peer1"}
    ledger |= {"submitter": "default/client", "chaincode": "default/chaincode"}
    ledger |= {"stateDatabases": {"default/peer2": "default/couchdb"}}
    objects = [one for name, port in ports.items() for one in workload(name, port)]
    group = GROUP | {"protocol": "fabric"}
    path = written(folder, [*objects, *from_the_start], later, consensusGroups=[group], ledgers=[ledger])
    path.write_text(path.read_text() + "  dataPlane: [ledger]\n")
    return gxsim.simulate(path)


# ---- scrapes and notifications --------------------------------------------------------------------------------------

PROMETHEUS = """
global: {scrape_interval: 15s, evaluation_interval: 15s}
rule_files: [/etc/prometheus/rules.yml]
alerting: {alertmanagers: [{static_configs: [{targets: ["alertmanager:9093"]}]}]}
scrape_configs: [{job_name: web, static_configs: [{targets: ["web:8080"]}]}]
"""
RULES = "groups: [{name: all, rules: [{alert: Down, expr: up == 0, for: 1m}]}]"
ROUTES = "{route: {receiver: pager}, receivers: [{name: pager, pagerduty_configs: [{routing_key: key}]}]}"
DNS = on(53, protocol="UDP")


def alerts_under(folder: Path, *policies: Object, config: str = PROMETHEUS) -> Any:
    data = {"prometheus.yml": config, "rules.yml": RULES, "alertmanager.yml": ROUTES}
    objects = [stock_cluster.named("v1", "ConfigMap", "default/monitoring", data=data), *workload("web", 8080)]
    for name, port in (("prometheus", 9090), ("alertmanager", 9093)):
        server, service = workload(name, port, image=f"prom/{name}:v3.5.0")
        pod = server["spec"]["template"]["spec"]
        pod["volumes"] = [{"name": "config", "configMap": {"name": "monitoring"}}]
        pod["containers"][0]["volumeMounts"] = [{"name": "config", "mountPath": f"/etc/{name}"}]
        pod["containers"][0]["args"] = [f"--config.file=/etc/{name}/{name}.yml"]
        objects += [server, service]
    return gxsim.alerts(written(folder, [*objects, *workload("kube-dns", 53, namespace="kube-system")], [*policies]))


@pytest.mark.slow
def test_a_refused_scrape_gives_up_0_until_the_policy_is_taken_back(tmp_path):
    answer = alerts_under(tmp_path, policy("web", "ingress", on(80)))
    [alert] = answer.alerts.rows()
    assert 60 <= alert["fires_after_s"] <= 90
    assert 600 <= alert["ends_after_s"] <= 630
    assert alert["notified_after_s"] < 150
    assert refused(answer, "scrape") == {("default/prometheus", "default/web", "TCP 8080")}


def sending_to(target_port: int, name: str, port: int) -> Object:
    """The Service of the workload *name*, with another port at its pods."""
    service = workload(name, port)[1]
    service["spec"]["ports"][0]["targetPort"] = target_port
    return service


def spans(answer: Any, kind: str) -> set[tuple[str, float, float]]:
    rows = answer.tables["refused_connections"].rows()
    return {(row["port"], row["from_s"], row["to_s"]) for row in rows if row["kind"] == kind}


def test_a_scrape_goes_to_the_port_that_the_service_has_at_each_time(tmp_path):
    relabel = "{source_labels: [__meta_kubernetes_service_name], regex: web, action: keep}"
    discovered = f"kubernetes_sd_configs: [{{role: endpoints}}], relabel_configs: [{relabel}]"
    config = PROMETHEUS.replace('static_configs: [{targets: ["web:8080"]}]', discovered)
    answer = alerts_under(tmp_path, policy("web", "ingress", on(8080)), sending_to(9999, "web", 8080), config=config)
    assert spans(answer, "scrape") == {("TCP 9999", *TEN_MINUTES)}
    assert all(row["fires_after_s"] >= 60 for row in answer.alerts.rows())


def test_a_policy_that_allows_the_scrape_changes_nothing(tmp_path):
    answer = alerts_under(tmp_path, policy("web", "ingress", from_app("prometheus") | on(8080)))
    assert not len(answer.alerts)
    assert not len(answer.refused_connections)


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("refusing", "why"),
    [
        (policy("alertmanager"), "Prometheus may not connect to default/alertmanager"),
        (policy("alertmanager", "egress", DNS, on(9094)), "may not connect to the outside"),
        (policy("alertmanager", "egress", on(443)), "may not connect to kube-system/kube-dns"),
    ],
)
def test_the_reason_for_a_lost_notification_names_the_policy(tmp_path, refusing, why):
    [alert] = alerts_under(tmp_path, policy("web"), refusing).alerts.rows()
    assert (alert["notified_after_s"] or 600) >= 600
    assert f"{why}: NetworkPolicy default/{refusing['metadata']['name']}" in alert["why_not"]


def test_an_address_that_is_not_known_is_listed_and_taken_to_be_allowed(tmp_path):
    some_hosts = {"to": [{"ipBlock": {"cidr": "203.0.113.0/24"}}]}
    answer = alerts_under(tmp_path, policy("web"), policy("alertmanager", "egress", DNS, some_hosts))
    assert answer.alerts.columns["notified_after_s"][0] < 150
    assert any("default/alertmanager may connect to the outside" in note.subject for note in answer.notes)
    assert GapReason.UNCERTAIN_CONNECTION in [gap.reason for gap in answer.gaps]


# ---- requests and needs ---------------------------------------------------------------------------------------------


def test_the_needs_of_the_graph_are_rows_of_workloads(tmp_path):
    objects = [*workload("web", replicas=3), *workload("db", 5432, replicas=2)]
    needs = [{"from": "default/StatefulSet/web", "to": "Service/db", "source": "test"}]
    [row] = gxsim.simulate(written(tmp_path, objects, [policy("db")], needs=needs)).tables["refused_connections"].rows()
    assert [*row.values()][:7] == ["need", "default/web", "default/db", "TCP 5432", *TEN_MINUTES, True]
    assert (row["policy"], row["source"]) == ("NetworkPolicy default/db-ingress", "policies.yaml:1")


def test_a_run_without_policies_has_no_such_table(tmp_path):
    assert "refused_connections" not in small_runs.run(tmp_path, [*NODES, *workload("web")], [], "1m").tables


@pytest.mark.slow
def test_the_default_deny_of_the_documented_cluster_is_that_of_the_transcript(request):
    rows = gxsim.run("gx/default-deny").tables["refused_connections"].rows()
    text = "".join(
        f"{row['kind']}: {row['caller']} -> {row['target']} {row['port']} ({row['policy']})\n" for row in rows
    )
    assert_transcript(request, "default-deny-connections", text)
