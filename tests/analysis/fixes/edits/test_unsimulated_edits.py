"""Every command names an edit that is not simulated, and none is unsure about an edit that concerns no pod."""

import pytest

import gxsim
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.model.base.notes import GapReason, NoteCode
from tests.support import builders as b

CLUSTER = [
    *b.snapshot(
        b.node("a", cpu="4"), b.node("b", cpu="3"), *(b.resource("Namespace", name) for name in ("shop", "empty"))
    ),
    *b.running(b.deployment("shop/web", 2, cpu="500m"), "ab"),
    b.live(b.deployment("shop/idle", 0)),
    b.live(b.deployment("shop/woken", 0)),
    b.live(b.hpa("shop/woken", 0)),
    b.live(b.resource("DestinationRule", "other/web", "networking.istio.io/v1", spec={"host": "web"})),
]
POD = "spec.template.spec"
SKIP_ALL = {"containerPolicies": [{"containerName": "*", "mode": "Off"}]}
SKIP_ONE = {"containerPolicies": [{"containerName": "proxy", "mode": "Off"}]}


def vpa(name, **spec):
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": name}
    return b.resource(
        "VerticalPodAutoscaler", f"shop/{name}", "autoscaling.k8s.io/v1", spec={"targetRef": target, **spec}
    )


def list_injected(case):
    gaps = (note.gap for note in case.notes if note.gap and note.gap.reason is GapReason.UNKNOWN_INJECTION)
    return [ref.name for gap in gaps for ref in gap.objects]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("option", "value", "is_unsimulated"),
    [
        ("set", f"shop/web:{POD}.dnsPolicy=Default", True),
        ("set", f"shop/idle:{POD}.dnsPolicy=Default", False),
        ("set", f"shop/web:{POD}.hostUsers=false", True),
        ("set", f"shop/web:{POD}.hostUsers=true", False),
        ("set", f"shop/web:{POD}.os.name=linux", False),
        ("set", f"shop/web:{POD}.hostPID=true", True),
        ("set", f"shop/web:{POD}.hostPID=false", False),
        ("set", f"shop/web:{POD}.containers[0].args=[-v]", False),
        ("set", "other/destinationrule/web:spec.host=api", True),
        ("set", "other/destinationrule/web:metadata.labels.team=a", False),
        ("apply", vpa("web"), True),
        ("apply", vpa("idle"), False),
        ("apply", vpa("woken"), True),
        ("apply", vpa("web", resourcePolicy=SKIP_ALL), False),
        ("apply", vpa("web", resourcePolicy=SKIP_ONE), True),
    ],
)
def test_whatif_and_other_commands_agree_on_what_is_not_simulated(tmp_path, option, value, is_unsimulated):
    changes = {option: str(b.write_yaml(tmp_path / "change.yaml", [value])) if option == "apply" else value}
    case = gxsim.load(CLUSTER)
    codes = [note.code for note in apply_changes(case, changes).notes]
    assert (NoteCode.UNSIMULATED_EDIT in codes) == is_unsimulated
    assert (gxsim.whatif(case, **changes).verdict == "unknown") == is_unsimulated


@pytest.mark.slow_variations
@pytest.mark.parametrize("label", ["istio-injection", "kuma.io/sidecar-injection"])
@pytest.mark.parametrize(("namespace", "injected"), [("shop", ["web"]), ("empty", [])])
def test_an_injection_label_is_a_gap_however_it_is_given(tmp_path, label, namespace, injected):
    manifest = b.write_yaml(
        tmp_path / "namespace.yaml", [b.resource("Namespace", namespace, labels={label: "enabled"})]
    )
    edited = apply_changes(gxsim.load(CLUSTER), {"set": f"namespace/{namespace}:metadata.labels[{label}]=enabled"})
    assert list_injected(edited) == list_injected(gxsim.load([*CLUSTER, manifest])) == injected
    assert (GapReason.UNKNOWN_INJECTION in {gap.reason for gap in gxsim.headroom(edited).beginning.gaps}) == bool(
        injected
    )


def test_size_removes_no_node_while_sidecars_are_uncounted():
    result = gxsim.size(CLUSTER, set="namespace/shop:metadata.labels[istio-injection]=enabled")
    assert (result.verdict, result.beginning.has_uncounted_demand) == ("unknown", True)
    assert GapReason.UNKNOWN_INJECTION in {gap.reason for gap in result.beginning.gaps}


def test_the_sidecars_of_a_rollout_are_simulated():
    change = 'shop/web:spec.template.metadata.labels[sidecar.istio.io/inject]="true"'
    assert list_injected(apply_changes(gxsim.load(CLUSTER), {"set": change})) == []


@pytest.mark.parametrize(
    ("change", "is_unsimulated"),
    [
        ("other/destinationrule/web:spec.host=api", True),
        (f"shop/web:{POD}.containers[0].args=[-v]", False),
        (f"shop/web:{POD}.containers[0].lifecycle.preStop.exec.command=[/flush]", False),
    ],
)
def test_an_unknown_kind_is_named_but_an_ordinary_field_is_not(change, is_unsimulated):
    codes = [note.code for note in apply_changes(gxsim.load(CLUSTER), {"set": change}).notes]
    assert (NoteCode.UNSIMULATED_EDIT in codes) == is_unsimulated
