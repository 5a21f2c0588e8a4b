"""Impacts are grouped under their root causes, and one exception accepts each cause with what it takes down."""

import math

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.targets.exception_entries import exception_fields
from gxsim.analysis.failures.targets.judge import Status
from gxsim.analysis.failures.targets.proposals import propose_exceptions
from gxsim.analysis.failures.targets.root_causes import Consequence, Harm
from gxsim.commands.failures.survive.written_plan import write_plan
from gxsim.commands.report.render import render
from gxsim.model.spec.suite import Accepted
from gxsim.report.failures.applications import name_component
from gxsim.simulation.reasons import ReasonCode
from tests.support import builders as b
from tests.support.answers import assert_fits_screen, grid_rows, risks, screen
from tests.support.suites import component, exception, ingress, suite, with_exceptions

pytestmark = pytest.mark.slow

NODES = [b.node(name, zone=f"zone-{name}") for name in "abc"]
ON_A = {"nodeSelector": {b.HOSTNAME: "a"}}
PREFERENCE = {"matchExpressions": [{"key": b.HOSTNAME, "operator": "In", "values": ["a"]}]}
PREFERS_A = {
    "nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "preference": PREFERENCE}]}
}
LAST_DAY = "2999-01-01"


def pinned(name, instance=""):
    return component(f"shop/{name}", instance or name, 1, **ON_A)


def needs(*pairs):
    entries = [{"from": f"shop/Deployment/{client}", "to": service, "source": "test"} for client, service in pairs]
    return b.document("Model", needs=entries)


def shop(*further_needs):
    """Build a pinned db, its redundant client web with a host, and its client front with one pod beside db."""
    return [
        *NODES,
        *pinned("db"),
        *component("shop/web", "store"),
        ingress("shop/web", "shop.example.com"),
        *component("shop/front", "front", 1, affinity=PREFERS_A),
        needs(("web", "db"), ("front", "db"), *further_needs),
    ]


def survive(objects, *exceptions, expect=("unavailable(*) < 2m",)):
    policy = suite(*expect, exceptions=exceptions)
    return gxsim.survive(objects, suite=policy, sizes=1, zones=False, score=False, advise=False)


def accept(name, **fields):
    return Accepted(object=name, rule="node-loss", reason="Known", last_day=LAST_DAY, **fields)


def causes_by_name(result):
    return {cause.object.name: cause for cause in result.root_causes}


def propose(result):
    return propose_exceptions(result.judge, result.assessment.failures, last_day=LAST_DAY)


@pytest.fixture(scope="module")
def result():
    return survive(shop())


def test_clients_and_hosts_are_folded_under_the_database(result):
    db, front = result.root_causes
    assert (db.object.name, db.failed, db.harm, db.status) == ("db", ("a",), Harm.OUTAGE, Status.VIOLATED)
    assert {application.name for application in db.applications} == {"store", "front"}
    assert [host.name for host in db.hosts] == ["shop.example.com"]
    assert (front.object.name, front.dependants) == ("front", ())
    row = next(iter(result.tables["root_causes"].rows()))
    assert (row["permanent"], row["hosts"], bool(row["remedy"])) == (True, ("shop.example.com",), True)


def test_each_cause_has_the_downtime_that_it_causes(result):
    causes = causes_by_name(result)
    assert causes["db"].lead.downtime_s == math.inf
    assert 300 < causes["front"].lead.downtime_s < 420
    rows = {row["application"]: row for row in result.tables["applications"].rows()}
    assert (rows["front"]["permanent"], rows["front"]["cause"]) == (True, "it depends on Service shop/db")


@pytest.mark.parametrize("command", [gxsim.lose, gxsim.drain])
def test_lose_and_drain_fold_the_clients_without_a_suite(command):
    answer = command(shop(), "a", advise=False)
    assert answer.tables["root_causes"].columns["object"][0] == "shop/db"
    first = risks(answer)[0]
    assert first.short_name == "db"
    assert all(name in first.breaks for name in ("shop.example.com", "web", "front"))


