"""The report of ``gxsim lose``: verdict, risks, facts and fixes."""

import html
import re
import shlex

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.cli import app
from gxsim.commands.report.render import render
from gxsim.report.common.risk_list import MAX_BLOCKS
from gxsim.simulation.reasons import ReasonCode
from tests.support import builders
from tests.support.answers import (
    advises,
    assert_fits_screen,
    assert_transcript,
    fix_of,
    foot_of,
    grid_rows,
    next_words,
    options_of,
    outcomes,
    reason_codes,
    risks,
    screen,
)
from tests.support.cases import dependencies
from tests.support.cases.admission import members
from tests.support.cases.remediation import store
from tests.support.cases.shop import NODES, SHOP, deployment, node
from tests.support.outages import DUMPS, real_cluster
from tests.support.paths import ROOT


@pytest.fixture
def write(tmp_path):
    return lambda text: builders.write_text(tmp_path / "cluster.yaml", text)


@pytest.mark.slow
@pytest.mark.parametrize(("name", "target"), [("lose-outage", "node-1"), ("lose-no-outage", "node-2")])
def test_transcript(request, write, name, target):
    assert_transcript(request, name, screen(gxsim.lose(write(SHOP), target)))


@pytest.mark.slow
def test_verbose_transcript(request, write):
    result = gxsim.lose(write(NODES + store([1])), "node-1", duration_s="1h")
    text, _, _ = screen(result, verbose=True).partition("\nInput and assumptions")
    assert_transcript(request, "lose-verbose", text)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["gx", *DUMPS])
def test_the_busiest_node_of_a_real_cluster_fits_one_screen(name):
    case = gxsim.load(real_cluster(name))
    hosts = gxsim.place(case).pods().columns["node"]
    answer = render(gxsim.lose(case, max(sorted(set(filter(None, hosts))), key=hosts.count)))
    assert_fits_screen(screen(answer))
    assert screen(answer, verbose=True)


def test_dependants_follow_their_root_cause(tmp_path):
    files = dependencies.shop(tmp_path, dependencies.need("web", "db"))
    answer = render(gxsim.lose(files, "b", advise=False))
    assert outcomes(answer) == [("db", "down until repair")]
    assert answer.risks[0].breaks == "web."


def test_inferred_dependants_may_go_down(tmp_path):
    files = dependencies.shop(tmp_path, env=[{"name": "DB_HOST", "value": "db"}])
    assert risks(gxsim.lose(files, "b", advise=False))[0].breaks.startswith("web may fail too")


@pytest.mark.slow
def test_many_outages_with_one_cause_share_a_block_below_the_permanent_one(write):
    singles = "".join(deployment(f"app-{number}", [1]) for number in range(20))
    answer = render(gxsim.lose(write(NODES + singles + store([1], volumes="local")), "node-1", advise=False))
    permanent, temporary = answer.risks
    assert (permanent.name, permanent.outcome) == ("shop/db", "down until repair")
    assert (len(temporary.parts), reason_codes(temporary)) == (20, [ReasonCode.ONLY_POD_AFFECTED])


def test_a_lost_quorum_leads_the_risks(write):
    etcd = store([0, 1, 1], volumes="local", image="quay.io/coreos/etcd:v3.5.9")
    answer = render(gxsim.lose(write(NODES + etcd + deployment("web", [1])), "node-1", advise=False))
    assert outcomes(answer)[0] == ("db", "down until repair")
    [reason] = answer.risks[0].mechanism.reasons
    assert [reason.details[name] for name in ("count", "members", "needed", "left")] == [2, 3, 2, 1]
    assert "shop/db" in answer.headline
    assert not any("keeps its quorum" in fact for fact in answer.foot.checked)


def test_a_quorum_that_loses_a_member_and_holds_is_named(write):
    cluster = write(NODES + store([0, 1, 1], volumes="local", image="quay.io/coreos/etcd:v3.5.9"))
    assert "db (2 of 3 members up) keeps its quorum." in render(gxsim.lose(cluster, "node-0")).foot.checked
    assert not any("keeps its quorum" in fact for fact in render(gxsim.lose(cluster, "node-2")).foot.checked)


@pytest.mark.slow
def test_pods_that_are_not_replaced_are_degraded_and_get_a_fix(write):
    cluster = node(0, "a", cpu="150m") + node(1, "a") + deployment("web", [0, 1])
    answer = render(gxsim.lose(write(cluster), "node-1"))
    assert answer.verdict is Verdict.DEGRADED
    assert outcomes(answer) == [("web", "1 pod missing")]
    assert "CPU" in answer.risks[0].why
    assert options_of(answer.risks[0]) == ["node=node-0"]


