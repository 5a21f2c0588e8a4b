"""Failures propagate along dependencies: by kind, in groups, in cycles, and during a run."""

from pathlib import Path

import pytest

import gxsim
from gxsim.errors import ScenarioError
from tests.support.builders import Object
from tests.support.cases.dependencies import (
    PROBE,
    application,
    intervals,
    need,
    node,
    own,
    scenario,
    shop,
    states,
    stop,
)
from tests.support.cases.web_app import saved
from tests.support.messages import Like


@pytest.mark.slow
def test_what_needs_a_service_to_answer_fails_with_it_and_so_on(tmp_path: Path) -> None:
    answer = gxsim.lose(shop(tmp_path, need("web", "api"), need("api", "db")), "b")
    web = next(row for row in answer.tables["failing"].rows() if row["object"] == "shop/web")
    assert states(answer) == dict.fromkeys(["shop/api", "shop/db", "shop/web"], "fails")
    assert (web["why"], web["first_cause"]) == (Like("... Service shop/api"), "Node/b")
    assert web["chain"].endswith("shop/Deployment/api > shop/Service/db > Node/b")


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("kind", "state"), [("degrades", "degraded"), ("asynchronous", "degraded"), ("telemetry", None), ("start", None)]
)
def test_other_kinds_let_a_running_workload_answer(tmp_path: Path, kind: str, state: str | None) -> None:
    result = gxsim.run(scenario(shop(tmp_path, need("web", "db", kind)), stop("b")))
    assert [interval[2] for interval in intervals(result, "shop/web")] == ([state] if state else [])


@pytest.mark.slow_variations
@pytest.mark.parametrize(("lost", "enough", "fails"), [("b", 1, False), ("b", 2, True), ("bc", 1, True)])
def test_of_a_group_so_many_are_enough(tmp_path: Path, lost: str, enough: int, fails: bool) -> None:
    needs = [need("web", name, "degrades", group="stores", enough=enough) for name in ("db", "cache")]
    assert ("shop/web" in states(gxsim.lose(shop(tmp_path, *needs), list(lost)))) == fails


def test_a_cycle_does_not_fail_by_itself_and_recovers_with_its_cause(tmp_path: Path) -> None:
    result = gxsim.run(scenario(shop(tmp_path, need("web", "api"), need("api", "web"), need("api", "db")), stop("b")))
    assert intervals(result, "shop/web") == intervals(result, "shop/db") != []
    assert set(result.tables["failing"].columns["first_cause"]) == {"Node/b"}


@pytest.mark.slow
def test_behind_an_inferred_edge_a_service_may_fail_and_a_model_decides(tmp_path: Path) -> None:
    def lost(*needs: Object):
        return gxsim.lose(shop(tmp_path, *needs, env=[{"name": "DATABASE_HOST", "value": "db"}]), "b")

    inferred = lost()
    assert (states(inferred)["shop/web"], inferred.beginning.unknown_needs) == ("may fail", (3, 4))
    assert states(lost(need("web", "db", label="inferred")))["shop/web"] == "may fail"
    assert states(lost(need("web", "db")))["shop/web"] == "fails"
    assert "shop/web" not in states(lost(need("web", "db", "none")))
    assert "shop/web" not in states(lost({"from": "deploy/web", "to": "nothing"}))


def test_a_readiness_probe_that_asks_a_database_takes_the_endpoint_away_with_it(tmp_path: Path) -> None:
    result = gxsim.run(scenario(shop(tmp_path, need("web", "db", "ready"), readinessProbe=PROBE), stop("b")))
    ((from_s, to_s, _),), ((_, back_s, _),) = intervals(result, "shop/web"), intervals(result, "shop/db")
    assert 605 <= from_s <= 611
    assert back_s <= to_s <= back_s + 5
    assert not result.state.pod_restarts[[name.startswith("web") for name in result.state.pod_names]].any()
    assert set(result.tables["failing"].columns["first_cause"]) == {"Node/b"}


@pytest.mark.slow
def test_a_liveness_probe_that_asks_a_database_restarts_its_pod_until_the_back_off_ends(tmp_path: Path) -> None:
    result = gxsim.run(scenario(shop(tmp_path, need("web", "db", "alive"), livenessProbe=PROBE), stop("b")))
    web = [row for row in result.tables["health"].rows() if row["object"] == "shop/web"]
    assert result.state.pod_restarts.max() >= 5
    assert intervals(result, "shop/db")[0][1] < web[-1]["to_s"] < 1600
    assert {row["first_cause"] for row in web} == {"Node/b"}


