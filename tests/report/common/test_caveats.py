"""Which remarks about the input appear beside the verdict, in -v and in JSON."""

from dataclasses import replace

import pytest

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.inputs.input_summary import InputSummary, summarise_input
from gxsim.kube.state import ClusterState
from gxsim.kube.state.columns import ORIGIN_PLACEMENT, ORIGIN_SCHEDULER, ORIGIN_SNAPSHOT
from gxsim.loader.case import Case
from gxsim.model.base.notes import (
    ABOUT_NODE_FAILURE,
    ABOUT_START_UPS,
    ASSUMED,
    LEFT_OUT,
    NO_EFFECT,
    UNKNOWN,
    NoGap,
    Note,
    NoteCode,
)
from gxsim.model.k8s.cluster import Cluster, Service, Unmodelled
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.selectors import LabelSelector, Requirement
from gxsim.model.spec.model import Model
from gxsim.model.spec.scenario import Scenario
from gxsim.report.common.answer import Answer, Detail
from gxsim.report.common.block import Foot
from gxsim.report.common.caveats import (
    MAX_CAVEAT_LENGTH,
    describe_input,
    describe_notes,
    input_grid,
    with_brief_assumptions,
)
from gxsim.report.common.input_summary import input_summary_document
from tests.support.answers import grid_rows

ROOM = {"cpu": 4000, "memory": 8 << 30, "pods": 10}
WEB = PodTemplate(namespace="shop", labels={"app": "web"}, requests={"cpu": 500})
HUGE = PodTemplate(namespace="shop", labels={"app": "huge"}, requests={"cpu": 64_000})
CLUSTER = Cluster(nodes=(Node(name="n1", allocatable=ROOM, capacity=ROOM),))


def begun(cluster: Cluster, origins: tuple[int, ...], *notes: Note, pending: int = 0) -> InputSummary:
    """Return the initial state with one ready pod on n1 for each of *origins*, and *pending* pods that fit nowhere."""
    state = ClusterState(cluster)
    for number, origin in enumerate(origins):
        pod = state.create(f"web-{number}", WEB)
        state.bind(pod, 0)
        state.start(pod, 0.0)
        state.mark_pod_ready(pod, 0.0)
        state.pod_origin[pod] = origin
    for number in range(pending):
        state.create(f"huge-{number}", HUGE)
    return summarise_input(
        Case(scenario=Scenario(name="s", manifests=()), cluster=cluster, model=Model(), notes=notes), state
    )


def caveats(initial, **fields):
    return describe_input(Answer(headline="", beginning=initial, document=dict, **fields)).sentences


def test_a_clean_snapshot_has_no_caveat():
    assert caveats(begun(CLUSTER, (ORIGIN_SNAPSHOT,) * 3), about=[ABOUT_START_UPS]) == []


def test_simulated_placement_is_a_caveat_only_for_outages():
    placed = begun(CLUSTER, (ORIGIN_SCHEDULER,) * 2)
    assert (len(caveats(placed)), len(caveats(placed, about=[ABOUT_START_UPS]))) == (0, 1)


def test_pods_are_counted_by_origin():
    mixed = begun(CLUSTER, (ORIGIN_SNAPSHOT, ORIGIN_SNAPSHOT, ORIGIN_PLACEMENT, ORIGIN_SCHEDULER), pending=1)
    document = input_summary_document(mixed)["beginning"]
    assert document["pods"] == {"all": 5, "running": 2, "given": 1, "placed": 1, "pending": 1}
    assert [pod["pod"] for pod in document["pending"]] == ["shop/huge-0"]


def test_existing_problems_are_caveats_unless_the_answer_reports_them():
    cart = Service(namespace="shop", name="cart", selector=LabelSelector((Requirement("app", "In", ("huge",)),)))
    broken = begun(replace(CLUSTER, services=(cart,)), (ORIGIN_SNAPSHOT,), pending=2)
    assert caveats(broken) == ["Already down: shop/cart.", "Already Pending: 2 pods."]
    assert caveats(broken, reports_baseline=True) == []


def test_skipped_objects_come_first_and_fit_a_line():
    notes = [
        Note(category=LEFT_OUT, subject=f"Deployment shop/{name * 30}", reason="x" * 80, no_gap=NoGap.AS_IN_CLUSTER)
        for name in "abc"
    ]
    first, second = caveats(begun(CLUSTER, (ORIGIN_SNAPSHOT,), *notes), foot=Foot(not_checked=["Another."]))
    assert "shop/aaa" in first
    assert len(first) <= MAX_CAVEAT_LENGTH
    assert second == "Another."


