"""HPAs are judged at their maximum, and CronJobs at their next run."""

import random

import pytest

import gxsim
from gxsim.analysis.fit.placement.later_pods import find_peaks
from gxsim.analysis.fit.placement.peak_fit import PeakFitter
from gxsim.analysis.fit.placement.place import place_case
from tests.support import builders as b
from tests.support import node_pools

HIGH = {"priorityClassName": "high"}
NODES = [b.node("a", cpu="4"), b.node("b", cpu="3"), b.node("c", cpu="2")]


def ledger(cpu="3500m"):
    """Build a Service whose only pod fits on node a alone."""
    return [b.deployment("shop/ledger", 1, cpu=cpu), b.service("shop/ledger")]


def web(maximum, pod_spec=None, image="web:1"):
    containers = [b.container(image=image, cpu="1")]
    return [b.deployment("shop/web", 2, containers=containers, pod_spec=pod_spec), b.hpa("shop/web", 2, maximum)]


def cron_job(cpu, pod_spec=None, **spec):
    template = {"spec": {"containers": [b.container(cpu=cpu)], "restartPolicy": "Never", **(pod_spec or {})}}
    spec |= {"schedule": "0 2 * * *", "jobTemplate": {"spec": {"template": template}}}
    return [b.resource("CronJob", "shop/nightly", spec=spec)]


def scaled_object(maximum):
    spec = {"scaleTargetRef": {"name": "web"}, "maxReplicaCount": maximum, "triggers": [{"type": "kafka"}]}
    workload = b.deployment("shop/web", 0, cpu="1", pod_spec=HIGH)
    return [workload, b.resource("ScaledObject", "shop/web", "keda.sh/v1alpha1", spec=spec)]


def write(path, objects, nodes=NODES):
    """Write *objects* with a running ledger, which would otherwise be placed after the pods of a higher priority."""
    deployment, service = ledger()
    running = [*b.running(deployment, [nodes[0]["metadata"]["name"]]), service]
    return b.write_yaml(path, [*nodes, b.priority_class("high", 1000), *running, *objects])


def peak_severities(result):
    return [finding.severity for finding in result.all_findings if finding.rule == "peak"]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("objects", "severities"),
    [
        (web(6, HIGH), ["error"]),
        (web(5, HIGH), []),
        (web(6), ["info"]),
        ([*web(6, {"priorityClassName": "never"}), b.priority_class("never", 9, preemptionPolicy="Never")], ["info"]),
        (scaled_object(6), ["error"]),
        (cron_job("3500m", HIGH), ["error"]),
        (cron_job("3500m", HIGH, suspend=True), []),
        (cron_job("3", HIGH), []),
        ([*web(4, HIGH), *cron_job("2", HIGH)], []),  # Peaks need not coincide.
        ([*web(6, HIGH), b.resource("ResourceQuota", "shop/pods", spec={"hard": {"pods": "6"}})], []),
    ],
)
def test_check_reports_a_peak_that_takes_a_service_down(tmp_path, objects, severities):
    assert peak_severities(gxsim.check(write(tmp_path / "cluster.yaml", objects))) == severities


@pytest.mark.slow
def test_the_finding_names_the_victim_and_the_replicas_that_fit(tmp_path):
    findings = gxsim.check(write(tmp_path / "cluster.yaml", web(8, HIGH))).all_findings
    [finding] = [finding for finding in findings if finding.rule == "peak"]
    assert "shop/ledger" in finding.message
    assert "5 replicas" in finding.remediation
    assert finding.cause == ("HorizontalPodAutoscaler", "shop", "web")


@pytest.mark.slow_variations
@pytest.mark.parametrize(("parallelism", "down"), [(2, ("shop/zk",)), (1, ())])
def test_preempting_a_majority_takes_a_store_down(tmp_path, parallelism, down):
    members = b.stateful_set("shop/zk", containers=[b.container(image="zookeeper:3.9", cpu="1500m")])
    [job] = cron_job("1750m", HIGH | {"nodeSelector": {"pool": "small"}})
    job["spec"]["jobTemplate"]["spec"]["parallelism"] = parallelism
    small = [b.node(name, cpu=cpu, labels={"pool": "small"}) for name, cpu in (("b", "3"), ("c", "2"))]
    objects = [*b.running(members, "abc"), b.service("shop/zk"), job]
    placed = place_case(gxsim.load(write(tmp_path / "cluster.yaml", objects, [b.node("a", cpu="5"), *small])))
    [peak] = find_peaks(placed.state)
    assert PeakFitter(placed.state, placed.framework.profile).fit(peak).down_services == down


