"""Uses of the public API that mypy must accept or reject. ``make check`` fails on an unused ``type: ignore``."""

from pathlib import Path
from typing import assert_type

import pandas
from matplotlib.figure import Figure

import gxsim


def accepted(cluster: gxsim.Cluster, manifest: dict[str, object], usage: pandas.DataFrame) -> None:
    failure = gxsim.lose("shop.yaml", "worker-1")
    assert failure.outages
    assert failure.verdict == "outage"
    gxsim.write(failure, "out")
    assert_type(gxsim.survive(cluster, max_downtime="2m", suite=manifest), gxsim.Survival)
    assert_type(gxsim.headroom([Path("shop.yaml"), manifest, usage], podspec=manifest), gxsim.Headroom)
    assert_type(gxsim.diff(manifest, [manifest], scheduler=manifest), gxsim.DiffResult)
    assert_type(gxsim.size(manifest, shapes_file=usage, apply=manifest), gxsim.Sizing)
    assert_type(gxsim.whatif(gxsim.load("chart", values=manifest), apply=[manifest]), gxsim.WhatIf)
    assert_type(gxsim.bench(manifest), gxsim.BenchResult)
    gxsim.place("shop.yaml", scheduler=gxsim.Policy(filter=lambda pod, nodes: nodes.requested["pods"] < 10))
    reply = cluster.scale("shop/web", 3).lose("worker-1")
    assert_type(reply.verdict, gxsim.Verdict)
    assert_type(reply.impacts, pandas.DataFrame)
    assert_type(reply.answer.impacts[0], gxsim.Impact)
    assert_type(reply.plot(), Figure)


def rejected(cluster: gxsim.Cluster) -> object:
    return [
        gxsim.loose,  # type: ignore[attr-defined]
        cluster.nodez,  # type: ignore[attr-defined]
        cluster.lose("a").impcts,  # type: ignore[attr-defined]
        cluster.survive().answer.verdikt,  # type: ignore[attr-defined]
        gxsim.lose("shop.yaml", "a").outagez,  # type: ignore[union-attr]
        cluster.lose("a", hourz=1),  # type: ignore[call-arg]
        cluster.plot("slides"),  # type: ignore[arg-type]
        gxsim.survive(3),  # type: ignore[arg-type]
        gxsim.Policy(score=lambda pod, nodes: nodes.requestd["cpu"]),  # type: ignore[attr-defined]
    ]
