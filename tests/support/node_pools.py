"""Builders for clusters with Karpenter, cluster-autoscaler or managed node groups."""

import json

from tests.support.builders import container, deployment, node, resource, running, service, snapshot

UUID = "0a1b2c3d-0000-4000-8000-0123456789ab"
TYPE = "node.kubernetes.io/instance-type"
SPOT = {"karpenter.sh/capacity-type": "spot"}
DEFAULT_TOLERATIONS = [
    {"key": f"node.kubernetes.io/{key}", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 300}
    for key in ("not-ready", "unreachable")
]


def cloud_node(name, labels, *, zone="a", provider="aws", instance_type="m5.xlarge", **options):
    """Build a Ready instance with 4 CPUs."""
    options = {"memory": "16Gi", "with_capacity": True, "ready": True, "providerID": f"{provider}:///{name}", **options}
    return node(name, zone=zone, labels={TYPE: instance_type, **labels}, **options)


def karpenter_node(name, pool="general", labels=None, **options):
    standard = {"karpenter.sh/nodepool": pool, "karpenter.sh/capacity-type": "on-demand"}
    return cloud_node(name, standard | (labels or {}), **options)


def eks_node(name, group="workers", labels=None, **options):
    return cloud_node(name, {"eks.amazonaws.com/nodegroup": group, **(labels or {})}, **options)


def requirement(key, *values, operator="In"):
    return {"key": key, "operator": operator, "values": list(values)}


def node_pool(name="general", *requirements, types=("m5.xlarge",), labels=None, taints=(), **spec):
    """Build a NodePool that is limited to the instance *types*, if any."""
    template = {
        "nodeClassRef": {"group": "karpenter.k8s.aws", "kind": "EC2NodeClass", "name": "default"},
        "requirements": [*requirements, *([requirement(TYPE, *types)] if types else [])],
        "taints": list(taints),
    }
    spec["template"] = {"metadata": {"labels": labels or {}}, "spec": template}
    return resource("NodePool", name, "karpenter.sh/v1", spec=spec)


def node_claim(name, start_s, pool="general"):
    """Build a NodeClaim that took *start_s* seconds, less than an hour, to initialize."""
    ready = f"2025-01-01T00:{start_s // 60:02}:{start_s % 60:02}Z"
    status = {"conditions": [{"type": "Initialized", "status": "True", "lastTransitionTime": ready}]}
    metadata = {"creationTimestamp": "2025-01-01T00:00:00Z"}
    return resource(
        "NodeClaim", name, "karpenter.sh/v1", {"karpenter.sh/nodepool": pool}, metadata=metadata, status=status
    )


def status_map(text):
    return resource("ConfigMap", "kube-system/cluster-autoscaler-status", data={"status": text})


def autoscaler_status(**sizes):
    """Build cluster-autoscaler's status for EKS groups, each given as (minimum, target, maximum)."""
    groups = [
        {"name": f"eks-{name}-{UUID}", "health": {"minSize": low, "cloudProviderTarget": target, "maxSize": high}}
        for name, (low, target, high) in sizes.items()
    ]
    return status_map(json.dumps({"nodeGroups": groups}))


def autoscaler(name, image, on, *arguments, **variables):
    """Return the running Deployment of an autoscaler, with a pod on each node in *on*."""
    env = [{"name": variable, "value": value} for variable, value in variables.items()]
    program = container() | {"image": image, "args": list(arguments), "env": env}
    pod_spec = {"tolerations": DEFAULT_TOLERATIONS}
    return running(deployment(f"kube-system/{name}", containers=[program], pod_spec=pod_spec), on)


def app(name, on, cpu="3", **options):
    """Return a running Deployment in the namespace shop with its Service. By default one pod fills a node."""
    options["pod_spec"] = {"tolerations": DEFAULT_TOLERATIONS, **options.get("pod_spec", {})}
    return [*running(deployment(f"shop/{name}", cpu=cpu, **options), on), *snapshot(service(f"shop/{name}"))]
