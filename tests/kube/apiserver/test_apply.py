"""Applying a manifest to a live object: which fields change, which stay, and which updates are rejected."""

import copy
import json
from functools import partial

import pytest

from gxsim.kube.apiserver.apply import apply_manifest, validate_update
from tests.support import builders

PROBE = {"httpGet": {"port": 80}}
CONTAINER = {
    "name": "web",
    "image": "web:1",
    "resources": {"requests": {"cpu": "100m"}, "limits": {"memory": "128Mi"}},
    "env": [{"name": "EMPTY"}],
    "ports": [{"containerPort": 80}],
    "readinessProbe": PROBE,
}


def workload(kind: str = "Deployment", **spec: object) -> dict:
    return builders.workload(kind, "shop/web", containers=[copy.deepcopy(CONTAINER)], **spec)


def of_server(manifest: dict) -> dict:
    """The object as a server returns it."""
    live = copy.deepcopy(manifest)
    live["metadata"] |= {"uid": "1", "resourceVersion": "7", "creationTimestamp": "2026-01-01T00:00:00Z"}
    return live | {"status": {"observedGeneration": 1}}


# The fields of a pod template and of its container whose Go types have no pointer in k8s.io/api/core/v1/types.go.
SAID_WITHOUT_THEM = [
    {"hostNetwork": False, "hostPID": False, "hostIPC": False},
    {"nodeSelector": {}, "tolerations": [], "volumes": [], "initContainers": [], "imagePullSecrets": []},
    {"topologySpreadConstraints": [], "readinessGates": [], "hostAliases": []},
    {"nodeName": "", "hostname": "", "subdomain": "", "priorityClassName": "", "serviceAccountName": ""},
    {"restartPolicy": "Always", "terminationGracePeriodSeconds": 30, "securityContext": {}},
]
SAID_IN_CONTAINERS = [
    {"resources": {"requests": {"cpu": "0.1"}, "limits": {"memory": "128Mi"}}},
    {"resources": {"requests": {"cpu": 0.1}, "limits": {"memory": "128Mi"}, "claims": []}},
    {"env": [{"name": "EMPTY", "value": ""}]},
    {"readinessProbe": {**PROBE, "initialDelaySeconds": 0, "periodSeconds": 10}},
    {"readinessProbe": {"httpGet": {"port": 80, "host": "", "httpHeaders": []}}},
    {"ports": [{"containerPort": 80, "hostPort": 0, "name": "", "protocol": "TCP"}]},
    {"command": [], "args": [], "envFrom": [], "volumeMounts": [], "workingDir": ""},
    {"stdin": False, "stdinOnce": False, "tty": False},
]


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet", "DaemonSet"])
@pytest.mark.parametrize("fields", SAID_WITHOUT_THEM + SAID_IN_CONTAINERS, ids=lambda fields: " ".join(fields))
def test_what_says_the_same_changes_nothing(kind: str, fields: dict) -> None:
    live, manifest = of_server(workload(kind)), workload(kind)
    spec = manifest["spec"]["template"]["spec"]
    (spec["containers"][0] if fields in SAID_IN_CONTAINERS else spec).update(fields)
    assert apply_manifest(live, manifest) == live


def test_memory_in_other_units_is_a_new_revision_of_all_but_deployments() -> None:
    """EqualRevision in kubernetes pkg/controller/history/controller_history.go compares bytes."""
    for kind, changes in (("Deployment", False), ("StatefulSet", True), ("DaemonSet", True)):
        live, manifest = of_server(workload(kind)), workload(kind)
        manifest["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"] = {"memory": 134217728}
        assert (apply_manifest(live, manifest)["spec"]["template"] != live["spec"]["template"]) == changes


@pytest.mark.parametrize("fields", [{"enableServiceLinks": False}, {"affinity": {}}, {"priority": 0}])
def test_the_zero_value_of_a_pointer_is_a_change(fields: dict) -> None:
    live, manifest = of_server(workload()), workload()
    manifest["spec"]["template"]["spec"] |= fields
    assert apply_manifest(live, manifest)["spec"]["template"]["spec"].items() >= fields.items()


def test_defaults_of_a_live_job_do_not_depend_on_the_manifest() -> None:
    live = of_server(workload("Job"))  # without parallelism a server sets completions to 1, and leaves it there
    assert validate_update(live, apply_manifest(live, workload("Job", parallelism=2))) == []


claim = partial(builders.pvc, "shop/data", "10Gi")


def bound_claim() -> dict:
    live = of_server(claim(storageClassName="gp3", volumeName="pvc-1", volumeMode="Filesystem"))
    live["metadata"]["annotations"] = {"pv.kubernetes.io/bind-completed": "yes"}
    return live | {"status": {"phase": "Bound", "capacity": {"storage": "10Gi"}}}


