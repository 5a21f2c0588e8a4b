"""The members and the write quorum of a store follow from its manifests, unless a Model says otherwise."""

import json
from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.base.state.initial_state import build_unscheduled_state
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.report.render import render
from gxsim.kube.datastores.availability import count_spare_servers
from gxsim.kube.datastores.resolution import find_stores, index_declared_stores
from gxsim.model.base.notes import GapReason
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.graph import group_vertex, service_vertex
from gxsim.simulation.dependencies.propagation import FAILS, MAY_FAIL, propagate_failure
from gxsim.simulation.dependencies.quorum_stores import (
    count_required,
    find_quorum_stores,
    member_count,
    quorum_tolerance,
)
from gxsim.simulation.raft.members import count_members_up
from tests.support import builders as b
from tests.support.answers import fixes
from tests.support.cases import datastores as d

GX = Path(__file__).parents[3] / "scenarios" / "gx"
STRICT = {"synchronous_mode": True, "synchronous_mode_strict": True}
SYNCHRONOUS = {"method": "any", "number": 1}


def list_quorums(case):
    """List how many members each store needs, and how many it has."""
    state = build_unscheduled_state(case)
    return [(count_required(state, store), member_count(state, store)) for store in find_quorum_stores(state)]


@pytest.mark.parametrize("kind", [b.deployment, b.stateful_set])
def test_orderers_form_one_group_that_counts_stopped_members(tmp_path, kind):
    case = d.load(tmp_path, d.orderers("abc--", kind=kind))
    [lost] = gxsim.lose(case, "a").tables["lost_majorities"].rows()
    assert (lost["group"], lost["members"], lost["needed"], lost["fewest_ready"]) == ("shop/orderers", 5, 3, 2)


def test_a_stopped_orderer_counts_while_its_pvc_remains(tmp_path):
    objects = [*d.store(d.container("fabric-orderer:2.5")), b.pvc("shop/data-db-3"), b.pvc("shop/data-db-4")]
    assert list_quorums(d.load(tmp_path, objects)) == [(3, 5)]


def test_one_of_three_orderers_is_only_redundancy(tmp_path):
    assert gxsim.lose(d.load(tmp_path, d.orderers(kind=b.stateful_set)), "a").verdict is Verdict.WARNING


@pytest.mark.parametrize(
    ("objects", "doubt"),
    [
        (d.orderers(CONFIGTX_ORDERER_ORDERERTYPE="BFT"), "BFT"),
        (d.orderers(ORDERER_CONSENSUS_WALDIR="/data/smartbft/wal"), "BFT"),
        ([*d.orderers(), b.resource("ConfigMap", "shop/tx", data={"configtx.yaml": "OrdererType: BFT"})], "BFT"),
        (d.orderers(ORDERER_KAFKA_VERBOSE="true"), "Kafka"),
        (d.orderers(ORDERER_KAFKA_VERBOSE="true", ORDERER_GENERAL_CLUSTER_CLIENTCERTIFICATE="/tls.crt"), ""),
        (d.orderers(prefix="net1-orderer") + d.orderers(prefix="net2-orderer"), "several networks"),
        (d.orderers("a", labels={"network": "x"}) + d.orderers("b", "o", labels={"network": "y"}), "several networks"),
        (d.orderers("ab", ORDERER_GENERAL_LOCALMSPID="A") + d.orderers("c", "o", ORDERER_GENERAL_LOCALMSPID="B"), ""),
    ],
)
def test_signs_against_one_raft_group(tmp_path, objects, doubt):
    [store] = find_stores(build_unscheduled_state(d.load(tmp_path, objects)))
    assert (store.doubt, store.is_group_assumed) == (doubt, not doubt)


def test_losing_an_undecided_orderer_rests_on_a_gap(tmp_path):
    result = gxsim.lose(d.load(tmp_path, d.orderers(ORDERER_TYPE="kafka")), "a")
    assert [gap.reason for gap in result.beginning.gaps] == [GapReason.UNKNOWN_CONSENSUS]


def test_a_model_settles_the_group_and_its_stopped_members_count(tmp_path):
    group = {"name": "main", "protocol": "fabric", "namespace": "shop", "podSelector": {"role": "orderer"}}
    objects = d.orderers("ab-", labels={"role": "orderer"}, ORDERER_KAFKA_VERBOSE="true")
    state = build_unscheduled_state(d.load(tmp_path, objects, d.write_model(tmp_path, consensusGroups=[group])))
    [store] = find_stores(state)
    assert (store.group_name, store.doubt, count_members_up(state, store.group)) == ("main", "", (2, 3))


