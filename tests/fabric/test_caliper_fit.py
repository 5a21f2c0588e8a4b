"""``gxsim ledger --fit``: parsing Caliper reports, classifying their rounds, and the fitted costs."""

import html
import json
import re
from dataclasses import replace
from pathlib import Path

import pytest
import yaml
from typer.testing import CliRunner

from gxsim.cli import app
from gxsim.errors import ScenarioError
from gxsim.fabric.caliper import CaliperReport, CaliperRound, RoundConfig, read_report
from gxsim.fabric.caliper_fit import CAPACITY, LOWER_BOUND, NOTHING, QUERY, CaliperFit, fit_report
from gxsim.fabric.capacity import COMMIT, cost_range, stage_limits, with_cost_scale
from gxsim.fabric.channel import Channel
from gxsim.fabric.sharing import share_peer_resources
from gxsim.model.spec.model import Model
from tests.support.cases.ledger import cpus, mainnet_channel
from tests.support.paths import ROOT

HEADER = "Name,Succ,Fail,Send Rate (TPS),Max Latency (s),Min Latency (s),Avg Latency (s),Throughput (TPS)".split(",")
ROWS = [
    ["create-asset", "10800", "1200", "200.0", "40.00", "0.80", "20.50", "120.0"],
    ["readAsset", "54000", "0", "900.0", "0.20", "-0.01", "0.01", "899.9"],
    ["broken", "0", "50", "10.0", "-", "-", "-", "9.9"],
]
FIGURES = [("create-asset", 108.0, 20.5), ("readAsset", 899.9, 0.01), ("broken", 0.0, None)]
RESOURCES = [["Name", "CPU%(max)", "CPU%(avg)", "Memory(max) [MB]"], ["peer0", "80.1", "40.2", "210"]]


def boxed(rows: list[list[str]]) -> str:
    lines = [f"| {' | '.join(row)} |" for row in rows]
    return "\n".join(["+-----+-----+", "\n|-----|-----|\n".join(lines), "+-----+-----+", ""])


def log() -> str:
    info = "2025.01.02-10:00:00.000 \x1b[32minfo\x1b[39m [caliper] [report-builder] \t"
    rounds = [f"{info}### Test result ###\n{info}\n{boxed([HEADER, row])}{info}\n{boxed(RESOURCES)}" for row in ROWS]
    return f"{info}error: a || b || c || 1\n".join([*rounds, f"{info}\n{boxed([HEADER, *ROWS])}{info}Done\n"])


def page(rows: list[list[str]], config: str = "", header: list[str] = HEADER, ledger: str = "fabric") -> str:
    def table(head: list[str], body: list[list[str]]) -> str:
        cells = [[f"<th>{cell}</th>" for cell in head], *([f"<td>{html.escape(c)}</td>" for c in row] for row in body)]
        return "<table>\n" + "".join(f"<tr>\n {' '.join(row)}\n</tr>\n" for row in cells) + "</table>\n"

    resources = f"<table><tr>{table(RESOURCES[0], RESOURCES[1:])}</tr></table>"
    rounds = "".join(table(header, [row]) + resources for row in rows)
    config = html.escape(config).replace("/", "&#x2F;")
    meta = f'<html><li>DLT: &nbsp<span style="">{ledger}</span></li>\n'
    return f'{meta}{table(header, rows)}{rounds}<pre id="benchmarkInfo">{config}</pre></html>'


def separated(separator: str, rows: list[list[str]] = ROWS) -> str:
    return "".join(f"{separator.join(row)}\n" for row in [HEADER, *rows])


def read(tmp_path: Path, text: str, encoding: str = "utf-8") -> CaliperReport:
    (tmp_path / "report").write_bytes(text.encode(encoding))
    return read_report(tmp_path / "report")


# ---- reading --------------------------------------------------------------------------------------------------------

FORMS = {
    "page": page(ROWS),
    "console": boxed([HEADER, *ROWS]),
    "log": log(),
    "log of Docker Compose": "".join(f"caliper  | {line}\n" for line in log().split("\n")),
    "log of a CI job": "".join(f"2025-01-02T10:00:00.1Z {line}\n" for line in log().split("\n")),
    "log in JSON": json.dumps({"level": "\x1b[32minfo", "message": "\n" + boxed([HEADER, *ROWS])}),
    "Markdown": "# Results\n\n" + separated(" | ").replace("\n", "\n:--- | ---:\n", 1).replace("10800", "**10,800**"),
    "CSV": separated(","),
    "CSV with decimal commas": separated(";").replace(".", ","),
    "copied from a browser": separated("\t"),
    "milliseconds": separated(",")
    .replace("Avg Latency (s)", "Avg Latency (ms)")
    .replace("20.50", "20500")
    .replace(",0.01,", ",10,"),
}


