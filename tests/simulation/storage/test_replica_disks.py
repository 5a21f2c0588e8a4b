"""Longhorn's disks limit the resizes that ``forecast`` advises, and the replicas that a failure lets it restore."""

import math
import re
from dataclasses import replace

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.capacity.forecast.plan.storage import plan_storage
from gxsim.model.base.notes import Action, GapReason
from gxsim.simulation.storage.replica_disks import ReplicaDisks
from tests.support import builders as b
from tests.support.answers import screen
from tests.support.cases.load import END_S
from tests.support.cases.operator_clusters import (
    LONGHORN,
    app,
    csi_volume,
    load,
    longhorn,
    longhorn_node,
    longhorn_replicas,
    longhorn_setting,
)
from tests.support.cases.usage import answer

GI = 2**30
EXPANDABLE = b.storage_class("longhorn", LONGHORN, allowVolumeExpansion=True)


def volume(name, size_gi, on="abc", modes=("ReadWriteOnce",)):
    pvc, pv = csi_volume(f"shop/{name}", LONGHORN, modes)
    pv["spec"] |= {"capacity": {"storage": f"{size_gi}Gi"}, "storageClassName": "longhorn"}
    pvc["spec"] |= {"resources": {"requests": pv["spec"]["capacity"]}, "storageClassName": "longhorn"}
    pv["spec"]["csi"]["volumeHandle"] = f"restored-{name}"  # Longhorn knows a volume by its handle.
    return [pvc, pv, *longhorn_replicas(f"restored-{name}", on)]


def disks_of(tmp_path, *objects):
    case = load(tmp_path, *longhorn("abcd"), *objects)
    return ReplicaDisks(SimulationStart(case).state, case.objects)


@pytest.mark.parametrize(
    ("disk", "settings", "new_gi", "needed_gi"),
    [
        ({"scheduled_gi": 300}, {}, 300, None),
        ({"scheduled_gi": 300}, {}, 301, 501),
        ({"scheduled_gi": 300, "reserved_gi": 100}, {}, 300, 600),
        ({"scheduled_gi": 600}, {"storage-over-provisioning-percentage": "200"}, 300, None),
        ({"scheduled_gi": 900}, {"storage-over-provisioning-percentage": "200"}, 300, 550),
        ({"scheduled_gi": 250, "used_gi": 250}, {}, 300, 600),  # a quarter must stay free
        ({"scheduled_gi": 250, "used_gi": 250}, {"storage-minimal-available-percentage": "10"}, 300, None),
        ({"scheduled_gi": 900}, {}, 100, None),  # no resize
    ],
)
def test_a_resize_needs_space_on_the_disk_of_each_replica(tmp_path, disk, settings, new_gi, needed_gi):
    nodes = [longhorn_node("a", 2000), longhorn_node("b", 500, **disk), longhorn_node("d", 1)]
    configured = [longhorn_setting(name, value) for name, value in settings.items()]
    disks = disks_of(tmp_path, *nodes, *configured, *volume("files", 100, "ab"))
    [small] = disks.find_small_disks([("shop/files", new_gi * GI)])
    assert [(disk.node, disk.needed_bytes / GI) for disk in small] == ([("b", needed_gi)] if needed_gi else [])


def test_resizes_share_a_disk(tmp_path):
    disks = disks_of(tmp_path, longhorn_node("a", 1000, 600), *volume("one", 100, "a"), *volume("two", 100, "a"))
    first, second = disks.find_small_disks([("shop/one", 400 * GI), ("shop/two", 400 * GI)])
    assert (first, [disk.needed_bytes / GI for disk in second]) == ((), [1200])


SHARES_NODES = longhorn_setting("replica-soft-anti-affinity", "true")
APART_BY_ZONE = longhorn_setting("replica-zone-soft-anti-affinity", "false")


@pytest.mark.parametrize(
    ("spare", "settings", "unrestored"),
    [
        (longhorn_node("d", 500), [], []),
        (longhorn_node("d", 350), [], ["shop/small"]),
        (longhorn_node("d", 500, reserved_gi=250), [], ["shop/large"]),
        (longhorn_node("d", 500, used_gi=380), [], ["shop/large", "shop/small"]),
        (longhorn_node("d", 500, schedulable=False), [], ["shop/large", "shop/small"]),
        (longhorn_node("d", 1), [SHARES_NODES], []),
        (longhorn_node("d", 500), [APART_BY_ZONE], ["shop/large", "shop/small"]),
        (longhorn_node("d", 500, zone="other"), [APART_BY_ZONE], []),
    ],
)
def test_lost_replicas_need_another_disk(tmp_path, spare, settings, unrestored):
    nodes = [longhorn_node(name, size_gi, 400, 40) for name, size_gi in zip("abc", (600, 900, 700), strict=True)]
    disks = disks_of(tmp_path, *nodes, spare, *settings, *volume("large", 300), *volume("small", 100))
    assert [volume.claim for volume in disks.find_unrestored({"a"})] == unrestored
    assert disks.find_unrestored({"d"}) == disks.find_unrestored({"a", "b", "c"}) == []


