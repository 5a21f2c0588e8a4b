"""How fast gxsim is, as one table in markdown; ``docs/speed.md`` says what its columns mean.

python -m benchmarks.table [--nodes 10,100] [--only TEXT]

Every measurement is a process of its own. Five times a second it is stopped for a short SimPy loop, which says how fast
the machine is just then.
"""

import argparse
import json
import math
import os
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from benchmarks.realistic import SHAPE
from benchmarks.simpy_loop import simpy_requests_per_s

ROOT = Path(__file__).parent.parent
# On the reference machine: the SimPy M/M/1 loop, and the scheduling framework of Kubernetes v1.34.1, in process, all
# nodes scored; with plain pods, and with pods that spread over hosts and prefer not to share one.
SIMPY_REQUESTS_PER_S = 137_000
SCHEDULER_PODS_PER_S = {100: 4_400, 1_000: 660, 5_000: 160}
SCHEDULER_SPREAD_PODS_PER_S = {100: 1_900, 1_000: 240, 5_000: 106}
SIZES = (10, 100, 1_000, 5_000)
MOST_ROUNDS, ENOUGH_S = 5, 4.0
LOOP_REQUESTS, LOOP_EVERY_S = 1_500, 0.2
# These print their own time
PARTS = {
    "part": "benchmarks.parts",
    "notebook": "benchmarks.notebook",
    "rules": "benchmarks.alerts",
    "policies": "benchmarks.network_policies",
    "policy-change": "benchmarks.policy_change",
}
COLUMNS = {"work": -37, "nodes": 5, "CPU s": 6, "ref. s": 6, "MiB": 5, "growth": 6, "× peer": 6, "goal": -19}


@dataclass(frozen=True)
class Work:
    """A row of the table: a *command* of gxsim, or of one of PARTS with its word before it, and its goals."""

    name: str
    command: str
    nodes: int = 0
    most_s: float | None = None
    most_mib: int | None = None
    least_times: int | None = None

    @property
    def is_waited_for(self) -> bool:
        """Whether its goal is what a person waits on any machine, and so in CPU seconds as they are measured."""
        return self.command.startswith(("diff", "notebook"))