def test_a_need_of_a_probe_that_is_not_there_is_said_to_have_no_effect(tmp_path: Path) -> None:
    answer = gxsim.lose(shop(tmp_path, need("web", "db", "ready")), "b")
    assert "Deployment shop/web has no readiness probe" in [note.reason for note in answer.notes if note.first]


@pytest.mark.slow
def test_a_pod_waits_for_what_it_needs_to_start(tmp_path: Path) -> None:
    kill = {"kind": "PodChaos", "action": "pod-kill", "selector": {"workloads": ["shop/web"]}, "at": "12m"}
    files = shop(tmp_path, need("web", "db", "start"))
    back = gxsim.run(scenario(files, stop("b"), kill))
    assert 0 <= intervals(back, "shop/web")[0][1] - intervals(back, "shop/db")[0][1] <= 3
    causes = {
        row["workload"]: row["why"]
        for row in gxsim.run(scenario(files, stop("b", duration=None), kill)).tables["unrecovered"].rows()
    }
    assert causes["shop/web"] == Like("... Service shop/db at startup")


@pytest.mark.parametrize(("policy", "answering"), [("OrderedReady", 0), ("Parallel", 3)])
def test_members_that_are_ready_with_a_majority_only_never_return_in_order(tmp_path: Path, policy: str, answering: int):
    members, service = application("broker", "a", readinessProbe=PROBE)
    claim = {
        "metadata": {"name": "data"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}},
    }
    members["spec"] |= {
        "replicas": 3,
        "serviceName": "broker",
        "podManagementPolicy": policy,
        "volumeClaimTemplates": [claim],
    }
    local = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "provisioner": "rancher.io/local-path"}
    local["volumeBindingMode"] = "WaitForFirstConsumer"
    local["metadata"] = {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}
    group = {"name": "brokers", "namespace": "shop", "podSelector": {"app": "broker"}, "source": "chosen"}
    needs = [{"from": "StatefulSet/broker", "to": "ConsensusGroup/brokers", "kind": "ready"}]
    cluster = saved(tmp_path, "cluster.json", node("a"), local, members | {"kind": "StatefulSet"}, service)
    model = own(tmp_path, "Model", "model.json", consensusGroups=[group], needs=needs)
    kill = {"kind": "PodChaos", "action": "pod-kill", "selector": {"workloads": ["shop/broker"]}, "at": "10m"}
    assert gxsim.run(scenario([cluster, model], kill)).tables["workloads"].columns["answering_end"] == [answering]


@pytest.mark.slow
def test_without_dns_what_calls_others_by_name_may_fail(tmp_path: Path) -> None:
    files = shop(tmp_path, need("web", "api"), more=application("kube-dns", "b", "kube-system"))
    result = gxsim.run(scenario(files, stop("b")))
    assert (states(result)["shop/web"], "shop/api" in states(result)) == ("may fail", False)
    (dns,) = (row for row in result.tables["failing"].rows() if row["kind"] == "DNS")
    assert (dns["state"], round(dns["failing_s"] / 60)) == ("fails", 10)


def test_a_partition_between_pods_fails_the_caller_only(tmp_path: Path) -> None:
    ends = {"selector": {"labelSelectors": {"app": "web"}}, "target": {"labelSelectors": {"app": "db"}}}
    cut = {"name": "cut", "kind": "NetworkChaos", "action": "partition", "at": "10m", "duration": "10m", **ends}
    result = gxsim.run(scenario(shop(tmp_path, need("web", "db"), need("api", "db")), cut))
    (row,) = result.tables["failing"].rows()
    assert (row["object"], row["failing_s"], row["first_cause"]) == ("shop/web", 600, "Link/cut")


@pytest.mark.slow
def test_the_first_cause_of_what_fails_with_all_nodes_of_a_zone_is_the_zone(tmp_path: Path) -> None:
    cluster = saved(tmp_path, "cluster.json", node("a", "x"), node("b", "x"), node("c", "y"), *application("db", "b"))
    assert gxsim.lose(cluster, "zone/x").tables["failing"].columns["first_cause"] == ["Zone/x"]
    assert gxsim.lose(cluster, "b").tables["failing"].columns["first_cause"] == ["Node/b"]