@pytest.mark.slow_variations
@pytest.mark.parametrize(("namespace", "is_shown"), [("shop", True), ("staging", False)])
def test_pending_pods_without_a_block_keep_their_node_and_are_named_only_in_production(namespace, is_shown):
    objects, needs = [builders.node("a", cpu="8"), builders.node("b", cpu="2")], []
    objects += builders.running(builders.deployment(f"{namespace}/api", cpu="1500m"), "ab")
    for number in range(MAX_BLOCKS):  # Outages that break different callers do not share a block.
        backend, caller = f"backend-{number}", f"caller-{number}"
        for name, hosts in ((backend, "a"), (caller, "bb")):
            objects += *builders.running(builders.deployment(f"shop/{name}"), hosts), builders.service(f"shop/{name}")
        needs.append(
            {"from": f"shop/Deployment/{caller}", "to": f"Service/{backend}", "kind": "answer", "source": "chosen"}
        )
    result = gxsim.lose([*builders.snapshot(*objects), builders.document("Model", needs=needs)], "a", advise=False)
    [pending] = (risk for risk in risks(result) if risk.short_name == "api")
    assert advises(pending, Remedy.ADD_NODE)
    assert bool(re.search(r"^1 pod missing +api$", screen(result), re.MULTILINE)) == is_shown


def test_a_workload_that_cannot_restart_points_to_check(tmp_path):
    answer = render(gxsim.lose(members(tmp_path, level="baseline"), "c"))
    assert any("gxsim check" in fact for fact in answer.foot.findings)


@pytest.mark.slow
def test_a_failed_node_with_a_service_down_is_an_outage(write):
    pod = store([1]).replace('type: Ready, status: "True"', 'type: Ready, status: "False"')
    answer = render(gxsim.lose(write(node(0, "a") + node(1, "a", ready="Unknown") + pod), "node-1"))
    assert (answer.status_word, "shop/db" in answer.headline) == ("OUTAGE", True)
    [risk] = answer.risks
    assert reason_codes(risk) == [ReasonCode.ON_UNREADY_NODE, ReasonCode.STUCK_TERMINATING]
    assert fix_of(risk).index("Power off") < fix_of(risk).index("kubectl taint")


@pytest.mark.slow
def test_several_runs_give_a_table_of_ranges(write):
    answer = render(gxsim.lose(write(SHOP), "node-1", runs=3, advise=False))
    ranges = next(grid for grid in answer.details() if grid.name == "ranges")
    assert ("shop/cart", "3 of 3") in [(row["Object"], row["Runs"]) for row in grid_rows(ranges)]


def test_a_snapshot_without_nodes_shows_what_goes_down_at_once(tmp_path):
    objects = builders.snapshot(
        *builders.running(builders.deployment("shop/cart"), on="a"), builders.service("shop/cart")
    )
    answer = render(gxsim.lose(builders.write_list(tmp_path / "cluster.json", objects), "a"))
    assert (answer.verdict, outcomes(answer)) == (Verdict.OUTAGE, [("cart", "down for an unknown time")])


