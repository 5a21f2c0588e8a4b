"""Run one trial, and save it so that it can be scored again without a control plane."""

import json
from contextlib import closing, suppress
from dataclasses import asdict, dataclass, replace
from functools import partial
from pathlib import Path

from tests.e2e.cluster import Cluster, delete_objects
from tests.e2e.generator import SUBJECT, Action, Kind, generate_action, generate_cluster
from tests.e2e.prediction import CommandError, predict, run_gxsim, run_gxsim_in_process
from tests.e2e.scoring import Outcome, Prediction

SNAPSHOT, RECORD, EVENTS = "snapshot.json.gz", "trial.json", "events.txt"
INVALID_ATTEMPTS = "invalid.txt"  # one line per attempt


@dataclass(frozen=True, kw_only=True)
class Trial:
    """The record of a valid trial. ``prediction`` was made before the action."""

    seed: int
    kubernetes: str
    cpu_load: float
    action: Action
    prediction: Prediction
    outcome: Outcome


def prepare_folder(folder: Path):
    """Create *folder*, and remove what an earlier run of its seed has saved there."""
    folder.mkdir(parents=True, exist_ok=True)
    for name in (SNAPSHOT, RECORD, EVENTS, INVALID_ATTEMPTS):
        (folder / name).unlink(missing_ok=True)


def record_invalid_attempt(folder: Path, error):
    with (folder / INVALID_ATTEMPTS).open("a") as file:
        file.write(" ".join(str(error).split()) + "\n")


def count_invalid_attempts(folder: Path):
    path = folder / INVALID_ATTEMPTS
    return len(path.read_text().splitlines()) if path.exists() else 0


def run_trial(plane, seed, folder: Path, *, is_live=False):
    """Build the cluster of *seed* on *plane*, predict its action, perform it, and save the Trial in *folder*.

    With *is_live*, gxsim reads the cluster instead of the snapshot. Raise HarnessError if the trial is invalid.
    """
    (folder / SNAPSHOT).unlink(missing_ok=True)
    version, run = plane.client.get("/version")["gitVersion"], partial(run_gxsim, environment=plane.environment)
    delete_objects(plane.client)
    with closing(Cluster(plane)) as cluster:
        cluster.build(generate_cluster(seed, version))
        nodes = sorted(node["metadata"]["name"] for node in cluster.kubelets.nodes.list())
        action = generate_action(seed, cluster.workloads[SUBJECT], cluster.nodes_of(SUBJECT) or nodes, nodes)
        cpu_load = round(cluster.cpu_load(), 2)
        with suppress(CommandError):  # gxsim's own failure is no reason to repeat: the prediction will have no answer
            run(["snapshot", folder / SNAPSHOT])
        prediction = predict(action, ["--live"] if is_live else ["-f", folder / SNAPSHOT], run)
        earlier_events = set(cluster.events())
        outcome = cluster.perform(action)
        (folder / EVENTS).write_text("".join(f"{line}\n" for line in cluster.events() if line not in earlier_events))
    trial = Trial(
        seed=seed, kubernetes=version, cpu_load=cpu_load, action=action, prediction=prediction, outcome=outcome
    )
    (folder / RECORD).write_text(json.dumps(asdict(trial), indent=1) + "\n")
    return trial


def load_trial(folder: Path):
    record = json.loads((folder / RECORD).read_text())
    action = Action(**record["action"] | {"kind": Kind(record["action"]["kind"])})
    parts = {
        "action": action,
        "prediction": Prediction(**record["prediction"]),
        "outcome": Outcome(**record["outcome"]),
    }
    return Trial(**record | parts)


def predict_again(folder: Path):
    """Return the Trial in *folder* with the prediction that gxsim makes today."""
    trial = load_trial(folder)
    return replace(trial, prediction=predict(trial.action, ["-f", folder / SNAPSHOT], run_gxsim_in_process))
