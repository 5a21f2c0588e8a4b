"""Changes that make an image unavailable, or give a Service port another protocol."""

from pathlib import Path
from typing import Any

import pytest

from gxsim.commands.changes.check.check import check
from gxsim.commands.changes.diff.diff import diff
from gxsim.commands.changes.diff.result import DiffResult
from tests.support.cases.downtime import cluster, files
from tests.support.small_runs import Object

pytestmark = pytest.mark.usefixtures("findings_without_fixes")

LOCAL = [{"image": "web"}]


def web(holders: str = "abc", *, strategy: str = "RollingUpdate", **container: Any) -> list[Object]:
    objects = cluster(*holders)
    objects[3]["spec"]["strategy"] = {"type": strategy}
    objects[3]["spec"]["template"]["spec"]["containers"][0] |= container
    return objects


def reviewed(folder: Path, old: list[Object], new: list[Object], local_before: list[Object] = LOCAL) -> DiffResult:
    for name in ("old", "new"):
        (folder / name).mkdir()
    return diff(files(folder / "old", old, localImages=local_before), files(folder / "new", new, localImages=LOCAL))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "local_before", "words"),
    [
        (web(), web(image="web:2"), LOCAL, "image web:2 is not on"),
        (web(strategy="Recreate"), web(strategy="Recreate", image="web:2"), LOCAL, "image web:2 is not on"),
        (web("a"), web("a", image="web:2"), LOCAL, "image web:2 is not on"),
        (web(), web(imagePullPolicy="Always"), LOCAL, "imagePullPolicy is Always"),
        (web(), web(""), LOCAL, "image web:1 is not on"),
        (web(""), web(""), [], "image web:1 is not on"),
    ],
    ids=["tag", "recreate", "stuck anyway", "policy", "images of nodes", "model"],
)
def test_an_image_that_pods_no_longer_get_is_an_error_with_its_line(
    tmp_path: Path, old: list[Object], new: list[Object], local_before: list[Object], words: str
) -> None:
    rows = reviewed(tmp_path, old, new, local_before).findings.rows()
    assert [(row["severity"], bool(row["line"])) for row in rows if words in row["message"]] == [("error", True)]


def test_a_restart_with_the_image_on_all_nodes_has_no_effect(tmp_path: Path) -> None:
    assert not reviewed(tmp_path, web(), web(env=[{"name": "X", "value": "1"}])).has_effect


def test_a_change_that_gets_stuck_like_any_restart_is_an_error_with_the_reason(tmp_path: Path) -> None:
    old, new = web(imagePullPolicy="Always"), web(imagePullPolicy="Always", env=[{"name": "X", "value": "1"}])
    (row,) = (row for row in reviewed(tmp_path, old, new).findings.rows() if row["after"] == "stuck")
    assert (row["severity"], "image web:1" in row["message"]) == ("error", True)


@pytest.mark.slow
def test_the_protocol_belongs_to_a_target_port(tmp_path: Path) -> None:
    old, new = (web(ports=[{"containerPort": 8080}]) for _ in range(2))
    for objects, protocol in ((old, "TCP"), (new, "UDP")):
        objects[4]["spec"]["ports"] = [{"port": 80, "targetPort": 8080, "protocol": protocol}]
    answers = reviewed(tmp_path, old, new), check(tmp_path / "new" / "cluster.yaml")
    found = [[row["severity"] for row in one.findings.rows() if "8080/UDP" in row["message"]] for one in answers]
    assert found == [["warning"], ["warning"]]
