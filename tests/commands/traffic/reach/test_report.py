"""The report of ``gxsim reach``."""

import json
import shlex
from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.base.fix_table import list_fixes
from gxsim.commands.report.render import render
from tests.support.answers import assert_fits_screen, assert_transcript, grid_rows, screen
from tests.support.cases.network_policies import SHOP, workload, written


@pytest.fixture
def shop(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return written(Path("shop.yaml"), SHOP)


def test_expectations(shop, request):
    Path("expected.txt").write_text("web -> cart allowed\nweb -> db allowed\nshop/* <-> test/* denied\n")
    assert_transcript(request, "reach_expectations", screen(gxsim.reach(shop, expect="expected.txt")))


def test_the_fix_applies_the_suggested_policy(shop):
    reach = gxsim.reach(shop, "web", "db", 8080)
    (command,) = list_fixes(reach.fixes)[0].commands
    assert [json.loads(shlex.split(str(command))[1])] == list(reach.connection.patch)
    assert "kubectl apply" not in screen(reach)
    assert "| kubectl apply -f -" in screen(reach, verbose=True)


def test_many_workloads_are_grouped_by_namespace(shop):
    reach = gxsim.reach(written(shop, [*SHOP, *(obj for n in range(20) for obj in workload(f"app{n}", "batch"))]))
    rows = {row["Namespace"]: row["Workloads with restricted ingress"] for row in grid_rows(render(reach).table)}
    assert rows == {"batch": "0 of 21", "shop": "3 of 3"}
    assert_fits_screen(screen(reach))
