"""Drain a node, roll out a new image and power off a node, and compare gxsim's predictions with what clients see."""

import argparse
import json
import signal
import sys
from collections.abc import Sequence
from pathlib import Path

from tests.e2e.clients import requirements
from tests.e2e.clients.recording import RECORD, Action, score_saved_predictions
from tests.e2e.clients.sandbox import run_in_sandbox
from tests.e2e.clients.scoring import UNDECIDED, Mistake, ScoredRow, count_statuses
from tests.e2e.clients.tools import prepare_tools
from tests.e2e.control_plane import CONDA_PREFIX, HarnessError
from tests.e2e.terminal import interrupt_on_stop_signals, say

MAX_APPLICATIONS = 50  # their pods still fit on two nodes
SHUTDOWN_S = 20  # of the time limit, for saving the last trial and cleaning up
FALSE_PASSES = (Mistake.FALSE_PASS_DOWN, Mistake.FALSE_PASS_ERRORS)


def run(options: argparse.Namespace) -> int:
    """Run all trials of one seed, and return the exit code."""
    folder, tools = (options.out / f"seed-{options.seed}").resolve(), options.tools.resolve()
    problems = requirements.find_unmet_requirements(requirements.inspect_machine(tools))
    if problems:
        raise HarnessError("\n- ".join(["this machine cannot run the cluster. Nothing was changed.", *problems]))
    if folder.exists():
        raise HarnessError(f"{folder} holds an earlier run. Remove it, or use another seed.")
    say(f"Preparing the programs and images in {tools}.")
    prepare_tools(tools)
    folder.mkdir(parents=True)
    say(f"Starting the cluster. The run takes up to {options.minutes} minutes, and is saved in {folder}.")
    time_limit_s = options.minutes * 60
    arguments = map(str, (options.seed, options.applications, time_limit_s - SHUTDOWN_S, folder))
    command = [sys.executable, "-m", "tests.e2e.clients.trials", *arguments]
    if run_in_sandbox(command, tools, folder / "logs", time_limit_s):
        say(f"The logs of the cluster are in {folder / 'logs'}.")
    return report(folder)


def report(folder: Path) -> int:
    """Print the score of the trials in *folder*. Return 2 if one is incomplete, and otherwise 1 if a row is wrong."""
    rows, gaps = [], []
    for action in Action:
        if not (folder / action / RECORD).exists():
            gaps.append(f"{action}: the trial did not finish.")
            continue
        record = json.loads((folder / action / RECORD).read_text())
        if record["is_cut_short"]:
            gaps.append(f"{action}: the time ran out after {record['watch_s']}s. Allow more minutes.")
        for application in record["dropped"]:
            gaps.append(f"{action}/{application}: not scored, because it failed before the action.")
        rows += score_saved_predictions(folder / action)
    wrong = [f"WRONG {row}" for row in rows if row.mistakes]
    summary = summarise(rows) if rows else []
    say("\n".join(["", *wrong, *summary, *gaps]))
    return 2 if gaps else int(bool(wrong))


def summarise(rows: Sequence[ScoredRow]) -> list[str]:
    affected = [row for row in rows if row.seen.error_s > 0]
    statuses = count_statuses(rows)
    return [
        f"Right: {sum(not row.mistakes for row in rows)} of {len(rows)} rows",
        f"Rows with errors: {len(affected)}, of which {sum(not row.mistakes for row in affected)} right",
        f"False passes at two minutes: {sum(row.mistakes.get(120) in FALSE_PASSES for row in rows)}",
        f"Undecided: {statuses[UNDECIDED]} of {statuses.total()} statuses",
    ]


def main(arguments: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(
        prog="python -m tests.e2e.clients", description=__doc__, epilog=requirements.SUMMARY
    )
    parser.add_argument("--seed", type=int, default=0, help="selects the applications (default: 0)")
    parser.add_argument("--applications", type=int, default=21, metavar="N", help="default: 21")
    parser.add_argument("--minutes", type=int, default=15, help="the time limit, without downloads (default: 15)")
    parser.add_argument("--out", type=Path, default=Path("out/e2e-clients"), help="default: out/e2e-clients")
    parser.add_argument(
        "--tools", type=Path, default=CONDA_PREFIX.with_name("e2e-clients"), help="default: .venv/e2e-clients"
    )
    options = parser.parse_args(arguments)
    if not 1 <= options.applications <= MAX_APPLICATIONS:
        parser.error(f"--applications must be between 1 and {MAX_APPLICATIONS}")
    if options.minutes < 1:
        parser.error("--minutes must be at least 1")
    try:
        return run(options)
    except HarnessError as error:
        say(f"error: {error}")
        return 2
    except KeyboardInterrupt:
        return 128 + signal.SIGINT


if __name__ == "__main__":
    interrupt_on_stop_signals()
    sys.exit(main())
