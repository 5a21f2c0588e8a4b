"""An output folder holds the files of one run, and no run loses a file of the user's."""

import json
import threading
from pathlib import Path

import pytest

from gxsim.errors import ScenarioError
from gxsim.util import output_folder
from gxsim.util.output_folder import OutputFolder
from gxsim.util.output_record import FIX_FILES, RECORD, REPORT_FILES, read_record
from tests.support import builders as b

FIRST = {"report.html": "first", "plan.yaml": "steps", "patches/a.yaml": "a", "after.json": "{}"}
OUT = OutputFolder(Path("out"))


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def read_files():
    files = (file for file in OUT.path.rglob("*") if file.is_file() and file.name != RECORD)
    return {file.relative_to(OUT.path).as_posix(): file.read_text() for file in files}


def list_refused(call):
    with pytest.raises(ScenarioError) as raised:
        call()
    return [Path(error.path).relative_to(OUT.path).as_posix() for error in raised.value.errors]


def test_a_run_replaces_the_earlier_one_and_leaves_other_files():
    mine = {"notes.md": "mine", "tables/mine.csv": "mine", "values/prod.yaml": "mine"}
    b.write_files(mine, OUT.path)
    OUT.write(FIRST)
    OUT.check([*REPORT_FILES, *FIX_FILES])
    OUT.write({"report.html": "second", "tables/pods.csv": "pods"})
    assert read_files() == mine | {"report.html": "second", "tables/pods.csv": "pods"}
    assert list(read_record(OUT.path)) == ["report.html", "tables/pods.csv"]
    assert not Path("out/patches").exists()


def test_only_the_snapshot_is_private():
    OUT.write(FIRST)
    b.write_text("ordinary", "")
    modes = [Path(name).stat().st_mode & 0o777 for name in ("out/after.json", "out/report.html", "ordinary")]
    assert modes[:2] == [0o600, modes[2]]


@pytest.mark.parametrize("name", ["plan.yaml", "patches/a.yaml"])
def test_an_edited_file_stops_a_run_that_may_write_it(name):
    OUT.write(FIRST)
    b.write_text(OUT.path / name, "edited")
    assert list_refused(lambda: OUT.check(FIX_FILES)) == list_refused(lambda: OUT.write(FIRST)) == [name]
    assert read_files() == FIRST | {name: "edited"}


def test_an_edited_file_outlasts_a_run_that_does_not_write_it():
    OUT.write(FIRST)
    b.write_text("out/patches/a.yaml", "edited")
    OUT.check(REPORT_FILES)
    OUT.write({"report.html": "second"})
    assert read_files() == {"report.html": "second", "patches/a.yaml": "edited"}
    assert list_refused(lambda: OUT.check(FIX_FILES)) == ["patches/a.yaml"]


def test_a_deleted_file_is_no_obstacle():
    OUT.write(FIRST)
    Path("out/plan.yaml").unlink()
    OUT.write({"report.html": "second"})
    assert list(read_record(OUT.path)) == ["report.html"]


def test_a_file_of_the_user_is_refused_as_soon_as_its_name_is_known():
    mine = {"pull-request.md": "mine", "patches/a.yaml": "mine"}
    b.write_files(mine, OUT.path)
    assert list_refused(lambda: OUT.check(FIX_FILES)) == ["pull-request.md"]
    assert list_refused(lambda: OUT.write(FIRST)) == ["patches/a.yaml"]
    assert read_files() == mine


@pytest.mark.parametrize("given", ["out/patches", "out/patches/a.yaml", "link"])
def test_input_is_neither_replaced_nor_deleted(given):
    OUT.write(FIRST)
    Path("link").symlink_to("out/patches")
    assert list_refused(lambda: OUT.check(FIX_FILES, [Path(given)])) == ["patches/a.yaml"]
    OutputFolder(OUT.path, (Path(given),)).write({"report.html": "second"})
    assert read_files() == {"report.html": "second", "patches/a.yaml": "a"}


@pytest.mark.parametrize("given", [".", "out"])
def test_a_folder_around_the_output_does_not_make_it_input(given):
    OUT.write(FIRST)
    OUT.write({"plan.yaml": "other steps"}, [Path(given)])
    assert read_files() == {"plan.yaml": "other steps"}


def test_nothing_is_deleted_behind_a_link():
    OUT.write(FIRST)
    Path("out/patches").rename("kept")
    Path("out/patches").symlink_to("../kept")
    OUT.write({"report.html": "second"})
    assert Path("kept/a.yaml").exists()
    assert list_refused(lambda: OUT.write(FIRST)) == ["patches"]


@pytest.mark.parametrize("error", [OSError(28, "No space left on device"), KeyboardInterrupt()])
@pytest.mark.parametrize("failing_rename", range(4))
def test_a_failure_leaves_the_earlier_run(monkeypatch, error, failing_rename):
    OUT.write(FIRST)
    record, rename, count = read_record(OUT.path), Path.replace, iter(range(100))

    def replace(path, target):
        if next(count) == failing_rename:
            raise error
        return rename(path, target)

    monkeypatch.setattr(Path, "replace", replace)
    with pytest.raises((ScenarioError, KeyboardInterrupt)):
        OUT.write({"report.html": "second", "after.json": "[]", "values/a.yaml": "a"})
    assert (read_files(), read_record(OUT.path), Path("out/values").exists()) == (FIRST, record, False)


def test_a_second_run_waits_for_the_first(monkeypatch):
    second = threading.Thread(target=OUT.write, args=[{"report.html": "second"}])
    write_files = output_folder.write_files

    def start_second_run(*arguments, **options):
        monkeypatch.setattr(output_folder, "write_files", write_files)
        second.start()
        second.join(0.05)
        write_files(*arguments, **options)

    monkeypatch.setattr(output_folder, "write_files", start_second_run)
    OUT.write(FIRST)
    second.join()
    assert read_files() == {"report.html": "second"}


def test_without_a_record_only_the_report_of_a_result_is_replaced():
    result = json.dumps({"apiVersion": "gxsim/v1alpha1", "tables": {"pods": {}}})
    kept = {"tables/mine.csv": "", "plan.yaml": "", "patches/shop_deployment_web_spread.yaml": "", "after.json": ""}
    b.write_files(kept | {"result.json": result, "report.html": "", "tables/pods.csv": ""}, OUT.path)
    refused = list_refused(lambda: OUT.check([*REPORT_FILES, *FIX_FILES]))
    assert refused == ["patches/shop_deployment_web_spread.yaml", "plan.yaml"]
    OUT.write({"result.json": "new"})
    assert read_files() == kept | {"result.json": "new"}


def test_the_result_of_another_program_is_the_users():
    b.write_files({"result.json": '{"apiVersion": "v1", "tables": {}}', "report.html": ""}, OUT.path)
    assert list_refused(lambda: OUT.check(REPORT_FILES)) == ["report.html", "result.json"]


@pytest.mark.parametrize(
    "content",
    [
        "<<<<<<< HEAD",
        '{"format": 2, "files": {}}',
        '{"format": 1, "files": {"../mine": ""}}',
        '{"format": 1, "files": {"/mine": ""}}',
    ],
)
def test_a_record_that_cannot_be_trusted_is_an_error(content):
    b.write_text(OUT.path / RECORD, content)
    assert list_refused(lambda: OUT.write(FIRST)) == [RECORD]
    assert read_files() == {}
