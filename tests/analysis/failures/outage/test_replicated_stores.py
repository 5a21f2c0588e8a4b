"""A replicated store is judged as a group: lost redundancy, failover time, lost quorum and lost data."""

import pytest

import gxsim
from gxsim.analysis.base.runs.failures import fail_nodes
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.model.catalogue.store_settings import SENTINEL as SENTINEL_RULES
from gxsim.simulation.dependencies.build import get_graph
from tests.support import builders as b
from tests.support.answers import advice
from tests.support.cases.operator_clusters import TOLERANT, load

pytestmark = pytest.mark.usefixtures("short_losses")
POD_NAME = "statefulset.kubernetes.io/pod-name"
EMPTY_DIR = {"volumes": [{"name": "data", "emptyDir": {}}], **TOLERANT}
SENTINEL = b.container("sentinel", "redis:7", command=["redis-sentinel"])


def server(*args):
    return b.container("redis", "redis:7", args=list(args), volumeMounts=[{"name": "data", "mountPath": "/data"}])


def redis(on="abc", sidecars=(SENTINEL,)):
    """Build Redis servers, each with a Service of its own."""
    owner, *pods = b.running(b.stateful_set("shop/redis", containers=[server(), *sidecars], pod_spec=EMPTY_DIR), on)
    objects = [owner, b.service("shop/redis", 6379)]
    for ordinal, pod in enumerate(pods):
        labels = {"app": "redis", POD_NAME: f"redis-{ordinal}"}
        objects += [
            b.with_metadata(pod, labels=labels),
            b.service(f"shop/member-{'xyz'[ordinal]}", 6379, selector=labels),
        ]
    return objects


def client(*hosts):
    env = [{"name": f"{host[-1].upper()}_REDIS_URL", "value": f"redis://{host}:6379"} for host in hosts]
    return [*b.running(b.deployment("shop/web", containers=[b.container(env=env)]), "d"), b.service("shop/web")]


def lose(tmp_path, *objects, **options):
    return gxsim.lose(load(tmp_path, *objects), "a", advise=False, **options)


def names(result, effect):
    return {impact.name for impact in result.impacts if impact.effect is effect}


def test_a_member_is_lost_redundancy_for_a_client_of_all_members(tmp_path):
    result = lose(tmp_path, *redis(), *client("member-x", "member-y", "member-z"))
    assert names(result, Effect.LOSES_MEMBER) == {"shop/member-x"}
    assert (result.verdict, result.is_outage) == (Verdict.WARNING, False)


def test_a_redundant_member_needs_no_fix(tmp_path):
    assert not advice(gxsim.lose(load(tmp_path, *redis()), "a"))


INGRESS = b.resource(
    "Ingress", "shop/x", spec={"defaultBackend": {"service": {"name": "member-x", "port": {"number": 6379}}}}
)


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    "objects",
    [[*redis(), *client("member-x")], [*redis(), INGRESS], redis(sidecars=()), redis("aab")],
    ids=["sole client", "route", "no replication", "no quorum"],
)
def test_a_member_that_nothing_replaces_is_down(tmp_path, objects):
    result = lose(tmp_path, *objects)
    assert "shop/member-x" in names(result, Effect.DOWN)
    assert result.is_outage


@pytest.mark.slow
@pytest.mark.parametrize(
    ("settings", "detection_s"),
    [
        ({}, 30),
        ({"args": ["--sentinel", "down-after-milliseconds", "main", "300000"]}, 300),
        ({"env": [{"name": "REDIS_SENTINEL_DOWN_AFTER_MILLISECONDS", "value": "2000"}]}, 2),
    ],
)
def test_a_possible_leader_costs_the_failover_time_with_and_without_a_run(tmp_path, settings, detection_s):
    start = SimulationStart(load(tmp_path, *redis(sidecars=[SENTINEL | settings]), *client("redis")))
    sweep, failure = FailureSweep(start, duration_s=600), fail_nodes(start.state, (0,))
    for damage in (sweep.predict(failure), sweep.evaluate(failure)):
        failovers = [impact for impact in damage.impacts if impact.effect is Effect.FAILS_OVER]
        assert {impact.name: impact.is_certain for impact in failovers} == {
            "shop/redis": True,
            "shop/web": False,
        }
        assert {impact.downtime_s for impact in failovers} == {detection_s + SENTINEL_RULES.promotion_s}
    assert not names(sweep.evaluate(fail_nodes(start.state, (3,))), Effect.FAILS_OVER)


def single(*args):
    return b.running(b.deployment("shop/redis", containers=[server(*args)], pod_spec=EMPTY_DIR), "a")


def configured(text, *args):
    volumes = [*EMPTY_DIR["volumes"], {"name": "conf", "configMap": {"name": "conf"}}]
    container = server(*args)
    container["volumeMounts"].append({"name": "conf", "mountPath": "/etc/redis"})
    workload = b.deployment("shop/redis", containers=[container], pod_spec=EMPTY_DIR | {"volumes": volumes})
    return [*b.running(workload, "a"), b.live(b.resource("ConfigMap", "shop/conf", data={"redis.conf": text}))]


DATA = {
    "cache by redis.conf": (configured('save ""\nappendonly no'), False),
    "append-only file by redis.conf": (configured('save ""\nappendonly yes'), True),
    "flag overrides redis.conf": (configured('save ""', "--save", "60", "1"), True),
    "one of three copies": (redis(), False),
    "all copies": (redis("aaa"), True),
    "separate servers": (redis(sidecars=()), True),
    "single server": (single(), True),
    "cache": (single("--save", "", "--appendonly", "no"), False),
    "append-only file": (single("--save", "", "--appendonly", "yes"), True),
    "read replica": (single("--replicaof", "main", "6379"), False),
}


@pytest.mark.slow_variations
@pytest.mark.parametrize(("objects", "is_lost"), DATA.values(), ids=DATA)
def test_only_the_last_copy_is_lost_data(tmp_path, objects, is_lost):
    assert bool(names(lose(tmp_path, *objects, duration_s=540), Effect.STARTS_EMPTY)) == is_lost


@pytest.mark.slow
@pytest.mark.parametrize(("name", "has_one_event_peer"), [("gx", True), ("gx/improved", False)])
def test_peers_and_their_databases_are_redundant_unless_a_client_needs_one(name, has_one_event_peer):
    start = SimulationStart(gxsim.load(name))
    members = {service.name for service in get_graph(start.state, start.case.model).redundant_members}
    assert {"peer1-org2", "couchdb-peer1-org2"} <= members
    assert members.isdisjoint({"peer0-org1", "couchdb-peer0-org1"}) == has_one_event_peer
