"""The verdict on a change that leaves pods Pending, out of memory or impossible to recreate."""

from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.errors import ScenarioError
from tests.support.cases.usage import METRICS, cluster
from tests.support.cases.web_app import api_object, claim, limit_range, live, node, requesting, saved, service

RESOURCES = "deploy/web:spec.template.spec.containers[0].resources"
BOTH = pytest.mark.parametrize(
    "objects", [[node("a"), node("b"), requesting("1", replicas=2)], cluster()], ids=["manifests", "snapshot"]
)


@pytest.mark.slow
def test_pods_that_stay_pending_do_not_fail_the_change(tmp_path: Path) -> None:
    file = saved(tmp_path, "a.json", node("a"), requesting("1"), requesting("5", "big", replicas=2))
    found = gxsim.whatif(file, scale="web=2").difference
    assert [(row["workload"], row["pods"]) for row in found.still_waiting.rows()] == [("Deployment shop/big", 2)]
    assert not found.fails
    assert not len(gxsim.whatif(file, add_node="cpu=16,memory=8Gi").difference.still_waiting)


@pytest.mark.slow
def test_new_pods_that_run_out_of_memory_say_so(tmp_path: Path) -> None:
    file = saved(tmp_path, "a.json", *cluster(), *METRICS)
    [row] = gxsim.whatif(file, scale="web=5").difference.unready_rollouts.rows()
    assert row["why"].startswith("OOMKilled")


@pytest.mark.slow
@BOTH
def test_a_limit_range_that_refuses_replacements_is_warned_of(tmp_path: Path, objects: list[dict]) -> None:
    file, limits = saved(tmp_path, "a.json", *objects), saved(tmp_path, "limits.json", limit_range(min="2"))
    answer = gxsim.whatif(file, apply=limits)
    for found in (answer.difference, gxsim.diff(file, [file, limits])):
        (row,) = found.refused_replacements.rows()
        assert (row["workload"], row["pods"]) == ("Deployment shop/web", 2)
        assert "minimum cpu usage per Container is 2, but request is 1" in row["why"]
    assert [(row["refused"], row["can"]) for row in answer.emptying.rows()] == [(1, False)] * 2


@pytest.mark.slow_variations
@BOTH
@pytest.mark.parametrize(("most", "refused"), [("2", 0), ("500m", 1)])
def test_replacements_get_the_defaults_of_a_limit_range(
    tmp_path: Path, objects: list[dict], most: str, refused: int
) -> None:
    limits = saved(tmp_path, "limits.json", limit_range(max=most))
    answer = gxsim.whatif(saved(tmp_path, "a.json", *objects), apply=limits)
    assert len(answer.difference.refused_replacements) == refused
    assert list(answer.emptying.columns["can"]) == [not refused] * 2


def test_fields_of_one_object_are_set_together(tmp_path: Path) -> None:
    web = requesting("1")
    web["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"] = {"cpu": "1"}
    file = saved(tmp_path, "a.json", node("a"), web, requesting("100m", "api"))
    request, limit = f"{RESOURCES}.requests.cpu=2", f"{RESOURCES.removeprefix('deploy/')}.limits.cpu=2"
    answer = gxsim.whatif(file, set=[request, "api:spec.replicas=2", limit])
    assert answer.names == ("before", f"set {request} and {limit}", "set api:spec.replicas=2")
    assert list(answer.after.nodes().columns["requests_cpu_milli"]) == [2200]
    with pytest.raises(ScenarioError, match="must be less than or equal to cpu limit"):
        gxsim.whatif(file, set=[request, "web:spec.replicas=2"])


def test_a_field_that_is_set_again_is_a_later_change(tmp_path: Path) -> None:
    file = saved(tmp_path, "a.json", node("a"), requesting("1"))
    answer = gxsim.whatif(file, set=["web:spec.replicas=3", "web:spec.replicas=2"])
    assert [(row["new"], row["gone"]) for row in answer.steps.rows()] == [(2, 0), (0, 1)]


def job(completions: int) -> dict:
    template = {"spec": {"restartPolicy": "Never", "containers": [{"name": "a", "image": "a"}]}}
    return api_object("batch/v1", "Job", spec={"completions": completions, "template": template})


@pytest.mark.parametrize(
    ("old", "new", "why"),
    [
        (job(1), job(2), "spec.completions: Invalid value: 2: field is immutable"),
        (service(clusterIP="10.0.0.1"), service(clusterIP="10.0.0.2"), "spec.clusterIPs[0]: may not change once set"),
    ],
    ids=["Job", "Service"],
)
def test_a_refused_update_names_its_field(tmp_path: Path, old: dict, new: dict, why: str) -> None:
    found = gxsim.diff(saved(tmp_path, "old.json", node("a"), old), saved(tmp_path, "new.json", node("a"), new))
    assert list(found.refused_updates.columns["why"]) == [why]


@pytest.mark.slow_variations
@pytest.mark.parametrize("exists", [claim("20Gi"), live(claim("20Gi")) | {"status": {"phase": "Bound"}}])
@pytest.mark.parametrize(
    ("size", "reasons"),
    [
        ("25Gi", []),
        (
            "30Gi",
            [
                "exceeded quota: web, requested: requests.storage=10Gi, used: requests.storage=20Gi, limited: "
                "requests.storage=25Gi"
            ],
        ),
    ],
)
def test_a_claim_that_grows_asks_the_quota_for_the_difference(
    tmp_path: Path, exists: dict, size: str, reasons: list[str]
) -> None:
    quota = api_object("v1", "ResourceQuota", spec={"hard": {"requests.storage": "25Gi"}})
    file, larger = saved(tmp_path, "a.json", node("a"), quota, exists), saved(tmp_path, "b.json", claim(size))
    for change in ({"apply": larger}, {"set": f"pvc/web:spec.resources.requests.storage={size}"}):
        assert list(gxsim.whatif(file, **change).difference.refused_updates.columns["why"]) == reasons


@pytest.mark.slow
def test_a_replica_count_that_is_taken_back_still_shows_its_pending_pods(tmp_path: Path) -> None:
    file = saved(tmp_path, "a.json", node("a"), node("b"), requesting("1", replicas=2))
    result = gxsim.whatif(file, scale=["web=20", "web=2"])
    assert list(result.interim_pending) == ["scale web=20"]
    assert (result.verdict, result.fails_on()) == (Verdict.WARNING, False)
    assert gxsim.whatif(file, scale=["web=3", "web=2"]).verdict is Verdict.OK


@pytest.mark.slow
def test_pending_pods_between_different_options_are_no_warning(tmp_path: Path) -> None:
    file = saved(tmp_path, "a.json", node("a"), node("b"), requesting("1", replicas=2))
    larger = saved(tmp_path, "b.json", requesting("1", replicas=20))
    result = gxsim.whatif(file, apply=larger, scale="web=2")
    assert result.steps.columns["newly_pending"][0] > 0
    assert result.verdict is Verdict.OK
