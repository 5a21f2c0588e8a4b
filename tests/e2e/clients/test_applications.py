"""The generated applications. These tests need no cluster."""

from tests.e2e.clients.applications import (
    MAX_ROLLOUT_S,
    MAX_TIERS,
    Application,
    Strategy,
    build_workload,
    estimate_rollout_s,
    generate_stacks,
)

STACKS = generate_stacks(0, 200)
APPLICATIONS = [application for stack in STACKS for application in stack]


def test_the_seed_fixes_the_applications():
    assert generate_stacks(3, 21) == generate_stacks(3, 21) != generate_stacks(4, 21)
    assert len({application.name for application in APPLICATIONS}) == 200


def test_every_feature_occurs_and_is_sometimes_absent():
    assert {application.replicas for application in APPLICATIONS} == {1, 2, 3}
    assert {application.strategy for application in APPLICATIONS} == set(Strategy)
    for feature in vars(APPLICATIONS[0]).keys() - {"name", "replicas", "strategy"}:
        assert {bool(getattr(application, feature)) for application in APPLICATIONS} == {True, False}, feature


def test_each_tier_calls_the_one_before_it():
    assert max(map(len, STACKS)) == MAX_TIERS
    for stack in STACKS:
        names = [application.name for application in stack]
        assert [application.backend for application in stack] == [None, *names[:-1]]


def test_rollouts_fit_the_time_limit():
    slow = Application(name="db", replicas=3, strategy=Strategy.STATEFUL_SET, start_s=20, readiness_period_s=10)
    assert estimate_rollout_s(slow) == 3 * (3 + 20 + 10)
    assert max(map(estimate_rollout_s, APPLICATIONS)) <= MAX_ROLLOUT_S


def test_the_scheduler_is_free_to_place_every_pod():
    for application in APPLICATIONS:
        pod = build_workload(application)["spec"]["template"]["spec"]
        assert not pod.keys() & {"nodeName", "nodeSelector", "affinity", "topologySpreadConstraints"}


def test_the_manifest_has_the_features_of_the_application():
    application = Application(
        name="web", strategy=Strategy.RECREATE, toleration_s=30, pre_stop_s=5, sidecar_start_s=10, backend="api"
    )
    spec = build_workload(application, tag="2")["spec"]
    pod = spec["template"]["spec"]
    (main,) = pod["containers"]
    assert spec["strategy"] == {"type": "Recreate"}
    assert [toleration["tolerationSeconds"] for toleration in pod["tolerations"]] == [30, 30]
    assert [sidecar["restartPolicy"] for sidecar in pod["initContainers"]] == ["Always"]
    assert main["image"] == "lab.test/app:2"
    assert main["lifecycle"] == {"preStop": {"sleep": {"seconds": 5}}}
    assert {"name": "BACKEND_URL", "value": "http://api.shop.svc.cluster.local:80"} in main["env"]
    assert "readinessProbe" not in main
