"""``diff`` and ``whatif`` report the overloads that a change causes."""

from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.changes.diff.result import DiffResult
from tests.support.builders import deployment, hpa, node, write_text, write_yaml
from tests.support.cases.load import NODES, cpu_hpa, limited, load_cluster, web

LIMIT = "shop/deploy/web:spec.template.spec.containers[0].resources.limits.cpu"


def overloads(review: DiffResult) -> list[tuple[str, str, str]]:
    return [(f.severity, f.before, f.after) for f in review.all_findings if f.rule == "overload"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("used", "changes", "expected"),
    [
        (700, {"scale": "shop/web=3"}, [("error", "70%", "140%")]),
        (700, {"set": f"{LIMIT}=500m"}, [("error", "70%", "140%")]),
        (600, {"scale": "shop/web=4"}, [("warning", "", "120%")]),  # when a node fails
        (300, {"scale": "shop/web=4"}, []),
        (None, {"scale": "shop/web=3"}, []),
    ],
)
def test_a_change_that_takes_cpu_away(tmp_path: Path, used: int | None, changes: dict, expected: list) -> None:
    result = gxsim.whatif(load_cluster(tmp_path, *web(used, request="500m")), **changes)
    assert overloads(result.review) == expected
    assert (result.verdict is Verdict.DEGRADED) == any(severity == "error" for severity, *_ in expected)


@pytest.mark.slow_variations
@pytest.mark.parametrize(("used", "expected"), [(700, [("warning", "", "140%")]), (400, [])])
def test_a_slow_rollout_overloads_the_pods_that_remain(tmp_path: Path, used: int, expected: list) -> None:
    probe = {"readinessProbe": {"tcpSocket": {"port": 80}, "initialDelaySeconds": 60}}
    strategy = {"rollingUpdate": {"maxSurge": 0, "maxUnavailable": 3}}
    case = load_cluster(tmp_path, *web(used, containers=[limited("1", "1") | probe], strategy=strategy))
    result = gxsim.whatif(case, set="shop/deploy/web:spec.template.spec.containers[0].image=a:2")
    assert overloads(result.review) == expected


@pytest.mark.slow
def test_an_hpa_that_can_follow_prevents_the_overload(tmp_path: Path) -> None:
    case = load_cluster(tmp_path, *web(600), cpu_hpa(12))
    assert overloads(gxsim.whatif(case, scale="shop/web=3").review) == []
    assert overloads(gxsim.whatif(case, set="shop/hpa/web:spec.maxReplicas=3").review) == [("error", "60%", "120%")]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("autoscalers", "expected"), [([], [("error", "70%", "140%")]), ([hpa("shop/web")], [("warning", "", "105%")])]
)  # the HPA settles at 5
def test_usage_per_pod_refers_to_the_old_manifests(tmp_path: Path, autoscalers: list, expected: list) -> None:
    usage = write_text(tmp_path / "usage.csv", "namespace,workload,cpu,memory\nshop,web,700m,1Mi\n")
    nodes = write_yaml(tmp_path / "nodes.yaml", [node(name) for name in NODES])
    old, new = (
        write_yaml(
            tmp_path / f"{count}.yaml", [deployment("shop/web", count, containers=[limited("1", "1")]), *autoscalers]
        )
        for count in (6, 3)
    )
    assert overloads(gxsim.diff([nodes, usage, old], [nodes, usage, new])) == expected


@pytest.mark.slow_variations
@pytest.mark.parametrize(("used", "is_overloaded"), [(600, True), (400, False)])
def test_a_reset_of_replicas_under_an_hpa_is_simulated(tmp_path: Path, used: int, is_overloaded: bool) -> None:
    case = load_cluster(tmp_path, *web(used), cpu_hpa(12, used // 10))
    manifest = write_yaml(tmp_path / "web.yaml", [deployment("shop/web", 3, containers=[limited("1", "1")])])
    (reset,) = (item for item in gxsim.whatif(case, apply=manifest).review.all_findings if item.after == "3")
    assert (reset.rule, "120% of its CPU" in reset.message) == ("replicas", is_overloaded)
