"""One small cluster for each effect that has a detector. Each shows its effect if node ``a`` fails or is drained."""

from dataclasses import dataclass, field

from gxsim.analysis.failures.outage.effects import Effect
from tests.support import builders as b

NODES = [b.node(name, ready=True, with_capacity=True) for name in "abc"]
COMMANDS = ("lose", "survive", "drain", "run", "check", "diff")
STATIC = ("check", "diff")
SOON = [
    {"key": f"node.kubernetes.io/{taint}", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 60}
    for taint in ("unreachable", "not-ready")
]


@dataclass(frozen=True)
class EffectCase:
    """The ``objects`` of a cluster in which an effect hits ``subject``.

    ``exempt`` gives the reason why a command cannot show it. ``action`` is the fault of the Scenario. ``words`` are
    those of the commands that have their own sentence for it. Some effects show only under a recovery ``target``, or
    need another ``fault``.
    """

    subject: str
    objects: list
    exempt: dict = field(default_factory=dict)
    action: str = "node-stop"
    words: tuple = ()
    target: str | None = None
    fault: dict | None = None


def on(node, **pod_spec):
    """Return the spec of a pod that starts on *node*, and is soon rescheduled if that fails."""
    term = {"matchExpressions": [{"key": b.HOSTNAME, "operator": "In", "values": [node]}]}
    preferred = {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "preference": term}]}
    return {"affinity": {"nodeAffinity": preferred}, "tolerations": SOON, **pod_spec}


def apart(name, **pod_spec):
    """Return the spec of pods that each need their own node."""
    return {"affinity": b.anti_affinity(name), "tolerations": SOON, **pod_spec}


def app(name, pod_spec, replicas=1, kind="Deployment", port=80, containers=None, **container):
    containers = containers or [b.container(readinessProbe={"tcpSocket": {"port": port}}, **container)]
    workload = b.workload(kind, f"shop/{name}", replicas, containers=containers, pod_spec=pod_spec)
    return [workload, b.service(f"shop/{name}", port)]


def model(**spec):
    return b.document("Model", "model", **spec)


def need(client, service, kind="answer"):
    return {"from": f"shop/Deployment/{client}", "to": f"Service/{service}", "kind": kind}


def usage(workload, **amounts):
    return {"namespace": "shop", "workload": workload, "cpu": "10m", "memory": "10Mi", **amounts}


def postgres(volume):
    mounts = [{"name": "data", "mountPath": "/var/lib/postgresql/data"}]
    return app("db", on("a", volumes=[{"name": "data", **volume}]), image="postgres:16", volumeMounts=mounts)


def store(name, containers, replicas=3, port=80, has_volumes=True):
    workload, service = app(name, apart(name), replicas, "StatefulSet", port, containers)
    if not has_volumes:
        return [workload, service]
    workload["spec"]["volumeClaimTemplates"] = [
        {"metadata": {"name": "data"}, "spec": b.pvc_spec(storageClassName="local")}
    ]
    return [workload, service, b.storage_class("local", volumeBindingMode="WaitForFirstConsumer")]


def ceph():
    """Return two of three Ceph monitors on node a, and a workload elsewhere whose volume they serve.

    Other pods keep its Service up.
    """
    monitors = []
    for name, node in zip("xyz", "aab", strict=True):
        labels = {"app": "rook-ceph-mon", "mon": name}
        containers = [b.container("mon", "quay.io/ceph/ceph:v18", command=["ceph-mon"])]
        pinned = {"nodeSelector": {b.HOSTNAME: node}}
        monitors.append(
            b.deployment(f"shop/rook-ceph-mon-{name}", 1, labels=labels, containers=containers, pod_spec=pinned)
        )
    csi = {"driver": "rook-ceph.rbd.csi.ceph.com", "volumeHandle": "1", "volumeAttributes": {"clusterID": "shop"}}
    disk = {"capacity": {"storage": "1Gi"}, "csi": csi, "accessModes": ["ReadWriteOnce"]}
    volume = b.resource("PersistentVolume", "disk", spec=disk | {"claimRef": {"namespace": "shop", "name": "data"}})
    mounted = on("c", volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}])
    reader = b.deployment("shop/reader", 1, labels={"app": "other", "role": "reader"}, pod_spec=mounted)
    return [*monitors, volume, b.pvc("shop/data", bound_to="disk"), reader]


def policy_for_one_node():
    """Return a client in the host's network, whose server admits only the address of node a."""
    nodes = [b.node(name, ready=True, address=f"192.0.2.{number}") for number, name in enumerate("abc", 1)]
    ingress = [{"from": [{"ipBlock": {"cidr": "192.0.2.1/32"}}]}]
    spec = {"podSelector": {"matchLabels": {"app": "db"}}, "ingress": ingress}
    prefers_b = on("a", hostNetwork=True, nodeSelector={"clients": "yes"})
    for node in nodes[:2]:
        node["metadata"]["labels"]["clients"] = "yes"
    return [
        *nodes,
        *app("web", prefers_b),
        *app("db", on("c")),
        b.resource("NetworkPolicy", "shop/only-a", "networking.k8s.io/v1", spec=spec),
        model(needs=[need("web", "db")]),
    ]


