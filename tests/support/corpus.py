"""Small, varied questions to ``headroom``, ``size``, ``survive`` and ``advise``, all on unequal nodes.

``tests/commands/test_corpus.py`` answers each once, pins its screens, and checks every law of ``laws.py`` on it.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

import gxsim
from tests.support import builders as b
from tests.support import node_pools
from tests.support.builders import Object
from tests.support.cases.load import cpu_hpa, daily_usage, web
from tests.support.gpus import gpu_app, gpu_node
from tests.support.suites import exception, suite
from tests.support.unequal import zonal_store

CLUSTER = "cluster.json"
ETCD = "quay.io/coreos/etcd:v3.5.9"
SMALL, LARGE = "cpu=4,memory=16Gi,price=0.2USD", "cpu=16,memory=64Gi,price=0.64USD"


class Question(NamedTuple):
    """A call of *command* with *options*. Its input is *objects*, and the CSV text *usage* if there is one."""

    command: Callable[..., Any]
    objects: Sequence[Object]
    options: Mapping[str, Any]
    usage: str = ""

    def ask(self) -> Any:
        """Write the input to the working folder, and return the result."""
        paths = [b.write_list(CLUSTER, self.objects)]
        if self.usage:
            paths.append(b.write_text("usage.csv", self.usage))
        return self.command(paths, **self.options)


def question(command: Callable[..., Any], objects: Sequence[Object], usage_csv: str = "", **options: Any) -> Question:
    return Question(command, objects, options, usage_csv)


def nodes(zones: str = "", cpus: str = "842", **options: Any) -> list[Object]:
    """Build the live nodes a, b, c and so on. Each has a digit of *cpus*, a letter of *zones*, and a price."""
    built = []
    for index, cpu in enumerate(map(int, cpus)):
        price = {"annotations": {"gxsim/price": f"{cpu * 0.05:.2f}USD"}}
        zone = zones[index] if zones else None
        built.append(b.node("abcd"[index], cpu=str(cpu), memory=f"{4 * cpu}Gi", zone=zone, metadata=price, **options))
    return b.snapshot(*built)


def app(key: str, on: Sequence[str], cpu: str | None = "500m", **pod_spec: Any) -> list[Object]:
    """Build a Deployment that runs a pod on each node of *on*, and its Service."""
    pod_spec = {"tolerations": node_pools.DEFAULT_TOLERATIONS, **pod_spec}
    workload = b.deployment(key, cpu=cpu, memory=cpu and "256Mi", pod_spec=pod_spec)
    return [*b.running(workload, on), b.live(b.service(key))]


def database(key: str, on: Sequence[str], image: str = "postgres:16") -> list[Object]:
    """Build a StatefulSet that runs a pod with a local volume on each node of *on*, and its Service."""
    namespace, _, name = key.partition("/")
    options = {"containers": [b.container(image=image, cpu="500m", memory="1Gi")], "storage": b.pvc_spec()}
    workload = b.stateful_set(key, pod_spec={"tolerations": node_pools.DEFAULT_TOLERATIONS}, **options)
    objects = [*b.running(workload, on), b.live(b.service(key))]
    for ordinal, host in enumerate(on):
        pvc_key, pv_name = f"{namespace}/data-{name}-{ordinal}", f"{name}-{ordinal}"
        objects += b.snapshot(b.pvc(pvc_key, bound_to=pv_name), b.local_pv(pv_name, host, bound_to=pvc_key))
    return objects


def quota(**hard: str) -> Object:
    return b.live(b.resource("ResourceQuota", "shop/limits", spec={"hard": hard}))


WEB = app("shop/web", "abc")
ROOMY = [*nodes(), *WEB]
TIGHT = [*nodes(), *app("shop/web", "aaaaabbc", cpu="1")]  # a failure of a leaves two pods Pending
FULL = [*nodes(), *app("shop/web", "aaaaaaaabbbbc", cpu="1")]
ZONED = [*nodes("xxy"), *app("shop/web", "aabc", cpu="1"), *app("data/cache", "ab")]
FRAGILE = [*ROOMY, *app("shop/db", "a", nodeSelector={b.HOSTNAME: "a"}), *app("shop/mail", "b")]
SINGLE_REPLICA = [*nodes(cpus="42"), *app("shop/web", "a")]
STATEFUL = [*ROOMY, *database("shop/db", "b")]
TOO_LARGE = b.deployment("shop/huge", 1, cpu="20")
BROKER = b.resource("Broker", "shop/events", "example.org/v1", spec={"replicas": 3})
UNKNOWN_PODS = [*nodes(), b.deployment("shop/web", 3, cpu="500m"), b.service("shop/web"), BROKER]
BLOCKING_PDB = b.live(b.pdb("shop/web", maxUnavailable=0))
MANIFESTS = [b.deployment("shop/web", 20, cpu="2", memory="1Gi"), b.daemon_set("shop/agent", cpu="200m")]
AUTOSCALED = [
    *b.snapshot(node_pools.karpenter_node("a", cpu="4"), node_pools.karpenter_node("b", cpu="2")),
    node_pools.node_pool(limits={"cpu": "14"}),
    *app("shop/web", "aaab", cpu="1"),
]
ONE_SERVER = [*b.snapshot(b.node("server", cpu="2", control_plane=True)), *nodes(cpus="84"), *app("shop/web", "ab")]
IDLE = [*nodes(cpus="8442"), *web(200, on="aaaabbcc", limit=None)]
SPOT = [
    *b.snapshot(
        node_pools.karpenter_node("a", cpu="8", labels=node_pools.SPOT),
        node_pools.karpenter_node("b", cpu="4", labels=node_pools.SPOT),
        node_pools.karpenter_node("c", cpu="2", labels=node_pools.SPOT),
        node_pools.karpenter_node("d", pool="stable", cpu="2"),
    ),
    *database("data/etcd", "abc", ETCD),
]
BACKGROUND = {"annotations": {"gxsim/impact-class": "background"}}
ONLY_BACKGROUND = [
    *nodes(cpus="42"),
    b.deployment("shop/sync", 1, cpu="500m", metadata=BACKGROUND),
    b.service("shop/sync"),
]
NOT_READY = [*nodes(cpus="42"), b.live(b.node("c", cpu="8", ready=False)), *app("shop/web", "ab")]


def with_requests(on: Sequence[str], rate: float, *objects: Object) -> list[Object]:
    """Build a cluster whose users send *rate* requests a second to pods that serve 20 each."""
    model = b.document(
        "Model",
        populations=[{"name": "users", "rate": rate}],
        paths=[{"name": "page", "steps": ["shop/web"], "share": 1}],
        stations=[{"step": "shop/*", "serviceTime": "50ms", "servers": 1, "distribution": "exponential"}],
    )
    return [*nodes(), *app("shop/web", on), model, *objects]


def loaded(used_milli: int, *objects: Object) -> list[Object]:
    """Build a cluster in which each of three pods uses *used_milli* of its one CPU."""
    return [*nodes("xyz"), *web(used_milli, on="abc"), *objects]


HEADROOM = {
    "roomy": question(gxsim.headroom, ROOMY),
    "tight": question(gxsim.headroom, TIGHT),
    "full": question(gxsim.headroom, FULL),
    "nothing-fits-at-n-minus-1": question(gxsim.headroom, [*nodes(), *app("shop/web", "aaabbc", cpu="1")]),
    "pending": question(gxsim.headroom, [*nodes(), b.deployment("shop/web", 15, cpu="1")]),
    "stuck-pod": question(gxsim.headroom, [*ROOMY, TOO_LARGE, *app("shop/idle", "ab", cpu=None)]),
    "one-node": question(gxsim.headroom, [*nodes(cpus="4"), *app("shop/web", "a")]),
    "one-control-plane-node": question(gxsim.headroom, ONE_SERVER),
    "workload": question(gxsim.headroom, ZONED, workload="shop/web"),
    "search-limit": question(gxsim.headroom, ROOMY, workload="shop/web", max_limit=5),
    "tenant": question(gxsim.headroom, [*nodes(), *app("data/cache", "ab", cpu="2")], tenant="data"),
    "growth": question(gxsim.headroom, ZONED, growth="shop=2x"),
    "by-namespace": question(gxsim.headroom, [*ZONED, *database("data/db", "b")], by="namespace"),
    "by-zone": question(gxsim.headroom, ZONED, by="zone"),
    "quota": question(gxsim.headroom, [*ROOMY, quota(pods="3")], namespace="shop"),
    "capped-hpa": question(gxsim.headroom, [*ROOMY, b.live(b.hpa("shop/web", 3, 40))]),
    "autoscaler": question(gxsim.headroom, AUTOSCALED),
    "gpus": question(gxsim.headroom, [*nodes(cpus="82"), gpu_node("gpu"), gpu_app("ml/train")]),
    "unknown-pods": question(gxsim.headroom, UNKNOWN_PODS),
    "no-usage": question(gxsim.headroom, ROOMY, usage=True),
    "usage": question(gxsim.headroom, [*nodes(), *web(1500, on="aab", request="250m", limit=None)], usage=True),
    "load": question(gxsim.headroom, loaded(400)),
    "load-at-n-minus-1": question(gxsim.headroom, loaded(800)),
    "load-with-hpa": question(gxsim.headroom, loaded(500, cpu_hpa(5))),
    "overloaded": question(gxsim.headroom, loaded(1200)),
    "partial-usage": question(gxsim.headroom, [*loaded(200), *app("shop/mail", "ab")], usage=True),
    "buy": question(gxsim.headroom, ROOMY, buy=[SMALL, LARGE]),
    "reserve": question(gxsim.headroom, ZONED, suite=suite("cpu_percent(*, node) < 60")),
    "objective-met": question(gxsim.headroom, with_requests("abc", 15), suite=suite("p99(all) < 1s")),
    "objective-missed": question(gxsim.headroom, with_requests("abc", 15), suite=suite("p99(all) < 100ms")),
    "single-replica": question(gxsim.headroom, with_requests("a", 5)),
}
SIZE = {
    "new": question(gxsim.size, MANIFESTS, shapes=[SMALL, LARGE]),
    "new-for-two-failures": question(gxsim.size, MANIFESTS, shapes=LARGE, survive="node=2"),
    "currencies": question(gxsim.size, MANIFESTS, shapes=[SMALL, "cpu=8,memory=32Gi,price=0.3EUR"]),
    "shape-too-small": question(gxsim.size, [TOO_LARGE], shapes=SMALL),
    "shape-at-max": question(gxsim.size, MANIFESTS, shapes=f"{SMALL},max=3"),
    "removal": question(gxsim.size, [*nodes(cpus="8442"), *WEB]),
    "enough": question(gxsim.size, [*nodes(cpus="43"), *app("shop/web", "ab", cpu="1")]),
    "at-risk": question(gxsim.size, TIGHT),
    "node-failure": question(gxsim.size, TIGHT, shapes=SMALL, survive="node"),
    "zone-failure": question(gxsim.size, ZONED, survive="zone"),
    "pending": question(gxsim.size, [*nodes(), b.deployment("shop/web", 15, cpu="1")]),
    "stuck-pod": question(gxsim.size, [*TIGHT, b.deployment("shop/lost", 1, pod_spec={"nodeSelector": {"os": "z"}})]),
    "growth": question(gxsim.size, TIGHT, shapes=SMALL, growth="100%"),
    "max-replicas": question(gxsim.size, [*ROOMY, b.live(b.hpa("shop/web", 3, 40))], shapes=SMALL, max_replicas=True),
    "quota": question(gxsim.size, [*ROOMY, quota(pods="4")], scale="shop/web=6"),
    "new-nodes": question(gxsim.size, TIGHT, shapes=SMALL, new_nodes=True),
    "replace-pool": question(gxsim.size, [*STATEFUL, BLOCKING_PDB], shapes=SMALL, replace_pool="workers"),
    "resilience": question(gxsim.size, ZONED, resilience=True),
    "pool-limit": question(gxsim.size, AUTOSCALED, scale="shop/web=20"),
    "unknown-pods": question(gxsim.size, UNKNOWN_PODS),
    "no-usage": question(gxsim.size, ROOMY, usage=True),
    "right-sizing": question(gxsim.size, IDLE, daily_usage(200), usage=True),
    "load": question(gxsim.size, loaded(500, cpu_hpa(5)), load="4x"),
    "load-without-hpa": question(gxsim.size, loaded(500), load="3x"),
    "usage-above-requests": question(
        gxsim.size, [*nodes(), *web(1500, on="aaabbc", request="250m", limit=None)], shapes=SMALL, new_nodes=True
    ),
    "reserve": question(gxsim.size, ZONED, suite=suite("cpu_percent(*, node) < 60")),
    "not-recreated": question(gxsim.size, [*TIGHT, quota(**{"limits.cpu": "20"})], survive="node"),
    "large-pod": question(
        gxsim.size, [*nodes(cpus="886"), *app("shop/db", "a", cpu="6"), *app("shop/web", "bbcc", "2")]
    ),
    "no-spare-node": question(gxsim.size, TIGHT, shapes=LARGE, new_nodes=True, survive="node=0"),
    "machine-type": question(gxsim.size, AUTOSCALED, shapes="m6g.xlarge", new_nodes=True),
    "target": question(gxsim.size, [*nodes(), *app("shop/web", "a")], max_downtime="1m"),
}
SURVIVE = {
    "safe": question(gxsim.survive, ROOMY),
    "at-risk": question(gxsim.survive, FRAGILE),
    "temporary": question(gxsim.survive, SINGLE_REPLICA, duration_s=120),
    "local-volume": question(gxsim.survive, STATEFUL, sizes=1, score=False),
    "quorum": question(gxsim.survive, [*nodes(), *database("data/etcd", "aab", ETCD)], sizes=1),
    "zone": question(gxsim.survive, [*nodes("xxy"), *app("shop/web", "ab", nodeSelector={b.ZONE: "x"})], score=False),
    "zonal-volume": question(gxsim.survive, [*nodes("aab"), *zonal_store("b")], sizes=1, score=False),
    "pending": question(gxsim.survive, TIGHT, sizes=1, score=False),
    "down-now": question(gxsim.survive, [*ROOMY, TOO_LARGE, b.service("shop/huge")], sizes=1, score=False),
    "one-control-plane-node": question(gxsim.survive, ONE_SERVER, sizes=1, score=False),
    "screened": question(gxsim.survive, FRAGILE, sizes=1, most=1, score=False),
    "namespace": question(gxsim.survive, [*FRAGILE, *app("data/cache", "c")], namespace="data", sizes=1, score=False),
    "target-met": question(gxsim.survive, [*SINGLE_REPLICA, suite("unavailable(shop/web) < 10m")], score=False),
    "target-missed": question(gxsim.survive, SINGLE_REPLICA, max_downtime="1m", score=False),
    "unknown-pods": question(gxsim.survive, UNKNOWN_PODS, sizes=1, score=False),
    "one-node": question(gxsim.survive, [*nodes(cpus="4"), *app("shop/web", "a")], score=False),
    "no-workloads": question(gxsim.survive, nodes(), score=False),
    "leftover-service": question(gxsim.survive, [*ROOMY, b.service("shop/old")], sizes=1, score=False),
    "background": question(gxsim.survive, ONLY_BACKGROUND, score=False),
    "spot": question(gxsim.survive, SPOT, sizes=1, score=False),
    "overload": question(gxsim.survive, loaded(800), sizes=1, zones=False, score=False),
    "requests": question(gxsim.survive, with_requests("a", 5), sizes=1, score=False),
    "luck": question(gxsim.survive, [*nodes(), *app("shop/web", "ab")], max_downtime="1m", sizes=1, score=False),
    "accepted": question(gxsim.survive, [*SINGLE_REPLICA, suite(exceptions=[exception("shop/web")])], score=False),
}
ADVISE = {
    "nothing": question(gxsim.advise, [*nodes(cpus="42"), *app("shop/web", "ab")]),
    "fixes": question(gxsim.advise, SINGLE_REPLICA),
    "cost": question(gxsim.advise, ROOMY),
    "shape": question(gxsim.advise, [*nodes(cpus="84"), *app("shop/web", "ab")], shapes=SMALL),
    "blocked-drain": question(gxsim.advise, [*nodes(cpus="42"), *app("shop/web", "ab"), BLOCKING_PDB]),
    "capacity": question(gxsim.advise, TIGHT),
    "local-volume": question(gxsim.advise, [*nodes(cpus="42"), *database("shop/db", "a")]),
    "few-tries": question(gxsim.advise, FRAGILE, most=1, tries=1),
    "requests": question(gxsim.advise, IDLE, daily_usage(200), usage=True),
    "background": question(gxsim.advise, ONLY_BACKGROUND),
    "target-met": question(gxsim.advise, [*SINGLE_REPLICA, suite("unavailable(shop/web) < 10m")]),
    "not-ready": question(gxsim.advise, NOT_READY),
    "dearer-shape": question(gxsim.advise, [*nodes(cpus="42"), *app("shop/web", "ab")], shapes=LARGE),
    "no-known-fix": question(gxsim.advise, [*nodes(cpus="42"), *app("data/cache", "a")]),
}
QUESTIONS = {
    f"{entry.command.__name__}/{name}": entry
    for questions in (HEADROOM, SIZE, SURVIVE, ADVISE)
    for name, entry in questions.items()
}
# These take well over 0.5 s of CPU time.
SLOW = {
    "headroom/objective-met",
    "headroom/objective-missed",
    "headroom/overloaded",
    "headroom/pending",
    "headroom/tenant",
    "headroom/load-at-n-minus-1",
    "size/resilience",
    "size/right-sizing",
    "survive/at-risk",
    "survive/pending",
    "survive/temporary",
    "survive/plan",
    "survive/plan-for-target",
    "survive/plan-with-migration",
    "advise/blocked-drain",
    "advise/local-volume",
    "advise/plan",
    "advise/requests",
}

# Only the command line writes a plan. Each entry has the input and the command.
PLANS = {
    "survive/plan": (FRAGILE, "survive --no-score"),
    "survive/plan-with-replica": (SINGLE_REPLICA, "survive --no-score --confirm-replica shop/web"),
    "survive/plan-with-migration": (STATEFUL, "survive --no-score"),
    "survive/plan-for-target": (SINGLE_REPLICA, "survive --no-score --max-downtime 2m"),
    "advise/plan": ([*SINGLE_REPLICA, BLOCKING_PDB], "advise"),
}
