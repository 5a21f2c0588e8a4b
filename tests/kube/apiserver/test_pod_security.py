"""Pod Security checks compared with a recorded API server, and their enforcement in each command."""

import gzip
import json
from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.fit.placement.replacement_admission import find_rejected_replacements
from gxsim.commands.inputs.snapshot.anonymise import anonymise_snapshot
from gxsim.commands.inputs.snapshot.snapshot_file import write_file
from gxsim.commands.studies.validate.conformance.kubernetes.pod_security import FAMILY
from gxsim.kube.apiserver.pod_security import PodSecurityStandard, standard_from_labels
from gxsim.model.k8s.snapshot_header import SnapshotHeader
from tests.support.answers import screen
from tests.support.cases.admission import LABELS, PRIVILEGED, live, namespace, node, saved, snapshot, spec, web
from tests.support.cases.web_app import played
from tests.support.messages import Like
from tests.support.paths import TESTS

pytestmark = [pytest.mark.every_case, pytest.mark.usefixtures("findings_without_fixes")]

RECORDING = json.loads(gzip.decompress((TESTS / "truth/admission/pod_security.json.gz").read_bytes()))
ENFORCE = "pod-security.kubernetes.io/enforce"
CONFINED = {
    "allowPrivilegeEscalation": False,
    "capabilities": {"drop": ["ALL"]},
    "runAsNonRoot": True,
    "seccompProfile": {"type": "RuntimeDefault"},
}
CONTEXT = "spec.template.spec.containers[0].securityContext"
KILL = {"kind": "PodChaos", "action": "pod-kill", "at": "30m", "mode": "all", "selector": {"workloads": ["shop/web"]}}


def refusals(path: Path) -> list[str]:
    """What is said of the replacements of the pods that run."""
    return [denial.advice for denial in find_rejected_replacements(gxsim.place(path).state).values()]


def notes(path: Path) -> list[tuple[str, str]]:
    return [(note.category, note.reason) for note in gxsim.load(path).notes if note.subject.startswith("Pod Security")]


def line_with(path: Path, text: str) -> int:
    return next(number for number, line in enumerate(path.read_text().splitlines(), 1) if text in line)


# ---- the checks -----------------------------------------------------------------------------------------------------


@pytest.mark.slow
def test_every_message_and_warning_is_that_of_the_recorded_server() -> None:
    assert not [f"{check.name}: {check.detail}" for check in FAMILY.replay(RECORDING) if not check.agreed]


def test_a_recording_of_another_message_disagrees() -> None:
    results = {"psa-restricted-latest": {"httpStatus": 403, "allowed": False, "message": "no"}}
    case = {"id": "plain", "pod": RECORDING["cases"][0]["pod"], "results": results}
    assert [check.agreed for check in FAMILY.replay({"namespaces": RECORDING["namespaces"], "cases": [case]})] == [
        False
    ]


def test_a_violation_names_its_fields_and_what_to_write() -> None:
    assert [
        str(fix)
        for violation in PodSecurityStandard("restricted").violations({"spec": spec()})
        for fix in violation.fixes
    ] == [
        Like("spec.containers[0].securityContext.allowPrivilegeEscalation: ... false"),
        Like("spec.containers[0].securityContext.capabilities.drop: ... [ALL]"),
        Like("spec.securityContext.runAsNonRoot: ... true"),
        Like("spec.securityContext.seccompProfile.type: ... RuntimeDefault"),
    ]


def test_an_apparmor_annotation_is_quoted_as_in_the_source_of_the_check() -> None:
    key = "container.apparmor.security.beta.kubernetes.io/web"
    (violation,) = PodSecurityStandard("baseline").violations(
        {"metadata": {"annotations": {key: "unconfined"}}, "spec": spec()}
    )
    assert violation.detail == f'annotation must not set AppArmor profile type to "{key}="unconfined""'


def test_labels_that_cannot_be_read_enforce_most() -> None:
    assert standard_from_labels({ENFORCE: "strict", f"{ENFORCE}-version": "1.30"}) == PodSecurityStandard(
        "restricted", "latest"
    )


@pytest.mark.slow
def test_an_anonymised_pod_fails_the_same_checks() -> None:
    pods = [case["pod"] for case in RECORDING["cases"]]
    for standard in (
        PodSecurityStandard("baseline"),
        PodSecurityStandard("restricted"),
        PodSecurityStandard("restricted", "v1.18"),
    ):
        before, after = (
            [[one.check for one in standard.violations(pod)] for pod in side]
            for side in (pods, anonymise_snapshot(pods, SnapshotHeader()).objects)
        )
        assert after == before