@pytest.mark.parametrize("form", FORMS)
def test_every_form_of_a_report_has_each_round_once(tmp_path: Path, form: str) -> None:
    assert [(one.name, one.rate, one.mean_latency_s) for one in read(tmp_path, FORMS[form]).rounds] == FIGURES


@pytest.mark.parametrize(("encoding", "end"), [("utf-16", "\r\n"), ("utf-8-sig", "\r"), ("cp1252", "\r\n")])
def test_encodings_and_line_ends_change_nothing(tmp_path: Path, encoding: str, end: str) -> None:
    text = f"Größe\n{log()}"
    assert read(tmp_path, text.replace("\n", end), encoding) == read(tmp_path, text)


def test_the_first_caliper_has_units_in_its_cells_and_counts_no_failed_transactions(tmp_path: Path) -> None:
    header = ["Test", *(title.split(" (")[0] for title in HEADER)]
    rows = [[number, "open", "900", "100", "50 tps", "2.10 s", "0.20 s", "0.35 s", "40.5 tps"] for number in "12"]
    controls = [{"type": "fixed-rate", "opts": {"tps": 50}}, {"type": "fixed-backlog"}]
    config = json.dumps({"rounds": [{"label": "open", "rateControl": controls, "callback": "a/open.js"}]}, indent=2)
    for text in (boxed([header, *rows]), page(rows, config, header)):
        rounds = read(tmp_path, text).rounds
        assert [(one.name, one.rate, one.mean_latency_s) for one in rounds] == [("open", 40.5, 0.35)] * 2
    assert [one.config.controller for one in rounds] == ["fixed-rate", "fixed-backlog"]


def test_the_config_in_a_page_says_how_each_round_was_run(tmp_path: Path) -> None:
    arguments = {"channelName": "trade", "readOnly": False}
    control, workload = {"type": "fixed-rate", "opts": {"tps": 200}}, {"module": "a/put.js", "arguments": arguments}
    config = yaml.safe_dump({"rounds": [{"label": "create-asset", "rateControl": control, "workload": workload}]})
    assert read(tmp_path, page(ROWS, config)).rounds[0].config == RoundConfig(
        controller="fixed-rate",
        rate=200,
        is_read_only=False,
        workloads=("put.js",),
        arguments=arguments,
        channel="trade",
    )
    assert read(tmp_path, page(ROWS, "rounds: [")).config_problem.startswith("line ")


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("", ": expected Caliper's report.html, .* the file is empty"),
        ("test:\n  rounds:\n  - rateControl: {}\n", ": .* this is the config of a benchmark"),
        (separated(",", []), ":1: expected a row for each round"),
        (separated(",").replace("Fail,", "Other,"), ":1: there is no column 'Fail'"),
        (
            separated(",").replace("120.0", "fast"),
            ":2: column 'Throughput': .*'fast'",
        ),
        (separated(",").replace("120.0", "-3"), ":2: column 'Throughput': .*'-3'"),
        (separated(",").replace("120.0", "1e300"), ":2: column 'Throughput': expected at most"),
        (separated(",").replace("10800", "1.5"), ":2: column 'Succ': .*1.5"),
        (separated(",").replace("10800", "10,800"), ":2: expected 8 cells as in the header, got 9"),
        (boxed([HEADER, *ROWS]).split("| 0.20")[0], ":6: expected 8 cells as in the header, got 4"),
        (page(ROWS).replace("54000", "many"), ":9: column 'Succ': .*'many'"),
        (page(ROWS, ledger="ethereum"), ":1: DLT: expected fabric, got 'ethereum'"),
    ],
)
def test_errors_name_file_line_and_field(tmp_path: Path, text: str, error: str) -> None:
    with pytest.raises(ScenarioError, match=re.escape(str(tmp_path / "report")) + error):
        read(tmp_path, text)


# ---- what a round shows ---------------------------------------------------------------------------------------------

SMALL_BLOCKS = mainnet_channel(cpus(4), max_message_count=50)  # with a batch timeout of 1 s, and no gateway


def measured(rate: float, sent: float = 0.0, *, name: str = "load", lasts_s: float = 60.0, **fields) -> CaliperRound:
    """A round that is sent for *lasts_s* to a channel that commits *rate*."""
    sent = sent or rate
    latency_s = 0.6 + (sent / rate - 1) * lasts_s / 2
    usual = {"succeeded": round(sent * lasts_s), "failed": 0, "mean_latency_s": latency_s, "throughput": rate}
    return CaliperRound(number=1, name=name, line=1, send_rate=sent, **usual | fields)


