"""A well-run cluster meets its targets in ``survive``, ``lose`` and ``drain``, and each regression names its victim."""

import re
import shlex

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.targets.judge import Status
from gxsim.cli import app
from gxsim.commands.report.render import render
from tests.support import builders as b
from tests.support.answers import screen
from tests.support.suites import ZONE, component, exception, postgres, suite, tolerating, well_run

DEV = exception("dev/*", maxDowntime="10m")
QUICK = {"tolerations": tolerating(20)}
ON_ONE_NODE = {"nodeSelector": {"kubernetes.io/hostname": "a"}, "affinity": {}}
LOCAL_VOLUME = [b.local_pv("pv", "a", bound_to="prod/spool"), b.pvc("prod/spool", bound_to="pv")]
SPOOL = [{"name": "spool", "persistentVolumeClaim": {"claimName": "spool"}}]
REGRESSIONS = {
    "one replica": ("shop", {"cart": component("prod/cart", "shop", 1)}),
    "pinned to a node": ("shop", {"web": component("prod/web", "shop", **ON_ONE_NODE)}),
    "default toleration": ("mailer", {"mail": component("prod/mail", "mailer", 1)}),
    "StatefulSet": ("mailer", {"mail": component("prod/mail", "mailer", 1, build=b.stateful_set, **QUICK)}),
    "local volume": ("mailer", {"mail": component("prod/mail", "mailer", 1, volumes=SPOOL, **QUICK) + LOCAL_VOLUME}),
    "no standby": ("db", {"db": postgres(1)}),
    "store without a volume": ("wiki", {"new": component("prod/sql", "wiki", 1, image="postgres:17", **QUICK)}),
    "worker without a Service": ("billing", {"new": component("prod/worker", "billing", 1)[:1]}),
    "worker that cannot start": ("billing", {"new": component("prod/worker", "billing", nodeSelector={"a": "b"})[:1]}),
    "bare pod": ("tunnel", {"new": [b.pod("prod/tunnel")]}),
    "accepted outage grows": ("preview", {"dev": component("dev/preview", "preview", 1, **ON_ONE_NODE)}),
}


def survive(objects, *expect, max_downtime="2m", exceptions=(DEV,), **options):
    accepted = suite(*expect, exceptions=exceptions)
    return gxsim.survive(objects, sizes=1, score=False, suite=accepted, max_downtime=max_downtime, **options)


def names(result, status=Status.VIOLATED):
    return {application.name for application in result.assessment.applications_with(status)}


@pytest.mark.slow
def test_it_meets_two_minutes():
    result = survive(well_run())
    assert (result.verdict, result.is_safe, result.single_points()) == (Verdict.OK, True, [])
    statuses = {row["application"]: row["status"] for row in result.tables["applications"].rows()}
    assert statuses == {"preview": "accepted", "mailer": "met", "db": "met", "shop": "met"}
    assert "1 accepted risk" in screen(result).splitlines()[0]


@pytest.mark.slow
def test_it_misses_one_second():
    assert names(survive(well_run(), max_downtime="1s")) == {"mailer", "db", "shop"}


@pytest.mark.slow
@pytest.mark.parametrize("regression", REGRESSIONS)
def test_a_regression_names_its_application(regression):
    application, changes = REGRESSIONS[regression]
    result = survive(well_run(**changes))
    assert (result.verdict, names(result)) == (Verdict.AT_RISK, {application})


@pytest.mark.slow
@pytest.mark.parametrize("options", [{"duration_s": "30s"}, {"horizon_s": "100s"}, {"most": 1}])
def test_a_shorter_simulation_does_not_meet_a_target(options):
    assert survive(well_run(), exceptions=(), **options).assessment.fails


@pytest.mark.slow
def test_the_possible_client_of_an_accepted_outage_is_undecided():
    result = survive(well_run(cart=component("prod/cart", "cart", 1)), exceptions=[DEV, exception("prod/cart")])
    assert (result.verdict, names(result, Status.UNDECIDED), result.is_safe) == (Verdict.UNKNOWN, {"shop"}, False)


@pytest.mark.slow
def test_a_short_outage_does_not_hide_a_longer_possible_one():
    on_a = {"weight": 100, "preference": {"matchExpressions": [{"key": ZONE, "operator": "In", "values": ["a"]}]}}
    affinity = {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [on_a]}}
    web = component("prod/web", "shop", 1, calls="cart", affinity=affinity, **QUICK)
    cluster = well_run(web=web, cart=component("prod/cart", "cart", 1, **ON_ONE_NODE), db=[])
    result = survive(cluster, exceptions=[DEV, exception("prod/cart")])
    assert (result.verdict, names(result, Status.UNDECIDED)) == (Verdict.UNKNOWN, {"shop"})


@pytest.mark.slow
def test_the_component_that_stays_down_and_the_one_that_loses_data_each_have_a_block():
    wiki = component("prod/sql", "wiki", 1, image="postgres:17") + component("prod/index", "wiki", 1, **ON_ONE_NODE)
    harms = {(risk.short_name, risk.harm) for risk in render(survive(well_run(db=wiki))).risks}
    assert harms >= {("sql", "data loss"), ("index", "down until repair")}


