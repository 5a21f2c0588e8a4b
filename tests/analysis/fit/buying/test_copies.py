"""``--add-node pool/NAME`` copies the nodes of a pool, in the zones that lack them or in a given one."""

import pytest

import gxsim
from gxsim.errors import ScenarioError
from tests.support import builders as b

POOL = "eks.amazonaws.com/nodegroup"
CSI_ZONE, ZONE_ID = "topology.ebs.csi.aws.com/zone", "topology.k8s.aws/zone-id"


def node(name, pool, zone, cpu):
    return b.node(name, cpu=cpu, zone=zone, labels={POOL: pool, CSI_ZONE: zone, ZONE_ID: f"id-{zone}"})


NODES = [
    node("a1", "main", "a", "4"),
    node("b1", "main", "b", "8"),
    node("b2", "main", "b", "8"),
    node("c1", "other", "c", "2"),
]


def add(shape):
    nodes = gxsim.whatif(NODES, add_node=shape).after.state.nodes
    return [added for added in nodes if "twin" in added.name]


@pytest.mark.parametrize(("zone", "cpu_milli"), [("a", 4000), ("b", 8000)])
def test_copies_the_nodes_that_the_pool_has_in_the_zone(zone, cpu_milli):
    added = add(f"pool/main,count=2,zone={zone}")
    assert [(new.labels[b.ZONE], new.allocatable["cpu"]) for new in added] == [(zone, cpu_milli)] * 2


def test_extends_a_pool_to_another_zone_with_that_zones_labels():
    [added] = add("pool/main,zone=c")
    assert [added.labels[key] for key in (POOL, b.ZONE, CSI_ZONE, ZONE_ID)] == ["main", "c", "c", "id-c"]
    assert added.allocatable["cpu"] == 8000


def test_a_new_zone_does_not_inherit_the_id_of_another():
    [added] = add("pool/main,zone=d")
    assert (added.labels[b.ZONE], added.labels[CSI_ZONE], added.labels.get(ZONE_ID)) == ("d", "d", None)


def test_without_a_zone_the_pool_stays_in_its_own():
    assert {added.labels[b.ZONE] for added in add("pool/main,count=3")} == {"b"}


def test_rejects_other_fields():
    with pytest.raises(ScenarioError, match="count=2,zone=b"):
        add("pool/main,cpu=2")