@pytest.mark.slow
def test_gx_has_the_same_quorums_without_its_model():
    def list_tolerances(case):
        groups = gxsim.quorum(case).tables["consensus_groups"].rows()
        return sorted((group["members"], group["tolerates_members"], group["tolerates_nodes"]) for group in groups)

    manifests = [GX / folder for folder in ("cluster", "fabric", "backend", "monitoring")]
    assert (
        list_tolerances([*manifests, GX / "placement/documented.yaml"])
        == list_tolerances("gx")
        == [(3, 1, 1), (5, 2, 1)]
    )


@pytest.mark.parametrize(
    ("image", "variable", "address", "quorum"),
    [
        ("etcd:3", "ETCD_INITIAL_CLUSTER", "db-{0}=http://db-{0}.db:2380", (3, 5)),
        ("bitnami/etcd:3", "ETCD_INITIAL_CLUSTER", "db-{0}=http://db-{0}.db:2380", (2, 3)),
        ("cp-zookeeper:7", "ZOOKEEPER_SERVERS", "db-{0}.db:2888:3888", (3, 5)),
    ],
)
def test_listed_members_count_without_a_pod(tmp_path, image, variable, address, quorum):
    container = d.container(image, **{variable: ",".join(map(address.format, range(5)))})
    assert list_quorums(d.load(tmp_path, d.store(container))) == [quorum]


@pytest.mark.parametrize(
    ("spec", "quorums"),
    [
        ({"postgresql": {"synchronous": SYNCHRONOUS}}, [(2, 2)]),
        ({"instances": 4, "postgresql": {"synchronous": {"number": 2, "dataDurability": "required"}}}, [(3, 4)]),
        ({"postgresql": {"synchronous": SYNCHRONOUS | {"dataDurability": "preferred"}}}, []),
        ({"postgresql": {"synchronous": SYNCHRONOUS, "parameters": {"synchronous_commit": "local"}}}, []),
        ({"minSyncReplicas": 1, "maxSyncReplicas": 1}, []),
    ],
)
def test_required_standbys_of_cloudnative_pg(tmp_path, spec, quorums):
    assert list_quorums(d.load_manifests(tmp_path, [d.cloudnative_pg(**spec)])) == quorums


def test_writes_are_down_without_the_required_standby(tmp_path):
    case = d.load_manifests(tmp_path, [d.cloudnative_pg(postgresql={"synchronous": SYNCHRONOUS})])
    graph = get_graph(build_unscheduled_state(case), case.model)
    states = propagate_failure(graph, [group_vertex("shop/db")])
    assert (states[service_vertex("shop/db-rw")], states[service_vertex("shop/db-r")]) == (FAILS, MAY_FAIL)


@pytest.mark.parametrize("source", ["file", "variable", "operator"])
@pytest.mark.parametrize(
    ("settings", "quorums"),
    [
        (STRICT, [(2, 3)]),
        (STRICT | {"synchronous_mode": "quorum", "synchronous_node_count": 2}, [(2, 3)]),
        ({"synchronous_mode": True}, []),
        (STRICT | {"synchronous_mode": False}, []),
    ],
)
def test_only_strict_patroni_needs_a_standby(tmp_path, source, settings, quorums):
    configuration = {"bootstrap": {"dcs": settings}}
    if source == "file":
        objects = d.store(d.container("postgres:17"), conf=b.dump_yaml([configuration]))
    elif source == "variable":
        objects = d.store(d.container("spilo-17", SPILO_CONFIGURATION=json.dumps(configuration, separators=",:")))
    else:
        objects = d.store(d.container("spilo-17"), labels={"application": "spilo", "cluster-name": "db"})
        objects.append(d.custom_resource("acid.zalan.do/v1", "postgresql", patroni=settings))
    assert list_quorums(d.load(tmp_path, objects)) == quorums


@pytest.mark.parametrize(
    ("servers", "drives", "spare"),
    [(1, 4, 0), (4, 1, 1), (4, 2, 1), (5, 1, 2), (6, 1, 2), (7, 1, 3), (8, 2, 2), (9, 1, 4), (16, 1, 4)],
)
def test_default_parity_bounds_the_servers_that_minio_can_lose(servers, drives, spare):
    assert count_spare_servers(servers, drives, parity=-1) == spare


def test_minio_reads_its_storage_class(tmp_path):
    objects = d.store(d.container("minio/minio", MINIO_STORAGE_CLASS_STANDARD="EC:1"), on=d.NODES)
    assert list_quorums(d.load(tmp_path, objects)) == [(5, 6)]


