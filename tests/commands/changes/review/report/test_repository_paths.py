"""Reports name files from the repository root, however the command names them."""

import json

import pytest
from typer.testing import CliRunner

from gxsim.analysis.base.fix_table import tabulate_fixes
from gxsim.cli import app
from gxsim.commands.changes.review.file_line import FileLine
from gxsim.commands.changes.review.findings import Finding, findings_table
from gxsim.commands.changes.review.report.finding_files import with_repository_paths
from tests.support.builders import deployment, node, pdb, write_list


@pytest.mark.slow_variations
@pytest.mark.parametrize("command", ["check -f {}/new.json", "diff {}/old.json {}/new.json"])
@pytest.mark.parametrize(("cwd", "folder"), [("repo/deploy", "."), (".", "repo/deploy"), ("repo", "absolute")])
def test_paths_start_at_the_repository_root(tmp_path, monkeypatch, command, cwd, folder):
    deploy = tmp_path / "repo/deploy"
    deploy.mkdir(parents=True)
    (tmp_path / "repo/.git").mkdir()
    for name, replicas in (("old.json", 2), ("new.json", 1)):
        write_list(deploy / name, [node("a"), node("b"), deployment("web", replicas), pdb("web", minAvailable=1)])
    monkeypatch.chdir(tmp_path / cwd)
    arguments = [word.format(deploy if folder == "absolute" else folder) for word in command.split()]
    CliRunner().invoke(app, [*arguments, "--sarif", "sarif", "--code-quality", "quality"], catch_exceptions=False)
    sarif, quality = (json.loads((tmp_path / cwd / name).read_text()) for name in ("sarif", "quality"))
    locations = (result["locations"][0]["physicalLocation"] for result in sarif["runs"][0]["results"])
    assert {location["artifactLocation"]["uri"] for location in locations} == {"deploy/new.json"}
    assert {issue["location"]["path"] for issue in quality} == {"deploy/new.json"}


@pytest.mark.parametrize("name", ["<stdin>", "<live>"])
def test_input_that_is_no_file_keeps_its_name(tmp_path, monkeypatch, name):
    (tmp_path / ".git").mkdir()
    (tmp_path / "deploy").mkdir()
    monkeypatch.chdir(tmp_path / "deploy")
    finding = Finding.on(("Node", "", "a"), "node-loss", "warning", "fails", location=FileLine(name))
    findings = findings_table([finding], tabulate_fixes(()))
    assert list(with_repository_paths(findings, {}).columns["file"]) == [name]
