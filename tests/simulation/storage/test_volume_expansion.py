"""A PV follows the larger request of its PVC, if its StorageClass and its driver allow that."""

import pytest

import gxsim
from gxsim.analysis.fixes.edits.revisions import apply_changes
from tests.support import builders as b

GI = 2**30
EBS = "ebs.csi.aws.com"


def load(driver, allows_expansion, requested):
    volume = b.local_pv("pv", "a", "100Gi", bound_to="shop/data", storageClassName="disk")
    volume["spec"] = {key: value for key, value in volume["spec"].items() if key not in ("local", "hostPath")}
    volume["spec"]["csi"] = {"driver": driver, "volumeHandle": "vol-1"}
    claim = b.pvc("shop/data", requested, bound_to="pv", storageClassName="disk")
    storage_class = b.storage_class("disk", driver, allowVolumeExpansion=allows_expansion)
    nodes = b.node("a"), b.node("b", cpu="8")
    return gxsim.load(b.snapshot(*nodes, volume, claim, storage_class, b.deployment("shop/web")))


@pytest.mark.parametrize(
    ("driver", "allows_expansion", "size_gi"), [(EBS, True, 200), (EBS, False, 100), ("driver.longhorn.io", True, 100)]
)
def test_a_larger_request_grows_the_volume_and_later_edits_keep_it(driver, allows_expansion, size_gi):
    changes = {"set": "shop/pvc/data:spec.resources.requests.storage=200Gi", "scale": "shop/web=2"}
    [volume] = apply_changes(load(driver, allows_expansion, "100Gi"), changes).cluster.volumes
    assert volume.size_bytes == size_gi * GI


def test_a_resize_that_hangs_in_the_snapshot_does_not_finish_with_another_edit():
    [volume] = apply_changes(load(EBS, True, "200Gi"), {"scale": "shop/web=2"}).cluster.volumes
    assert volume.size_bytes == 100 * GI
