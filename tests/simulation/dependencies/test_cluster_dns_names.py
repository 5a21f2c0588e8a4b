"""Dangling names in manifests: a missing PVC, and an address in a namespace that lacks the Service."""

from pathlib import Path

import pytest

import gxsim
from tests.support.builders import Object
from tests.support.cases.dependencies import application, intervals, need, scenario, shop
from tests.support.cases.web_app import saved
from tests.support.messages import Like

CLAIM = {
    "apiVersion": "v1",
    "kind": "PersistentVolumeClaim",
    "metadata": {"name": "files", "namespace": "shop"},
    "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}},
}
NO_CLAIMS = {"name": "none", "namespace": "shop", "persistentvolumeclaims": 0}


def store() -> list[Object]:
    """Its pod names the claim files."""
    deployment, service = application("store", "c")
    volume = {"name": "files", "persistentVolumeClaim": {"claimName": "files"}}
    deployment["spec"]["template"]["spec"]["volumes"] = [volume]
    return [deployment, service]


def test_a_pod_without_its_claim_needs_the_claim_and_no_further_node(tmp_path: Path) -> None:
    result = gxsim.run(scenario(shop(tmp_path, more=store()), question="Why does store not start?"))
    (row,) = result.tables["unrecovered"].rows()
    assert row["cause"] == "missing claim"
    assert "claimName" in row["remedy"]
    assert row["why"] == Like('...persistentvolumeclaim "files" not found...')


def test_a_claim_that_a_quota_refuses_is_named_with_the_quota(tmp_path: Path) -> None:
    file = saved(tmp_path, "store.json", CLAIM, *store())
    apply = {"kind": "Operation", "action": "apply", "at": "1m", "parameters": {"file": file.name}}
    quota = {"kind": "Operation", "action": "quota", "parameters": NO_CLAIMS}
    result = gxsim.run(scenario(shop(tmp_path), quota, apply, expect=["refused_claims == 1"]))
    (row,) = result.tables["unrecovered"].rows()
    assert result.verdicts[0].holds
    assert "exceeded quota" in row["why"]
    assert "ResourceQuota" in row["remedy"]
    assert [row["first_s"] for row in result.tables["events"].rows() if row["object"] == "shop/files"] == [60]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("hosts", "is_needed", "fails"),
    [
        (["db.old.svc.cluster.local"], True, True),
        (["db.shop.svc.cluster.local"], True, False),
        (["db.old.svc.cluster.local", "db.shop.svc.cluster.local"], True, False),
        (["db.old.svc.cluster.local"], False, False),  # the input may be a part of the cluster
    ],
)
def test_a_stated_need_fails_where_its_only_address_is_in_another_namespace(
    tmp_path: Path, hosts: list[str], is_needed: bool, fails: bool
) -> None:
    env = [{"name": f"DB{number}_HOST", "value": f"{host}:80"} for number, host in enumerate(hosts)]
    result = gxsim.run(scenario(shop(tmp_path, *[need("web", "db")] * is_needed, env=env)))
    assert ((0, 3600, "fails") in intervals(result, "shop/web")) == fails
    causes = result.tables["health"].columns["first_cause"]
    assert ("Address/db.old.svc.cluster.local" in causes) == fails