@pytest.mark.slow
def test_ten_generous_hpas_stay_quiet(tmp_path):
    def apps(cpu):
        names = [f"shop/app{number}" for number in range(10)]
        workloads = [b.deployment(name, 2, cpu="100m") for name in names]
        return [*workloads, *(b.hpa(name, 2, 100) for name in names), b.deployment("shop/other", 2, cpu=cpu)]

    old, new = write(tmp_path / "old.yaml", apps("10m")), write(tmp_path / "new.yaml", apps("200m"))
    assert peak_severities(gxsim.check(new)) == ["info"] * 10
    assert peak_severities(gxsim.diff(old, new)) == []


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("old", "new", "severities"),
    [
        (web(3, HIGH), web(8, HIGH), ["error"]),
        (web(8, HIGH), web(7, HIGH), []),
        (web(3), web(60), ["warning"]),
        (web(60), web(90), ["warning"]),
        (web(60), web(30), []),
        (web(60), web(60, image="web:2"), []),
        (web(5), [*web(5), b.deployment("shop/other", 1, cpu="1")], ["warning"]),
        ([], cron_job("3500m"), ["warning"]),
        (cron_job("3500m"), cron_job("3500m", HIGH), ["error"]),
        ([], cron_job("5"), []),  # The rule pinned reports it.
    ],
)
def test_diff_reports_what_gets_worse(tmp_path, old, new, severities):
    result = gxsim.diff(write(tmp_path / "old.yaml", old), write(tmp_path / "new.yaml", new))
    assert peak_severities(result) == severities


@pytest.mark.slow
def test_no_warning_if_nodes_are_added(tmp_path):
    nodes, pool = [node_pools.karpenter_node(name) for name in "ab"], node_pools.node_pool()
    old, new = (write(tmp_path / f"{maximum}.yaml", [pool, *web(maximum)], nodes) for maximum in (3, 60))
    assert peak_severities(gxsim.diff(old, new)) == []
    assert peak_severities(gxsim.diff(old, new, autoscaling=False)) == ["warning"]


@pytest.mark.slow
def test_whatif_judges_the_peak(tmp_path):
    raised = b.write_yaml(tmp_path / "hpa.yaml", [b.hpa("shop/web", 2, 8)])
    result = gxsim.whatif(write(tmp_path / "cluster.yaml", web(3, HIGH)), apply=str(raised))
    assert peak_severities(result.review) == ["error"]


@pytest.mark.slow_variations
@pytest.mark.parametrize(("pod_spec", "preempted"), [(HIGH, ("shop/ledger",)), (None, ())])
def test_headroom_names_who_waits_at_the_maxima(tmp_path, pod_spec, preempted):
    result = gxsim.headroom(write(tmp_path / "cluster.yaml", web(8, pod_spec)))
    assert (result.capped_hpas, result.preempted_at_maxima) == (["shop/web"], preempted)


@pytest.mark.slow_variations
@pytest.mark.parametrize("seed", range(6))
def test_counting_agrees_with_a_trial(tmp_path, seed):
    rng, objects = random.Random(seed), []
    for number in range(5):
        pod_spec = rng.choice(
            [{}, {}, HIGH, {"nodeSelector": {b.HOSTNAME: "b"}}, {"affinity": b.anti_affinity("app0")}]
        )
        requests = {"cpu": f"{rng.randint(1, 6)}00m", "memory": f"{rng.randint(1, 12)}00Mi"}
        objects += [b.deployment(f"shop/app{number}", 1, pod_spec=pod_spec, **requests)]
        objects += [b.hpa(f"shop/app{number}", 1, rng.randint(2, 15))]
    objects += cron_job(f"{rng.randint(5, 25)}00m")
    placed = place_case(gxsim.load(write(tmp_path / "cluster.yaml", objects)))
    fitter, peaks = PeakFitter(placed.state, placed.framework.profile), find_peaks(placed.state)
    assert len(peaks) == 6
    for peak in peaks:
        counted, tried = fitter.fit(peak), fitter.fit_by_trial(peak)
        assert (counted.without_preemption, counted.waiting) == (tried.without_preemption, tried.waiting)
        assert counted.victims == tried.victims


@pytest.mark.parametrize(
    ("nodes", "severities"), [([], []), ([b.node(name, zone=name) for name in "abc"], ["warning"])]
)
def test_diff_judges_no_peak_on_assumed_nodes(tmp_path, nodes, severities):
    apart = {"affinity": b.anti_affinity("web", b.ZONE)}
    old, new = (b.write_yaml(tmp_path / f"{maximum}.yaml", [*nodes, *web(maximum, apart)]) for maximum in (3, 9))
    assert peak_severities(gxsim.diff(old, new)) == severities