ONLY_UNTAGGED_DISKS = longhorn_setting("allow-empty-disk-selector-volume", "false")
ONLY_UNTAGGED_NODES = longhorn_setting("allow-empty-node-selector-volume", "false")
EDITED_VOLUME = b.resource("Volume", "lh/restored-files", "longhorn.io/v1beta2", spec={"diskSelector": []})


@pytest.mark.parametrize(
    ("attributes", "spare", "extra", "is_restored"),
    [
        ({"diskSelector": "ssd,fast"}, {"tags": ["fast", "ssd", "new"]}, [], True),
        ({"diskSelector": "ssd,fast"}, {"tags": ["ssd"]}, [], False),
        ({"diskSelector": "ssd"}, {"node_tags": ["ssd"]}, [], False),
        ({"diskSelector": "ssd"}, {"tags": ["hdd"]}, [EDITED_VOLUME], True),
        ({"nodeSelector": "storage"}, {"node_tags": ["storage"]}, [], True),
        ({"nodeSelector": "storage"}, {}, [], False),
        ({}, {"tags": ["hdd"], "node_tags": ["edge"]}, [], True),
        ({}, {"tags": ["hdd"]}, [ONLY_UNTAGGED_DISKS], False),
        ({}, {"node_tags": ["edge"]}, [ONLY_UNTAGGED_NODES], False),
        ({}, {"diskType": "block"}, [], False),
        ({"dataEngine": "v2"}, {"diskType": "block"}, [], True),
        ({"replicaZoneSoftAntiAffinity": "disabled"}, {}, [], False),
        ({"replicaSoftAntiAffinity": "enabled"}, {"schedulable": False}, [], True),
        ({"replicaDiskSoftAntiAffinity": "disabled"}, {"schedulable": False}, [SHARES_NODES], False),
    ],
)
def test_a_replica_needs_a_disk_that_its_volume_selects(tmp_path, attributes, spare, extra, is_restored):
    objects = volume("files", 100, "ab")
    objects[1]["spec"]["csi"]["volumeAttributes"] = attributes
    nodes = [longhorn_node("a", 600, 100), longhorn_node("b", 900, 100), longhorn_node("c", 500, **spare)]
    assert (not disks_of(tmp_path, *nodes, *objects, *extra).find_unrestored({"a"})) == is_restored


def test_a_snapshot_that_kept_no_tags_rules_out_no_disk(tmp_path):
    objects, nodes = volume("files", 100, "ab"), [longhorn_node(name, 500) for name in "abc"]
    objects[1]["spec"]["csi"]["volumeAttributes"] = {"diskSelector": "ssd"}
    for node in nodes:
        del node["spec"]["tags"]
    assert disks_of(tmp_path, *nodes, *objects).find_unrestored({"a"}) == []


def test_a_cordoned_node_takes_no_replica(tmp_path):
    nodes = [longhorn_node(name, size_gi) for name, size_gi in zip("abcd", (600, 900, 700, 500), strict=True)]
    case = load(tmp_path, *longhorn("abcd"), *nodes, *volume("files", 100))
    cordoned = [replace(node, unschedulable=node.name == "d") for node in case.cluster.nodes]
    state = SimulationStart(replace(case, cluster=replace(case.cluster, nodes=tuple(cordoned)))).state
    assert ReplicaDisks(state, case.objects).find_unrestored({"a"}) == [("shop/files", 100 * GI)]


def test_the_replicas_of_a_node_that_is_down_take_space_on_the_others(tmp_path):
    scheduled_gi = {"a": 400, "b": 400, "c": 400, "d": 0}
    nodes = [longhorn_node(name, 350 if name == "d" else 600, gi, 40) for name, gi in scheduled_gi.items()]
    case = load(tmp_path, *longhorn("abcd"), *nodes, *volume("large", 300), *volume("small", 100))
    failed = [replace(node, condition="Unknown") if node.name == "a" else node for node in case.cluster.nodes]
    state = SimulationStart(replace(case, cluster=replace(case.cluster, nodes=tuple(failed)))).state
    disks = ReplicaDisks(state, case.objects)
    assert [disk.scheduled_bytes / GI for disk in disks.place_new_volumes().disks] == [100, 400, 400, 300]
    assert disks.find_unrestored({"d"}) == [("shop/large", 300 * GI)]  # The disk of a would have space for it.


def test_a_failed_replica_needs_no_space(tmp_path):
    objects = volume("files", 100, "ab")
    objects[-1]["spec"]["failedAt"] = "2026-01-01T00:00:00Z"
    disks = disks_of(tmp_path, longhorn_node("a", 110, 100), longhorn_node("b", 120, 100), *objects)
    [small] = disks.find_small_disks([("shop/files", 200 * GI)])
    assert [disk.node for disk in small] == ["a"]


