"""What two inputs have in common is read once, and each is the same as if it were read alone."""

import pytest

import gxsim
from gxsim.loader.read_once import equal_parts_read_once
from tests.test_findings import NODES, WEB

LIMITS = """\
---
{apiVersion: v1, kind: LimitRange, metadata: {name: usual, namespace: shop},
 spec: {limits: [{type: Container, defaultRequest: {memory: 1Gi}}]}}
"""
ONE = WEB.replace("replicas: 2", "replicas: 1")
TWICE = ONE.replace("replicas: 1", "replicas: 2\n  replicas: 1")
UNKNOWN = ONE.replace("replicas: 1", "replica: 1")


def said(case):
    workloads = [(one.source, one.replicas, one.template.manifest) for one in case.cluster.workloads]
    return workloads, case.cluster.nodes, case.notes, case.digests, [one.source for one in case.objects]


@pytest.mark.parametrize(
    ("old", "new"),
    [
        (ONE, ONE),
        (ONE, f"# a comment\n{ONE}"),
        (ONE, ONE.replace("replicas: 1", "replicas: true")),
        (ONE, ONE + LIMITS),
        (TWICE, TWICE),
        (UNKNOWN, UNKNOWN),
    ],
    ids=["equal", "other lines", "true is not 1", "other defaults", "a key twice", "an unknown field"],
)
def test_the_second_input_is_as_if_it_were_read_alone(tmp_path, old, new):
    for name, text in (("old.yaml", old), ("new.yaml", new)):
        (tmp_path / name).write_text(f"{text}---\n{NODES}")
    with equal_parts_read_once():
        gxsim.load(tmp_path / "old.yaml")
        second = gxsim.load(tmp_path / "new.yaml")
    assert said(second) == said(gxsim.load(tmp_path / "new.yaml"))


def test_equal_files_share_their_templates(tmp_path):
    for name in ("old.yaml", "new.yaml"):
        (tmp_path / name).write_text(WEB)
    with equal_parts_read_once():
        old, new = (gxsim.load(tmp_path / name).cluster.workloads[0] for name in ("old.yaml", "new.yaml"))
    assert old.template is new.template
