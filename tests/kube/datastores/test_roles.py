"""Parts of a store that hold no data lose none, and the other parts still do."""

import pytest

import gxsim
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.fixes.remediation.second_replica import list_software_objections
from gxsim.commands.inputs.snapshot.anonymise import anonymise_snapshot
from gxsim.kube.datastores.catalog import find_dataless_role
from gxsim.model.k8s.snapshot_header import SnapshotHeader
from tests.support import builders as b

LOKI, ELASTIC = "grafana/loki:3.5.0", "elasticsearch:8.15.0"


def container(image, *args, name="main", roles=None):
    env = [] if roles is None else [{"name": "node.roles", "value": roles}]
    return b.container(name, image, args=list(args), env=env, volumeMounts=[{"name": "data", "mountPath": "/data"}])


def build(*containers):
    part = b.deployment(
        "logs/part", containers=list(containers), pod_spec={"volumes": [{"name": "data", "emptyDir": {}}]}
    )
    return b.snapshot(b.node("a", cpu="2", ready=True), b.node("b", cpu="8", ready=True), *b.running(part, ["a"]))


def load(tmp_path, objects):
    return gxsim.load(b.write_list(tmp_path / "cluster.json", objects))


@pytest.mark.parametrize(
    ("containers", "is_dataless"),
    [
        ([container(LOKI, "-config.file=/etc/loki.yaml", "-target=querier")], True),
        ([container(LOKI, "--target", "distributor,query-frontend")], True),
        ([container(LOKI, "-target=querier,ingester")], False),
        ([container(LOKI, "-target=querier", "-target=all")], False),
        ([container(LOKI, "-target=$(ROLE)")], False),
        ([container(LOKI, "-querier.max-concurrent=4")], False),
        ([container(LOKI, "-target=querier"), container("redis:8", name="cache")], False),
        ([container("grafana/mimir:2.16.0", "-target=store-gateway")], True),
        ([container("thanosio/thanos:v0.39.0", "store", "--data-dir=/data")], True),
        ([container("thanosio/thanos:v0.39.0", "receive", "--label", "store")], False),
        ([container("mongo:8", "/usr/bin/mongos", "--configdb=a")], True),
        ([container("mongo:8", "mongod")], False),
        ([container(ELASTIC, roles="ingest,ml")], True),
        ([container(ELASTIC, roles="[]")], True),
        ([container(ELASTIC, roles="")], False),
        ([container(ELASTIC, roles="ingest,data_hot")], False),
        ([container(ELASTIC, roles="master")], False),
        ([container("example.com/own:1", "-target=querier")], False),
    ],
)
def test_only_a_stated_role_is_without_data(tmp_path, containers, is_dataless):
    template = load(tmp_path, build(*containers)).cluster.workloads[0].template
    assert (find_dataless_role(template) is not None) == is_dataless


@pytest.mark.slow_variations
@pytest.mark.parametrize("anonymise", [False, True])
@pytest.mark.parametrize(("target", "loses_data"), [("querier", False), ("ingester", True)])
def test_a_node_failure_loses_the_data_of_an_ingester_only(tmp_path, target, loses_data, anonymise):
    objects = build(container(LOKI, f"-target={target}"))
    case = load(tmp_path, anonymise_snapshot(objects, SnapshotHeader()).objects if anonymise else objects)
    impacts = gxsim.lose(case, case.cluster.nodes[0].name, advise=False).impacts
    assert any(impact.effect is Effect.STARTS_EMPTY for impact in impacts) == loses_data


@pytest.mark.parametrize(
    ("image", "role", "may_run_twice"),
    [(LOKI, "-target=querier", True), (LOKI, "-target=ingester", False), ("thanos:v0.39.0", "compact", False)],
)
def test_a_role_that_shares_its_work_may_get_a_second_replica(tmp_path, image, role, may_run_twice):
    cluster = load(tmp_path, build(container(image, role))).cluster
    assert (not list(list_software_objections(cluster, cluster.workloads[0]))) == may_run_twice