def test_a_claim_stays_bound() -> None:
    assert apply_manifest(bound_claim(), claim()) == bound_claim()


def test_a_service_keeps_its_addresses_and_node_ports() -> None:
    service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web", "namespace": "shop"}}
    live = of_server({**service, "spec": {"clusterIP": "10.0.0.1", "ports": [{"port": 80, "nodePort": 30080}]}})
    spec = apply_manifest(live, {**service, "spec": {"ports": [{"port": 80}], "selector": {"app": "web"}}})["spec"]
    assert (spec["clusterIP"], spec["ports"][0]["nodePort"], spec["selector"]) == ("10.0.0.1", 30080, {"app": "web"})


def test_the_status_of_an_export_is_no_change_but_that_of_a_node() -> None:
    node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "a"}}
    old, new = ({**node, "status": {"allocatable": {"cpu": cpu}, "phase": "x"}} for cpu in ("4", "8"))
    assert apply_manifest(of_server(old), new)["status"]["allocatable"] == {"cpu": "8"}
    live = of_server(workload())
    assert apply_manifest(live, {**live, "status": {"replicas": 9}}) == live


@pytest.mark.parametrize(
    ("live", "manifest", "path", "words"),
    [
        (
            workload(),
            workload(selector={"matchLabels": {"app": "shop"}}),
            "spec.selector",
            "field is immutable",
        ),
        (
            workload("StatefulSet", volumeClaimTemplates=[{"metadata": {"name": "data"}, "spec": claim()["spec"]}]),
            workload("StatefulSet", volumeClaimTemplates=[]),
            "spec",
            "the manifest changes volumeClaimTemplates",
        ),
        (
            workload("Job", suspend=False),
            workload("Job", template={"spec": {"containers": [{"name": "web", "image": "web:2"}]}}),
            "spec.template.spec",
            "field is immutable",
        ),
        (bound_claim(), claim(storageClassName="io2"), "spec", "spec is immutable after creation"),
        (
            bound_claim(),
            claim(resources={"requests": {"storage": "5Gi"}}),
            "spec.resources.requests.storage",
            "field can not be less than status.capacity",
        ),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_a_server_refuses_to_change_what_is_immutable(live: dict, manifest: dict, path: str, words: str) -> None:
    live = of_server(live) if "uid" not in live["metadata"] else live
    (found,) = validate_update(live, apply_manifest(live, manifest))
    assert found.path == path
    assert words in str(found)
    assert len(str(found)) < 400


def test_the_same_claim_templates_are_no_change() -> None:
    template = {"metadata": {"name": "data"}, "spec": claim()["spec"]}
    manifest = workload("StatefulSet", volumeClaimTemplates=[template])
    kept = {"volumeMode": "Filesystem", **template["spec"]}
    server = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "status": {"phase": "Pending"}}
    live = of_server(workload("StatefulSet", volumeClaimTemplates=[{**template, **server, "spec": kept}]))
    live["metadata"]["annotations"] = {
        "kubectl.kubernetes.io/last-applied-configuration": json.dumps(manifest),
    }
    assert apply_manifest(live, manifest) == live


@pytest.mark.parametrize("kind", ["ClusterIP", "NodePort"])
def test_a_service_of_another_type_loses_what_only_the_old_one_has(kind: str) -> None:
    """dropTypeDependentFields in kubernetes pkg/registry/core/service/strategy.go"""
    metadata, port = {"name": "web", "namespace": "shop"}, {"port": 80, "protocol": "TCP", "targetPort": 80}
    given = {"clusterIP": "10.0.0.7", "clusterIPs": ["10.0.0.7"], "selector": {"app": "web"}}
    balanced = {"type": "LoadBalancer", "externalTrafficPolicy": "Local", "healthCheckNodePort": 31000}
    live = {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {**metadata, "uid": "web"},
        "spec": {**given, **balanced, "ports": [{**port, "nodePort": 30080}]},
    }
    spec = {"type": kind, "selector": {"app": "new"}, "ports": [port], "externalTrafficPolicy": "Cluster"}
    spec = {name: value for name, value in spec.items() if kind == "NodePort" or name != "externalTrafficPolicy"}
    changed = apply_manifest(live, {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec})
    assert validate_update(live, changed) == []
    assert (changed["spec"]["selector"], changed["spec"]["clusterIP"]) == ({"app": "new"}, "10.0.0.7")
    assert "healthCheckNodePort" not in changed["spec"]
    assert [("nodePort" in one) for one in changed["spec"]["ports"]] == [kind == "NodePort"]
