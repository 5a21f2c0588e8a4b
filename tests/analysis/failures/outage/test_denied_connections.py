"""The shortcuts in finding denied connections agree with evaluating every dependency and scrape."""

from random import Random
from unittest.mock import patch

import pytest

import gxsim
from gxsim.analysis.failures.outage.denied_connections import (
    denied_connections_table,
    identify_connection,
    later_denials_table,
)
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.analysis.questions.scenario.simulate import LazyRun
from gxsim.monitoring.diagnosis import denied_requests
from gxsim.simulation.dependencies import partitions
from gxsim.simulation.dependencies.health import Health
from tests.support import builders, small_runs
from tests.support.cases.monitoring import config_map
from tests.support.cases.network_policies import policy, rule
from tests.support.sampling import examples

NAMESPACE, PORT, FAULT_S = "monitoring", 8080, 60
NODES = [builders.node(f"n{i}", address=f"192.0.2.{i}", podCIDR=f"10.42.{i}.0/24") for i in (1, 2, 3)]
IMAGES = {
    "prometheus": "prom/prometheus:v3.1.0",
    "exporter": "prometheuscommunity/postgres-exporter:v0.15.0",
    "db": "postgres:16",
    "web": "web:1",
    "cart": "cart:1",
}
NEEDS = [
    {"from": f"{NAMESPACE}/Deployment/{caller}", "to": f"Service/{target}"}
    for caller, target in (("web", "cart"), ("cart", "db"))
]
APPLY = {"kind": "Operation", "action": "apply", "at": "1m", "parameters": {"file": "later.yaml"}}


def workload(name, node="n1", replicas=1, kind="Deployment", **pod_spec):
    """Build a workload that prefers *node*, and leaves it soon after it fails."""
    env = [{"name": "DATA_SOURCE_URI", "value": f"db:{PORT}/shop"}] if name == "exporter" else []
    container = builders.container(name, IMAGES[name], ports=[{"containerPort": PORT}], env=env)
    match = {"matchExpressions": [{"key": builders.HOSTNAME, "operator": "In", "values": [node]}]}
    preferred = {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "preference": match}]}
    toleration = {"operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 5}
    pod_spec |= {"affinity": {"nodeAffinity": preferred}, "tolerations": [toleration]}
    return builders.workload(kind, f"{NAMESPACE}/{name}", replicas, containers=[container], pod_spec=pod_spec)


def static_job(host):
    return {"job_name": f"static {host}", "static_configs": [{"targets": [f"{host}:{PORT}"]}]}


def discovery_job(role, label, value):
    keep = {"source_labels": [f"__meta_kubernetes_{label}"], "regex": value, "action": "keep"}
    return {"job_name": f"{role} {value}", "kubernetes_sd_configs": [{"role": role}], "relabel_configs": [keep]}


def observe(folder, objects, jobs, fault, needs=()):
    services = [builders.service(f"{NAMESPACE}/{name}", PORT) for name in IMAGES]
    alias = builders.service(
        f"{NAMESPACE}/alias", PORT, selector=None, type="ExternalName", externalName=f"db.{NAMESPACE}.svc.cluster.local"
    )
    configuration = config_map("prometheus", {"prometheus.yml": {"scrape_configs": jobs}})
    cluster = [*NODES, *services, alias, configuration, *objects]
    run = LazyRun(gxsim.load(small_runs.write(folder, cluster, [fault], "4m", needs=list(needs))))
    return ObservedRun(run.start, run.cluster_tables.health, FAULT_S)


def scale(name, replicas):
    selector, parameters = {"workloads": [f"{NAMESPACE}/{name}"]}, {"replicas": replicas}
    return {"kind": "Operation", "action": "scale", "at": "1m", "selector": selector, "parameters": parameters}


def all_denials(run):
    return denied_connections_table(run.case, Health(run.timeline, run.case.model))[0].records()


def random_policies(rng):
    peers = [*IMAGES, "10.42.1.0/24", "10.42.2.0/24", "192.0.2.1/32"]
    policies = []
    for name in rng.sample(list(IMAGES), rng.randint(1, 3)):
        side, word = rng.choice([("ingress", "from"), ("egress", "to")])
        policies.append(policy(name, name, NAMESPACE, **{side: [rule(word, peer) for peer in rng.sample(peers, 3)]}))
    return policies


@pytest.mark.slow_variations
@pytest.mark.parametrize("seed", range(examples(45)))
def test_later_denials_are_those_of_the_full_table(tmp_path, seed):
    rng = Random(seed)
    scaled, on_host = rng.choice(list(IMAGES)), rng.choice([*IMAGES, ""])
    fault = rng.choice([scale(scaled, 2), small_runs.stop("1m", None, nodes=["n1"])])
    workloads = [
        workload(name, rng.choice(["n1", "n2"]), int(name != scaled), hostNetwork=name == on_host) for name in IMAGES
    ]
    jobs = [static_job(host) for host in (*IMAGES, "alias", "n2", "localhost")]
    jobs += [discovery_job("pod", "pod_node_name", node) for node in ("n2", "n3")]
    jobs += [discovery_job("endpoints", "service_name", name) for name in IMAGES]
    run = observe(tmp_path, [*workloads, *random_policies(rng)], rng.sample(jobs, 4), fault, rng.choice([(), NEEDS]))
    denials = all_denials(run)
    earlier = {identify_connection(row) for row in denials if row.from_s < FAULT_S}
    assert later_denials_table(run).records() == [row for row in denials if identify_connection(row) not in earlier]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("job", "started", "caller"),
    [
        (static_job("db"), "db", "prometheus"),
        (static_job("db"), "prometheus", "prometheus"),
        (static_job("alias"), "db", "prometheus"),
        (discovery_job("pod", "pod_label_app", "db"), "db", "prometheus"),
        (static_job("exporter"), "db", "exporter"),
        (static_job("exporter"), "exporter", "exporter"),
    ],
)
def test_a_new_pod_at_either_end_begins_a_denied_scrape(tmp_path, job, started, caller):
    workloads = [workload(name, replicas=int(name != started)) for name in IMAGES]
    run = observe(tmp_path, [*workloads, policy("deny", "db", NAMESPACE, ingress=[])], [job], scale(started, 1))
    denied = [(row["kind"], row["caller"], row["target"]) for row in later_denials_table(run).rows()]
    assert denied == [("scrape", f"{NAMESPACE}/{caller}", f"{NAMESPACE}/db")]