REALISTIC = {
    "`place`": "place -f cluster.yaml",
    "placing alone": "part placing cluster.yaml",
    "snapshot: load its pods alone": "part load pods.json",
    "snapshot: load and start": "part load_and_start snapshot.json",
    "`lose` a node of the snapshot": "lose node-00005 -f snapshot.json --for 1h --no-advise",
    "`headroom`": "headroom -f cluster.yaml",
    "`whatif` without a node": "whatif -f cluster.yaml --remove-node node-00005",
    "`forecast`": "forecast -f cluster.yaml -f model.yaml",
    "`run` of a node loss, with page": "run run.yaml --out out --no-advise",
    "`survive`, all losses": "survive -f cluster.yaml --no-advise",
    "`size --new-nodes`": f"size -f cluster.yaml --new-nodes --shape {SHAPE}",
    "`size`: nodes that can go": "size -f cluster.yaml",
    "`optimise`": "optimise -f cluster.yaml",
    "`advise`": "advise -f cluster.yaml",
    "`availability`": "availability -f cluster.yaml -f model.yaml --all-cut-sets",
}
NOTEBOOK_NODES = 100
NOTEBOOK = {
    "import": "`import gxsim`",
    "cluster": "`gxsim.cluster`",
    "show": "`c`",
    "headroom": "`c.headroom()`",
    "change": "three changes",
    "diff": "`c.diff(d)`",
    "lose": "`d.lose(…)`",
    "explore": "`c.explore()`",
    "explore-lose": "`explore`, lose a node",
    "explore-scale": "`explore`, scale",
    "explore-grow": "`explore`, grow",
    "explore-overfill": "`explore`, grow 300 %",
}
CHANGES = {"comment": "a comment", "image": "an image tag", "replicas": "3 → 1 replicas", "requests": "requests × 2"}
DIFF = "diff --base HEAD -o markdown"
DIFF_NODES = 1_000
MOST_NODES = {"`whatif` without a node": 1_000, "`survive`, all losses": 100}  # larger sizes would take minutes each
MOST_NODES |= {"`size --new-nodes`": 1_000, "`size`: nodes that can go": 1_000, "`optimise`": 1_000, "`advise`": 100}
MOST_NODES |= {"`availability`": 100}
THREE_SHAPES = ("cpu=4,memory=16Gi,price=0.2", "cpu=8,memory=32Gi,price=0.38", "cpu=16,memory=64Gi,price=0.64")
SIZE = f"size -f apps.json --shape {' --shape '.join(THREE_SHAPES)} --survive node --growth 30%"
APPS_NODES = 26  # of the cluster whose workloads have some 200 pods
GOALS: dict[tuple[str, int], dict] = {
    ("`place`", 1_000): {"most_s": 2},
    ("placing alone", 1_000): {"least_times": 30},
    ("snapshot: load its pods alone", 5_000): {"most_s": 2.5},
    ("snapshot: load and start", 5_000): {"most_s": 20, "most_mib": 2048},
    ("`lose` a node of the snapshot", 10): {"most_s": 0.5},
    ("`headroom`", 1_000): {"most_s": 8},
    ("`survive`, all losses", 100): {"most_s": 30},
    ("`availability`", 100): {"most_s": 60},
    ("`size --new-nodes`", 1_000): {"most_s": 10},
    ("`size`: nodes that can go", 1_000): {"most_s": 10},
}
OTHERS = (
    Work("`size`: 200 pods, 3 shapes", SIZE, most_s=2),
    Work("5 000 pods of 35 templates in turn", "part templates 1000 5000 1", 1_000),
    Work("5 000 pods of 35 templates in turn", "part templates 5000 5000 1", 5_000, least_times=200),
    Work("the same, spread over hosts", "part templates 5000 5000 1 spread", 5_000),
    Work("20 000 pods in runs of 500 equal ones", "part templates 5000 20000 500", 5_000, least_times=1_000),
    Work("`--help`", "--help", most_s=0.1),
    Work("`run gx/node-loss --no-report`", "run gx/node-loss --no-report --out out --no-advise", most_s=0.5),
    Work("`run gx/node-loss`", "run gx/node-loss --out out --no-advise", most_s=1.0),
    Work("`run gx/two-node-loss --no-report`", "run gx/two-node-loss --no-report --out out --no-advise"),
    Work("`availability` of `gx`", "availability -f gx --all-cut-sets", most_s=5),
    Work("kernel: M/M/1", "part kernel 1 1", least_times=2_000),
    Work("kernel: five M/M/1", "part kernel 5 1", least_times=1_500),
    Work("kernel: five M/M/3", "part kernel 5 3", least_times=400),
    Work("whole path: five M/M/3, in arrays", "part path 3 arrays"),
    Work("whole path: five M/M/3, event loop", "part path 3 loop"),
    Work("25 000 pods, 500 policies: matrix", "policies 2500", most_s=10),
    Work("5 000 pods, 100 policies: `diff`", "policy-change 500"),
)
STOCK_RULES = ROOT.parent / "shared/truth/promql/kube-prometheus"
ALERTS = (
    Work("alerts: 139 stock alerts, 1 hour", "rules 1"),
    Work("alerts: 234 stock rules, 30 days", "rules 720 all", most_s=10),
)


def works(sizes: list[int]) -> Iterator[Work]:
    """The rows of the table, for clusters of these *sizes*."""
    for name, command in REALISTIC.items():
        for nodes in sizes:
            if nodes <= MOST_NODES.get(name, nodes):
                yield Work(name, command, nodes, **GOALS.get((name, nodes), {}))
    for line, name in NOTEBOOK.items() if NOTEBOOK_NODES in sizes else ():
        most_s = {"import": 0.05, "diff": 5}.get(line, 1)
        yield Work(f"notebook: {name}", f"notebook snapshot.json {line}", NOTEBOOK_NODES, most_s=most_s)
    yield from (work for work in _diffs() if work.nodes in (0, *sizes))
    yield from (work for work in OTHERS if work.nodes in (0, *sizes))
    yield from ALERTS if STOCK_RULES.exists() else ()


