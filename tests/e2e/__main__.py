"""Test gxsim against a real Kubernetes control plane. README.md in this folder describes the commands."""

import argparse
import shutil
import signal
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from queue import SimpleQueue

from tests.e2e.api import APIError
from tests.e2e.benchmark import compare_placement
from tests.e2e.control_plane import ControlPlane, HarnessError, find_or_install_programs
from tests.e2e.devices import compare_device_placement, run_device_trials
from tests.e2e.generator import Question, Series
from tests.e2e.helm_plan import OWN_CHART, PlanTrial
from tests.e2e.load import USAGE
from tests.e2e.promises import list_warned, summarise_promises
from tests.e2e.scoring import summarise
from tests.e2e.terminal import interrupt_on_stop_signals, say
from tests.e2e.trial import (
    INVALID_ATTEMPTS,
    RECORD,
    PromiseTrial,
    Trial,
    count_invalid_attempts,
    load_trial,
    predict_again,
    predict_steady_state,
    prepare_folder,
    record_invalid_attempt,
    run_trial,
)

MAX_ATTEMPTS = 3  # per seed; only an invalid attempt is repeated, and its outcome is never scored


def run_trials(options):
    """Run the trials of ``options.seeds`` on ``options.jobs`` control planes, and return the exit code."""
    series = Series(options.question, options.dense)
    if series.is_dense and series.question is Question.LOAD:
        raise HarnessError("--load has clusters of its own; omit --dense")
    find_or_install_programs()
    idle_planes, folders = SimpleQueue(), {seed: options.out / f"{series.name}-{seed}" for seed in options.seeds}

    def run_seed(seed):
        plane = idle_planes.get()
        try:
            prepare_folder(folders[seed])
            for _ in range(MAX_ATTEMPTS):
                try:
                    if not plane.is_ready():
                        plane.start_api()
                    return report(run_trial(plane, seed, folders[seed], series, is_live=options.live))
                except (HarnessError, APIError) as error:
                    if plane.is_closed:
                        break
                    say(f"{series.name} {seed}: INVALID: {error}")
                    record_invalid_attempt(folders[seed], error)
            return None
        finally:
            idle_planes.put(plane)

    # The control planes close first, which ends the trials that the pool waits for.
    with ThreadPoolExecutor(options.jobs) as pool, ExitStack() as stack:
        for _ in range(options.jobs):
            idle_planes.put(stack.enter_context(ControlPlane()))
        trials = [trial for trial in pool.map(run_seed, options.seeds) if trial]
    return report_summary(trials, folders.values())


def score_trials(options):
    """Score the saved trials under ``options.folder``, and return the exit code."""
    folders = {path.parent for name in (RECORD, INVALID_ATTEMPTS) for path in options.folder.rglob(name)}
    if not folders:
        sys.exit(f"{options.folder} holds no trials.")
    valid = sorted((folder for folder in folders if (folder / RECORD).exists()), key=lambda path: load_trial(path).seed)
    trials = [report((load_trial if options.saved else predict_again)(folder)) for folder in valid]
    return report_summary(trials, folders)


def run_plan(options):
    """Apply a plan for ``options.charts`` with Helm, fail each node, and return the exit code."""
    find_or_install_programs()
    if not (helm := shutil.which(options.helm)):
        sys.exit(f"Put {options.helm} on PATH.")
    with ControlPlane() as plane:
        outcome = PlanTrial(plane, options.charts or [OWN_CHART], helm, options.out).run(options.nodes)
    say(f"Upgraded twice: {', '.join(outcome.upgraded)}")
    say(f"Services: {len(outcome.services)}. Safe before the plan: {len(outcome.services - outcome.down_before)}.")
    say(f"Promised: {len(outcome.promised)}. Of those, stayed up: {len(outcome.promised - outcome.went_down)}.")
    say(f"Went down: {', '.join(sorted(outcome.went_down)) or 'none'}")
    say("WRONG: " + "; ".join(outcome.errors) if outcome.errors else "right")
    return int(bool(outcome.errors))


def run_benchmark(options):
    """Print a Markdown table that compares the CPU time of placement with that of kube-scheduler."""
    find_or_install_programs()
    say("| Nodes | Pods | Measured | gxsim CPU s | kube-scheduler CPU s | Ratio |\n|--:|--:|---|--:|--:|--:|")
    for nodes in options.nodes:
        gxsim, scheduler = (compare_device_placement if options.devices else compare_placement)(nodes)
        pods = f"{gxsim.pods:,}" if scheduler.pods == gxsim.pods else f"{gxsim.pods:,} ({scheduler.pods:,} bound)"
        for name, gxsim_s, scheduler_s in (
            ("Scheduling alone", gxsim.scheduling_s, scheduler.scheduling_s),
            ("Whole process", gxsim.process_s, scheduler.process_s),
        ):
            say(f"| {nodes:,} | {pods} | {name} | {gxsim_s:.2f} | {scheduler_s:.2f} | {scheduler_s / gxsim_s:.1f} |")
    return 0


def compare_devices(options):
    """Run the DRA trials of ``options.seeds``, and return the exit code."""
    find_or_install_programs()
    trials = []
    for seed, trial in run_device_trials(options.seeds):
        scheduled = sum(map(bool, trial.real.values()))
        verdict = "right" if trial.has_right_nodes else f"WRONG: {trial}"
        say(f"seed {seed}: {scheduled} scheduled, {len(trial.real) - scheduled} Pending: {verdict}")
        trials.append(trial)
    say(f"Right counts: {sum(trial.has_right_counts for trial in trials)} of {len(trials)}")
    say(f"Right node for every pod: {sum(trial.has_right_nodes for trial in trials)} of {len(trials)}")
    return int(not all(trial.has_right_nodes for trial in trials))


