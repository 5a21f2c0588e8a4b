"""Seeded snapshots of three or four busy nodes, with usage, priorities, HPAs, zonal disks and sometimes Karpenter."""

import random

from tests.support import builders as b
from tests.support import node_pools

APPS = ["alder", "birch", "cedar", "elm", "fir"]
DRIVER, MACHINE = "ebs.csi.aws.com", "m6i.large"


def measured(manifest, nodes, used_milli):
    """Build a running workload with its Service and the CPU usage of its pods."""
    objects = b.running(manifest, nodes)
    namespace = manifest["metadata"]["namespace"]
    containers = [{"name": "main", "usage": {"cpu": f"{used_milli}m", "memory": "10Mi"}}]
    sample = {"timestamp": "2026-01-06T12:00:00Z", "window": "15s", "containers": containers}
    for pod in [obj for obj in objects if obj["kind"] == "Pod"]:
        pod["spec"]["tolerations"] = [*pod["spec"].get("tolerations", ()), *node_pools.DEFAULT_TOLERATIONS]
        objects.append(
            b.resource("PodMetrics", f"{namespace}/{pod['metadata']['name']}", "metrics.k8s.io/v1beta1", **sample)
        )
    return [b.service(f"{namespace}/{manifest['metadata']['name']}"), *objects]


def padding(pods):
    """Build a tainted pool with so many idle *pods*, which have nothing to do with the rest of the cluster."""
    taint, pool = {"key": "padding", "effect": "NoSchedule"}, {"pool": "padding"}
    nodes = [b.node(f"padding{index}", pods="1000", labels=pool, ready=True, taints=[taint]) for index in range(4)]
    for node in nodes:  # Topology spread would count each as an empty domain, whatever its taints.
        node["metadata"]["labels"].pop(b.HOSTNAME, None)
    pod_spec = {"nodeSelector": pool, "tolerations": [taint | {"operator": "Exists"}]}
    idle = measured(b.deployment("padding/idle", pod_spec=pod_spec), [f"padding{pod % 4}" for pod in range(pods)], 0)
    return b.snapshot(b.resource("Namespace", "padding"), *nodes, *idle)


