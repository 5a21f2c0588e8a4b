"""A workload is at risk while the server of its NFS volume is down."""

import pytest

from tests.support.small_runs import app, node, run, stop

HOST = "kubernetes.io/hostname"
SHARED = {"accessModes": ["ReadWriteMany"], "storageClassName": ""}


@pytest.mark.slow_variations
@pytest.mark.parametrize("is_csi", [False, True])
@pytest.mark.parametrize(
    ("server", "may_fail"), [("a", True), ("10.43.0.9", True), ("nfs.default.svc", True), ("nas.example.com", False)]
)
def test_a_service_may_fail_while_the_server_of_its_volume_is_down(tmp_path, is_csi, server, may_fail):
    csi = {"driver": "nfs.csi.k8s.io", "volumeHandle": "files", "volumeAttributes": {"server": server}}
    source = {"csi": csi} if is_csi else {"nfs": {"server": server, "path": "/"}}
    specs = {
        "PersistentVolume": SHARED | source | {"capacity": {"storage": "1Gi"}},
        "PersistentVolumeClaim": SHARED | {"resources": {"requests": {"storage": "1Gi"}}},
    }
    files = [{"apiVersion": "v1", "kind": kind, "metadata": {"name": "files"}, "spec": specs[kind]} for kind in specs]
    web = app("web", nodeSelector={HOST: "b"}, volumes=[{"name": "v", "persistentVolumeClaim": {"claimName": "files"}}])
    nfs = app("nfs", 1, nodeSelector={HOST: "a"})
    nfs[1]["spec"]["clusterIP"] = "10.43.0.9"
    result = run(tmp_path, [*map(node, "ab"), *files, *web, *nfs], [stop("1m", None, nodes=["a"])], "3m")
    (row,) = (row for row in result.tables["uptime"].rows() if row["object"] == "default/web")
    assert (row["failing_s"], row["may_fail_s"]) == (0, 120 * may_fail)