@pytest.mark.parametrize(
    ("category", "code", "opening"),
    [
        (UNKNOWN, NoteCode.DUPLICATE, "The input has conflicting definitions of"),
        (NO_EFFECT, NoteCode.DUPLICATE, "gxsim found no effect of"),
        (UNKNOWN, None, "gxsim does not know"),
    ],
)
def test_only_an_unsettled_duplicate_is_called_a_conflict(category, code, opening):
    note = Note(category=category, subject="Service web", reason="why", first=True, code=code, no_gap=NoGap.JUDGED)
    assert describe_notes([note]).not_checked == [f"{opening} Service web (why)."]


def test_unsimulated_objects_are_only_in_the_details():
    kafka = tuple(Unmodelled(kind="Kafka", name=f"events-{i}", source=f"a.yaml:{i}") for i in range(2))
    initial = begun(replace(CLUSTER, unmodelled=kafka), (ORIGIN_SNAPSHOT,))
    assert caveats(initial) == []
    assert "Kafka events-1 (a.yaml:1)" in grid_rows(input_grid(initial))[-1]["Subject"]


def test_a_missing_kind_counts_only_where_the_answer_depends_on_it():
    note = Note(category=ASSUMED, subject="a", reason="b", missing=("PersistentVolume",), about=ABOUT_NODE_FAILURE)
    initial = begun(CLUSTER, (ORIGIN_SNAPSHOT,), note)
    assert (caveats(initial), input_summary_document(initial)["missing"]) == ([], "")
    assert "PersistentVolumes" in caveats(initial, about=[ABOUT_NODE_FAILURE])[0]
    assert "kubectl get ns,pv -A -o json" in input_summary_document(initial, about=[ABOUT_NODE_FAILURE])["missing"]


@pytest.mark.parametrize(("verdict", "is_detail"), [(Verdict.OK, False), (Verdict.AT_RISK, True)])
def test_a_given_placement_is_on_the_screen_only_if_no_failure_does_harm(verdict, is_detail):
    note = Note(category=ASSUMED, subject="the placement", reason="from a file", code=NoteCode.GIVEN_PLACEMENT)
    [caveat] = caveats(begun(CLUSTER, (ORIGIN_PLACEMENT,), note), about=[ABOUT_START_UPS], verdict=verdict)
    assert isinstance(caveat, Detail) == is_detail


def test_assumptions_with_one_reason_share_a_sentence():
    reason = "not measured"
    notes = [Note(category=ASSUMED, subject=name, reason=reason, first=True) for name in ("web", "warehouse-worker")]
    [caveat] = caveats(begun(CLUSTER, (ORIGIN_SNAPSHOT,), *notes))
    assert caveat == "Web and warehouse-worker (not measured)."


def test_the_details_do_not_repeat_an_assumption_of_the_foot():
    shown, other = (Note(category=ASSUMED, subject=name, reason="a guess", first=True) for name in ("rate", "size"))
    skipped = Note(category=LEFT_OUT, subject="rate", reason="a guess", no_gap=NoGap.AS_IN_CLUSTER)
    assumed = caveats(begun(CLUSTER, (ORIGIN_SNAPSHOT,), shown))
    brief = with_brief_assumptions(begun(CLUSTER, (ORIGIN_SNAPSHOT,), shown, other, skipped), assumed)
    assert set(brief.notes) == {other, skipped}


def test_missing_volumes_say_what_they_could_change():
    note = Note(category=ASSUMED, subject="a", reason="b", missing=("PersistentVolumeClaim", "PersistentVolume"))
    assert "may pin pods" in caveats(begun(CLUSTER, (ORIGIN_SNAPSHOT,), note))[0]


@pytest.mark.parametrize("lacks_pods", [False, True])
def test_a_snapshot_without_pods_has_a_simulated_placement(lacks_pods):
    initial = replace(begun(CLUSTER, (ORIGIN_SNAPSHOT, ORIGIN_SCHEDULER)), lacks_pods=lacks_pods)
    assert len(caveats(initial, about=[ABOUT_START_UPS])) == lacks_pods