def _diffs() -> Iterator[Work]:
    """The pull requests of `changes.py`."""
    for beside, file in (("", "rest.yaml"), (", snapshot", "snapshot.json")):
        for change, name in (CHANGES | {"zone": "one zone only"}).items():
            yield Work(f"`diff`{beside}: {name}", f"{DIFF} -f {file} -f {change}", DIFF_NODES, most_s=10)
    yield Work("`diff OLD NEW`: requests × 2", "diff cluster.yaml changed.yaml -o markdown", DIFF_NODES, most_s=10)
    for change, name in CHANGES.items():
        yield Work(f"`diff` of `gx`: {name}", f"{DIFF} -f {change}/gx.yaml", most_s=3)


def measure(command: str, folder: Path) -> dict[str, float]:
    """Run *command* in *folder*: ``cpu_s`` of it and its workers, ``mib`` of the largest, and what a part prints."""
    words = command.split()
    is_part = words[0] in PARTS
    arguments = [sys.executable, "-m", *([PARTS[words[0]], *words[1:]] if is_part else ["gxsim", *words])]
    environment = os.environ | {"PYTHONPATH": str(ROOT), "OPENBLAS_NUM_THREADS": "1", "GXSIM_PROGRESS": "0"}
    environment.pop("PYTHONDONTWRITEBYTECODE", None)
    with tempfile.TemporaryFile() as output, tempfile.TemporaryFile() as errors:
        process = subprocess.Popen(arguments, cwd=folder, env=environment, stdout=output, stderr=errors)
        rates = [simpy_requests_per_s(LOOP_REQUESTS, 1)]
        while not (ended := os.wait4(process.pid, os.WNOHANG))[0]:
            rates.append(rate_in_place_of(process.pid))
            time.sleep(LOOP_EVERY_S)
        _, status, usage = ended
        process.returncode = os.waitstatus_to_exitcode(status)
        output.seek(0), errors.seek(0)
        if process.returncode not in ((0,) if is_part else (0, 1)):  # 1 is an answer: a Service fails
            sys.exit(f"{command} ends with {process.returncode}:\n{errors.read().decode()}")
        mib = usage.ru_maxrss / (2**20 if sys.platform == "darwin" else 2**10)
        figures = {"cpu_s": usage.ru_utime + usage.ru_stime, "mib": mib, "simpy_per_s": statistics.mean(rates)}
        figures |= json.load(output) if is_part else {}
    return figures | {"reference_s": figures["cpu_s"] * figures["simpy_per_s"] / SIMPY_REQUESTS_PER_S}


def rate_in_place_of(pid: int) -> float:
    """The rate of the SimPy loop while the process *pid* waits; on Linux on its core, as shared cores differ."""
    os.kill(pid, signal.SIGSTOP)
    try:
        if sys.platform != "linux":
            return simpy_requests_per_s(LOOP_REQUESTS, 1)
        cores, fields = os.sched_getaffinity(0), Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
        os.sched_setaffinity(0, {int(fields[36])})  # "processor", field 39 of proc_pid_stat(5)
        rate = simpy_requests_per_s(LOOP_REQUESTS, 1)
        os.sched_setaffinity(0, cores)
        return rate
    finally:
        os.kill(pid, signal.SIGCONT)


