"""Each Fix of a forecast does what its row claims if the same question is asked with its options."""

import json
import shlex

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.fix_table import Label, list_fixes
from gxsim.cli import app
from gxsim.commands.report.render import render
from tests.support import builders as b
from tests.support.cases.load import END_S, load_cluster
from tests.support.cases.usage import GI, answer, database
from tests.support.unequal import zonal_store

NODES = [b.node("a1", zone="a"), b.node("a2", zone="a"), b.node("large", cpu="8", zone="a")]
WEB = b.deployment("shop/web", 6, cpu="1")
QUOTA = b.resource("ResourceQuota", "shop/team", spec={"hard": {"requests.cpu": "7"}})
DATED = ("--growth", "10%/month", "--horizon", "6mo", "--start", "2027-01-01")


def data_growth(per_day):
    growth = {"name": "data", "namespace": "shop", "workload": "db", "perDay": [per_day, per_day], "source": "plan"}
    return b.document("Model", "growth", growth=[growth])


def expandable_database():
    objects = database("a1")
    for obj in objects:
        if obj["kind"] in ("PersistentVolume", "PersistentVolumeClaim"):
            obj["spec"]["storageClassName"] = "gp3"
    return [*objects, *b.snapshot(b.storage_class("gp3", "ebs.csi.aws.com", allowVolumeExpansion=True))]


def ask(path, *options):
    """Return the rows of each table of a forecast."""
    run = CliRunner().invoke(app, ["forecast", "-f", str(path), "--paths", "100", "-o", "json", *options])
    assert run.exit_code == 0, run.output
    tables = {name: table["columns"] for name, table in json.loads(run.stdout)["tables"].items()}
    return {
        name: [dict(zip(columns, values, strict=True)) for values in zip(*columns.values(), strict=True)]
        for name, columns in tables.items()
    }


def measure(tables, fix):
    table, _, column = fix["measure"].partition(".")
    where = dict(pair.split("=", 1) for pair in shlex.split(fix["where"]))
    rows = [row for row in tables[table] if all(str(row[name]) == value for name, value in where.items())]
    return max(row[column] for row in rows) if column else len(rows)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("objects", "question", "measures"),
    [
        ([*NODES, WEB], DATED, ["plan_steps"]),
        ([*NODES, WEB], DATED[:4], ["plan_steps"]),
        ([*NODES, WEB, QUOTA], DATED, ["plan_steps", "plan_steps"]),
        ([*NODES, *expandable_database(), data_growth("2Gi")], ("--horizon", "90d"), ["disks.full_probability"]),
    ],
    ids=["dated order", "order without a calendar", "quota and order", "resize"],
)
def test_a_fix_gives_the_gain_that_it_claims(tmp_path, objects, question, measures):
    path = b.write_list(tmp_path / "cluster.json", objects)
    before = ask(path, *question)
    fixes = [fix for fix in before["fixes"] if fix["label"] == Label.FIX]
    assert [fix["measure"] for fix in fixes] == measures
    for fix in fixes:
        after = ask(path, *question, *shlex.split(fix["options"]))
        assert (measure(before, fix), measure(after, fix)) == (fix["before"], fix["after"])
        assert fix["after"] < fix["before"]


@pytest.mark.slow
def test_the_written_plan_applies_to_any_command(tmp_path):
    path = b.write_list(tmp_path / "cluster.json", [*NODES, WEB])
    CliRunner().invoke(app, ["forecast", "-f", str(path), *DATED, "--out", str(tmp_path / "budget")])
    run = CliRunner().invoke(app, ["place", "-f", str(path), "--apply", str(tmp_path / "budget"), "-o", "json"])
    assert len(json.loads(run.stdout)["tables"]["nodes"]["columns"]["node"]) == len(NODES) + 1


def test_a_cluster_that_lasts_gets_no_advice(tmp_path):
    path = b.write_list(tmp_path / "cluster.json", [*NODES, WEB])
    assert list_fixes(gxsim.forecast(path, growth="1%/month", horizon_days="3mo").fixes) == []


