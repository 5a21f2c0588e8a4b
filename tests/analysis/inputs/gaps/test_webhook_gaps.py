"""A fail-closed webhook that nothing answers rejects pods, or is a gap for the requests that it may reject."""

import pytest

import gxsim
from tests.support import builders as b
from tests.support.answers import screen
from tests.support.cases.healthy_snapshot import application, deployment, gap_reasons, nodes, server, snapshot

NEW_IMAGE = [deployment(container=server(image="a:2"))]


def webhook(service, resource="pods", operation="CREATE", group="", **fields):
    namespace, name = service.split("/")
    rule = {"operations": [operation], "apiGroups": [group], "apiVersions": ["v1"], "resources": [resource]}
    hook = {"name": "gate.example.com", "clientConfig": {"service": {"namespace": namespace, "name": name}}}
    hooks = [hook | {"rules": [rule], "sideEffects": "None", "admissionReviewVersions": ["v1"], **fields}]
    return b.resource("ValidatingWebhookConfiguration", "gate", "admissionregistration.k8s.io/v1", webhooks=hooks)


@pytest.mark.parametrize(
    ("left_over", "error"),
    [([], 'service "gate" not found'), ([b.service("shop/gate")], 'no endpoints available for service "gate"')],
)
def test_a_webhook_whose_software_is_gone_rejects_replacements(left_over, error):
    result = gxsim.lose(snapshot(*application(), *left_over, webhook("shop/gate")), "n1")
    assert result.verdict == "degraded"
    assert result.refused_by_webhooks.columns["workload"] == ["shop/web"]
    assert error in str([*result.not_restartable.rows()])


@pytest.mark.slow
def test_a_webhook_whose_software_is_gone_fails_check_and_whatif():
    objects = snapshot(*application(), webhook("shop/gate"))
    assert gxsim.check(objects).verdict == "at-risk"
    assert gxsim.whatif(objects, scale="shop/web=3").fails_on()


@pytest.mark.slow_variations
@pytest.mark.parametrize(("policy", "is_rejected"), [("Fail", True), ("Ignore", False)])
def test_capacity_is_of_no_use_to_pods_that_an_orphaned_webhook_rejects(policy, is_rejected):
    objects = snapshot(*application(), webhook("shop/gate", failurePolicy=policy))
    assert ("limited by webhook gate.example.com" in screen(gxsim.headroom(objects))) == is_rejected
    sizing = gxsim.size(objects)
    assert (sizing.verdict, "shop/web" in sizing.not_replaced) == ("warning" if is_rejected else "ok", is_rejected)


@pytest.mark.slow
def test_the_fix_for_an_orphaned_webhook_names_its_configuration():
    objects = snapshot(*application(), webhook("shop/gate"))
    for result in (gxsim.check(objects), gxsim.lose(objects, "n1"), gxsim.drain(objects, "n1")):
        assert "delete ValidatingWebhookConfiguration gate" in " ".join(screen(result).split())


@pytest.mark.parametrize(
    "harmless",
    [
        [webhook("shop/gate", failurePolicy="Ignore")],
        [webhook("shop/gate", namespaceSelector={"matchLabels": {"inject": "yes"}})],
        [webhook("shop/gate", "ingresses", group="networking.k8s.io")],
        [webhook("shop/gate", "deployments", "UPDATE", "apps")],
        [webhook("shop/gate"), b.service("shop/gate", selector=None)],
    ],
)
def test_a_webhook_that_no_replacement_needs_changes_nothing(harmless):
    assert gxsim.lose(snapshot(*application(), *harmless), "n1").verdict == "ok"


@pytest.mark.parametrize(
    "doubtful",
    [
        webhook("policy/gate"),  # the export may have omitted that namespace
        webhook("shop/gate", matchConditions=[{"name": "all", "expression": "true"}]),
        webhook("shop/gate", "pods/binding"),
    ],
)
def test_a_rejection_that_is_not_simulated_is_a_gap(doubtful):
    result = gxsim.lose(snapshot(*application(), doubtful), "n1")
    assert (result.verdict, gap_reasons(result)) == ("unknown", {"webhook-down"})


def test_the_service_of_a_webhook_in_manifests_may_be_elsewhere():
    result = gxsim.lose([*nodes(), deployment(), b.service("shop/web"), webhook("shop/gate")], "n2")
    assert not result.gaps
    assert any("shop/gate is not in the input" in note.reason for note in result.notes)


@pytest.mark.slow_variations
@pytest.mark.parametrize(("on", "gaps"), [((), {"webhook-down"}), (("n1", "n2"), set())])
def test_an_edit_needs_the_webhook_for_its_kind(on, gaps):
    gate = [*application("shop/gate", on), webhook("shop/gate", "deployments", "UPDATE", "apps")]
    assert gap_reasons(gxsim.whatif(snapshot(*application(), *gate), apply=NEW_IMAGE)) == gaps


@pytest.mark.parametrize(("on", "gaps"), [(("n1",), {"webhook-down"}), (("n1", "n2"), set())])
def test_a_webhook_for_bindings_is_a_gap_once_it_goes_down(on, gaps):
    objects = snapshot(*application("shop/gate", on), webhook("shop/gate", "pods/binding"))
    assert gap_reasons(gxsim.lose(objects, "n1")) == gaps


def test_an_export_without_services_does_not_show_that_one_is_missing():
    objects = [obj for obj in snapshot(*application(), webhook("policy/gate")) if obj["kind"] != "Service"]
    assert "webhook-down" not in gap_reasons(gxsim.lose(objects, "n1"))
