"""Errors about missing objects and impossible requests name the root cause."""

import pytest

import gxsim
from gxsim.errors import ScenarioError
from tests.support.cases.shop import IMAGE, cluster, files, own


def test_pods_with_data_of_which_none_exists_are_refused(tmp_path):
    with pytest.raises(ScenarioError, match=r"podsWithData\[0\].*'db-7'.*db-[012]"):
        gxsim.load(files(tmp_path, podsWithData=["db-7"]))


def test_one_of_them_that_does_not_exist_is_listed(tmp_path):
    notes = gxsim.place(files(tmp_path, podsWithData=["db-0", "db-7"])).beginning.notes
    assert any(note.first and "'db-7'" in note.reason for note in notes)


@pytest.mark.parametrize(("image", "is_listed"), [("postgress", True), ("postgres", False)])
def test_a_local_image_that_no_pod_has_is_listed_first_with_the_nearest(tmp_path, image, is_listed):
    model = own(tmp_path, "Model", localImages=[{"image": image, "nodes": ["a"]}])
    notes = gxsim.lose([cluster(tmp_path), model], "c", duration_s="10m").beginning.notes
    assert any(note.first and "'postgres:16'" in note.reason for note in notes) == is_listed


def test_a_target_port_that_no_pod_has_is_the_cause_of_no_endpoint(tmp_path):
    answer = gxsim.lose(cluster(tmp_path, "port: 5432", "port: 5432, targetPort: sql"), "a", duration_s="10m")
    assert answer.beginning.unready_services == ("default/db",)
    assert any("default/db" in note.subject and "sql" in note.reason for note in answer.beginning.notes)


def test_a_placement_of_more_than_a_node_has_cannot_be(tmp_path):
    assert not gxsim.place(files(tmp_path)).overfull
    placed = gxsim.place(files(tmp_path, IMAGE, f"{IMAGE}, resources: {{requests: {{cpu: 900}}}}"))
    assert placed.overfull == {"a": "cpu", "b": "cpu"}


def test_a_placement_on_a_node_that_is_not_there_names_all_that_are(tmp_path):
    placement = own(tmp_path, "Placement", pods=[{"namespace": "default", "deployment": "x", "nodes": ["gone", "c"]}])
    with pytest.raises(ScenarioError, match="expected one of a, b, c"):
        gxsim.load([cluster(tmp_path), placement])
