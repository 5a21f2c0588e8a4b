"""A node that rejoins under its old name with empty disks."""

import math
from pathlib import Path
from typing import Any

import pytest

from gxsim.analysis.questions.scenario.result import Result
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.diagnosis.attribution import find_failures
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.raft.lost_voters import DISK_ERASED, VOTER_LOST
from tests.support.small_runs import Object, app, node, run

ON_A = {"nodeSelector": {"kubernetes.io/hostname": "a"}}
CURE = {"kind": "Operation", "action": "force-delete", "selector": {"workloads": ["default/db"]}, "at": "40m"}


def reinstall(name: str = "a", at: str = "10m", duration: str = "10m", **parameters: Any) -> Object:
    fault = {"kind": "NodeChaos", "action": "node-reinstall", "selector": {"nodes": [name]}}
    return fault | {"at": at, "duration": duration, "parameters": parameters}


def database(volume_type: str = "local", provisioner: str = "rancher.io/local-path") -> list[Object]:
    workload, service = app("db", 1, kind="StatefulSet", **ON_A)
    claim = {
        "accessModes": ["ReadWriteOnce"],
        "storageClassName": "disk",
        "resources": {"requests": {"storage": "1Gi"}},
    }
    workload["spec"]["volumeClaimTemplates"] = [{"metadata": {"name": "data"}, "spec": claim}]
    made_by = {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {"name": "disk", "annotations": {"defaultVolumeType": volume_type} if volume_type else {}},
        "provisioner": provisioner,
        "volumeBindingMode": "WaitForFirstConsumer",
    }
    return [node("a"), node("b"), workload, service, made_by]


def causes(result: Result) -> list[str]:
    return list(result.tables["unrecovered"].columns["cause"])


def down_s(result: Result) -> float:
    return float(next(iter(result.tables["services"].rows()))["none_s"])


def test_the_pod_of_a_local_volume_stays_in_container_creating(tmp_path: Path) -> None:
    result = run(tmp_path, database(), [reinstall()], "1h")
    assert (causes(result), down_s(result)) == (["data lost"], 3000)
    assert [event.name for event in result.timeline.events if event.reason == "FailedMount"] == ["default/db-0"]


@pytest.mark.parametrize("volume_type", ["hostPath", ""])
def test_the_pod_of_a_host_path_starts_empty_and_the_answer_says_so(tmp_path: Path, volume_type: str) -> None:
    result = run(tmp_path, database(volume_type), [reinstall()], "1h")
    assert (causes(result), down_s(result)) == ([], pytest.approx(630, abs=30))
    assert [row["claim"] for row in result.tables["volumes"].rows() if row["lost"]] == ["default/data-db-0"]


def test_a_network_volume_is_untouched(tmp_path: Path) -> None:
    result = run(tmp_path, database("", "nfs.csi.k8s.io"), [reinstall()], "1h")
    assert causes(result) == []
    assert not any(result.tables["volumes"].columns["lost"])


@pytest.mark.parametrize(("claims", "left", "outage_s"), [(True, [], 1830), (False, ["data lost"], 3000)])
def test_only_a_new_claim_cures_it_and_the_data_stays_lost(
    tmp_path: Path, claims: bool, left: list[str], outage_s: float
) -> None:
    result = run(tmp_path, database(), [reinstall(), CURE | {"parameters": {"claims": claims}}], "1h")
    assert (causes(result), down_s(result)) == (left, pytest.approx(outage_s, abs=30))
    assert list(result.tables["volumes"].columns["lost"]) == [True]


def test_a_host_path_that_has_to_exist_keeps_the_pod_from_starting(tmp_path: Path) -> None:
    volumes = [{"name": "data", "hostPath": {"path": "/srv/data", "type": "Directory"}}]
    assert causes(run(tmp_path, [node("a"), *app("web", 1, volumes=volumes)], [reinstall()], "1h")) == ["host path"]


def test_images_that_no_registry_has_are_gone(tmp_path: Path) -> None:
    images = [{"image": "web", "nodes": ["a"]}]
    result = run(tmp_path, [node("a"), *app("web", 1)], [reinstall()], "1h", localImages=images)
    assert causes(result) == ["image in no registry"]


def test_the_disk_is_empty(tmp_path: Path) -> None:
    fill = {"kind": "IOChaos", "action": "disk-fill", "selector": {"nodes": ["a"]}, "at": "1m"}
    result = run(tmp_path, [node("a"), *app("web", 1)], [fill | {"parameters": {"size": "30G"}}, reinstall()], "1h")
    assert result.timeline.levels("disk_used", "a")[1].tolist()[-2:] == [30e9, 0]


@pytest.mark.parametrize(("rejoins", "members"), [(False, 1), (True, 3)])
def test_a_member_of_etcd_votes_only_if_it_is_added_again(tmp_path: Path, rejoins: bool, members: int) -> None:
    faults = [reinstall("a", rejoinsEtcd=rejoins), reinstall("b", "30m", rejoinsEtcd=rejoins)]
    result = run(tmp_path, [*(node(name, server=True) for name in "abc"), *app("web", 1)], faults, "1h")
    assert result.timeline.levels("etcd_members_up")[1][-1] == members


def test_a_member_pod_that_starts_on_an_erased_volume_is_no_voter(tmp_path: Path) -> None:
    group = {"name": "db", "namespace": "default", "podSelector": {"app": "db"}, "source": "test"}
    result = run(tmp_path, database("hostPath"), [reinstall()], "1h", consensusGroups=[group])
    assert [event.message for event in result.timeline.events if event.reason == VOTER_LOST] == [DISK_ERASED]


@pytest.mark.parametrize(("cures", "to_s"), [([], math.inf), ([CURE | {"parameters": {"claims": True}}], 2400)])
def test_for_alerts_the_failure_lasts_until_the_claim_is_new(tmp_path: Path, cures: list[Object], to_s: float) -> None:
    result = run(tmp_path, database(), [reinstall(), *cures], "1h")
    monitored = MonitoredRun(case=result.case, health=Health(result.timeline, result.case.model), tables=result.tables)
    assert find_failures(monitored)[0].to_s == to_s
