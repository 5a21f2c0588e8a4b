"""Test that headlines, fixes and charts lead with users where the Model describes them."""

import math

import pytest

import gxsim
from gxsim.analysis.failures.outage.user_harms import HarmKind
from gxsim.commands.changes.whatif.causes import find_change_harms
from gxsim.commands.report.render import render
from gxsim.report.failures.user_rows import list_user_rows
from tests.support import builders
from tests.support.answers import outcomes
from tests.support.cases.dependencies import application, own
from tests.support.cases.web_app import saved


@pytest.fixture
def shop(tmp_path):
    """East enters at node a, which runs the only web pod. West enters at b, which runs idle applications."""
    idle = [item for number in range(5) for item in application(f"idle{number}", "b")]
    cluster = saved(tmp_path, "cluster.json", *map(builders.node, "ab"), *application("web", "a"), *idle)
    users = {"latitude": 0, "longitude": 0, "rate": 1, "source": "chosen"}
    model = own(
        tmp_path,
        "Model",
        "model.json",
        populations=[{"name": "east", "edge": "a", **users}, {"name": "west", "edge": "b", **users}],
        edges=[{"name": "proxy", "nodes": ["a", "b"], "source": "chosen"}],
        paths=[{"name": "buy", "share": 1, "steps": ["proxy", "shop/web"], "source": "chosen"}],
    )
    return [cluster, model]


def test_a_lockout_leads_the_headline_the_risks_and_the_chart(shop):
    result = gxsim.lose(shop, "b", advise=False)
    answer = render(result)
    assert answer.headline == "Losing b locks out users in west until repair."
    users, idle = answer.risks
    assert (users.name, idle.name) == ("users in west", "shop/idle0")
    assert "health checks" in users.fixes[0].text
    assert list_user_rows(result.impacts, result.errors)[0].label == "users in west"


def test_health_checks_are_no_fix_if_all_requests_fail_anyway(shop):
    answer = render(gxsim.lose(shop, "a", advise=False))
    assert answer.headline == "Losing a stops all requests until repair."
    assert not any("DNS" in fix.text for fix in answer.risks[0].fixes)


def test_users_who_cannot_cross_a_partition_lead_the_risks_of_a_run(shop, tmp_path):
    third = saved(tmp_path, "third.json", builders.node("c"))
    sides = {"selector": {"nodes": ["a"]}, "target": {"nodes": ["b", "c"]}}
    fault = {"kind": "NetworkChaos", "action": "partition", "at": "1m", "duration": "10m", **sides}
    scenario = own(tmp_path, "Scenario", "cut.json", horizon="15m", faults=[fault])
    first, *others = outcomes(render(gxsim.run([*shop, third, scenario]), with_fixes=False))
    assert first == ("users in east", "cut off for ~10m")
    assert ("users in west", "100% of new connections fail for ~10m") in others


def test_a_missed_target_precedes_the_users_whom_it_does_not_harm(shop, tmp_path):
    suite = own(tmp_path, "Suite", "suite.json", expect=["unavailable(shop/batch) < 1s"])
    batch = saved(tmp_path, "batch.json", *application("batch", "a"))
    answer = render(gxsim.lose([*shop, batch, suite], "a", advise=False))
    assert answer.risks[0].name == "shop/batch"
    assert answer.headline.index("shop/batch") < answer.headline.index("stops all requests")


@pytest.mark.slow
def test_the_headline_of_a_run_begins_with_its_first_risk():
    answer = render(gxsim.run("gx/node-drain"), with_fixes=False)
    assert answer.risks[0].harm == "drain blocked"
    assert answer.headline.index("is blocked") < answer.headline.index("all requests fail")


def test_a_drain_says_what_users_notice(shop):
    answer = render(gxsim.drain(shop, ["a"]), with_fixes=False)
    assert answer.headline == "Draining a stops all requests until uncordon."


@pytest.mark.slow_variations
@pytest.mark.parametrize(("name", "expected"), [("web", [(HarmKind.REQUESTS, 1, math.inf)]), ("idle0", [])])
def test_a_change_harms_users_only_through_their_paths(shop, name, expected):
    result = gxsim.whatif(shop, scale=f"shop/{name}=0")
    harms = find_change_harms(result.difference, result.after)
    assert [(harm.kind, harm.share, harm.downtime_s) for harm in harms] == expected
    assert ("stops all requests" in render(result).headline) == bool(expected)


@pytest.mark.slow
def test_the_chart_of_survive_names_users_in_words_and_gives_the_cause(shop):
    (ax,) = gxsim.survive(shop, max_downtime="2m", advise=False).plot().axes
    labels = [label.get_text() for label in ax.get_yticklabels()]
    assert labels[:4] == ["user requests", "web", "users in east", "users in west"]
    assert "target 2m; depends on web" in [text.get_text() for text in ax.texts]
