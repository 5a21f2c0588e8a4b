"""The ResourceQuotas that ``headroom`` lists beside the limits on load."""

import pytest

import gxsim
from gxsim.commands.capacity.headroom.quotas import find_tight_quotas
from tests.support import builders as b


def test_a_quota_with_28_of_32_cores_in_use_admits_four_pods_of_one_core():
    state = gxsim.place("gx").state
    (quota,) = find_tight_quotas(state, "backend-mainnet").rows()
    assert (quota["resource"], quota["used_percent"], quota["more_pods"]) == ("limits.cpu", 87.5, 4)
    assert find_tight_quotas(state).columns["namespace"] == ["backend-mainnet", "monitoring"]
    assert find_tight_quotas(state, "fabric") is None


@pytest.mark.parametrize(
    ("hard", "replicas", "namespace", "expected"),
    [
        ({"pods": "4"}, 3, "", ("pods", 75.0, 1)),
        ({"pods": "5"}, 3, "", None),
        ({"pods": "4"}, 3, "shop", ("pods", 75.0, 1)),
        ({"pods": "4"}, 3, "tools", None),
        ({"pods": "0"}, 0, "", None),
        ({"pods": "4", "requests.cpu": "3750m"}, 3, "", ("requests.cpu", 80.0, 0)),
        ({"pods": "3", "requests.cpu": "3750m"}, 3, "", ("pods", 100.0, 0)),
        ({"services": "0"}, 3, "", None),
    ],
)
def test_a_quota_is_tight_from_three_quarters(hard, replicas, namespace, expected):
    quota = b.resource("ResourceQuota", "shop/team", spec={"hard": hard})
    workloads = [b.deployment("shop/web", replicas, cpu="1"), b.deployment("tools/git", 1)]
    table = find_tight_quotas(gxsim.place([b.node("a"), quota, *workloads]).state, namespace)
    assert (table and [(row.resource, row.used_percent, row.more_pods) for row in table.records()]) == (
        expected and [expected]
    )
