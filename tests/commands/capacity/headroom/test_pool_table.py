"""What ``headroom`` and the explorer say about each pool."""

import pytest

import gxsim
from gxsim.commands.capacity.headroom.fullness import measure_node_requests
from gxsim.commands.capacity.headroom.report.screen import headroom_answer
from gxsim.kube.state import CPU
from tests.support.builders import CONTROL_PLANE, deployment, document, node, write_list

TAINTED = {"control_plane": True, "taints": [{"key": CONTROL_PLANE, "effect": "NoSchedule"}]}


@pytest.fixture
def cluster(tmp_path):
    nodes = [node("m", zone="a", cpu="16", **TAINTED), node("a", zone="a", cpu="8"), node("b", zone="b", cpu="8")]
    return write_list(tmp_path / "c.json", [*nodes, deployment("shop/web", 12, cpu="1", memory="512Mi")])


def test_each_pool_has_its_own_share_and_unusable_capacity_is_not_free(cluster):
    result = gxsim.headroom(cluster)
    workers, control_plane = result.tables["totals_by_pool"].rows()
    shares = [workers[name] for name in ("cpu_percent", "memory_percent", "cpu_n1_percent", "memory_n1_percent")]
    assert (workers["pool"], workers["nodes"], shares) == ("workers", 2, [75, 37.5, 150, 75])
    assert (control_plane["is_control_plane"], control_plane["cpu_percent"]) == (True, 0)
    assert list(result.domains.columns["free_cpu_milli"]) == [2000, 2000]
    assert headroom_answer(result).table.name == "totals"


def test_the_explorer_shows_the_same_shares(cluster):
    state = gxsim.place(cluster).state
    ((cpu, _, _),) = measure_node_requests(state, (state.node_index["a"],))
    assert (cpu.pool, cpu.column, cpu.shares) == ("workers", CPU, [0.75, 1.5])


def test_ignored_expectations_are_named(cluster):
    expect = ["cpu_percent(*, node) < 70", "unavailable(shop/*) < 1m"]
    result = gxsim.headroom(cluster, suite=document("Suite", "goals", expect=expect))
    ignored = {note.subject for note in result.beginning.notes}
    assert set(expect) - ignored == {"cpu_percent(*, node) < 70"}  # A reserve is judged.


def test_the_nodes_to_add_come_from_each_pool_but_the_control_plane(tmp_path):
    nodes = [node(f"m{number}", **TAINTED) for number in range(3)]
    nodes += [node(f"w{number}", labels={"rack": str(number)}) for number in range(3)]
    nodes.append(node("db", taints=[{"key": "db", "effect": "NoSchedule"}]))
    result = gxsim.headroom(write_list(tmp_path / "c.json", [*nodes, deployment("shop/web", 3, cpu="1")]))
    assert list(result.tables["shapes"].columns["like"])[1:] == ["w0", "db"]
