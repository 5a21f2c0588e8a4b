"""What only the visible NetworkPolicies deny is no outage if others may be unread."""

import pytest

import gxsim
from gxsim.analysis.base.state.initial_state import build_unscheduled_state
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.inputs.gaps.gap_notes import find_unread_policy_notes
from gxsim.kube.netpol.connections import get_network_policies
from gxsim.kube.netpol.peers import template_peer
from gxsim.model.base.notes import GapReason
from tests.support import builders as b
from tests.support.cases.network_policies import policy, workload

APPS = [*workload("web", calls="cart"), *workload("cart")]
NO_EGRESS = policy("no-egress", egress=[])


@pytest.fixture(autouse=True)
def empty_chart_cache(tmp_path, monkeypatch):
    monkeypatch.setenv("GXSIM_CHART_CACHE", str(tmp_path / "charts"))


def remote_chart(namespace):
    source = {"repoURL": "https://charts.example.invalid", "chart": "policies", "targetRevision": "1.0.0"}
    spec = {"project": "default", "destination": {"name": "in-cluster", "namespace": namespace}, "source": source}
    return b.resource("Application", "argocd/policies", "argoproj.io/v1alpha1", spec=spec)


@pytest.mark.slow_variations
@pytest.mark.parametrize(("namespace", "verdict"), [("shop", Verdict.UNKNOWN), ("other", Verdict.PERMANENT_OUTAGE)])
def test_only_a_release_in_the_same_namespace_may_lift_a_denial(tmp_path, namespace, verdict):
    result = gxsim.check(b.write_yaml(tmp_path / "apps.yaml", [*APPS, NO_EGRESS, remote_chart(namespace)]))
    assert result.verdict is verdict
    assert (GapReason.UNCERTAIN_CONNECTION in [gap.reason for gap in result.gaps]) == (namespace == "shop")


@pytest.mark.slow
def test_an_unchanged_release_lets_no_new_denial_pass_diff(tmp_path):
    objects = [*APPS, remote_chart("shop")]
    old = b.write_yaml(tmp_path / "old.yaml", objects)
    result = gxsim.diff(old, b.write_yaml(tmp_path / "new.yaml", [*objects, NO_EGRESS]))
    assert (result.verdict, result.fails) == (Verdict.PERMANENT_OUTAGE, True)


def test_an_unread_file_may_hold_policies_for_any_namespace(tmp_path):
    b.write_yaml(tmp_path / "apps.yaml", [*APPS, NO_EGRESS])
    b.write_text(tmp_path / "policies.jsonnet", "local k = import 'k.libsonnet';\nk.NetworkPolicy.new('dns')\n")
    assert [policy.has_unread_siblings for policy in gxsim.load(tmp_path).cluster.network_policies] == [True]


@pytest.mark.slow
def test_an_unrendered_release_beside_idle_workloads_is_a_gap(tmp_path):
    path = b.write_yaml(tmp_path / "apps.yaml", [b.deployment("library/importer", 0), remote_chart("shop")])
    result = gxsim.survive(path, advise=False, score=False)
    assert (result.verdict, result.has_only_unread_workloads) == (Verdict.UNKNOWN, True)


def test_a_declared_dependency_that_may_be_denied_is_a_gap(tmp_path):
    model = b.document("Model", needs=[{"from": "shop/Deployment/web", "to": "shop/Service/cart", "source": "test"}])
    objects = [*APPS, policy("no-ingress", ingress=[]), remote_chart("shop"), model]
    result = gxsim.graph(b.write_yaml(tmp_path / "apps.yaml", objects))
    assert GapReason.UNCERTAIN_CONNECTION in [gap.reason for gap in result.gaps]


def test_the_table_of_all_pairs_agrees_with_single_verdicts(tmp_path):
    apps = [obj for namespace in ("shop", "other") for name in "abc" for obj in workload(name, namespace)]
    policies = [policy(name, name, namespace, ingress=[]) for namespace in ("shop", "other") for name in "abc"]
    cluster = gxsim.load(b.write_yaml(tmp_path / "apps.yaml", [*apps, *policies, remote_chart("shop")])).cluster
    ends = [template_peer(app.template) for app in cluster.workloads]
    expected = [[target.namespace == "shop" for target in ends]] * len(ends)
    in_force = get_network_policies(cluster)
    assert [[in_force.verdict(source, target, 8080).allowed for target in ends] for source in ends] == expected
    assert in_force.matrix(ends, ends, 8080).tolist() == expected
    assert not in_force.matrix(ends, ends, 8080, certain=True).any()


@pytest.mark.parametrize(
    ("objects", "callers"),
    [
        ([b.deployment("shop/web"), NO_EGRESS], ["shop/web"]),
        ([b.deployment("shop/web"), NO_EGRESS, policy("other", namespace="other", egress=[])], ["shop/web"]),
        ([b.deployment("shop/web", 0), NO_EGRESS], []),
        ([b.deployment("shop/web", pod_spec={"dnsPolicy": "Default"}), NO_EGRESS], []),
        ([b.deployment("shop/web"), policy("all-egress", egress=[{}])], []),
        (
            [
                b.deployment("shop/web"),
                NO_EGRESS,
                policy("to-dns", egress=[{"to": [{"ipBlock": {"cidr": "10.0.0.0/8"}}]}]),
            ],
            [],
        ),
        ([b.deployment("other/web"), NO_EGRESS, policy("other", namespace="other", egress=[])], []),
    ],
)
def test_only_denied_dns_lookups_beside_unread_policies_are_a_gap(objects, callers):
    state = build_unscheduled_state(gxsim.load([b.node("a"), *objects, remote_chart("shop")]))
    assert [note.gap.cause.removesuffix(" to DNS") for note in find_unread_policy_notes(state)] == callers
