"""The same change options describe the same cluster in every command."""

import random
from collections import Counter, defaultdict

import pytest

import gxsim
from gxsim.analysis.capacity.changes import change_input
from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.fixes.edits.edits import parse_edits
from gxsim.analysis.fixes.edits.revisions import apply_changes
from tests.support.builders import deployment, node, write_yaml
from tests.support.unequal import unequal_cluster


def count_pods(placed):
    return Counter((row["workload"], row["node"]) for row in placed.pods().rows())


def place_in_each_command(case, changes):
    """Return the pods on each node for ``whatif``, for ``size``, and for the other commands with change options."""
    return (
        count_pods(gxsim.whatif(case, **changes).after),
        count_pods(place_case(change_input(case, defaultdict(tuple, changes)).case)),
        count_pods(place_case(apply_changes(case, changes))),
    )


def test_nodes_are_added_first_and_removed_last():
    edits = parse_edits({"remove_node": "a", "load": "2x", "scale": "web=3", "add_node": "like=a", "apply": "a.yaml"})
    assert [edit.option for edit in edits] == ["add_node", "apply", "scale", "load", "remove_node"]


@pytest.mark.slow_variations
@pytest.mark.parametrize("seed", range(4))
def test_commands_place_the_same_pods_on_the_same_nodes(tmp_path, seed):
    objects = [*unequal_cluster(random.Random(seed)), deployment("shop/web", 3, cpu="500m")]
    case = gxsim.load(write_yaml(tmp_path / "cluster.yaml", objects))
    new_file = write_yaml(tmp_path / "new.yaml", [deployment("shop/api", 3, cpu="700m")])
    changes = {"apply": [new_file], "scale": ["shop/web=6"], "add_node": ["cpu=8,memory=16Gi,name=new"]}
    if seed % 2:
        changes |= {"grow": ["50%"], "remove_node": ["w0"]}
    whatif, size, others = place_in_each_command(case, changes)
    assert whatif == size == others
    assert any(node_name.startswith("new") for workload, node_name in whatif if workload == "shop/api")


def test_size_places_manifests_without_nodes_like_the_other_commands(tmp_path):
    objects = [deployment("shop/web", 1, cpu="1"), deployment("shop/api", 2, cpu="2")]
    case = gxsim.load(write_yaml(tmp_path / "app.yaml", objects))
    changes = {"scale": ["shop/web=4"], "add_node": ["cpu=4,memory=8Gi,count=2"]}
    size = change_input(case, defaultdict(tuple, changes)).case
    assert count_pods(place_case(size)) == count_pods(place_case(apply_changes(case, changes)))


def test_a_node_in_an_applied_file_can_be_copied(tmp_path):
    case = gxsim.load(write_yaml(tmp_path / "cluster.yaml", [node("a"), deployment("shop/web", 1)]))
    changes = {"apply": [write_yaml(tmp_path / "node.yaml", [node("b", cpu="8")])], "add_node": ["like=b"]}
    assert [added.name for added in apply_changes(case, changes).cluster.nodes] == ["a", "b", "b-twin-1"]
