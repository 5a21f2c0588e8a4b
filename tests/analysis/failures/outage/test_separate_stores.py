"""A disk holds the data of one pod if the replicas of a StatefulSet do not replicate."""

import pytest

import gxsim
from gxsim.analysis.failures.outage.data_recovery import DiskContents
from gxsim.report.failures.data_recovery import name_holder
from tests.support.cases import datastores as d
from tests.support.cases.effects import NODES, model


@pytest.mark.parametrize(
    ("on", "lost", "holder"), [("abc", "c", "shop/db-2"), ("abc", "abc", "shop/db"), ("a", "a", "shop/db")]
)
def test_the_pod_is_named_only_if_other_pods_keep_their_data(on, lost, holder):
    backups = [
        {"name": "dump", "namespace": "shop", "workload": "db", "every": "6h", "keep": 1, "restore": ["1m", "2m"]}
    ]
    placed = gxsim.place([*NODES, *d.store(d.container("postgres:17"), on=on), model(backups=backups)])
    (impact,) = DiskContents(placed.state, placed.case.model).lose([placed.state.node_index[node] for node in lost])
    assert name_holder(impact) == holder
