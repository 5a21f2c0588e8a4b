"""A resize is advised only as far as the StorageClass allows one."""

import pytest

from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.volume_growth import propose_larger_volume
from gxsim.model.k8s.cluster import Cluster, StorageClass
from gxsim.simulation.storage.volume_expansion import find_expansion

CLASSES = (
    StorageClass(name="elastic", provisioner="ebs.csi.aws.com", allow_volume_expansion=True),
    StorageClass(name="fixed", provisioner="ebs.csi.aws.com"),
    StorageClass(name="local", provisioner="kubernetes.io/no-provisioner"),
    StorageClass(name="inferred", provisioner="ebs.csi.aws.com", missing=True),
)


@pytest.mark.parametrize(
    ("class_name", "remedy"),
    [
        ("elastic", Remedy.RESIZE_PVC),
        ("fixed", Remedy.ALLOW_EXPANSION),
        ("local", Remedy.LARGER_VOLUME),
        ("", Remedy.LARGER_VOLUME),
        ("inferred", Remedy.RESIZE_PVC_IF_ALLOWED),
        (None, Remedy.RESIZE_PVC_IF_ALLOWED),
    ],
)
def test_the_storage_class_decides_how_a_pvc_grows(class_name, remedy):
    expansion = find_expansion(Cluster(storage_classes=CLASSES), class_name)
    assert propose_larger_volume("shop/data", expansion).remedy is remedy
