"""Measure how fast gxsim is and print a Markdown table. ``docs/development/benchmarks.md`` explains the columns.

python -m benchmarks.table [--nodes 10,100] [--only TEXT]

Each measurement runs in its own process. "× peer" is shown only where another tool is timed in the same run.
"""

import argparse
import json
import math
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from benchmarks.realistic import SHAPE

ROOT = Path(__file__).parent.parent
SIZES = (10, 100, 1_000, 5_000)
MAX_ROUNDS, REPEAT_FOR_S = 5, 4.0
# Modules that time themselves and print JSON, by the first word of a command.
SELF_TIMED = {
    "part": "benchmarks.parts",
    "notebook": "benchmarks.notebook",
    "rules": "benchmarks.alerts",
    "policies": "benchmarks.network_policies",
    "policy-change": "benchmarks.policy_change",
}
# The width of each column. A negative width aligns it to the left.
COLUMNS = {"work": -37, "nodes": 5, "CPU s": 6, "MiB": 5, "growth": 6, "× peer": 6}

Metrics = dict[str, float]


@dataclass(frozen=True)
class Benchmark:
    """One row of the table.

    ``command`` holds the arguments of gxsim, or a key of ``SELF_TIMED`` followed by the arguments of that module.
    ``nodes`` is the size of the generated cluster, or 0 if the input has a fixed size.
    """

    name: str
    command: str
    nodes: int = 0


