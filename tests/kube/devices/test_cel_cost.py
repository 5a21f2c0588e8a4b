"""The cost limit of CEL selectors."""

import pytest

from gxsim.kube.devices.cel import SelectorError, is_selected
from gxsim.model.k8s.devices import Device

GPU, LOOP = Device(name="gpu-0", driver="example.com"), "[0,1,2,3,4,5,6,7,8,9].all(x, "


def test_deeply_nested_loops_are_not_evaluated():
    with pytest.raises(SelectorError, match="cost limit"):
        is_selected(LOOP * 9 + "true" + ")" * 9, GPU)


def test_loops_in_a_row_are_evaluated():
    assert is_selected(" && ".join([LOOP * 2 + "x < 10))"] * 9), GPU)
