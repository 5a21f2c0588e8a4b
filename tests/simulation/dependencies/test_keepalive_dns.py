"""Containers that start during a DNS outage cannot connect to their declared dependencies."""

from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.inputs.case import load
from gxsim.commands.capacity.explain.explain_failure import explain_failure
from tests.support.cases.dependencies import PROBE, application, intervals, need, scenario, shop, stop

DNS = application("kube-dns", "b", "kube-system")  # away from 600 s until some time after 1200 s


def kill(workload: str, action: str = "pod-kill", at: str = "12m") -> dict:
    return {"kind": "PodChaos", "action": action, "selector": {"workloads": [workload]}, "at": at}


def failing(result, name: str) -> list[tuple[int, int]]:
    return [(from_s, to_s) for from_s, to_s, state in intervals(result, name) if state == "fails"]


def restarts(result) -> int:
    return sum(bool(event.probe) for event in result.timeline.events)


@pytest.mark.slow
@pytest.mark.parametrize("action", ["pod-kill", "container-kill"])
def test_a_liveness_probe_fails_until_dns_is_back(tmp_path: Path, action: str) -> None:
    files = shop(tmp_path, need("web", "cache", "alive"), more=DNS, livenessProbe=PROBE)
    files = scenario(files, stop("b"), kill("web", action))
    result = gxsim.run(files)
    assert restarts(result) >= 4
    assert 1200 < failing(result, "shop/web")[-1][1] < 1600
    assert explain_failure(load(files), "svc/web", "18m").first_cause == "Node/b"


@pytest.mark.slow
def test_a_liveness_probe_of_an_older_container_goes_on(tmp_path: Path) -> None:
    files = shop(tmp_path, need("web", "cache", "alive"), more=DNS, livenessProbe=PROBE)
    result = gxsim.run(scenario(files, stop("b"), kill("web", at="5m")))
    assert restarts(result) == 0
    assert [state for from_s, _, state in intervals(result, "shop/web") if from_s >= 600] == ["may fail"]


@pytest.mark.slow
def test_a_workload_of_new_pods_fails_and_so_do_probes_that_ask_it(tmp_path: Path) -> None:
    files = shop(tmp_path, need("api", "cache"), need("web", "api", "ready"), more=DNS, readinessProbe=PROBE)
    result = gxsim.run(scenario(files, stop("b"), kill("api"), expect=["no_endpoint(shop/web) > 7m"]))
    assert failing(result, "shop/api") == [(720, failing(result, "kube-system/kube-dns")[0][1])]
    assert result.passed


@pytest.mark.slow
def test_a_workload_of_new_pods_only_may_fail_where_its_need_is_inferred(tmp_path: Path) -> None:
    files = shop(tmp_path, more=DNS, env=[{"name": "CACHE_HOST", "value": "cache"}])
    result = gxsim.run(scenario(files, stop("b"), kill("web")))
    assert sum(to_s - from_s for from_s, to_s in failing(result, "shop/web")) < 10


@pytest.mark.slow
def test_a_job_cannot_look_up_what_it_needs(tmp_path: Path) -> None:
    pod = {"restartPolicy": "Never", "containers": [{"name": "a", "image": "a"}]}
    job = {"backoffLimit": 0, "template": {"spec": pod | {"nodeSelector": {"kubernetes.io/hostname": "a"}}}}
    spec = {"schedule": "*/10 * * * *", "jobTemplate": {"spec": job}}
    dump = {
        "apiVersion": "batch/v1",
        "kind": "CronJob",
        "metadata": {"name": "dump", "namespace": "shop"},
        "spec": spec,
    }
    files = shop(tmp_path, {"from": "CronJob/dump", "to": "Service/cache"}, more=[dump, *DNS])
    assert gxsim.run(scenario(files, stop("b", at="15m", duration="20m"), expect=["failed(shop/dump) == 2"])).passed
