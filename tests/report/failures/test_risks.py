"""The first screens of survive, lose, drain and check lead with what matters, each risk with its cause and fix."""

import math
import re
from dataclasses import replace

import pytest

import gxsim
from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.failures.outage.effects import Effect, ErrorCause, FailedConnections
from gxsim.analysis.failures.outage.impact import HOST, Impact
from gxsim.analysis.failures.outage.impact_classes import ImpactClass, get_classifier
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.event_risks import EventRecords
from gxsim.analysis.failures.targets.importance import ORDINARY
from gxsim.analysis.failures.targets.judge import Judge, Status
from gxsim.analysis.failures.targets.mechanisms import MechanismFinder
from gxsim.analysis.failures.targets.root_causes import JudgedFailure
from gxsim.analysis.failures.targets.stakes import Stake, Urgency
from gxsim.analysis.failures.targets.suite import resolve_suite
from gxsim.commands.report.render import render
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.spec.suite import Disruption
from gxsim.report.failures.arrange_risks import merge_risks
from gxsim.report.failures.cause_headlines import describe_leading_failures
from gxsim.report.failures.cause_risks import CauseRisks
from gxsim.report.failures.event_risks import EventRisks
from gxsim.report.failures.headlines import describe_event, name_in_headline
from gxsim.report.failures.impact_rows import describe_row
from gxsim.report.failures.risks import name_subject
from gxsim.simulation.dependencies.error_series import ErrorSegment, ErrorSeries
from tests.support import builders as b
from tests.support.answers import assert_fits_screen, fix_of, foot_of, next_words, risks, screen, unwrapped
from tests.support.cases.importance import DOMAIN, NAMES, app, company, many_tools, snapshot_of
from tests.support.risks import KEY, TOOL, risk


def names(answer):
    return [item.short_name for item in risks(answer)]


def survive(objects, **options):
    return gxsim.survive(objects, sizes=1, zones=False, score=False, **options)


@pytest.fixture(scope="module")
def judge():
    case = gxsim.load(company())
    return Judge(resolve_suite(case, None, None), get_classifier(SimulationStart(case)))


def service(key):
    return ObjectRef("Service", *key.split("/"))


def outage(key, downtime_s=360.0, **fields):
    return Impact(service(key), Effect.DOWN, downtime_s=downtime_s, **fields)


def assess(judge, *impacts):
    """Judge *impacts* as those of a failure of the first node, without a simulation."""
    judgements = judge.judge(impacts, Disruption.NODE, is_asked=True)
    return Assessment(judge, (JudgedFailure(NAMES[0], Disruption.NODE, judgements),), is_asked=True)


def describe(judge, *impacts):
    """Return the risk of the first root cause among *impacts*."""
    assessment = assess(judge, *impacts)
    return CauseRisks(assessment, None).describe(assessment.root_causes[0])


def merge(*unmerged):
    return [item.subjects for item in merge_risks(unmerged)]


@pytest.mark.parametrize(
    ("fields", "is_merged"),
    [
        ({}, True),
        ({"cause_key": "pinned"}, False),
        ({"fixes": (Fix(Label.TO_DO, "Add a node."),)}, False),
        ({"harm": "down until repair"}, False),
        ({"rating": KEY}, False),
        ({"victims": frozenset(["shop/web"])}, False),
        ({"victims": frozenset(["shop/a"])}, True),
    ],
)
def test_risks_share_a_block_only_with_the_same_cause_and_fix(fields, is_merged):
    first, second = risk("shop/a", cause_key="one pod"), risk("shop/b", **{"cause_key": "one pod"} | fields)
    assert (merge(first, second) == [["shop/a", "shop/b"]]) == is_merged


def test_a_shared_block_has_the_range_of_the_downtimes_and_the_victims_of_each():
    shared = {"cause_key": "one pod", "trigger": "if its node fails", "shared_trigger": "if their node fails"}
    first = risk("shop/a", downtimes_s=(300.0,), breaks="a.example.", **shared)
    second = risk("shop/b", downtimes_s=(480.0,), breaks="b.example.", **shared)
    [merged] = merge_risks([first, second])
    assert merged.title == "shop/a and shop/b: down for 5-8m if their node fails"
    assert merged.breaks == "For a: a.example. For b: b.example."


@pytest.mark.parametrize("margin_s", [0.0, 20.0])
def test_only_an_estimated_downtime_is_marked(judge, margin_s):
    described = describe(judge, outage("shop/orders", estimate_margin_s=margin_s))
    assert (described.downtimes_s, "(estimated)" in described.title) == ((360.0,), bool(margin_s))


@pytest.mark.parametrize(("downtime_s", "downtimes_s", "tone"), [(360.0, (360.0,), "warn"), (math.inf, (), "bad")])
def test_an_outage_until_repair_is_severe_and_has_no_duration(judge, downtime_s, downtimes_s, tone):
    described = describe(judge, outage("shop/orders", downtime_s))
    assert (described.downtimes_s, described.tone) == (downtimes_s, tone)


