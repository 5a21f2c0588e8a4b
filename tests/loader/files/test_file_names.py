"""File names in results do not depend on the working directory or on how paths were written."""

import re
from pathlib import Path

import pytest
from typer.testing import CliRunner

from gxsim.cli import app
from gxsim.loader.files.file_names import portable_names, portable_note, portable_text
from gxsim.model.base.notes import NO_EFFECT, Note
from gxsim.util.output_record import RECORD
from tests.support.small_world import small_world

DEPLOYMENT = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: extra}
spec:
  replicas: REPLICAS
  selector: {matchLabels: {app: extra}}
  template:
    metadata: {labels: {app: extra}}
    spec: {containers: [{name: extra, image: extra}]}
---
apiVersion: example.com/v1
kind: Kafka
metadata: {name: events}
"""


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """A cluster in ``live/`` with its scenario, and manifests in ``k8s/`` of which some are given twice or skipped."""
    (tmp_path / "live").mkdir()
    small_world(tmp_path / "live", loss=("one", "1m", "5m"))
    for name, replicas in (("k8s/a.yaml", "1"), ("k8s/more/a.yaml", "2"), ("k8s/overlays/big/a.yaml", "9")):
        (tmp_path / name).parent.mkdir(exist_ok=True, parents=True)
        (tmp_path / name).write_text(DEPLOYMENT.replace("REPLICAS", replicas))
    (tmp_path / "k8s" / "old.tgz").touch()
    return tmp_path


def test_only_whole_paths_in_a_text_are_replaced() -> None:
    names = {"../k8s/a.yaml": "a.yaml", "b.yaml": "more/b.yaml"}
    assert portable_text("../k8s/a.yaml:35 and b.yaml", names, names) == "a.yaml:35 and more/b.yaml"
    assert portable_text("web.yaml and x/b.yaml", names, names) == "web.yaml and x/b.yaml"


@pytest.mark.slow
@pytest.mark.parametrize(
    "arguments",
    [
        ["run", "live/scenario.yaml", "-f", "k8s"],
        ["lose", "one", "-f", "live/cluster.yaml", "-f", "k8s"],
        ["survive", "--no-score", "-f", "live/cluster.yaml", "-f", "k8s"],
    ],
)
def test_a_result_is_the_same_from_any_directory(
    arguments: list[str], folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    results = []
    for place, prefix in ((folder, ""), (folder / "k8s", "../"), (folder / "live", f"{folder}/")):
        monkeypatch.chdir(place)
        out = folder / f"out-{len(results)}"
        paths = [f"{prefix}{part}" if (folder / part).exists() else part for part in arguments]
        done = CliRunner().invoke(app, [*paths, "-o", "json", "--out", str(out)])
        files = {str(file.relative_to(out)): file.read_bytes() for file in out.rglob("*") if file.is_file()}
        del files[RECORD]  # it has the digests of the two files below
        for name in files.keys() & {"report.html", "pull-request.md"}:  # a fix names its file as the user has typed it
            files[name] = re.sub(rb"(\.\./)?live/cluster", b"cluster", files[name])
        results.append((done.exit_code, done.stdout, files))
    assert results[0][0] < 2, results[0][1]
    assert {"result.json", "report.html"} <= results[0][2].keys()
    assert "a.yaml" in results[0][1]
    assert results[1:] == results[:1] * 2


def test_a_scenario_names_files_from_its_own_folder(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(folder / "k8s")
    files = ["../live/scenario.yaml", "../live/../k8s/a.yaml", "/elsewhere/cluster.json"]
    names = portable_names(files, ["../live/scenario.yaml"], Path("../live"), ["../k8s"])
    assert list(names.values()) == ["scenario.yaml", "../k8s/a.yaml", "cluster.json"]


def test_other_files_are_named_from_the_folder_that_was_given(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(folder)
    files = ["live/cluster.yaml", "k8s/a.yaml", "k8s/more/a.yaml", "<stdin>", "k8s"]
    assert portable_names(files, ["live/cluster.yaml", "k8s"]) == {
        "live/cluster.yaml": "cluster.yaml",
        "k8s/a.yaml": "a.yaml",
        "k8s/more/a.yaml": "more/a.yaml",
        "k8s": "k8s",
    }


def test_names_that_would_be_the_same_are_longer() -> None:
    files = ["/old/pods.json", "/new/pods.json", "/new/nodes.json"]
    assert list(portable_names(files, files).values()) == ["old/pods.json", "new/pods.json", "nodes.json"]
    assert list(portable_names(["/pods.json", "/new/pods.json"]).values()) == ["/pods.json", "new/pods.json"]


def test_a_note_keeps_names_of_objects_that_look_like_paths() -> None:
    note = Note(
        category=NO_EFFECT,
        subject="Deployment x/web",
        reason="x/web.yaml holds",
        source="x/web:3",
        files=("x/web.yaml",),
    )
    told = portable_note(note, {"x/web.yaml": "web.yaml", "x/web": "web"})
    assert (told.subject, told.reason, told.source) == ("Deployment x/web", "web.yaml holds", "web:3")
