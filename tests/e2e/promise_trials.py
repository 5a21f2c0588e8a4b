"""Ask gxsim what to do, read the Promise from the JSON of its answer, and follow it on the real cluster."""

import copy
import json
import re
import shlex
import shutil
import subprocess
import tempfile
from collections import Counter
from dataclasses import replace
from pathlib import Path

import yaml

from tests.e2e.control_plane import HarnessError
from tests.e2e.generator import NAMESPACE, SUBJECT, Question
from tests.e2e.prediction import CommandError, run_gxsim, write_model, write_question
from tests.e2e.promises import Observation, Promise

FIXES = "fixes"  # the folder of --out, inside that of the trial
PATCHES = Path(FIXES, "patches")
# The values of --with that a patch can carry out. Others need a person, for example to move data.
PATCHABLE_CHANGES = {"replica", "spread", "zone-spread", "toleration", "budget"}
PATCH_COMMAND = re.compile(r"^# (kubectl .+)$", re.MULTILINE)
NEW_NODES = re.compile(r"\b(?P<count>a|\d+) nodes? like (?P<like>worker-\d+)")  # whatif names them only in a sentence
KUBECTL_TIMEOUT_S = 60


def ask_for_promise(question, action, source, folder: Path, run=run_gxsim):
    """Return the Promise of gxsim's answer to *question*. Any patches are written below *folder*.

    *source* holds the options that name the cluster, such as ``-f FILE``.
    """
    shutil.rmtree(folder / FIXES, ignore_errors=True)  # an invalid attempt may have left patches
    with tempfile.TemporaryDirectory() as inputs:
        if question is Question.SIZE:
            arguments = ["size", "--survive", "node", *write_model(Path(inputs))]
        elif question is Question.HEADROOM:
            arguments = ["headroom", "--workload", f"{NAMESPACE}/{SUBJECT}", *write_model(Path(inputs))]
        else:
            arguments = write_question(action, Path(inputs), advice_options=("--out", folder / FIXES))
        try:
            answer = json.loads(run([*arguments, *source, "-o", "rows"]))
        except (CommandError, json.JSONDecodeError) as error:
            return Promise(failure=str(error))
    if question is Question.SIZE:
        return read_size(answer)
    if question is Question.HEADROOM:
        return read_headroom(answer)
    return read_whatif(answer) if action.manifest else read_advice(answer, _list_patches(folder / PATCHES))


def read_size(answer):
    """Read the nodes that ``size`` adds, and the workloads that it says some scheduling order leaves Pending."""
    if not answer["passed"]:  # no number of nodes helps
        return Promise()
    new_nodes = []
    for row in answer["tables"]["mixes"]:
        if row["plan"] == "scheduler":
            new_nodes += [row["shape"].removeprefix("like ")] * row["nodes"]
    shortages = answer["tables"].get("order_shortages", ())
    return Promise(
        new_nodes=new_nodes, all_pods_fit=True, may_be_pending=sorted({row["workload"] for row in shortages})
    )


def read_headroom(answer):
    """Read how many more replicas fit now, by their requests and without preemption."""
    fits = {(row["counting"], row["situation"]): row["fits"] for row in answer["tables"]["headroom"]}
    return Promise(more_replicas=fits["requests", "now"])


def read_advice(answer, patches):
    """Read the fixes that ``drain`` or ``lose`` has simulated. Rows that name the same new node share it.

    *patches* maps the name of each patch file to the object that it changes. A fix that lacks a patch, such as a
    standby for a datastore, promises nothing.
    """
    new_nodes, stay_up, recover = Counter(), [], []
    for row in answer["tables"]["advice"]:
        changes = [word.split("=", 1) for word in shlex.split(row["options"]) if word != "--with"]
        if not row["is_tried"] or not changes:
            continue
        new_nodes |= Counter(target for change, target in changes if change == "node")
        edits = [(change, target) for change, target in changes if change != "node"]
        is_written = all(change in PATCHABLE_CHANGES and target in patches.values() for change, target in edits)
        downtime_s = row["none_with_change_s"]
        if is_written and downtime_s is not None:
            (recover if downtime_s else stay_up).append(row["object"])
    return Promise(new_nodes=sorted(new_nodes.elements()), patches=sorted(patches), stay_up=stay_up, recover=recover)


def read_whatif(answer):
    """Read the nodes that ``whatif`` adds for pods that do not start. Findings that name the same node share it."""
    new_nodes = Counter()
    for finding in answer["tables"]["findings"]:
        if finding["rule"] == "not-ready":
            for count, like in NEW_NODES.findall(finding["fix"]):
                new_nodes |= {like: 1 if count == "a" else int(count)}
    return Promise(new_nodes=sorted(new_nodes.elements()), all_pods_fit=bool(new_nodes))


def _list_patches(folder: Path):
    patches = {}
    for path in folder.glob("*.yaml"):
        metadata = yaml.safe_load(path.read_text())["metadata"]
        patches[path.name] = f"{metadata['namespace']}/{metadata['name']}"
    return patches


def follow_promise(cluster, action, promise, folder: Path):
    """Do what *promise* asks on *cluster*, carry out *action*, and return the Observation.

    Return None if there is nothing to test. Raise HarnessError if the trial is invalid.
    """
    if not promise.is_testable:
        return None
    if promise.more_replicas is not None:
        outcome = cluster.perform(_add_replicas(action, promise.more_replicas))
        return Observation(outcome=outcome, one_more=cluster.perform(_add_replicas(action, promise.more_replicas + 1)))
    cluster.add_nodes(promise.new_nodes)
    for name in promise.patches:
        if rejection := _apply_patch(folder / PATCHES / name, cluster.plane.environment):
            return Observation(rejection=f"{name}: {rejection}")
    pending_before = cluster.settle()
    outcome = cluster.perform(action)
    pinned = cluster.count_pinned(action.node) if action.node else {}
    return Observation(outcome=outcome, pending_before=pending_before, pinned=pinned)


def _add_replicas(action, count):
    manifest = copy.deepcopy(action.manifest)
    manifest["spec"]["replicas"] += count
    return replace(action, manifest=manifest)


def _apply_patch(path: Path, environment):
    """Run the kubectl command in the header of the patch at *path*. Return why that failed, or "" if it did not."""
    command = PATCH_COMMAND.search(path.read_text())
    if command is None:
        return "it names no kubectl command"
    try:
        done = subprocess.run(
            shlex.split(command[1]),
            cwd=path.parent,
            env=environment,
            capture_output=True,
            text=True,
            timeout=KUBECTL_TIMEOUT_S,
        )
    except subprocess.TimeoutExpired as error:
        raise HarnessError(str(error)) from error
    return done.stderr[-300:].strip() if done.returncode else ""
