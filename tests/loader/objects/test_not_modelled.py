"""Pod fields that gxsim does not simulate are reported with their consequences."""

import json
from pathlib import Path
from typing import Any

import pytest

from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.inputs.case import resolve_case
from gxsim.commands.failures.lose.lose import lose
from gxsim.kube.controllers.admission.observed_admission import apply_webhook_mutations
from gxsim.kube.state import CPU
from gxsim.loader.objects.objects import assemble_cluster
from gxsim.model.base.notes import NOT_MODELLED
from tests.support import builders
from tests.support.cases.shop import NODES, deployment
from tests.support.loading import load_cluster
from tests.support.messages import Like

DEVICES = Like("...resourceClaims")


def workload(**spec: Any) -> dict[str, Any]:
    return builders.deployment("web", containers=[{"name": "main"}], pod_spec=spec)


@pytest.mark.parametrize(
    ("spec", "named"),
    [
        ({"resourceClaims": [{"name": "gpu"}]}, "resourceClaims"),
        ({"readinessGates": [{"conditionType": "a.b/c"}]}, "readinessGates"),
        ({"schedulerName": "volcano"}, "scheduler volcano"),
        ({"hostUsers": False}, "hostUsers"),
        ({"securityContext": {"sysctls": [{"name": "net.core.somaxconn", "value": "1024"}]}}, "sysctls"),
        ({"securityContext": {"sysctls": [{"name": "net.ipv4.tcp_syncookies", "value": "1"}]}}, None),
        ({"securityContext": {"seccompProfile": {"type": "Localhost"}}}, "localhostProfile"),
        ({"containers": [{"name": "main", "lifecycle": {"postStart": {"exec": {}}}}]}, "postStart"),
        ({"containers": [{"name": "main", "lifecycle": {"preStop": {"httpGet": {"port": 80}}}}]}, "preStop"),
        ({"containers": [{"name": "main", "lifecycle": {"preStop": {"sleep": {"seconds": 5}}}}]}, None),
        ({"containers": [{"name": "main", "restartPolicyRules": [{"action": "Restart"}]}]}, "restartPolicyRules"),
        ({"os": {"name": "windows"}}, "spec.os"),
        ({"os": {"name": "windows"}, "nodeSelector": {"kubernetes.io/os": "windows"}}, None),
        ({"os": {"name": "linux"}, "hostUsers": True, "schedulerName": "default-scheduler"}, None),
    ],
)
def test_what_decides_where_pods_run_and_is_not_followed_is_listed(spec: dict[str, Any], named: str | None) -> None:
    found = [
        (one.kind, one.name) for one in assemble_cluster([workload(**spec)]).unmodelled if named and named in one.reason
    ]
    assert found == ([("Deployment", "default/web")] if named else [])
    assert len(assemble_cluster([workload(**spec)]).unmodelled) == len(found)


GROWTH = {"name": "logs", "each": "container", "perDay": ["1Gi", "1Gi"], "source": "chosen"}


@pytest.mark.parametrize(
    ("growth", "listed"),
    [([GROWTH], ["limits.ephemeral-storage", "sizeLimit"]), ([{**GROWTH, "each": "node"}], []), ([], [])],
)
def test_limits_on_what_pods_write_are_listed_where_pods_write(tmp_path: Path, growth: list, listed: list[str]) -> None:
    container = {"name": "main", "image": "a:1", "resources": {"limits": {"ephemeral-storage": "1Gi"}}}
    volumes = [{"name": "tmp", "emptyDir": {"sizeLimit": "1Gi"}}]
    web = {"apiVersion": "apps/v1", **workload(containers=[container], volumes=volumes)}
    model = {"apiVersion": "gxsim/v1alpha1", "kind": "Model", "spec": {"hostGrowth": growth}}
    path = tmp_path / "web.yaml"
    path.write_text(NODES + "".join(f"---\n{json.dumps(document)}\n" for document in (web, model)))
    reasons = " ".join(part.reason for part in resolve_case(path).cluster.unmodelled)
    assert [limit for limit in ("limits.ephemeral-storage", "sizeLimit") if limit in reasons] == listed


def test_the_answer_names_the_workload_once_and_what_is_not_known(tmp_path: Path) -> None:
    path = tmp_path / "cluster.yaml"
    path.write_text(NODES + deployment("llm", [0], spec=", resourceClaims: [{name: gpu}]"))
    notes = [note for note in lose(path, "node-0").beginning.notes if note.category == NOT_MODELLED]
    assert [(note.subject, note.reason) for note in notes] == [("Deployment shop/llm", DEVICES)]


def test_a_runtime_class_that_the_input_lacks_is_assumed(tmp_path: Path) -> None:
    path = tmp_path / "web.yaml"
    path.write_text(
        """\
apiVersion: v1
kind: Pod
metadata: {name: web}
spec: {runtimeClassName: kata, containers: [{name: main, image: "a:1"}]}
"""
    )
    assert [(note.subject, note.reason.partition(";")[0]) for note in load_cluster([path]).notes] == [
        ("Pod default/web", Like("RuntimeClass kata ...")),
    ]


def test_new_pods_have_the_overhead_that_running_ones_show(tmp_path: Path) -> None:
    """The RuntimeClass itself is in few exports."""
    path = tmp_path / "cluster.yaml"
    parts = deployment("web", [0], spec=", runtimeClassName: kata").split("---\n")
    parts = [one.replace("spec: {nodeName", "spec: {overhead: {cpu: 250m}, nodeName") for one in parts]
    path.write_text(NODES + "---\n".join(parts))
    state = SimulationStart(resolve_case(path)).state
    owner = int(state.pod_owner[0])
    new = state.template(apply_webhook_mutations(state, owner, state.owners[owner].template))
    assert state.template_requests[new, CPU] == 350