# ---- admission ------------------------------------------------------------------------------------------------------


def test_the_pods_of_a_manifest_are_refused_in_the_words_of_the_server(tmp_path: Path) -> None:
    (row,) = gxsim.place(saved(tmp_path, [node("a"), namespace("baseline"), web(spec(PRIVILEGED))])).refused().rows()
    assert 'violates PodSecurity "baseline:latest": privileged (container "web" must not set' in row["why"]


def test_a_bare_pod_of_a_manifest_is_left_out(tmp_path: Path) -> None:
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p", "namespace": "shop"}, "spec": spec(PRIVILEGED)}
    case = gxsim.load(saved(tmp_path, [node("a"), namespace("baseline"), pod]))
    assert [note.subject for note in case.notes if note.category == "left out"] == ["Pod shop/p"]


def test_a_namespace_with_an_unknown_level_is_left_out(tmp_path: Path) -> None:
    case = gxsim.load(saved(tmp_path, [node("a"), namespace("strict"), web(spec())]))
    assert [note.subject for note in case.notes if note.category == "left out"] == ["Namespace shop"]


def test_a_running_pod_stays_and_its_replacement_is_refused_with_file_and_line(tmp_path: Path) -> None:
    path = saved(tmp_path, snapshot(namespace("baseline"), spec(PRIVILEGED)))
    assert refusals(path) == [f"{CONTEXT}.privileged in all.yaml:{line_with(path, 'privileged')} (remove it)"]


@pytest.mark.parametrize(
    ("server", "pinned", "is_refused"),
    [("v1.34.0", "", True), ("v1.33.0", "", False), ("v1.34.0", "v1.33", False), ("v1.33.0", "v1.34", False)],
)
def test_the_version_is_that_of_the_label_or_of_an_older_server(
    tmp_path: Path, server: str, pinned: str, is_refused: bool
) -> None:
    probed = spec(livenessProbe={"tcpSocket": {"host": "db", "port": 1}})
    objects = snapshot(namespace("baseline", enforce_version=pinned), probed, version=server)
    assert bool(refusals(saved(tmp_path, objects))) == is_refused


def test_a_pod_that_a_webhook_made_comply_is_trusted_and_a_note_says_so(tmp_path: Path) -> None:
    path = saved(tmp_path, snapshot(namespace("restricted"), spec(), spec(CONFINED)))
    assert (refusals(path), ["a webhook" in reason for _, reason in notes(path)]) == ([], [True])


def test_a_container_that_a_webhook_adds_is_judged_too(tmp_path: Path) -> None:
    added = {"name": "mesh", "image": "mesh", "securityContext": {"capabilities": {"add": ["NET_ADMIN"]}}}
    path = saved(tmp_path, snapshot(namespace("baseline"), spec(), spec() | {"initContainers": [added]}))
    assert refusals(path) == ["non-default capabilities in container mesh, which a webhook adds"]


@pytest.mark.parametrize(("day", "is_refused"), [("01", False), ("03", True)])
def test_a_violating_pod_that_is_younger_than_the_label_shows_an_exemption(
    tmp_path: Path, day: str, is_refused: bool
) -> None:
    fields = {"f:metadata": {"f:labels": {f"f:{ENFORCE}": {}}}}
    entry = {"manager": "kubectl-label", "operation": "Update", "time": f"2026-01-{day}T00:00:00Z", "fieldsV1": fields}
    objects = snapshot(live(namespace("baseline"), managedFields=[entry]), spec(PRIVILEGED))
    assert bool(refusals(saved(tmp_path, objects))) == is_refused


@pytest.mark.parametrize(("number", "category", "refused"), [(1, "unknown", 0), (2, "assumed", 1)])
def test_a_snapshot_that_was_anonymised_without_security_contexts_refuses_nothing(
    tmp_path: Path, number: int, category: str, refused: int
) -> None:
    shared = anonymise_snapshot(snapshot(namespace("restricted"), spec()), SnapshotHeader(format=number))
    write_file(shared.objects, shared.header, path := tmp_path / "shared.json")
    assert (len(refusals(path)), [category for category, _ in notes(path)]) == (refused, [category])


