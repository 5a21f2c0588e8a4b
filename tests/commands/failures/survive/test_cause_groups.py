"""Root causes that share a remedy are one row of the table ``cause_groups``."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fixes.remediation.chooser import RemedyChooser
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.commands.failures.survive.report.user_outages import list_harm_bars
from gxsim.commands.report.render import render
from gxsim.report.common.outline import build_outline
from gxsim.report.failures.applications import targets_sentence
from gxsim.report.failures.plan import describe_decisions
from tests.support import builders as b
from tests.support.answers import assert_fits_screen, fix_of, screen
from tests.support.suites import component, exception, ingress, suite

NODES = [b.node(name, zone=f"zone-{name}") for name in "abc"]
TARGET = "unavailable(*) < 2m"
DENY_ALL = b.resource("NetworkPolicy", "shop/deny", spec={"podSelector": {}, "policyTypes": ["Ingress"]})


def survive(objects, **options):
    return gxsim.survive([*NODES, *objects], sizes=1, zones=False, score=False, **options)


def list_groups(result):
    return result.tables["cause_groups"].records()


def single(name, **fields):
    return component(f"shop/{name}", name, 1, **fields)


def with_users(edges="abc", **dns):
    model = b.document(
        "Model",
        dns={"name": "shop.example.com", "ttl": "1h", **dns},
        edges=[{"name": "proxy", "nodes": list(edges)}],
        populations=[{"name": f"near-{node}", "edge": node, "rate": 5} for node in edges],
        paths=[{"name": "read", "steps": ["proxy", "shop/web"], "share": 1}],
    )
    return [*component("shop/web", "web"), model]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("objects", "target", "expected"),
    [
        (single("web"), None, [Remedy.REPLICA_IF_STATELESS]),
        (single("injector", image="hashicorp/vault-k8s:1.4"), None, [Remedy.REPLICA_IF_SAFE]),
        (single("web"), "2m", [Remedy.FASTER_EVICTION]),
        (single("proxy", image="traefik:v3"), "2m", [Remedy.REPLICA]),
        (single("db", build=b.stateful_set), "2m", [Remedy.FAILOVER]),
        (single("db", image="postgres:17"), "2m", [Remedy.PERSISTENT_VOLUME, Remedy.FAILOVER]),
        (single("web", nodeSelector={b.HOSTNAME: "a"}), "2m", [Remedy.MATCHING_NODE]),
        ([*component("shop/web", "web"), ingress("shop/web", "a.test"), DENY_ALL], "2m", [Remedy.ALLOW_TRAFFIC]),
        (with_users(), "2m", [Remedy.DNS_HEALTH_CHECKS]),
        (with_users("a"), "2m", [Remedy.LOAD_BALANCER]),
        (with_users(checkInterval="10s"), "2m", [Remedy.FASTER_REROUTING]),
    ],
)
def test_the_mitigation_follows_from_the_cause(objects, target, expected):
    result = survive(objects, max_downtime=target)
    assert list(result.tables["cause_groups"].columns["mitigation"]) == [remedy.label for remedy in expected]


@pytest.mark.slow
def test_a_workload_that_may_not_run_twice_gets_no_replica():
    deployment, service = single("mailer")
    deployment["spec"]["strategy"] = {"type": "Recreate"}
    groups = list_groups(survive([deployment, service, *single("web")]))
    assert {group.objects[0]: group.mitigation for group in groups} == {
        "shop/mailer": Remedy.SINGLE_INSTANCE.label,
        "shop/web": Remedy.REPLICA_IF_STATELESS.label,
    }


@pytest.mark.slow
def test_replicas_on_one_node_are_one_cause_whatever_their_number():
    objects = []
    for name, nodes in {"cart": "aa", "search": "aaa"}.items():
        objects += [*b.running(b.deployment(f"shop/{name}"), nodes), b.service(f"shop/{name}")]
    result = gxsim.survive(b.snapshot(*NODES, *objects), sizes=1, zones=False, score=False)
    assert [len(group.objects) for group in list_groups(result)] == [2]


@pytest.mark.slow
def test_only_a_planned_fix_is_a_patch():
    objects = [*single("db", build=b.stateful_set), *single("web"), *single("proxy", image="traefik:v3")]
    result = survive(objects, max_downtime="2m")
    _, stateless = list_groups(result)
    assert stateless.mitigations == (Remedy.REPLICA.label, Remedy.FASTER_EVICTION.label)
    assert {step.target.name for step in result.plan.steps} == {"web", "proxy"}


@pytest.mark.slow
def test_locked_out_users_lead_and_are_a_decision_but_no_application():
    result = survive(with_users(), max_downtime="2m")
    answer = render(result, with_fixes=False)
    assert answer.headline.startswith("Losing a locks out users in near-a until repair.")
    assert answer.risks[0].title.startswith("Users in near-a, near-b and near-c: ")
    assert [bar.percent for bar in list_harm_bars(result)] == [33, 33, 33]
    assert [decision.name for decision in result.plan.decisions] == [f"users:near-{node}" for node in "abc"]
    assert targets_sentence(result.assessment).startswith("Users miss")


@pytest.mark.slow
def test_an_accepted_outage_of_a_host_does_not_lead():
    objects = [*single("web"), ingress("shop/web", "shop.example.com"), *single("mail")]
    assert "shop.example.com" in render(survive(objects, suite=suite(TARGET), advise=False)).headline
    accepted = suite(TARGET, exceptions=[exception("app:shop/web")])
    assert "shop.example.com" not in render(survive(objects, suite=accepted, advise=False)).headline


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fields", "harm"),
    [({"image": "postgres:17"}, "loses its data"), ({"build": b.stateful_set}, "until repair")],
)
def test_a_brief_outage_of_a_host_does_not_hide_permanent_harm(fields, harm):
    objects = [*single("web"), ingress("shop/web", "shop.example.com"), *single("db", **fields)]
    headline = render(survive(objects, advise=False)).headline
    assert harm in headline


@pytest.mark.slow
def test_the_verdict_data_loss_leads_with_the_store():
    objects = [*NODES, *single("db", image="postgres:17")]
    node = gxsim.place(objects).pods().columns["node"][0]
    assert render(gxsim.lose(objects, node, max_downtime="2m"), with_fixes=False).headline.startswith("The data of db")


@pytest.mark.slow
def test_the_plan_names_the_confirmation_that_a_patch_awaits():
    result = survive(single("web"), max_downtime="65s")
    assert "--confirm-replica shop/web" in " ".join(describe_decisions(result.plan))


@pytest.mark.slow
def test_a_skipped_workload_stays_on_a_crowded_screen():
    invalid, _ = single("mail")
    invalid["spec"]["replicas"] = "many"
    answer = render(survive([invalid, *single("web")], advise=False))
    assert "gxsim skipped " in build_outline(answer, max_foot_lines=3).foot.not_checked[0]


@pytest.mark.slow
def test_a_client_in_a_screened_failure_does_not_get_the_remedy_of_its_database():
    objects = [
        *component("shop/web", "web", 3, calls="db"),
        *single("db", build=b.stateful_set, nodeSelector={b.HOSTNAME: "a"}),
    ]
    objects += (part for name in ("mail", "cart") for part in single(name, nodeSelector={b.HOSTNAME: "c"}))
    result = survive(objects, most=1, advise=False)
    remedies = {name: group.mitigation for group in list_groups(result) for name in group.objects}
    assert (remedies["shop/db"], remedies["shop/web"]) == (Remedy.FAILOVER.label, Remedy.UNKNOWN.label)


@pytest.mark.slow
def test_gx_misses_its_targets_and_has_six_remedies():
    result = gxsim.survive("gx", suite="gx/suite", sizes=1, score=False, advise=False)
    assert (result.verdict, result.assessment.fails) == (Verdict.AT_RISK, True)
    # Its backend lacks spread rules; local volumes keep the members of the ledger apart.
    assert {luck.workload.namespace for luck in result.assessment.lucky} == {"backend-mainnet"}
    assert [group.mitigation for group in list_groups(result)] == [
        Remedy.OFF_DISK_BACKUP.label,
        Remedy.FAILOVER.label,
        Remedy.DNS_HEALTH_CHECKS.label,
        Remedy.OTHER_MEMBERS.label,
        Remedy.WORKLOAD_EDIT.label,
        Remedy.CAPACITY.label,
    ]
    assert_fits_screen(screen(result))


@pytest.mark.slow
def test_the_worst_cause_leads_the_fixes_even_without_a_search():
    *_, model = with_users()
    pinned = single("web", build=b.stateful_set, nodeSelector={b.HOSTNAME: "a"})
    result = survive([*pinned, model], advise=False)
    worst, *others = list_groups(result)
    assert (worst.mitigation, others[0].mitigation) == (Remedy.FAILOVER.label, Remedy.DNS_HEALTH_CHECKS.label)
    choice = RemedyChooser(result.judge).choose(result.assessment.open_causes[0])
    assert choice.proposal.action in fix_of(render(result).risks[0])


@pytest.mark.slow
def test_advise_gives_users_at_one_node_the_remedy_of_survive():
    changes = gxsim.advise([*NODES, *with_users()], tries=1).gains.columns["change"]
    assert changes == [f"{Remedy.DNS_HEALTH_CHECKS.action}."]
