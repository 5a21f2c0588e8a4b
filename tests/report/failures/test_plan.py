"""The sentences about a plan of fixes."""

from types import SimpleNamespace

import pytest

from gxsim.analysis.fixes.remediation.plan import AddedRequests
from gxsim.report.failures.plan import describe_requests


@pytest.mark.parametrize(
    ("cpu_milli", "memory_bytes", "ending"),
    [
        (500, 2**30, "request 500m CPU and 1Gi of memory."),
        (500, 0, "request 500m CPU."),
        (0, 2**30, "request 1Gi of memory."),
        (0, 0, "without CPU or memory requests."),
    ],
)
def test_a_plan_names_only_the_resources_that_its_pods_request(cpu_milli, memory_bytes, ending):
    plan = SimpleNamespace(added_requests=AddedRequests(2, cpu_milli, memory_bytes), fixes=(), settings=())
    assert describe_requests(plan).endswith(ending)