def fit(*rounds: CaliperRound, channels: tuple[Channel, ...] = (SMALL_BLOCKS,), **chosen: str) -> CaliperFit:
    report = CaliperReport(file="report", rounds=tuple(replace(one, number=n) for n, one in enumerate(rounds, 1)))
    return fit_report(report, channels, Model(ledgers=tuple(one.ledger for one in channels)), **chosen)


def fitted(one: Channel, result: CaliperFit) -> Channel:
    return replace(one, ledger=replace(one.ledger, costs=replace(one.ledger.costs, scale=result.costs.scale)))


def rate_of(one: Channel, stage: str = COMMIT) -> float:
    return next(limit.rate for limit in stage_limits(one) if limit.stage == stage)


FIXED_RATE, FIXED_LOAD = RoundConfig(controller="fixed-rate"), RoundConfig(controller="fixed-load")


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("one", "shows"),
    [
        (measured(200, 300), CAPACITY),
        (measured(200), LOWER_BOUND),
        (measured(200, mean_latency_s=5.0, config=FIXED_RATE), LOWER_BOUND),
        (measured(200, mean_latency_s=5.0, config=replace(FIXED_RATE, rate=500)), CAPACITY),
        (measured(200, mean_latency_s=5.0, config=FIXED_LOAD), CAPACITY),
        (measured(200, mean_latency_s=5.0), CAPACITY),
        (measured(200, mean_latency_s=1.5), LOWER_BOUND),
        (measured(200, mean_latency_s=1.5, config=FIXED_LOAD), CAPACITY),
        (measured(9, mean_latency_s=1.1, config=FIXED_LOAD), LOWER_BOUND),
        (measured(33, 50, lasts_s=2.0, mean_latency_s=0.8), LOWER_BOUND),  # the last block waits for its timeout
        (measured(0.9, 1.0, lasts_s=1000.0, mean_latency_s=1.1), LOWER_BOUND),  # rounding
        (measured(100, 200, failed=3, mean_latency_s=0.6), LOWER_BOUND),  # three time out
        (measured(200, failed=6000), LOWER_BOUND),
        (measured(200, failed=6000, mean_latency_s=20.0, config=FIXED_RATE), CAPACITY),
        (measured(200, succeeded=0, failed=50), NOTHING),
        (measured(200, throughput=None), NOTHING),
        (measured(200, 300, name="queryAllCars"), QUERY),
        (measured(200, 300, name="empty-contract-evaluate"), QUERY),
        (measured(200, 300, name="getOpenOrders"), QUERY),
        (measured(200, 300, name="read-write-assets"), CAPACITY),
        (measured(200, 300, name="get-asset-submit"), CAPACITY),
        (measured(200, 300, name="budget-target"), CAPACITY),
        (measured(200, 300, config=RoundConfig(is_read_only=True)), QUERY),
        (measured(200, 300, name="get", config=RoundConfig(is_read_only=False)), CAPACITY),
        (measured(200, 300, config=RoundConfig(workloads=("readAsset.js",))), QUERY),
        (measured(200, mean_latency_s=0.02), QUERY),
        (measured(200, 300, min_latency_s=0.0), QUERY),
    ],
)
def test_what_a_round_shows(one: CaliperRound, shows: str) -> None:
    assert fit(one, measured(250, 400, name="other")).readings[0].shows == shows


def test_the_highest_round_at_capacity_is_taken() -> None:
    rounds = (measured(500, name="empty"), measured(180, 300, name="a"), measured(200, 300, name="b"))
    assert fit(*rounds).tables[1].columns["used"] == [False, False, True]


def test_a_round_that_kept_up_is_the_capacity_if_the_same_work_at_a_higher_rate_gave_less() -> None:
    used = fit(measured(300, name="put-300"), measured(280, 400, name="put-400")).used
    assert (used.round.name, used.shows) == ("put-300", CAPACITY)
    assert fit(measured(300, name="put-1kB"), measured(280, 400, name="put-8kB")).used.round.name == "put-8kB"


def test_a_report_of_queries_is_refused_unless_a_round_is_chosen() -> None:
    query = measured(200, 300, name="query")
    with pytest.raises(ScenarioError, match=r"expected a round that commits transactions, got 'query' \(its name"):
        fit(query)
    assert fit(query, round_name="query").doubt == fit(query, round_name="1").doubt == "its name is that of a query"
    with pytest.raises(ScenarioError, match="has no round 'querry'; did you mean 'query'"):
        fit(query, round_name="querry")


