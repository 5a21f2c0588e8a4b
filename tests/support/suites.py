"""Suites for tests, and a small well-run cluster to which they apply."""

from dataclasses import replace

from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.judge import Judge
from gxsim.commands.failures.survive.assess import with_assessment
from tests.support import builders as b

ZONE = "topology.kubernetes.io/zone"


def suite(*expect, exceptions=(), kind="Suite"):
    return b.document(kind, expect=list(expect), exceptions=list(exceptions))


def exception(name, rule="*", **fields):
    return {"object": name, "rule": rule, "reason": "Known", "lastDay": "2999-01-01"} | fields


def with_exceptions(result, exceptions):
    """Judge the runs of the survive *result* again, as if its suite also had *exceptions*."""
    judge = Judge(result.judge.suite.with_exceptions(exceptions), result.judge.classifier)
    return with_assessment(replace(result, assessment=Assessment(judge, ())))


def component(key, instance, replicas=2, *, image="a:1", calls="", build=b.deployment, **pod_spec):
    """Build a workload of the release *instance*, by default with one pod per zone, and its Service."""
    name = key.partition("/")[2]
    env = [{"name": "BACKEND_HOST", "value": calls}] if calls else []
    pod_spec = {"affinity": b.anti_affinity(name, ZONE)} | pod_spec
    labels = {"app": name, "app.kubernetes.io/instance": instance}
    containers = [b.container(image=image, cpu="100m", env=env)]
    return [build(key, replicas, labels=labels, containers=containers, pod_spec=pod_spec), b.service(key)]


def tolerating(seconds):
    taints = ("node.kubernetes.io/unreachable", "node.kubernetes.io/not-ready")
    return [{"key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": seconds} for key in taints]


def postgres(instances):
    spec = {
        "instances": instances,
        "storage": {"size": "1Gi", "storageClass": "local"},
        "affinity": {"podAntiAffinityType": "required"},
    }
    return [b.storage_class("local"), b.resource("Cluster", "prod/db", "postgresql.cnpg.io/v1", spec=spec)]


def ingress(key, host):
    backend = {"service": {"name": key.partition("/")[2], "port": {"number": 80}}}
    rule = {"host": host, "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]}}
    return b.resource("Ingress", key, "networking.k8s.io/v1", spec={"rules": [rule]})


def well_run(**changes):
    """Build three zones in which only dev is down for more than two minutes. *changes* replace its parts."""
    parts = {
        "nodes": [b.node(name, zone=name) for name in "abc"],
        "routes": [ingress("prod/web", "shop.example.com")],
        "web": component("prod/web", "shop", calls="cart"),
        "cart": component("prod/cart", "shop"),
        "mail": component("prod/mail", "mailer", 1, tolerations=tolerating(20)),
        "db": postgres(3),
        "dev": component("dev/preview", "preview", 1),
    }
    return [obj for part in (parts | changes).values() for obj in part]