@pytest.mark.parametrize(
    ("options", "needed"),
    [
        ({"args": ["server", "http://db-{0...5}.db/data{1...1}"]}, 4),
        ({"args": ["server", "http://db-{0...2}.db/data", "http://db-{3...5}.db/data"]}, 5),
        ({"MINIO_DISTRIBUTED_NODES": "db-{0...2}.db:9000/data,db-{3...5}.db:9000/data"}, 5),
        ({"MINIO_ERASURE_SET_DRIVE_COUNT": 3}, 5),
    ],
)
def test_minio_reads_its_pools_and_set_size(tmp_path, options, needed):
    objects = d.store(d.container("minio/minio", **options), on=d.NODES)
    assert list_quorums(d.load(tmp_path, objects)) == [(needed, 6)]


def test_padded_pod_names_are_no_missing_members(tmp_path):
    owner = {"apiVersion": "example.com/v1", "kind": "EtcdCluster", "name": "db", "controller": True, "uid": "1"}
    pods = [pod for pod in d.store(d.container("etcd")) if pod["kind"] == "Pod"]
    for pod, number in zip(pods, (0, 2, 5), strict=True):
        pod["metadata"] |= {"name": f"db-{number:04}", "ownerReferences": [owner]}
        pod["spec"].pop("volumes")
    [group] = gxsim.quorum(d.load(tmp_path, pods)).tables["consensus_groups"].rows()
    assert group["tolerates_nodes"] == 1


@pytest.mark.parametrize(("args", "quorums"), [(["--replSet", "rs0"], [(2, 3)]), (["mongos"], [])])
def test_a_replica_set_votes_without_volumes(tmp_path, args, quorums):
    mongo = b.stateful_set("shop/db", replicas=3, containers=[b.container("db", "mongo:7", args=args)])
    assert list_quorums(d.load_manifests(tmp_path, [mongo])) == quorums


def test_orderers_without_nodes_or_a_model_have_a_quorum_and_a_failover_time(tmp_path):
    orderers = [b.deployment(f"shop/o{n}", replicas=1, containers=[b.container("o", "fabric-orderer")]) for n in "123"]
    [group] = gxsim.quorum(b.write_list(tmp_path / "orderers.json", orderers)).tables["consensus_groups"].rows()
    assert (group["up"], group["tolerates_nodes"]) == (3, 1)
    assert 5 < group["mean_gap_s"] < 10


def test_detected_groups_have_a_tolerance(tmp_path):
    case = d.load(tmp_path, [*d.orderers("aab"), *d.store(d.container("zookeeper"))])
    assert quorum_tolerance(build_unscheduled_state(case), case.model) == {"shop/orderers": 0, "shop/db": 1}


def test_each_member_and_bare_pod_keeps_its_own_entry(tmp_path):
    stores = [{"name": name, "namespace": "shop", "workload": name} for name in ("orderer0", "orderer1", "bare")]
    stores[0]["inForce"] = False
    case = d.load(tmp_path, [*d.orderers(), b.pod("shop/bare")], d.write_model(tmp_path, stores=stores))
    entries = index_declared_stores(build_unscheduled_state(case), case.model)
    assert {name: entry.name for (_, name), entry in entries.items()} == {"orderer1": "orderer1", "bare": "bare"}


@pytest.mark.slow
def test_a_synchronous_pair_is_told_to_add_a_member(tmp_path):
    patroni = d.store(d.container("postgres:17"), on="ab", conf=b.dump_yaml([{"bootstrap": {"dcs": STRICT}}]))
    case = d.load(tmp_path, patroni)
    for answer in render(gxsim.lose(case, "a")), render(gxsim.survive(case, sizes=1, jobs=1, score=False)):
        assert fixes(answer).count("Run 3 members") == 1
        assert not any("No fix" in fact for fact in answer.foot.sentences)


@pytest.mark.parametrize(
    ("args", "voters"),
    [
        pytest.param((), 1, id="persistent"),
        pytest.param(("--save", "", "--appendonly", "no"), 0, id="a cache"),
        pytest.param(("--save", "", "--appendonly", "no", "--cluster-enabled", "yes"), 1, id="a cache with a leader"),
    ],
)
def test_a_redis_replicates_if_it_has_data_or_a_leader_to_lose(tmp_path, args, voters):
    case = d.load(tmp_path, d.store(d.container("redis:7", args=args)))
    [store] = find_stores(build_unscheduled_state(case))
    assert len(store.voters) == voters