REALISTIC = {
    "`place`": "place -f cluster.yaml",
    "scheduling only": "part placing cluster.yaml",
    "snapshot: load only its pods": "part load pods.json",
    "snapshot: load and start": "part load_and_start snapshot.json",
    "`lose` a node of the snapshot": "lose node-00005 -f snapshot.json --for 1h --no-advise",
    "`headroom`": "headroom -f cluster.yaml",
    "`whatif` without a node": "whatif -f cluster.yaml --remove-node node-00005",
    "`forecast`": "forecast -f cluster.yaml -f model.yaml",
    "`run` of a node failure, with report": "run run.yaml --out out --no-advise",
    "`survive`, all failures": "survive -f cluster.yaml --no-advise",
    "`size --new-nodes`": f"size -f cluster.yaml --new-nodes --shape {SHAPE}",
    "`size`: removable nodes": "size -f cluster.yaml",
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
MAX_NODES = {  # larger clusters would take minutes each
    "`whatif` without a node": 1_000,
    "`survive`, all failures": 100,
    "`size --new-nodes`": 1_000,
    "`size`: removable nodes": 1_000,
    "`optimise`": 1_000,
    "`advise`": 100,
    "`availability`": 100,
}
THREE_SHAPES = ("cpu=4,memory=16Gi,price=0.2", "cpu=8,memory=32Gi,price=0.38", "cpu=16,memory=64Gi,price=0.64")
SIZE = f"size -f apps.json --shape {' --shape '.join(THREE_SHAPES)} --survive node --growth 30%"
APPS_NODES = 26  # the workloads of a generated cluster of this size have about 200 pods
OTHERS = (
    Benchmark("`size`: 200 pods, 3 shapes", SIZE),
    Benchmark("5 000 pods of 35 templates in turn", "part templates 1000 5000 1", 1_000),
    Benchmark("5 000 pods of 35 templates in turn", "part templates 5000 5000 1", 5_000),
    Benchmark("the same, spread over hosts", "part templates 5000 5000 1 spread", 5_000),
    Benchmark("20 000 pods, 500 identical in a row", "part templates 5000 20000 500", 5_000),
    Benchmark("`--help`", "--help"),
    Benchmark("`run gx/node-loss --no-report`", "run gx/node-loss --no-report --out out --no-advise"),
    Benchmark("`run gx/node-loss`", "run gx/node-loss --out out --no-advise"),
    Benchmark("`run gx/two-node-loss --no-report`", "run gx/two-node-loss --no-report --out out --no-advise"),
    Benchmark("`availability` of `gx`", "availability -f gx --all-cut-sets"),
    Benchmark("kernel: M/M/1", "part kernel 1 1"),
    Benchmark("kernel: five M/M/1", "part kernel 5 1"),
    Benchmark("kernel: five M/M/3", "part kernel 5 3"),
    Benchmark("whole path: five M/M/3, vectorized", "part path 3 arrays"),
    Benchmark("whole path: five M/M/3, event loop", "part path 3 loop"),
    Benchmark("25 000 pods, 500 policies: matrix", "policies 2500"),
    Benchmark("5 000 pods, 100 policies: `diff`", "policy-change 500"),
)
STOCK_RULES = ROOT.parent / "shared/truth/promql/kube-prometheus"
ALERTS = (
    Benchmark("alerts: 139 stock alerts, 1 hour", "rules 1"),
    Benchmark("alerts: 234 stock rules, 30 days", "rules 720 all"),
)


def list_benchmarks(sizes: list[int]) -> Iterator[Benchmark]:
    """Yield the benchmarks for clusters with these numbers of nodes, and those with a fixed input."""
    for name, command in REALISTIC.items():
        for nodes in sizes:
            if nodes <= MAX_NODES.get(name, nodes):
                yield Benchmark(name, command, nodes)
    if NOTEBOOK_NODES in sizes:
        for step, name in NOTEBOOK.items():
            yield Benchmark(f"notebook: {name}", f"notebook snapshot.json {step}", NOTEBOOK_NODES)
    yield from (benchmark for benchmark in (*_diff_benchmarks(), *OTHERS) if benchmark.nodes in (0, *sizes))
    if STOCK_RULES.exists():
        yield from ALERTS


def _diff_benchmarks() -> Iterator[Benchmark]:
    """Yield a ``gxsim diff`` benchmark for each pull request that ``changes.py`` writes."""
    for suffix, file in (("", "rest.yaml"), (", snapshot", "snapshot.json")):
        for change, name in (CHANGES | {"zone": "one zone only"}).items():
            yield Benchmark(f"`diff`{suffix}: {name}", f"{DIFF} -f {file} -f {change}", DIFF_NODES)
    yield Benchmark("`diff OLD NEW`: requests × 2", "diff cluster.yaml changed.yaml -o markdown", DIFF_NODES)
    for change, name in CHANGES.items():
        yield Benchmark(f"`diff` of `gx`: {name}", f"{DIFF} -f {change}/gx.yaml")


def measure(command: str, folder: Path) -> Metrics:
    """Run *command* once in *folder* and return its metrics. Exit if it fails.

    ``cpu_s`` includes worker processes, and ``mib`` is the peak memory of the largest process. The JSON that a
    self-timed module prints overrides these.
    """
    words = command.split()
    is_self_timed = words[0] in SELF_TIMED
    arguments = [SELF_TIMED[words[0]], *words[1:]] if is_self_timed else ["gxsim", *words]
    environment = os.environ | {"PYTHONPATH": str(ROOT), "OPENBLAS_NUM_THREADS": "1", "GXSIM_PROGRESS": "0"}
    environment.pop("PYTHONDONTWRITEBYTECODE", None)
    with tempfile.TemporaryFile() as output, tempfile.TemporaryFile() as errors:
        process = subprocess.Popen(
            [sys.executable, "-m", *arguments], cwd=folder, env=environment, stdout=output, stderr=errors
        )
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
        output.seek(0)
        errors.seek(0)
        if process.returncode not in ((0,) if is_self_timed else (0, 1)):  # gxsim exits with 1 for a negative verdict
            sys.exit(f"{command} exited with {process.returncode}:\n{errors.read().decode()}")
        mib = usage.ru_maxrss / (2**20 if sys.platform == "darwin" else 2**10)
        metrics = {"cpu_s": usage.ru_utime + usage.ru_stime, "mib": mib}
        if is_self_timed:
            metrics |= json.load(output)
    return metrics


def measure_median(command: str, folder: Path) -> Metrics:
    """Run *command* several times, or once if it is slow, and return the metrics of the run with the median time."""
    rounds, began_s = [], time.monotonic()
    while len(rounds) < MAX_ROUNDS and time.monotonic() - began_s < REPEAT_FOR_S:
        rounds.append(measure(command, folder))
    return sorted(rounds, key=lambda metrics: metrics["cpu_s"])[(len(rounds) - 1) // 2]


def write_inputs(benchmark: Benchmark, folder: Path) -> None:
    """Generate the files that *benchmark* reads in *folder*, unless an earlier benchmark has written them."""
    folder.mkdir(exist_ok=True)
    needs_cluster = benchmark.name in REALISTIC or benchmark.command.startswith(("diff", "notebook"))
    if needs_cluster and benchmark.nodes and not (folder / "cluster.yaml").exists():
        measure(f"part inputs . {benchmark.nodes}", folder)
    if benchmark.command == SIZE:
        measure(f"part apps apps.json {APPS_NODES}", folder)
    if benchmark.command.startswith("diff") and not (folder / ".git").exists():
        measure("part changes ." if benchmark.nodes else "part changes . gx", folder)


def format_cells(benchmark: Benchmark, metrics: Metrics, previous: tuple[Benchmark, float] | None) -> list[str]:
    """Format the cells of one row. *previous* is the benchmark in the row above, with its CPU seconds.

    Growth is the exponent k in "time is proportional to nodes ** k", relative to the next smaller cluster.
    """
    cpu_s, growth, speedup = metrics["cpu_s"], "", ""
    if previous is not None and benchmark.name in REALISTIC:
        smaller, smaller_s = previous
        if smaller.name == benchmark.name:
            growth = f"{math.log(cpu_s / smaller_s, benchmark.nodes / smaller.nodes):.2f}"
    if "peer_per_s" in metrics:
        speedup = format_number(metrics["count"] / cpu_s / metrics["peer_per_s"])
    nodes = format_number(benchmark.nodes) if benchmark.nodes else ""
    return [benchmark.name, nodes, format_number(cpu_s), format_number(round(metrics["mib"])), growth, speedup]


def format_number(value: float) -> str:
    """Format *value* with two significant digits, or from 10 on as an integer with spaces between thousands."""
    return f"{value:,.0f}".replace(",", " ") if value >= 9.95 else f"{value:#.2g}"


def format_row(cells: list[str]) -> str:
    """Join *cells* into a Markdown table row, padded to the widths in ``COLUMNS``."""
    padded = (cell.ljust(-width).rjust(width) for cell, width in zip(cells, COLUMNS.values(), strict=True))
    return f"| {' | '.join(padded)} |"


def main() -> None:
    """Run the selected benchmarks, and print each row as soon as it is measured."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--nodes", default=",".join(map(str, SIZES)), help="cluster sizes, each at least 10")
    parser.add_argument("--only", default="", help="measure only the rows whose name contains this text")
    options = parser.parse_args()
    sizes = sorted(map(int, options.nodes.split(",")))
    selected = [benchmark for benchmark in list_benchmarks(sizes) if options.only in benchmark.name]
    if not selected:
        parser.error(f"no row has {options.only!r} in its name")
    print(format_row(list(COLUMNS)))
    rules = ["-" * -width if width < 0 else "-" * (width - 1) + ":" for width in COLUMNS.values()]
    print(format_row(rules), flush=True)
    with tempfile.TemporaryDirectory() as temporary:
        previous = None
        for benchmark in selected:
            folder = Path(temporary, str(benchmark.nodes))
            write_inputs(benchmark, folder)
            metrics = measure_median(benchmark.command, folder)
            print(format_row(format_cells(benchmark, metrics, previous)), flush=True)
            previous = benchmark, metrics["cpu_s"]


if __name__ == "__main__":
    main()
