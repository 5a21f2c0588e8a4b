"""Programs and commands as users wrote them for 62371cf: they run today, and find what they look for."""

import json
import runpy
from collections.abc import Callable
from pathlib import Path
from xml.etree import ElementTree

import matplotlib.figure
import matplotlib.pyplot
import pytest
from typer.testing import CliRunner, Result

import gxsim
from gxsim.cli import app
from tests.released.offers import ROOT, world

HERE = Path(__file__).parent
Command = Callable[..., Result]


@pytest.fixture
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    world(tmp_path)
    monkeypatch.chdir(tmp_path)
    return tmp_path


@pytest.fixture
def command(folder: Path) -> Command:
    def run(line: str, text: str | None = None, code: int = 0) -> Result:
        answer = CliRunner().invoke(app, line.split(), input=text)
        assert answer.exit_code == code, answer.output
        return answer

    return run


# ---- in Python ------------------------------------------------------------------------------------------------------


@pytest.mark.slow
def test_a_run_is_read_by_its_attributes_and_its_tables(folder: Path) -> None:
    case, seconds = gxsim.load("scenario.yaml"), list[float]()
    assert isinstance(case, gxsim.Case)
    assert {"scenario.yaml", "model.yaml", "cluster.yaml"} <= set(case.digests)
    assert (case.scenario.horizon_s, len(case.scenario.faults), case.placement) == (600, 1, None)
    assert len(case.cluster.nodes) == len(case.model.populations) == 2

    result = gxsim.simulate(case, seed=3, progress=seconds.append)
    assert isinstance(result, gxsim.Result)
    assert (result.seed, result.provenance["seed"], result.passed, list(result.verdicts)) == (3, 3, True, [])
    assert all(0 <= second <= 600 for second in seconds)
    assert list(result.table("node_losses").node) == ["two"]
    services = result.tables["services"]
    assert (services.name, len(services), len(list(services.rows()))) == ("services", 2, 2)
    assert services.frame().set_index("service").none_s["default/back"] > 0
    assert result.services
    assert result.quorum
    assert result.assumptions
    assert result.timeline.horizon_s == 600
    assert isinstance(gxsim.figure(result), matplotlib.figure.Figure)


def test_a_verdict_says_what_was_expected_and_observed(folder: Path) -> None:
    text = Path("scenario.yaml").read_text().replace("spec:\n", "spec:\n  expect: [pending == 7]\n")
    Path("strict.yaml").write_text(text)
    result = gxsim.simulate("strict.yaml")
    assert (result.passed, result.verdicts[0].holds, result.verdicts[0].expectation.text) == (
        False,
        False,
        "pending == 7",
    )
    assert result.verdicts[0].observed is not None


@pytest.mark.slow
def test_files_of_a_run_are_where_they_were(folder: Path) -> None:
    written = gxsim.write(gxsim.simulate("scenario.yaml"), "report")
    names = {path.relative_to("report").as_posix() for path in written}
    assert {"report.html", "result.json", "tables/pods.csv", "tables/services.csv", "tables/quorum.csv"} <= names
    document = json.loads(Path("report/result.json").read_text())
    assert (document["apiVersion"], document["kind"], document["schemaVersion"]) == ("gxsim/v1alpha1", "Result", 1)


def test_a_capacity_report_adds_up(folder: Path) -> None:
    placed = gxsim.place(["cluster.yaml"], ["count=1,cpu=4,memory=8Gi,name=spare"])
    pods, nodes = placed.pods().frame(), placed.nodes().frame()
    assert placed.waiting == len(placed.refused()) == len(placed.unplaced()) == 0
    assert nodes.pods.sum() == len(pods) == 3
    assert nodes.allocatable_cpu_milli.sum() == placed.state.allocatable[:, 0].sum() == 20_000
    assert {(owner.namespace, owner.name) for owner in placed.state.owners} >= {("default", "front")}
    taken = gxsim.allocation(placed).frame()
    assert taken[taken.counting == "requests"].cpu_milli.sum() == nodes.requests_cpu_milli.sum()

    answer = gxsim.headroom("cluster.yaml", workload="default/back", max_limit=5, ignore_quota=True)
    assert isinstance(answer.name, str)
    assert {"now", "peak", "n-1"} <= set(answer.fits.frame().situation)
    assert set(answer.nodes.frame().node) == {"one", "two"}
    assert set(answer.domains.frame().value) == {"east", "west"}
    assert {"label", "value", "pods"} <= set(answer.domains.columns)
    assert answer.shapes.about


def test_every_loss_of_a_node_is_a_row(folder: Path) -> None:
    survival = gxsim.survive("cluster.yaml", sizes=(1,), most=2, jobs=1)
    assert set(survival.matrix.frame().query("loss == '1 node'").lost) == {"one", "two"}
    assert survival.asked["1 node"] == survival.possible["1 node"] == 2
    assert survival.survived <= len(survival.matrix)
    assert isinstance(survival.warnings, tuple)


def test_errors_have_a_path_and_a_problem(folder: Path) -> None:
    Path("wrong.yaml").write_text(Path("scenario.yaml").read_text().replace("horizon", "horizont"))
    with pytest.raises(gxsim.ScenarioError) as error:
        gxsim.load("wrong.yaml")
    assert "spec.horizont" in error.value.path
    assert "horizon" in error.value.problem
    assert issubclass(gxsim.InvariantError, Exception)


@pytest.mark.slow
@pytest.mark.parametrize("program", sorted(path.name for path in (HERE / "notebooks").glob("*.py")))
def test_a_released_notebook_runs(program: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(ROOT / "scenarios")
    matplotlib.pyplot.switch_backend("agg")
    runpy.run_path(str(HERE / "notebooks" / program))
    matplotlib.pyplot.close("all")


# ---- on the command line --------------------------------------------------------------------------------------------


@pytest.mark.slow
def test_a_nightly_job_finds_its_files_and_exit_codes(command: Command) -> None:
    assert command("--version").stdout.startswith("gxsim ")
    command("run scenario.yaml --quiet")
    assert {"report.html", "result.json", "tables"} <= {path.name for path in Path("out/scenario").iterdir()}
    command("run scenario.yaml --no-report --out kept --seed 5 -v")
    assert not Path("kept/report.html").exists()
    assert command("run scenario.yaml --json --seed 5").stdout == Path("kept/result.json").read_text()


def test_manifests_come_from_standard_input_and_have_variables(command: Command) -> None:
    text = Path("cluster.yaml").read_text().replace("namespace: default", "namespace: ${TEAM}")
    tables = json.loads(command("place -f - --set-var TEAM=blue -o json", text).stdout)["tables"]
    assert {pod.partition("/")[0] for pod in tables["placement"]["columns"]["pod"]} == {"blue"}
    assert "| front | 2 | one, two |" in command("place -f cluster.yaml --seed 3 --output markdown").stdout


def test_a_gate_reads_the_baseline_of_the_release(command: Command) -> None:
    line = f"bench suite.yaml --baseline {HERE / 'files' / 'baseline.json'} --no-speed --only small"
    answer = command(f"{line} --junit gate.xml --markdown gate.md -o json")
    assert {"gate", "figures"} <= set(json.loads(answer.stdout)["tables"])
    assert ElementTree.parse("gate.xml").getroot().tag == "testsuite"
    assert "|" in Path("gate.md").read_text()
