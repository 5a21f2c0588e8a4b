"""A Model changes by assignments, or by another Model that extends it."""

from dataclasses import fields, is_dataclass
from itertools import permutations
from pathlib import Path
from types import SimpleNamespace
from typing import get_args, get_origin, get_type_hints

import pytest

import gxsim
from gxsim.errors import ScenarioError
from gxsim.loader.render.options import use_render_options
from gxsim.loader.scenario.kinds import read_kind
from gxsim.loader.scenario.model_changes import MAX_LAYERS, with_assignments
from gxsim.model.base import model_options
from gxsim.model.spec.model import Model
from tests.support import builders
from tests.support.answers import foot_of, screen

CLUSTER = [builders.node("node-1"), builders.workload("Deployment", "shop/web"), builders.service("shop/web")]
GROWTH = [
    {"name": "ledger", "namespace": "shop", "workload": "web", "perDay": ["1M", "2M"]},
    {"name": "ledger", "namespace": "shop", "workload": "peer", "perDay": ["1M", "2M"]},
    {"name": "logs", "namespace": "shop", "workload": "web", "perDay": ["3M", "4M"]},
]
USAGE = [{"namespace": "shop", "workload": "web", "cpu": "900m", "memory": "1Gi"}]


@pytest.fixture(autouse=True)
def site(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    builders.write_yaml("cluster.yaml", CLUSTER)
    write_model("model.yaml", "main", growth=GROWTH, usage=USAGE, hostUsage=[{"cpu": "1", "memory": "1Gi"}])
    builders.write_yaml("site.yaml", [builders.document("Scenario", manifests=["cluster.yaml"], model="model.yaml")])


def write_model(file, name=None, **spec):
    builders.write_yaml(file, [builders.document("Model", name, **spec)])


def load(*files, sets=()):
    with use_render_options(model_fields=sets):
        return gxsim.load(list(files))


def daily_growth_mb(case):
    return {(entry.name, entry.workload): entry.per_day_bytes[0] / 1e6 for entry in case.model.growth}


@pytest.mark.parametrize(
    ("selector", "expected"), [("ledger", [9, 9, 3]), ("l*", [9, 9, 9]), ("1", [1, 9, 3]), ("logs", [1, 1, 9])]
)
def test_an_assignment_sets_every_matching_entry(selector, expected):
    case = load("site.yaml", sets=[f"model:growth[{selector}].perDay=[9M, 10M]"])
    assert list(daily_growth_mb(case).values()) == expected


def test_an_assigned_value_is_not_attributed_to_the_old_source():
    write_model("model.yaml", growth=[entry | {"source": "measured"} for entry in GROWTH[1:]])
    sets = ["model:growth[ledger].perDay=[9M, 10M]"]
    ledger, logs = load("site.yaml", sets=sets).model.growth
    assert (ledger.source, logs.source) == ("perDay from --set; the rest: measured", "measured")
    assert load("site.yaml", sets=[*sets, "model:growth[ledger].source=plan"]).model.growth[0].source == "plan"


def test_an_assignment_keeps_sources_that_affect_the_simulation():
    host = {"cpu": "1", "memory": "1Gi", "nodeSelector": {"source": "spot"}}
    write_model("model.yaml", usage=[USAGE[0] | {"source": "measured"}], hostUsage=[host])
    model = load("site.yaml", sets=["model:usage[web].memory=2Gi", "model:hostUsage[0].nodeSelector.zone=a"]).model
    assert model.usage[0].source == "measured; memory from --set"
    assert model.host_usage[0].node_selector == {"source": "spot", "zone": "a"}


def test_null_removes_every_matching_entry():
    assert list(daily_growth_mb(load("site.yaml", sets=["model:growth[ledger]=null"]))) == [("logs", "web")]


def test_an_assignment_appends_to_a_list_and_to_nothing_else():
    entry = "{name: cache, namespace: shop, workload: db, perDay: [1M, 2M]}"
    case = load("site.yaml", sets=[f"model:growth+={entry}"])
    assert [growth.name for growth in case.model.growth] == [*(entry["name"] for entry in GROWTH), "cache"]
    with pytest.raises(ScenarioError, match="appends to one list"):
        load("site.yaml", sets=["model:growth[ledger].name+=s"])


@pytest.mark.parametrize("name", [name for name in vars(model_options) if name.startswith("ADD_")])
def test_each_option_to_paste_is_valid(name):
    option = getattr(model_options, name)
    model = with_assignments(None, [option.value], SimpleNamespace(needs=(), notes=[]))
    assert read_kind(model, "Model") != Model()


def test_an_assignment_needs_no_model_file():
    assert load("cluster.yaml", sets=["model:kubelet.start=17s"]).model.kubelet.start_s == 17


@pytest.mark.parametrize(
    ("assignment", "problem"),
    [
        ("model:growth[leger].perDay=[1M, 2M]", r"did you mean \[ledger\]"),
        ("model:growth[orders].perDay=[1M, 2M]", "the list has ledger and logs"),
        ("model:backups[daily].keep=3", "the list is not set"),
        ("model:kubelet.strat=1s", "unknown field"),
        ("model:growth[logs].perDay=fast", "expected a list"),
        ("model:kubelet.start", "expected model:PATH=VALUE"),
    ],
)
def test_an_invalid_assignment_is_named_in_the_error(assignment, problem):
    with pytest.raises(ScenarioError, match=problem) as caught:
        load("site.yaml", sets=[assignment])
    assert assignment in str(caught.value)


def test_a_notebook_keeps_earlier_edits_when_it_sets_the_model():
    scaled = gxsim.cluster("site.yaml").scale("shop/web", 2)
    changed = scaled.set("model:growth[ledger].perDay", ["9M", "10M"])
    assert list(daily_growth_mb(changed.case).values()) == [9, 9, 3]
    assert len(changed.pods) == 2
    assert list(daily_growth_mb(scaled.case).values()) == [1, 1, 3]


@pytest.mark.parametrize(
    ("base", "files"),
    [
        ("main", ["site.yaml", "extra.yaml"]),
        ("model.yaml", ["site.yaml", "extra.yaml"]),
        ("model.yaml", ["cluster.yaml", "extra.yaml"]),
        ("main", ["cluster.yaml", "extra.yaml", "model.yaml"]),
    ],
)
def test_an_extension_merges_lists_by_their_keys(base, files):
    changed = {"name": "ledger", "namespace": "shop", "workload": "peer", "perDay": ["9M", "10M"]}
    write_model("extra.yaml", extends=base, growth=[changed], hostUsage=[{"cpu": "2"}])
    case = load(*files)
    assert list(daily_growth_mb(case).values()) == [1, 9, 3]
    assert [usage.cpu_milli for usage in case.model.usage] == [900]
    assert [(usage.cpu_milli, usage.memory_bytes) for usage in case.model.host_usage] == [(2000, 2**30)]
    assert not [note for note in case.notes if note.subject.startswith("Model ")]


def test_two_extensions_of_one_model_both_apply():
    write_model("slow.yaml", extends="main", kubelet={"start": "17s"})
    write_model("fixed.yaml", extends="main", autoscaling=False)
    model = load("site.yaml", "slow.yaml", "fixed.yaml").model
    assert (model.kubelet.start_s, model.autoscaling, len(model.growth)) == (17, False, 3)


def test_a_model_that_replaces_another_names_the_dropped_file():
    write_model("extra.yaml", kubelet={"start": "17s"})
    case = load("site.yaml", "extra.yaml")
    assert not case.model.usage
    assert [Path(note.files[0]).name for note in case.notes if note.first and note.files] == ["model.yaml"]


@pytest.mark.parametrize(("base", "problem"), [("extra.yaml", "cannot extend itself"), ("mian", "the input has main")])
def test_an_invalid_base_is_reported_with_file_and_line(base, problem):
    write_model("extra.yaml", extends=base)
    with pytest.raises(ScenarioError, match=rf"extra.yaml:\d+: spec.extends: .*{problem}"):
        load("site.yaml", "extra.yaml")


def lists_without_merge_key(cls):
    hints = get_type_hints(cls)
    for field in fields(cls):
        hint = hints[field.name]
        for part in filter(is_dataclass, (hint, *get_args(hint))):
            if get_origin(hint) is not tuple:
                yield from lists_without_merge_key(part)
            elif not field.metadata["merge_key"]:
                yield field.name


def test_every_list_of_entries_in_a_model_has_a_merge_key():
    assert list(lists_without_merge_key(Model)) == []


def test_a_policy_is_said_not_to_move_running_pods():
    running = builders.running(builders.workload("Deployment", "shop/web"), on=["node-1"])
    builders.write_list("snapshot.json", [*builders.snapshot(builders.node("node-1")), *running])
    policy = gxsim.Policy(score=lambda pod, nodes: 0)
    for file, is_noted in (("snapshot.json", True), ("cluster.yaml", False)):
        notes = gxsim.load(file, scheduler=policy).notes
        assert any(note.subject == "the Policy" and note.first for note in notes) == is_noted


def test_the_dropped_model_is_named_before_every_other_caveat():
    write_model("other.yaml", "other", kubelet={"start": "17s"})
    builders.write_yaml("unknown.yaml", [builders.resource("Widget", "shop/widget", api_version="example.org/v1")])
    text = screen(gxsim.place(load("site.yaml", "other.yaml", "unknown.yaml")))
    ignored = "gxsim ignores Model model.yaml (other.yaml is used instead; use extends to merge them)."
    assert foot_of(text)["Not checked"].startswith(ignored)


@pytest.mark.parametrize("key", [r".example\.org/team", "[example.org/team]"])
def test_a_key_with_dots_is_escaped_or_in_brackets(key):
    changed = gxsim.cluster("cluster.yaml").set("node/node-1", f"metadata.labels{key}", "shop")
    assert changed.case.cluster.nodes[0].labels["example.org/team"] == "shop"


@pytest.mark.parametrize("files", [*permutations(["sale.yaml", "timings.yaml"]), ("sale.yaml", "model.yaml")])
def test_models_with_one_root_keep_their_intermediate_bases(files):
    write_model("production.yaml", "production", extends="model.yaml", growth=[GROWTH[2] | {"perDay": ["9M", "9M"]}])
    write_model("sale.yaml", "sale", extends="production.yaml", autoscaling=False)
    write_model("timings.yaml", "timings", extends="model.yaml", kubelet={"start": "9s"})
    assert daily_growth_mb(load("cluster.yaml", *files))["logs", "web"] == 9


def test_a_limit_may_be_infinite():
    case = load("site.yaml", sets=["model:edges=[{name: proxy, nodes: [a], rateLimit: .inf}]"])
    assert case.model.edges[0].rate_limit == float("inf")


@pytest.mark.slow
def test_a_chain_of_too_many_models_is_rejected():
    for number in range(MAX_LAYERS):
        write_model(f"{number}.yaml", f"layer-{number}", extends=f"{number - 1}.yaml" if number else "model.yaml")
    with pytest.raises(ScenarioError, match=f"more than {MAX_LAYERS} Models"):
        load("cluster.yaml", f"{MAX_LAYERS - 1}.yaml")


@pytest.mark.parametrize(
    ("assignment", "problem"),
    [
        ("kubelet.strat=null", "did you mean 'start'"),
        ("growth[logs].perDya=null", "did you mean 'perDay'"),
        ("extends=model.yaml", "pass a Model"),
        ("populations=[{name: all, rate: 1e400}]", "finite number"),
    ],
)
def test_an_assignment_that_cannot_take_effect_is_rejected(assignment, problem):
    with pytest.raises(ScenarioError, match=problem):
        load("site.yaml", sets=[f"model:{assignment}"])
