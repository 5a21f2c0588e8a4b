"""What the report of a run counts as its impact, and the verdict that follows."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.commands.failures.run.report.page.html import tiles
from gxsim.commands.failures.run.report.summary import RunSummary
from gxsim.simulation.reasons import ReasonCode
from tests.support import small_runs
from tests.support.builders import pdb, resource
from tests.support.cases.dependencies import application, need, scenario, shop, stop
from tests.support.cases.downtime import CRASH
from tests.support.cases.ledger import CUT, FRESH, channel
from tests.support.cases.runs import STOP, STOP_FOR_GOOD, effects, run_of, scale, served, wording
from tests.support.cases.shop import files as databases
from tests.support.cases.versions import fault, operation, pod_spec, workload

WEB = (workload("Deployment", "web", replicas=3), served("web", "")[1])


def tile_values(result):
    return {tile.title: (tile.value, tile.tone) for tile in tiles(RunSummary(result))}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("faults", "verdict"),
    [((STOP,), Verdict.OUTAGE), ((STOP_FOR_GOOD,), Verdict.PERMANENT_OUTAGE), ((), Verdict.OK)],
)
def test_the_verdict_is_the_worst_effect(tmp_path, faults, verdict):
    impact = RunSummary(run_of(tmp_path, *served("cart", "b"), *served("web", "c"), faults=faults))
    assert impact.result.verdict is verdict
    assert [outage.name for outage in impact.outages] == (["default/cart"] if faults else [])


def test_downtime_is_that_of_the_table_of_services(tmp_path):
    result = run_of(tmp_path, *served("cart", "b"))
    assert effects(result)[0].downtime_s == pytest.approx(result.tables["services"].columns["none_s"][0])


def test_a_workload_without_a_service_has_an_outage(tmp_path):
    (outage,) = RunSummary(run_of(tmp_path, workload("Deployment", "mailer", pod_spec("b")))).outages
    assert (outage.object.with_kind, round(outage.downtime_s / 60)) == ("Deployment default/mailer", 10)


def test_a_namespace_counts_only_its_own_objects(tmp_path):
    result = run_of(tmp_path, *served("cart", "b"), *served("web", "c", "pay"))
    assert [result.limit_impacts(name).verdict for name in ("default", "pay")] == [Verdict.OUTAGE, Verdict.OK]


def test_a_dependant_follows_its_root_cause(tmp_path):
    outages = RunSummary(gxsim.run(scenario(shop(tmp_path, need("web", "db")), stop("b")), advise=False)).outages
    assert [(outage.name, str(outage.dependency or "")) for outage in outages] == [
        ("shop/db", ""),
        ("shop/web", "shop/db"),
    ]


def test_what_is_down_before_the_faults_is_listed_but_not_counted(tmp_path):
    impact = RunSummary(run_of(tmp_path, *served("big", "nowhere"), *served("web", "c")))
    assert impact.result.verdict is Verdict.OK
    assert [(effect.name, effect.is_preexisting) for effect in impact.impacts] == [("default/big", True)]


def test_without_faults_what_never_starts_is_the_outage(tmp_path):
    (effect,) = effects(run_of(tmp_path, *served("big", "nowhere"), faults=()))
    assert (effect.verdict, effect.is_preexisting) == (Verdict.PERMANENT_OUTAGE, False)
    assert str(effect.reason).startswith("0/3 nodes are available")


def test_a_fault_at_time_zero_is_not_taken_for_the_baseline(tmp_path):
    assert run_of(tmp_path, *served("cart", "b"), faults=(STOP | {"at": "0s"},)).verdict is Verdict.OUTAGE


def test_a_fault_after_the_end_makes_the_verdict_unknown(tmp_path):
    late = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["b"]}, "trace": [[600000, 60]]}
    assert run_of(tmp_path, *served("cart", "b"), faults=(late,)).verdict is Verdict.UNKNOWN


def test_a_slowdown_without_simulated_requests_makes_the_verdict_unknown(tmp_path):
    delay = {"kind": "NetworkChaos", "action": "delay", "selector": {"nodes": ["b"]}, "at": "1m"}
    result = run_of(tmp_path, *WEB, faults=(delay | {"parameters": {"latency": "9ms"}},))
    assert result.verdict is Verdict.UNKNOWN


def test_a_replica_that_never_starts_degrades_its_service(tmp_path):
    deployment, service = application("half", "a", ports=[{"containerPort": 80, "hostPort": 80}])
    deployment["spec"]["replicas"] = 2
    (effect,) = effects(gxsim.run(scenario(shop(tmp_path, more=[deployment, service])), advise=False))
    assert (effect.name, effect.verdict, effect.missing_pods) == ("shop/half", Verdict.DEGRADED, 1)


@pytest.mark.parametrize("policy", ["Always", "Never"])
def test_a_bare_pod_that_fits_nowhere_is_reported(tmp_path, policy):
    result = run_of(tmp_path, resource("Pod", "big", spec=pod_spec(cpu="9", restartPolicy=policy)), faults=())
    assert effects(result, "default/big")[0].verdict >= Verdict.DEGRADED


def test_a_failed_bare_pod_is_reported(tmp_path):
    result = run_of(tmp_path, resource("Pod", "solo", spec=pod_spec("b", restartPolicy="Never")))
    assert effects(result, "default/solo")[0].verdict >= Verdict.DEGRADED


def test_oom_kills_are_reported(tmp_path):
    pod = pod_spec(container={"resources": {"limits": {"memory": "128Mi"}}})
    leak = {"kind": "StressChaos", "action": "memory-stress", "at": "100s", "parameters": {"size": "1Gi"}}
    leak["selector"] = {"labelSelectors": {"app": "web"}}
    result = run_of(tmp_path, workload("Deployment", "web", pod), faults=(leak,))
    assert any(wording(result, effect).effect.startswith("OOMKilled") for effect in effects(result, "default/web"))


def test_restarts_are_counted(tmp_path):
    result = gxsim.run(scenario(shop(tmp_path), CRASH | {"at": "5m"}), advise=False)
    assert "3 restarts" in [wording(result, effect).effect for effect in effects(result, "shop/web")]


@pytest.mark.slow_variations
@pytest.mark.parametrize(("peak", "final"), [(10, 3), (130, 2)])
def test_scaling_down_is_harmless(tmp_path, peak, final):
    restart = operation("rollout-restart", "default/web", "10m")
    result = run_of(tmp_path, *WEB, faults=(scale("1m", peak), scale("5m", final), restart))
    assert [(effect.verdict, effect.effect) for effect in effects(result)] == [(Verdict.OK, Effect.ROLLED_OUT)]


def test_scaling_a_workload_without_a_service_to_zero_is_no_outage(tmp_path):
    assert run_of(tmp_path, workload("Deployment", "web"), faults=(scale("5m", 0),)).verdict is Verdict.OK


def test_a_service_that_is_scaled_to_zero_during_the_run_says_so(tmp_path):
    assert (
        effects(run_of(tmp_path, *served("web", "b"), faults=(scale("5m", 0),)))[0].reason.code
        is ReasonCode.SCALED_TO_ZERO
    )


def test_a_service_that_is_scaled_to_zero_throughout_is_no_outage(tmp_path):
    deployment, service = application("off", "a")
    deployment["spec"]["replicas"] = 0
    result = gxsim.run(scenario(shop(tmp_path, more=[deployment, service])), advise=False)
    assert effects(result) == []
    assert tile_values(result)["Longest outage"] == ("none", "good")


def test_a_service_that_selects_no_pod_is_a_warning(tmp_path):
    result = run_of(tmp_path, *served("web", "c"), served("ghost", "c")[1], faults=())
    assert [(effect.name, effect.verdict) for effect in effects(result)] == [("default/ghost", Verdict.WARNING)]
    assert tile_values(result)["Services down"] == ("0 of 1", "warn")


def test_a_node_that_is_down_from_the_start_is_not_detected_again(tmp_path):
    status = {"allocatable": {"cpu": "4", "pods": "110"}, "conditions": [{"type": "Ready", "status": "Unknown"}]}
    result = run_of(tmp_path, resource("Node", "d", status=status), *served("web", "c"), faults=())
    assert tile_values(result)["Detected after"] == ("–", "")


@pytest.mark.slow_variations
@pytest.mark.parametrize(("min_available", "verdict"), [(1, Verdict.OK), (3, Verdict.BLOCKED)])
def test_a_drain_finishes_or_is_blocked(tmp_path, min_available, verdict):
    result = run_of(tmp_path, *WEB, pdb("web", minAvailable=min_available), faults=(fault("node-drain", "b"),))
    assert effects(result, "b")[0].verdict is verdict


def test_data_in_an_empty_dir_is_not_called_safe(tmp_path):
    mounts = {"volumeMounts": [{"name": "data", "mountPath": "/var/lib/grafana"}]}
    pod = pod_spec("b", container=mounts, volumes=[{"name": "data", "emptyDir": {}}])
    on_b = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["b"]}]}
    prefers_b = {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "preference": on_b}]}
    on_host = pod_spec(
        affinity={"nodeAffinity": prefers_b},
        container=mounts,
        volumes=[{"name": "data", "hostPath": {"path": "/data"}}],
    )
    result = run_of(tmp_path, workload("Deployment", "grafana", pod), workload("Deployment", "wiki", on_host))
    assert {Effect.STARTS_EMPTY, Effect.LEAVES_FILES} <= {impact.effect for impact in result.impacts}
    assert tile_values(result)["Data loss"] == ("1 workload", "warn")  # a hostPath keeps its data


def test_a_failed_job_is_a_warning(tmp_path):
    pod = {"restartPolicy": "Never", "containers": [{"name": "main", "image": "backup:1"}]}
    spec = {"activeDeadlineSeconds": 30, "template": {"spec": pod}}
    job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "backup"}, "spec": spec}
    result = small_runs.run(tmp_path, [small_runs.node("a"), job], [], "5m")
    assert [(effect.effect, effect.verdict) for effect in effects(result)] == [(Effect.JOB_FAILS, Verdict.WARNING)]


def test_replicas_without_the_data_are_reported_although_all_pods_are_ready(tmp_path):
    result = gxsim.run(scenario(databases(tmp_path, podsWithData=["db-0", "db-2"])), advise=False)
    assert (effects(result)[0].verdict, effects(result)[0].effect) == (Verdict.DEGRADED, Effect.DATA_SPLIT)


@pytest.mark.slow
@pytest.mark.parametrize(("limit", "is_at_risk"), [("1d", True), ("30d", False)])
def test_a_probe_that_will_soon_fail_on_stale_data_is_a_risk(tmp_path, limit, is_at_risk):
    result = gxsim.run(
        scenario(channel(tmp_path, FRESH | {"olderThan": limit}), CUT | {"duration": "2h"}), advise=False
    )
    assert any(effect.verdict is Verdict.AT_RISK for effect in effects(result)) == is_at_risk


@pytest.mark.slow
def test_of_two_limits_of_one_probe_only_the_shorter_counts(tmp_path):
    result = gxsim.run(scenario(channel(tmp_path, FRESH | {"olderThan": "9d"}, FRESH), CUT), advise=False)
    assert result.tables["lags"].columns["limit_s"] == [1800]
