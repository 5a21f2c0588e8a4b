"""An outage that another one causes is a victim of that, and no risk of its own."""

import pytest

import gxsim
from gxsim.analysis.failures.targets.event_risks import EventRecords
from tests.support import builders as b


@pytest.mark.parametrize(("web_on", "needs_db", "risks"), [("b", True, ["db"]), ("a", False, ["db", "web"])])
def test_a_client_that_goes_down_with_its_database_is_its_victim(web_on, needs_db, risks):
    objects = [b.node("a", cpu="2"), b.node("b", cpu="8")]
    for key, node in (("shop/db", "a"), ("shop/web", web_on)):
        objects += [*b.running(b.deployment(key), node), b.service(key)]
    model = b.document("Model", needs=[{"from": "shop/Deployment/web", "to": "Service/db"}] if needs_db else [])
    result = gxsim.lose([*b.snapshot(*objects), model], "a", advise=False)
    outages = [impact for impact in result.impacts if impact.outage]
    records = EventRecords(outages, result.judged).all
    assert sorted(record.subject.name for record in records) == risks
    assert [str(record.cause.object) for record in records] == [str(record.subject) for record in records]
    assert {key for record in records for key in record.victims} == ({"shop/web"} if needs_db else set())
