"""The shipped scenario files: each asks a question, loads, and shows what it expects."""

from dataclasses import replace
from itertools import combinations

import pytest

from gxsim.analysis.questions.scenario.expectations import ExpectationResult
from gxsim.analysis.questions.scenario.simulate import simulate
from gxsim.loader.case import Case
from gxsim.loader.scenario.kinds import bundled_folder, incident_names, scenario_names
from tests.support.answers import assert_fits_screen, screen
from tests.support.loading import judge_expectations, scenario_case, scenario_result
from tests.support.sampling import in_turn, slow_except

NODES = ("srv1089618", "srv1089624", "srv1092158", "srv1117946")
NAMES = [name for name in scenario_names() if name not in incident_names()]  # incidents have their own tests

QUICK = ("gx/node-loss",)
WITHOUT_PHASES = ("gx/nodes-loss-", "gx/slow-network")  # pairs repeat the single losses; no node is silent
PLACED_BY_SEED = "gx/from-scratch"  # another seed may put the database on the node that fails
COSTLY = ("gx/improved-node-loss", "gx/disk-full", "gx/no-space", "gx/two-node-loss", "gx/noisy-neighbour")
MEASURED_ON_TRAFFIC = {"p99", "answered", "attempts"}
MEASURED_ON_LEDGERS = {"stood_still", "outbox", "projector_lag", "commit_p99", "applied_twice"}


@pytest.mark.slow_variations
@pytest.mark.parametrize("name", NAMES)
def test_a_scenario_begins_with_its_question(name: str) -> None:
    text = (bundled_folder() / f"{name.removeprefix('gx/')}.yaml").read_text(encoding="utf-8")
    first = text.splitlines()[0]
    assert first.endswith("?")
    assert first == f"# {scenario_case(name).scenario.question}"


@pytest.mark.slow_variations
@pytest.mark.parametrize("name", NAMES)
def test_a_scenario_is_named_like_its_file_and_ends_after_its_faults(name: str) -> None:
    scenario = scenario_case(name).scenario
    assert f"gx/{scenario.name}" == name
    assert scenario.expect
    for fault in scenario.faults:
        assert fault.at_s + (fault.duration_s or 0.0) < scenario.horizon_s


@pytest.mark.slow
def test_every_node_and_every_pair_of_nodes_is_lost_in_some_scenario() -> None:
    lost = set()
    for name in NAMES:
        case = scenario_case(name)
        if case.placement is not None:  # from scratch repeats a loss
            lost |= {fault.selector.nodes for fault in case.scenario.faults if fault.action == "node-stop"}
    assert lost == {(node,) for node in NODES} | set(combinations(NODES, 2)) | {tuple(NODES)}


def missed(verdicts: tuple[ExpectationResult, ...]) -> list[str]:
    return [f"{v.expectation.text}: observed {v.observed_text}" for v in verdicts if not v.holds]


def with_expected_data_plane(case: Case) -> Case:
    """The case without the traffic and the ledger that none of its expectations reads."""
    measures = {expectation.measure for expectation in case.scenario.expect}
    if measures & MEASURED_ON_LEDGERS:
        return case  # the ledger's commands may come from the traffic
    data_plane = ("traffic",) if measures & MEASURED_ON_TRAFFIC else ()
    return replace(case, scenario=replace(case.scenario, data_plane=data_plane))


@pytest.mark.parametrize("name", slow_except(QUICK, NAMES))
def test_a_scenario_meets_its_expectations_and_fits_the_screen(name: str) -> None:
    if name.startswith("gx/nodes-loss-"):  # test_data_plane.py simulates the whole day's ledger for one of the pairs
        result = simulate(with_expected_data_plane(scenario_case(name)))
    else:
        result = scenario_result(name)
    assert missed(result.verdicts) == []
    assert_fits_screen(screen(result))


@pytest.mark.slow
@pytest.mark.parametrize(
    "name",
    [name for name in NAMES if not name.startswith((*WITHOUT_PHASES, PLACED_BY_SEED, *COSTLY))] + in_turn(COSTLY, 0),
)
def test_expectations_do_not_hang_on_the_phases_of_leases_and_loops(name: str) -> None:
    """A second seed has other phases. A quick run tries it on a third of the costly scenarios."""
    assert missed(judge_expectations(with_expected_data_plane(scenario_case(name)).with_seed(2))) == []
