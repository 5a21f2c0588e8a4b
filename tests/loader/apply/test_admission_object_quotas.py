"""A snapshot's ResourceQuotas reject objects that manifests add."""

import json
from functools import partial
from pathlib import Path

import pytest

import gxsim
from gxsim.model.base.notes import LEFT_OUT
from tests.support import builders
from tests.support.cases.web_app import node, web_deployment, web_pod
from tests.support.loading import load_cluster

OVER = "exceeded quota: objects, requested: {0}=1, used: {0}=1, limited: {0}=1"


def quota(**hard: str) -> dict:
    metadata = {"name": "objects", "namespace": "shop", "uid": "quota"}
    return {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": metadata, "spec": {"hard": hard}}


def named(kind: str, name: str, spec: dict, *, live: bool = False) -> dict:
    return builders.resource(kind, f"shop/{name}", metadata={"uid": name} if live else None, spec=spec)


def canary() -> dict:
    made = web_deployment(replicas=1)
    return {**made, "metadata": {**made["metadata"], "name": "canary"}}


live = partial(builders.with_metadata, uid="web")


def files(tmp_path: Path, snapshot: list[dict], *manifests: dict) -> list[Path]:
    found = [tmp_path / "cluster.json", tmp_path / "new.json"]
    for file, items in zip(found, (snapshot, manifests), strict=True):
        file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": list(items)}))
    return found


def left_out(paths: list[Path]) -> dict[str, str]:
    return {one.subject: one.reason for one in load_cluster(paths).notes if one.category == LEFT_OUT}


PORTS = {"ports": [{"port": 80}]}


@pytest.mark.parametrize(
    ("resource", "exists", "added", "subject"),
    [
        ("count/deployments.apps", live(web_deployment()), canary(), "Deployment shop/canary"),
        ("services", named("Service", "a", PORTS, live=True), named("Service", "b", PORTS), "Service shop/b"),
        (
            "count/pods",
            web_pod(1, "a"),
            named("Pod", "b", {"containers": [{"name": "b", "image": "b:1"}]}),
            "Pod shop/b",
        ),
    ],
)
def test_a_spent_quota_refuses_new_objects(
    tmp_path: Path, resource: str, exists: dict, added: dict, subject: str
) -> None:
    snapshot = [node("a"), exists]
    assert left_out(files(tmp_path, [*snapshot, quota(**{resource: "1"})], added)) == {subject: OVER.format(resource)}
    assert left_out(files(tmp_path, [*snapshot, quota(**{resource: "2"})], added)) == {}


def test_the_first_of_two_new_objects_takes_what_is_left(tmp_path: Path) -> None:
    services = [named("Service", name, PORTS) for name in "ab"]
    assert left_out(files(tmp_path, [node("a"), quota(services="1")], *services)) == {
        "Service shop/b": OVER.format("services")
    }


def test_a_manifest_may_stand_for_an_object_that_the_snapshot_lacks(tmp_path: Path) -> None:
    """The quota counts the Deployment of these pods, which was not exported."""
    full = quota(**{"count/deployments.apps": "1"})
    full["status"] = {"hard": full["spec"]["hard"], "used": full["spec"]["hard"]}
    assert left_out(files(tmp_path, [node("a"), web_pod(1, "a"), full], web_deployment())) == {}


def test_a_manifest_that_raises_the_quota_lets_the_object_in(tmp_path: Path) -> None:
    resource = "count/deployments.apps"
    raised = quota(**{resource: "2"})
    del raised["metadata"]["uid"]
    snapshot = [node("a"), live(web_deployment()), quota(**{resource: "1"})]
    assert left_out(files(tmp_path, snapshot, canary(), raised)) == {}


def test_a_refused_canary_keeps_no_service_up(tmp_path: Path) -> None:
    selector = {"app": "web"}
    service = named("Service", "web", {"selector": selector, **PORTS}, live=True)
    snapshot = [node("a"), node("b"), live(web_deployment(replicas=1)), web_pod(1, "a"), service]
    spent = quota(**{"count/deployments.apps": "1"})
    assert gxsim.lose(files(tmp_path, [*snapshot, spent], canary()), "a", duration_s=3600).is_outage
    assert not gxsim.lose(files(tmp_path, snapshot, canary()), "a", duration_s=3600).is_outage


@pytest.mark.parametrize(("limit", "pods", "rejected"), [("1", 1, 2), ("3", 3, 0)])
def test_a_placement_counts_the_rejected_pods(tmp_path: Path, limit: str, pods: int, rejected: int) -> None:
    placed = gxsim.place(files(tmp_path, [node("a"), quota(pods=limit)], web_deployment(replicas=3)))
    assert (len(placed.pods()), sum(placed.refused().columns["missing"])) == (pods, rejected)