def report(trial):
    pods = f", up to {trial.max_pods} pods per node" if trial.max_pods else ""
    say(f"{trial.series} {trial.seed}: {trial.action.kind} at {trial.cpu_load:.0%} load{pods}: {describe(trial)}")
    return trial


def describe(trial):
    """Return the verdict on *trial*, and what qualifies it."""
    errors = trial.errors
    verdict = "WRONG: " + "; ".join(f"{error} ({name})" for error, name in errors) if errors else "right"
    if isinstance(trial, Trial):
        return verdict if trial.prediction.is_definite else f"{verdict} (several possible outcomes)"
    if trial.observation is None:
        return verdict if errors else "nothing to test"
    warned = list_warned(trial.promise, trial.observation)
    return f"{verdict} (Pending, as warned: {', '.join(warned)})" if warned else verdict


def report_summary(trials, folders):
    """Print the summary of the valid *trials*, and return the exit code. *folders* has one folder per seed."""
    results = [(trial.prediction, trial.outcome) for trial in trials if isinstance(trial, Trial)]
    promises = [(trial.promise, trial.observation) for trial in trials if isinstance(trial, PromiseTrial)]
    unscored = len(folders) - len(trials)
    if results or not promises:
        say("\n".join(["", *summarise(results, unscored)]))
    if promises:
        say("\n".join(["", *summarise_promises(promises, 0 if results else unscored)]))
    if loads := [trial.cpu_load for trial in trials]:
        say(f"Requested CPU: {min(loads):.0%} to {max(loads):.0%}")
    if under_load := [folder for folder in folders if (folder / RECORD).exists() and (folder / USAGE).exists()]:
        right = sum(predict_steady_state(folder) == load_trial(folder).outcome.replicas for folder in under_load)
        say(f"Replicas right by the steady state, which --load uses: {right} of {len(under_load)}")
    say(f"Invalid attempts: {sum(map(count_invalid_attempts, folders))}. Seeds without a valid trial: {unscored}")
    return 2 if unscored else int(any(trial.errors for trial in trials))


def parse_numbers(text):
    """Parse a list of numbers and ranges, such as ``0-9,17``."""
    bounds = [part.split("-") for part in text.split(",")]
    return list(dict.fromkeys(number for ends in bounds for number in range(int(ends[0]), int(ends[-1]) + 1)))


def main():
    parser = argparse.ArgumentParser(prog="python -m tests.e2e", description=__doc__)
    commands = parser.add_subparsers(required=True)
    run = commands.add_parser("run", help="predict, act and compare, once per seed")
    run.add_argument("--seeds", type=parse_numbers, required=True, help="such as 0-39 or 3,17")
    run.add_argument("--jobs", type=int, default=1, choices=range(1, 17), metavar="N", help="control planes at a time")
    run.add_argument("--live", action="store_true", help="predict with --live instead of from the snapshot")
    questions = run.add_mutually_exclusive_group()
    for question, text in (
        (Question.LOAD, "run the trials of HPAs under a changing load"),
        (Question.SIZE, "add the nodes that size --survive node plans, then fail a node"),
        (Question.HEADROOM, "add as many replicas as headroom counts, then one more"),
        (Question.FIX, "apply the fixes of drain, lose or whatif, then act"),
    ):
        questions.add_argument(f"--{question}", dest="question", action="store_const", const=question, help=text)
    run.add_argument("--dense", action="store_true", help="fill the nodes with many small pods")
    run.add_argument("--out", type=Path, default=Path("out/e2e"), help="where to save the trials (default: out/e2e)")
    run.set_defaults(command=run_trials, question=Question.EFFECT)
    score = commands.add_parser("score", help="predict saved trials again; needs no control plane")
    score.add_argument("folder", type=Path)
    score.add_argument("--saved", action="store_true", help="score the saved predictions instead")
    score.set_defaults(command=score_trials)
    plan = commands.add_parser("plan", help="apply the plan of survive with helm upgrade, then fail each node")
    plan.add_argument("charts", type=Path, nargs="*", help="folders of charts (default: a small one)")
    plan.add_argument("--helm", default="helm", help="the Helm program")
    plan.add_argument("--nodes", type=int, default=3, help="default: 3")
    plan.add_argument("--out", type=Path, default=Path("out/e2e-plan"), help="default: out/e2e-plan")
    plan.set_defaults(command=run_plan)
    benchmark = commands.add_parser("benchmark", help="time placement beside kube-scheduler")
    benchmark.add_argument("--nodes", type=parse_numbers, default=[300, 1000], help="default: 300,1000")
    benchmark.add_argument("--devices", action="store_true", help="fill nodes of 8 DRA devices instead")
    benchmark.set_defaults(command=run_benchmark)
    devices = commands.add_parser("devices", help="compare the allocation of DRA devices, once per seed")
    devices.add_argument("--seeds", type=parse_numbers, required=True, help="such as 0-19")
    devices.set_defaults(command=compare_devices)
    options = parser.parse_args()
    interrupt_on_stop_signals()
    try:
        return options.command(options)
    except (HarnessError, APIError) as error:
        say(f"error: {error}")
        return 2
    except KeyboardInterrupt:
        return 128 + signal.SIGINT


if __name__ == "__main__":
    sys.exit(main())
