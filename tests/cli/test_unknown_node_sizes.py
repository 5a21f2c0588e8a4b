"""No output shows the size that gxsim makes up for a node, or a share of it."""

import json
import re
from pathlib import Path

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.cli import app
from tests.support import builders as b

MADE_UP = re.compile(r"\b64000\b|274877906944|\b256 ?Gi|\b64 CPU|\b63\.\d+ free|\b25\d(\.\d+)?Gi")
SIZE_COLUMN = re.compile(r"allocatable_|^free_|largest_\w+_percent|^(requests|limits)_percent")
WEB = b.deployment("shop/web", 2, cpu="500m", memory="1Gi")
COMMANDS = (
    "whatif --scale web=5",
    "lose n1 --out out",
    "drain n1 --out out",
    "survive --jobs 1 --out out",
    "check",
    "run scenario.yaml --out out",
)


@pytest.fixture(autouse=True)
def inputs(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("out").mkdir()
    nodes = [{**b.live(b.node(name)), "status": {}} for name in ("n1", "n2", "n3")]
    objects = [*b.running(WEB, ["n1", "n2"]), *b.snapshot(b.service("shop/web"), b.pdb("shop/web", minAvailable=1))]
    b.write_list("no-status.json", [*nodes, *objects])
    b.write_list("no-nodes.json", objects)
    b.write_list("one-known.json", [*nodes[:2], b.live(b.node("n3")), *objects])
    b.write_yaml("manifests.yaml", [WEB, b.service("shop/web")])
    fault = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["n1"]}}
    b.write_yaml("scenario.yaml", [b.document("Scenario", "loss", horizon="10m", faults=[fault])])


def run(command, *options):
    done = CliRunner().invoke(app, [*command.split(), *options], catch_exceptions=False)
    assert done.exit_code in (0, 1), done.output
    return done.stdout


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "file"),
    [
        *((command, file) for command in COMMANDS for file in ("no-status.json", "one-known.json")),
        ("check", "no-nodes.json"),
        ("survive --jobs 1 --out out", "manifests.yaml"),
        ("check", "manifests.yaml"),
    ],
)
def test_no_format_has_a_made_up_size(command, file):
    texts = {
        "screen": run(command, "-f", file, "-v"),
        "json": run(re.sub(" --out .*", "", command), "-f", file, "-o", "json"),
    }
    texts |= {path.name: path.read_text() for path in Path("out").rglob("*") if path.is_file()}
    assert {name: match[0] for name, text in texts.items() if (match := MADE_UP.search(text))} == {}
    tables = json.JSONDecoder().raw_decode(texts["json"])[0]["tables"] if file != "one-known.json" else {}
    for table in tables.values():
        assert [name for name, cells in table["columns"].items() if SIZE_COLUMN.search(name) and any(cells)] == []


@pytest.mark.slow
def test_the_size_of_a_known_node_is_still_shown():
    cluster = gxsim.cluster("one-known.json")
    assert cluster.nodes["allocatable_cpu_milli"].isna().tolist() == [True, True, False]
    assert cluster.nodes["free_pods"].isna().tolist() == [True, True, False]
    assert not MADE_UP.search(repr(cluster) + cluster._repr_html_())
