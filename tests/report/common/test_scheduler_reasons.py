"""The scheduler's reasons in a few words."""

import pytest

from gxsim.analysis.fit.placement.unschedulable import limiting_reason
from gxsim.model.k8s.fit_error import Constraint, Violation
from gxsim.report.common.scheduler_reasons import short_limits
from gxsim.simulation.reasons import Reason

TAINT = Violation(Constraint.TAINT, ("dedicated", "db"))
insufficient = Violation.insufficient


@pytest.mark.parametrize(
    ("reasons", "short"),
    [
        (limiting_reason([([TAINT], 3), ([insufficient("cpu")], 2), ([insufficient("memory")], 1)]), "CPU and memory"),
        (limiting_reason([([TAINT], 3)]), "taints"),
        (limiting_reason([([insufficient("nvidia.com/gpu")], 2)]), "nvidia.com/gpu"),
        ("nothing is scheduled: s0, 2 others", "nothing is scheduled: s0, 2 others"),
    ],
)
def test_a_limit_is_named_by_the_nodes_that_are_open_to_the_pod(reasons: Reason | str, short: str) -> None:
    assert short_limits(reasons) == short
