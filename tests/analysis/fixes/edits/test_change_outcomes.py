"""A change is recorded with what became of it, and without credentials."""

import pytest

import gxsim
from gxsim.analysis.base.change import Change
from gxsim.model.base.applied_change import AppliedChange, ChangeOutcome
from tests.support import builders as b

APPLIED, UNCHANGED, NOT_SIMULATED = ChangeOutcome
WEB = b.deployment("shop/web", 2, cpu="500m")
CLUSTER = [b.node("small", cpu="2"), b.node("large", cpu="8"), WEB]


def custom(api_version, kind, **spec):
    return {"apiVersion": api_version, "kind": kind, "metadata": {"name": "web", "namespace": "shop"}, "spec": spec}


def record(**changes):
    return gxsim.cluster(CLUSTER, **changes).case.changes


@pytest.mark.parametrize(
    ("option", "value", "outcome"),
    [
        ("scale", "shop/web=3", APPLIED),
        ("scale", "shop/web=2", UNCHANGED),
        ("load", "2x", APPLIED),
        ("load", "1x", UNCHANGED),
        ("add_node", "like=small", APPLIED),
        ("add_node", "like=small,count=0", UNCHANGED),
        ("remove_node", "small", APPLIED),
        ("changes", "spread=shop/web", APPLIED),
        ("set", "shop/web:spec.minReadySeconds=30", APPLIED),
        ("set", "shop/web:spec.template.metadata.annotations.restart=now", APPLIED),
        ("set", "shop/web:metadata.annotations.owner=me", NOT_SIMULATED),
        ("set", "shop/web:metadata.annotations[gxsim/impact-class]=background", APPLIED),
        ("set", "node/small:metadata.labels.rack=a", APPLIED),
        ("set", "model:kubelet.start=10s", APPLIED),
        ("apply", WEB, UNCHANGED),
        ("apply", b.deployment("shop/api", 1), APPLIED),
        ("apply", custom("externaldns.k8s.io/v1alpha1", "DNSEndpoint"), NOT_SIMULATED),
        ("apply", custom("monitoring.coreos.com/v1", "PrometheusRule", groups=[]), APPLIED),  # alerts reads it
    ],
)
def test_outcome(option, value, outcome):
    [change] = record(**{option: value})
    assert change.outcome is outcome


def test_changes_are_recorded_in_the_order_in_which_they_apply():
    changes = record(remove_node="small", scale=["shop/web=3", "shop/web=3"], add_node="like=large")
    assert [change.flag for change in changes] == ["--add-node", "--scale", "--scale", "--remove-node"]


def test_later_changes_add_to_the_record_and_leave_the_original_alone():
    first = gxsim.cluster(CLUSTER).scale("shop/web", 3)
    second = first.change(changes="spread=shop/web")
    assert first.case.changes == (AppliedChange("--scale", "shop/web=3"),)
    assert second.place().answer.beginning.changes == (*first.case.changes, AppliedChange("--with", "spread=shop/web"))


@pytest.mark.parametrize(
    "assignment",
    [
        'spec.template.spec.containers[0].env=[{"name":"X","value":"hunter2hunter2"}]',
        "metadata.annotations.password=hunter2hunter2",
        "metadata.annotations.url=postgres://app:hunter2hunter2@db/shop",
    ],
)
def test_a_credential_is_not_recorded(assignment):
    [change] = record(set=f"shop/web:{assignment}")
    assert "hunter2" not in change.value
    assert change.value.startswith(f"shop/web:{assignment.partition('=')[0]}=")


def test_only_the_values_of_set_are_masked():
    change = Change("apply", "manifests:env=prod.yaml")
    assert change.masked_value == change.value


def test_a_fix_that_is_already_in_place_has_no_effect():
    twice = gxsim.cluster(CLUSTER, changes="budget=shop/web").change(changes="budget=shop/web")
    assert [change.outcome for change in twice.case.changes] == [APPLIED, UNCHANGED]
