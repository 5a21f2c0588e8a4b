"""Permanent effects of a failure without an outage: pods that are not replaced, and denied connections."""

from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.kube.apiserver.admission_context import SYSTEM_PRIORITIES
from tests.support import builders
from tests.support.builders import Object
from tests.support.cases.admission import members, of_shop


@pytest.mark.parametrize("duration", ["20m", None])
def test_a_member_that_pod_security_rejects_stays_missing(tmp_path: Path, duration: str | None) -> None:
    path = members(tmp_path, level="baseline")
    answer = gxsim.lose(path, "c", duration_s=duration)
    line = [text.strip() for text in path.read_text().splitlines()].index("privileged: true") + 1
    (row,) = answer.missing_pods.rows()
    assert (row["workload"], row["pods"], row["for_good"]) == ("shop/web", 1, True)
    assert f"spec.template.spec.containers[0].securityContext.privileged in all.yaml:{line}" in row["why"]
    assert "2 of 3" in row["leaves"]
    assert answer.not_restartable.columns["stops"] == [True]
    assert (len(answer.empty_dirs), answer.verdict) == (0, Verdict.DEGRADED)


@pytest.mark.parametrize(
    ("policy", "field"),
    [
        (of_shop("ResourceQuota", "team", {"hard": {"pods": "2"}}), "spec.hard.pods"),
        (of_shop("LimitRange", "team", {"limits": [{"type": "Pod", "max": {"cpu": "1"}}]}), "spec.limits"),
    ],
)
def test_the_policy_that_refuses_is_named_with_its_field(tmp_path: Path, policy: Object, field: str) -> None:
    (row,) = gxsim.lose(members(tmp_path, policy), "c", duration_s="20m").missing_pods.rows()
    assert row["for_good"]
    assert f"({field} in all.yaml:" in row["why"]


def named(kind: str, name: str, version: str = "v1", **fields: object) -> Object:
    return builders.resource(kind, f"shop/{name}", version, **fields)


def test_a_member_whose_account_is_gone_stays_away(tmp_path: Path) -> None:
    path = members(tmp_path, named("ServiceAccount", "default"), serviceAccountName="gone")
    (row,) = gxsim.lose(path, "c", duration_s="20m").missing_pods.rows()
    assert 'serviceaccount "gone" not found (spec.template.spec.serviceAccountName in all.yaml:' in row["why"]


def test_a_member_whose_priority_class_is_gone_stays_away(tmp_path: Path) -> None:
    classes = [
        named("PriorityClass", name, "scheduling.k8s.io/v1", value=value, metadata={"name": name})
        for name, value in SYSTEM_PRIORITIES.items()
    ]
    (row,) = gxsim.lose(members(tmp_path, *classes, priorityClassName="gone"), "c").missing_pods.rows()
    assert "gone was found (spec.template.spec.priorityClassName in all.yaml:" in row["why"]


def test_a_successor_that_no_node_takes_stays_away_for_good(tmp_path: Path) -> None:
    answer = gxsim.lose(members(tmp_path, nodeSelector={"disk": "ssd"}), "c", duration_s="20m")
    assert [(row["cause"], row["for_good"]) for row in answer.missing_pods.rows()] == [("nothing fits", True)]


@pytest.mark.parametrize("duration", ["20m", None])
def test_a_member_that_returns_with_its_node_is_not_missing(tmp_path: Path, duration: str | None) -> None:
    assert len(gxsim.lose(members(tmp_path), "c", duration_s=duration).missing_pods) == 0


@pytest.mark.slow
def test_survive_names_the_workload_whose_lost_pods_are_refused(tmp_path: Path) -> None:
    result = gxsim.survive(members(tmp_path, level="baseline"), sizes=1, score=False)
    assert list(result.never_replaced) == ["shop/web"]
    assert "baseline:latest" in result.never_replaced["shop/web"]


def admitting(peer: Object) -> Object:
    fields = {"podSelector": {}, "ingress": [{"from": [peer]}]}
    return of_shop("NetworkPolicy", "some", fields, "networking.k8s.io/v1")


@pytest.mark.parametrize(("source", "allowed"), [("10.1.0.1", True), ("10.2.0.1", False)])
def test_the_answer_of_reach_is_true_if_the_connection_is_allowed(tmp_path: Path, source: str, allowed: bool) -> None:
    path = members(tmp_path, admitting({"ipBlock": {"cidr": "10.1.0.0/16"}}))
    assert bool(gxsim.reach(path, source, "shop/sts/web", 2181)) is allowed
