"""Output, written files and exit codes of the command line."""

import errno
import json
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

import pytest
import typer

import gxsim
from gxsim import cli
from gxsim.cli import _error_lines
from gxsim.cli.common.crash_report import write_report
from gxsim.errors import InvariantError, ScenarioError, combine_errors
from gxsim.util.output_record import RECORD
from tests.support.loading import two_scheduling_orders
from tests.support.paths import ROOT

NODE_LOSS = ROOT / "scenarios" / "node-loss.yaml"
COMMAND = (sys.executable, "-m", "gxsim")

SCENARIO = """\
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: shop}
spec:
  manifests: [shop]
"""
SHOP = """\
apiVersion: v1
kind: Node
metadata: {name: node-0, labels: {kubernetes.io/hostname: node-0}}
status: {allocatable: {cpu: "4", memory: 8Gi, pods: "110"}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers: [{name: c, image: web, resources: {requests: {cpu: 500m, memory: 1Gi}}}]
"""
EXPLODE = "{kind: NodeChaos, action: node-explode}"
STOP_NODE_9 = "{kind: NodeChaos, action: node-stop, selector: {nodes: [node-9]}}"
MODEL = "apiVersion: gxsim/v1alpha1\nkind: Model\nspec:\n  usages: []\n"
Run = Callable[..., tuple[int, str, str]]


