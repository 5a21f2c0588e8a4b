"""Generate ordinary applications from a seed, and build their manifests. All proportions are assumed."""

import random
from dataclasses import dataclass, replace
from enum import StrEnum

from tests.e2e.clients.tools import OLD_TAG, REGISTRY
from tests.support import builders
from tests.support.builders import Object

NAMESPACE = "shop"
PORT, SIDECAR_PORT = 8080, 9090
MAX_TIERS = 3
MAX_ROLLOUT_S = 75  # slower applications are drawn again, so that a run fits into 15 minutes
POD_START_S, GRACE_PERIOD_S, SIDECAR_PROBE_PERIOD_S = 3, 30, 5
POD_DEFAULTS = {"enableServiceLinks": False, "automountServiceAccountToken": False}
COREFILE = """.:53 {
    health :8181 {
        lameduck 5s
    }
    ready :8080
    kubernetes cluster.local
    cache 30
}
"""


class Strategy(StrEnum):
    ROLLING_UPDATE = "RollingUpdate"
    RECREATE = "Recreate"
    STATEFUL_SET = "StatefulSet"


@dataclass(frozen=True, kw_only=True)
class Application:
    """One workload and its Service. A field that is None stands for a feature that the application lacks."""

    name: str
    replicas: int = 1
    strategy: Strategy = Strategy.ROLLING_UPDATE
    start_s: int = 0  # until it listens
    readiness_period_s: int | None = None
    readiness_delay_s: int = 0
    has_liveness_probe: bool = False
    toleration_s: int | None = None  # of a NotReady or unreachable node, instead of 300
    pre_stop_s: int | None = None
    ignores_sigterm: bool = False
    sidecar_start_s: int | None = None
    backend: str | None = None
    resolves_every_call: bool = False


def generate_stacks(seed: int, count: int) -> list[list[Application]]:
    """Generate *count* applications in stacks. Each application of a stack calls the one before it."""
    rng = random.Random(seed)
    stacks: list[list[Application]] = []
    for index in range(count):
        application = _draw_application(rng, f"app-{index:02}")
        if stacks and len(stacks[-1]) < MAX_TIERS and rng.random() < 0.35:
            backend = stacks[-1][-1].name
            stacks[-1].append(replace(application, backend=backend, resolves_every_call=rng.random() < 0.3))
        else:
            stacks.append([application])
    return stacks


def estimate_rollout_s(application: Application) -> int:
    """Estimate generously how long it takes to replace all pods. This only bounds the length of a run."""
    ready_s = POD_START_S
    if application.sidecar_start_s is not None:
        ready_s += application.sidecar_start_s + SIDECAR_PROBE_PERIOD_S
    unnoticed_start_s = application.start_s
    if application.readiness_period_s is not None:
        ready_s += max(application.start_s, application.readiness_delay_s) + application.readiness_period_s
        unnoticed_start_s = 0
    stop_s = GRACE_PERIOD_S if application.ignores_sigterm else application.pre_stop_s or 0
    if application.strategy is Strategy.RECREATE:
        return stop_s + ready_s + unnoticed_start_s
    if application.strategy is Strategy.STATEFUL_SET:
        return application.replicas * (stop_s + ready_s) + unnoticed_start_s
    return application.replicas * ready_s + max(stop_s, unnoticed_start_s)


def _draw_application(rng: random.Random, name: str) -> Application:
    def sometimes(probability: float, values: list[int]) -> int | None:
        return rng.choice(values) if rng.random() < probability else None

    replicas = rng.choices([1, 2, 3], weights=[40, 40, 20])[0]
    strategy = rng.choices(list(Strategy), weights=[70, 15, 15])[0]
    for _ in range(1000):
        application = Application(
            name=name,
            replicas=replicas,
            strategy=strategy,
            start_s=rng.choice([0, 0, 2, 5, 10, 20, 30, 45]),
            readiness_period_s=sometimes(0.8, [5, 10]),
            readiness_delay_s=rng.choice([0, 0, 5, 10]),
            has_liveness_probe=rng.random() < 0.4,
            toleration_s=sometimes(0.2, [30, 60]),
            pre_stop_s=sometimes(0.3, [5, 10]),
            ignores_sigterm=rng.random() < 0.1,
            sidecar_start_s=sometimes(0.2, [2, 10, 20]),
        )
        if estimate_rollout_s(application) <= MAX_ROLLOUT_S:
            return application
    raise ValueError(f"no {strategy} of {replicas} replicas rolls out within {MAX_ROLLOUT_S}s")