def test_a_client_of_two_stores_is_under_both():
    causes = causes_by_name(survive([*shop(("web", "cache")), *pinned("cache")]))
    for store in ("db", "cache"):
        assert "store" in [application.name for application in causes[store].applications]
        assert causes[store].hosts


def waiting_clients():
    """Build a pinned db, and beside it api, which waits for it at startup, and front, which waits for api."""
    waits = [
        {"from": f"shop/Deployment/{client}", "to": service, "kind": "start", "source": "test"}
        for client, service in (("api", "db"), ("front", "api"))
    ]
    clients = [obj for name in ("api", "front") for obj in component(f"shop/{name}", name, 1, affinity=PREFERS_A)]
    return [*NODES, *pinned("db"), *clients, b.document("Model", needs=waits)]


def test_clients_that_wait_at_startup_are_under_what_they_wait_for():
    result = survive(waiting_clients())
    causes = causes_by_name(result)
    assert {application.name for application in causes["db"].applications} == {"api", "front"}
    assert causes["api"].lead.downtime_s == pytest.approx(350, abs=30)
    assert causes["api"].lead.impact.reason.code is ReasonCode.ONLY_POD_AFFECTED
    assert [item.object for item in propose(result) if item.max_downtime_s is None] == ["shop/db"]


def test_a_client_that_waits_at_startup_gets_a_fix_and_no_exception_of_its_own(tmp_path):
    path, policy = b.write_yaml(tmp_path / "shop.yaml", waiting_clients()), suite("unavailable(*) < 2m")
    written = write_plan(gxsim.survive(path, suite=policy, sizes=1, zones=False, score=False))
    assert {step.target.name for step in written.plan.steps} == {"api", "front"}
    assert ([item.object for item in written.exceptions], written.verdict) == (["shop/db"], Verdict.OK)


def test_components_that_differ_only_before_the_name_of_their_release_have_a_row_each():
    objects = [*NODES, *pinned("geo-hotel-app", "hotel"), *pinned("rate-hotel-app", "hotel")]
    result = survive(objects)
    assert {name_component(result.assessment, cause.lead) for cause in result.root_causes} == {"geo", "rate"}


def test_a_possible_client_is_not_said_to_go_down():
    (db,) = survive([*NODES, *pinned("db"), *component("shop/web", "web", calls="db")]).root_causes
    assert [db.consequence_for(application) for application in db.applications] == [Consequence.MAY_BE_DOWN]


def test_lost_data_comes_first_and_then_what_users_notice():
    objects = [
        *NODES,
        *pinned("archive"),
        *component("shop/web", "web", 1),
        ingress("shop/web", "shop.example.com"),
        *component("shop/ledger", "ledger", 1, image="postgres:17"),
    ]
    ranked = [(cause.object.name, cause.harm) for cause in survive(objects).root_causes]
    assert ranked[:3] == [("ledger", Harm.DATA_LOSS), ("web", Harm.OUTAGE), ("archive", Harm.OUTAGE)]


def test_a_full_screen_leaves_all_but_three_names_of_a_row_to_the_details():
    names = [f"store{number:02}" for number in range(14)]
    result = survive([*shop(), *(part for name in names for part in pinned(name))])
    text, details = screen(result), screen(result, verbose=True)
    assert_fits_screen(text)
    assert all(name in text for name in ("db", "front", names[0]))
    assert all(name in details for name in names)


def test_the_proposal_has_one_bounded_exception_per_cause(result):
    db, front = propose(result)
    assert (db.object, db.takes_down, db.max_downtime_s) == ("shop/db", ("shop/front", "shop/web"), None)
    assert (front.object, front.takes_down, front.max_downtime_s) == ("shop/front", (), 480)
    assert with_exceptions(result, [db, front]).verdict is Verdict.OK


