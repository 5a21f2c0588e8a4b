"""A pattern in ``--set`` or ``--scale`` changes several objects in one edit."""

import pytest

import gxsim
from gxsim.analysis.edits.edits import parse_edits
from gxsim.analysis.edits.revisions import Revision
from gxsim.errors import ScenarioError
from tests.support import builders
from tests.support.cases.web_app import node, requesting, service


@pytest.fixture(scope="module")
def first():
    deployments = [requesting("100m", name, replicas=1) for name in ("web", "web-admin", "api")]
    replica_set = requesting("100m", "web-5d8f") | {"kind": "ReplicaSet"}
    return Revision.first(gxsim.load([node("a"), *deployments, replica_set, service()]))


def list_replicas(revision):
    return [document.value["spec"]["replicas"] for document in revision.documents if document.kind == "Deployment"]


@pytest.mark.parametrize(
    ("pattern", "expected"),
    [
        ("web*", ["Deployment/web", "Deployment/web-admin"]),
        ("shop/*", ["Deployment/web", "Deployment/web-admin", "Deployment/api"]),
        ("shop/svc/*", ["Service/web"]),
        ("rs/web-*", ["ReplicaSet/web-5d8f"]),
        ("node/*", ["Node/a"]),
    ],
)
def test_a_pattern_selects_workloads_unless_it_names_a_kind(first, pattern, expected):
    revision = first.apply_edits(parse_edits({"set": f"{pattern}:metadata.labels.team=red"}))
    changed = [new for old, new in zip(first.documents, revision.documents, strict=True) if new is not old]
    assert [f"{document.kind}/{document.value['metadata']['name']}" for document in changed] == expected
    assert revision.earlier is first


def test_scale_takes_a_pattern(first):
    assert list_replicas(first.apply_edits(parse_edits({"scale": "web*=3"}))) == [3, 3, 1]


def test_the_last_assignment_wins_where_a_pattern_overlaps_a_name(first):
    assignments = ["web:spec.minReadySeconds=5", "web*:spec.replicas=3", "web:spec.replicas=2"]
    assert list_replicas(first.apply_edits(parse_edits({"set": assignments}))) == [2, 3, 1]


@pytest.mark.parametrize("pattern", ["db*", "other/web*", "sts/*"])
def test_a_pattern_must_match(first, pattern):
    with pytest.raises(ScenarioError, match="nothing matches"):
        first.apply_edits(parse_edits({"scale": f"{pattern}=2"}))


def subtract(*assignments):
    nodes = [builders.node("a", cpu="4", memory="8Gi"), builders.node("b", cpu="7910m", memory="15000Mi")]
    first = Revision.first(gxsim.load([*nodes, requesting("100m", "web", replicas=3)]))
    return first.apply_edits(parse_edits({"set": assignments}))


def test_an_amount_is_subtracted_from_each_of_several_unequal_nodes():
    revision = subtract("node/*:status.allocatable.cpu-=500m", "node/*:status.allocatable.memory-=1Gi")
    amounts = [(node.allocatable["cpu"], node.allocatable["memory"] / 2**20) for node in revision.case.cluster.nodes]
    assert amounts == [(3500, 7168), (7410, 13976)]


def test_a_count_stays_a_number_and_subtractions_add_up():
    assert list_replicas(subtract("web:spec.replicas-=1", "web:spec.replicas-=1")) == [1]


@pytest.mark.parametrize(
    ("assignment", "problem"),
    [
        ("status.allocatable.cpu-=5", "cannot subtract 5 from 4"),
        ("status.allocatable.cpu-=10%", "expected a quantity"),
        ("status.allocatable.cpus-=1", "not set"),
    ],
)
def test_a_subtraction_needs_a_quantity_that_is_large_enough(assignment, problem):
    with pytest.raises(ScenarioError, match=problem):
        subtract(f"node/*:{assignment}")
