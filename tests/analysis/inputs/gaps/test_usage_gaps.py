"""Usage that is partial, unmatched or mixed never gives OK where it could change the answer."""

import json

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.inputs.gaps.usage_gaps import find_usage_notes
from gxsim.model.base.notes import GapReason
from gxsim.model.k8s.metrics import ContainerUsage, Coverage, MeasuredUsage, Usage, UsageFlaw, WorkloadUsage
from gxsim.model.k8s.pod import OwnerReference
from gxsim.model.spec.model import Model
from tests.support.cases.load import load_cluster, started, usage_csv, web
from tests.support.cases.small_states import add_pods, pod, three_nodes
from tests.support.cases.usage import answer, series

ON = ["a1", "b1", "c1"]


def history(pods, milli):
    return usage_csv(0.1, **{f"web_{n}": lambda day: (milli, 100) for n in range(pods)})


def response(cores, clusters=("prod",), **fields):
    results = [
        series([cores] * 3, f"web-5d9c-{n}", resource="cpu", k8s_cluster_name=c) for n in range(3) for c in clusters
    ]
    return json.dumps(json.loads(answer(*results)) | fields)


def lose(folder, usage, node="a1"):
    return gxsim.lose(load_cluster(folder, *started(web(None, on=ON)), usage=usage), node, advise=False)


@pytest.mark.parametrize("usage", [history(1, 800), response(0.8)], ids=["one of three pods", "no memory"])
def test_incomplete_usage_still_shows_an_overload(tmp_path, usage):
    assert lose(tmp_path, usage).verdict is Verdict.DEGRADED


FLAWED = {
    "one of three pods": history(1, 100),
    "other names": "pod,cpu\nshop/wbe-0,100m",
    "no series": answer(),
    "no CPU": "workload,memory\nweb,100Mi",
    "partial response": response(0.1, warnings=["a store is down"]),
    "clusters in labels": response(0.8, ["a", "b"]),
    "clusters in a column": "cluster,workload,cpu\na,web,800m\nb,web,800m",
}


@pytest.mark.slow_variations
@pytest.mark.parametrize("flaw", FLAWED)
def test_flawed_usage_is_a_gap(tmp_path, flaw):
    result = lose(tmp_path, FLAWED[flaw])
    assert (result.verdict, [gap.reason for gap in result.beginning.gaps]) == (
        Verdict.UNKNOWN,
        [GapReason.PARTIAL_USAGE],
    )


def test_it_is_no_gap_where_no_pod_fails(tmp_path):
    assert lose(tmp_path, FLAWED["other names"], "a2").verdict is Verdict.OK


def test_most_pods_stand_for_the_rest(tmp_path):
    assert lose(tmp_path, history(2, 100)).verdict is Verdict.OK


@pytest.mark.slow
def test_hours_missing_from_a_series_are_a_gap(tmp_path):
    other = usage_csv(2, api_0=lambda day: (10, 100))
    objects = started([*web(None, on=ON), *web(None, on=["a2"], key="shop/api")])
    result = gxsim.headroom(load_cluster(tmp_path, *objects, usage=f"{history(3, 100)}\n{other}"))
    [gap] = result.beginning.gaps
    assert (result.verdict, gap.reason, [ref.name for ref in gap.objects]) == (
        Verdict.UNKNOWN,
        GapReason.SHORT_USAGE,
        ["web"],
    )


HOUR_S, DAY_S = 3600.0, 86_400.0
PARTIAL, SHORT = GapReason.PARTIAL_USAGE, GapReason.SHORT_USAGE


def supplied(pods=10, measured_s=0.0, expected_s=0.0, is_supplied=True):
    coverage = Coverage(pods=pods, measured_s=measured_s, expected_s=expected_s)
    return WorkloadUsage(pod=ContainerUsage(), coverage=coverage, is_supplied=is_supplied)


def list_notes(usage, other=None, kind="Deployment", model=None, measured=None, **fields):
    """Return the gap, if any, and the cause of each note on a workload of ten pods."""
    table = {key: entry for key, entry in (("default/web", usage), ("default/other", other)) if entry}
    state = three_nodes(measured=MeasuredUsage(table=table, **measured or {}))
    add_pods(state, "", kind, **{"replicas": 10} | fields)
    notes = find_usage_notes(state, model or Model())
    return [(note.gap and note.gap.reason, note.reason.partition(";")[0].removeprefix("it covers ")) for note in notes]


@pytest.mark.parametrize(
    ("usage", "notes"),
    [
        (supplied(), []),
        (supplied(None), []),
        (supplied(5), [(None, "5 of 10 pods")]),
        (supplied(4), [(PARTIAL, "4 of 10 pods")]),
        (supplied(4, is_supplied=False), []),
        (supplied(10, 9 * HOUR_S, 10 * HOUR_S), []),
        (supplied(10, 5 * HOUR_S, 10 * HOUR_S), [(None, "5h of 10h")]),
        (supplied(10, 1.5 * HOUR_S, 10.2 * HOUR_S), [(SHORT, "1h30m of 10h")]),
        (supplied(10, DAY_S, 7 * DAY_S), [(None, "1d of 7d")]),
    ],
)
def test_half_of_the_pods_and_hours_or_most_of_a_day_stand_for_the_rest(usage, notes):
    assert list_notes(usage) == notes


@pytest.mark.parametrize(("other_s", "notes"), [(HOUR_S, [(SHORT, "1h of 10h")]), (10 * HOUR_S, [])])
def test_a_complete_series_is_short_only_if_all_cover_less_than_was_requested(other_s, notes):
    usage, other = supplied(10, 0.9 * HOUR_S, HOUR_S), supplied(10, other_s, other_s)
    assert list_notes(usage, other, measured={"requested_s": 10 * HOUR_S}) == notes


@pytest.mark.parametrize(
    ("usage", "options", "is_gap"),
    [
        (None, {}, True),
        (supplied(is_supplied=False), {}, True),
        (None, {"kind": "DaemonSet"}, False),
        (None, {"kind": "Job"}, False),
        (None, {"replicas": 0}, False),
        (None, {"template": pod(namespace="kube-system")}, False),
        (None, {"owner": OwnerReference(kind="Deployment", name="web")}, False),
        (
            None,
            {"model": Model(usage=(Usage(namespace="default", workload="web", cpu_milli=1, memory_bytes=1),))},
            False,
        ),
    ],
)
def test_supplied_usage_must_include_each_running_workload(usage, options, is_gap):
    assert list_notes(usage, supplied(), **options) == [(PARTIAL, "no CPU series matches")] * is_gap
    assert list_notes(usage, supplied(is_supplied=False), **options) == []


@pytest.mark.parametrize("other", [None, supplied()])
def test_a_flaw_is_named_as_the_cause(other):
    flaws = {"flaws": {"default/web": UsageFlaw.SEVERAL_CLUSTERS}}
    assert list_notes(None, other, measured=flaws) == [(PARTIAL, "it mixes several clusters")]
