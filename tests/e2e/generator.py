"""Generate the cluster and the action of a trial from its seed. All proportions are assumed."""

import copy
import random
from dataclasses import dataclass, field
from enum import StrEnum

from tests.e2e.control_plane import APISERVER, CONTROLLERS, ETCD
from tests.e2e.kubelets import HOSTNAME

NAMESPACE, ZONE, STORAGE_CLASS = "shop", "topology.kubernetes.io/zone", "local"
SUBJECT = "app-00"  # the workload that is scaled or rolled out, or whose node reboots
PRIORITIES = {"high": 1000, "low": -5}
TOLERATION_S = 5  # of a NotReady or unreachable node, instead of 300
DRAIN_TIMEOUT_S = 33  # between two of kubectl's retries, which are 5 s apart
POLICY_PERIOD_S = 4  # of an HPA's scaling policies
FAILURE_AFTER_LOAD_S = 15
AGENT_MILLI = 100  # the CPU request of the DaemonSet


class Kind(StrEnum):
    DRAIN = "drain"
    SCALE_UP = "scale-up"
    ROLLING_UPDATE = "rolling-update"
    RECREATE = "recreate"
    STATEFUL_SET_UPDATE = "statefulset-update"
    NODE_FAILURE = "node-failure"
    REBOOT = "reboot"
    CONTROL_PLANE_OUTAGE = "control-plane-outage"
    LOAD_STEP = "load-step"
    LOAD_FALL = "load-fall"
    FAILURE_UNDER_LOAD = "failure-under-load"


LOAD_KINDS = (Kind.LOAD_STEP, Kind.LOAD_FALL, Kind.FAILURE_UNDER_LOAD)  # these have seeds of their own
# The last digit of a seed selects the kind, so any ten consecutive seeds cover all kinds.
KINDS = (*(kind for kind in Kind if kind not in LOAD_KINDS), Kind.DRAIN, Kind.CONTROL_PLANE_OUTAGE)


class Question(StrEnum):
    EFFECT = "effect"  # what does the action do?
    LOAD = "load"  # what do the HPAs do?
    SIZE = "size"  # with which new nodes do all pods fit after a node failure?
    HEADROOM = "headroom"  # how many more replicas fit?
    FIX = "fix"  # what prevents the harm of the action?


GROWTH_KINDS = (Kind.SCALE_UP, Kind.ROLLING_UPDATE)
KINDS_BY_QUESTION = {
    Question.EFFECT: KINDS,
    Question.LOAD: LOAD_KINDS,
    Question.SIZE: (Kind.NODE_FAILURE,),
    Question.HEADROOM: (Kind.SCALE_UP,),
    Question.FIX: (Kind.DRAIN, Kind.NODE_FAILURE, *GROWTH_KINDS),
}
DENSE_KINDS = (Kind.DRAIN, Kind.NODE_FAILURE, Kind.DRAIN, Kind.ROLLING_UPDATE)


@dataclass(frozen=True)
class Packing:
    """The range of the share of CPU that workloads request, and the choices for their requests and replicas."""

    cpu_load: tuple[float, float]
    cpu_milli: tuple[int, ...] = (200, 300, 500, 700, 1000, 1400)
    replicas: tuple[int, ...] = (1, 1, 2, 2, 3, 3, 4, 6)


ORDINARY, TIGHT = Packing((0.6, 0.95)), Packing((0.8, 0.95))
DENSE = Packing((0.8, 0.95), cpu_milli=(50, 100, 100, 150, 200, 300, 700), replicas=(1, 1, 2, 3, 6, 6, 9, 12))


@dataclass(frozen=True)
class Series:
    """A sequence of trials. A seed gives a different cluster in each. *is_dense* means many small pods per node."""

    question: Question = Question.EFFECT
    is_dense: bool = False

    @property
    def name(self):
        name = "seed" if self.question is Question.EFFECT else self.question.value
        return f"dense-{name}" if self.is_dense else name

    @property
    def packing(self):
        if self.is_dense:
            return DENSE
        return ORDINARY if self.question is Question.EFFECT else TIGHT

    def kind_of(self, seed):
        kinds = DENSE_KINDS if self.is_dense and self.question is Question.EFFECT else KINDS_BY_QUESTION[self.question]
        return kinds[seed % len(kinds)]

    def random_stream(self, purpose, seed):
        # Published results depend on the names of the default series' streams.
        return random.Random(f"{purpose}/{seed}" if self == DEFAULT_SERIES else f"{self.name} {purpose}/{seed}")


