"""A datastore's settings decide whether it meets a target, misses it, or leaves it undecided."""

import json
import re

import pytest

import gxsim
from gxsim.analysis.base.runs.failures import fail_nodes
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.failures.outage.effects import Effect, FailoverDoubt, Pauses
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.failures.targets.judge import Status
from tests.support import builders as b
from tests.support.answers import fix_of, fixes, risks, screen
from tests.support.cases import datastores as d
from tests.support.cases.effects import apart

pytestmark = pytest.mark.usefixtures("short_losses")
THREE_COPIES = "default.replication.factor=3\nmin.insync.replicas="
SENTINELS = d.store(d.container("redis-sentinel:8"), on="def", name="db-sentinel")


def lose(case, nodes="a"):
    return gxsim.lose(case, list(nodes), advise=False, max_downtime=120)


def worst_status(result):
    statuses = [judgement.status for judgement in result.assessment.judgements]
    return max((status for status in statuses if status is not Status.UNTARGETED), default=Status.MET)


def failovers(result):
    return [impact for impact in result.impacts if impact.effect is Effect.FAILS_OVER]


DECIDED = {
    "Kafka with a copy to spare": (d.kafka(THREE_COPIES + "2"), Status.MET),
    "Kafka that needs every copy": (d.kafka(THREE_COPIES + "3"), Status.VIOLATED),
    "brokers that need every copy": (d.kafka(THREE_COPIES + "3", roles="broker"), Status.VIOLATED),
    "controllers without topics": (d.kafka("", roles="controller"), Status.MET),
    "one copy of the offsets": (d.kafka(THREE_COPIES + "1\noffsets.topic.replication.factor=1"), Status.VIOLATED),
    "declared single copies": (d.store(d.container("nats:2"), declare="copies=1"), Status.VIOLATED),
    "Redis that needs both replicas": (d.sentinel(more="min-replicas-to-write 2"), Status.VIOLATED),
    "Redis with separate Sentinels": ([*d.store(d.container("redis:8")), *SENTINELS], Status.MET),
    "caches": (d.store(d.container("redis:8", args=["--save", ""])), Status.MET),
    "arbiter without majority writes": (d.mongodb_with_arbiter("ab", "mongo:8"), Status.MET),
    "arbiter with a member to spare": (d.mongodb_with_arbiter("abcd"), Status.MET),
    "only synchronous standby": (d.postgres_with_standbys("a", synchronous=1), Status.VIOLATED),
    "one of two synchronous standbys": (d.postgres_with_standbys("ab", synchronous=1), Status.MET),
    "uncalled standby": (d.postgres_with_standbys("a"), Status.MET),
    "repmgr": (d.store(d.container("postgresql-repmgr:17")), Status.MET),
    "shard of one member": (d.store(d.container("mongo:8", args=["--shardsvr"]), on="a"), Status.VIOLATED),
}


@pytest.mark.slow_variations
@pytest.mark.parametrize(("objects", "status"), DECIDED.values(), ids=DECIDED)
def test_the_settings_decide_a_node_failure(tmp_path, objects, status):
    assert worst_status(lose(d.load(tmp_path, objects))) is status


def without_files(objects):
    return [obj for obj in objects if obj["kind"] not in ("ConfigMap", "Secret")]


UNDECIDED = {
    "topics": (lambda **options: d.kafka("", **options), "a", FailoverDoubt.CHOSEN_ELSEWHERE),
    "queues": (lambda **options: d.store(d.container("rabbitmq:4"), **options), "a", FailoverDoubt.CHOSEN_ELSEWHERE),
    "separate masters": (
        lambda **options: d.store(d.container("bitnami/redis:8"), **options),
        "a",
        FailoverDoubt.NO_PROMOTER,
    ),
    "no replica set": (
        lambda **options: d.store(d.container("mongo:8"), **options),
        "a",
        FailoverDoubt.CHOSEN_ELSEWHERE,
    ),
    "absent file": (lambda **options: without_files(d.sentinel(**options)), "a", FailoverDoubt.UNREADABLE),
    "cluster created elsewhere": (
        lambda **options: d.store(d.container("redis:8"), on=d.NODES, conf="cluster-enabled yes", **options),
        "a",
        FailoverDoubt.COPIES_NOT_SET,
    ),
    "two members in a zone": (d.redis_cluster, "ad", FailoverDoubt.COPIES_TOGETHER),
}


