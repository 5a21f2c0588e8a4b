"""The pages of ``gxsim survive --out`` and ``gxsim drain --out``."""

import json
from dataclasses import replace

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.analysis.failures.targets.applications import Application, ApplicationKind
from gxsim.analysis.failures.targets.assessment import JudgedFailure
from gxsim.analysis.fixes.remediation.plan import TOLERATION_CAVEAT
from gxsim.cli import app as cli
from gxsim.commands.failures.drain.report import page as drain_page
from gxsim.commands.failures.drain.report.drain_outages import DrainWording
from gxsim.commands.failures.survive.report.page import application_rows, survive_files
from gxsim.commands.failures.survive.written_plan import write_plan
from gxsim.commands.report.render import render
from gxsim.model.base.notes import UNKNOWN, Gap, GapReason, Note
from gxsim.model.k8s.snapshot_header import FIELD
from gxsim.model.spec.suite import Disruption
from gxsim.report.common.block import Block
from gxsim.report.page.cluster_report import ApplicationRow, Finding, render_report
from gxsim.report.text.grid import Cell
from tests.support.builders import HOSTNAME, document, pdb, write_yaml
from tests.support.chromium import in_chromium
from tests.support.small_runs import app, node

HOSTILE = '"><img src=x onerror=alert(1)></script>'
NODES = [node(name) for name in "abc"]
CLIENTS_RETRY = document("Suite", errorShare="100%")
CART_MAY_RUN_TWICE = document("Model", software=[{"name": "cart", "images": ["cart"], "secondReplica": "redundant"}])
EXPLORE = """
const seen = {errors: []}, find = selector => document.querySelector(selector);
addEventListener("error", event => seen.errors.push(event.message));
const shown = selector => [...document.querySelectorAll(selector)].filter(element => element.checkVisibility());
const names = () => shown("#applications tbody th").map(cell => cell.firstChild.textContent.trim());
seen.first = names();
seen.sections = shown("nav a").map(link => find(link.hash).id);
seen.closed = shown(".more").length;
find("[aria-expanded]").click();
seen.opened = shown(".more").map(row => row.textContent);
seen.isExpanded = find("[aria-expanded]").ariaExpanded;
seen.overflow = document.documentElement.scrollWidth - document.documentElement.clientWidth;
find("#namespace").selectedIndex = 1;
find("#namespace").dispatchEvent(new Event("change"));
find("#applications .filter button").click();
seen.inNamespace = names();
find("#search").value = "APP-1960";
find("#search").dispatchEvent(new Event("input"));
seen.found = names();
document.body.replaceChildren(Object.assign(document.createElement("pre"), {textContent: JSON.stringify(seen)}));
"""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """cart has one replica, which a PDB protects. web has one on each node, and a rule to keep them apart."""
    web = app("web", 3)
    selector = {"matchLabels": {"app": "web"}}
    rule = {"topologyKey": HOSTNAME, "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule", "labelSelector": selector}
    rule["nodeTaintsPolicy"] = "Honor"
    web[0]["spec"]["template"]["spec"]["topologySpreadConstraints"] = [rule]
    objects = [*NODES, *app("cart", 1), *web, pdb("default/cart", minAvailable=1), CART_MAY_RUN_TWICE]
    return write_yaml(tmp_path_factory.mktemp("report") / "cluster.yaml", objects)


@pytest.fixture(scope="module")
def survival(cluster):
    return gxsim.survive(cluster, sizes=1, score=False, max_downtime="10s", suite=CLIENTS_RETRY)


@pytest.fixture(scope="module")
def written(survival):
    return write_plan(survival)


@pytest.mark.slow
def test_rows_agree_with_the_counts_before_and_after_the_plan(survival, written):
    cart, web = application_rows(survival, written, render(survival).risks)
    assert (written.plan.before.failing_applications, written.plan.after.failing_applications) == (("cart",), ())
    assert [cell.tone for cell in (*cart.outcomes, cart.target, *cart.planned)] == ["bad", "bad", "good"]
    assert (cart.target.text, web.target.text) == ("exceeds 10s", "within 10s")
    assert "replicas 1 → 2" in cart.fixes[0].text
    assert (cart.is_minor, web.is_minor, web.target.tone, web.fixes) == (False, True, "good", [])


@pytest.mark.slow
def test_a_lucky_application_has_its_fix_and_hides_no_undecided_target():
    survival = gxsim.survive([*NODES, *app("web", 3), CLIENTS_RETRY], sizes=1, score=False, max_downtime="10s")
    [web] = application_rows(survival, write_plan(survival), render(survival).risks)
    assert (web.target.text, web.is_minor) == ("met by luck", False)
    assert "topologySpreadConstraint" in web.fixes[0].text
    failures = (*survival.assessment.failures, JudgedFailure("d", Disruption.NODE, (), is_incomplete=True))
    [web] = application_rows(replace(survival, assessment=replace(survival.assessment, failures=failures)), None)
    assert web.target.text == "undecided"


@pytest.mark.slow
def test_a_second_replica_without_evidence_is_one_decision_on_the_page(tmp_path):
    objects = write_yaml(tmp_path / "cluster.yaml", [*NODES, *app("cart", 1), *app("mail", 1)])
    survival = gxsim.survive(objects, sizes=1, score=False, max_downtime="2m")
    page = survive_files(survival, write_plan(survival))["report.html"]
    assert (page.count("a second replica, because"), page.count(TOLERATION_CAVEAT[1:])) == (1, 1)