def test_expectations_and_availability_count_needs(tmp_path: Path) -> None:
    expect = ["unavailable(shop/web) >= 10m", "no_endpoint(shop/web) == 0s"]
    result = gxsim.run(scenario(shop(tmp_path, need("web", "db")), stop("b"), expect=expect))
    shares = dict(
        zip(*(result.tables["services"].columns[name] for name in ("service", "availability_percent")), strict=True)
    )
    assert result.passed
    assert shares["shop/web"] == shares["shop/db"] < 84


@pytest.mark.slow
def test_a_drain_and_a_loss_in_one_namespace_name_what_fails_with_another(tmp_path: Path) -> None:
    files = shop(tmp_path, need("blog", "db", namespace="shop"), more=application("blog", "a", "news"))
    assert states(gxsim.drain(files, "b"))["news/blog"] == "fails"
    assert gxsim.lose(files, "b", namespace="news").is_outage


@pytest.mark.slow
def test_explain_gives_the_chain_at_a_time_and_the_name_alone_still_means_the_pod(tmp_path: Path) -> None:
    files = scenario(shop(tmp_path, need("web", "db")), stop("b"), clock="14:00")
    chain = ["shop/Service/web", "shop/Deployment/web", "shop/Service/db", "Node/b"]
    assert gxsim.explain(files, "svc/web", at="14:15").causes.columns["object"] == chain
    assert gxsim.explain(files, "svc/web", at="14:05").state == "works"
    assert gxsim.explain(files, "svc/web").at_s == 600
    assert gxsim.explain(files, "web").runs_on == "a"
    with pytest.raises(ScenarioError, match=r"14:00.* 1h"):
        gxsim.explain(files, "svc/web", at="13:00")


def test_a_model_of_needs_alone_adds_to_another_one(tmp_path: Path) -> None:
    model = own(tmp_path, "Model", "model.json", kubernetes="v1.31.0", needs=[need("api", "db")])
    case = gxsim.load([model, *shop(tmp_path, need("web", "api"))])
    assert (case.model.kubernetes, states(gxsim.lose(case, "b"))["shop/web"]) == ("v1.31.0", "fails")


@pytest.mark.parametrize(
    ("entry", "message"),
    [
        (
            need("wbe", "db"),
            r"needs.json:1: spec.needs\[0\].from: .*'Deployment/wbe'.*'Deployment/web'",
        ),
        (
            need("web", "bd"),
            r"needs\[0\].to: .*'Service/bd'.*'Service/db'",
        ),
        (need("web", "db", "answers"), "did you mean 'answer'"),
        (need("web", "db", group="g", enough=2), r"group 'g' .*2 .*at most 1"),
    ],
)
def test_a_wrong_entry_is_refused_with_its_place(tmp_path: Path, entry: Object, message: str) -> None:
    with pytest.raises(ScenarioError, match=message):
        gxsim.lose(shop(tmp_path, entry), "b")


@pytest.mark.parametrize("kind", ["start", "ready", "alive"])
def test_a_need_of_the_pods_leaves_the_inferred_need_to_answer(tmp_path: Path, kind: str) -> None:
    files = shop(tmp_path, need("web", "db", kind), env=[{"name": "DATABASE_HOST", "value": "db"}])
    assert states(gxsim.lose(files, "b"))["shop/web"] == "may fail"


def test_an_external_name_fails_with_the_service_that_it_names(tmp_path: Path) -> None:
    spec = {"type": "ExternalName", "externalName": "db.shop.svc.cluster.local"}
    alias = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "sql", "namespace": "shop"}, "spec": spec}
    answer = gxsim.lose(shop(tmp_path, need("web", "sql"), more=[alias]), "b")
    web = next(row for row in answer.tables["failing"].rows() if row["object"] == "shop/web")
    assert web["chain"].endswith("shop/Service/sql > shop/Service/db > Node/b")


def test_a_cut_between_two_nodes_fails_the_caller_and_loses_no_node(tmp_path: Path) -> None:
    ends = {"selector": {"nodes": ["a"]}, "target": {"nodes": ["b"]}}
    cut = {"name": "cut", "kind": "NetworkChaos", "action": "partition", "at": "10m", "duration": "10m", **ends}
    result = gxsim.run(scenario(shop(tmp_path, need("web", "db"), need("api", "cache")), cut))
    (row,) = result.tables["failing"].rows()
    assert (row["object"], row["failing_s"], row["first_cause"]) == ("shop/web", 600, "Link/cut")


