"""Expectations on what ``kubectl get pods`` and the targets page of Prometheus would show when a run ends."""

from pathlib import Path

import pytest

import gxsim
from gxsim.errors import ScenarioError
from tests.support.builders import Object
from tests.support.cases.dependencies import application, scenario, shop, stop
from tests.support.cases.downtime import CRASH

TARGETS = (
    "scrape_configs: [{job_name: shop, static_configs: [{targets: ['web.shop:80', 'api.shop:80', 'db.shop:80']}]}]"
)


def prometheus() -> list[Object]:
    """It runs on the node c."""
    mounts = [{"name": "config", "mountPath": "/etc/prometheus"}]
    deployment, _ = application("prometheus", "c", "monitoring", image="prom/prometheus:v3.0.0", volumeMounts=mounts)
    deployment["spec"]["template"]["spec"]["volumes"] = [{"name": "config", "configMap": {"name": "prometheus"}}]
    config = {"metadata": deployment["metadata"], "data": {"prometheus.yml": TARGETS}}
    return [deployment, {"apiVersion": "v1", "kind": "ConfigMap", **config}]


def closed(app: str) -> Object:
    metadata, spec = {"name": "deny", "namespace": "shop"}, {"podSelector": {"matchLabels": {"app": app}}}
    return {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": metadata, "spec": spec}


def observed(files: list[Path], *measures: str, faults: tuple[Object, ...] = ()) -> list[float | str]:
    result = gxsim.run(scenario(files, *faults, expect=[f"{measure} == 0" for measure in measures]))
    return [verdict.observed for verdict in result.verdicts]


@pytest.mark.slow
def test_pods_at_the_end_are_summed_over_workloads_and_counted_by_cause(tmp_path: Path) -> None:
    measures = "ready(shop/*)", "not_ready(shop/*)", "not_ready_for(no node fits)", "not_ready_for(volume)"
    assert observed(shop(tmp_path), *measures, faults=(stop("a", duration="2h"),)) == [2, 2, 2, 0]
    assert observed(shop(tmp_path), *measures, faults=(stop("a"),)) == [4, 0, 0, 0]


def test_a_cause_that_does_not_exist_is_refused_with_the_nearest(tmp_path: Path) -> None:
    with pytest.raises(ScenarioError, match=r"no cause matches.*'volume'"):
        observed(shop(tmp_path), "not_ready_for(volumes)")


def test_restarts_are_those_of_the_pod_with_the_most(tmp_path: Path) -> None:
    measures = "restarts(shop/*)", "restarts(shop/db)"
    assert observed(shop(tmp_path), *measures, faults=(CRASH | {"at": "5m"},)) == [3, 0]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("more", "faults", "down", "why"),
    [
        ([closed("db")], (), 1, "shop/db"),
        ([], (stop("a", duration="2h"),), 2, "scrape"),
        ([], (stop("c", duration="2h"),), 3, "Prometheus"),
    ],
)
def test_targets_that_are_down_are_counted_with_their_reason(
    tmp_path: Path, more: list[Object], faults: tuple[Object, ...], down: int, why: str
) -> None:
    files = shop(tmp_path, more=[*prometheus(), *more])
    result = gxsim.run(scenario(files, *faults, expect=["targets_down(shop) == 0"]))
    assert result.verdicts[0].observed == down
    targets = [target for target in result.tables["scrape_targets"].rows() if not target["is_up"]]
    assert [why in target["why"] for target in targets] == [True] * down


@pytest.mark.slow
def test_a_target_that_is_back_is_not_down(tmp_path: Path) -> None:
    assert observed(shop(tmp_path, more=prometheus()), "targets_down(*)", faults=(stop("a"),)) == [0]


def test_without_a_prometheus_it_is_unknown_how_many_targets_are_down(tmp_path: Path) -> None:
    assert observed(shop(tmp_path), "targets_down(*)") == ["unknown"]


@pytest.mark.parametrize(("new_pods", "stuck"), [("work", 0), ("crash", 1)])
def test_a_rollout_is_stuck_if_its_new_pods_crash(tmp_path: Path, new_pods: str, stuck: int) -> None:
    release = {"kind": "Operation", "action": "rollout-restart", "selector": {"workloads": ["web"]}}
    faults = (release | {"at": "1m", "parameters": {"newPods": new_pods}},)
    files = shop(tmp_path, readinessProbe={"tcpSocket": {"port": 80}, "initialDelaySeconds": 5})
    assert observed(files, "stuck_rollouts(shop/*)", "stuck_rollouts(shop/db)", faults=faults) == [stuck, 0]
