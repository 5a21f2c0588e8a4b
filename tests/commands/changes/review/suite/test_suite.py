"""Expectations and exceptions of a suite, and the effect of a change on headroom and cost."""

import json
import os
import subprocess
from pathlib import Path

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.cli import app
from gxsim.errors import ScenarioError
from tests.support.cases.diffs import SUITE_NODES, SUITE_WEB

SERVICE = (
    "\n---\n{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}"
)
TWO = SUITE_WEB.replace("replicas: 3", "replicas: 2") + SERVICE
ONE = TWO.replace("replicas: 2", "replicas: 1")
LARGER = TWO.replace('cpu: "1"', 'cpu: "2"')
BOUND = "unavailable(default/*) < 60s"
UNTIL_MARCH = {"object": "default/web", "rule": "*", "reason": "One licence", "lastDay": "2020-03-31"}


@pytest.fixture(autouse=True)
def in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("nodes.yaml").write_text(SUITE_NODES)


def suite(**spec):
    Path("suite.yaml").write_text(json.dumps({"apiVersion": "gxsim/v1alpha1", "kind": "BenchSuite", "spec": spec}))
    return "suite.yaml"


def diff(old, new, *words):
    Path("old.yaml").write_text(old)
    Path("new.yaml").write_text(new)
    return CliRunner().invoke(app, ["diff", "old.yaml", "new.yaml", *words], catch_exceptions=False)


def tables(old, new, *words):
    return json.loads(diff(old, new, *words, "-o", "rows").stdout)["tables"]


def found(old, new, *words):
    return {row["rule"]: row for row in tables(old, new, *words)["findings"]}


def commit_on(day):
    dates = {"GIT_AUTHOR_DATE": f"{day}T23:30:00-08:00", "GIT_COMMITTER_DATE": f"{day}T23:30:00-08:00"}
    for words in (["init", "-q"], ["-c", "user.name=a", "-c", "user.email=a@b", "commit", "-qm", "a", "--allow-empty"]):
        subprocess.run(["git", *words], check=True, env=os.environ | dates)


@pytest.mark.slow
def test_unavailable_is_the_outage_of_the_worst_loss_of_one_node():
    finding = found(TWO, ONE, "-f", "nodes.yaml", "--suite", suite(expect=[BOUND]))["expectation"]
    assert (finding["object"], finding["severity"], finding["before"]) == ("default/web", "error", "no outage")
    assert finding["after"].startswith("5m")
    assert Path("new.yaml").read_text().splitlines()[finding["line"] - 1].strip() == "replicas: 1"


@pytest.mark.slow
def test_a_new_service_has_to_keep_the_bound():
    other = ONE.replace("web", "api")
    assert diff(TWO, f"{TWO}\n---{other}", "-f", "nodes.yaml").exit_code == 0
    assert diff(TWO, f"{TWO}\n---{other}", "-f", "nodes.yaml", "-f", suite(expect=[BOUND])).exit_code == 1


@pytest.mark.slow
def test_what_fails_as_before_is_named_and_no_error():
    result = diff(ONE, ONE.replace("1Gi", "2Gi"), "-f", "nodes.yaml", "--suite", suite(expect=[BOUND]), "-o", "rows")
    assert (result.exit_code, json.loads(result.stdout)["tables"]["expected"][0]["verdict"]) == (0, "as before")


@pytest.mark.slow
@pytest.mark.parametrize(("least", "verdict"), [(4, "holds"), (5, "broken"), (9, "broken")])
def test_a_figure_may_not_fall_below_its_bound_nor_further(least, verdict):
    (row,) = tables(TWO, LARGER, "-f", "nodes.yaml", "--suite", suite(expect=[f"headroom_n1 >= {least}"]))["expected"]
    assert (row["verdict"], row["observed"]) == (verdict, "4")


@pytest.mark.slow
@pytest.mark.parametrize(("day", "code", "state"), [("2020-03-31", 0, "used"), ("2020-04-01", 1, "expired")])
def test_an_exception_holds_to_its_last_day_by_the_date_of_the_commit(day, code, state):
    commit_on(day)
    words = "-f", "nodes.yaml", "--suite", suite(expect=[BOUND], exceptions=[UNTIL_MARCH])
    result = diff(TWO, ONE, *words, "-o", "markdown")
    assert (result.exit_code, tables(TWO, ONE, *words)["exceptions"][0]["state"]) == (code, state)
    assert "2 → 1 replicas" in result.stdout
    assert ("Expired exception: default/web" if code else "Exception until 2020-03-31: One licence") in result.stdout


@pytest.mark.slow
def test_an_exception_accepts_its_rule_only_and_an_unused_one_is_only_tabulated():
    exceptions = [UNTIL_MARCH | {"rule": rule, "lastDay": "2999-01-01"} for rule in ("replicas", "probe")]
    words = "-f", "nodes.yaml", "--suite", suite(exceptions=exceptions)
    severities = {rule: row["severity"] for rule, row in found(TWO, ONE, *words).items()}
    assert severities == {"replicas": "accepted", "node-loss": "error"}
    assert [row["state"] for row in tables(TWO, ONE, *words)["exceptions"]] == ["used", "unused"]
    assert "Unused" not in diff(TWO, ONE, *words).stdout


@pytest.mark.slow
def test_a_suite_in_a_folder_is_said_to_have_no_effect():
    Path("gate").mkdir()
    Path(suite(expect=[BOUND])).rename("gate/suite.yaml")
    Path("nodes.yaml").rename("gate/nodes.yaml")
    assert "gate/suite.yaml" in diff(TWO, ONE, "-f", "gate").stdout