def measured_case(tmp_path, size_gi, days):
    """Build a PVC of 100Gi that has grown by 1Gi a day to 97Gi, with a replica on a disk of *size_gi*, if any."""
    labels = {"__name__": "kubelet_volume_stats_used_bytes", "namespace": "shop", "persistentvolumeclaim": "files"}
    values = [[END_S + 3600 * hour, str((97 + hour / 24) * GI)] for hour in range(-24 * days, 1)]
    usage = b.write_text(tmp_path / "usage.json", answer({"metric": labels, "values": values}))
    nodes = [longhorn_node("a", 4000, 100), longhorn_node("b", size_gi, 100)] if size_gi else []
    objects = [EXPANDABLE, *app("shop/web", "a", "files"), *nodes, *volume("files", 100, "ab")]
    return load(tmp_path, *objects, also=[usage])


@pytest.mark.slow_variations
@pytest.mark.parametrize(("size_gi", "small"), [(150, ["b"]), (5000, []), (0, [])])
def test_measured_growth_gets_no_resize_that_a_disk_cannot_take(tmp_path, size_gi, small):
    case = measured_case(tmp_path, size_gi, days=4)
    result = gxsim.forecast(case, paths=10, horizon_days=400)
    [limit] = result.trends.reached
    assert [disk.node for disk in limit.small_disks] == small
    [fix] = (row["fix"] for row in gxsim.check(case).tables["findings"].rows() if row["rule"] == "disk-full")
    assert ("Longhorn's disks on b" in fix) == bool(small)
    assert ("Longhorn's disks are not in the input" in screen(result)) == (not size_gi)


def forecast(tmp_path, *objects, workload="web", more=()):
    growth = {"name": "data", "namespace": "shop", "workload": workload, "level": ["70Gi"] * 2, "perDay": ["1Gi"] * 2}
    model = b.resource("Model", "growth", "gxsim/v1alpha1", spec={"growth": [growth, *more]})
    also = [b.write_yaml(tmp_path / "model.yaml", [model])]
    return gxsim.forecast(load(tmp_path, EXPANDABLE, *app("shop/web", "a", "files"), *objects, also=also), paths=10)


@pytest.mark.parametrize(("size_gi", "small"), [(500, ["b"]), (5000, []), (0, [])])
def test_a_plan_resizes_only_what_the_disks_take(tmp_path, size_gi, small):
    nodes = [longhorn_node("a", 4000, 100), longhorn_node("b", size_gi, 100)] if size_gi else []
    result = forecast(tmp_path, *nodes, *volume("files", 100, "ab"))
    [purchase] = result.purchases
    [step] = plan_storage(result.purchases, load(tmp_path, *volume("files", 100)).cluster)
    assert [disk.node for disk in purchase.small_disks] == small
    assert bool(step.changes) == (not small)
    assert result.unchecked_replicas == ([] if size_gi else ["shop/files"])
    assert not result.gaps


def test_the_printed_size_of_each_disk_is_enough(tmp_path):
    def advise(a_gi, b_gi):
        return forecast(
            tmp_path, longhorn_node("a", a_gi, 100), longhorn_node("b", b_gi, 400, 303), *volume("files", 100, "ab")
        )

    advice = re.findall(r"on ([ab]) to ([\d.]+)Ti", " ".join(screen(advise(400, 500)).split()))
    sizes_gi = {node: math.floor(float(size_ti) * 1024) for node, size_ti in advice}
    assert sizes_gi["a"] < sizes_gi["b"]
    assert [purchase.small_disks for purchase in advise(sizes_gi["a"], sizes_gi["b"]).purchases] == [()]


@pytest.mark.parametrize("workload", ["web", "worker"])
def test_the_growth_of_a_shared_volume_counts_once_for_any_of_its_users(tmp_path, workload):
    shared = volume("files", 100, modes=("ReadWriteMany",))
    levels = forecast(tmp_path, *shared, *app("shop/worker", "bc", "files"), workload=workload).levels
    [row] = levels.first_full()
    assert (levels.rows[row].name, math.floor(levels.dates[1, row, 1])) == ("shop/files", 30)


def test_growth_that_no_volume_takes_is_a_gap(tmp_path):
    logs = {"name": "logs", "namespace": "shop", "workload": "api", "perDay": ["1Gi"] * 2}
    result = forecast(tmp_path, *volume("files", 9000), *b.running(b.deployment("shop/api"), "b"), more=[logs])
    assert (result.verdict, [gap.reason for gap in result.gaps]) == (Verdict.UNKNOWN, [GapReason.UNREAD_INPUT])
    [note] = (note for note in result.beginning.notes if note.gap)
    assert note.spares == ~Action.FILL


@pytest.mark.parametrize(
    ("spare_gi", "duration_s", "verdict"),
    [(50, None, Verdict.WARNING), (500, None, Verdict.OK), (50, 60, Verdict.OK), (0, None, Verdict.OK)],
)
def test_lose_warns_if_the_copies_cannot_be_restored(tmp_path, spare_gi, duration_s, verdict):
    sizes_gi = zip("abcd", (600, 900, 700, spare_gi), strict=True)
    nodes = [longhorn_node(name, size_gi) for name, size_gi in sizes_gi] if spare_gi else []
    case = load(tmp_path, *longhorn("abcd"), *nodes, *volume("files", 100), *app("shop/web", "a", "files"))
    result = gxsim.lose(case, "b", duration_s=duration_s, advise=False)
    assert (result.verdict, result.has_unchecked_disks) == (verdict, not spare_gi)
