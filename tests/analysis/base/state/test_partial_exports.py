"""No command crashes on a partial export of a healthy cluster, or invents an outage in it."""

import copy
import random
from functools import partial

import pytest

import gxsim
from gxsim.analysis.base.state.service_status import ServiceStatus
from gxsim.commands.changes.review.findings import ERROR, NO_ENDPOINT, NOT_READY
from tests.support import builders as b
from tests.support.answers import screen
from tests.support.sampling import examples, slow_except

OPTIONAL_KINDS = (
    *("Pod", "ReplicaSet", "PersistentVolumeClaim", "PersistentVolume", "StorageClass", "ServiceAccount"),
    *("PriorityClass", "ConfigMap", "PodDisruptionBudget", "HorizontalPodAutoscaler", "Ingress", "Cluster"),
)
REVISION = "db-6d8f7b9c54"


def stateful_database():
    """Build a settled StatefulSet with volumes, whose first pod has labelled itself as the primary."""
    owner, *pods = b.running(b.stateful_set("shop/db", cpu="100m", storage=b.pvc_spec(storageClassName="disk")), "ab")
    owner["status"] |= {"currentRevision": REVISION, "updateRevision": REVISION}
    objects = [owner, *pods, b.storage_class("disk"), b.service("shop/db")]
    for pod, node, role in zip(pods, "ab", ["primary", "replica"], strict=True):
        pod["metadata"]["labels"] |= {"controller-revision-hash": REVISION, "role": role}
        key = f"shop/data-{pod['metadata']['name']}"
        objects += [
            b.pvc(key, bound_to=f"pv-{node}", storageClassName="disk"),
            b.local_pv(f"pv-{node}", node, bound_to=key, storageClassName="disk"),
        ]
    return [*objects, b.service("shop/db-primary", selector={"app": "db", "role": "primary"})]


def operated_database():
    """Build a CloudNativePG cluster, whose operator creates the pods and the Service."""
    spec = {"instances": 2, "storage": {"size": "1Gi", "storageClass": "disk"}}
    cluster = b.live(b.resource("Cluster", "shop/pg", "postgresql.cnpg.io/v1", spec=spec))
    owner = b.owner_reference("Cluster", "pg", cluster["metadata"]["uid"]) | {"apiVersion": cluster["apiVersion"]}
    labels = {"cnpg.io/cluster": "pg", "cnpg.io/podRole": "instance"}
    pods = [
        b.pod(f"shop/pg-{number}", node, labels=labels | {"cnpg.io/instanceRole": role}, owner=owner)
        for number, node, role in [(1, "b", "primary"), (2, "c", "replica")]
    ]
    selector = {"cnpg.io/cluster": "pg", "cnpg.io/instanceRole": "primary"}
    return [cluster, *pods, b.service("shop/pg-rw", selector=selector, metadata={"ownerReferences": [owner]})]


def web_application():
    env = [{"name": "DB_HOST", "value": "db-primary"}, {"name": "PG_HOST", "value": "pg-rw"}]
    container = b.container(cpu="100m", env=env, envFrom=[{"configMapRef": {"name": "web"}}])
    pod_spec = {"serviceAccountName": "web", "priorityClassName": "high"}
    backend = {"service": {"name": "web", "port": {"number": 80}}}
    return [
        *b.running(b.deployment("shop/web", containers=[container], pod_spec=pod_spec), "ac"),
        b.service("shop/web"),
        b.resource("Ingress", "shop/web", spec={"defaultBackend": backend}),
        b.resource("ServiceAccount", "shop/web"),
        b.resource("ConfigMap", "shop/web", data={"MODE": "live"}),
        b.priority_class("high", 100),
        b.pdb("shop/web", maxUnavailable=1),
        b.hpa("shop/web", 2),
    ]


def export(seed):
    """Return some kinds of the cluster, with or without the status and the metadata that tools often strip."""
    rng = random.Random(seed)
    objects = b.snapshot(
        *(b.node(name, ready=True) for name in "abc"),
        *b.running(b.daemon_set("shop/agent"), "abc"),
        *b.running(b.deployment("shop/cart", cpu="100m"), "bc"),
        b.service("shop/agent"),
        b.service("shop/cart"),
        *stateful_database(),
        *operated_database(),
        *web_application(),
    )
    omitted = {kind for kind in OPTIONAL_KINDS if rng.random() < 0.5}
    objects = [obj for obj in objects if obj["kind"] not in omitted]
    if rng.random() < 0.3:
        for obj in (obj for obj in objects if obj["kind"] not in ("Node", "Pod")):
            obj.pop("status", None)
    if "Pod" in omitted and rng.random() < 0.3:
        for obj in objects:
            del obj["metadata"]["creationTimestamp"]
    return objects


def with_third_cart(objects):
    changed = copy.deepcopy(objects)
    next(obj for obj in changed if (obj["kind"], obj["metadata"]["name"]) == ("Deployment", "cart"))["spec"][
        "replicas"
    ] = 3
    return changed


@pytest.mark.parametrize("seed", slow_except([], range(examples(24))))
@pytest.mark.usefixtures("rough_availability")
def test_a_partial_export_has_no_outage_before_any_failure(tmp_path, seed):
    objects = export(seed)
    path, scaled = (
        b.write_list(tmp_path / "old.json", objects),
        b.write_list(tmp_path / "new.json", with_third_cart(objects)),
    )

    check, diff, whatif = gxsim.check(path), gxsim.diff(path, scaled), gxsim.whatif(path, scale="shop/cart=3")
    survive, availability = gxsim.survive(path, sizes=(1,), score=False, advise=False), gxsim.availability(path)
    others = [gxsim.lose(path, "a", advise=False), gxsim.drain(path, "c", advise=False), gxsim.size(path)]
    for result in (check, diff, whatif, survive, availability, gxsim.headroom(path, workload="shop/cart"), *others):
        assert screen(result, verbose=True)

    for result in (check, survive, *others):
        assert ServiceStatus.DOWN not in result.beginning.services.values()
        assert (len(result.beginning.pending), len(result.beginning.refused)) == (0, 0)
    assert {NO_ENDPOINT, NOT_READY}.isdisjoint(check.findings.columns["rule"])
    assert ERROR not in diff.findings.columns["severity"]
    assert not whatif.difference.fails
    assert set(whatif.difference.moves.columns["workload"]) == {"shop/cart"}
    assert (len(survive.failing_before), availability.failing) == (0, ())


@pytest.mark.parametrize("ask", [gxsim.check, partial(gxsim.drain, nodes="a")])
def test_an_export_of_only_pods_names_their_deployment(ask):
    objects = b.snapshot(b.node("a"), b.node("b", cpu="8"), b.pdb("shop/cart", minAvailable=2))
    objects += (item for item in b.running(b.deployment("shop/cart", 2), ["a", "b"]) if item["kind"] == "Pod")
    text = screen(ask(objects))
    assert "shop/cart: " in text
    assert "cart-5d9c" not in text
