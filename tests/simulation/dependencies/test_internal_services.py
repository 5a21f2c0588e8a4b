"""The Service of an operator's internal component is down only when the whole component is."""

import pytest

import gxsim
from tests.support import builders as b


def downtime_s(tmp_path, managers, selector, failed):
    """Return the downtime of the Ceph manager's Service. The first of *managers* is the active one."""
    objects = b.snapshot(*map(b.node, "abc"), b.service("ceph/mgr", selector={"app": "rook-ceph-mgr", **selector}))
    for index, node in enumerate(managers):
        labels = {"app": "rook-ceph-mgr", "mgr": node, "mgr_role": "standby" if index else "active"}
        objects += b.running(b.deployment(f"ceph/mgr-{node}", labels=labels), node)
    answer = gxsim.lose(b.write_list(tmp_path / "cluster.json", objects), failed, duration_s=3600, advise=False)
    assert ("ceph/mgr" in answer.tables["failing"].columns["object"]) == bool(answer.lost)
    return sum(row["none_s"] for row in answer.tables["services"].rows())


@pytest.mark.slow_variations
@pytest.mark.parametrize("selector", [{}, {"mgr_role": "active"}])
@pytest.mark.parametrize(
    ("managers", "failed", "expected_s"), [("a", ["a"], 55), ("ab", ["a"], 0), ("ab", ["a", "b"], 55)]
)
def test_the_manager_is_down_when_no_standby_is_left(tmp_path, managers, selector, failed, expected_s):
    assert downtime_s(tmp_path, managers, selector, failed) == pytest.approx(expected_s, rel=0.5)
