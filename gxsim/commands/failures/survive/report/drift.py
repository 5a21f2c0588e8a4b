"""Say how the source differs from the running cluster, if that matters to the answer."""

from collections.abc import Iterator

from gxsim.commands.failures.survive.drift import SourceDrift
from gxsim.loader.write_back.origins import DriftedObject
from gxsim.report.text.formatting import listed
from gxsim.util.sentences import Command, Option, Sentence, join_sentences
from gxsim.util.units import plural


def drift_caveats(drift: SourceDrift) -> Iterator[str]:
    """Yield at most one caveat: that values seem to be missing, and that the running cluster copes differently."""
    sentences, differences = list[str](), drift.differences
    if in_charts := [difference for difference in differences if difference.chart]:
        charts = [*dict.fromkeys(difference.chart for difference in in_charts)]
        subject = (
            f"{plural(len(charts), 'Chart', 'Charts')} {listed(charts, 2)} {plural(len(charts), 'renders', 'render')}"
        )
        sentences.append(
            Sentence(
                f"{subject} differently from what runs ({_describe_drift(in_charts[0])}). Pass the output of ",
                Command("helm", ("get", "values", "-o", "yaml")),
                " with ",
                Option("--values"),
                ".",
            )
        )
    if drift.running and drift.deployed:
        now, then = set(drift.running.down_services), set(drift.deployed.down_services)
        effect = f"single points of failure are {len(drift.running.unsafe_nodes)} nodes"
        if now != then:
            effect = f"a node failure also takes down {listed(sorted(now - then), 2)}"
            effect = effect if now - then else f"no node failure takes down {listed(sorted(then - now), 2)}"
        affected = [difference for difference in differences if str(difference.object) in now ^ then]
        examples = listed([*map(_describe_drift, affected or differences)], 2)
        sentences.append(
            f"This answer assumes that the source is deployed ({examples}). As the cluster runs, {effect}."
        )
    if sentences:
        yield join_sentences(sentences)


def _describe_drift(drift: DriftedObject) -> str:
    if drift.fields:
        return f"{drift.object} differs in {listed(drift.fields, 2)}"
    return f"{drift.object.with_kind} is not in the {'source' if drift.is_running else 'cluster'}"
