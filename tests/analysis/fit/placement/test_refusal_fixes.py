import pytest

from gxsim.analysis.fit.placement.refusal_fixes import advise_on_rejections
from gxsim.analysis.inputs.input_summary import RejectedPodsRow, RejectionMessage
from gxsim.model.k8s.denial import LIMIT_RANGE, QUOTA_UNSPECIFIED, WEBHOOK, Denial


@pytest.mark.parametrize(
    ("fields", "named"),
    [
        ({"rule": LIMIT_RANGE, "rule_name": "bounds"}, "LimitRange bounds"),
        ({"rule": QUOTA_UNSPECIFIED, "rule_name": "team"}, "ResourceQuota team"),
        ({"rule": WEBHOOK, "rule_name": "policy.example.org"}, "webhook policy.example.org"),
        ({"missing_priority_class": "urgent"}, "PriorityClass urgent"),
    ],
)
def test_the_fix_for_a_rejection_names_what_rejects(fields, named):
    why = RejectionMessage("forbidden", Denial(problem="forbidden", **fields))
    [fix] = advise_on_rejections([RejectedPodsRow("shop/web", "Deployment", 1, why)], None)
    assert named in fix.text
