"""Run one trial, and save it so that it can be scored again without a control plane."""

import json
import shutil
from contextlib import closing, suppress
from dataclasses import asdict, dataclass, replace
from functools import partial
from pathlib import Path

import gxsim
from gxsim.kube.controllers.hpa.steady_state import find_steady_states
from gxsim.kube.demand.workloads import build_demand
from gxsim.model.k8s.metrics import LoadFactors
from tests.e2e.cluster import Cluster, delete_objects
from tests.e2e.generator import DEFAULT_SERIES, NAMESPACE, SUBJECT, Action, Kind, Question
from tests.e2e.load import REPLICAS, USAGE, LoadedCluster
from tests.e2e.prediction import CommandError, predict, run_gxsim, run_gxsim_in_process
from tests.e2e.promise_trials import FIXES, ask_for_promise, follow_promise
from tests.e2e.promises import Observation, Promise, find_broken_promises
from tests.e2e.scoring import Outcome, Prediction, find_errors

SNAPSHOT, RECORD, EVENTS = "snapshot.json.gz", "trial.json", "events.txt"
INVALID_ATTEMPTS = "invalid.txt"  # one line per attempt


@dataclass(frozen=True, kw_only=True)
class Setup:
    """What every trial records. ``max_pods`` is the number of pods on the fullest node, or None if it is unknown."""

    seed: int
    series: str = DEFAULT_SERIES.name
    kubernetes: str
    cpu_load: float
    max_pods: int | None = None
    action: Action


@dataclass(frozen=True, kw_only=True)
class Trial(Setup):
    """The record of a valid trial. ``prediction`` was made before the action."""

    prediction: Prediction
    outcome: Outcome

    @property
    def errors(self):
        return find_errors(self.prediction, self.outcome)


@dataclass(frozen=True, kw_only=True)
class PromiseTrial(Setup):
    """The record of a valid trial that followed an answer. ``observation`` is None if it promised nothing."""

    promise: Promise
    observation: Observation | None

    @property
    def errors(self):
        return find_broken_promises(self.promise, self.observation)


def prepare_folder(folder: Path):
    """Create *folder*, and remove what an earlier run of its seed has saved there."""
    folder.mkdir(parents=True, exist_ok=True)
    for name in (SNAPSHOT, RECORD, EVENTS, INVALID_ATTEMPTS, USAGE, REPLICAS):
        (folder / name).unlink(missing_ok=True)
    shutil.rmtree(folder / FIXES, ignore_errors=True)


def record_invalid_attempt(folder: Path, error):
    with (folder / INVALID_ATTEMPTS).open("a") as file:
        file.write(" ".join(str(error).split()) + "\n")


def count_invalid_attempts(folder: Path):
    path = folder / INVALID_ATTEMPTS
    return len(path.read_text().splitlines()) if path.exists() else 0


def run_trial(plane, seed, folder: Path, series=DEFAULT_SERIES, *, is_live=False):
    """Build the cluster of *seed* in *series* on *plane*, ask gxsim, act, and save the record in *folder*.

    With *is_live*, gxsim reads the cluster instead of the snapshot. Raise HarnessError if the trial is invalid.
    """
    has_load, source = series.question is Question.LOAD, ["--live"] if is_live else ["-f", folder / SNAPSHOT]
    (folder / SNAPSHOT).unlink(missing_ok=True)
    version, run = plane.client.get("/version")["gitVersion"], partial(run_gxsim, environment=plane.environment)
    delete_objects(plane.client)
    with closing((LoadedCluster if has_load else Cluster)(plane)) as cluster:
        action = cluster.prepare(seed, version, series)
        setup = Setup(
            seed=seed,
            series=series.name,
            kubernetes=version,
            cpu_load=round(cluster.cpu_load(), 2),
            max_pods=max(usage.pods for usage in cluster.list_node_usages()),
            action=action,
        )
        with suppress(CommandError):  # gxsim's own failure is no reason to repeat: the prediction will have no answer
            run(["snapshot", folder / SNAPSHOT])
        earlier_events = set(cluster.events())
        if series.question in (Question.EFFECT, Question.LOAD):
            prediction = predict(action, source, run)
            trial = Trial(**vars(setup), prediction=prediction, outcome=cluster.perform(action))
        else:
            promise = ask_for_promise(series.question, action, source, folder, run)
            observation = follow_promise(cluster, action, promise, folder)
            trial = PromiseTrial(**vars(setup), promise=promise, observation=observation)
        if has_load:
            cluster.save_history(folder)
        (folder / EVENTS).write_text("".join(f"{line}\n" for line in cluster.events() if line not in earlier_events))
    save_trial(trial, folder)
    return trial


def save_trial(trial, folder: Path):
    (folder / RECORD).write_text(json.dumps(asdict(trial), indent=1) + "\n")


def load_trial(folder: Path):
    record = json.loads((folder / RECORD).read_text())
    record["action"] = Action(**record["action"] | {"kind": Kind(record["action"]["kind"])})
    if "promise" in record:
        observation = record["observation"] and Observation.from_dict(record["observation"])
        return PromiseTrial(**record | {"promise": Promise(**record["promise"]), "observation": observation})
    parts = {"prediction": Prediction(**record["prediction"]), "outcome": Outcome(**record["outcome"])}
    return Trial(**record | parts)


def predict_again(folder: Path):
    """Return the Trial in *folder* with the prediction that gxsim makes today.

    A PromiseTrial keeps its answer, because the cluster has followed that answer and no other.
    """
    trial = load_trial(folder)
    if isinstance(trial, PromiseTrial):
        return trial
    return replace(trial, prediction=predict(trial.action, ["-f", folder / SNAPSHOT], run_gxsim_in_process))


def predict_steady_state(folder: Path):
    """Return the replica counts that change in the load trial in *folder*, by the HPAs' steady state alone."""
    case = gxsim.load(folder / SNAPSHOT)
    load = LoadFactors(workloads={f"{NAMESPACE}/{SUBJECT}": load_trial(folder).action.load_factor})
    states = find_steady_states(case.cluster, build_demand(case.cluster, ()).with_load(load), case.model.control_plane)
    before = {workload.key: workload.replicas for workload in case.cluster.workloads}
    return {key: steady.replicas for key, steady in states.items() if steady.replicas != before[key]}