# ---- the scale ------------------------------------------------------------------------------------------------------


@pytest.mark.slow_variations
@pytest.mark.parametrize("factor", [0.1, 0.9, 4.0])
@pytest.mark.parametrize("costs", [{}, {"scale": (3.0, 9.0)}, {"commit_s": 1e-5}])
def test_peers_commit_the_successful_transactions_of_a_round_at_capacity(factor: float, costs: dict) -> None:
    one, rate = mainnet_channel(cpus(4), costs, max_message_count=50), factor * rate_of(SMALL_BLOCKS)
    sent = measured(1.25 * rate, 2 * rate)
    result = fit(
        replace(sent, succeeded=round(0.8 * sent.succeeded), failed=round(0.2 * sent.succeeded)), channels=(one,)
    )
    ends = cost_range(fitted(one, result))
    assert rate_of(ends.slowest) == rate_of(ends.fastest) == pytest.approx(rate, rel=2e-4)


@pytest.mark.parametrize("factor", [1.0, 5.0])
def test_a_lower_bound_is_the_low_end_of_a_range(factor: float) -> None:
    rate = factor * rate_of(SMALL_BLOCKS)
    ends = cost_range(fitted(SMALL_BLOCKS, fit(measured(rate, config=FIXED_RATE))))
    assert rate_of(ends.slowest) == pytest.approx(rate, rel=2e-4)
    assert rate_of(ends.fastest) > 1.01 * rate
    assert rate_of(ends.fastest) >= rate_of(cost_range(SMALL_BLOCKS).fastest)


def test_a_lower_bound_below_the_range_changes_nothing() -> None:
    assert fit(measured(0.5 * rate_of(cost_range(SMALL_BLOCKS).slowest))).costs.scale is None


@pytest.mark.slow
@pytest.mark.parametrize(
    ("stage", "one"),
    [("gateway", mainnet_channel(gateway_limit=50)), ("ordering", mainnet_channel(costs={"order_s": 0.02}))],
)
def test_the_rate_of_another_stage_is_a_lower_bound_for_the_peers(stage: str, one: Channel) -> None:
    rate = rate_of(one, stage)
    result = fit(measured(rate, 2 * rate), channels=(one,))
    assert (result.costs.is_lower_bound, result.costs.contradictions) == (True, ())
    assert result.tables[0].columns["limited_by"] == [stage]
    assert rate_of(cost_range(fitted(one, result)).slowest, stage) >= 0.999 * rate


@pytest.mark.slow
@pytest.mark.parametrize(
    ("field", "one"),
    [
        ("gatewayLimit", mainnet_channel(gateway_limit=50)),
        ("costs.order", mainnet_channel(costs={"order_s": 0.02})),
        ("the orderers' blocks", mainnet_channel(costs={"write_s": 0.5}, max_message_count=20)),
        ("costs.endorseServers", mainnet_channel(costs={"endorse_servers": 1, "endorse_s": 0.02})),
        ("costs.commit", mainnet_channel(costs={"commit_s": 0.02})),
        ("costs.block", mainnet_channel(costs={"block_s": 10.0})),
    ],
)
def test_a_rate_above_a_limit_of_the_model_contradicts_it(field: str, one: Channel) -> None:
    assert fit(measured(200, 300), channels=(one,)).tables[0].columns["contradicts"] == [field]


@pytest.mark.slow
def test_the_gateway_limit_that_is_advised_is_the_least_that_carries_the_rate() -> None:
    result = fit(measured(200, 300), channels=(mainnet_channel(gateway_limit=50),))
    least = int(re.findall(r"at least (\d+)", result.costs.contradictions[0].remedy)[0])
    below, enough = (
        rate_of(fitted(mainnet_channel(gateway_limit=most), result), "gateway") for most in (least - 2, least)
    )
    assert below < 200 <= enough


@pytest.mark.slow
def test_submitters_that_wait_do_not_change_the_fit() -> None:
    waiting = mainnet_channel(cpus(4), {"submitters": 1}, max_message_count=50, waits_for_commit=True)
    assert fit(measured(200, 300), channels=(waiting,)).costs == fit(measured(200, 300)).costs


def test_a_rate_that_no_peer_commits_is_refused() -> None:
    rate = 2 * rate_of(with_cost_scale(SMALL_BLOCKS, 0.01))
    with pytest.raises(ScenarioError, match="report:1: Throughput: expected at most"):
        fit(measured(rate, 2 * rate))


