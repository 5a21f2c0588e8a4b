"""End-to-end recoveries of a small cluster, from scenario files as an operator would write them."""

from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.questions.scenario.result import Result
from gxsim.commands.failures.survive.survive import survive
from gxsim.errors import ScenarioError
from gxsim.loader.control_plane.nodes import CONTROL_PLANE_ROLE_LABELS
from tests.support.answers import screen
from tests.support.messages import Like

CLUSTER = """
apiVersion: v1
kind: List
items:
  - apiVersion: v1
    kind: Node
    metadata: {name: a}
    status: &size {allocatable: {cpu: "4", memory: 8Gi, pods: "110", ephemeral-storage: 90Gi}}
  - {apiVersion: v1, kind: Node, metadata: {name: b}, status: *size}
  - {apiVersion: v1, kind: Node, metadata: {name: c}, status: *size}
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web, namespace: shop}
    spec:
      replicas: 3
      selector: {matchLabels: {app: web}}
      template: {metadata: {labels: {app: web}}, spec: {containers: [{name: c, image: web}]}}
  - apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: db, namespace: shop}
    spec:
      replicas: 3
      selector: {matchLabels: {app: db}}
      template: {metadata: {labels: {app: db}}, spec: {containers: [{name: c, image: db}]}}
  - apiVersion: apps/v1
    kind: DaemonSet
    metadata: {name: agent, namespace: shop}
    spec:
      selector: {matchLabels: {app: agent}}
      template: {metadata: {labels: {app: agent}}, spec: {containers: [{name: c, image: agent}]}}
"""


@pytest.fixture
def play(tmp_path: Path):
    """Run faults, given as YAML flow mappings, for an hour."""

    def run(*faults: str) -> Result:
        (tmp_path / "cluster.yaml").write_text(CLUSTER)
        lines = ["apiVersion: gxsim/v1alpha1", "kind: Scenario", "metadata: {name: told}", "spec:"]
        lines += ["  manifests: [cluster.yaml]", "  horizon: 1h", "  faults:", *(f"    - {one}" for one in faults)]
        (tmp_path / "told.yaml").write_text("\n".join(lines))
        return gxsim.simulate(tmp_path / "told.yaml")

    return run


def outcomes(result: Result, workload: str) -> list[str]:
    return [row["outcome"] for row in result.tables["pods"].rows() if row["workload"] == workload]


def sentences(result: Result) -> list[str]:
    return [row["sentence"] for row in result.tables["incident"].rows()]


# ---- what became of each pod ----------------------------------------------------------------------------------------


def test_a_rollout_that_surges_loses_no_pod(play) -> None:
    result = play("{kind: Operation, action: rollout-restart, selector: {workloads: [shop/Deployment/web]}, at: 10m}")
    assert int((~result.state.pod_exists).sum()) == 3
    assert not len(result.tables["pods"])  # each new one answered before an old one went


@pytest.mark.slow_variations
@pytest.mark.parametrize("name", ["db", "sts/db", "shop/db", "shop/sts/db", "statefulset.apps/db"])
def test_a_fault_names_a_workload_as_the_commands_do(play, name: str) -> None:
    result = play(
        f"{{kind: Operation, action: scale, selector: {{workloads: [{name}]}}, at: 10m, parameters: {{replicas: 2}}}}"
    )
    assert outcomes(result, "shop/db") == ["no longer wanted"]
    result = play(f"{{kind: PodChaos, action: pod-kill, selector: {{workloads: [{name}]}}, mode: all, at: 10m}}")
    assert {row["workload"] for row in result.tables["pods"].rows()} == {"shop/db"}


def test_pods_that_are_scaled_away_are_not_stuck(play) -> None:
    result = play(
        "{kind: Operation, action: scale, selector: {workloads: [shop/Deployment/web]}, at: 10m, "
        "parameters: {replicas: 1}}",
        "{kind: Operation, action: scale, selector: {workloads: [shop/StatefulSet/db]}, at: 20m, "
        "parameters: {replicas: 2}}",
    )
    assert outcomes(result, "shop/web") == ["no longer wanted"] * 2
    assert outcomes(result, "shop/db") == ["no longer wanted"]
    assert set(result.table("pods")["without_s"]) == {0.0}


