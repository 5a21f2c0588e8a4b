"""A CloudNativePG Cluster in manifests yields the objects that the operator creates."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.errors import ScenarioError
from tests.support import builders as b
from tests.support.cases.operator_clusters import NODES, downtimes_s, load, local_volume, mount

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

GROUP = {"cnpg.io/cluster": "main", "cnpg.io/podRole": "instance"}
OWNER = {"apiVersion": "postgresql.cnpg.io/v1", "kind": "Cluster", "name": "main", "uid": "1", "controller": True}
UNSPREAD = {"enablePodAntiAffinity": False}
DISKS = b.resource(
    "StorageClass",
    "disks",
    "storage.k8s.io/v1",
    provisioner="rancher.io/local-path",
    volumeBindingMode="WaitForFirstConsumer",
)


def cluster(instances=3, **spec):
    spec = {"instances": instances, "storage": {"size": "5Gi", "storageClass": "disks"}, **spec}
    return b.resource("Cluster", "pg/main", "postgresql.cnpg.io/v1", spec=spec)


def manifests(path, instances=3, **spec):
    return b.write_yaml(path, [cluster(instances, **spec), DISKS, *map(b.node, NODES)])


def running():
    """Build a database that has lost instances before: main-4 is the primary, beside main-2 and main-7."""
    owned = {"ownerReferences": [OWNER]}
    primary, replica = ({"cnpg.io/cluster": "main", "cnpg.io/instanceRole": role} for role in ("primary", "replica"))
    objects = [DISKS, b.service("pg/main-rw", selector=primary, metadata=owned)]
    for name, selector in (("main-primary", primary), ("main", replica)):
        spec = {"minAvailable": 1, "selector": {"matchLabels": selector}}
        objects.append(b.resource("PodDisruptionBudget", f"pg/{name}", "policy/v1", metadata=owned, spec=spec))
    for serial, node in ((2, "a"), (4, "b"), (7, "c")):
        name, labels = f"main-{serial}", GROUP | (primary if serial == 4 else replica)
        containers = [{"name": "postgres", "image": "postgresql:17"}]
        objects += [b.pod(f"pg/{name}", node, labels=labels, owner=OWNER, volumes=mount(name), containers=containers)]
        objects += local_volume(f"pg/{name}", node)
    return objects


def pods(case):
    state = gxsim.place(case).state
    return {state.pod_names[pod]: state.nodes[state.pod_node[pod]].name for pod in state.pod_active.nonzero()[0]}


def pdbs(case):
    return {pdb.name: pdb.min_available for pdb in case.cluster.disruption_budgets}


def test_instances_have_the_operators_names_and_fail_over(tmp_path):
    case = gxsim.load(manifests(tmp_path / "db.yaml", walStorage={"size": "1Gi", "storageClass": "disks"}))
    nodes = pods(case)
    assert sorted(nodes) == ["main-1", "main-2", "main-3"]
    assert len(set(nodes.values())) == 3
    assert {"pg/main-1", "pg/main-1-wal"} <= gxsim.place(case).state.storage.claims.keys()
    assert {service.name for service in case.cluster.services} == {"main-rw", "main-ro", "main-r"}
    downtimes = downtimes_s(case, nodes["main-1"])
    assert list(downtimes) == ["pg/main-rw"]
    assert 50 <= downtimes["pg/main-rw"] <= 75


@pytest.mark.parametrize(
    ("instances", "spec", "expected"),
    [
        (5, {}, {"main-primary": 1, "main": 3}),
        (2, {}, {"main-primary": 1}),
        (3, {"enablePDB": False}, {}),
        (3, {"nodeMaintenanceWindow": {"inProgress": True}}, {"main-primary": 1}),
        (1, {"nodeMaintenanceWindow": {"inProgress": True}}, {}),
        (1, {"nodeMaintenanceWindow": {"inProgress": True, "reusePVC": False}}, {"main-primary": 1}),
    ],
)
def test_pdbs_are_those_of_the_operator(tmp_path, instances, spec, expected):
    assert pdbs(gxsim.load(manifests(tmp_path / "db.yaml", instances, **spec))) == expected


def test_required_anti_affinity_leaves_surplus_instances_pending(tmp_path):
    path = manifests(tmp_path / "db.yaml", 5, affinity={"podAntiAffinityType": "required"})
    assert len(gxsim.place(path).state.pending_pods()) == 1


def test_an_invalid_value_is_reported_at_its_line(tmp_path):
    path = manifests(tmp_path / "db.yaml", "many")
    line = path.read_text().splitlines().index("  instances: many") + 1
    with pytest.raises(gxsim.ScenarioError, match=f"db.yaml:{line}"):
        gxsim.load(path, strict=True)


@pytest.mark.slow
def test_diff_points_to_the_number_of_instances(tmp_path):
    new = manifests(tmp_path / "new.yaml", 1)
    result = gxsim.diff(manifests(tmp_path / "old.yaml"), new)
    (finding,) = (row for row in result.findings.rows() if row["rule"] == "replicas")
    assert (finding["before"], finding["after"], result.fails) == ("3", "1", True)
    assert new.read_text().splitlines()[finding["line"] - 1] == "  instances: 1"


def test_diff_accepts_larger_volumes_and_does_not_judge_unread_fields(tmp_path):
    new = manifests(tmp_path / "new.yaml", storage={"size": "9Gi", "storageClass": "disks"}, postgresUID=7)
    result = gxsim.diff(manifests(tmp_path / "old.yaml"), new)
    assert (len(result.findings), result.unjudged) == (0, ("Cluster pg/main (postgresUID)",))


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("instances", "expected", "budgets"),
    [
        (3, {"main-2": "a", "main-4": "b", "main-7": "c"}, {"main-primary": 1, "main": 1}),
        (2, {"main-2": "a", "main-4": "b"}, {"main-primary": 1}),
        (1, {"main-4": "b"}, {"main-primary": 1}),
        (4, {"main-2": "a", "main-4": "b", "main-7": "c", "main-8": "d"}, {"main-primary": 1, "main": 2}),
    ],
)
def test_a_manifest_adopts_the_pods_of_a_snapshot_and_keeps_the_primary(tmp_path, instances, expected, budgets):
    manifest = b.write_yaml(tmp_path / "db.yaml", [cluster(instances, affinity=UNSPREAD)])
    case = load(tmp_path, *running(), also=[manifest])
    assert (pods(case), pdbs(case)) == (expected, budgets)


@pytest.mark.slow
def test_an_update_of_a_running_database_keeps_its_volumes_and_a_primary(tmp_path):
    manifest = b.write_yaml(tmp_path / "db.yaml", [cluster(affinity=UNSPREAD, resources={"requests": {"cpu": "1"}})])
    result = gxsim.whatif(load(tmp_path, *running()), apply=manifest)
    assert "requests" in result.findings.columns["rule"]
    assert result.verdict < Verdict.PERMANENT_OUTAGE
    assert pods(load(tmp_path, *running(), also=[manifest])) == {"main-2": "a", "main-4": "b", "main-7": "c"}


@pytest.mark.slow
def test_diff_over_a_snapshot_finds_the_line_and_no_drift(tmp_path):
    load(tmp_path, *running(), *b.running(b.stateful_set("pg/other"), "d"))
    snapshot = tmp_path / "cluster.json"
    old, new = (b.write_yaml(tmp_path / f"{count}.yaml", [cluster(count, affinity=UNSPREAD)]) for count in (3, 2))
    for before in ([snapshot], [snapshot, old]):
        result = gxsim.diff(before, [snapshot, new])
        (finding,) = (row for row in result.findings.rows() if row["rule"] == "replicas")
        assert new.read_text().splitlines()[finding["line"] - 1] == "  instances: 2"
        assert "StatefulSet pg/main" not in (*result.drift.only_in_manifests, *result.drift.different)
        assert "pg/main-rw" not in result.interrupted_services.columns["service"]


def test_a_live_cluster_object_adds_nothing(tmp_path):
    assert sorted(pods(load(tmp_path, *running(), cluster(5)))) == ["main-2", "main-4", "main-7"]


@pytest.mark.slow
def test_a_cluster_that_is_added_to_a_snapshot_has_a_primary_and_spreads(tmp_path):
    web = b.running(b.deployment("shop/web", replicas=3), "abc")
    case = load(tmp_path, DISKS, *web, also=[b.write_yaml(tmp_path / "db.yaml", [cluster()])])
    nodes = pods(case)
    assert len({nodes[f"main-{serial}"] for serial in (1, 2, 3)}) == 3
    assert not gxsim.survive(case).failing_before
    assert 50 < downtimes_s(case, nodes["main-1"])["pg/main-rw"] < 80


def test_added_instances_are_replicas(tmp_path):
    larger = b.write_yaml(tmp_path / "db.yaml", [cluster(4, affinity=UNSPREAD)])
    state = gxsim.place(load(tmp_path, *running(), also=[larger])).state
    templates = (state.templates[state.pod_template[pod]] for pod in state.pod_active.nonzero()[0])
    roles = sorted(template.labels.get("cnpg.io/instanceRole", "") for template in templates)
    assert roles == ["primary", "replica", "replica", "replica"]


def test_instances_count_toward_the_pod_limit(tmp_path):
    with pytest.raises(ScenarioError, match="2,000,000 pods"):
        gxsim.load(manifests(tmp_path / "db.yaml", 2_000_000))