@pytest.mark.parametrize(("downtime_s", "expected"), [(600.0, (600.0,)), (math.inf, ())])
def test_only_errors_that_end_have_a_duration(judge, downtime_s, expected):
    series = ErrorSeries((ErrorSegment(0, 600, 0.5, 0.5),))
    errors = FailedConnections(series, ErrorCause.KEPT_ENDPOINTS, sources=(), margin_s=0.0, horizon_s=3600.0)
    impact = Impact(service("shop/web"), Effect.CONNECTIONS_FAIL, payload=errors, downtime_s=downtime_s)
    described = describe(judge, impact)
    assert (described.downtimes_s, described.harm.startswith("50% of new connections fail")) == (expected, True)


@pytest.mark.parametrize(("downtime_s", "ending"), [(None, "(duration not simulated)"), (360.0, "fails")])
def test_an_outage_without_a_duration_says_so(judge, downtime_s, ending):
    assert describe(judge, outage("shop/orders", downtime_s)).title.endswith(ending)


@pytest.mark.parametrize(("effect", "harm"), [(Effect.DOWN, "down"), (Effect.AT_RISK, "may be down")])
def test_only_a_certain_outage_reads_down(judge, effect, harm):
    assert describe(judge, Impact(service("marketing/blog"), effect, downtime_s=60.0)).harm == harm


def event_risks(judge, *impacts):
    mechanisms = MechanismFinder(judge)
    records = EventRecords(impacts, assess(judge, *impacts))
    return EventRisks(records, lambda item: describe_row(item, "", mechanisms.of_impact(item)))


@pytest.mark.parametrize(
    ("downtime_s", "others", "expected"),
    [(360.0, [], []), (math.inf, [], ["grafana"]), (360.0, ["shop/orders"], ["orders", "grafana"])],
)
def test_a_background_pause_alone_is_named_but_needs_no_fix(judge, downtime_s, others, expected):
    pause = outage("monitoring/grafana", downtime_s, impact_class=ImpactClass.BACKGROUND)
    event = event_risks(judge, pause, *map(outage, others))
    assert [item.short_name for item in event.open] == expected
    assert ("grafana" in " ".join(event.describe_settled())) == (not expected)


@pytest.mark.parametrize(("limit", "status", "count"), [("10m", Status.MET, 0), ("1m", Status.VIOLATED, 1)])
def test_an_outage_within_its_target_needs_no_fix(limit, status, count):
    case = gxsim.load(company())
    strict = Judge(resolve_suite(case, None, limit), get_classifier(SimulationStart(case)))
    event = event_risks(strict, outage("shop/orders"))
    assert ([item.stake.status for item in event.all], len(event.open)) == ([status], count)


@pytest.mark.parametrize(
    ("permanent", "expected"),
    [
        (0, "2 more applications go down."),
        (1, "2 more applications go down; 1 stays down."),
        (2, "2 more applications stay down."),
    ],
)
def test_a_headline_counts_the_other_applications_that_stay_down(judge, permanent, expected):
    first = risk("shop/orders", KEY, stake={"is_down": True}, impacts=(outage("shop/orders"),))
    others = [risk(f"ops/tool{n}", TOOL, stake={"is_down": True, "is_permanent": n < permanent}) for n in range(2)]
    assert describe_event(judge, [first, *others], lambda _: "").others == expected


def test_a_headline_names_the_only_other_application_that_goes_down(judge):
    first = risk("shop/orders", KEY, stake={"is_down": True}, impacts=(outage("shop/orders"),))
    other = risk("ops/tool", TOOL, stake={"is_down": True})
    assert describe_event(judge, [first, other], lambda _: "").others == "tool goes down too."


def test_a_client_is_what_its_root_cause_breaks(judge):
    client = outage("shop/api", dependency=service("shop/orders"))
    assert describe(judge, outage("shop/orders"), client).breaks == "api."
    assert describe(judge, outage("shop/orders")).breaks == ""


def test_a_storage_system_is_the_cause_and_its_most_important_victim_the_subject(judge):
    pool = ObjectRef("StoragePool", "rook-ceph", "fast")
    described = describe(judge, outage("marketing/blog", dependency=pool), outage("shop/orders", dependency=pool))
    assert (described.name, described.breaks, described.stake.rating.is_key) == ("shop/orders", "blog.", True)


@pytest.mark.parametrize(
    ("name", "expected"), [("manager-14d4144f8d3bcd4d76d3db558bf25aac", "manager"), ("report-2026010203", None)]
)
def test_a_subject_has_no_generated_suffix(judge, name, expected):
    assert name_subject(judge, ObjectRef("Pod", "ops", name)) == f"ops/{expected or name}"


