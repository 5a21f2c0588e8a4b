"""Without Node objects, ``lose`` finds the same immediate outages and claims nothing about recovery."""

import json
from pathlib import Path

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.cli import app
from gxsim.simulation.dependencies.propagation import FAILS, STATES
from tests.support import builders as b

NODES = b.snapshot(*(b.node(name, labels={"pool": "apps"}) for name in "abcd"))
WEB = b.container(cpu="1", env=[{"name": "DB_HOST", "value": "db"}])
OBJECTS = b.snapshot(
    *b.running(b.deployment("shop/web", containers=[WEB]), on="bc"),
    *b.running(b.stateful_set("shop/db"), on="a"),
    *b.running(b.deployment("jobs/worker"), on="c"),
    *b.running(b.daemon_set("shop/agent", pod_spec={"nodeSelector": {"pool": "apps"}}), on="abcd"),
    *(b.service(f"shop/{name}") for name in ("web", "db", "agent")),
    b.pod(
        "kube-system/kube-apiserver-d",
        "d",
        owner=b.owner_reference("Node", "d"),
        labels={"component": "kube-apiserver", "tier": "control-plane"},
        containers=[b.container("kube-apiserver", "kube-apiserver:v1.33.0", command=["kube-apiserver"])],
    ),
)


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return b.write_list(tmp_path / "cluster.json", OBJECTS)


@pytest.mark.slow_variations
@pytest.mark.parametrize("targets", ["a", "b", "c", "d", "b c", "sts/db"])
def test_outages_match_the_full_simulation(path: Path, targets: str) -> None:
    full = gxsim.lose(b.write_list(path.with_name("full.json"), NODES + OBJECTS), targets.split(), advise=False)
    impact = gxsim.lose(path, targets.split())
    down = {outage.name for outage in full.outages}
    assert {row.object for row in impact.failing_objects.records() if row.state == STATES[FAILS]} == down
    assert set(impact.failing_objects.columns["object"]) == down | set(full.failing_objects.columns["object"])
    assert impact.services.columns["fewest_answering"] == full.services.columns["fewest_answering"]
    assert impact.verdict == (Verdict.OUTAGE if full.is_outage else Verdict.UNKNOWN)


def test_durations_are_unknown(path: Path) -> None:
    result = CliRunner().invoke(app, ["lose", "a", "--for", "1h", "-f", str(path), "-o", "rows"])
    answer = json.loads(result.stdout)
    downtimes_s = {row["service"]: row["none_s"] for row in answer["tables"]["services"]}
    assert (result.exit_code, answer["recovery"]) == (1, "unknown")
    assert downtimes_s == {"shop/agent": 0, "shop/db": None, "shop/web": 0}
    assert {row["failing_s"] for row in answer["tables"]["failing"]} == {None}
    assert answer["verdict"] == "outage"


def test_a_namespace_limits_the_answer(path: Path) -> None:
    tables = [gxsim.lose(path, "c", namespace=name).failing_objects for name in ("shop", "jobs")]
    assert [table.columns["object"] for table in tables] == [[], ["jobs/worker"]]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    "command", ["headroom", "place", "drain a", "survive --score", "size", "lose zone/a", "lose a --scale deploy/web=3"]
)
def test_questions_that_need_nodes_get_no_answer(path: Path, command: str) -> None:
    with pytest.raises(gxsim.ScenarioError, match=r"(?i)nodes"):
        CliRunner().invoke(app, [*command.split(), "-f", str(path)], catch_exceptions=False)