@pytest.mark.slow
def test_the_next_command_repeats_the_selector_and_the_changes(write, monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    write(NODES + deployment("cart", [1, 2]))
    question = "lose -l topology.kubernetes.io/zone=b -f cluster.yaml --add-node like=node-0"
    output = CliRunner().invoke(app, question.split(), env={"COLUMNS": "200"}).stdout
    suggested = shlex.split(output.splitlines()[-1])[1:]
    assert set(question.split()) <= set(suggested)
    assert CliRunner().invoke(app, suggested, catch_exceptions=False).exit_code == 1
    assert list(tmp_path.glob("fixes/patches/*.yaml"))


@pytest.mark.slow
def test_the_fix_for_the_only_zone_is_another_zone(write):
    answer = render(gxsim.lose(write(node(0, "a") + deployment("web", [0])), "zone/a"))
    assert [advises(risk, Remedy.SECOND_DOMAIN) for risk in answer.risks] == [True]


def test_a_namespace_without_an_outage_counts_the_others(tmp_path):
    objects = [builders.node("a"), builders.node("b")]
    for name, host in (("shop/cart", "a"), ("blog/web", "b")):
        objects += [*builders.running(builders.deployment(name), on=host), builders.service(name)]
    path = builders.write_list(tmp_path / "cluster.json", builders.snapshot(*objects))
    answer = render(gxsim.lose(path, "a", namespace="blog"))
    assert (answer.verdict, answer.foot.findings[0]) == (
        Verdict.OK,
        "At least 1 Service in other namespaces goes down.",
    )


def test_the_next_command_keeps_an_assumed_fix_and_the_foot_explains_it(write):
    arguments = ["lose", "node-1", "-f", str(write(NODES + store([1]))), "--with", "replica=shop/db"]
    output = CliRunner().invoke(app, [*arguments, "-v"]).stdout
    assert "--with replica=shop/db" in foot_of(output)["Next"]
    assert "shop/db" in foot_of(output)["Changed"]


@pytest.mark.slow
def test_the_page_has_the_verdict_of_the_terminal(write, tmp_path):
    result = gxsim.lose(write(NODES + store([1], volumes="local")), "node-1", advise=False)
    gxsim.write(result, tmp_path / "out")
    page = html.unescape((tmp_path / "out" / "report.html").read_text().replace("<wbr>", ""))
    assert render(result).headline in page
    assert "so far" not in page


@pytest.mark.slow
@pytest.mark.parametrize("change", [["--scale", "cart=2"], ["--add-node", "like=worker-1"]])
def test_a_change_keeps_the_fix_and_the_caveat_on_placement(change):
    arguments = ["lose", "worker-2", "-f", str(ROOT / "docs" / "example"), *change, "-v"]
    output = CliRunner().invoke(app, arguments, catch_exceptions=False).stdout
    assert "CloudNativePG" in output
    assert "Pod placement is simulated" in output


@pytest.mark.slow
def test_a_useless_forced_deletion_names_its_obstacle(write):
    full = re.sub(r'pods: "?\d+"?', 'pods: "0"', node(0, "a"))
    result = gxsim.lose(write(full + node(1, "a") + store([1])), "node-1")
    actions = next(grid for grid in render(result).details() if grid.name == "recovery_actions")
    assert {"pod" in row["Obstacle"] for row in grid_rows(actions)} == {True}


@pytest.mark.slow
def test_a_failover_is_not_mentioned_beside_an_outage():
    cluster = gxsim.cluster("gx").set("model:stores[Patroni].inForce", True)
    result = cluster.set("model:stores[independent].inForce", False).lose("srv1089618", advise=False)
    answer = render(result.answer)
    facts, names = answer.foot.findings, [name for name, _ in outcomes(answer)]
    assert names.count("cluster DNS") == 1
    assert not any("new leader" in fact for fact in facts)
    assert any("redis-0 loses all data" in fact for fact in facts)


@pytest.mark.slow_variations
@pytest.mark.parametrize("command", [gxsim.lose, gxsim.drain])
def test_verbose_output_adds_no_second_fix_to_a_block(tmp_path, command):
    nodes = [builders.node("a", cpu="4"), builders.node("b", cpu="8")]
    web = builders.running(builders.deployment("shop/web", 1, cpu="100m"), ["a"])
    path = builders.write_yaml(tmp_path / "c.yaml", builders.snapshot(*nodes, *web, builders.service("shop/web")))
    result = command(path, "a")
    assert any(result.advice["advice"].columns["change"])
    assert screen(result, verbose=True).count("Fix:") == screen(result).count("Fix:") == 1


@pytest.mark.parametrize(("delay_s", "is_named"), [(180, True), (20, False)])
def test_a_start_that_is_a_visible_part_of_the_downtime_is_named(delay_s, is_named):
    probe = {"tcpSocket": {"port": 80}, "initialDelaySeconds": delay_s}
    web = builders.deployment("shop/web", containers=[builders.container(readinessProbe=probe)])
    objects = [
        builders.node("a"),
        builders.node("b", cpu="8"),
        *builders.running(web, "a"),
        builders.service("shop/web"),
    ]
    [risk] = render(gxsim.lose(builders.snapshot(*objects), "a", advise=False)).risks
    assert (ReasonCode.SLOW_REPLACEMENT in reason_codes(risk)) == is_named


@pytest.mark.parametrize(
    ("on", "max_downtime", "command"), [("ab", "1h", []), ("a", "1s", ["survive"]), ("ab", None, ["survive"])]
)
def test_nothing_is_left_to_run_once_the_targets_are_met(on, max_downtime, command):
    nodes = [builders.node("a", cpu="2"), builders.node("b")]
    server = builders.container(readinessProbe={"tcpSocket": {"port": 80}})
    web = [*builders.running(builders.deployment("shop/web", containers=[server]), on), builders.service("shop/web")]
    result = gxsim.lose(builders.snapshot(*nodes, *web), "a", max_downtime=max_downtime, advise=False)
    assert list(next_words(result))[:1] == command


@pytest.mark.parametrize(("selector", "is_zonal"), [("topology.kubernetes.io/zone=b", True), ("pool=web", False)])
def test_a_selector_of_a_zone_fails_as_a_zone(selector, is_zonal):
    nodes = [builders.node("a", zone="a"), builders.node("b", cpu="8", zone="b", labels={"pool": "web"})]
    result = gxsim.lose([*nodes, builders.deployment("shop/cart")], selector=selector, advise=False)
    assert result.unavailability.is_zonal is is_zonal