def build_workload(application: Application, tag: str = OLD_TAG) -> Object:
    """Build the Deployment or StatefulSet of *application*. Nothing in it constrains the scheduler."""
    pod_spec: Object = dict(POD_DEFAULTS)
    if application.sidecar_start_s is not None:
        pod_spec["initContainers"] = [_build_sidecar(application.sidecar_start_s)]
    if application.toleration_s is not None:
        toleration = {"operator": "Exists", "effect": "NoExecute", "tolerationSeconds": application.toleration_s}
        taints = ("node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable")
        pod_spec["tolerations"] = [{"key": taint, **toleration} for taint in taints]
    key = f"{NAMESPACE}/{application.name}"
    pod: Object = {"containers": [_build_main_container(application, tag)], "pod_spec": pod_spec}
    if application.strategy is Strategy.STATEFUL_SET:
        return builders.stateful_set(key, application.replicas, **pod)
    return builders.deployment(key, application.replicas, strategy={"type": application.strategy.value}, **pod)


def build_service(application: Application) -> Object:
    return builders.service(f"{NAMESPACE}/{application.name}", ports=[{"port": 80, "targetPort": PORT}])


def build_cluster_dns() -> list[Object]:
    """Build two replicas of CoreDNS, with their configuration, permissions and Service."""
    labels = {"k8s-app": "kube-dns"}
    container = builders.container(
        "coredns",
        f"{REGISTRY}/coredns:{OLD_TAG}",
        cpu="100m",
        memory="70Mi",
        args=["-conf", "/conf/Corefile"],
        volumeMounts=[{"name": "conf", "mountPath": "/conf"}],
        readinessProbe=_build_probe("/ready"),
    )
    pod_spec = {"volumes": [{"name": "conf", "configMap": {"name": "coredns"}}]}
    account = {"kind": "ServiceAccount", "name": "default", "namespace": "kube-system"}
    role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "view"}
    return [
        builders.resource("ConfigMap", "kube-system/coredns", data={"Corefile": COREFILE}),
        builders.resource("ClusterRoleBinding", "coredns", subjects=[account], roleRef=role),
        builders.deployment(
            "kube-system/coredns",
            2,
            containers=[container],
            labels=labels,
            pod_spec=pod_spec,
            metadata={"labels": labels},
        ),
        builders.service(
            "kube-system/kube-dns",
            metadata={"labels": labels},
            selector=labels,
            clusterIP="10.96.0.10",
            ports=[{"port": 53, "protocol": "UDP"}],
        ),
    ]


def _build_main_container(application: Application, tag: str) -> Object:
    environment = {"START_S": str(application.start_s)}
    if application.backend:
        environment["BACKEND_URL"] = f"http://{application.backend}.{NAMESPACE}.svc.cluster.local:80"
    if application.resolves_every_call:
        environment["RESOLVE"] = "1"
    if application.ignores_sigterm:
        environment["IGNORE_TERM"] = "1"
    container = _build_container("main", tag, environment, ports=[{"containerPort": PORT}])
    if application.readiness_period_s is not None:
        container["readinessProbe"] = _build_probe(
            "/healthz", periodSeconds=application.readiness_period_s, initialDelaySeconds=application.readiness_delay_s
        )
    if application.has_liveness_probe:
        container["livenessProbe"] = _build_probe("/healthz", initialDelaySeconds=60)
    if application.pre_stop_s is not None:
        container["lifecycle"] = {"preStop": {"sleep": {"seconds": application.pre_stop_s}}}
    return container


def _build_sidecar(start_s: int) -> Object:
    probe = {"tcpSocket": {"port": SIDECAR_PORT}, "periodSeconds": SIDECAR_PROBE_PERIOD_S, "failureThreshold": 30}
    environment = {"PORT": str(SIDECAR_PORT), "START_S": str(start_s)}
    return _build_container("proxy", OLD_TAG, environment, restartPolicy="Always", startupProbe=probe)


def _build_container(name: str, tag: str, environment: dict[str, str], **fields: object) -> Object:
    env = [{"name": variable, "value": value} for variable, value in environment.items()]
    return builders.container(name, f"{REGISTRY}/app:{tag}", cpu="30m", memory="16Mi", env=env, **fields)


def _build_probe(path: str, **fields: int) -> Object:
    return {"httpGet": {"path": path, "port": PORT}, **fields}