@pytest.mark.slow
def test_a_daemon_pod_goes_with_a_node_that_is_deleted_and_stays_away_with_one_that_is_lost(play) -> None:
    deleted = play("{kind: NodeChaos, action: node-delete, selector: {nodes: [a]}, at: 10m}")
    assert outcomes(deleted, "shop/agent") == ["no longer wanted"]
    lost = play("{kind: NodeChaos, action: node-stop, selector: {nodes: [a]}, at: 10m}")
    assert outcomes(lost, "shop/agent") == ["stuck"]


# ---- sentences ------------------------------------------------------------------------------------------------------


def test_a_node_that_another_fault_keeps_down_is_not_said_to_be_back(play) -> None:
    result = play(
        "{kind: NodeChaos, action: node-stop, selector: {nodes: [a, b]}, at: 10m, duration: 10m}",
        "{kind: NodeChaos, action: node-crash, selector: {nodes: [a]}, at: 15m, duration: 20m}",
    )
    told = sentences(result)
    assert told.count(Like("b: recovered; ... a down")) == 1
    assert told.count("a: recovered") == 1


@pytest.mark.slow
def test_a_clock_is_ahead_or_behind(play) -> None:
    skew = "{kind: TimeChaos, action: clock-skew, selector: {nodes: [a]}, at: 10m, parameters: {offset: %s}}"
    assert "a: clock 10m behind" in sentences(play(skew % "-10m"))
    assert "a: clock 10m ahead" in sentences(play(skew % "10m"))


@pytest.mark.slow
def test_nodes_under_pressure_are_spoken_of_as_one_or_many(play) -> None:
    fill = "{kind: IOChaos, action: disk-fill, selector: {nodes: [%s]}, at: 10m, parameters: {percent: 97}}"
    one, all_of_them = play(fill % "a"), play(fill % "a, b, c")
    assert "a reports DiskPressure" in sentences(one)
    assert not [text for text in sentences(all_of_them) if " and " in text and " reports " in text]
    assert [text for text in sentences(all_of_them) if "report DiskPressure" in text]


def test_pods_without_a_toleration_are_said_not_to_tolerate_a_taint(play) -> None:
    taint = "parameters: {key: k, effect: NoExecute}"
    result = play(f"{{kind: NodeChaos, action: node-taint, selector: {{nodes: [a]}}, at: 10m, {taint}}}")
    told = next(text for text in sentences(result) if text.startswith("a is tainted k:NoExecute"))
    assert told.endswith("do not tolerate it")


# ---- where the control plane lives ----------------------------------------------------------------------------------


def _with_roles(text: str, role: str) -> str:
    return text.replace("metadata: {name: ", f'metadata: {{labels: {{{role}: "true"}}, name: ', 3)


@pytest.mark.slow
@pytest.mark.parametrize("role", ["node-role.kubernetes.io/etcd", "node-role.kubernetes.io/control-plane"])
def test_two_of_three_labelled_servers_are_the_quorum_where_no_model_names_one(play, monkeypatch, role: str) -> None:
    monkeypatch.setitem(globals(), "CLUSTER", _with_roles(CLUSTER, role))
    loss = "{kind: NodeChaos, action: node-stop, selector: {nodes: [%s]}, at: 10m, duration: 30m}"
    lost = play(loss % "b, c")
    assert [(row["group"], row["up"]) for row in lost.tables["quorum"].rows() if not row["quorum"]] == [("etcd", 1)]
    assert not [text for text in sentences(lost) if "evicted after" in text]
    kept = play(loss % "c")
    assert min(kept.tables["quorum"].columns["up"]) == 2
    assert [text for text in sentences(kept) if "evicted after" in text]


def test_a_cluster_without_roles_has_its_control_plane_elsewhere(play) -> None:
    result = play("{kind: NodeChaos, action: node-stop, selector: {nodes: [b, c]}, at: 10m, duration: 30m}")
    assert not len(result.tables["quorum"])
    assert [text for text in sentences(result) if "evicted after" in text]


