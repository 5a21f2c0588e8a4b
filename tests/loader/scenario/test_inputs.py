"""Notes on the files of an input folder."""

import pytest

from gxsim.loader.scenario.inputs import InputDocuments


@pytest.mark.parametrize("read", [InputDocuments.add, InputDocuments.add_objects])
def test_a_file_that_is_also_named_is_not_reported_as_skipped(tmp_path, read):
    (tmp_path / "shop.yaml").write_text("{apiVersion: v1, kind: Namespace, metadata: {name: shop}}")
    for name in ("named.csv", "other.csv"):
        (tmp_path / name).write_text("namespace,workload,cpu\nshop,web,120m\n")
    inputs = InputDocuments({})
    inputs.add([tmp_path])
    read(inputs, [tmp_path / "named.csv"])
    assert [note.subject for note in inputs.notes] == [str(tmp_path / "other.csv")]