def test_lost_data_gets_a_headline_without_an_outage_but_a_warning_gets_none(judge):
    assessment, down = assess(judge, outage("shop/orders")), describe(judge, outage("shop/orders"))
    lost, warning = (replace(down, stake=Stake(KEY, urgency)) for urgency in (Urgency.DATA_LOSS, Urgency.WARNING))
    assert describe_leading_failures(assessment, [lost], None) == "Losing ip-1 loses the data of shop/orders."
    assert describe_leading_failures(assessment, [warning], None) == ""


def test_an_event_that_takes_nothing_down_gets_no_words(judge):
    at_risk = describe(judge, Impact(service("marketing/blog"), Effect.AT_RISK))
    assert describe_event(judge, [at_risk], lambda _: "") is None


def test_a_headline_names_a_host_alone_and_a_workload_with_its_namespace(judge):
    host = replace(risk("shop/web"), subject=ObjectRef(HOST, "shop", "www.example.com"), name="www.example.com")
    assert [name_in_headline(judge, item) for item in (host, risk("shop/web"))] == ["www.example.com", "shop/web"]


@pytest.mark.parametrize(("rating", "is_named"), [(ORDINARY, True), (TOOL, False)])
def test_a_headline_counts_a_tool_but_names_a_second_production_outage(judge, rating, is_named):
    first, second = (
        risk(key, rated, stake={"is_down": True}, impacts=(outage(key, math.inf),))
        for key, rated in (("marketing/blog", ORDINARY), ("monitoring/grafana", rating))
    )
    words = describe_event(judge, [first, second], lambda _: "until repair")
    assert ("grafana" in words.clause, bool(words.others)) == (is_named, not is_named)


@pytest.mark.slow
def test_survive_has_one_subject_and_keeps_the_order_of_its_tables():
    result = survive(company())
    answer = render(result)
    assert names(answer)[:2] == ["orders", "blog"]
    assert answer.headline.startswith("Losing ip-2 takes down shop/orders for ~50s, and may take down www.example.com.")
    first = answer.risks[0]
    assert re.match(r"www\.example\.com.* may fail too", first.breaks)
    assert ("Where", "Helm release orders") in first.block.list_entries()
    assert DOMAIN not in screen(answer)
    causes = result.tables["root_causes"].columns
    assert (causes["object"][0], causes["importance"][0]) == ("monitoring/grafana", 5)
    assert causes["importance_reason"][causes["object"].index("shop/orders")] == "2 services need it"


@pytest.mark.slow
@pytest.mark.parametrize(("key", "is_minor"), [("kube-system/operator", True), ("shop/mail", False)])
def test_the_headline_says_if_only_tools_go_down(key, is_minor):
    objects = snapshot_of(*app("kube-system/agent", "23"), *app("shop/web", "12"), *app(key, "1"))
    assert (
        render(survive(objects, advise=False)).headline.startswith("Node failures take down only platform") == is_minor
    )


@pytest.mark.parametrize("nodes", ["a", "ab"])
def test_only_a_single_node_is_a_risk_to_every_workload(nodes):
    result = survive([*map(b.node, nodes), b.deployment("shop/web", 1)], advise=False)
    assert ("every workload" in names(render(result))) == (nodes == "a")


@pytest.mark.slow
def test_a_missed_target_leads_whatever_the_guess():
    target = b.document("Suite", expect=["unavailable(monitoring/grafana) < 1m"])
    assert names(render(survive(company(), suite=target, advise=False)))[0] == "grafana"


@pytest.mark.slow
def test_tools_and_staging_are_only_counted():
    text = screen(survive(company(tools=many_tools(12)), advise=False))
    assert_fits_screen(text)
    assert re.findall(r"^\d\. (\S+):", text, re.MULTILINE) == ["shop/orders", "marketing/blog"]
    assert re.search(
        r"including 1\d in platform tools \(monitoring.* outside production \(shop-staging\)", unwrapped(text)
    )
    assert "gxsim lose ip-2" in foot_of(text)["Next"]


@pytest.mark.slow
def test_lose_and_drain_lead_with_production():
    objects = company(db=app("shop/orders", "1"))
    for result in (gxsim.lose(objects, "ip-1"), gxsim.drain(objects, "ip-1")):
        answer = render(result)
        assert names(answer)[:2] == ["orders", "blog"]
        assert "ip-1 takes down shop/orders" in answer.headline
        assert "orders" in fix_of(answer.risks[0])


@pytest.mark.slow
def test_a_blocked_drain_leads_even_in_staging():
    objects = company(pdb=[b.pdb("shop-staging/web", minAvailable=2)])
    answer = render(gxsim.drain(objects, NAMES[0], advise=False))
    assert (answer.risks[0].name, "shop-staging/web" in answer.headline) == ("shop-staging/web", True)