@pytest.mark.parametrize(("lead_time", "label"), [("1w", Label.FIX), ("26w", Label.TO_DO)])
def test_an_order_that_comes_too_late_promises_no_gain(tmp_path, lead_time, label):
    path = b.write_list(tmp_path / "cluster.json", [*NODES, WEB])
    result = gxsim.forecast(path, growth="20%/month", horizon_days="3mo", start="2031-01-01", lead_time=lead_time)
    assert [fix.label for fix in list_fixes(result.fixes)] == [label]


def test_an_order_names_the_zone_in_which_it_was_tried(tmp_path):
    nodes = [b.node("a1", zone="a"), b.node("a2", cpu="8", zone="a"), b.node("b1", zone="b")]
    path = b.write_list(tmp_path / "cluster.json", [*nodes, *zonal_store("b")])
    result = gxsim.forecast(path, growth="1%/month", horizon_days="1mo", survive="node")
    [fix] = list_fixes(result.fixes)
    assert (result.plan.actions[0].zones, "in zone b" in fix.text) == (("b",), True)


@pytest.mark.slow
def test_an_order_groups_zones_that_get_equally_many_nodes():
    nodes = [b.node("a1", zone="a"), b.node("b1", zone="b")]
    result = gxsim.forecast([*nodes, *zonal_store("ab")], growth="1%/month", horizon_days="1mo")
    assert "(1 in each of the zones a and b)" in list_fixes(result.fixes)[0].text


def test_a_disk_does_not_follow_the_rate_in_the_headline(tmp_path):
    path = b.write_list(tmp_path / "cluster.json", [*NODES, *database("a1"), data_growth("2Gi")])
    headline = render(gxsim.forecast(path, growth="1%/month", horizon_days="3mo", paths=50)).headline
    on_disk, on_rate = headline.split(". ", 1)
    assert ("data-db-0" in on_rate, "data-db-0" in on_disk) == (False, True)


@pytest.mark.parametrize(
    ("labels", "names_field"), [({"cnpg.io/cluster": "main", "cnpg.io/pvcRole": "PG_DATA"}, True), ({}, False)]
)
def test_a_measured_volume_is_resized_where_its_size_is_set(tmp_path, labels, names_field):
    objects = [
        b.with_metadata(obj, labels=labels) if obj["kind"] == "PersistentVolumeClaim" else obj for obj in database("a1")
    ]
    metric = {"__name__": "kubelet_volume_stats_used_bytes", "namespace": "shop", "persistentvolumeclaim": "data-db-0"}
    values = [[END_S + 3600 * hour, str((97 + hour / 24) * GI)] for hour in range(-96, 1)]
    case = load_cluster(tmp_path, *objects, usage=answer({"metric": metric, "values": values}))
    [fix] = list_fixes(gxsim.forecast(case, paths=50, horizon_days=400).fixes)
    assert (fix.label, "spec.storage.size" in fix.text) == (Label.TO_DO, names_field)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("namespaces", "last_cpu", "blocks"),
    [("abcde", "1", 1), ("abcde", "1020m", 2), (["a", "b", "c", "d", "staging"], "1", 2)],
    ids=["alike", "another fix", "not production"],
)
def test_steps_that_differ_only_in_their_namespace_share_a_block_and_keep_their_rows(namespaces, last_cpu, blocks):
    objects = [b.node("small", cpu="8"), b.node("large", cpu="256")]
    for namespace in namespaces:
        cpu = last_cpu if namespace == namespaces[-1] else "1"
        quota = b.resource("ResourceQuota", f"{namespace}/team", spec={"hard": {"requests.cpu": "10500m"}})
        objects += [b.deployment(f"{namespace}/web", 10, cpu=cpu), quota]
    result = gxsim.forecast(objects, growth="100%/month", horizon_days=60)
    titles = [block.title for block in render(result).blocks if block.title.startswith("Quota")]
    assert len(titles) == blocks
    assert titles[0].endswith("also in b, c and 2 more" if blocks == 1 else "also in b, c and d")
    assert sum("in quota" in fix.text for fix in list_fixes(result.fixes)) == len(namespaces)
