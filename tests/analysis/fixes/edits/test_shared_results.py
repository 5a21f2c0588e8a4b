"""A changed cluster that shares what did not change equals one that is built from nothing."""

import random
from dataclasses import fields

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.state import initial_state
from gxsim.analysis.fixes.advice.trial import Trial
from gxsim.analysis.fixes.edits.edits import parse_edits
from gxsim.analysis.fixes.edits.revisions import Revision
from gxsim.analysis.fixes.remediation.fixes import parse_fixes
from gxsim.commands.changes.diff.suite import target_changes
from gxsim.kube.apiserver.defaulting import default_and_mutate
from gxsim.loader.apply import admission
from gxsim.simulation.dependencies import inferred
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.references import ReferenceFinder
from gxsim.util.sharing import SharedResults
from tests.support.builders import (
    HOSTNAME,
    container,
    deployment,
    hpa,
    node,
    pdb,
    priority_class,
    resource,
    running,
    service,
    snapshot,
    write_list,
    write_yaml,
)
from tests.support.sampling import examples

APPS = ("web", "api", "orders", "orders-db")
HOSTS = (*APPS, "mail")  # no Service has the last name at first
NODES = ("a", "b", "c")


def app(name, rng):
    """Build a Deployment that names one host itself, and another through its ConfigMap."""
    env = [{"name": "BACKEND_URL", "value": f"http://{rng.choice(HOSTS)}:80"}]
    main = container(cpu="100m", env=env, envFrom=[{"configMapRef": {"name": name, "optional": True}}])
    return deployment(f"shop/{name}", containers=[main])


def settings(name, rng):
    return resource("ConfigMap", f"shop/{name}", data={"STORE_HOST": rng.choice(HOSTS)})


def write_snapshot(folder, rng):
    objects = snapshot(*map(node, NODES), hpa("shop/web", 1), settings("web", rng), settings("api", rng))
    for name in APPS:
        objects += [*running(app(name, rng), [rng.choice(NODES)]), *snapshot(service(f"shop/{name}"))]
    return write_list(folder / "snapshot.json", objects)


def draw_edit(file, rng):
    """Draw a change to something that admission or the inference of dependencies reads."""
    name = rng.choice(APPS)
    limits = [{"type": "Container", "defaultRequest": {"memory": f"{rng.randint(1, 9)}Mi"}}]
    manifest = rng.choice(
        [
            app(name, rng),
            settings(name, rng),
            service("shop/mail"),
            service("shop/web-db"),
            service(f"shop/{name}", selector={"app": rng.choice(APPS)}),
            service(f"shop/{name}", port=4317),
            resource("LimitRange", "shop/usual", spec={"limits": limits}),
            priority_class("usual", rng.randint(1, 9), globalDefault=True),
            pdb(f"shop/{name}", maxUnavailable=1) | {"unknownField": 1},
        ]
    )
    return {"apply": str(write_yaml(file, [manifest]))}


def describe(start):
    """Return everything about *start* that sharing could get wrong, as values that can be compared."""
    state = start.state
    graph = get_graph(state, start.case.model)
    templates = [owner.template for owner in state.owners] + state.templates
    return {
        "templates": [[getattr(template, field.name) for field in fields(template)] for template in templates],
        "owners": [(owner.full_key, owner.replicas, owner.workload.source) for owner in state.owners],
        "pods": (state.pod_names, state.pod_node.tolist(), state.pod_ready.tolist()),
        "services": state.cluster.services,
        "notes": (start.case.notes, state.notes, graph.notes),
        "dependencies": (graph.dependencies, graph.backends),
    }


def stop_sharing(monkeypatch):
    monkeypatch.setattr(SharedResults, "get", lambda _self, _subject, _arguments, compute, _tables=(): compute())
    monkeypatch.setattr(initial_state, "_can_copy", lambda *_: False)
    monkeypatch.setattr(admission, "_cache_key", id)
    monkeypatch.setattr(admission.AdmittedSpecs, "admit", lambda _, pod, context: default_and_mutate(pod, context))


