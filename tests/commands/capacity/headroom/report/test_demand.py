"""The report of ``headroom`` for an input without nodes."""

import pytest

import gxsim
from gxsim.commands.capacity.headroom.demand import summarise_demand
from gxsim.commands.capacity.headroom.report.demand import demand_answer
from tests.support import builders as b

WEB, HPA = b.deployment("shop/web", 2, cpu="1"), b.hpa("shop/web", 2, 5)
QUOTA = b.resource("ResourceQuota", "shop/team", spec={"hard": {"pods": "3"}})
APART = {"pod_spec": {"affinity": b.anti_affinity("web")}}
GPU = b.container(resources={"limits": {"cpu": "1", "nvidia.com/gpu": "1"}})


def answer(*objects):
    return demand_answer(summarise_demand(gxsim.load(list(objects))))


@pytest.mark.parametrize(
    ("objects", "cells", "names_hpas"),
    [
        ([WEB], ["any node", "2", "2 CPU, 0B", "3 CPU, 0B", "1 CPU, 0B"], False),
        ([WEB, HPA], ["any node", "2", "2 CPU, 0B", "5 CPU, 0B", "7 CPU, 0B", "1 CPU, 0B"], True),
        ([b.deployment("shop/web", 2), HPA], ["any node", "2", "none", "none", "none", "none"], False),
        (
            [WEB, b.stateful_set("shop/db", 1, memory="1Gi")],
            ["any node", "3", "2 CPU, 1Gi", "3 CPU, 1Gi", "1 CPU, 1Gi"],
            False,
        ),
    ],
)
def test_the_maxima_of_hpas_are_shown_only_if_they_add_something(objects, cells, names_hpas):
    report = answer(*objects)
    assert ([cell.text for cell in report.table.rows[0]], "HPA" in report.headline) == (cells, names_hpas)


def test_a_daemon_set_does_not_count_among_the_workloads():
    summary = summarise_demand(gxsim.load([WEB, b.daemon_set("shop/agent", cpu="2")]))
    assert (len(summary.demands), [demand.is_per_node for demand in summary.workloads]) == (2, [False])


@pytest.mark.parametrize(
    ("objects", "ending"),
    [
        ([WEB], ""),
        ([b.deployment("shop/web", 1, cpu="1", **APART)], ""),
        ([b.deployment("shop/web", 2, cpu="1", **APART)], "needs 2 nodes."),
        ([b.deployment("shop/web", 2, cpu="1", **APART), HPA], "needs 2 nodes, and 5 at its HPA's maximum."),
        ([b.stateful_set("shop/web", 2, containers=[GPU])], "2 nvidia.com/gpu."),
        ([b.deployment("shop/web", 2, containers=[GPU])], "2 nvidia.com/gpu, and 3 at peak."),
        ([WEB, b.deployment("shop/idle", 3)], "3 pods of shop/idle, so the sums are too low."),
    ],
)
def test_what_the_sums_do_not_show(objects, ending):
    foot = answer(*objects).foot
    assert [sentence.endswith(ending) for sentence in (*foot.findings, *foot.not_checked)] == ([True] if ending else [])


@pytest.mark.parametrize(
    ("objects", "options", "rejected"),
    [
        ([WEB, QUOTA], {}, []),
        ([WEB, QUOTA, HPA], {}, [("shop/web", 3, 5)]),
        ([WEB, QUOTA, HPA], {"ignore_quota": True}, []),
        ([WEB, QUOTA, HPA, b.deployment("tools/git", 1)], {"namespace": "tools"}, []),
    ],
)
def test_rejected_replicas(objects, options, rejected):
    assert [entry[:3] for entry in summarise_demand(gxsim.load(objects), **options).rejected] == rejected
