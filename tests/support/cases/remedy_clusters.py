"""Small snapshots in which one remedy applies, on the unequal nodes a, b, c and d, and the answers about them."""

import math
from typing import NamedTuple

import gxsim
from gxsim.analysis.base.fix_table import Label
from gxsim.analysis.failures.targets.risk_records import record_cause
from gxsim.analysis.failures.targets.root_causes import Harm
from gxsim.analysis.fixes.advice.adviser import Adviser
from gxsim.analysis.fixes.advice.failure_trials import FailureTrials
from gxsim.analysis.fixes.advice.risk_fixes import RiskFixes
from gxsim.analysis.fixes.remediation.known_remedies import KnownRemedy
from tests.support import builders as k8s
from tests.support.cases import operator_clusters as ops

NODES = [
    k8s.node(name, cpu=cpu, memory="32Gi", disk="100Gi", ready=True) for name, cpu in zip("abcd", "8664", strict=True)
]
DISKS = k8s.storage_class("disks", "ebs.csi.aws.com")
DELETE_BOTH = "delete-both-statefulset-and-deployment-pod"


def load(*objects, also=()):
    return gxsim.load([*k8s.snapshot(*NODES, DISKS, *objects), *also])


def store(key, image, on="a", *, chart="", owner=None, env=None, labels=None, is_local=False):
    """Build a StatefulSet with a volume for each pod, and its Service. *owner* is the kind and name of a resource.

    *chart* is the label that Helm sets, such as ``kafka-32.0.0``.
    """
    namespace, _, name = key.partition("/")
    own_labels = {"helm.sh/chart": chart, "app.kubernetes.io/instance": "prod"} if chart else {}
    metadata = {"labels": own_labels, "ownerReferences": [k8s.owner_reference(*owner)] if owner else []}
    variables = [{"name": variable, "value": value} for variable, value in (env or {}).items()]
    container = k8s.container(
        image=image, cpu="1", env=variables, volumeMounts=[{"name": "data", "mountPath": "/data"}]
    )
    storage = k8s.pvc_spec(storageClassName="disks")
    manifest = k8s.stateful_set(key, storage=storage, containers=[container], metadata=metadata, labels=labels)
    objects = [*k8s.running(manifest, on), k8s.service(key, selector=labels or {"app": name})]
    for ordinal, node in enumerate(on):
        pvc = f"{namespace}/data-{name}-{ordinal}"
        claim, volume = ops.local_volume(pvc, node) if is_local else ops.csi_volume(pvc, "ebs.csi.aws.com")
        claim["spec"]["storageClassName"] = volume["spec"]["storageClassName"] = "disks"
        objects += [claim, volume]
    return objects


def longhorn_client(policy="do-nothing", copies_on="abc", on="a", nodes="abc", **attributes):
    return [
        *ops.longhorn(nodes),
        *ops.app("shop/web", on, "files"),
        *ops.csi_volume("shop/files", ops.LONGHORN, **attributes),
        *ops.longhorn_replicas("pv-files", copies_on),
        ops.longhorn_setting("node-down-pod-deletion-policy", policy),
        k8s.resource("Volume", "lh/pv-files", "longhorn.io/v1beta2", spec={"numberOfReplicas": len(copies_on)}),
    ]


def ceph_client(size=2, min_size="2"):
    pool = ops.ceph_pool(replicated={"size": size}, parameters={"min_size": min_size})
    return [*ops.osds(), *ops.ceph_client(), pool]


def cnpg(on="a", operator_on="d"):
    """Build pg/main as a snapshot saves it: the Cluster has none of the fields that size or place its pods."""
    objects = ops.cnpg(on, operator_on)
    owner = k8s.owner_reference("Cluster", "main") | {"apiVersion": "postgresql.cnpg.io/v1"}
    for obj in objects:
        if obj["metadata"].get("namespace") == "pg":
            obj["metadata"]["ownerReferences"] = [owner]
        if obj["kind"] == "Pod" and obj["metadata"]["namespace"] == "pg":
            obj["metadata"]["labels"]["cnpg.io/podRole"] = "instance"
            obj["spec"]["containers"] = [k8s.container("postgres", "postgresql:17", cpu="2")]
        elif obj["kind"] == "PersistentVolumeClaim":
            obj["spec"]["storageClassName"] = "disks"
    return [*objects, k8s.resource("Cluster", "pg/main", "postgresql.cnpg.io/v1", spec={"failoverDelay": 0})]


def zalando(on="a"):
    resource = k8s.resource("postgresql", "pg/acid", "acid.zalan.do/v1", spec={"numberOfInstances": len(on)})
    return [*ops.patroni(on), resource]


def redis_failover():
    group = {"redisfailovers.databases.spotahome.com/name": "cache", "redisfailovers-role": "slave"}
    workload, *pods = k8s.running(k8s.stateful_set("mq/rfr-cache", labels=group), "abc")
    pods[0]["metadata"]["labels"] = master = group | {"redisfailovers-role": "master"}
    operator = ops.operator("ops/redis-operator", "a", "redis-operator:1")
    return [workload, *pods, k8s.service("mq/rfrm-cache", selector=master), *operator]


def owned(kind, api_version, image, field="replicas", **options):
    """Build ops/server, which the resource ops/main of this *kind* owns."""
    resource = k8s.resource(kind, "ops/main", api_version, spec={field: 1})
    return [*store("ops/server", image, owner=(kind, "main"), **options), resource]


class TriedRemedy(NamedTuple):
    """A *known* remedy, and the downtime without and with it."""

    known: KnownRemedy
    before_s: float
    after_s: float


def try_remedy(case, remedy_name):
    """Try the remedy of this name for the first outage of ``survive`` that gets it."""
    result = gxsim.survive(case)
    adviser = Adviser(result.judge)
    for cause in result.root_causes:
        known = adviser.propose(cause)[0].known
        if cause.harm is Harm.OUTAGE and known and known.name == remedy_name:
            fix = fix_root_causes(result.assessment, result.start, causes=[cause])[0]
            assert fix.label is Label.FIX, fix.text
            return TriedRemedy(known, fix.findings[0].before, fix.findings[0].after)
    raise AssertionError(f"no root cause gets the remedy {remedy_name}")


def worst_downtime_s(case, namespace, nodes="abcd"):
    """Return the longest outage or pause in *namespace* after the failure of any one of *nodes*."""
    worst_s = 0.0
    for node in nodes:
        for impact in gxsim.lose(case, node, advise=False).impacts:
            if impact.object.namespace == namespace and impact.is_downtime:
                worst_s = max(worst_s, math.inf if impact.is_permanent else impact.downtime_s or 0.0)
    return worst_s


def fix_root_causes(assessment, start, budget=None, *, causes):
    """Return the fixes for the *causes* of *assessment*, in the cluster at *start*."""
    risks = [record_cause(assessment, cause) for cause in causes]
    adviser, trials = Adviser(assessment.judge, budget=budget), FailureTrials(assessment, start)
    return RiskFixes(risks, assessment, adviser, trials, budget).find()