class RandomSnapshot:
    """The ``objects`` for a *seed*, with the ``zones`` by node name and the ``manifests`` by application."""

    def __init__(self, seed):
        self._random = draw = random.Random(seed)
        zone_count, self.has_karpenter = draw.choice([2, 3, 3]), draw.random() < 0.3
        self.zones = {
            f"node{index}": f"us-east-1{'abc'[index % zone_count]}" for index in range(draw.choice([3, 3, 3, 4]))
        }
        self._free_milli, self.manifests = dict.fromkeys(self.zones, 1900), {}
        objects = [*map(self._node, self.zones), *self._platform()]
        for name in APPS[: draw.randint(3, 5)]:
            objects += self._application(name)
        self.objects = b.snapshot(*objects)

    def _node(self, name):
        labels = {"kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64", node_pools.TYPE: MACHINE}
        spec = {}
        if self.has_karpenter:
            labels |= {"karpenter.sh/nodepool": "apps", "karpenter.sh/capacity-type": "on-demand"}
            spec["providerID"] = f"aws:///{self.zones[name]}/{name}"
        size = {
            "cpu": "1930m",
            "memory": "7000Mi",
            "pods": "29",
            "status": {"capacity": {"cpu": "2", "memory": "7800Mi"}},
        }
        return b.node(
            name, zone=self.zones[name], labels=labels, ready=True, version="v1.33.5-eks-113cf36", **size, **spec
        )

    def _place(self, replicas, cpu_milli, spread_key):
        """Choose nodes with free capacity, evenly over *spread_key* if one is given."""
        chosen, domain_of = [], self.zones.get if spread_key == b.ZONE else str
        for _ in range(replicas):
            counts = {node: [*map(domain_of, chosen)].count(domain_of(node)) for node in self.zones}
            scores = {
                node: free_milli - 500 * counts[node] + 900 * self._random.random()
                for node, free_milli in self._free_milli.items()
                if free_milli >= cpu_milli and (not spread_key or counts[node] == min(counts.values()))
            }
            if scores:
                chosen.append(max(scores, key=scores.get))
                self._free_milli[chosen[-1]] -= cpu_milli
        return chosen

    def _add_on(self, name, image, replicas=2):
        manifest = b.deployment(
            f"kube-system/{name}", containers=[b.container(image=image, cpu="100m", memory="256Mi")]
        )
        return measured(manifest, self._place(replicas, 100, b.ZONE), 20)

    def _platform(self):
        draw = self._random
        yield from (b.resource("Namespace", name) for name in ("shop", "kube-system"))
        yield from (b.priority_class("high", 1000), b.storage_class("gp3", DRIVER))
        yield from self._add_on("coredns", "registry.k8s.io/coredns/coredns:v1.12.0")
        if self.has_karpenter:
            yield from self._add_on("karpenter", "public.ecr.aws/karpenter/controller:1.8.1")[1:]
            on_demand = node_pools.requirement("karpenter.sh/capacity-type", "on-demand")
            limits = {"cpu": str(2 * len(self.zones) + draw.choice([2, 8]))}
            yield node_pools.node_pool("apps", on_demand, types=[MACHINE], limits=limits)
        if draw.random() < 0.5:
            yield from self._add_on(
                "nginx", "registry.k8s.io/ingress-nginx/controller:v1.12.1", draw.choice([1, 2, 2])
            )[1:]
            yield b.service("kube-system/nginx", type="LoadBalancer")
            backend = {"service": {"name": APPS[0], "port": {"number": 80}}}
            rule = {
                "host": "www.example.com",
                "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]},
            }
            yield b.resource("Ingress", "shop/site", spec={"ingressClassName": "nginx", "rules": [rule]})
        if draw.random() < 0.4:
            job = {"template": {"spec": {"containers": [b.container(cpu="200m")], "restartPolicy": "Never"}}}
            schedule = draw.choice(["*/15 * * * *", "0 2 * * *"])
            yield b.resource("CronJob", "shop/tidy", spec={"schedule": schedule, "jobTemplate": {"spec": job}})

    def _application(self, name):
        """Yield one application. Only ``cedar`` may have disks, and ``birch`` never has an HPA."""
        draw, key = self._random, f"shop/{name}"
        cpu_milli, spread_key = draw.choice([200, 300, 500, 700]), draw.choice([None, None, b.HOSTNAME, b.ZONE])
        nodes = self._place(draw.choice([1, 2, 2, 3, 3, 4]), cpu_milli, spread_key)
        if not nodes:
            return
        pod_spec = self._pod_spec(name, cpu_milli, spread_key)
        if name == "cedar" and draw.random() < 0.5:
            manifest = b.stateful_set(key, len(nodes), storage=b.pvc_spec(storageClassName="gp3"), pod_spec=pod_spec)
            for ordinal, node in enumerate(nodes):
                yield from _zonal_disk(f"data-{name}-{ordinal}", self.zones[node])
        else:
            manifest = b.deployment(key, len(nodes), pod_spec=pod_spec)
            if name != "birch" and draw.random() < 0.6:
                cpu = {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 70}}
                metrics = [{"type": "Resource", "resource": cpu}]
                yield b.hpa(key, len(nodes), len(nodes) + draw.choice([1, 3, 6]), metrics=metrics)
        self.manifests[name] = manifest
        for obj in measured(manifest, nodes, int(cpu_milli * draw.choice([0.3, 0.45, 0.6]))):
            if obj["kind"] == "Pod" and "priorityClassName" in pod_spec:
                obj["spec"]["priority"] = 1000
            yield obj
        if draw.random() < 0.4:
            yield b.pdb(key, **{draw.choice(["maxUnavailable", "minAvailable"]): 1})

    def _pod_spec(self, name, cpu_milli, spread_key):
        draw = self._random
        main = b.container(image=f"example.com/{name}:1", cpu=f"{cpu_milli}m", memory=draw.choice(["256Mi", "512Mi"]))
        spec = {"containers": [main]}
        if draw.random() < 0.5:
            main["resources"]["limits"] = {"cpu": f"{cpu_milli * draw.choice([1, 2, 2])}m"}
        if spread_key:
            constraint = {"topologyKey": spread_key, "maxSkew": 1, "labelSelector": {"matchLabels": {"app": name}}}
            strictness = draw.choice(["DoNotSchedule", "ScheduleAnyway"])
            spec["topologySpreadConstraints"] = [constraint | {"whenUnsatisfiable": strictness}]
        if draw.random() < 0.25:
            spec["priorityClassName"] = "high"
        return spec


def _zonal_disk(name, zone):
    term = {"matchExpressions": [{"key": b.ZONE, "operator": "In", "values": [zone]}]}
    spec = {
        "capacity": {"storage": "1Gi"},
        "accessModes": ["ReadWriteOnce"],
        "storageClassName": "gp3",
        "csi": {"driver": DRIVER, "volumeHandle": name},
        "claimRef": {"namespace": "shop", "name": name},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}},
    }
    yield b.resource("PersistentVolume", name, spec=spec, status={"phase": "Bound"})
    yield b.pvc(f"shop/{name}", bound_to=name, storageClassName="gp3")
