"""Replacements that the anti-affinity of a Terminating pod keeps Pending."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.sizing.unhelped_pods import find_blocked_replacements
from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.fit.sampling import FailureTolerance
from tests.support import builders as b
from tests.support.answers import screen, unwrapped


def two_zones(build, topology_key, hosts):
    """Return two nodes in each of two zones, with a replica on each of the *hosts*."""
    cpus = {"a1": "4", "a2": "2", "b1": "4", "b2": "3"}
    nodes = b.snapshot(*(b.node(name, cpu=cpu, zone=name[0]) for name, cpu in cpus.items()))
    web = build("shop/web", cpu="1500m", pod_spec={"affinity": b.anti_affinity("web", topology_key)})
    return [*nodes, *b.running(web, hosts)]


def test_a_replica_in_each_zone_cannot_be_replaced():
    result = gxsim.size(two_zones(b.deployment, b.ZONE, ["a1", "b1"]), survive="node")
    assert (result.verdict, result.is_enough) == (Verdict.WARNING, True)
    assert {(row["workload"], row["pods"]) for row in result.tables["blocked_replacements"].rows()} == {("shop/web", 1)}
    assert "shop/web Pending" in unwrapped(screen(result))


@pytest.mark.parametrize(
    ("build", "topology_key", "hosts"),
    [
        (b.deployment, b.ZONE, ["a1"]),  # The other zone is free.
        (b.deployment, b.HOSTNAME, ["a1", "b1"]),
        (b.stateful_set, b.ZONE, ["a1", "b1"]),  # Its new pod is created only once the old one is gone.
    ],
)
def test_other_replicas_are_not_blocked(build, topology_key, hosts):
    placed = place_case(gxsim.load(two_zones(build, topology_key, hosts)))
    assert not find_blocked_replacements(placed.state, placed.case.profile, FailureTolerance(nodes=1), ())