@pytest.mark.parametrize(
    ("spec", "message"),
    [
        ({"expect": ["headroom_n >= 3"]}, r"expect\[0\]: .*'headroom_n'; did you mean 'headroom_n1'"),
        ({"expect": ["unavailable(default/wep) < 1m"]}, "no Service matches; did you mean 'default/web'"),
        ({"exceptions": [UNTIL_MARCH | {"rule": "replica"}]}, "rule: unknown rule 'replica'; did you mean 'replicas'"),
        ({"exceptions": [UNTIL_MARCH | {"lastDay": "31.3.2020"}]}, "lastDay: expected a date such as"),
    ],
)
def test_a_wrong_suite_says_where(spec, message):
    with pytest.raises(ScenarioError, match=f"suite.yaml:1: .*{message}"):
        diff(TWO, TWO, "-f", "nodes.yaml", "--suite", suite(**spec))


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("manifests", "exceptions", "verdict"),
    [(TWO, [], "holds"), (ONE, [], "broken"), (ONE, [UNTIL_MARCH | {"lastDay": "2999-01-01"}], "accepted")],
)
def test_bench_judges_expectations_without_a_baseline(manifests, exceptions, verdict):
    Path("web.yaml").write_text(manifests)
    cases = [{"name": "all", "files": ["nodes.yaml", "web.yaml"]}]
    answer = gxsim.bench(suite(cases=cases, expect=[BOUND], exceptions=exceptions), speed=False)
    assert (answer.tables["gate"].columns["verdict"], answer.passed) == ([verdict], verdict != "broken")
    assert any("today's date" in note.reason for note in answer.notes) == bool(exceptions)
    assert answer.measured[0].figures["on_one_node"] == (manifests == ONE)


@pytest.mark.slow
def test_headroom_is_counted_in_pods_of_the_old_median_size():
    finding = found(TWO, LARGER, "-f", "nodes.yaml")["headroom"]
    assert (finding["before"], finding["after"]) == ("10 (N-1: 6)", "8 (N-1: 4)")


@pytest.mark.slow
def test_more_requests_take_more_of_the_price_of_the_nodes():
    """Three nodes at 0.10 cost 219 a month; the mean of the shares of CPU and memory grows from 1/8 to 5/24."""
    finding = found(TWO, LARGER, "--node-shape", "count=3,cpu=4,memory=8Gi,price=0.10EUR")["cost"]
    assert (finding["before"], finding["after"], finding["severity"]) == ("27.38 EUR", "45.62 EUR", "warning")


@pytest.mark.slow
def test_one_more_node_costs_its_list_price_though_that_of_the_others_is_unknown():
    typed = (
        SUITE_NODES.split("\n---\n")[0]
        .replace(": a", ": d")
        .replace("labels: {", "labels: {node.kubernetes.io/instance-type: m5.large, ")
    )
    result = diff(f"{SUITE_NODES}\n---{TWO}", f"{SUITE_NODES}\n---\n{typed}\n---{TWO}", "-v")
    text = " ".join(result.stdout.split())
    assert (result.exit_code, "70.08 USD" in text, "list prices" in text) == (0, True, True)


def test_a_price_that_is_no_number_is_refused():
    with pytest.raises(ScenarioError, match="got 'cheap'"):
        diff(TWO, TWO, "--node-shape", "cpu=4,memory=8Gi,price=cheap")


@pytest.mark.slow
def test_a_note_on_a_file_of_both_sides_in_git_names_it_once():
    Path("web.yaml").write_text(TWO)
    suite(expect=[BOUND])
    subprocess.run("git init -q && git add .", shell=True, check=True)
    commit_on("2020-03-31")
    subjects = [
        note.subject
        for note in gxsim.diff(".", base="HEAD").notes
        if note.subject.endswith("suite.yaml") and not note.first
    ]
    assert subjects == ["suite.yaml"]


@pytest.mark.slow
def test_bench_writes_what_fails_for_code_scanning():
    Path("web.yaml").write_text(ONE)
    file = suite(cases=[{"name": "all", "files": ["nodes.yaml", "web.yaml"]}], expect=[BOUND])
    result = CliRunner().invoke(app, ["bench", file, "--no-speed", "--sarif", "s.json", "--code-quality", "q.json"])
    (issue,) = json.loads(Path("q.json").read_text())
    (finding,) = json.loads(Path("s.json").read_text())["runs"][0]["results"]
    assert (result.exit_code, finding["ruleId"], issue["location"]["path"]) == (1, "expectation", file)
    assert issue["description"].startswith(f"all: expected {BOUND}, but found 5m")


@pytest.mark.slow
def test_a_change_of_the_median_pod_breaks_no_bound_on_headroom():
    small = SUITE_WEB.replace("web", "small").replace('cpu: "1", memory: 1Gi', "cpu: 10m")
    old, new = (f"{LARGER}\n---{small.replace('replicas: 3', f'replicas: {count}')}" for count in (3, 1))
    (row,) = tables(old, new, "-f", "nodes.yaml", "--suite", suite(expect=["headroom_n1 >= 3"]))["expected"]
    assert row["verdict"] == "holds"


@pytest.mark.slow
def test_a_folder_may_get_its_first_manifest_and_lose_its_last():
    Path("apps").mkdir()
    Path("apps/.gitkeep").touch()
    subprocess.run("git init -q && git add .", shell=True, check=True)
    commit_on("2020-03-31")
    Path("apps/web.yaml").write_text(TWO)
    assert sum(gxsim.diff(["nodes.yaml", "apps"], base="HEAD").moves.columns["pods"]) == 2
    subprocess.run(["git", "add", "."], check=True)
    commit_on("2020-04-01")
    Path("apps/web.yaml").unlink()
    assert set(gxsim.diff(["nodes.yaml", "apps"], base="HEAD").findings.columns["rule"]) == {"removed"}