@pytest.mark.slow
def test_one_of_several_channels_is_named_by_the_user_or_the_report() -> None:
    rate = 0.2 * rate_of(mainnet_channel(cpus(1)))
    channels = tuple(mainnet_channel(cpus(1), name=name, rate=rate) for name in "ab")
    with pytest.raises(ScenarioError, match=r"the model has the channels a and b; .*fit_channel="):
        fit(measured(rate, 2 * rate), channels=channels)
    assert fit(measured(rate, 2 * rate, config=RoundConfig(channel="b")), channels=channels).channel == "b"
    result = fit(measured(rate, 2 * rate), channels=channels, channel_name="b")
    rates = [one.ledger.rate for one in channels]
    assert rate_of(share_peer_resources([channels[0], fitted(channels[1], result)], rates)[1]) == pytest.approx(
        rate, rel=2e-4
    )


# ---- the command ----------------------------------------------------------------------------------------------------


def scenario(tmp_path: Path, **fields) -> str:
    """The bundled cluster for a minute, with *fields* in its ledger."""
    folder = ROOT / "scenarios/gx"
    model = yaml.safe_load((folder / "model.yaml").read_text())
    model["spec"]["ledgers"][0] |= {"rate": 20, "gatewayLimit": 0, "costs": {"submitters": 10}} | fields
    manifests = [str(folder / name) for name in ("cluster", "fabric", "backend", "monitoring")]
    spec = {"manifests": manifests, "model": "model.yaml", "horizon": "1m"}
    document = {"apiVersion": "gxsim/v1alpha1", "kind": "Scenario", "metadata": {"name": "fit"}, "spec": spec}
    (tmp_path / "model.yaml").write_text(json.dumps(model))
    (tmp_path / "scenario.yaml").write_text(json.dumps(document))
    return str(tmp_path / "scenario.yaml")


def answer(*arguments: str) -> str:
    result = CliRunner().invoke(
        app, ["ledger", *arguments], input=log(), env={"COLUMNS": "1000"}, catch_exceptions=False
    )
    return result.stdout


@pytest.mark.slow
def test_the_printed_option_gives_the_same_answer(tmp_path: Path) -> None:
    option = re.search(r"--set '(model:.*)'", answer(scenario(tmp_path), "--fit", "-"))[1]
    with_fit = json.loads(answer(scenario(tmp_path), "--fit", "-", "-o", "json"))["tables"]
    pasted = json.loads(answer(scenario(tmp_path), "--set", option, "-o", "json"))["tables"]
    assert with_fit.pop("ledger_fit_rounds")["columns"]["shows"] == [CAPACITY, QUERY, NOTHING]
    assert with_fit.pop("ledger_fit")["columns"]["measured_per_s"] == [108.0]
    assert with_fit.pop("fixes")["columns"]["text"][1:] == pasted.pop("fixes")["columns"]["text"]  # after "paste this"
    del with_fit["ledger_inputs"], pasted["ledger_inputs"]  # it names the option as a source
    assert with_fit == pasted
    assert pasted["ledger_limit"]["columns"]["per_s"] == pytest.approx([108.0], rel=2e-4)


@pytest.mark.slow
def test_submitters_that_carry_less_and_a_contradiction_are_named(tmp_path: Path) -> None:
    text = answer(scenario(tmp_path, gatewayLimit=50, costs={"submitters": 1, "submit": "1s"}), "--fit", "-")
    assert re.search(r"submitter .* 1/s", text)
    assert re.search(r"108/s .* gatewayLimit", text)


@pytest.mark.slow
def test_a_round_without_a_report_is_refused() -> None:
    with pytest.raises(ScenarioError, match=r"^--round: .* add --fit REPORT$"):
        answer("gx/node-loss", "--round", "open")


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("names", "rate"),
    [(("create-normal", "create-overload"), 600), (("create", "create-2"), 600), (("create-100", "create-8kb"), 350)],
)
def test_a_collapse_does_not_undo_a_rate_that_the_same_work_sustained(names: tuple[str, str], rate: float) -> None:
    assert fit(measured(600, name=names[0]), measured(350, 1000, name=names[1])).used.round.rate == rate


@pytest.mark.parametrize(("kept_up", "used"), [(100.0, 2), (180.0, 1)])
def test_a_round_that_kept_up_is_used_only_if_it_beats_the_round_at_capacity(kept_up: float, used: int) -> None:
    result = fit(measured(kept_up), measured(150.0, 300.0))
    assert (result.used.round.number, result.used.shows) == (used, CAPACITY)
    assert ("fell behind" in result.reason) == (used == 1)