def test_an_edit_of_a_template_is_not_taken_for_the_work_of_a_webhook(tmp_path: Path) -> None:
    path = saved(tmp_path, snapshot(namespace("baseline"), spec()))
    change = gxsim.whatif(path, set="rs/shop/web:spec.template.spec.hostPID=true")
    assert ["hostPID" in row["why"] for row in change.difference.refused_replacements.rows()] == [True]


@pytest.mark.parametrize(("levels", "ready"), [(["baseline"], 0), (["baseline", "privileged"], 1)])
def test_a_label_that_is_applied_in_a_run_holds_for_the_next_pod(tmp_path: Path, levels: list[str], ready: int) -> None:
    cluster = [node("a"), namespace(), web(spec(PRIVILEGED))]
    state = played(tmp_path, cluster, *([namespace(level)] for level in levels), kill=KILL).state
    assert (state.pod_active & state.pod_ready).sum() == ready


def test_size_says_that_no_node_brings_back_a_pod_that_is_refused(tmp_path: Path) -> None:
    path = saved(tmp_path, snapshot(namespace("baseline"), spec(PRIVILEGED)))
    answer = gxsim.size(path, survive="node")
    assert (answer.passed, gxsim.size(path).passed) == (False, True)
    assert answer.not_replaced == {"shop/web": Like("...baseline:latest...")}
    assert gxsim.size(saved(tmp_path, snapshot(namespace("baseline"), spec())), survive="node").passed


def test_lose_is_an_outage_if_all_pods_are_rejected(tmp_path: Path) -> None:
    service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web", "namespace": "shop"}}
    service["spec"] = {"selector": LABELS, "ports": [{"port": 80}]}
    path = saved(tmp_path, [node("a"), node("b"), namespace("baseline"), web(spec(PRIVILEGED)), service])
    answer = gxsim.lose(path, "a")
    assert answer.runs_nothing
    assert answer.beginning.refused.columns["why"] == [Like("...PodSecurity...")]
    assert answer.is_outage


@pytest.mark.slow
def test_a_label_among_the_manifests_beside_a_snapshot_keeps_lost_pods_away(tmp_path: Path) -> None:
    cluster = saved(tmp_path, snapshot(namespace(), spec(PRIVILEGED)))
    old, new = (saved(tmp_path, [namespace(level)], f"{level}.yaml") for level in ("privileged", "baseline"))
    rows = gxsim.diff([cluster, old], [cluster, new]).refused_replacements.rows()
    assert [row["workload"] for row in rows] == ["ReplicaSet shop/web"]


# ---- diff -----------------------------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ((namespace(), None), (namespace("restricted"), None), [("error", "enforce: restricted")]),
        ((namespace("baseline"), None), (namespace("baseline"), PRIVILEGED), [("error", "privileged: true")]),
        ((namespace(), None), (namespace(warn="restricted"), None), [("warning", "warn: restricted")]),
        ((namespace("restricted"), CONFINED), (namespace("baseline"), CONFINED), [("warning", "enforce: baseline")]),
        ((namespace("baseline"), None), (namespace(), None), [("warning", "labels: {}")]),
        ((namespace(), None), (namespace(), PRIVILEGED), [("warning", "privileged: true")]),
        ((namespace("privileged"), None), (namespace("privileged"), PRIVILEGED), []),
        ((namespace(), CONFINED), (namespace("restricted"), CONFINED), []),
        ((namespace(), PRIVILEGED), (namespace(), PRIVILEGED | {"runAsUser": 1}), []),
    ],
)
def test_diff_names_the_field_or_the_label(tmp_path: Path, old: tuple, new: tuple, expected: list) -> None:
    before, after = (
        saved(tmp_path, [node("a"), node("b"), space, web(spec(context))], name)
        for name, (space, context) in (("old.yaml", old), ("new.yaml", new))
    )
    rows = gxsim.diff(before, after).findings.rows()
    found = [(row["severity"], row["line"]) for row in rows if row["rule"] == "pod-security"]
    assert found == [(severity, line_with(after, text)) for severity, text in expected]


@pytest.mark.slow
def test_diff_names_the_level_and_not_only_the_node_failure_that_shows_it(tmp_path: Path) -> None:
    service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web", "namespace": "shop"}}
    others = [node("a"), node("b"), web(spec()), service | {"spec": {"selector": LABELS, "ports": [{"port": 80}]}}]
    old, new = (saved(tmp_path, [namespace(level), *others], f"{level}.yaml") for level in ("baseline", "restricted"))
    review = gxsim.diff(old, new)
    assert "node-loss" in review.findings.columns["rule"]
    assert "restricted:latest" in screen(review)