@pytest.mark.parametrize(("has_predecessor", "resolved"), [(False, [f"web:{PORT}"]), (True, [])])
def test_only_the_targets_with_a_new_kind_of_pod_are_resolved(tmp_path, has_predecessor, resolved):
    workloads = [workload(name, replicas=int(name != "web" or has_predecessor)) for name in IMAGES]
    objects = [*workloads, policy("deny", "db", NAMESPACE, ingress=[])]
    run = observe(tmp_path, objects, [static_job("db"), static_job("web")], scale("web", 2))
    with patch.object(denied_requests, "resolve_target", wraps=denied_requests.resolve_target) as resolve:
        assert not later_denials_table(run)
    assert [call.args[1].request.address for call in resolve.call_args_list] == resolved


def test_a_job_that_keeps_one_node_first_scrapes_the_replacement_pod(tmp_path):
    objects = [workload("prometheus", "n2"), workload("db", "n1"), policy("deny", "db", NAMESPACE, ingress=[])]
    jobs = [discovery_job("pod", "pod_node_name", "n[23]")]
    run = observe(tmp_path, objects, jobs, small_runs.stop("1m", None, nodes=["n1"]))
    assert [row["target"] for row in later_denials_table(run).rows()] == [f"{NAMESPACE}/db"]


@pytest.mark.slow_variations
@pytest.mark.parametrize("seed", range(examples(30)))
def test_a_rollout_denies_the_same_as_if_every_dependency_were_evaluated(tmp_path, monkeypatch, seed):
    rng = Random(seed)
    name = rng.choice(["web", "cart", "db"])
    edited = workload(name, rng.choice(["n1", "n2"]), rng.randint(0, 3), hostNetwork=rng.random() < 0.3)
    edited["spec"]["template"]["metadata"]["labels"] |= rng.choice([{}, {"isolated": "true"}])
    builders.write_yaml(tmp_path / "later.yaml", [edited])
    isolation = policy("isolation", "", NAMESPACE, ingress=[], egress=[])
    isolation["spec"]["podSelector"] = {"matchLabels": {"isolated": "true"}}
    run = observe(tmp_path, [*map(workload, IMAGES), isolation, *random_policies(rng)], [], APPLY, NEEDS)

    def evaluate():
        health = Health(run.timeline, run.case.model)
        series = [health.states.overall(vertex) for vertex in health.graph.workloads]
        return all_denials(run), [(times_s.tolist(), states.tolist()) for times_s, states in series]

    with_shortcut = evaluate()
    monkeypatch.setattr(partitions, "_find_deniable", lambda *_: frozenset(run.health.graph.dependencies))
    assert with_shortcut == evaluate()


def test_scaling_finds_a_policy_that_selects_only_the_new_ordinal(tmp_path):
    builders.write_yaml(tmp_path / "later.yaml", [workload("db", replicas=3, kind="StatefulSet")])
    isolation = policy("isolation", "", NAMESPACE, ingress=[])
    isolation["spec"]["podSelector"] = {"matchLabels": {"statefulset.kubernetes.io/pod-name": "db-2"}}
    objects = [workload("web"), workload("cart"), workload("db", kind="StatefulSet"), isolation]
    run = observe(tmp_path, objects, [], APPLY, NEEDS)
    assert [(str(row.caller), str(row.target)) for row in all_denials(run)] == [
        (f"{NAMESPACE}/cart", f"{NAMESPACE}/db")
    ]
