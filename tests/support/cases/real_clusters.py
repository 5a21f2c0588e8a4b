"""The bundled cluster and the snapshots of other projects, for tests of the size of an answer."""

from functools import cache

import pytest

import gxsim
from tests.support.paths import SHARED

DUMPS = SHARED / "truth" / "dumps"
REAL_CLUSTERS = (
    "gx",
    "kubeops/dump.json",
    "eks/dump.yaml",
    "fury-aws/dump",
    "kublr-aws/dump",
    "oneke-rke2/dump.tar.gz",
    "own-openshift/dump.yaml",
)


@cache
def load_real_cluster(name):
    if name != "gx" and not (DUMPS / name).exists():
        pytest.skip("the snapshots are not beside this checkout")
    return gxsim.load(name if name == "gx" else DUMPS / name)


def busiest_node(case):
    return max(gxsim.place(case).nodes().rows(), key=lambda node: node["pods"])["node"]