@pytest.mark.slow
def test_no_application_is_green_if_a_failure_was_not_evaluated(survival):
    failures = (*survival.assessment.failures, JudgedFailure("d", Disruption.NODE, (), is_incomplete=True))
    _, web = application_rows(replace(survival, assessment=replace(survival.assessment, failures=failures)), None)
    assert (web.outcomes[0].text, web.target.text) == ("unknown", "undecided")


@pytest.mark.slow
def test_nothing_is_green_if_the_answer_rests_on_a_gap(survival, written):
    note = Note(category=UNKNOWN, subject="pods", reason="not rendered", gap=Gap((), GapReason.UNRENDERED))
    with_gap = replace(survival, beginning=survival.beginning.with_notes([note]))
    pages = [survive_files(result, written)["report.html"] for result in (survival, with_gap)]
    assert ['class="pill good"' in page for page in pages] == [True, False]


@pytest.mark.slow
def test_the_page_has_the_plan_and_no_local_folder(survival, written, cluster):
    files = survive_files(survival, written)
    assert "source.diff" in files["report.html"]
    assert cluster.parent.name not in files["report.html"]
    assert json.loads(files["result.json"])["plan"]["changes"]


@pytest.mark.slow_variations
def test_the_heading_has_the_context_and_time_of_the_snapshot(tmp_path):
    header = {"time": "2025-03-04T05:06:07Z", "context": HOSTILE, "kinds": ["Node", "Deployment", "Service"]}
    snapshot = {"apiVersion": "v1", "kind": "List", "metadata": {FIELD: header}, "items": [*NODES, *app("web", 3)]}
    (tmp_path / "c.json").write_text(json.dumps(snapshot))
    page = survive_files(gxsim.survive(tmp_path / "c.json", sizes=1, score=False, advise=False))["report.html"]
    assert "snapshot of 2025-03-04 05:06 UTC" in page
    assert "<h1>&#34;&gt;&lt;img" in page


@pytest.mark.slow
def test_assumed_nodes_get_no_map(survival, tmp_path):
    manifests = write_yaml(tmp_path / "cart.yaml", app("cart", 1))
    assumed = gxsim.survive(manifests, sizes=1, score=False, advise=False)
    assert ['id="nodes"' in survive_files(result)["report.html"] for result in (survival, assumed)] == [True, False]


@pytest.mark.slow
def test_a_blocked_drain_names_the_application_and_its_fix(cluster):
    plan = gxsim.upgrade(cluster, advise=False, max_downtime="1h")
    cart, web = drain_page.application_rows(
        DrainWording(plan, plan.assessment.judge), plan.assessment, render(plan).risks
    )
    assert (cart.application.name, cart.outcomes[0].tone, bool(cart.fixes)) == ("cart", "bad", True)
    assert web.target.text == "undecided"


@pytest.mark.slow
def test_a_row_of_survive_opens_to_its_fix(survival, written, tmp_path):
    seen = in_chromium(survive_files(survival, written)["report.html"], EXPLORE, tmp_path)
    assert (seen["errors"], seen["overflow"], seen["closed"], seen["isExpanded"]) == ([], 0, 0, "true")
    assert (seen["first"], seen["inNamespace"], seen["found"]) == (["cart"], ["cart", "web"], [])
    assert seen["sections"][:5] == ["plan", "remains", "risks", "applications", "nodes"]
    assert "of the plan" in seen["opened"][0]


@pytest.mark.slow
def test_drain_writes_the_same_page_each_time_beside_its_patches(cluster, tmp_path):
    for name in "xy":
        arguments = ["drain", "--all", "-f", str(cluster), "--out", str(tmp_path / name)]
        CliRunner().invoke(cli, arguments, catch_exceptions=False)
    page = (tmp_path / "x/report.html").read_text()
    assert page == (tmp_path / "y/report.html").read_text()
    assert cluster.parent.name not in page
    assert {"patches", "result.json", "tables"} < {path.name for path in (tmp_path / "x").iterdir()}
    seen = in_chromium(page, EXPLORE, tmp_path)
    assert (seen["errors"], seen["overflow"], seen["first"]) == ([], 0, ["cart"])
    assert seen["sections"][:4] == ["risks", "timeline", "applications", "capacity"]
    assert "PDB" in seen["opened"][0]


@pytest.mark.slow
def test_two_thousand_applications_with_hostile_names_fold_and_filter(survival, tmp_path):
    rows = [
        ApplicationRow(
            application=Application(ApplicationKind.APP, f"{HOSTILE}{number % 40}", f"app-{number}"),
            outcomes=[Cell("~6m", "bad")],
            cause=HOSTILE,
            findings=[Finding(HOSTILE, "~6m", "single replica", "a")] * 20,
            fixes=[Fix(Label.TO_DO, HOSTILE)],
        )
        for number in range(2000)
    ]
    answer = replace(
        render(survival, with_fixes=False), blocks=[Block(title=HOSTILE, why=HOSTILE, fixes=rows[0].fixes)]
    )
    page = render_report("cluster_report.html.j2", answer, survival.assessment, rows, outcome_titles=["Node fails"])
    assert "<img" not in page
    assert len(page) < 3e6
    seen = in_chromium(page, EXPLORE, tmp_path)
    assert (seen["errors"], seen["overflow"], len(seen["first"]), seen["found"]) == ([], 0, 25, ["app-1960"])
    assert seen["inNamespace"] == [f"app-{number}" for number in range(0, 2000, 40)]
    assert HOSTILE in seen["opened"][0]
