"""Export the metrics of a suite for benchmark-action and for GitLab's metrics report."""

import json
from collections.abc import Sequence

from gxsim.commands.studies.bench.bench import direction_and_title
from gxsim.commands.studies.bench.bench_measurement import QUORUM, RESERVE_FIGURES, CaseMeasurement


def benchmark_json(measured: Sequence[CaseMeasurement], better: str) -> str:
    """Return JSON for github-action-benchmark with the metrics that improve in the direction *better*.

    Lower is for customSmallerIsBetter, and higher for customBiggerIsBetter. Source: extractCustomBenchmarkResult in
    src/extract.ts of https://github.com/benchmark-action/github-action-benchmark.
    """
    entries = [
        {"name": f"{case.name}: {figure}", "unit": _unit(figure), "value": value, "extra": title}
        for case in measured
        for figure, value in case.all_figures.items()
        for direction, title in [direction_and_title(figure)]
        if direction == better
    ]
    return json.dumps(entries, indent=1) + "\n"


def _unit(figure: str) -> str:
    if figure == "speed":
        return "calibration loops"
    metric = figure.partition(" ")[0]
    if metric.endswith("_ms"):
        return "ms"
    return "%" if metric.endswith("_percent") else "count"


def format_openmetrics(measured: Sequence[CaseMeasurement]) -> str:
    """Return OpenMetrics gauges, as https://docs.gitlab.com/ci/testing/metrics_reports/ requires."""
    families: dict[str, list[str]] = {}
    for case in measured:
        labels = f"case={_quoted(case.name)}"
        samples = [(name, labels, value) for name, value in case.figures.items()]
        samples += [(QUORUM, f"{labels},group={_quoted(group)}", nodes) for group, nodes in case.quorum.items()]
        for figure, value in case.objectives.items():
            metric, _, subject = figure.partition(" ")
            label = "pool" if metric in RESERVE_FIGURES.values() else "path"
            samples.append((metric, f"{labels},{label}={_quoted(subject)}", value))
        if case.speed is not None:
            samples.append(("speed", labels, case.speed))
        for name, sample_labels, value in samples:
            families.setdefault(name, []).append(f"gxsim_{name}{{{sample_labels}}} {value}")
    lines = [line for name, samples in families.items() for line in (f"# TYPE gxsim_{name} gauge", *samples)]
    return "\n".join([*lines, "# EOF", ""])


def _quoted(label: str) -> str:
    """Quote a label value. GitLab ends a line at any # (parse_line of Gitlab::Ci::Parsers::Metrics::Generic)."""
    return '"' + label.replace("#", "%23").replace("\\", r"\\").replace('"', r"\"").replace("\n", r"\n") + '"'