def test_an_ok_sums_up_the_accepted_risks(result):
    answer = render(with_exceptions(result, propose(result)))
    assert any(text.startswith("Accepted risks: db and front, with 1 dependant") for text in answer.foot.checked)
    assert answer.table.minor_rows == len(grid_rows(answer.table))


@pytest.mark.parametrize(
    ("exceptions", "open_objects"),
    [
        ([accept("shop/db")], {"web", "shop.example.com", "front"}),
        ([accept("shop/db", takes_down=("shop/web", "shop/front"))], {"front"}),
        ([accept("shop/db", takes_down=("app:store",)), accept("shop/front", max_downtime_s=480)], {"front"}),
        ([accept("shop/db", takes_down=("*",), max_downtime_s=600)], {"db", "web", "shop.example.com", "front"}),
        ([accept("shop/front", takes_down=("*",))], {"db", "web", "shop.example.com"}),
        (
            [accept("shop/db"), accept("shop/*", indirect=True), accept("shop/front", max_downtime_s=480)],
            {"front"},
        ),
    ],
    ids=["unlisted", "own outage", "other client", "too long", "other cause", "indirect"],
)
def test_takes_down_accepts_only_what_the_object_causes(result, exceptions, open_objects):
    judgements = with_exceptions(result, exceptions).assessment.judgements
    assert {item.impact.object.name for item in judgements if item.fails} == open_objects


def test_a_later_client_in_the_same_release_is_not_covered(result):
    entries = [exception_fields(proposed) for proposed in propose(result)]
    later = survive([*shop(("search", "db")), *component("shop/search", "store")], *entries)
    assert [item.impact.name for item in later.assessment.judgements if item.fails] == ["shop/search"]
    [risk] = risks(later)
    assert (risk.name, risk.breaks.startswith("search. An exception accepts")) == ("shop/db", True)


def test_takes_down_never_accepts_lost_data():
    objects = [*NODES, *pinned("db"), *component("shop/ledger", "ledger", 1, image="postgres:17", affinity=PREFERS_A)]
    entries = [exception("shop/db", rule, takesDown=["*"]) for rule in ("*", "data-loss")]
    causes = survive([*objects, needs(("ledger", "db"))], *entries).root_causes
    assert [cause.status for cause in causes if cause.loses_data] == [Status.VIOLATED]


def test_data_that_a_node_or_a_zone_destroys_needs_one_exception():
    objects = [*NODES, *component("shop/ledger", "ledger", 1, image="postgres:17")]
    result = survive(objects, expect=["unavailable(*) < 1h", "unavailable(*, zone) < 1h"])
    assert [(item.object, item.rule) for item in propose(result)] == [("shop/ledger", "data-loss")]
    assert with_exceptions(result, propose(result)).verdict is Verdict.OK


def test_a_host_with_its_own_target_is_listed():
    result = survive(shop(), expect=["unavailable(shop/*) < 2m", "unavailable(shop.example.com) < 1m"])
    assert propose(result)[0].takes_down == ("shop/front", "shop/web", "shop.example.com")
    assert with_exceptions(result, propose(result)).verdict is Verdict.OK


@pytest.mark.parametrize("expect", [(), ("unavailable(*) < 2m",)])
def test_the_exceptions_from_diff_pass_the_gate_until_the_outage_grows(expect):
    def cluster(replicas, **pod_spec):
        api = component("shop/api", "api", replicas, **pod_spec)
        return [*NODES, *api, *component("shop/web", "web"), needs(("web", "api"))]

    proposed = gxsim.diff(cluster(2), cluster(1), suite=suite(*expect)).propose_exceptions()
    (outage,) = (item for item in proposed if item.rule == "node-loss")
    assert (outage.object, outage.takes_down, outage.max_downtime_s) == ("shop/api", ("shop/web",), 480)
    adopted = suite(*expect, exceptions=map(exception_fields, proposed))
    assert not gxsim.diff(cluster(2), cluster(1), suite=adopted).fails
    assert gxsim.diff(cluster(2), cluster(1, tolerations=[{"operator": "Exists"}]), suite=adopted).fails