@pytest.mark.slow_variations
@pytest.mark.parametrize(("build", "nodes", "doubt"), UNDECIDED.values(), ids=UNDECIDED)
def test_the_printed_annotation_settles_an_undecided_target(tmp_path, build, nodes, doubt):
    result = lose(d.load(tmp_path, build()), nodes)
    assert worst_status(result) is Status.UNDECIDED
    assert {impact.payload_as(Pauses).question.doubt for impact in failovers(result)} == {doubt}
    [declaration] = re.findall(r'gxsim/store: "(.*)"', fixes(result))
    assert worst_status(lose(d.load(tmp_path, build(declare=declaration)), nodes)) is Status.MET


@pytest.mark.slow
@pytest.mark.parametrize("is_undecided", [True, False])
def test_a_headline_without_targets_says_that_a_failover_is_undecided(tmp_path, is_undecided):
    objects = without_files(d.sentinel()) if is_undecided else d.sentinel()
    headline = screen(gxsim.lose(d.load(tmp_path, objects), "a", advise=False)).partition("\n\n")[0]
    assert headline.startswith("UNKNOWN") == is_undecided


@pytest.mark.slow
def test_copies_in_different_zones_do_not_cover_two_zones(tmp_path):
    assert worst_status(lose(d.load(tmp_path, d.redis_cluster(declare="zoneAware=true")), "ab")) is Status.UNDECIDED


@pytest.mark.slow
def test_a_model_settles_the_copies_and_the_failover_time(tmp_path):
    entry = {"name": "db", "namespace": "shop", "workload": "db", "replicas": 2, "failover": ["5s", "20s"]}
    model = {"apiVersion": "gxsim/v1alpha1", "kind": "Model", "metadata": {"name": "m"}, "spec": {"stores": [entry]}}
    (tmp_path / "model.json").write_text(json.dumps(model))
    result = lose(d.load(tmp_path, d.store(d.container("nats:2")), tmp_path / "model.json"))
    assert {(impact.downtime_s, impact.is_certain) for impact in failovers(result)} == {(20, True)}


@pytest.mark.slow
def test_an_undecided_store_meets_a_target_that_outlasts_the_failure(tmp_path):
    result = gxsim.lose(d.load(tmp_path, d.kafka("")), "a", duration_s=60, advise=False, max_downtime=300)
    assert worst_status(result) is Status.MET
    assert all(60 <= impact.downtime_s < 300 for impact in failovers(result))


def test_an_invalid_annotation_names_its_file(tmp_path):
    with pytest.raises(gxsim.ScenarioError, match=r"cluster\.json.*unknown setting 'copy'"):
        lose(d.load(tmp_path, d.kafka("", declare="copy=3")))


@pytest.mark.slow
@pytest.mark.parametrize("objects", [d.kafka(""), d.redis_cluster(), d.store(d.container("postgresql-repmgr:17"))])
def test_a_prediction_agrees_with_the_simulation(tmp_path, objects):
    start = SimulationStart(d.load(tmp_path, objects))
    sweep, failure = FailureSweep(start), fail_nodes(start.state, (0,))
    predicted, simulated = (
        {(impact.object, impact.downtime_s, impact.is_certain) for impact in failovers(damage)}
        for damage in (sweep.predict(failure), sweep.evaluate(failure))
    )
    assert predicted == simulated != set()


@pytest.mark.slow
def test_sentinel_without_a_hook_is_charged_its_timeout_in_a_drain(tmp_path):
    plan = gxsim.drain(d.load(tmp_path, d.sentinel(60000)), "a", advise=False, with_range=False)
    assert {impact.downtime_s for impact in failovers(plan)} == {65}


@pytest.mark.slow
@pytest.mark.parametrize(("conf", "is_sealed"), [("ui = true", True), ('seal "awskms" {}', False)])
def test_vault_without_auto_unseal_does_not_survive_an_upgrade(tmp_path, conf, is_sealed):
    plan = gxsim.upgrade(d.load(tmp_path, d.store(d.container("vault:1"), on="ace", conf=conf)), advise=False)
    assert plan.fails_on() == is_sealed


