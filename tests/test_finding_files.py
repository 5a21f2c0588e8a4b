"""The findings of ``gxsim diff`` as SARIF, code quality report and JUnit."""

import json
import xml.etree.ElementTree as ET
from pathlib import Path

import pytest
from typer.testing import CliRunner

from gxsim.cli import app
from gxsim.errors import ScenarioError
from tests.test_findings import BUDGET, NODES, WEB

ONE = WEB.replace("replicas: 2", "replicas: 1").replace(BUDGET, "")


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("nodes.yaml").write_text(NODES)
    Path("old.yaml").write_text(WEB)


def written(new, *words):
    Path("the new.yaml").write_text(new)
    files = ["--sarif", "sarif", "--junit", "junit", "--code-quality", "quality"]
    command = ["diff", "old.yaml", "the new.yaml", "-f", "nodes.yaml", "-o", "rows", *files, *words]
    rows = json.loads(CliRunner().invoke(app, command, catch_exceptions=False).stdout)["tables"]["findings"]
    results = json.loads(Path("sarif").read_text())["runs"][0]["results"]
    return rows, results, json.loads(Path("quality").read_text()), ET.parse("junit").getroot()


def test_each_form_has_every_finding_at_its_line():
    rows, results, issues, suite = written(ONE)
    assert len(rows) == len(results) == len({issue["fingerprint"] for issue in issues}) == len(suite) > 1
    assert int(suite.get("failures")) == sum(row["severity"] == "error" for row in rows) > 0
    at = [row["rule"] for row in rows].index("replicas")
    line = rows[at]["line"]
    assert results[at]["locations"][0]["physicalLocation"] == {
        "artifactLocation": {"uri": "the%20new.yaml"},
        "region": {"startLine": line},
    }
    assert issues[at]["location"] == {"path": "the new.yaml", "lines": {"begin": line}}


def test_a_finding_keeps_its_fingerprint_when_its_line_moves():
    first, second = ([issue["fingerprint"] for issue in written(text)[2]] for text in (ONE, f"# note\n{ONE}"))
    assert first == second


def test_junit_fails_only_what_fails_the_change():
    assert written(ONE, "--fail-on", "never")[3].get("failures") == "0"


def test_a_change_without_findings_gets_its_files_too():
    _, results, issues, suite = written(WEB)
    assert (results, issues, suite.get("tests"), suite.get("failures")) == ([], [], "1", "0")


def test_an_input_is_not_overwritten():
    with pytest.raises(ScenarioError, match="is a file of the input"):
        written(ONE, "--sarif", "old.yaml")