@pytest.mark.slow
@pytest.mark.parametrize("owner", ["mailer", "queue"])
def test_an_application_with_an_accepted_outage_does_not_read_met(owner):
    slow = [*component("prod/queue", owner, 1), *component("prod/sender", "mailer", calls="queue")]
    accepted = exception("prod/queue", takesDown=["prod/sender"])
    result = survive(well_run(db=slow), exceptions=[DEV, accepted], advise=False)
    table = render(result).table
    shown = table.rows[: len(table.rows) - table.minor_rows]
    assert result.verdict is Verdict.OK
    assert [(row[0].text, row[-2].text) for row in shown] == [("mailer", "accepted")]
    assert "met" not in [row[-2].text for row in table.rows]


@pytest.mark.slow
def test_the_headline_counts_undecided_applications_beside_violations():
    result = survive(well_run(cart=component("prod/cart", "cart", 1), db=[]), advise=False)
    assert [application.name for application in result.assessment.undecided] == ["shop"]
    assert "1 more is undecided" in render(result).headline


@pytest.mark.slow
def test_a_service_that_misses_its_workload_does_not_pass():
    web = [component("prod/web", "shop")[0], b.service("prod/web", selector={"app": "wbe"})]
    assert survive(well_run(web=web)).assessment.fails


@pytest.mark.slow
def test_zones_and_drains_are_judged_only_under_a_target():
    nodes = [b.node(name, zone=name[0]) for name in ("a1", "a2", "b", "c")]
    in_one_zone = {"nodeSelector": {"topology.kubernetes.io/zone": "a"}, "affinity": b.anti_affinity("cart")}
    cluster = well_run(nodes=nodes, cart=component("prod/cart", "shop", **in_one_zone))
    assert survive(cluster, zones=True).verdict is Verdict.OK
    result = survive(cluster, "unavailable(app:shop, zone) < 5m", "unavailable(prod/mail, drain) == 0s")
    rows = result.tables["applications"].rows()
    violated = {(row["application"], row["failure"]) for row in rows if row["status"] == "violated"}
    assert violated == {("shop", "zone"), ("mailer", "drain")}


@pytest.mark.slow
def test_a_zone_target_is_undecided_without_zones():
    cluster = [b.node("a"), b.node("b"), *component("prod/web", "shop", affinity=b.anti_affinity("web"))]
    assert survive(cluster, "unavailable(prod/*, zone) < 5m").verdict is Verdict.UNKNOWN


@pytest.mark.slow
def test_a_narrow_screen_names_the_first_application_unbroken_and_counts_the_rest():
    releases = [f"notification-gateway-{number}" for number in range(10, 25)]  # longer ones wrap at a hyphen
    stuck = [obj for name in releases for obj in component(f"prod/{name}-db", name, 1, build=b.stateful_set)]
    text = screen(survive(well_run(stuck=stuck), zones=True), width=80)
    assert re.search(rf"^1\. prod/{releases[0]}-db, .* and 13 more:$", text, re.MULTILINE)
    assert max(map(len, text.splitlines())) <= 80


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "code"),
    [
        ("survive --no-score", 1),
        ("survive --no-score --max-downtime 10m", 0),
        ("survive --no-score -f suite.yaml", 0),
        ("survive --no-score --max-downtime 1m --fail-on never", 0),
        ("lose node/a --suite suite.yaml", 0),
        ("lose node/a --max-downtime 1m", 1),
        ("lose zone/a --suite suite.yaml", 1),
        ("lose zone/a --max-downtime 10m", 0),
        ("lose node/a --for 30s --max-downtime 2m", 0),
        ("lose node/a --for 30s --suite suite.yaml --fail-on error", 1),
        ("drain a", 0),
        ("drain a --max-downtime 0s", 1),
        ("drain a --max-downtime 2m --fail-on error", 0),
        ("drain --all --max-downtime 0s", 1),
    ],
)
def test_exit_codes(tmp_path, monkeypatch, command, code):
    monkeypatch.chdir(tmp_path)
    b.write_yaml("cluster.yaml", [b.node("a", zone="a"), b.node("b", zone="b"), *component("prod/web", "shop", 1)])
    b.write_yaml("suite.yaml", [suite("unavailable(prod/*) < 10m")])
    result = CliRunner().invoke(app, [*shlex.split(command), "-f", "cluster.yaml", "-v"], catch_exceptions=False)
    assert result.exit_code == code, result.output


@pytest.mark.slow
@pytest.mark.parametrize("command", ["check", "lose a"])
def test_the_next_command_keeps_the_target(tmp_path, monkeypatch, command):
    monkeypatch.chdir(tmp_path)
    database = component("prod/db", "db", 1, image="postgres:17", build=b.stateful_set)
    b.write_yaml("cluster.yaml", [b.node("a"), b.node("b"), *database])
    # Without -v, the fixes for the database leave no line for the next command.
    output = CliRunner().invoke(app, [*command.split(), "-f", "cluster.yaml", "--max-downtime", "1m", "-v"]).output
    assert "--max-downtime 1m" in output.partition("Next:")[2]


@pytest.mark.slow
def test_the_improved_design_meets_the_bundled_suite_without_luck():
    """test_cause_groups.py shows that gx misses it."""
    result = gxsim.survive("gx/improved", sizes=1, score=False, suite="gx/suite")
    assert (result.verdict, result.assessment.fails, list(result.assessment.lucky)) == (Verdict.OK, False, [])
