"""``gxsim diff --base`` on generated changes to the documented cluster and to third-party manifests.

``GXSIM_CHANGE_SEEDS=1-5`` uses these seeds instead of 0; each edits other objects. ``-s`` prints the counts.
"""

import json
import os
import shutil
from collections import Counter
from contextlib import chdir
from pathlib import Path
from typing import Any, NamedTuple

import pytest
from typer.testing import CliRunner

from gxsim.cli import app
from tests.support.cases.diffs import git
from tests.support.manifest_changes import HARM, HARMFUL, HARMLESS, NONE, Made, consequence, harmful, harmless
from tests.support.manifest_sets import GX, OTHER_PEOPLES, SETS, THIRD_PARTY, WORKLOADS, Manifests
from tests.support.sampling import ONE_IN, in_turn

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not shutil.which("git"), reason="git is not installed")]
FIRST, _, LAST = os.environ.get("GXSIM_CHANGE_SEEDS", "0").partition("-")
SEEDS = range(int(FIRST), int(LAST or FIRST) + 1)
PRESENT = [name for name in SETS if name == GX or (THIRD_PARTY / name).is_dir()]
QUICK_GX_KINDS = ("one_replica", "small_quota", "order_of_keys", "idle_labels")  # it is by far the largest set
ABSENT = pytest.mark.skip(reason="other people's manifests are not beside this checkout")
EACH_SET = pytest.mark.parametrize("name", [pytest.param(one, marks=() if one in PRESENT else ABSENT) for one in SETS])


@pytest.fixture(autouse=True)
def no_fixes(monkeypatch):
    """Skip the search for fixes, which repeats the whole comparison for each candidate."""
    monkeypatch.setattr("gxsim.commands.changes.diff.diff.fix_diff", lambda *_: [])


@pytest.fixture
def short_rollouts(monkeypatch):
    """Cut off a rollout after half an hour instead of a day.

    Some nodes of open-simulator have less memory than they allocate, so their pods restart forever.
    """
    monkeypatch.setattr("gxsim.analysis.inputs.rollout_run.MAX_ROLLOUT_S", 1800.0)


def select_kinds(kinds, name: str) -> list[str]:
    """Return the *kinds* of change that this run makes to the set *name*."""
    if name == GX and ONE_IN > 1:
        return [kind for kind in kinds if kind in QUICK_GX_KINDS]
    return in_turn(kinds, SETS.index(name))


def drop_node_capacity(*states: Manifests) -> None:
    """Give nodes all the memory that they allocate, so that no simulated failure is spent on OOM kills."""
    for state in states:
        for node in state.of_kind("Node"):
            node["status"].pop("capacity", None)


class Verdict(NamedTuple):
    exit_code: int
    findings: list[dict[str, Any]]
    has_effect: bool


def judged(old: Manifests, new: Manifests, repository: Path) -> Verdict:
    """The answer of ``gxsim diff`` on a commit of *new* after one of *old*."""
    repository.mkdir(exist_ok=True)
    with chdir(repository):
        git("init -b main")
        for state in (old, new):
            path = state.write(Path())
            git("add -A")
            git("commit -m change")
        result = CliRunner().invoke(
            app, ["diff", "--base", "HEAD~", "-f", str(path), "-o", "rows"], catch_exceptions=False
        )
    assert result.exit_code < 2, (repository, result.output)
    document = json.loads(result.stdout)
    return Verdict(result.exit_code, document["tables"]["findings"], document["hasEffect"])


def follows_any_restart(finding) -> bool:
    """Return True for a rollout that always stalled, or that erases a store without a persistent volume."""
    return finding["before"] == finding["after"] == "stuck" or finding["message"].startswith("the rollout erases")


def is_named(made: Made, effect: str, verdict: Verdict) -> bool:
    """Whether a finding is about the place, or has the node that goes as its cause; harm needs an error."""
    causes = {f"Node {name}" for name in made.objects}
    own = [one["severity"] for one in verdict.findings if one["object"] in made.objects or one["cause"] in causes]
    if any((finding["rule"], finding["before"]) == ("strategy", "stuck") for finding in verdict.findings):
        return bool(own)  # downtime is not worse than a stall
    if any(finding["rule"] == "no-endpoint" and finding["cause"] in causes for finding in verdict.findings):
        return True  # ties decide which pod the node holds, and a pause of background software is only a warning
    return verdict.exit_code == 1 and "error" in own if effect == HARM else bool(own)


@EACH_SET
@pytest.mark.usefixtures("short_rollouts", "short_losses", "few_scheduling_orders", "one_other_placement")
def test_harmful_changes_are_named_with_their_object_and_exit_code(name, tmp_path):
    """The consequence of a change that is named as an error is played only where the counts are needed."""
    counts, missed, errors = Counter[str](), [], []
    for seed, kind in ((seed, kind) for seed in SEEDS for kind in select_kinds(HARMFUL, name)):
        made, folder = harmful(name, kind, seed), tmp_path / f"{kind}-{seed}"
        if name == "alibaba+open-simulator":
            drop_node_capacity(made.old, made.new)
        verdict = judged(made.old, made.new, tmp_path / f"repository-{kind}-{seed}")
        if is_named(made, HARM, verdict):
            errors.append((kind, made, folder))
            continue
        effect = consequence(kind, made, folder)
        counts[effect] += 1
        if effect != NONE and not is_named(made, effect, verdict):
            missed.append((kind, seed, made.objects, [one["message"] for one in verdict.findings]))
    if missed or "GXSIM_CHANGE_SEEDS" in os.environ:
        counts.update(consequence(*error) for error in errors)
    print(f"\n{name}: {dict(counts)}, missed: {missed}")  # noqa: T201
    assert len(missed) <= 0.05 * (counts.total() - counts[NONE]), missed


@EACH_SET
@pytest.mark.usefixtures("short_rollouts", "short_losses", "few_scheduling_orders")
def test_harmless_changes_pass_without_a_finding(name, tmp_path):
    kinds = select_kinds(HARMLESS, name)
    changes = ((seed, kind, harmless(name, kind, seed)) for seed in SEEDS for kind in kinds)
    answers = {(kind, seed): judged(*states, tmp_path / f"{kind}-{seed}") for seed, kind, states in changes}
    for change, answer in answers.items():
        of_any_restart = list(filter(follows_any_restart, answer.findings))
        is_severe = any(finding["severity"] == "error" for finding in of_any_restart)  # it stalls, or erases data
        assert answer == (int(is_severe), of_any_restart, bool(of_any_restart)), change


@pytest.mark.parametrize("kind", HARMFUL)
def test_each_harmful_kind_has_a_consequence_somewhere(kind, tmp_path):
    places = (harmful(name, kind, seed) for seed in SEEDS for name in reversed(PRESENT))  # the largest set last
    assert any(consequence(kind, made, tmp_path) != NONE for made in places)


@pytest.mark.skipif(not THIRD_PARTY.is_dir(), reason=ABSENT.kwargs["reason"])
def test_no_set_with_workloads_is_left_out():
    for file in THIRD_PARTY.rglob("*.y*ml"):
        if not {f"kind: {kind}" for kind in WORKLOADS}.isdisjoint(file.read_text().splitlines()):
            assert any(file.is_relative_to(THIRD_PARTY / name) for name in OTHER_PEOPLES), file
