"""Usage files, node shapes and recordings all follow the same CSV rules."""

import pytest

import gxsim
from gxsim.analysis.fit.buying.offers import load_shapes
from gxsim.commands.studies.validate.conformance import _read_csv
from gxsim.commands.studies.validate.conformance.components.fabric_performance import parse_measurement
from gxsim.errors import ScenarioError
from gxsim.loader.files.reader import read_documents
from gxsim.loader.nodes.node_shape import split_shape
from gxsim.loader.usage_formats.detect import is_usage
from tests.support.builders import node, write_list


def read_usage(file):
    cpu_milli, memory_bytes = (series.values[0] for series in read_documents([file])[0].value["usage"].series)
    return cpu_milli / 1000, memory_bytes / 2**20


def read_shape(file):
    [shape], _ = load_shapes(file, [])
    fields = dict(split_shape(shape))
    return float(fields["price"]), float(fields["memory"].removesuffix("Mi"))


def read_recording(file):
    row = parse_measurement(_read_csv(file)[0])
    assert row.fabric_version == "2.10"
    return row.latency_avg_s, row.achieved_tps


# The header and the leading cells for each reader. The two numbers under test follow.
TABLES = {
    read_usage: ("namespace pod cpu_cores memory_mib", "shop web-0"),
    read_shape: ("type allocatable_cpu_milli price_per_hour allocatable_memory_mib", "small 4000"),
    read_recording: ("fabric_version phase latency_avg_s achieved_tps", "2.10 all"),
}


def write_table(folder, reader, title, separator, numbers):
    header, cells = map(str.split, TABLES[reader])
    file = folder / "table.csv"
    file.write_text(f"{title}{separator.join(header)}\n{separator.join([*cells, *numbers])}\n")
    return file


@pytest.mark.parametrize("reader", TABLES)
@pytest.mark.parametrize(
    ("title", "separator", "numbers"),
    [
        ("sep=,\n", ",", (".125", "1536")),
        ("Report, March\nExported: today\n\n", ";", ("0,125", "1.536")),
        ("", ",", ("0.125", '"1,536"')),
        ("", ",", ('"0,125"', "1.536")),
        ('"shop" in March\n', ",", ("0.125", "1536")),
        ("# export\n", "\t", ("1,25E-01", "1 536")),
        ("", "|", ("+0.125", "1'536.00")),
    ],
)
def test_every_reader_accepts_titles_and_local_numbers(tmp_path, reader, title, separator, numbers):
    assert reader(write_table(tmp_path, reader, title, separator, numbers)) == (0.125, 1536)


@pytest.mark.parametrize("reader", TABLES)
def test_every_reader_rejects_an_ambiguous_number(tmp_path, reader):
    with pytest.raises(ScenarioError, match=r"table\.csv:3: .* 1\.536 or 1536"):
        reader(write_table(tmp_path, reader, "sep=;\n", ";", ("1", "1.536")))


@pytest.mark.parametrize("reader", TABLES)
def test_every_reader_accepts_the_windows_encoding_of_excel(tmp_path, reader):
    file = write_table(tmp_path, reader, "März\n", ";", ("0,125", "1\xa0536"))
    file.write_text(file.read_text(), "cp1252")
    assert reader(file) == (0.125, 1536)


def test_plain_numbers_do_not_decide_the_decimal_sign_of_quantities(tmp_path):
    file = tmp_path / "usage.csv"
    file.write_text("pod;cpu;memory\nweb-0;0,5;1.125Gi\nweb-0;0,5;1.5Gi\n")
    assert read_usage(file) == (0.5, 1152)


def test_a_total_row_is_not_a_node_shape(tmp_path):
    file = tmp_path / "shapes.csv"
    file.write_text("type,allocatable_cpu_milli,allocatable_memory_mib\nsmall,4000,8192\nTotal,4000,8192\n")
    with pytest.raises(ScenarioError, match=r"shapes\.csv:3: "):
        load_shapes(file, [])


def test_a_table_in_a_manifest_is_not_usage():
    assert not is_usage(b"apiVersion: v1\nkind: ConfigMap\ndata:\n  usage: |\n    pod,cpu,memory\n    a,1,1Gi\n")


def test_a_named_table_with_unknown_columns_is_rejected(tmp_path):
    (tmp_path / "usage.csv").write_text("instance,load\nweb-0,1\n")
    with pytest.raises(ScenarioError, match=r"usage\.csv:1: "):
        gxsim.load([write_list(tmp_path / "nodes.json", [node("a")]), tmp_path / "usage.csv"])
