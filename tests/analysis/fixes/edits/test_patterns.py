"""A pattern in ``--set`` or ``--scale`` changes several objects in one edit."""

import pytest

import gxsim
from gxsim.analysis.base.change import Change
from gxsim.analysis.capacity.changes import merge_changes
from gxsim.analysis.fixes.edits.edits import parse_edits, split_edits
from gxsim.analysis.fixes.edits.revisions import Revision
from gxsim.errors import ScenarioError
from gxsim.loader.files.documents import Document
from gxsim.util.units import read_quantity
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


POD = "spec.template.spec"
TEAMS = [
    builders.deployment("team-a/web", 3, containers=[builders.container(cpu="25m", memory="100Mi", args=["-v"])]),
    builders.deployment("team-b/web", containers=[builders.container(), builders.container("proxy", cpu=1)]),
    builders.daemon_set("team-b/agent"),
    builders.service("team-b/web"),
    builders.deployment("other/web", 2, cpu="1"),
]


def assign(*assignments):
    """Return the specs of the objects that *assignments* change, by namespace and name."""
    first = Revision.first(gxsim.load([builders.node("a"), *TEAMS]))
    edited = first.apply_edits(parse_edits({"set": assignments}))
    changed = [document.value for document in edited.documents if document not in first.documents]
    return {"{namespace}/{name}".format(**obj["metadata"]): obj["spec"] for obj in changed}


def list_containers(spec):
    return spec["template"]["spec"]["containers"]


@pytest.mark.parametrize(
    ("pattern", "expected"),
    [
        ("team-*/*", ["team-a/web", "team-b/web", "team-b/agent"]),
        ("team-*/web", ["team-a/web", "team-b/web"]),
        ("*/ds/*", ["team-b/agent"]),
        ("ds/team-*/agent", ["team-b/agent"]),
    ],
)
def test_a_namespace_may_be_a_pattern(pattern, expected):
    assert [*assign(f"{pattern}:spec.minReadySeconds=5")] == expected


def test_arithmetic_starts_from_a_default_and_skips_objects_without_the_field():
    changed = assign("team-*/*:spec.replicas*=1.5")
    assert {key: spec["replicas"] for key, spec in changed.items()} == {"team-a/web": 5, "team-b/web": 2}


@pytest.mark.parametrize(
    ("assignment", "expected"),
    [
        ("cpu*=0.5", [{"cpu": "13m", "memory": "100Mi"}, None, {"cpu": "500m"}]),
        ("cpu+=1", [{"cpu": "1025m", "memory": "100Mi"}, None, {"cpu": 2}]),
        ("cpu-=5m", [{"cpu": "20m", "memory": "100Mi"}, None, {"cpu": "995m"}]),
        ("memory*=1.5", [{"cpu": "25m", "memory": "150Mi"}]),
        ("memory*=0.333", [{"cpu": "25m", "memory": "34917581"}]),
    ],
)
def test_arithmetic_rounds_up_and_skips_containers_without_the_field(assignment, expected):
    changed = assign(f"team-*/*:{POD}.containers[*].resources.requests.{assignment}")
    containers = [container for spec in changed.values() for container in list_containers(spec)]
    assert [container.get("resources", {}).get("requests") for container in containers] == expected


def test_arithmetic_skips_objects_without_the_named_container():
    assert [*assign(f"*/*:{POD}.containers[proxy].resources.requests.cpu*=2")] == ["team-b/web"]


def test_an_item_is_appended_also_where_the_list_is_missing():
    changed = assign(f"team-*/web:{POD}.tolerations+={{key: spot, operator: Exists}}")
    tolerations = [spec["template"]["spec"]["tolerations"] for spec in changed.values()]
    assert tolerations == [[{"key": "spot", "operator": "Exists"}]] * 2


@pytest.mark.parametrize(("text", "added"), [("5", ["5"]), ("a: b", ["a: b"]), ("[a, b]", ["a", "b"])])
def test_a_list_of_strings_takes_text_or_a_list(text, added):
    changed = assign(f"team-a/web:{POD}.containers[0].args+={text}")
    assert list_containers(changed["team-a/web"])[0]["args"] == ["-v", *added]


@pytest.mark.parametrize(
    ("assignment", "problem"),
    [
        (f"{POD}.containers[*].resources.limits.cpu*=2", "not set"),
        (f"{POD}.containers[*].resources.limits.cpu+=1", "not set"),
        (f"{POD}.containers[prox].resources.requests.cpu+=1", r"no item \[prox\]"),
        ("spec.replicas*=2x", "expected a factor"),
        (f"{POD}.containers*=2", "cannot change a list"),
        ("spec.selector+={a: b}", "cannot change a mapping"),
    ],
)
def test_arithmetic_needs_a_field_and_an_operand_that_suit_it(assignment, problem):
    with pytest.raises(ScenarioError, match=problem):
        assign(f"team-*/*:{assignment}")


def test_changes_are_not_merged_across_arithmetic():
    texts = [f"web:spec.replicas{value}" for value in ("=1", "=2", "+=1", "+=1", "=7", "=8")]
    assert merge_changes(Change("set", text) for text in texts) == {"set": [*texts[1:4], texts[5]]}


@pytest.mark.parametrize(("memory", "expected"), [("0.1Gi", 53687092), ("1500m", 0.75)])
def test_a_fraction_of_a_binary_unit_is_rounded_up_to_bytes(memory, expected):
    (edit,) = parse_edits({"set": "node/a:status.allocatable.memory*=0.5"})
    (edited,) = edit.apply([Document(builders.node("a", memory=memory), "cluster.yaml")])
    assert read_quantity(edited.value["status"]["allocatable"]["memory"]).value == expected


def test_edits_are_split_where_an_option_begins():
    edits = parse_edits({"add_node": "cpu=4", "scale": "web=2", "remove_node": "a"})
    assert split_edits(edits, before="scale") == (edits[:1], edits[1:])