DEFAULT_SERIES = Series()


@dataclass(frozen=True)
class NodeUsage:
    """What runs on a node. A pod is movable if it belongs to a Deployment and has no volume."""

    name: str
    pods: int
    free_milli: int
    movable_milli: tuple[int, ...] = ()  # the CPU request of each movable pod
    single_replicas: int = 0  # movable pods that are their workload's only one


@dataclass(frozen=True, kw_only=True)
class Action:
    """What a trial does to its cluster. Times count from the start of the action.

    ``manifest`` is the changed workload of a scale-up or rollout. ``node`` is drained, or fails at ``node_at_s`` for
    ``node_down_s`` (None means permanently). ``component`` stops at ``component_at_s`` for ``component_down_s``.
    ``load_factor`` multiplies the CPU demand of ``SUBJECT`` at the start.
    """

    kind: Kind
    manifest: dict = field(default_factory=dict)
    node: str = ""
    node_at_s: int = 0
    node_down_s: int | None = None
    component: str = ""
    component_at_s: int = 0
    component_down_s: int = 0
    load_factor: float | None = None


def generate_cluster(seed, kubelet_version, series=DEFAULT_SERIES):
    """Return the objects of a cluster of 5 to 8 nodes, whose workloads follow the Packing of *series*."""
    rng, packing = series.random_stream("cluster", seed), series.packing
    cpus = [rng.choice((4, 4, 4, 2, 6)) for _ in range(rng.randint(5, 8))]
    objects = [_node(number, cpu, kubelet_version) for number, cpu in enumerate(cpus)]
    objects += [_object("scheduling.k8s.io/v1/PriorityClass", name, value=value) for name, value in PRIORITIES.items()]
    late_binding = {"provisioner": "rancher.io/local-path", "volumeBindingMode": "WaitForFirstConsumer"}
    objects.append(_object("storage.k8s.io/v1/StorageClass", STORAGE_CLASS, **late_binding))
    agent = _workload_spec("agent", AGENT_MILLI, 64, ready_s=1)
    agent["template"]["spec"]["priorityClassName"] = "high"
    objects.append(_object("apps/v1/DaemonSet", "agent", NAMESPACE, spec=agent))
    free_milli, names = rng.uniform(*packing.cpu_load) * 1000 * sum(cpus) - AGENT_MILLI * len(cpus), []
    while free_milli >= min(packing.cpu_milli):
        name = f"app-{len(names):02}"
        cpu_milli = rng.choice([size for size in packing.cpu_milli if size <= free_milli])
        replicas = min(rng.choice(packing.replicas), int(free_milli // cpu_milli))
        subject_of = None if names else series.kind_of(seed)
        workload, *others = _application(rng, name, replicas, cpu_milli, names, subject_of)
        if subject_of:
            _adapt_subject(workload, series.question, subject_of)
        objects += [*others, workload]
        free_milli -= workload["spec"]["replicas"] * cpu_milli
        names.append(name)
    return objects


def generate_action(seed, subject, subject_nodes, usages, series=DEFAULT_SERIES):
    """Choose the action for a running cluster, whose nodes have the NodeUsages *usages*.

    *subject* is the manifest of ``SUBJECT``, on *subject_nodes*.
    """
    rng, kind = series.random_stream("action", seed), series.kind_of(seed)
    nodes = [usage.name for usage in usages]
    if series.question is Question.SIZE:
        return Action(kind=kind, node=_find_hardest_node(seed, usages))
    if series.question is Question.HEADROOM:  # the answer decides how many replicas are added
        return Action(kind=kind, manifest=subject)
    if series.question is Question.FIX and kind in GROWTH_KINDS:
        return Action(kind=kind, manifest=_outgrow_cluster(rng, kind, subject, usages))
    if kind in (Kind.DRAIN, Kind.NODE_FAILURE):
        if series.question is Question.FIX:  # most outages that a patch prevents are those of a single replica
            return Action(kind=kind, node=max(usages, key=lambda usage: (usage.single_replicas, usage.pods)).name)
        if series.is_dense:
            return Action(kind=kind, node=max(usages, key=lambda usage: usage.pods).name)
        return Action(kind=kind, node=rng.choice(nodes))
    if kind is Kind.REBOOT:  # back before the node is NotReady, before its pods are evicted, or afterwards
        return Action(kind=kind, node=rng.choice(subject_nodes), node_down_s=rng.choice((3, 10, 20, 20)))
    if kind is Kind.CONTROL_PLANE_OUTAGE:
        node_at_s, component_at_s = rng.choice(((2, 0), (0, 3), (0, 11)))
        return Action(
            kind=kind,
            node=rng.choice(nodes),
            node_at_s=node_at_s,
            node_down_s=rng.choice((None, None, 15)),
            component=(APISERVER, ETCD, CONTROLLERS)[seed % 3],  # any twenty consecutive seeds cover all three
            component_at_s=component_at_s,
            component_down_s=rng.choice((8, 12)),
        )
    manifest = copy.deepcopy(subject)
    if kind is Kind.SCALE_UP:
        manifest["spec"]["replicas"] += rng.randint(2, 6)
    else:
        [container] = manifest["spec"]["template"]["spec"]["containers"]
        requests = container["resources"]["requests"]
        container["image"] = container["image"].replace(":1", ":2")
        requests["cpu"] = f"{int(parse_milli(requests['cpu']) * rng.choice((1, 1.5, 2)))}m"
    return Action(kind=kind, manifest=manifest)


def copy_node(node, name):
    """Return a new node with the size and zone of the running *node*."""
    cpus, version = int(node["status"]["capacity"]["cpu"]), node["status"]["nodeInfo"]["kubeletVersion"]
    new_node = _node(0, cpus, version)
    new_node["metadata"] = {"name": name, "labels": node["metadata"]["labels"] | {HOSTNAME: name}}
    return new_node


def parse_milli(quantity):
    return int(quantity.removesuffix("m")) if quantity.endswith("m") else 1000 * int(quantity)


def _adapt_subject(workload, question, kind):
    """Change the manifest of ``SUBJECT`` so that the answer to *question* can be tested."""
    spec = workload["spec"]
    if question in (Question.HEADROOM, Question.FIX) and workload["kind"] == "StatefulSet":
        spec["podManagementPolicy"] = "Parallel"  # one by one, dozens of new pods would take minutes
    if question is Question.FIX and kind in GROWTH_KINDS:
        # whatif names the nodes to add for Pending pods, but not for pods that preempt others.
        spec["template"]["spec"]["priorityClassName"] = "low"


def _find_hardest_node(seed, usages):
    """Return the node with the most CPU to reschedule for an even *seed*, and that with the largest pod otherwise."""
    measure = max if seed % 2 else sum
    return max(usages, key=lambda usage: measure((0, *usage.movable_milli))).name


def _outgrow_cluster(rng, kind, subject, usages):
    """Return *subject* with more replicas than the free CPU holds, or with pods too large for any node's free CPU."""
    manifest = copy.deepcopy(subject)
    requests = manifest["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"]
    if kind is Kind.SCALE_UP:
        fitting = sum(usage.free_milli // parse_milli(requests["cpu"]) for usage in usages)
        manifest["spec"]["replicas"] += fitting + rng.randint(1, 6)
    else:
        largest_milli = max(parse_milli(requests["cpu"]), *(usage.free_milli for usage in usages))
        requests["cpu"] = f"{largest_milli + 100}m"
    return manifest


def generate_load_cluster(seed, kubelet_version):
    """Return the objects of 3 to 5 nodes with 2 to 4 Deployments under HPAs, and the CPU demand of each in millicores.

    Each HPA starts within its tolerance of its target.
    """
    rng = random.Random(f"load cluster/{seed}")
    cpus = [rng.choice((2, 4, 4)) for _ in range(rng.randint(3, 5))]
    objects, demand_milli = [_node(number, cpu, kubelet_version) for number, cpu in enumerate(cpus)], {}
    count = rng.randint(2, 4)
    each_milli = rng.uniform(0.65, 0.9) * 1000 * sum(cpus) / count
    for name in (f"app-{number:02}" for number in range(count)):
        cpu_milli, percent = rng.choice((300, 500, 700)), rng.choice((50, 60, 70, 80))
        replicas = min(max(int(each_milli // cpu_milli), 2), 12)
        spec = _workload_spec(name, cpu_milli, 64, ready_s=rng.randint(1, 2)) | {"replicas": replicas}
        pod = spec["template"]["spec"]
        pod["tolerations"] = _tolerations()
        if times := rng.choice((None, 1, 2)):
            pod["containers"][0]["resources"]["limits"] = {"cpu": f"{times * cpu_milli}m"}
        objects += [
            _object("v1/Service", name, NAMESPACE, spec={"selector": {"app": name}, "ports": [{"port": 8080}]}),
            _object("apps/v1/Deployment", name, NAMESPACE, spec=spec),
            _hpa(rng, name, replicas, percent),
        ]
        demand_milli[name] = replicas * round(cpu_milli * percent / 100 * rng.uniform(0.94, 1.06))
    return objects, demand_milli


def generate_load_action(seed, subject_nodes):
    """Choose the change of load on ``SUBJECT``, which runs on *subject_nodes*, and any node failure after it."""
    rng, kind = random.Random(f"load action/{seed}"), Series(Question.LOAD).kind_of(seed)
    low, high = {Kind.LOAD_STEP: (1.3, 4.0), Kind.LOAD_FALL: (0.15, 0.75), Kind.FAILURE_UNDER_LOAD: (1.2, 2.5)}[kind]
    factor = round(rng.uniform(low, high), 2)
    if kind is Kind.FAILURE_UNDER_LOAD:
        return Action(kind=kind, load_factor=factor, node=rng.choice(subject_nodes), node_at_s=FAILURE_AFTER_LOAD_S)
    return Action(kind=kind, load_factor=factor)


def _hpa(rng, name, replicas, percent):
    target = {"type": "Utilization", "averageUtilization": percent}
    spec = {
        "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": name},
        "minReplicas": rng.randint(1, 2),
        "maxReplicas": round(replicas * rng.choice((1.5, 3, 5))),
        "metrics": [{"type": "Resource", "resource": {"name": "cpu", "target": target}}],
    }
    if rng.random() < 0.3:
        rules = {"policies": [{"type": "Pods", "value": rng.randint(2, 4), "periodSeconds": POLICY_PERIOD_S}]}
        spec["behavior"] = {"scaleUp": rules, "scaleDown": rules}
    return _object("autoscaling/v2/HorizontalPodAutoscaler", name, NAMESPACE, spec=spec)


def _object(kind, name, namespace="", **fields):
    """Build an object. *kind* is prefixed with its API version, as in ``apps/v1/Deployment``."""
    version, _, kind = kind.rpartition("/")
    metadata = {"name": name} | ({"namespace": namespace} if namespace else {})
    return {"apiVersion": version, "kind": kind, "metadata": metadata, **fields}


def _node(number, cpus, kubelet_version):
    name, size = f"worker-{number + 1}", {"cpu": str(cpus), "memory": f"{2 * cpus}Gi", "pods": "110"}
    status = {"capacity": size, "allocatable": size, "nodeInfo": {"kubeletVersion": kubelet_version}}
    node = _object("v1/Node", name, status=status)
    node["metadata"]["labels"] = {HOSTNAME: name, ZONE: "abc"[number % 3], "kubernetes.io/os": "linux"}
    return node


def _selector(name):
    return {"matchLabels": {"app": name}}


def _workload_spec(name, cpu_milli, memory_mib, ready_s):
    container = {
        "name": "main",
        "image": f"registry.example/{name}:1",
        "resources": {"requests": {"cpu": f"{cpu_milli}m", "memory": f"{memory_mib}Mi"}},
        "readinessProbe": {"tcpSocket": {"port": 8080}, "initialDelaySeconds": ready_s, "periodSeconds": 1},
    }
    template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}}
    return {"selector": _selector(name), "template": template}


def _application(rng, name, replicas, cpu_milli, earlier_names, subject_of):
    """Return a workload, followed by its Service, PDB and PVC. *subject_of* is the kind of trial that acts on it."""
    is_stateful = subject_of is Kind.STATEFUL_SET_UPDATE or (subject_of in (None, Kind.SCALE_UP) and rng.random() < 0.2)
    is_recreated = subject_of in (Kind.RECREATE, Kind.REBOOT) or (subject_of is None and rng.random() < 0.1)
    has_volume = subject_of is Kind.REBOOT or ((is_stateful or is_recreated) and rng.random() < 0.6)
    if has_volume:
        replicas = min(replicas, 3 if is_stateful else 1)
    spec = _workload_spec(name, cpu_milli, int(cpu_milli * rng.choice((0.5, 1, 2, 2.5))), ready_s=rng.randint(1, 2))
    spec |= {"replicas": replicas, "minReadySeconds": rng.choice((0, 0, 2))}
    pod = spec["template"]["spec"]
    pod |= _scheduling_rules(rng, name, earlier_names)
    others = [_object("v1/Service", name, NAMESPACE, spec={"selector": {"app": name}, "ports": [{"port": 8080}]})]
    if rng.random() < (0.6 if replicas > 1 else 0.05):
        limit = rng.choice(({"maxUnavailable": 1}, {"maxUnavailable": 1}, {"minAvailable": "50%"}, {"minAvailable": 1}))
        others.append(
            _object("policy/v1/PodDisruptionBudget", name, NAMESPACE, spec=limit | {"selector": _selector(name)})
        )
    size = {"requests": {"storage": "1Gi"}}
    claim = {"accessModes": ["ReadWriteOnce"], "storageClassName": STORAGE_CLASS, "resources": size}
    if has_volume:
        pod["containers"][0]["volumeMounts"] = [{"name": "data", "mountPath": "/data"}]
    if is_stateful:
        spec |= {"serviceName": name, "podManagementPolicy": rng.choice(("Parallel", "Parallel", "OrderedReady"))}
        if has_volume:
            spec["volumeClaimTemplates"] = [{"metadata": {"name": "data"}, "spec": claim}]
        return [_object("apps/v1/StatefulSet", name, NAMESPACE, spec=spec), *others]
    if has_volume:
        pod["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": name}}]
        others.append(_object("v1/PersistentVolumeClaim", name, NAMESPACE, spec=claim))
    surge, unavailable = rng.choice((("25%", "25%"), ("25%", "25%"), (1, 0), (0, 1)))
    rolling = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": surge, "maxUnavailable": unavailable}}
    spec["strategy"] = {"type": "Recreate"} if is_recreated else rolling
    return [_object("apps/v1/Deployment", name, NAMESPACE, spec=spec), *others]


def _tolerations():
    return [
        {"key": f"node.kubernetes.io/{key}", "operator": "Exists", "effect": "NoExecute"}
        | {"tolerationSeconds": TOLERATION_S}
        for key in ("not-ready", "unreachable")
    ]


def _scheduling_rules(rng, name, earlier_names):
    """Return the fields of a pod spec that set its priority, tolerations, topology spread and affinity."""
    fields = {"tolerations": _tolerations()}
    if priority := rng.choice(("high", "", "", "low")):
        fields["priorityClassName"] = priority
    own_pods = {"topologyKey": rng.choice((HOSTNAME, ZONE)), "labelSelector": _selector(name)}
    rule = rng.choice(("", "", "", "", "spread", "spread", "soft spread", "anti", "soft anti", "affinity"))
    if rule in ("spread", "soft spread"):
        mode = "DoNotSchedule" if rule == "spread" else "ScheduleAnyway"
        fields["topologySpreadConstraints"] = [own_pods | {"maxSkew": 1, "whenUnsatisfiable": mode}]
    elif rule == "anti":
        fields["affinity"] = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [own_pods]}}
    elif rule == "soft anti":
        weighted = {"weight": 100, "podAffinityTerm": own_pods}
        fields["affinity"] = {"podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [weighted]}}
    elif rule == "affinity" and earlier_names:
        term = own_pods | {"labelSelector": _selector(rng.choice(earlier_names))}
        fields["affinity"] = {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    return fields