def test_lose_names_what_is_degraded(tmp_path: Path) -> None:
    answer = gxsim.lose(shop(tmp_path, need("web", "cache", "degrades")), "c")
    assert answer.degraded == {"shop/web": "shop/cache"}


def test_explain_says_whose_needs_are_unknown(tmp_path: Path) -> None:
    files = scenario(shop(tmp_path, need("web", "api")), stop("b"))
    assert gxsim.explain(files, "svc/web", at="15m").unknown == ("shop/api",)


def test_what_fails_from_the_start_with_a_service_without_endpoints_is_named(tmp_path: Path) -> None:
    answer = gxsim.lose(shop(tmp_path, need("web", "mail"), more=application("mail", "nowhere")), "c")
    assert answer.beginning.failing_services == ("shop/web",)


@pytest.mark.slow
def test_a_pod_that_waits_for_a_service_before_it_starts_waits_for_dns_too(tmp_path: Path) -> None:
    files = shop(tmp_path, need("web", "api", "start"), more=application("kube-dns", "b", "kube-system"))
    kill = {"kind": "PodChaos", "action": "pod-kill", "selector": {"workloads": ["web"]}, "at": "12m"}
    ((from_s, to_s, _),) = intervals(gxsim.run(scenario(files, stop("b"), kill)), "shop/web")
    assert (from_s, to_s > 1200) == (720, True)


def test_what_is_cut_off_from_dns_may_fail(tmp_path: Path) -> None:
    files = shop(tmp_path, need("web", "api"), more=application("kube-dns", "b", "kube-system"))
    ends = {"selector": {"nodes": ["a"]}, "target": {"nodes": ["b"]}}
    cut = {"name": "cut", "kind": "NetworkChaos", "action": "partition", "at": "10m", "duration": "10m", **ends}
    (row,) = gxsim.run(scenario(files, cut)).tables["failing"].rows()
    assert (row["object"], row["state"], row["first_cause"]) == ("shop/web", "may fail", "Link/cut")


@pytest.mark.parametrize(("image", "fails"), [("quay.io/coreos/etcd:v3.5.0", True), ("bitnami/etcd:3.5", False)])
def test_members_of_etcd_need_their_logs_without_a_model(tmp_path: Path, image: str, fails: bool) -> None:
    members, service = application("etcd", "b", image=image)
    members |= {"kind": "StatefulSet", "spec": {**members["spec"], "replicas": 3}}
    pods = [{"selector": {"pods": {"shop": [f"etcd-{n}"]}}, "at": f"{10 + 10 * n}m"} for n in (0, 1)]
    kills = [{"kind": "PodChaos", "action": "pod-kill", **pod} for pod in pods]
    result = gxsim.run(scenario(shop(tmp_path, more=[members, service]), *kills))
    assert ("shop/etcd" in states(result)) == fails


def test_the_incident_tells_what_fails_by_a_need_and_its_first_cause(tmp_path: Path) -> None:
    sentences = gxsim.run(scenario(shop(tmp_path, need("web", "db")), stop("b"))).tables["incident"].columns["sentence"]
    assert Like("Service shop/web fails ...Node b...") in sentences
    assert Like("Service shop/web recovers after 10m...") in sentences


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("hosts", "needs", "state"),
    [
        ("pg-0.pg", [], "may fail"),
        ("pg-0.pg", [need("web", "pg")], "fails"),
        ("pg-0.pg", [need("web", "pg", "ready")], "fails"),
        ("pg-1.pg", [], None),
        ("pg-0.pg:5432,pg-1.pg:5432", [], None),
        ("pg", [], None),
    ],
)
def test_what_names_one_pod_of_a_service_needs_that_pod(tmp_path: Path, hosts: str, needs: list, state: str | None):
    members, service = application("pg", "b")
    members |= {"kind": "StatefulSet", "spec": {**members["spec"], "replicas": 2, "serviceName": "pg"}}
    service["spec"]["clusterIP"] = "None"
    files = shop(
        tmp_path, *needs, more=[members, service], env=[{"name": "DB_HOST", "value": hosts}], readinessProbe=PROBE
    )
    assert states(gxsim.lose(files, "pod/pg-0", duration_s="10m")).get("shop/web") == state