def count_calls(monkeypatch, owner, name):
    """Return a list that gets the arguments of each further call of a function."""
    calls, function = [], getattr(owner, name)

    def record(*arguments, **options):
        calls.append(arguments)
        return function(*arguments, **options)

    monkeypatch.setattr(owner, name, record)
    return calls


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(examples(18)))
def test_chained_edits_give_the_same_clusters_without_sharing(tmp_path, monkeypatch, seed):
    rng = random.Random(seed)
    path = write_snapshot(tmp_path, rng)
    edits = [draw_edit(tmp_path / f"{number}.yaml", rng) for number in range(4)]

    def describe_revisions():
        revision = Revision.first(gxsim.load(path))
        descriptions = [describe(revision.start)]
        for edit in edits:
            revision = revision.apply_edits(parse_edits(edit))
            descriptions.append(describe(revision.start))
        return descriptions

    shared = describe_revisions()
    stop_sharing(monkeypatch)
    assert shared == describe_revisions()


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(examples(12)))
def test_trials_give_the_same_clusters_without_sharing(tmp_path, monkeypatch, seed):
    rng = random.Random(seed)
    path = write_snapshot(tmp_path, rng)
    changes = [f"{kind}=shop/{name}" for kind in ("replica", "spread", "budget", "toleration") for name in APPS]
    trials = [[f"replica=shop/{rng.choice(APPS)}", rng.choice([*changes, "node=a"])] for _ in range(3)]

    def describe_trials(case, origin):
        return [describe(Trial(case, tuple(parse_fixes(trial, case.cluster)), origin=origin).start) for trial in trials]

    start = SimulationStart(gxsim.load(path))
    before = describe(start)
    shared = describe_trials(start.case, Trial(start.case, (), start).origin)
    assert describe(start) == before
    stop_sharing(monkeypatch)
    assert shared == describe_trials(gxsim.load(path), None)


def test_a_trial_builds_no_initial_state_for_its_rollout_and_scans_no_template_again(tmp_path, monkeypatch):
    start = SimulationStart(gxsim.load(write_snapshot(tmp_path, random.Random(0))))
    describe(start)
    origin = Trial(start.case, (), start).origin
    built, scanned = (
        count_calls(monkeypatch, initial_state, "initialize_state"),
        count_calls(monkeypatch, ReferenceFinder, "find"),
    )
    fixed = Trial(start.case, tuple(parse_fixes("replica=shop/web", start.case.cluster)), origin=origin).start.case
    assert len(fixed.cluster.pods) == len(APPS) + 1
    assert (len(built), scanned) == (1, [])  # the one state is that after the rollout


@pytest.mark.slow
def test_both_assessments_of_a_diff_scan_an_unchanged_template_once(tmp_path, monkeypatch):
    rng = random.Random(0)
    path = write_snapshot(tmp_path, rng)
    old = write_yaml(tmp_path / "old.yaml", [pdb("shop/api", maxUnavailable=1)])
    new = write_yaml(tmp_path / "new.yaml", [pdb("shop/api", maxUnavailable=1), app("web", rng)])
    assessed, scanned = (
        count_calls(monkeypatch, target_changes, "assess"),
        count_calls(monkeypatch, inferred, "_infer_from_template"),
    )
    gxsim.diff([path, old], [path, new], max_downtime="10s")
    assert len(assessed) == 2
    assert sorted(workload.name for _, workload, _ in scanned if workload.name != "web") == sorted(APPS[1:])


def test_equal_pod_specs_are_admitted_with_their_own_labels_and_limit_ranges(tmp_path):
    selector = {"matchLabels": {"tier": "front"}}
    term = {"labelSelector": selector, "topologyKey": HOSTNAME, "matchLabelKeys": ["app"]}
    by_labels = {"affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}}
    limits = [{"type": "Container", "defaultRequest": {"memory": "1Mi"}}]
    objects = [
        *(deployment(key) for key in ("shop/a", "shop/b", "limited/c")),
        *(deployment(key, pod_spec=by_labels) for key in ("shop/d", "shop/e")),
        resource("LimitRange", "limited/usual", spec={"limits": limits}),
    ]
    cluster = gxsim.load(write_yaml(tmp_path / "apps.yaml", objects)).cluster
    templates = {workload.name: workload.template for workload in cluster.workloads}
    assert templates["a"].manifest["spec"] is templates["b"].manifest["spec"]
    assert [templates[name].labels["app"] for name in "ab"] == ["a", "b"]
    assert [templates[name].requests.get("memory", 0) for name in "ac"] == [0, 2**20]
    for name in "de":
        [admitted] = templates[name].manifest["spec"]["affinity"]["podAntiAffinity"].values()
        assert admitted[0]["labelSelector"]["matchExpressions"][0]["values"] == [name]
