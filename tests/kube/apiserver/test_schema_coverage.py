"""Set each API field of pods, workloads, Services and PDBs in turn, and check whether it has an effect."""

import dataclasses
from collections.abc import Callable
from typing import Any

import pytest

from gxsim.kube.apiserver.schema import structs
from gxsim.loader.objects.objects import assemble_cluster

Object = dict[str, Any]

SAMPLES = {
    "string": "x",
    "int32": 7,
    "int64": 7,
    "bool": True,
    "quantity": "3",
    "intOrString": 7,
    "any": [{"a": "b"}],
    "time": "2026-01-01T00:00:00Z",
}
NAMED = {  # fields that mean something only by certain values
    "internalTrafficPolicy": "Local",
    "externalTrafficPolicy": "Local",
    "clusterIP": "None",
    "preStop": {"sleep": {"seconds": 9}},
    "limits": {"memory": "1Gi"},
    "requests": {"cpu": "1", "storage": "1Gi"},
    "sessionAffinity": "ClientIP",
    "completionMode": "Indexed",
    "scheduling": {"schedulingPolicy": {"gang": {}}},
    "podCIDR": "10.42.0.0/24",
    "podCIDRs": ["10.42.0.0/24"],
}
AS_WRITTEN = ("manifest", "volumes", "source")  # copies of the input, from which no rule follows by itself
BESIDE: dict[str, Object] = {  # what an object of each struct needs to be one
    "Container": {"name": "c", "image": "a"},
    "Volume": {"name": "v", "persistentVolumeClaim": {"claimName": "data"}},
    "PersistentVolumeClaim": {"metadata": {"name": "data"}, "spec": {}},
    "ContainerPort": {"containerPort": 80, "hostPort": 80, "name": "web"},
    "TopologySpreadConstraint": {"maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "DoNotSchedule"},
    "PodAffinityTerm": {"topologyKey": "zone"},
    "PreferredSchedulingTerm": {"weight": 1, "preference": {}},
    "WeightedPodAffinityTerm": {"weight": 1, "podAffinityTerm": {"topologyKey": "zone"}},
    "NodeSelectorRequirement": {"key": "a", "operator": "In", "values": ["b"]},
    "LabelSelectorRequirement": {"key": "a", "operator": "In", "values": ["b"]},
    "PersistentVolumeClaimVolumeSource": {"claimName": "data"},
    "ServicePort": {"port": 80},
    "PodFailurePolicyRule": {"action": "Ignore"},
    "PodFailurePolicyOnPodConditionsPattern": {"type": "DisruptionTarget"},
}


def sample(kind: str, name: str = "", *, within: tuple[str, ...] = ()) -> Any:
    """A value of a type of the schema, for a field called *name*; a struct gives all its fields but itself."""
    if name in NAMED or kind in SAMPLES:
        return NAMED.get(name, SAMPLES.get(kind))
    if kind[0] == "[":
        return [sample(kind[1:-1], within=within)]
    if kind[0] == "{":
        return {"x": sample(kind[1:-1], within=within)}
    if kind in BESIDE or kind in within:
        return BESIDE.get(kind, {})
    return {field: sample(of, field, within=(*within, kind)) for field, of in structs()[kind].items()}


def pod(**spec: Any) -> Object:
    return {
        "kind": "Pod",
        "metadata": {"name": "p", "labels": {"x": "1"}},
        "spec": {"containers": [{"name": "main"}], **spec},
    }


def workload(kind: str) -> Callable[[Object], Object]:
    template = {"metadata": {"labels": {"app": "a"}}, "spec": {"containers": [BESIDE["Container"]]}}
    return lambda spec: {"kind": kind, "metadata": {"name": "w"}, "spec": {"template": template, **spec}}


PLACES: dict[str, Callable[[Object], Object]] = {  # an object with a value of each struct
    "PodSpec": lambda value: pod(**value),
    "Container": lambda value: pod(containers=[value]),
    "ContainerPort": lambda value: pod(containers=[BESIDE["Container"] | {"ports": [value]}]),
    "Probe": lambda value: pod(containers=[BESIDE["Container"] | {"readinessProbe": value}]),
    "Toleration": lambda value: pod(tolerations=[value]),
    "TopologySpreadConstraint": lambda value: pod(topologySpreadConstraints=[value]),
    "PodAffinityTerm": lambda value: pod(
        affinity={"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [value]}}
    ),
    **{f"{kind}Spec": workload(kind) for kind in ("Deployment", "ReplicaSet", "StatefulSet", "DaemonSet", "Job")},
    "CronJobSpec": lambda value: {
        "kind": "CronJob",
        "metadata": {"name": "w"},
        "spec": {"schedule": "0 1 * * *", "jobTemplate": {"spec": workload("Job")({})["spec"]}, **value},
    },
    "RollingUpdateStatefulSetStrategy": lambda value: workload("StatefulSet")(
        {"updateStrategy": {"type": "RollingUpdate", "rollingUpdate": value}}
    ),
    "StatefulSetPersistentVolumeClaimRetentionPolicy": lambda value: workload("StatefulSet")(
        {"persistentVolumeClaimRetentionPolicy": value}
    ),
    **{
        f"{kind}Spec": lambda value, kind=kind: {"kind": kind, "metadata": {"name": "a"}, "spec": value}
        for kind in ("Service", "PodDisruptionBudget", "PersistentVolumeClaim", "Node")
    },
    "ServicePort": lambda value: {"kind": "Service", "metadata": {"name": "s"}, "spec": {"ports": [value]}},
}


def understood(obj: Object) -> Any:
    """What gxsim makes of an object, without the copies of it, and with the list of what it does not simulate."""
    return _plain(assemble_cluster([obj]))


def _plain(value: Any) -> Any:
    if dataclasses.is_dataclass(value):
        names = (field.name for field in dataclasses.fields(value) if field.name not in AS_WRITTEN)
        return {name: _plain(getattr(value, name)) for name in names}
    return [_plain(item) for item in value] if isinstance(value, tuple) else value


READ_AS_WRITTEN = {  # what rules read in the object itself, as the model has no place for it
    "PodSpec": "runtimeClassName hostUsers",  # admission; on which nodes they run at all
    "Container": "command args env volumeMounts securityContext",  # which datastore it is, and where its data is
}
WITHOUT_RULE = {  # nothing that gxsim answers depends on these
    "PodSpec": "ephemeralContainers dnsPolicy serviceAccountName serviceAccount automountServiceAccountToken hostPID "
    "hostIPC shareProcessNamespace imagePullSecrets hostname subdomain hostAliases dnsConfig enableServiceLinks "
    "setHostnameAsFQDN hostnameOverride evictionResponders podNetwork",
    # restartPolicy of a container that is not an init container: the pod's is taken
    "Container": "workingDir envFrom resizePolicy restartPolicy volumeDevices terminationMessagePath "
    "terminationMessagePolicy stdin stdinOnce tty hostCgroupNamespace",
    "ContainerPort": "containerPort",  # a Service reaches a port whether a container lists it or not
    "Probe": "exec httpGet tcpSocket grpc",  # how it asks; when is followed
    "StatefulSetSpec": "serviceName",
    "JobSpec": "manualSelector",
    "ServiceSpec": "clusterIPs externalIPs loadBalancerIP externalName healthCheckNodePort sessionAffinityConfig "
    "ipFamilies ipFamilyPolicy allocateLoadBalancerNodePorts loadBalancerClass",
    "ServicePort": "appProtocol",
    "StatefulSetPersistentVolumeClaimRetentionPolicy": "whenDeleted",  # no run deletes a StatefulSet
    "PersistentVolumeClaimSpec": "volumeAttributesClassName",
    "NodeSpec": "configSource externalID podPreemptionPolicy",
}


@pytest.mark.parametrize("struct", PLACES)
def test_each_field_has_a_rule_or_is_known_to_have_none(struct: str) -> None:
    place, beside = PLACES[struct], BESIDE.get(struct, {})
    before = understood(place(beside))
    without = [
        name
        for name, kind in structs()[struct].items()
        if understood(place({**beside, name: sample(kind, name)})) == before
    ]
    known = f"{READ_AS_WRITTEN.get(struct, '')} {WITHOUT_RULE.get(struct, '')}".split()
    assert sorted(without) == sorted(known)
