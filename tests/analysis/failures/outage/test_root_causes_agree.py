"""``run``, ``lose``, ``survive`` and ``explain`` report the same Services with the same root causes."""

from collections.abc import Iterator
from dataclasses import replace

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import CompletedRun, RunSpec, SimulationStart, node_stop_fault, simulate_failures
from tests.support.paths import SHARED

USERS = SHARED / "review/cases/users"


def causes(rows) -> dict[str, tuple[str, str]]:
    return {row["object"]: (row["state"], row["first_cause"]) for row in rows if row["kind"] == "Service"}


@pytest.fixture
def shared_futures(monkeypatch: pytest.MonkeyPatch) -> None:
    """Questions about the Services of one run need not play it again for each."""
    futures: dict[str, list[CompletedRun]] = {}

    def play_once(start: SimulationStart, changes: tuple, losses: list[RunSpec], **options) -> Iterator[CompletedRun]:
        asked = repr((changes, losses, options))
        if asked not in futures:
            futures[asked] = list(simulate_failures(start, changes, losses, **options))
        return iter(futures[asked])

    monkeypatch.setattr("gxsim.commands.capacity.explain.explain_failure.simulate_failures", play_once)


@pytest.mark.slow
@pytest.mark.usefixtures("shared_futures", "few_scheduling_orders")
@pytest.mark.parametrize(
    "files", [["gx"], [USERS / name for name in ("cluster.yaml", "rs.yaml", "pods.yaml")]], ids=["gx", "users"]
)
def test_the_loss_of_each_node_has_one_answer(files: list) -> None:
    if files != ["gx"] and not USERS.is_dir():
        pytest.skip("the cases of the review are not beside the project")
    case = gxsim.load(files)
    survival, failing = gxsim.survive(case, sizes=1, horizon_s="20m", score=False, advise=False), 0
    for node in case.cluster.nodes:
        scenario = replace(
            case.scenario,
            faults=(node_stop_fault([node.name], 60.0, None),),
            horizon_s=1200.0,
            data_plane=(),
            expect=(),
        )
        lost = replace(case, scenario=scenario)
        in_run = causes(gxsim.run(lost, advise=False).tables["failing"].rows())
        explained = {name: gxsim.explain(lost, f"svc/{name}") for name in in_run}
        assert causes(gxsim.lose(case, node.name, advise=False).tables["failing"].rows()) == in_run
        assert {
            row["object"]: ("may fail" if row["effect"] == "at_risk" else "fails", row["first_cause"])
            for row in survival.tables["impacts"].rows()
            if (row["failure"], row["kind"]) == (node.name, "Service") and row["first_cause"]
        } == in_run
        assert {name: (answer.state, answer.first_cause) for name, answer in explained.items()} == in_run
        assert {cause for _, cause in in_run.values()} <= {f"Node/{node.name}"}
        failing += len(in_run)
    assert failing
