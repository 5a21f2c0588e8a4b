"""The failover times of the catalogue stay within the bounds of the measurements that they are fitted to."""

import json
import statistics
from pathlib import Path

import pytest

import gxsim
from tests.support.cases import datastores as d

pytestmark = [pytest.mark.usefixtures("short_losses"), pytest.mark.every_case]
TRIALS = json.loads((Path(__file__).parents[3] / "truth" / "stores" / "trials.json").read_text())
QUORUM_QUEUES = d.CLUSTERED_RABBITMQ + "default_queue_type = quorum"
STORES = {
    "redis-sentinel": d.sentinel(60000, hook=d.PAUSING_HOOK),
    "redis-ha": d.sentinel(10000, hook=d.FAILOVER_HOOK, more="min-replicas-to-write 1"),
    "redis-cluster": d.redis_cluster(),
    "zalando": d.store(d.container("spilo-17")),
    "mongo-3": d.store(d.container("bitnami/mongodb:8", MONGODB_REPLICA_SET_NAME="rs0")),
    "etcd-3": d.store(d.container("bitnami/etcd:3")),
    "nats-js": d.store(d.container("nats:2"), declare="copies=3"),
    "rabbit-3": d.store(d.container("rabbitmq:4"), conf=QUORUM_QUEUES),
    "galera": d.store(d.container("mariadb-galera:12")),
    "zk-3": d.store(d.container("zookeeper:3")),
}
NEVER_RECOVERED = {
    "sentinel-q3": d.sentinel(quorum=3),
    "redis-cluster-0": d.redis_cluster(replicas=0, on="abc"),
    "mongo-psa": d.mongodb_with_arbiter("ab"),
}


def recovered_gaps_s(store, fault):
    probes = (trial["clients"]["probe"] for trial in TRIALS if (trial["store"], trial["fault"]) == (store, fault))
    return [probe["gap_s"] for probe in probes if probe["recovered"]]


def find_impacts(case, fault):
    if fault == "vanish":
        return gxsim.lose(case, "a", advise=False).impacts
    return gxsim.drain(case, "a", advise=False, with_range=False).impacts


def test_every_measured_store_is_compared():
    assert {trial["store"] for trial in TRIALS} == {*STORES, *NEVER_RECOVERED}


@pytest.mark.slow_variations
@pytest.mark.parametrize("fault", ["vanish", "clean"])
@pytest.mark.parametrize("store", STORES)
def test_a_failover_takes_from_the_median_to_twice_the_slowest_trial(tmp_path, store, fault):
    impacts = find_impacts(d.load(tmp_path, STORES[store]), fault)
    [downtime_s] = {impact.downtime_s for impact in impacts if impact.effect is gxsim.Effect.FAILS_OVER}
    gaps_s = recovered_gaps_s(store, fault)
    assert statistics.median(gaps_s) <= downtime_s <= 2 * max(gaps_s) + 5


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["vanish", "clean"])
def test_the_profile_of_zalandos_operator_keeps_the_same_bounds(tmp_path, fault):
    objects = d.store(d.container("spilo-17"), labels={"application": "spilo", "cluster-name": "db"})
    for pod in (obj for obj in objects if obj["kind"] == "Pod"):
        role = "master" if pod["metadata"]["name"] == "db-0" else "replica"
        pod["metadata"]["labels"] = pod["metadata"]["labels"] | {"spilo-role": role}
    [service] = (obj for obj in objects if obj["kind"] == "Service")
    service["spec"]["selector"]["spilo-role"] = "master"
    [downtime_s] = {impact.downtime_s for impact in find_impacts(d.load(tmp_path, objects), fault) if impact.is_down}
    gaps_s = recovered_gaps_s("zalando", fault)
    assert statistics.median(gaps_s) <= downtime_s <= 2 * max(gaps_s) + 5


@pytest.mark.slow
@pytest.mark.parametrize("store", NEVER_RECOVERED)
def test_a_store_that_never_recovered_is_down_until_repair(tmp_path, store):
    assert not recovered_gaps_s(store, "vanish")
    impacts = find_impacts(d.load(tmp_path, NEVER_RECOVERED[store]), "vanish")
    assert any(impact.name == "shop/db" and impact.is_down and impact.is_permanent for impact in impacts)
