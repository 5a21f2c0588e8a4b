"""Argo Rollouts count as workloads, and encrypted or external Secrets as present."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from tests.support import builders
from tests.support.builders import deployment, hpa, node, resource, service, write_yaml

NODES = [node(name) for name in "abc"]
ARGO = "argoproj.io/v1alpha1"


@pytest.fixture(autouse=True)
def _in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def rollout(replicas=2, memory="1Gi", strategy=None):
    manifest = deployment("shop/web", replicas, cpu="100m", memory=memory, strategy=strategy or {"canary": {}})
    return manifest | {"apiVersion": ARGO, "kind": "Rollout"}


def workloads(*objects):
    return gxsim.load(write_yaml("apps.yaml", objects)).cluster.workloads


def review(old, new, shared=NODES):
    cluster = write_yaml("cluster.yaml", shared)
    return gxsim.diff([cluster, write_yaml("old.yaml", old)], [cluster, write_yaml("new.yaml", new)])


@pytest.mark.parametrize(
    ("strategy", "bounds"),
    [
        ({"canary": {"steps": [{"setWeight": 20}]}}, ("25%", "25%")),
        ({"canary": {"maxSurge": 1, "maxUnavailable": 0}}, (1, 0)),
        ({"canary": {"trafficRouting": {"nginx": {"stableIngress": "web"}}}}, ("100%", 0)),
        ({"blueGreen": {"activeService": "web"}}, ("100%", 0)),
    ],
)
def test_a_rollout_updates_within_the_bounds_of_its_strategy(strategy, bounds):
    [workload] = workloads(rollout(strategy=strategy))
    assert (workload.replicas, workload.max_surge, workload.max_unavailable) == (2, *bounds)


def test_an_hpa_scales_a_rollout():
    autoscaler = hpa("shop/web", 5, scaleTargetRef={"apiVersion": ARGO, "kind": "Rollout", "name": "web"})
    assert [workload.replicas for workload in workloads(rollout(), autoscaler)] == [5]


def test_keda_scales_a_rollout():
    spec = {"scaleTargetRef": {"apiVersion": ARGO, "kind": "Rollout", "name": "web"}, "minReplicaCount": 5}
    scaler = resource("ScaledObject", "shop/web", "keda.sh/v1alpha1", spec=spec)
    assert [workload.replicas for workload in workloads(rollout(), scaler)] == [5]


@pytest.mark.parametrize("name", ["web", "web-template"])
def test_a_referenced_deployment_only_supplies_the_template(name):
    spec = {"replicas": 4, "workloadRef": {"kind": "Deployment", "name": name}, "strategy": {"canary": {}}}
    [workload] = workloads(resource("Rollout", "shop/web", ARGO, spec=spec), deployment(f"shop/{name}", 0, cpu="2"))
    assert (workload.name, workload.replicas, workload.template.requests["cpu"]) == ("web", 4, 2000)


@pytest.mark.slow
def test_diff_judges_the_pods_of_a_rollout_but_not_its_steps():
    result = review([rollout()], [rollout(memory="64Gi")])
    assert ("shop/web", "not-ready", "new.yaml") in {(f.object, f.rule, f.location.file) for f in result.all_findings}
    result = review([rollout()], [rollout(strategy={"canary": {"steps": [{"pause": {}}]}})])
    assert (result.verdict, result.unjudged) == (Verdict.UNKNOWN, ("Rollout shop/web (strategy)",))


@pytest.mark.parametrize(("present", "added"), [([], 5), ([rollout()], 3)])
def test_applying_a_rollout_creates_or_scales_it(present, added):
    result = gxsim.whatif(
        write_yaml("cluster.yaml", [*NODES, deployment("shop/api", 0), *present]),
        apply=write_yaml("new.yaml", [rollout(5)]),
    )
    assert (sum(result.difference.nodes.columns["new_pods"]), sum(result.difference.moves.columns["pods"])) == (
        5,
        added,
    )


def test_an_applied_hpa_scales_an_existing_rollout():
    autoscaler = hpa("shop/web", 5, scaleTargetRef={"apiVersion": ARGO, "kind": "Rollout", "name": "web"})
    result = gxsim.whatif(write_yaml("cluster.yaml", [*NODES, rollout()]), apply=write_yaml("new.yaml", [autoscaler]))
    assert sum(result.difference.nodes.columns["new_pods"]) == 5


@pytest.mark.slow
def test_a_manifest_takes_over_the_running_pods_of_its_rollout():
    labels = {"app": "web", "rollouts-pod-template-hash": "5d8f"}
    owner = builders.owner_reference("Rollout", "web") | {"apiVersion": ARGO}
    metadata = {"labels": labels, "ownerReferences": [owner]}
    replica_set = builders.workload(
        "ReplicaSet", "shop/web-5d8f", 2, cpu="100m", memory="1Gi", labels=labels, metadata=metadata
    )
    snapshot = builders.snapshot(*NODES, *builders.running(replica_set, "ab"), service("shop/web"))
    result = review([rollout()], [rollout(3)], snapshot)
    assert [(row["old"], row["pods"]) for row in result.moves.rows()] == [("", 1)]
    assert sum(result.nodes.columns["new_pods"]) == 3


SECRETS = [
    resource("ExternalSecret", "shop/db", "external-secrets.io/v1", spec={"dataFrom": [{"extract": {"key": "db"}}]}),
    resource("ExternalSecret", "shop/vault", "external-secrets.io/v1", spec={"target": {"name": "db"}}),
    resource("SealedSecret", "shop/db", "bitnami.com/v1alpha1", spec={"encryptedData": {"password": "AgB4"}}),
    resource("Secret", "shop/db", data={"password": "ENC[AES256_GCM,data:x,type:str]"}, sops={"version": "3.9.0"}),
]
PASSWORD = {"name": "PASSWORD", "valueFrom": {"secretKeyRef": {"name": "db", "key": "password"}}}
CLIENT = deployment("shop/web", 2, containers=[{"name": "web", "image": "web:1", "env": [PASSWORD]}])


@pytest.mark.slow
@pytest.mark.parametrize("secret", SECRETS)
def test_a_managed_secret_is_present(secret):
    checked = gxsim.check(write_yaml("apps.yaml", [*NODES, CLIENT, secret]))
    assert len(checked.findings) == 0
    assert not [note for note in checked.beginning.notes if "Secret shop/db" in note.subject and "exist" in note.reason]
    assert [finding.rule for finding in review([CLIENT, secret], [CLIENT]).all_findings] == ["removed"]


def test_an_external_secret_that_only_merges_creates_none():
    merging = resource(
        "ExternalSecret", "shop/db", "external-secrets.io/v1", spec={"target": {"creationPolicy": "Merge"}}
    )
    assert not gxsim.load(write_yaml("apps.yaml", [CLIENT, merging])).cluster.configurations


@pytest.mark.slow
@pytest.mark.parametrize("secret", SECRETS)
def test_a_new_workload_with_its_managed_secret_is_judged_in_full(secret):
    result = review([service("shop/api")], [service("shop/api"), CLIENT, secret])
    assert (result.unjudged, result.lacking) == ((), ())