@pytest.mark.slow
def test_a_job_fails_without_what_it_needs(tmp_path: Path) -> None:
    job = {"template": {"spec": {"restartPolicy": "Never", "containers": [{"name": "a", "image": "a"}]}}}
    job["template"]["spec"]["nodeSelector"] = {"kubernetes.io/hostname": "a"}
    spec = {"schedule": "*/10 * * * *", "jobTemplate": {"spec": {**job, "backoffLimit": 0}}}
    metadata = {"name": "dump", "namespace": "shop"}
    cron_job = {"apiVersion": "batch/v1", "kind": "CronJob", "metadata": metadata, "spec": spec}
    files = shop(tmp_path, {"from": "CronJob/dump", "to": "Service/db"}, more=[cron_job])
    assert gxsim.run(scenario(files, stop("b", at="15m", duration="20m"), expect=["failed(shop/dump) == 2"])).passed


@pytest.mark.slow
def test_a_new_pod_whose_probe_asks_a_service_is_not_ready_without_dns(tmp_path: Path) -> None:
    dns = application("kube-dns", "b", "kube-system")
    files = shop(tmp_path, need("web", "api", "ready"), more=dns, readinessProbe=PROBE)
    kill = {"kind": "PodChaos", "action": "pod-kill", "selector": {"workloads": ["web"]}, "at": "12m"}
    failing = [one for one in intervals(gxsim.run(scenario(files, stop("b"), kill)), "shop/web") if one[2] == "fails"]
    assert [(from_s, to_s > 1200) for from_s, to_s, _ in failing] == [(720, True)]


@pytest.mark.parametrize("command", ["pg_isready -h db", "nc -z db.shop.svc 5432"])
def test_a_probe_that_names_a_service_is_a_hint(tmp_path: Path, command: str) -> None:
    files = shop(tmp_path, readinessProbe={"exec": {"command": command.split()}})
    assert states(gxsim.lose(files, "b"))["shop/web"] == "may fail"


def test_callers_of_a_store_that_only_reads_without_its_majority_may_fail(tmp_path: Path) -> None:
    members, service = application("mongo", "b", image="mongo:7")
    disk = {"metadata": {"name": "data"}, "spec": {"accessModes": ["ReadWriteOnce"], "storageClassName": "x"}}
    disk["spec"]["resources"] = {"requests": {"storage": "1Gi"}}
    members |= {"kind": "StatefulSet", "spec": {**members["spec"], "replicas": 3, "volumeClaimTemplates": [disk]}}
    made = {"provisioner": "rancher.io/local-path", "volumeBindingMode": "WaitForFirstConsumer"}
    disks = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "x"}, **made}
    files = shop(tmp_path, need("web", "mongo"), more=[members, service, disks])
    assert states(gxsim.lose(files, ["pod/mongo-1", "pod/mongo-2"], duration_s="10m"))["shop/web"] == "may fail"


def test_a_host_outside_alone_leaves_the_needs_unknown(tmp_path: Path) -> None:
    files = shop(tmp_path, env=[{"name": "DOCS_URL", "value": "https://example.com/docs"}])
    assert gxsim.lose(files, "b").beginning.unknown_needs == (4, 4)


def test_a_peer_answers_without_its_gossip_bootstrap(tmp_path: Path) -> None:
    files = shop(tmp_path, env=[{"name": "CORE_PEER_GOSSIP_BOOTSTRAP", "value": "db:80"}])
    assert states(gxsim.lose(files, "b")) == {"shop/db": "fails"}


def test_a_pod_that_is_cut_off_from_what_its_probe_asks_names_the_partition(tmp_path: Path) -> None:
    files = shop(tmp_path, need("web", "db", "ready"), readinessProbe={"tcpSocket": {"port": 80}})
    ends = {"selector": {"workloads": ["web"]}, "target": {"workloads": ["db"]}}
    result = gxsim.run(scenario(files, {"name": "cut", "kind": "NetworkChaos", "action": "partition", **ends}))
    (row,) = result.tables["unrecovered"].rows()
    assert row["why"] == Like("readiness probe ... Service shop/db ... fault cut")
