"""GPUs are counted as used, free and stranded."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fit.placement.devices import DeviceUse, count_devices
from tests.support import builders, devices

GPU = "nvidia.com/gpu"


def test_gpus_without_cpu_beside_them_are_stranded(tmp_path):
    resources = {"requests": {"cpu": "2", GPU: "1"}, "limits": {GPU: "1"}}
    workload = builders.deployment("ml/infer", 2, containers=[builders.container() | {"resources": resources}])
    path = builders.write_yaml(tmp_path / "app.yaml", [workload])
    placed = gxsim.place(path, "cpu=7,memory=32Gi,gpu=8,vpc.amazonaws.com/pod-eni=9")
    assert count_devices(placed.state) == [DeviceUse(0, GPU, allocatable=8, used=2, free=6, stranded=5)]
    assert gxsim.headroom(placed.case).tables["devices"].columns["stranded"][0] == 5


@pytest.mark.slow
def test_dra_devices_are_counted_by_driver(tmp_path):
    objects = [
        builders.node("a"),
        devices.device_class(),
        devices.resource_slice("a", 8),
        devices.claim_template("ml/gpu"),
    ]
    workload = builders.deployment("ml/infer", 3, cpu="1", pod_spec=devices.claiming("gpu"))
    placed = gxsim.place(builders.write_yaml(tmp_path / "cluster.yaml", [*objects, workload]))
    assert count_devices(placed.state) == [DeviceUse(0, devices.DRIVER, allocatable=8, used=3, free=5, stranded=4)]


def test_a_machine_type_brings_its_gpus(tmp_path):
    path = builders.write_yaml(tmp_path / "app.yaml", [builders.deployment("shop/web")])
    assert count_devices(gxsim.place(path, "g5.12xlarge").state) == [DeviceUse(0, GPU, 4, 0, 4, 0)]
    assert "devices" not in gxsim.place(path, "m6i.large").tables


@pytest.mark.slow
def test_size_warns_of_another_architecture(tmp_path):
    path = builders.write_yaml(tmp_path / "app.yaml", [builders.deployment("shop/web", cpu="1")])
    result = gxsim.size(path, shapes=["m6i.large", "m7g.large"])
    assert (result.new_architectures, result.verdict) == ({"m7g.large": "arm64"}, Verdict.WARNING)
    assert gxsim.size(path, shapes=["m6i.large"]).new_architectures == {}
