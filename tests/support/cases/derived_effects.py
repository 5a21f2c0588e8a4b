"""One small cluster for each effect that targets judge, but that is derived from others or belongs to some commands."""

from gxsim.analysis.failures.outage.effects import Effect
from tests.support import builders as b
from tests.support.cases.consensus import ALARM
from tests.support.cases.effects import COMMANDS, SENTINEL, SOON, STATIC, EffectCase, apart, app, model, on, store
from tests.support.cases.storage import database

POD_NAME = "statefulset.kubernetes.io/pod-name"


def only(*commands, because):
    return {command: because for command in COMMANDS if command not in commands}


def member_services():
    """Return Redis with Sentinel, and a Service for the member on node a."""
    labels = {"app": "cache", POD_NAME: "cache-0"}
    return [*store("cache", SENTINEL, port=6379), b.service("shop/first", 6379, selector=labels)]


def channel():
    """Return a Fabric channel with an orderer on each node."""
    orderers = {"name": "orderers", "protocol": "fabric", "namespace": "shop", "podSelector": {"app": "orderer"}}
    ledger = {"name": "main", "orderers": "orderers", "endorsers": {"org": ["shop/peer"]}, "eventPeer": "shop/peer"}
    return [
        *store("orderer", [b.container()]),
        *app("peer", on("c")),
        model(consensusGroups=[orderers], ledgers=[ledger | {"rate": 1}]),
    ]


def pinned_to_b(objects):
    workload = next(obj for obj in objects if obj["kind"] == "StatefulSet")
    workload["spec"]["template"]["spec"]["nodeSelector"] = {b.HOSTNAME: "b"}
    return objects


def rivals():
    """Return pods such that search is preempted only if batch takes the free node before api does."""
    nodes = [b.node(name, cpu=cpu, ready=True) for name, cpu in {"a": "5", "b": "3", "c": "3", "d": "5"}.items()]
    objects = [b.priority_class("high", 1000), b.pdb("shop/batch", maxUnavailable=1)]
    urgent = {"priorityClassName": "high", "priority": 1000}
    for name, hosts, pod_spec in [("api", "ad", urgent), ("batch", "ad", {}), ("search", "c", {})]:
        workload, service = app(name, {"tolerations": SOON, **pod_spec}, len(hosts), cpu="2")
        objects += [*b.running(workload, hosts), service]
    return [*nodes, *objects, *b.running(b.deployment("shop/agent", 4), "abcd")]


UNEXPORTED = b.snapshot(*(b.node(name, ready=True) for name in "ab"), *database("shop"))

DERIVED_CASES = {
    Effect.CONNECTIONS_FAIL: EffectCase(
        "shop/web",
        app("web", apart("web"), 3),
        {"drain": "an evicted pod leaves its Service first", "run": "it has no target that brief errors could miss"},
        words=("10s fails",),
        target="10s",
    ),
    Effect.STALLS: EffectCase(
        "main", channel(), {"drain": "an evicted orderer closes its connections"}, words=("10s fails",), target="10s"
    ),
    Effect.LOSES_MEMBER: EffectCase(
        "shop/first",
        member_services(),
        dict.fromkeys(STATIC, "it meets every target") | {"lose": "it says that the group keeps its quorum"},
        words=("other members of cache", "first stops, but other members"),
    ),
    Effect.STARTS_UNPROBED: EffectCase(
        "shop/web",
        [b.deployment("shop/web", 2, pod_spec=apart("web")), b.service("shop/web")],
        only("drain", because="it belongs to drains and rollouts"),
        words=("readiness probe",),
        target="10s",
    ),
    Effect.MAY_GO_DOWN: EffectCase(
        "shop/search",
        rivals(),
        only("drain", because="the others list the Service as at risk, or as down in the order that they show"),
        words=("may take down", "can take down"),
    ),
    Effect.DOWN_AS_PLACED: EffectCase(
        "shop/db", UNEXPORTED, only("lose", because="the others report missing pods as a gap")
    ),
    Effect.UNKNOWN_PLACEMENT: EffectCase(
        "pay/db",
        [*UNEXPORTED[:2], *b.running(b.deployment("shop/agent", 3), "aab"), *pinned_to_b(database("pay"))],
        only("lose", because="the others report missing pods as a gap"),
    ),
    Effect.READ_ONLY: EffectCase("etcd", [], only("run", because="only a Scenario fills etcd"), fault=ALARM),
    Effect.FEWER_ENDPOINTS: EffectCase(
        "shop/web", app("web", apart("web"), 3), only("run", because="the others report the missing pods")
    ),
}
