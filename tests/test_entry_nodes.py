"""The graph's time without an entry, held against the played requests."""

from pathlib import Path
from typing import Any

import pytest

from gxsim.dependencies.graph import PATH, Vertex
from gxsim.dependencies.health import Health
from gxsim.dependencies.states import FAILS
from gxsim.observe.health import failing_table
from gxsim.report.failing import for_how_long, lost_requests
from gxsim.rng import Streams
from gxsim.study.simulate import simulate
from gxsim.traffic.run import run_traffic
from gxsim.traffic.tally import ANSWERED
from tests.small_world import EAST, path, small_world

EASTERNERS = {"name": "east", **EAST, "edge": "one", "rate": 20, "clients": 100, "source": "chosen"}
PROXY = {"name": "proxy", "nodes": ["one", "two"], "source": "chosen"}
DNS = {"name": "shop.example", "ttl": "0s", "change": "2m", "source": "chosen"}


def lose_one(folder: Path, **model: Any) -> tuple[Health, str, float]:
    """Health, first clause and share of failed requests where the node without the back end is away for 5m of 10m."""
    paths = [path("page", ["proxy", "default/back"])]
    case = small_world(folder, loss=("one", "100s", "300s"), paths=paths, **model)
    health = Health(simulate(case).timeline, case.model)
    tally = run_traffic(case.model, health.timeline, Streams(1), health=health).tally
    failed = 1 - tally.outcomes[:, ANSWERED].sum() / tally.sent.sum()
    return health, lost_requests(failing_table(health, 0.0), case.model, for_how_long), failed


@pytest.mark.parametrize(
    ("model", "failing_s"),
    [({}, 300), ({"dns": DNS}, 120), ({"edges": [{**PROXY, "healthCheck": {"interval": "10s", "failures": 4}}]}, 30)],
    ids=["nothing moves them", "DNS", "health check"],
)
def test_a_path_fails_for_as_long_as_the_played_requests_of_its_only_entry(
    tmp_path: Path, model: dict[str, Any], failing_s: float
) -> None:
    health, clause, failed = lose_one(tmp_path, populations=[EASTERNERS], **model)
    outages = [one for one in health.intervals(Vertex(PATH, "", "page")) if one.state == FAILS]
    assert [(one.from_s, one.to_s) for one in outages] == [(100, 100 + failing_s)]
    assert failed == pytest.approx(failing_s / 600, abs=0.015)
    assert clause.endswith("as users come in through one")


def test_the_share_of_users_behind_a_lost_entry_is_that_of_the_played_requests(tmp_path: Path) -> None:
    others = {**EASTERNERS, "name": "west", "edge": "two", "rate": 60}
    _, clause, failed = lose_one(tmp_path, populations=[EASTERNERS, others])
    assert clause == "the users of east (25% of the requests) get no answer for 5m, as they come in through one"
    assert failed == pytest.approx(0.25 * 300 / 600, abs=0.015)