@pytest.mark.slow
def test_check_names_what_sets_the_verdict_and_traces_nodes_to_applications():
    checked = gxsim.check(
        company(broken=[b.service("shop-staging/typo", selector={"app": "wbe"}), b.pdb("shop/api", minAvailable=2)])
    )
    answer = render(checked)
    assert names(answer)[:3] == ["api", "orders", "blog"]
    assert not any(name.startswith("ip-") for name in names(answer))
    assert NAMES[0] in checked.findings.columns["object"]
    assert next_words(answer) == ["drain", "ip-1"]  # the PDB of api blocks it
    importance = dict(zip(checked.findings.columns["object"], checked.findings.columns["importance"], strict=True))
    assert (importance["shop/orders"], importance["shop-staging/cache"]) == (3, 6)


@pytest.mark.slow
def test_diff_shows_production_before_staging(tmp_path):
    def write(name, replicas):
        workloads = [b.deployment(key, replicas) for key in ("a-staging/web", "shop/web")]
        return b.write_yaml(tmp_path / name, [*workloads, b.deployment("shop/api", 2)])

    review = gxsim.diff(write("old.yaml", 2), write("new.yaml", 1))
    answer = render(review)
    assert review.findings.columns["object"][0] == "a-staging/web"
    assert "shop/web" in answer.headline
    assert "shop/web" in answer.blocks[0].title


@pytest.mark.slow
@pytest.mark.parametrize("width", [80, 100])
def test_long_names_wrap_and_leave_the_cause_whole(width):
    namespace, name = "integration-project-2026-group-2-prod", "customer-notification-gateway-693767fc3a8f4a69"
    objects = snapshot_of(*app("kube-system/agent", "23"), *app(f"{namespace}/{name}", "1", build=b.stateful_set))
    result = survive(objects, advise=False)
    text = screen(result, width=width)
    assert max(map(len, text.splitlines())) <= width
    assert render(result).risks[0].why in unwrapped(text)


def export_only_pods(manifest, template_hash=""):
    """Return the nodes and the one pod of *manifest*, as ``kubectl get nodes,pods`` exports them."""
    [pod] = [obj for obj in b.running(manifest, "a") if obj["kind"] == "Pod"]
    if template_hash:
        pod["metadata"]["labels"]["pod-template-hash"] = template_hash
        pod["metadata"]["ownerReferences"] = [b.owner_reference("ReplicaSet", f"web-{template_hash}")]
    return b.snapshot(b.node("a", cpu="2", ready=True), b.node("b", cpu="4", ready=True), pod)


def test_a_replica_set_without_its_deployment_is_named_after_that():
    objects = export_only_pods(b.deployment("shop/web"), "6986fbfdf")
    [risk] = render(gxsim.lose(objects, "a")).risks
    assert (risk.name, "6986fbfdf" in fix_of(risk)) == ("shop/web", False)


def test_a_stateful_set_that_the_input_lacks_is_no_operator():
    [risk] = render(gxsim.lose(export_only_pods(b.stateful_set("shop/db")), "a")).risks
    assert "operator" not in fix_of(risk)


@pytest.mark.parametrize(("namespace", "is_named"), [("shop", True), ("shop-staging", False)])
def test_the_headline_of_an_outage_names_the_lost_data_of_production(namespace, is_named):
    container = b.container(image="redis:7", volumeMounts=[{"name": "data", "mountPath": "/data"}])
    volumes = {"volumes": [{"name": "data", "emptyDir": {}}]}
    cache = b.running(b.deployment(f"{namespace}/cache", containers=[container], pod_spec=volumes), "a")
    web = [*b.running(b.deployment("shop/web"), "a"), b.service("shop/web")]
    nodes = [b.node("a", cpu="2", ready=True), b.node("b", cpu="4", ready=True)]
    result = gxsim.lose(b.snapshot(*nodes, *web, *cache, b.service(f"{namespace}/cache")), "a", advise=False)
    assert len(result.empty_dirs) == 1
    assert (f"data of {namespace}/cache" in render(result).headline) == is_named


@pytest.mark.parametrize(
    ("rating", "longest_s", "remark"), [(ORDINARY, 600, ", for up to 10m"), (ORDINARY, 300, ""), (TOOL, 600, "")]
)
def test_the_headline_warns_of_a_far_longer_outage_that_matters_as_much(judge, rating, longest_s, remark):
    def down(key, rating, *downtimes_s):
        return risk(key, rating, stake={"is_down": True}, downtimes_s=downtimes_s, impacts=(outage(key),))

    outages = [down("shop/a", ORDINARY, 240), down("shop/b", rating, 15, longest_s)]
    assert describe_event(judge, outages, lambda item: item.outcome).others == f"b goes down too{remark}."
