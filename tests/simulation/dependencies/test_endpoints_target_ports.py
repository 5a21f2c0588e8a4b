"""A Service whose targetPort none of its pods declares."""

from pathlib import Path
from typing import Any

import pytest

from gxsim.analysis.fit.placement.place import place
from gxsim.commands.changes.check.check import check
from gxsim.commands.changes.diff.diff import diff
from tests.support.builders import dump_yaml
from tests.support.messages import Like
from tests.support.small_runs import Object, app, node

SERVER = {"name": "shop", "image": "shop:1", "ports": [{"containerPort": 3002}]}


def written(path: Path, containers: list[Object] | None, target: int | str = 3003, **spec: Any) -> Path:
    workload, service = app("shop", containers=containers)
    service["spec"] |= {"ports": [{"port": 80, "targetPort": target}], **spec}
    path.write_text(dump_yaml([node("a"), node("b"), *([workload, service] if containers else [])]))
    return path


@pytest.mark.parametrize(
    ("containers", "spec", "warns"),
    [
        ([SERVER], {}, True),
        ([SERVER, {"name": "exporter", "image": "exporter:1"}], {}, True),
        ([SERVER], {"target": 3002}, False),
        ([SERVER], {"clusterIP": "None"}, False),
        ([SERVER | {"ports": []}], {}, False),
        ([SERVER, {"name": "proxy", "image": "proxy:1"}], {}, False),
        ([SERVER | {"readinessProbe": {"tcpSocket": {"port": 3003}}}], {}, False),
    ],
)
def test_place_has_a_note_only_where_the_pods_speak_against_the_port(
    tmp_path: Path, containers: list[Object], spec: Object, warns: bool
) -> None:
    notes = place([written(tmp_path / "app.yaml", containers, **spec)]).beginning.notes
    assert any(note.reason == Like("...3003...3002...") for note in notes) is warns


def test_a_name_that_no_pod_has_gives_no_endpoint(tmp_path: Path) -> None:
    assert place([written(tmp_path / "app.yaml", [SERVER], "http")]).beginning.unready_services == ("default/shop",)


@pytest.mark.slow
def test_check_gives_the_line_of_the_port_and_diff_that_of_the_new_service(tmp_path: Path) -> None:
    old, new = written(tmp_path / "old.yaml", None), written(tmp_path / "new.yaml", [SERVER])
    lines = new.read_text().splitlines()
    for answer, text in ((check([new]), "targetPort: 3003"), (diff([old], [new]), "apiVersion: v1")):
        found = [row for row in answer.findings.rows() if "port 3003" in row["message"]]
        assert [(row["severity"], lines[row["line"] - 1].strip()) for row in found] == [("warning", text)]
