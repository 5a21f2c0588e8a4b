"""Under a target, a second replica needs evidence, and an autoscaler gets it through its minimum."""

import pytest

import gxsim
from gxsim.analysis.fixes.edits.at_source import write_at_source
from gxsim.analysis.fixes.remediation.plan import AddedRequests
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.second_replica import confirm_replicas, needs_confirmation
from gxsim.errors import ScenarioError
from gxsim.report.failures.plan import describe_optional_replicas, plan_caveats
from tests.support import builders as b

NODES = [b.node(name) for name in "abc"]
TARGET = {"scaleTargetRef": {"kind": "Deployment", "name": "web"}}


def hpa(maximum):
    return b.resource("HorizontalPodAutoscaler", "shop/web", "autoscaling/v2", spec={**TARGET, "maxReplicas": maximum})


def scaled_object(minimum):
    return b.resource("ScaledObject", "shop/web", "keda.sh/v1alpha1", spec={**TARGET, "minReplicaCount": minimum})


def http_scaled_object(minimum, **fields):
    spec = {**TARGET, "replicas": {"min": minimum, "max": 5}}
    return b.resource("HTTPScaledObject", "shop/web", "http.keda.sh/v1alpha1", spec=spec, **fields)


def served(name="web", **options):
    return [b.deployment(f"shop/{name}", **options), b.service(f"shop/{name}")]


def plan_for(case, max_downtime="2m"):
    return gxsim.survive(case, sizes=1, score=False, max_downtime=max_downtime).plan


@pytest.mark.parametrize(
    ("objects", "expected"),
    [
        (served(), True),
        ([*served(), hpa(1)], True),
        ([*served(), hpa(3)], False),
        ([*served(), http_scaled_object(1)], False),
        (served(replicas=2), False),
        (served(containers=[b.container(args=["--leader-elect"])]), False),
        (served(containers=[b.container(image="traefik:v3")]), False),
    ],
)
def test_evidence_comes_from_the_input_or_the_catalogue(objects, expected):
    cluster = gxsim.load([*NODES, *objects]).cluster
    assert needs_confirmation(cluster, cluster.workloads[0]) is expected


def test_an_http_scaled_object_that_only_routes_scales_nothing():
    annotations = {"httpscaledobject.keda.sh/skip-scaledobject-creation": "true"}
    router = http_scaled_object(2)
    router["metadata"]["annotations"] = annotations
    assert not gxsim.load([*NODES, *served(), router]).cluster.autoscalers


def test_an_unknown_workload_cannot_be_confirmed():
    with pytest.raises(ScenarioError, match="shop/web"):
        confirm_replicas(gxsim.load([*NODES, *served()]), ["shop/wbe"])


@pytest.mark.slow
def test_without_evidence_the_plan_shortens_the_toleration_and_offers_the_replica():
    plan = plan_for(gxsim.load([*NODES, *served(), *served("api")]))
    assert {fix.kind for fix in plan.fixes} == {Remedy.FASTER_EVICTION}
    assert set(plan.optional_replicas) == {"shop/web", "shop/api"}
    assert (plan.after.failing_applications, plan.added_requests.pods) == ((), 0)
    assert sum("drain" in caveat and "partition" in caveat for caveat in plan_caveats(plan)) == 1
    assert "--confirm-replica shop/" in next(describe_optional_replicas(plan))


@pytest.mark.slow
def test_a_target_that_only_a_replica_meets_waits_for_the_confirmation():
    case = gxsim.load([*NODES, *served(cpu="500m", memory="1Gi")])
    plan = plan_for(case, "70s")
    (decision,) = plan.decisions
    assert (plan.steps, decision.is_unconfirmed) == ((), True)
    assert "--confirm-replica shop/web" in next(describe_optional_replicas(plan))
    assert plan_for(confirm_replicas(case, ["shop/web"]), "70s").added_requests == AddedRequests(1, 500, 2**30)


@pytest.mark.slow
def test_a_client_gets_its_toleration_although_a_dependency_keeps_it_down():
    need = {"from": "shop/Deployment/web", "to": "db", "source": "test"}
    pods = [{"namespace": "shop", "deployment": name, "nodes": ["a"]} for name in ("web", "db")]
    documents = [
        {"apiVersion": "gxsim/v1alpha1", "kind": kind, "metadata": {"name": "shop"}, "spec": spec}
        for kind, spec in (("Model", {"needs": [need]}), ("Placement", {"pods": pods}))
    ]
    cluster = [*NODES, *served("db", pod_spec={"nodeSelector": {b.HOSTNAME: "a"}}), *documents]
    plan = plan_for(gxsim.load([*cluster, *served()]))
    assert [(fix.kind, fix.target.name) for fix in plan.fixes] == [(Remedy.FASTER_EVICTION, "web")]

    tolerations = plan.patches[0].spec["template"]["spec"]
    merged = plan_for(gxsim.load([*cluster, *served(pod_spec=tolerations)]))
    assert (merged.fixes, [decision.name for decision in merged.decisions]) == ((), ["shop/db"])


@pytest.mark.slow
def test_without_a_target_the_plan_adds_the_replica():
    assert Remedy.REPLICA in {fix.kind for fix in plan_for(gxsim.load([*NODES, *served()]), None).fixes}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("autoscaler", "spec"),
    [
        (hpa(3), {"minReplicas": 2}),
        (scaled_object(1), {"minReplicaCount": 2}),
        (http_scaled_object(1), {"replicas": {"min": 2}}),
    ],
)
def test_an_autoscaler_gets_a_minimum_and_keeps_its_count(tmp_path, autoscaler, spec):
    source = b.write_yaml(tmp_path / "app.yaml", [*NODES, *served(replicas=1), autoscaler])
    plan = plan_for(gxsim.load(source))
    specs = {patch.kind: patch.spec for patch in plan.patches}
    assert specs[autoscaler["kind"]] == spec
    assert "replicas" not in specs["Deployment"]
    change = write_at_source(plan.case, plan.patches, plan)
    assert change.verification.unfixed == ()
    source.write_text(*change.texts.values())
    assert "replicas: 1\n" in source.read_text()
    assert gxsim.load(source).cluster.workloads[0].replicas == 2


@pytest.mark.slow
def test_a_workload_that_scales_to_zero_is_not_scaled():
    plan = plan_for(gxsim.load([*NODES, *served(), http_scaled_object(0)]))
    assert [fix.kind for fix in plan.fixes] == [Remedy.FASTER_EVICTION]
    assert not plan.optional_replicas
