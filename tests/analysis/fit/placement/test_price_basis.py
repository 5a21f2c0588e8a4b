"""The targets of --set that give Spot nodes their real price."""

import pytest

import gxsim
from gxsim.analysis.fit.placement.price_basis import find_price_basis
from tests.support import builders as b

PRICED = {"annotations": {"gxsim/price": "0.05 USD"}}


def machine(machine_type, capacity="SPOT", **options):
    labels = {"node.kubernetes.io/instance-type": machine_type, "eks.amazonaws.com/capacityType": capacity}
    return b.node(machine_type.replace(".", "-"), labels=labels, **options)


@pytest.mark.parametrize(
    ("other", "targets"),
    [
        (machine("m5.xlarge", "ON_DEMAND", metadata=PRICED), ("spot",)),
        (machine("m5.xlarge"), ("spot+c6i.large", "spot+m5.xlarge")),
        (machine("m5.xlarge", metadata=PRICED), ("spot+c6i.large",)),
    ],
)
def test_a_target_never_overwrites_the_price_of_another_type(tmp_path, other, targets):
    nodes = gxsim.load(b.write_list(tmp_path / "nodes.json", [machine("c6i.large"), other])).cluster.nodes
    assert find_price_basis(nodes).spot == targets
