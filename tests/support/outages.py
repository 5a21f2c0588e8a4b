"""Inspect the results of ``lose`` and ``survive``, and list the real clusters to try them on."""

import pytest

from gxsim.simulation.reasons import Reason, ReasonCode
from tests.support.paths import SHARED

DUMPS = (
    "kubeops/dump.json",
    "eks/dump.yaml",
    "fury-aws/dump",
    "kublr-aws/dump",
    "oneke-rke2/dump.tar.gz",
    "own-openshift/dump.yaml",
)
CONNECTIVES = (ReasonCode.SEVERAL, ReasonCode.AND, ReasonCode.BECAUSE, ReasonCode.WITH_CLAUSE)


def real_cluster(name):
    """Return the input for ``gx`` or one of ``DUMPS``, or skip the test."""
    path = SHARED / "truth" / "dumps" / name
    if name != "gx" and not path.exists():
        pytest.skip("the snapshots of real clusters are not beside the project")
    return name if name == "gx" else path


def flatten(reason):
    """List a reason and all those nested in it, without the codes that only connect them."""
    parts = [] if reason.code in CONNECTIVES else [reason]
    for value in reason.details.values():
        for item in value if isinstance(value, tuple) else (value,):
            if isinstance(item, Reason):
                parts += flatten(item)
    return parts


def outage_reasons(result, name):
    """Return the reasons why a Service or workload goes down, keyed by the name of their code."""
    services = [row.why for row in result.services.records() if row.service == name]
    why, *_ = services or [row.why for row in result.workloads.records() if row.workload == name]
    return {reason.code.name: reason for reason in flatten(why)}


def missing_kinds(beginning):
    """Return the kinds that the input lacks and the result depends on."""
    return {kind for note in beginning.notes for kind in note.missing}