MOUNT = [{"name": "data", "mountPath": "/data"}]
SENTINEL = [
    b.container("redis", "redis:7", volumeMounts=MOUNT),
    b.container("sentinel", "redis:7", command=["redis-sentinel"]),
]
POSTGRES = [b.container("db", "postgres:16", volumeMounts=[{"name": "data", "mountPath": "/var/lib/postgresql/data"}])]
ETCD = b.container("etcd", "quay.io/coreos/etcd:v3.5.9")
ONE_CPU = {"requests": {"cpu": "1"}, "limits": {"cpu": "1"}}
JOB = b.resource(
    "Job",
    "shop/import",
    "batch/v1",
    spec={"backoffLimit": 0, "template": {"spec": on("a", restartPolicy="Never", containers=[b.container()])}},
)
STANDBY = {"name": "standby", "namespace": "shop", "workload": "db", "replicas": 1, "replicaLag": ["0s", "5s"]}
KEEPS_DISKS = dict.fromkeys(("lose", "survive", "drain", *STATIC), "only a Scenario's fault erases a disk")
RUNS_ONCE = {"diff": "it fails no node for a new pod that runs only once"}
HAS_ROOT_CAUSE = dict.fromkeys(STATIC, "they report the outage of the dependency instead")

EFFECT_CASES = {
    Effect.DOWN: EffectCase("shop/web", app("web", on("a"))),
    Effect.AT_RISK: EffectCase(
        "shop/web",
        [*app("db", on("a")), *app("web", apart("web"), 3), model(needs=[need("web", "db") | {"label": "inferred"}])],
        HAS_ROOT_CAUSE,
        words=("may depend", "may take down", "Possibly web"),
    ),
    Effect.FAILS_OVER: EffectCase(
        "shop/cache",
        store("cache", SENTINEL, port=6379),
        dict.fromkeys(STATIC, "a failover is no finding without a target"),
        words=("elect a new leader",),
    ),
    Effect.HANGS: EffectCase("shop/reader", ceph()),
    Effect.OVERLOADED: EffectCase(
        "shop/web", [*app("web", apart("web"), 3, resources=ONE_CPU), model(usage=[usage("web", cpu="900m")])]
    ),
    Effect.DATA_LOST: EffectCase("shop/db", [*store("db", POSTGRES, 3), model()], KEEPS_DISKS, action="node-reinstall"),
    Effect.COPY_LOST: EffectCase(
        "shop/db", [*store("db", POSTGRES, 3), model(stores=[STANDBY])], KEEPS_DISKS, action="node-reinstall"
    ),
    Effect.STARTS_EMPTY: EffectCase("shop/db", postgres({"emptyDir": {}}), words=("Data loss",)),
    Effect.LEAVES_FILES: EffectCase(
        "shop/db",
        postgres({"hostPath": {"path": "/srv/postgres"}}),
        {"drain": "it reports the hostPath of a database as lost data"},
        words=("hostPath data",),
    ),
    Effect.LOSES_VOTER: EffectCase(
        "shop/kv",
        store("kv", [ETCD], has_volumes=False),
        dict.fromkeys(("lose", "survive", "drain", *STATIC), "its member must return to the failed node"),
    ),
    Effect.PODS_MISSING: EffectCase(
        "shop/web",
        app("web", {"tolerations": SOON}, 3, cpu="3"),
        {"check": "its rule on N-1 capacity names the cluster", "diff": "its rule on N-1 capacity names the cluster"},
        words=("Pending", "not replaced"),
    ),
    Effect.OUT_OF_MEMORY: EffectCase(
        "shop/web", [*app("web", {"tolerations": SOON}, 3), model(usage=[usage("web", memory="5Gi")])]
    ),
    Effect.POD_DELETED: EffectCase(
        "shop/task", [b.live(b.pod("shop/task", "a", restartPolicy="Never", tolerations=SOON))], RUNS_ONCE
    ),
    Effect.LOSES_DEPENDENCY: EffectCase(
        "shop/web",
        [*app("cache", on("a")), *app("web", apart("web"), 3), model(needs=[need("web", "cache", "degrades")])],
        HAS_ROOT_CAUSE,
        words=("degrades", "It degrades web"),
    ),
    Effect.DENIED: EffectCase("shop/web", policy_for_one_node(), words=("connection",)),
    Effect.JOB_FAILS: EffectCase("shop/import", [JOB], RUNS_ONCE),
}