@pytest.fixture
def shop(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A folder to work in, with the manifests of a small shop and a scenario about it."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("COLUMNS", "100")
    (tmp_path / "shop").mkdir()
    (tmp_path / "shop" / "web.yaml").write_text(SHOP)
    (tmp_path / "quiet.yaml").write_text(SCENARIO)
    return tmp_path


@pytest.fixture
def run(shop: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Run:
    """Run the command line there; returns exit code, standard output and standard error."""

    def command(*arguments: str) -> tuple[int, str, str]:
        monkeypatch.setattr(sys, "argv", ["gxsim", *arguments])
        with pytest.raises(SystemExit) as ended:
            cli.main()
        printed = capsys.readouterr()
        return int(ended.value.code or 0), printed.out, printed.err

    return command


# ---- what is wrong with the input ------------------------------------------------------------------------------------

# The files, the command, the place of the error, and a part of its message.
WRONG: dict[str, tuple[dict[str, str | bytes], str, str, str]] = {
    "a bundled name that is not there": (
        {},
        "run gx/node-los",
        "gx/node-los",
        "'gx/node-loss'",
    ),
    "a file that is not there": (
        {},
        "place -f quite.yaml",
        "quite.yaml",
        "'quiet.yaml'",
    ),
    "text that is no YAML": (
        {"x.yaml": "a: [1, 2\nb: }"},
        "run x.yaml",
        "x.yaml:2",
        "YAML",
    ),
    "a key given twice": (
        {"x.yaml": f"{SCENARIO}  horizon: 1h\n  horizon: 2h\n"},
        "run x.yaml",
        "x.yaml:7",
        "'horizon'",
    ),
    "a field nobody knows": (
        {"x.yaml": f"{SCENARIO}  horizont: 1h\n"},
        "run x.yaml",
        "x.yaml:6: spec.horizont",
        "'horizon'",
    ),
    "a number without its unit": (
        {"x.yaml": f"{SCENARIO}  horizon: 20\n"},
        "run x.yaml",
        "x.yaml:6: spec.horizon",
        "20",
    ),
    "a time of day past midnight": (
        {"x.yaml": f"{SCENARIO}  clock: '25:00'\n"},
        "run x.yaml",
        "x.yaml:6: spec.clock",
        "'25:00'",
    ),
    "an action nobody knows": (
        {"x.yaml": f"{SCENARIO}  faults: [{EXPLODE}]\n"},
        "run x.yaml",
        "x.yaml:6: spec.faults[0].action",
        "'node-reboot'",
    ),
    "a node that is not there": (
        {"x.yaml": f"{SCENARIO}  faults: [{STOP_NODE_9}]\n"},
        "run x.yaml",
        "x.yaml:6: spec.faults[0].selector.nodes[0]",
        "'node-0'",
    ),
    "a measure nobody knows": (
        {"x.yaml": f"{SCENARIO}  expect: ['pendin == 0']\n"},
        "run x.yaml",
        "x.yaml:6: spec.expect[0]",
        "'pending'",
    ),
    "a model with a field nobody knows": (
        {"x.yaml": f"{SCENARIO}  model: m.yaml\n", "m.yaml": MODEL},
        "run x.yaml",
        "m.yaml:4: spec.usages",
        "'usage'",
    ),
    "a kind that no API has": (
        {"x.yaml": SHOP.replace("kind: Deployment", "kind: deployment")},
        "place -f x.yaml",
        "x.yaml:7: kind",
        "Deployment",
    ),
    "a folder without a file": (
        {"empty/README": ""},
        "place -f empty",
        "empty",
        ".yaml",
    ),
    "text that is no JSON": (
        {"x.json": '{"apiVersion": "v1",'},
        "place -f x.json",
        "x.json:1",
        "again",
    ),
    "bytes that are no text": (
        {"x.yaml": b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR"},
        "run x.yaml",
        "x.yaml",
        "UTF-8",
    ),
    "a list where a scenario belongs": (
        {"x.yaml": "- 1\n- 2\n"},
        "run x.yaml",
        "x.yaml:1",
        "list",
    ),
    "pods and no node": (
        {"x.yaml": SHOP.partition("---")[2]},
        "place -f x.yaml",
        "x.yaml",
        "--node-shape",
    ),
    "a node shape without memory": (
        {},
        "place -f shop --node-shape cpu=4",
        "--node-shape cpu=4",
        "memory",
    ),
    "a pod that is not there": (
        {},
        "explain shop/wep -f shop",
        "shop/wep",
        "'shop/web'",
    ),
    "an output folder that is a file": (
        {},
        "run quiet.yaml --out quiet.yaml",
        "quiet.yaml",
        "folder",
    ),
}


@pytest.mark.slow_variations
@pytest.mark.parametrize("case", WRONG)
def test_bad_input_is_one_line_that_says_what_to_write_instead(run: Run, shop: Path, case: str) -> None:
    texts, arguments, place, detail = WRONG[case]
    for name, text in texts.items():
        (shop / name).parent.mkdir(exist_ok=True)
        (shop / name).write_bytes(text if isinstance(text, bytes) else text.encode())
    code, out, err = run(*arguments.split())
    assert (code, out, err.count("\n")) == (2, "", 1)
    assert err.startswith(f"error: {place}: ")
    assert detail in err.removeprefix(f"error: {place}: ")


@pytest.mark.parametrize("arguments", [["frobnicate"], ["run"], ["run", "--sed", "4", "quiet.yaml"], ["run", "a", "b"]])
def test_wrong_usage_ends_with_two(run: Run, arguments: list[str]) -> None:
    code, out, err = run(*arguments)
    assert (code, out) == (2, "")
    assert "Usage: " in err or "SCENARIO" in err


def test_a_fault_of_gxsim_itself_is_one_line_and_a_report_without_the_input(
    run: Run, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    def broken(*_: object, **__: object) -> None:
        raise KeyError("node-of-a-customer")

    monkeypatch.setattr("gxsim.cli.commands.place.place_pods", broken)
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    Path("my shop.yaml").write_text("{apiVersion: v1, kind: Node, metadata: {name: node-of-a-customer}}")
    code, out, err = run("place", "-f", "my shop.yaml", "--set-var", "PASSWORD=secret")
    (report,) = tmp_path.glob("gxsim-*.txt")
    assert (code, out) == (70, "")
    assert err.count("\n") == 1
    assert all(part in err for part in ("KeyError: 'node-of-a-customer'", gxsim.__version__, str(report)))
    text = report.read_text()
    assert "\n  gxsim place -f 'my shop.yaml' --set-var PASSWORD=GXSIM_REDACTED\n" in text
    assert "--anonymise --names names.json -f 'my shop.yaml'\n" in text
    assert re.search(r"gxsim\.cli\.commands\.place:\d+ place\n  tests\.cli\.test_cli:\d+ broken\n", text)
    assert "customer" not in text


@pytest.mark.parametrize("has_report", [True, False])
def test_a_crash_while_building_the_command_line_is_not_an_outage(run, monkeypatch, tmp_path, has_report):
    def broken(*_):
        raise KeyError("filename")

    monkeypatch.setattr(cli, "build_app", broken)
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    if not has_report:
        monkeypatch.setattr("gxsim.cli.common.crash_report.write_report", broken)
    code, out, err = run("survive", "-f", "gx")
    assert (code, out) == (70, "")
    assert "KeyError" in err
    assert len(list(tmp_path.glob("gxsim-*.txt"))) == has_report


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("command", "saved"),
    [
        ("survive -fcluster.json", [["cluster.json"]]),
        ("survive --filename=a.json -f b.json --jobs 3", [["a.json", "b.json"]]),
        ("run gx/node-loss -f a.json", [["a.json"]]),
        ("forecast manifests.yaml", [["manifests.yaml"]]),
        ("diff a.json b.json -f nodes.yaml", [["nodes.yaml", "a.json"], ["nodes.yaml", "b.json"]]),
        ("validate before.json after.json", [["before.json"], ["after.json"]]),
        ("run scenario.yaml", []),  # it names further files
        ("run -f scenario.yaml", []),
        ("bench suite.yaml", []),
        ("snapshot cluster.json", []),  # the running cluster, where it has just failed
        ("--version", []),
    ],
)
def test_the_report_of_a_fault_says_how_to_save_the_same_input(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, command: str, saved: list[list[str]]
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    Path("scenario.yaml").write_text(SCENARIO)
    Path("manifests.yaml").write_text("kind: Node\nmetadata: {name: a}\n")
    text = Path(write_report(ValueError(), command.split(), lambda: cli.app)).read_text()
    commands = re.findall(r"gxsim snapshot \S+ --anonymise --names names.json(.*)", text)
    assert [re.findall(r" -f (\S+)", options) for options in commands] == saved


@pytest.mark.slow_variations
@pytest.mark.parametrize("option", ["--set ", "--set=", "--set-var ", "--set-var="])
def test_the_report_of_a_fault_has_no_value_that_may_be_secret(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, option: str
) -> None:
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    command = f"whatif -f a.json {option}PASSWORD=a=b -v"
    text = Path(write_report(ValueError(), command.split(), lambda: cli.app)).read_text()
    assert f"\n  gxsim whatif -f a.json {option}PASSWORD=GXSIM_REDACTED -v\n" in text


@pytest.mark.parametrize(
    ("error", "code", "said"),
    [
        (InvariantError("requested differs"), 70, "requested differs"),
        (PermissionError(13, "Permission denied", "web.yaml"), 2, "web.yaml: Permission denied\n"),
        (MemoryError(), 2, "memory"),
        (OSError(errno.EMFILE, "Too many open files", "/dev/shm/x"), 2, "open files"),
    ],
)
def test_no_traceback_reaches_a_user(
    run: Run, monkeypatch: pytest.MonkeyPatch, tmp_path: Path, error: Exception, code: int, said: str
) -> None:
    def broken() -> None:
        raise error

    monkeypatch.setattr(cli, "build_app", lambda names: broken)
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    ended, _, err = run()
    assert (ended, err.count("\n")) == (code, 1)
    assert err.startswith("error: ")
    assert said in err


# ---- run ------------------------------------------------------------------------------------------------------------


@pytest.mark.slow
def test_run_gives_a_verdict_and_says_where_the_files_are(run: Run, shop: Path) -> None:
    code, out, err = run("run", "quiet.yaml")
    assert (code, err) == (0, "")
    assert out.startswith("OK ")
    assert "out/shop/" in out
    assert sorted(path.name for path in (shop / "out" / "shop").iterdir()) == [
        RECORD,
        "report.html",
        "result.json",
        "tables",
    ]


def test_json_is_all_that_is_printed_and_nothing_is_written(run: Run, shop: Path) -> None:
    code, out, err = run("run", "quiet.yaml", "-o", "json", "--seed", "5")
    found = json.loads(out)
    assert (code, err) == (0, "")
    assert (found["kind"], found["metadata"], found["provenance"]["seed"]) == ("Result", {"name": "shop"}, 5)
    assert not (shop / "out").exists()


def test_a_failed_expectation_ends_with_one(run: Run, shop: Path) -> None:
    (shop / "strict.yaml").write_text(f"{SCENARIO}  expect: [moved == 3, pending == 0]\n")
    code, out, err = run("run", "strict.yaml", "-q", "--no-report")
    assert (code, out.split()[0], out.count("\n"), err) == (1, "WARNING", 1, "")
    assert ("moved == 3" in out, "pending == 0" in out) == (True, False)


def test_no_report_draws_no_page(run: Run, shop: Path) -> None:
    run("run", "quiet.yaml", "-q", "--no-report", "--out", "here")
    assert sorted(path.name for path in (shop / "here").iterdir()) == [RECORD, "after.json", "result.json", "tables"]


@pytest.mark.slow
@two_scheduling_orders()
def test_the_documented_node_loss_gives_the_same_bytes_twice(run: Run, shop: Path) -> None:
    for name in ("one", "two"):
        code, out, _ = run("run", str(NODE_LOSS), "--out", name, "-q")
        assert (code, out.startswith("OUTAGE ")) == (0, True)
    files = sorted(path.relative_to(shop / "one") for path in (shop / "one").rglob("*") if path.is_file())
    assert {Path("report.html"), Path("result.json"), Path("tables/pods.csv")} < set(files)
    assert all((shop / "one" / name).read_bytes() == (shop / "two" / name).read_bytes() for name in files)


@pytest.mark.slow
def test_a_bundled_scenario_runs_by_its_name(run: Run) -> None:
    sources = "gx/node-loss-srv1117946", str(NODE_LOSS.with_stem("node-loss-srv1117946"))
    by_name, by_path = (run("run", source, "-o", "json", "--no-advise") for source in sources)
    assert by_name[:2] == (0, by_path[1])


@pytest.mark.slow
def test_scenarios_lists_every_bundled_one_with_its_question(run: Run) -> None:
    code, out, _ = run("scenarios", "-o", "rows")
    asked = {row["scenario"]: row["question"] for row in json.loads(out)["tables"]["scenarios"]}
    assert code == 0
    assert set(asked) == {f"gx/{path.stem}" for path in (ROOT / "scenarios").glob("*.yaml")} - {"gx/gx"}
    assert all(question.endswith("?") for question in asked.values())


# ---- place, explain, diff -------------------------------------------------------------------------------------------


def test_place_names_the_node_of_each_pod(run: Run) -> None:
    code, out, _ = run("place", "-f", "shop", "-o", "json")
    columns = json.loads(out)["tables"]["placement"]["columns"]
    assert (code, columns["workload"], columns["node"]) == (0, ["shop/web"] * 2, ["node-0"] * 2)


def test_a_pending_pod_ends_with_one_and_names_the_resource(run: Run, shop: Path) -> None:
    (shop / "shop" / "web.yaml").write_text(SHOP.replace("500m", "3"))
    code, out, _ = run("place", "-f", "shop", "--node-shape", "name=small,cpu=1,memory=1Gi", "-o", "markdown")
    assert code == 1
    assert "❌ Pending" in out
    assert "cpu" in out.lower()


def test_a_pod_that_a_quota_refuses_ends_with_one(run: Run, shop: Path) -> None:
    quota = "apiVersion: v1\nkind: ResourceQuota\nmetadata: {name: small, namespace: shop}\nspec: {hard: {pods: '1'}}\n"
    (shop / "shop" / "quota.yaml").write_text(quota)
    code, out, _ = run("place", "-f", "shop", "-o", "json")
    refused = json.loads(out)["tables"]["refused"]["columns"]
    assert (code, refused["missing"]) == (1, [1])
    assert "exceeded quota: small, requested: pods=1, used: pods=1, limited: pods=1" in refused["why"][0]


def test_explain_says_why_not(run: Run, shop: Path) -> None:
    shapes = ("--node-shape", "count=2,name=small,cpu=100m,memory=8Gi")
    code, out, _ = run("explain", "web", "-f", "shop", *shapes, "-o", "json")
    found = json.loads(out)
    columns = found["tables"]["explain"]["columns"]
    assert (code, found["chosen"], columns["node"]) == (0, "node-0", ["node-0", "small-0", "small-1"])
    assert columns["reasons"] == ["", "Insufficient cpu", "Insufficient cpu"]
    assert run("explain", "web", "small-1", "-f", "shop", *shapes)[0] == 1


@pytest.mark.slow
def test_diff_shows_what_moved_and_what_that_costs(run: Run, shop: Path) -> None:
    (shop / "more").mkdir()
    (shop / "more" / "web.yaml").write_text(SHOP.replace("replicas: 2", "replicas: 9"))
    assert run("diff", "shop", "shop")[0] == 0
    code, out, _ = run("diff", "shop", "more", "-o", "json")
    tables = json.loads(out)["tables"]
    assert code == 1
    assert tables["moves"]["columns"] == {
        "workload": ["shop/web", "shop/web"],
        "kind": ["Deployment", "Deployment"],
        "pod": ["", ""],
        "old": ["", ""],
        "new": ["Pending", "node-0"],
        "pods": [1, 6],
    }
    assert tables["survival"]["columns"]["new_pending"] == [8]


# ---- validate -------------------------------------------------------------------------------------------------------


@pytest.mark.slow
def test_validate_says_how_well_each_family_agrees(run: Run) -> None:
    recordings = sorted(
        (ROOT / "tests" / "truth" / "scheduler").glob("*.json.gz"), key=lambda path: path.stat().st_size
    )
    code, out, _ = run("validate", *map(str, recordings[:5]), "-o", "json")
    family = json.loads(out)["families"]["scheduler"]
    assert code == 0
    assert family["checks"] >= family["agreed"] >= family["bound"] * family["checks"] > 0


# ---- behaviour of a good citizen ------------------------------------------------------------------------------------


@pytest.mark.slow
def test_the_version_is_printed() -> None:
    said = subprocess.run([*COMMAND, "--version"], capture_output=True, text=True)
    assert said.stdout == f"gxsim {gxsim.__version__}\n"


@pytest.mark.slow
def test_the_first_screen_of_the_help_says_how_to_begin(run: Run) -> None:
    code, out, _ = run("--help")
    assert code == 0
    assert any(line.strip().startswith("gxsim ") for line in out.splitlines()[:24])


@pytest.mark.slow_variations
@pytest.mark.parametrize("name", [command.name or command.callback.__name__ for command in cli.app.registered_commands])
def test_the_help_prints_all_that_is_written(run: Run, monkeypatch: pytest.MonkeyPatch, name: str) -> None:
    monkeypatch.setenv("COLUMNS", "80")
    printed = "".join(run(name, "--help-all")[1].split())
    command = typer.main.get_command(cli.build_app([name])).commands[name]
    for parameter in command.params:
        assert "".join((parameter.help or "").split()) in printed or parameter.name == "help_all"


def test_nodes_that_the_input_lacks_can_be_given_to_every_command_that_answers_from_a_cluster() -> None:
    for name, command in typer.main.get_command(cli.app).commands.items():
        options = {parameter.name for parameter in command.params}
        assert "filename" not in options or "node_shapes" in options or name == "snapshot", name


@pytest.mark.slow
def test_a_closed_pipe_ends_quietly() -> None:
    shell = f"{sys.executable} -m gxsim scenarios | head -n 1"
    ended = subprocess.run(["sh", "-c", shell], capture_output=True, text=True)
    assert ended.stdout.count("\n") == 1
    assert ended.stderr == ""


@pytest.mark.slow
@pytest.mark.parametrize("output", ["table", "json"])
def test_a_closed_pipe_is_no_failed_expectation(output: str) -> None:
    reading, writing = os.pipe()
    os.close(reading)
    command = [sys.executable, "-m", "gxsim", "scenarios", "-o", output]
    ended = subprocess.run(command, stdout=writing, stderr=subprocess.PIPE, check=False)
    os.close(writing)
    assert (ended.returncode, ended.stderr) == (141, b"")


@pytest.mark.slow
def test_a_command_needs_no_standard_output() -> None:
    shell = f"{sys.executable} -m gxsim scenarios >&-"
    ended = subprocess.run(["sh", "-c", shell], capture_output=True, text=True, check=False)
    assert (ended.returncode, ended.stderr) == (0, "")


@pytest.mark.slow
@pytest.mark.skipif(not Path("/dev/full").exists(), reason="needs /dev/full")
@pytest.mark.parametrize("output", ["table", "json"])
def test_a_full_disk_behind_standard_output_is_said(output: str) -> None:
    with open("/dev/full", "w") as full:
        command = [sys.executable, "-m", "gxsim", "scenarios", "-o", output]
        ended = subprocess.run(command, stdout=full, stderr=subprocess.PIPE, text=True, check=False)
    assert (ended.returncode, ended.stderr) == (2, "error: standard output: No space left on device\n")


def test_an_interrupt_ends_with_a_word(run: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    def interrupted(*_: object, **__: object) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr("gxsim.commands.failures.run.run.simulate", interrupted)
    assert run("run", "quiet.yaml") == (130, "", "Stopped.\n")


@pytest.mark.slow
@pytest.mark.skipif(sys.platform == "win32", reason="Windows has no SIGTERM")
def test_sigterm_ends_a_command_as_an_interrupt_does() -> None:
    with subprocess.Popen([*COMMAND, "place", "-f", "-"], stdin=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        assert process.stdin is not None
        process.stdin.write(b"# manifests follow\n" * 20_000)  # more than a pipe holds: the command has begun to read
        process.terminate()
        assert process.communicate()[1] == b"Stopped.\n"
    assert process.returncode == 143


@pytest.mark.slow
@pytest.mark.skipif(sys.platform == "win32", reason="Windows has no SIGTERM")
@pytest.mark.parametrize(
    "place",
    ["typer.main.get_command", "gxsim.cli.Help.parse_args", "gxsim.analysis.questions.scenario.simulate.simulate"],
    ids=["before the options", "in the options", "in the command"],
)
def test_sigterm_has_its_own_exit_code_wherever_it_comes(tmp_path: Path, place: str) -> None:
    """Also within an exec(), as which Python runs the definition of a dataclass: it matters to ``python -m``."""
    program = f"""
import os, signal, unittest.mock, typer.main, gxsim.cli, gxsim.analysis.questions.scenario.simulate
def stop(*_, **__):
    exec("os.kill(os.getpid(), signal.SIGTERM)")
with unittest.mock.patch({place!r}, stop):
    gxsim.cli.main()
"""
    (tmp_path / "stopped.py").write_text(program)
    command = [sys.executable, "-m", "stopped", "run", "gx/node-loss", "-o", "json"]
    ended = subprocess.run(command, capture_output=True, text=True, check=False, cwd=tmp_path)
    assert (ended.returncode, ended.stdout, ended.stderr) == (143, "", "Stopped.\n")


@pytest.mark.slow
@pytest.mark.skipif(sys.platform == "win32", reason="Windows has no SIGTERM")
def test_sigterm_stops_a_command_though_it_comes_in_a_callback_of_c_code() -> None:
    program = """
import ctypes, signal, time, unittest.mock, gxsim.cli
def stop(*_, **__):
    ctypes.CFUNCTYPE(None)(lambda: signal.raise_signal(signal.SIGTERM))()
    while True:
        time.sleep(0.01)
with unittest.mock.patch("gxsim.cli.Help.parse_args", stop):
    gxsim.cli.main()
"""
    ended = subprocess.run([sys.executable, "-c", program, "run"], capture_output=True, text=True, timeout=60)
    assert (ended.returncode, ended.stdout, ended.stderr) == (143, "", "Stopped.\n")


@pytest.mark.parametrize(
    "arguments",
    [
        ["run", "gx/node-loss", "--out", ""],
        ["run", "gx/node-loss", "--out="],
        ["lose", "node", "-f", ""],
        ["lose", "node", "-f", "cluster.json", "--out", ""],
        ["diff", "old", ""],
        ["paths", "gx/node-loss", "--plot", ""],
        ["snapshot", "-f", "", "-"],
        ["validate", ""],
    ],
)
def test_an_empty_path_is_refused(arguments: list[str], run: Run, shop: Path) -> None:
    code, _, error = run(*arguments)
    assert code == 2
    assert "expected a path" in error
    assert sorted(path.name for path in shop.iterdir()) == ["quiet.yaml", "shop"]


@pytest.mark.slow
def test_a_terminal_without_a_character_shows_its_escape(shop: Path) -> None:
    environment = {**os.environ, "PYTHONIOENCODING": "latin-1", "PYTHONPATH": str(ROOT)}
    command = [*COMMAND, "lose", "worker-1", "-f", str(ROOT / "docs/example/shop.yaml")]
    ended = subprocess.run(command, cwd=shop, env=environment, capture_output=True, check=False)
    assert ended.returncode == 1
    assert ended.stdout.startswith(b"OUTAGE")
    assert b"\\u2192" in ended.stdout


@pytest.mark.slow
def test_the_log_of_matplotlib_is_not_printed() -> None:
    """It says where the cache of fonts could not be written, in a container of a user without a home."""
    program = """
import logging, sys
import gxsim.commands.failures.run.report.page.plots
assert "matplotlib" not in sys.modules
logging.getLogger("matplotlib.font_manager").warning("Could not save")
"""
    ended = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=False, cwd=ROOT)
    assert (ended.returncode, ended.stdout, ended.stderr) == (0, "", "")


def test_a_repeated_input_error_is_stated_once_with_all_its_places():
    problems = {"a.yaml:1": "not a number", "a.yaml:2": "unknown field", "a.yaml:3": "not a number"}
    error = combine_errors(ScenarioError(path, problem) for path, problem in problems.items())
    lines = ["error: a.yaml:1: not a number", "  also a.yaml:3", "error: a.yaml:2: unknown field"]
    assert list(_error_lines(error)) == lines
