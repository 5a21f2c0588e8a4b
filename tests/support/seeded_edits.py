"""A small shop that meets its recovery targets, and seeded edits of it. Some of the edits are known to be harmless."""

import random
from collections.abc import Callable
from dataclasses import dataclass, field

from tests.support import builders as b

NODE_SETS = {
    "assumed nodes": [],
    "three nodes": [b.node(name, zone=name) for name in "abc"],
    "four nodes": [b.node(name, zone=name[0]) for name in ("a1", "a2", "b1", "b2")],
}
ACCEPTED = {"rule": "*", "maxDowntime": "8m", "reason": "Licence", "lastDay": "2999-01-01"}


def served(name: str, replicas: int, *, spread: str = b.ZONE, **container) -> list[b.Object]:
    pod_spec = {"affinity": b.anti_affinity(name, spread)} if replicas > 1 and spread else {}
    strategy = {"rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1}} if pod_spec else {}
    containers = [b.container(cpu="100m", **{"image": f"example.org/{name}:1", **container})]
    workload = b.deployment(f"shop/{name}", replicas, containers=containers, pod_spec=pod_spec, strategy=strategy)
    return [workload, b.service(f"shop/{name}")]


def ingress(name: str, host: str, backend: str) -> b.Object:
    path = {"path": "/", "pathType": "Prefix", "backend": {"service": {"name": backend, "port": {"number": 80}}}}
    return b.resource("Ingress", f"shop/{name}", spec={"rules": [{"host": host, "http": {"paths": [path]}}]})


@dataclass
class Shop:
    """``web`` calls ``api``, and ``reports`` and the Redis ``cache`` are accepted as single replicas."""

    objects: list[b.Object]
    suite: b.Object = field(init=False)

    def __post_init__(self):
        expect = ["unavailable(*) < 2m", "unavailable(shop/api, zone) < 2m", "unavailable(shop.example.com) < 1m"]
        self.suite = {
            "expect": expect,
            "exceptions": [ACCEPTED | {"object": name} for name in ("shop/reports", "shop/cache")],
        }

    @classmethod
    def on(cls, nodes: str) -> Shop:
        env = [{"name": "API_URL", "value": "http://api"}]
        mounts = [{"name": "data", "mountPath": "/data"}]
        cache = served("cache", 1, image="redis:7.2", args=["--save", "", "--appendonly", "no"], volumeMounts=mounts)
        cache[0]["spec"]["template"]["spec"]["volumes"] = [{"name": "data", "emptyDir": {}}]
        return cls(
            [
                *NODE_SETS[nodes],
                *served("web", 2, env=env, envFrom=[{"configMapRef": {"name": "settings"}}]),
                *served("api", 2),
                *served("reports", 1),
                cache[0],
                b.resource("ConfigMap", "shop/settings", data={"THEME": "dark"}),
                ingress("main", "shop.example.com", "web"),
            ]
        )

    @property
    def documents(self) -> list[b.Object]:
        return [*self.objects, b.document("Suite", **self.suite)]

    def find(self, kind: str, name: str) -> b.Object:
        return next(obj for obj in self.objects if (obj["kind"], obj["metadata"]["name"]) == (kind, name))

    def container(self, name: str) -> b.Object:
        return self.find("Deployment", name)["spec"]["template"]["spec"]["containers"][0]


# Each edit returns True if it is harmless, and False if only survive can tell.
Edit = Callable[[Shop, random.Random], bool]
SETTINGS = (  # name, value, and whether it is harmless
    ("LOG_LEVEL", "debug", True),
    ("WORKERS", "8", True),
    ("SECOND_API_URL", "http://api.shop.svc", True),
    ("OTEL_EXPORTER_OTLP_ENDPOINT", "http://reports:4317", True),
    ("REPORTS_URL", "http://reports", False),
    ("REPORTS_HOST", "reports.shop.svc.cluster.local", False),
    ("DATABASE_URL", "postgres://app@reports.shop:80/app", False),
)


def edit_environment(shop: Shop, rng: random.Random) -> bool:
    container = shop.container(rng.choice(["web", "api"]))
    if rng.random() < 0.2:
        container["image"] += rng.choice([".1", "-rc2"])
        return True
    name, value, is_harmless = rng.choice(SETTINGS)
    container.setdefault("env", []).append({"name": name, "value": value})
    return is_harmless


def edit_arguments(shop: Shop, rng: random.Random) -> bool:
    if rng.random() < 0.4:
        persistent = rng.choice([["--appendonly", "yes"], ["--save", "60", "1"]])
        quiet = [*shop.container("cache")["args"], "--loglevel", "warning"]
        shop.container("cache")["args"] = rng.choice([persistent, quiet])
        return shop.container("cache")["args"] is quiet
    name, value, is_harmless = rng.choice(SETTINGS)
    shop.container(rng.choice(["web", "api"]))["args"] = [f"--{name.lower().replace('_', '-')}={value}"]
    return is_harmless


def edit_config_map(shop: Shop, rng: random.Random) -> bool:
    name, value, is_harmless = rng.choice(SETTINGS)
    shop.find("ConfigMap", "settings")["data"][name] = value
    return is_harmless


def edit_route(shop: Shop, rng: random.Random) -> bool:
    backend = rng.choice(["api", "reports", "reports", "missing"])
    if rng.random() < 0.5:
        shop.objects.append(ingress("other", "other.example.com", backend))
    else:
        shop.find("Ingress", "main")["spec"] = ingress("main", "shop.example.com", backend)["spec"]
    return backend == "api"


def add_workload(shop: Shop, rng: random.Random) -> bool:
    name, replicas = rng.choice(["admin", "search", "zeta"]), rng.choice([1, 2, 2, 2])
    spread, (variable, value, is_harmless) = rng.choice([b.ZONE, b.ZONE, b.HOSTNAME, ""]), rng.choice(SETTINGS)
    shop.objects += served(name, replicas, spread=spread, env=[{"name": variable, "value": value}])
    return is_harmless and replicas > 1 and bool(spread)


def edit_suite(shop: Shop, rng: random.Random) -> bool:
    expect, exception = shop.suite["expect"], rng.choice(shop.suite["exceptions"])
    choice = rng.randrange(9)
    if choice == 0:
        shop.suite["exceptions"].remove(exception)
    elif choice == 1:
        exception["lastDay"] = "2020-01-01"
    elif choice == 2:
        exception["maxDowntime"] = rng.choice(["1m", "5m"])
    elif choice == 3:
        exception["failure"] = rng.choice(["zone", "drain"])
    elif choice == 4:
        expect[0], shop.suite["exceptions"] = "unavailable(shop/web) < 2m", []
    elif choice == 5:
        shop.find("Service", "api")["metadata"]["name"] = shop.find("Deployment", "api")["metadata"]["name"] = "v2"
    elif choice == 6:
        exception["reason"] = "Still one licence"
    elif choice == 7:
        limit = rng.choice(["30s", "10m"])
        expect[0] = f"unavailable(*) < {limit}"
        return limit == "10m"  # connections fail for over 30 s until a dead node is detected
    else:
        expect.append("unavailable(shop/web, zone) < 5m")
    return choice >= 6


EDITS: tuple[Edit, ...] = (edit_environment, edit_arguments, edit_config_map, edit_route, add_workload, edit_suite)


def draw_edit(seed: int) -> tuple[str, Shop, bool]:
    """Return the name of the nodes, the edited shop on them, and whether the edit is known to be harmless."""
    rng = random.Random(seed)
    nodes = rng.choice(list(NODE_SETS))
    shop = Shop.on(nodes)
    return nodes, shop, EDITS[seed % len(EDITS)](shop, rng)
