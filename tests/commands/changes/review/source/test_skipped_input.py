"""What both sides skip is said once, and without the temporary folder of the old side."""

import pytest

from gxsim.commands.changes.review.source.both_sides import name_skipped_by_commit
from gxsim.errors import ScenarioError
from gxsim.loader.files.skipped_files import note_skipped_file, skipped_files
from gxsim.model.base.notes import NoteCode
from tests.support.gitops import deployment, needs_git, repository, review  # noqa: F401


@pytest.mark.slow
@needs_git
@pytest.mark.usefixtures("repository")
def test_files_without_objects_are_counted_on_the_new_side():
    files = {"apps/web.yaml": deployment(namespace="shop"), "apps/a.yaml": "colour: red\n"}
    edits = {"apps/b.yaml": "colour: blue\n", "apps/web.yaml": deployment(replicas=5, namespace="shop")}
    notes = review(files, edits, "apps").beginning.notes
    assert [note.subject for note in notes if note.code is NoteCode.NO_OBJECTS] == ["2 files"]


def test_skipped_files_of_the_old_side_are_named_by_commit(tmp_path):
    with skipped_files() as notes, name_skipped_by_commit(tmp_path, "main"):
        for name in (f"{tmp_path}/apps/old.yaml", f"{tmp_path}/apps/both.yaml", "apps/both.yaml"):
            note_skipped_file(name, "encrypted")
    assert [note.subject for note in notes] == ["apps/both.yaml", "main:apps/old.yaml"]


@needs_git
@pytest.mark.usefixtures("repository")
def test_an_error_lists_no_temporary_paths():
    encrypted = "\0GITCRYPT\0abc"
    files = {"apps/web.yaml": deployment(namespace="shop"), "apps/old.yaml": encrypted}
    with skipped_files() as notes, pytest.raises(ScenarioError):
        review(files, {"apps/new.yaml": encrypted}, "apps")
    assert {note.subject.removeprefix("main:") for note in notes} == {"apps/old.yaml"}
