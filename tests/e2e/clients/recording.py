"""Save a trial in the layout of ``tests/truth/clients``, and score the predictions that were saved with it."""

import gzip
import json
from collections.abc import Mapping, Sequence
from contextlib import chdir
from dataclasses import asdict, dataclass
from enum import StrEnum
from pathlib import Path

from tests.e2e.clients.applications import NAMESPACE
from tests.e2e.clients.measure import Mode, measure, parse_log
from tests.e2e.clients.scoring import TARGETS_S, Row, ScoredRow, Tables, read_status, score_trial

SNAPSHOT, RELEASE, PREDICTIONS = "snapshot.json.gz", "input.json", "predictions.json.gz"
RECORD, REQUESTS, ROWS = "trial.json", "requests.csv.gz", "rows.json"
RECORDED_TARGET_S = 30  # of the question in trial.json, and of ``blind`` in rows.json
SCORED_TABLES = ("applications", "impacts", "interrupted_services")
BASELINE_S = 5  # before an action, all requests have succeeded for this long

Predictions = Mapping[int, Tables | None]  # by target; None if gxsim gave no answer


class Action(StrEnum):
    """The actions in the order of a run. A node that is powered off stays off."""

    DRAIN = "drain"
    ROLLOUT = "rollout"
    POWER_OFF = "power-off"


@dataclass(frozen=True, kw_only=True)
class Record:
    """The content of trial.json. ``predicted`` and ``start`` are Unix times."""

    action: Action
    question: str
    predicted: float
    start: float
    watch_s: int
    failed_node: str | None
    seed: int
    is_cut_short: bool  # by the time limit of the run
    outside_load_cores: float  # the mean CPU use of other processes during the watch


def write_question(action: Action, node: str | None, target_s: int = RECORDED_TARGET_S) -> str:
    """Return the arguments with which a user would ask gxsim about *action*, in the folder of the trial."""
    commands = {
        Action.DRAIN: f"drain {node} --no-advise",
        Action.ROLLOUT: f"whatif --apply {RELEASE}",
        Action.POWER_OFF: f"lose {node} --no-advise",
    }
    return f"{commands[action]} -f {SNAPSHOT} --max-downtime {target_s}s"


def save_predictions(folder: Path, action: Action, node: str | None) -> None:
    """Take a snapshot of the cluster, and save gxsim's answer for each target."""
    # Importing gxsim takes seconds, which a refusal or --help should not cost.
    from tests.e2e.prediction import CommandError, run_gxsim_in_process

    predictions: dict[int, Tables | None] = {}
    with chdir(folder):
        run_gxsim_in_process(["snapshot", SNAPSHOT])
        for target_s in TARGETS_S:
            try:
                answer = run_gxsim_in_process([*write_question(action, node, target_s).split(), "-o", "rows"])
            except CommandError as error:  # scored as a wrong answer
                Path(f"error-{target_s}s.txt").write_text(f"{error}\n")
                predictions[target_s] = None
            else:
                tables = json.loads(answer)["tables"]
                predictions[target_s] = {name: tables.get(name, []) for name in SCORED_TABLES}
    (folder / PREDICTIONS).write_bytes(gzip.compress(json.dumps(predictions).encode()))


def load_predictions(folder: Path) -> Predictions:
    saved = json.loads(gzip.decompress((folder / PREDICTIONS).read_bytes()))
    return {int(target_s): tables for target_s, tables in saved.items()}


def save_outcome(folder: Path, record: Record, log_lines: Sequence[str]) -> None:
    """Save the client's log and one row per application. Leave out an application that failed before the action."""
    tables = load_predictions(folder)[RECORDED_TARGET_S]
    log = parse_log(log_lines, record.start)
    rows, dropped = [], []
    for application in sorted({application for application, _ in log}):
        new = [request for request in log[application, Mode.NEW] if request.time_s >= -BASELINE_S]
        keep_alive = [request for request in log[application, Mode.KEEP_ALIVE] if request.time_s >= -BASELINE_S]
        if any(request.has_failed and request.time_s < -2 for request in new):  # later ones were still in flight
            dropped.append(application)
            continue
        row = {
            "application": application,
            "blind": _summarise_prediction(tables, application, record.action) if tables else {},
            "new": asdict(measure(new, Mode.NEW)),
            "keep_alive": asdict(measure(keep_alive, Mode.KEEP_ALIVE)),
        }
        rows.append(json.dumps(row))
    (folder / REQUESTS).write_bytes(gzip.compress("".join(f"{line}\n" for line in log_lines).encode()))
    (folder / ROWS).write_text("[\n" + ",\n".join(rows) + "\n]\n")
    (folder / RECORD).write_text(json.dumps(asdict(record) | {"dropped": dropped}, indent=1) + "\n")


def score_saved_predictions(folder: Path) -> list[ScoredRow]:
    return score_trial(folder, load_predictions(folder))


def _summarise_prediction(tables: Tables, application: str, action: Action) -> Row:
    is_rollout = action is Action.ROLLOUT
    status = read_status(tables, application, RECORDED_TARGET_S, is_rollout=is_rollout)
    for row in tables["applications"]:
        is_relevant = row["failure"] == "rollout" if is_rollout else row["failure"] != "zone"
        if is_relevant and row["application"] == application:
            return {"status": status, "downtime_s": row["downtime_s"], "permanent": row["permanent"]}
    for row in tables["interrupted_services"]:
        if row["service"] == f"{NAMESPACE}/{application}":
            return {"status": status, "effect": row["effect"], "downtime_s": row["none_s"]}
    return {"status": status}