@pytest.mark.slow
def test_survive_loses_the_quorum_of_labelled_servers(tmp_path: Path) -> None:
    file = tmp_path / "cluster.yaml"
    file.write_text(_with_roles(CLUSTER, CONTROL_PLANE_ROLE_LABELS[0]))
    found = survive(file, jobs=1, score=False)
    assert found.groups == ("etcd",)
    lost = {row["lost"]: row["quorum_lost"] for row in found.matrix.rows()}
    assert lost["a"] == ""
    assert lost["a, b"] == "etcd"


# ---- faults that could not be meant ---------------------------------------------------------------------------------

STOP = "kind: NodeChaos, action: node-stop, selector: {nodes: [a]}"


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("fault", "refused"),
    [
        (
            f"{{{STOP}, trace: [[5, 10], [10, -5]]}}",
            "spec.faults[0].trace[1]: ...10, -5",
        ),
        (
            f"{{{STOP}, trace: [[10, .nan]]}}",
            "spec.faults[0].trace[0]: ...10, nan",
        ),
        (
            f"{{{STOP}, trace: []}}",
            "spec.faults[0].trace: ...empty...",
        ),
        (
            f"{{{STOP}, mtbf: 1h, schedule: 2h}}",
            "spec.faults[0].schedule: ...mtbf...",
        ),
        (
            f"{{{STOP}, mttr: 1h}}",
            "spec.faults[0].mttr: ...mtbf...",
        ),
        (
            "{kind: Workflow, action: parallel}",
            "spec.faults[0].steps: ...parallel Workflow",
        ),
        (
            "{kind: PodChaos, action: pod-kill, selector: {namespaces: [shop], labelSelectors: {app: wbe}}}",
            "spec.faults[0].selector.labelSelectors: ...no pod...",
        ),
    ],
)
def test_a_fault_that_could_not_be_meant_is_refused(play, fault: str, refused: str) -> None:
    with pytest.raises(ScenarioError) as error:
        play(fault)
    assert str(error.value) == Like(f"...{refused}")


@pytest.mark.slow
def test_what_a_fault_does_not_show_or_never_does_is_said(play) -> None:
    result = play(f"{{name: late, {STOP}, at: 2h}}", "{kind: ComponentChaos, action: quorum-loss, at: 10m}")
    assert screen(result) == Like("...late...2h...1h...")
    assert [text for text in result.assumptions if text.startswith("quorum-loss ")]
    result = play(f"{{{STOP}, at: 10m}}")
    assert "before the fault starts" not in screen(result)
    assert not [text for text in result.assumptions if "nospace" in text]


@pytest.mark.parametrize(
    ("times", "refused"),
    [
        ("duration: 0s", "duration: 0s ..."),
        ("schedule: 10m", "duration: ...schedule..."),
        (
            "trace: [[60, 0]]",
            "trace: ...0s...",
        ),
    ],
)
def test_a_loss_of_0_s_is_refused(play, times: str, refused: str) -> None:
    with pytest.raises(ScenarioError) as error:
        play(f"{{{STOP}, {times}}}")
    assert str(error.value) == Like(f"...spec.faults[0].{refused}")


def test_losses_of_0_s_in_a_trace_are_said_and_left_out(play) -> None:
    result = play(f"{{{STOP}, trace: [[60, 0], [1800, 600]]}}")
    assert screen(result) == Like("...1 of 2 ...0s...")
    assert result.tables["node_losses"].columns["lost_s"] == [1800]


def test_a_fault_without_a_time_begins_at_0(play) -> None:
    assert play(f"{{{STOP}}}").tables["node_losses"].columns["lost_s"] == [0]


@pytest.mark.slow
def test_a_trace_outside_the_run_is_said_first_with_how_to_shift_it(play) -> None:
    result = play(f"{{{STOP}, trace: [[1773061200, 60], [1773064800, 60]]}}")
    assert screen(result) == Like("...1773061200...")
    result = play(f"{{{STOP}, trace: [[60, 60], [3600, 60], [7200, 60]]}}")
    assert screen(result) == Like("...2 of 3 ...")
    result = play(f"{{{STOP}, trace: [[10, 5], [50, 5]]}}")
    assert screen(result) == Like("...55s...")
