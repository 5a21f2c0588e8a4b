"""Nodes that are nearly out of memory."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fit.placement.memory_pressure import find_full_nodes
from tests.support import builders as b
from tests.support.answers import outline

GI = 2**30


def load_cluster(folder, renderer_gi, *, db_request="4Gi", renderer_request="1Gi"):
    """``db`` uses 5Gi of the 10Gi of node ``small``, and ``renderer`` uses *renderer_gi* more."""
    objects = [
        b.node("small", memory="10Gi"),
        b.node("large", cpu="16", memory="64Gi"),
        b.node("spare", cpu="16", memory="32Gi"),
        *b.running(b.deployment("data/db", 1, cpu="100m", memory=db_request), ["small"]),
        *b.running(b.deployment("apps/renderer", 2, cpu="100m", memory=renderer_request), ["small", "large"]),
    ]
    usage = f"workload,cpu,memory\ndata/db,50m,5Gi\napps/renderer,50m,{renderer_gi}Gi\n"
    return gxsim.load([b.write_list(folder / "c.json", b.snapshot(*objects)), b.write_text(folder / "u.csv", usage)])


def find(case):
    return find_full_nodes(gxsim.place(case).state, case.model)


def test_the_workload_furthest_above_its_request_is_named(tmp_path):
    [(node, share, overrun)] = find(load_cluster(tmp_path, 4))
    assert (node, share, overrun.workload) == ("small", 0.9, "apps/renderer")
    assert (overrun.used_bytes, overrun.requested_bytes) == (4 * GI, GI)
    assert find(load_cluster(tmp_path, 3.9)) == []


def test_no_workload_is_blamed_if_all_keep_their_requests(tmp_path):
    assert find(load_cluster(tmp_path, 4, db_request="5Gi", renderer_request="4Gi")) == [("small", 0.9, None)]


@pytest.mark.slow
@pytest.mark.parametrize(("renderer_gi", "is_full"), [(4.8, True), (2, False)])
def test_check_and_headroom_warn(tmp_path, renderer_gi, is_full):
    case = load_cluster(tmp_path, renderer_gi)
    findings = gxsim.check(case).tables["findings"].rows()
    assert [row["object"] for row in findings if row["rule"] == "node-memory"] == (["small"] if is_full else [])
    result = gxsim.headroom(case, workload="data/db")
    assert result.verdict is (Verdict.WARNING if is_full else Verdict.OK)
    blocks = [(block.title, "apps/renderer" in block.why) for block in outline(result).blocks]
    assert blocks == ([("Node small: uses 98% of its memory", True)] if is_full else [])