def typical(command: str, folder: Path) -> dict[str, float]:
    """The figures of the middle one of several rounds; what takes long has one."""
    rounds, began_s = [], time.monotonic()
    while len(rounds) < MOST_ROUNDS and time.monotonic() - began_s < ENOUGH_S:
        rounds.append(measure(command, folder))
    return sorted(rounds, key=lambda figures: figures["reference_s"])[(len(rounds) - 1) // 2]


def cells(work: Work, figures: dict[str, float], smaller: tuple[Work, float] | None) -> list[str]:
    """The row of *work*; *smaller* is the row above with its time."""
    reference_s, growth, times = figures["reference_s"], "", 0.0
    if smaller is not None and smaller[0].name == work.name and work.name in REALISTIC:
        growth = f"{math.log(reference_s / smaller[1], work.nodes / smaller[0].nodes):.2f}"
    if "peer_per_s" in figures:
        times = figures["count"] / figures["cpu_s"] / figures["peer_per_s"]
    elif "count" in figures and work.nodes in SCHEDULER_PODS_PER_S:
        peer_per_s = SCHEDULER_SPREAD_PODS_PER_S if work.command.endswith("spread") else SCHEDULER_PODS_PER_S
        times = figures["count"] / reference_s / peer_per_s[work.nodes]
    sizes = (work.nodes, figures["cpu_s"], reference_s, round(figures["mib"]))
    goal = verdict(
        work, seconds=figures["cpu_s"] if work.is_waited_for else reference_s, mib=figures["mib"], times=times
    )
    return [work.name, *(number(size) if size else "" for size in sizes), growth, number(times) if times else "", goal]


def verdict(work: Work, *, seconds: float, mib: float, times: float) -> str:
    """The goals of *work*, and whether all are met."""
    goals = {}
    if work.most_s:
        goals[f"{work.most_s:g} s"] = seconds <= work.most_s
    if work.most_mib:
        goals[f"{work.most_mib / 1024:g} GiB"] = mib <= work.most_mib
    if work.least_times:
        goals[f"{number(work.least_times)} ×"] = times >= work.least_times
    return f"{', '.join(goals)}: {'met' if all(goals.values()) else 'missed'}" if goals else ""


def number(value: float) -> str:
    """*value* with two digits or all before the point, thousands apart."""
    return f"{value:,.0f}".replace(",", " ") if value >= 9.95 else f"{value:#.2g}"


def line(texts: list[str]) -> str:
    """A line of the table; a column whose width is negative stands at the left."""
    padded = (text.ljust(-width).rjust(width) for text, width in zip(texts, COLUMNS.values(), strict=True))
    return f"| {' | '.join(padded)} |"


def main() -> None:
    """Print the table, each row once it is measured."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--nodes", default=",".join(map(str, SIZES)), help="sizes of the clusters, 10 or more")
    parser.add_argument("--only", default="", help="measure the rows whose name holds this text")
    options = parser.parse_args()
    chosen = [work for work in works(sorted(map(int, options.nodes.split(",")))) if options.only in work.name]
    if not chosen:
        parser.error(f"no row has {options.only!r} in its name")
    print(line(list(COLUMNS)))
    print(line(["-" * -width or "-" * (width - 1) + ":" for width in COLUMNS.values()]), flush=True)
    with tempfile.TemporaryDirectory() as temporary:
        rates, smaller = [], None
        for work in chosen:
            folder = Path(temporary, str(work.nodes))
            folder.mkdir(exist_ok=True)
            is_diff = work.command.startswith("diff")
            needs_cluster = work.name in REALISTIC or work.command.startswith(("diff", "notebook"))
            if needs_cluster and work.nodes and not (folder / "cluster.yaml").exists():
                measure(f"part inputs . {work.nodes}", folder)
            if work.command == SIZE:
                measure(f"part apps apps.json {APPS_NODES}", folder)
            if is_diff and not (folder / ".git").exists():
                measure(f"part changes . {'' if work.nodes else 'gx'}", folder)
            figures = typical(work.command, folder)
            rates.append(figures["simpy_per_s"])
            print(line(cells(work, figures, smaller)), flush=True)
            smaller = work, figures["reference_s"]
    print(f"\nThe SimPy loop served {number(min(rates))} to {number(max(rates))} requests a second beside these rows.")


if __name__ == "__main__":
    main()
