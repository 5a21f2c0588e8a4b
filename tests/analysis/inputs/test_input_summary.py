"""Every result that provisions volumes from a missing StorageClass has a note on it."""

from collections.abc import Callable
from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.inputs.input_summary import InputSummary
from tests.support.cases.storage import database, manifest, written
from tests.support.cases.web_app import node
from tests.support.outages import missing_kinds

Object = dict
ZONE = "topology.kubernetes.io/zone"
FAST = {
    "apiVersion": "storage.k8s.io/v1",
    "kind": "StorageClass",
    "metadata": {"name": "fast", "uid": "fast"},
    "provisioner": "ebs.csi.aws.com",
    "volumeBindingMode": "WaitForFirstConsumer",
    "allowedTopologies": [{"matchLabelExpressions": [{"key": ZONE, "values": ["far"]}]}],
}


def exported(folder: Path, *more: Object) -> Path:
    """A StatefulSet whose only pod has a volume of the class fast, on the only node."""
    stateful_set, service, pod = database("shop", pod_on="a")
    claim = manifest("db", 1, storageClassName="fast")["spec"]["volumeClaimTemplates"][0]
    stateful_set["spec"]["volumeClaimTemplates"] = [claim]
    volume = {"name": "data", "persistentVolumeClaim": {"claimName": "data-db-0"}}
    pod["spec"] = {**pod["spec"], "volumes": [volume]}
    metadata = {"namespace": "shop", "name": "data-db-0", "uid": "claim"}
    bound = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "status": {"phase": "Bound"}}
    disk = {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "disk", "uid": "disk"}}
    size, modes = {"storage": "1Gi"}, {"accessModes": ["ReadWriteOnce"], "storageClassName": "fast"}
    bound["spec"] = {**modes, "resources": {"requests": size}, "volumeName": "disk"}
    reference = {"namespace": "shop", "name": "data-db-0", "uid": "claim"}
    csi = {"driver": "ebs.csi.aws.com", "volumeHandle": "disk"}
    disk["spec"] = {**modes, "capacity": size, "claimRef": reference, "csi": csi}
    disk["status"] = {"phase": "Bound"}
    server = node("a")
    server["metadata"]["labels"] = {ZONE: "near"}
    return written(folder, server, stateful_set, service, pod, bound, disk, *more)


def scaled(path: Path) -> tuple[bool, InputSummary]:
    answer = gxsim.whatif(path, scale="sts/db=2")
    return answer.after.waiting == 0, answer.beginning


def one_more(path: Path) -> tuple[bool, InputSummary | None]:
    answer = gxsim.headroom(path, workload="sts/db", max_limit=1)
    return next(answer.fits.rows())["fits"] == 1, answer.beginning


def compared(path: Path) -> tuple[bool, InputSummary | None]:
    """The same as a manifest beside the snapshot."""
    change = path.with_name("more.json")
    change.write_text(path.read_text().replace('"replicas": 1, "serviceName"', '"replicas": 2, "serviceName"'))
    answer = gxsim.diff(path, change)
    return answer.newly_pending == 0, answer.beginning


@pytest.mark.slow
@pytest.mark.parametrize("ask", [scaled, one_more, compared])
def test_answers_with_new_volumes_say_that_their_class_is_missing(
    tmp_path: Path, ask: Callable[[Path], tuple[bool, InputSummary]]
) -> None:
    """With the class there is no volume for node a, which is not in its allowedTopologies."""
    fits, started = ask(exported(tmp_path, FAST))
    assert (fits, "StorageClass" in missing_kinds(started)) == (False, False)
    fits, started = ask(exported(tmp_path))
    (note,) = (note for note in started.notes if "StorageClass" in note.missing)
    assert (fits, note.subject) == (True, "StorageClass fast")
    assert "ebs.csi.aws.com" in note.reason


@pytest.mark.slow
def test_answers_without_new_volumes_need_no_class(tmp_path: Path) -> None:
    path = exported(tmp_path)
    for started in (gxsim.place(path).beginning, gxsim.headroom(path).beginning, gxsim.lose(path, "a").beginning):
        assert started is not None
        assert "StorageClass" not in missing_kinds(started)