@pytest.mark.slow
def test_an_arbiter_loses_no_data_and_no_leader(tmp_path):
    objects = d.mongodb_with_arbiter("ab")
    result = lose(d.load(tmp_path, objects), "f")
    assert {impact.name for impact in result.impacts if impact.effect is Effect.LOSES_MEMBER} == {"shop/db-vote"}
    assert worst_status(result) is Status.MET


@pytest.mark.slow
def test_a_standby_with_a_client_or_a_target_of_its_own_is_needed(tmp_path):
    env = [{"name": "DATABASE_URL", "value": "postgres://read:80/shop"}]
    client = b.running(b.deployment("shop/web", containers=[b.container(env=env)]), "d")
    assert worst_status(lose(d.load(tmp_path, [*d.postgres_with_standbys("a"), *client]))) is Status.VIOLATED

    spec = {"expect": ["unavailable(shop/read) < 2m"]}
    suite = {"apiVersion": "gxsim/v1alpha1", "kind": "Suite", "metadata": {"name": "s"}, "spec": spec}
    (tmp_path / "suite.json").write_text(json.dumps(suite))
    result = gxsim.lose(
        d.load(tmp_path, d.postgres_with_standbys("a")), "a", advise=False, suite=tmp_path / "suite.json"
    )
    assert worst_status(result) is Status.VIOLATED


@pytest.mark.slow
def test_the_quorum_command_shows_a_raised_quorum(tmp_path):
    [group] = gxsim.quorum(d.load(tmp_path, d.sentinel(quorum=3))).tables["consensus_groups"].rows()
    assert (group["needed"], group["tolerates_nodes"]) == (3, 0)


def pod_set(labels, declare=""):
    """Build Kafka brokers with PVCs, whose owner is a StrimziPodSet."""
    objects = [b.service("shop/db", selector={"app": "db"})]
    for number, node in enumerate("abc"):
        name, owner = f"db-{number}", b.owner_reference("StrimziPodSet", "db")
        containers = [d.container("kafka:4")]
        pod = b.pod(f"shop/{name}", node, labels={"app": "db", **labels}, owner=owner, containers=containers)
        pod["spec"]["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": name}}]
        pod["metadata"]["annotations"] = {"gxsim/store": declare} if declare else {}
        objects += [pod, b.pvc(f"shop/{name}", bound_to=name), b.local_pv(name, node, bound_to=f"shop/{name}")]
    return objects


@pytest.mark.slow
@pytest.mark.parametrize("labels", [{}, {"strimzi.io/cluster": "db", "strimzi.io/component-type": "kafka"}])
def test_brokers_of_a_custom_controller_are_judged_by_their_copies(tmp_path, labels):
    result = lose(d.load(tmp_path, pod_set(labels)))
    assert worst_status(result) is Status.UNDECIDED
    assert "annotate the pods of shop/db" in fixes(result)
    assert worst_status(lose(d.load(tmp_path, pod_set(labels, declare="copies=3")))) is Status.MET


SLOW_SENTINELS = d.store(
    d.container("redis-sentinel:8", REDIS_SENTINEL_DOWN_AFTER_MILLISECONDS=180_000), on="def", name="db-sentinel"
)


@pytest.mark.slow
@pytest.mark.parametrize("objects", [d.sentinel(180_000), [*d.store(d.container("redis:8")), *SLOW_SENTINELS]])
def test_a_slow_failover_names_its_timeout(tmp_path, objects):
    case = d.load(tmp_path, objects)
    result = lose(case)
    [risk] = risks(result)
    assert "down-after-milliseconds, which is 3m" in risk.why
    assert "down-after-milliseconds" in fix_of(risk).lower().replace("_", "-")
    assert not fixes(gxsim.lose(case, "a", advise=False, max_downtime=300))


@pytest.mark.parametrize(("quorum", "nodes"), [(3, "a"), (2, "ab")])
def test_a_store_that_is_already_spread_is_not_told_to_spread(tmp_path, quorum, nodes):
    objects = d.sentinel(quorum=quorum)
    for obj in objects:
        if obj["kind"] in ("StatefulSet", "Pod"):
            obj["spec"].get("template", obj)["spec"] |= apart("db")
    texts = gxsim.lose(d.load(tmp_path, objects), list(nodes)).tables["fixes"].columns["text"]
    assert texts
    assert not any("topologySpreadConstraints" in text for text in texts)
