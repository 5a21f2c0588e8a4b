"""A step of the plan names what to raise, and each new value with its unit."""

import pytest

from gxsim.commands.capacity.forecast.plan.steps import Cause, CauseKind, PlanStep, StepKind
from gxsim.commands.capacity.forecast.wording.steps import describe_action, name_nodes
from gxsim.util.units import read_quantity

QUOTA = {"limits.cpu": "8", "requests.cpu": "4500m"}


def build_step(kind, amounts, subject="shop/web", **fields):
    quantities = {resource: read_quantity(amount) for resource, amount in amounts.items()}
    return PlanStep(
        kind=kind, month=1, subject=subject, cause=Cause(kind=CauseKind.LIMIT), amounts=quantities, **fields
    )


def test_a_quota_names_the_key_of_each_value():
    step = build_step(StepKind.QUOTA, QUOTA, "shop/cap")
    assert describe_action(step) == "raise limits.cpu to 8 and requests.cpu to 4.5 in quota shop/cap"


@pytest.mark.parametrize(
    ("kind", "amounts", "fields", "text"),
    [
        (StepKind.QUOTA, {}, {}, "raise quota shop/web"),
        (StepKind.REPLICAS, {"replicas": 3}, {}, "scale shop/web to 3 replicas"),
        (StepKind.MAX_REPLICAS, {"replicas": 12}, {}, "raise maxReplicas of shop/web to 12"),
        (StepKind.CPU_LIMIT, {"cpu": "1500m"}, {}, "raise the CPU limit of shop/web to 1.5 CPU"),
        (StepKind.POOL_LIMIT, {"memory": "64Gi"}, {"subject": "jobs"}, "raise the limit of pool jobs to 64Gi"),
        (StepKind.STORAGE, {"storage": "2Gi"}, {"shape": "volume"}, "resize the PVC shop/web to 2Gi"),
        (StepKind.STORAGE, {}, {"needs_move": True}, "move shop/web (not expandable)"),
        (StepKind.DECIDE, {}, {"subject": ""}, "limit the growth of the cluster"),
    ],
)
def test_other_steps_give_only_the_value(kind, amounts, fields, text):
    assert describe_action(build_step(kind, amounts, **fields)) == text


@pytest.mark.parametrize(("shape", "text"), [("m6i.xlarge", "2 m6i.xlarge"), ("4 CPU/8Gi", "2 nodes (4 CPU/8Gi)")])
def test_only_a_machine_type_stands_for_its_nodes(shape, text):
    assert name_nodes(2, shape) == text
