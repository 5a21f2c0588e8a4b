"""The report of ``gxsim run``: the impact of a scenario, and whether its expectations hold."""

import dataclasses
import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any

from gxsim.analysis.base.fix_table import list_fixes
from gxsim.analysis.failures.outage.effects import Effect, StoreLoss
from gxsim.analysis.failures.outage.races import RACES
from gxsim.analysis.questions.scenario.expectations import ExpectationResult
from gxsim.analysis.questions.scenario.result import Result
from gxsim.commands.failures.run.report.expectations import (
    describe_assumed_runs,
    describe_expectations,
    expectation_caveats,
)
from gxsim.commands.failures.run.report.summary import RunSummary
from gxsim.loader.case import Case
from gxsim.loader.files.file_names import portable_source
from gxsim.model.base.notes import (
    ABOUT_CONTROL_PLANE_NODES,
    ABOUT_DELAYS,
    ABOUT_ETCD,
    ABOUT_NODE_FAILURE,
    ABOUT_OUTAGES,
)
from gxsim.report.common.answer import Answer, Essential
from gxsim.report.common.block import Foot, NextStep
from gxsim.report.common.document import API_VERSION, SCHEMA_VERSION, TableDocument, to_json_types
from gxsim.report.common.faults import describe_faults
from gxsim.report.common.input_summary import input_summary_document
from gxsim.report.common.recorded import recorded_lines
from gxsim.report.common.short_node_names import with_short_node_names
from gxsim.report.failures.arrange_risks import attach_fixes
from gxsim.report.failures.data_recovery import disk_loss_facts
from gxsim.report.failures.impact_table import impact_details, impact_grid
from gxsim.report.failures.races import race_caveats, race_facts, race_grids
from gxsim.report.failures.user_harms import load_caveats
from gxsim.report.sections.beyond_horizon import horizon_caveats
from gxsim.report.sections.node_pools import describe_pool_response, find_pool_tables
from gxsim.util.sentences import Option, gxsim_command, join_sentences
from gxsim.util.units import DAY_S, human_time
lazy from gxsim.commands.failures.run.report.details import run_details


def run_answer(
    result: Result,
    *,
    namespace: str = "",
    with_fixes: bool = True,
) -> Answer:
    """Report the impact of a run. Whether its expectations hold is a separate fact.

    Parameters
    ----------
    namespace
        Count only its objects and cluster-wide ones; by default the namespace of *result*.
    with_fixes
        False skips the search for fixes, which takes further simulations.
    """
    return summary_answer(RunSummary(result, namespace or result.namespace), with_fixes=with_fixes)


def summary_answer(summary: RunSummary, *, with_fixes: bool = True) -> Answer:
    """Report a run from its precomputed *summary*. *with_fixes* is as in ``run_answer``."""
    result = summary.result
    risks = attach_fixes(summary.risks, list_fixes(result.fixes) if with_fixes else [])
    headline = join_sentences([summary.headline(), describe_faults(result)])
    expectations = describe_expectations(result)
    races = result.tables[RACES.name] if RACES.name in result.tables else RACES.build(())
    new_nodes, refusals = find_pool_tables(result.tables)
    copies = [impact for impact in summary.caused if impact.effect is Effect.COPY_LOST]
    copies.sort(key=lambda impact: impact.payload_as(StoreLoss).recovery.lost_s or 0.0, reverse=True)
    findings = [
        *([expectations] if result.failed_expectations else []),
        *disk_loss_facts(copies, "Among replicated stores"),
        *race_facts(races, is_worst_shown=False),
        *describe_pool_response(None, refusals),
    ]
    held = [Essential(expectations)] if expectations and not result.failed_expectations else []
    checked = [*held, *describe_pool_response(new_nodes, None)]
    answer = Answer(
        verdict=result.verdict,
        headline=headline,
        risks=risks,
        table=impact_grid(summary.other_rows),
        foot=Foot(
            findings=findings,
            checked=[*checked, *(summary.event.describe_settled() if risks else ())],
            assumed=[*describe_assumed_runs(result), *load_caveats(summary.caused, summary.harms, result.beginning)],
            not_checked=[*race_caveats(races), *_list_unchecked(result)],
            next_step=_choose_next_step(summary),
        ),
        details=lambda: [*race_grids(races), impact_details(summary.rows), *run_details(result)],
        document=lambda: result_document(result, headline, [*findings, *checked]),
        main_table="services",
        list_tables=lambda: result.tables,
        beginning=result.beginning,
        about=(*about_run(result), ABOUT_DELAYS),
        reports_baseline=True,
        cluster_wide_parts="the timeline and the tables of nodes",
        scope=summary.scope,
        unfiltered_tables=("impacts", "expectations"),
    )
    return with_short_node_names(answer, result.state)


def quiet_answer(result: Result, answer: Answer) -> Answer:
    """Return *answer* with the outcome of the expectations and any horizon caveats added to its headline.

    ``-q`` prints nothing else that would explain the exit code.
    """
    sentences = [answer.headline, describe_expectations(result), *horizon_caveats(result.case)]
    return replace(answer, headline=join_sentences(sentences))


def about_run(result: Result) -> tuple[str, ...]:
    """Return the note topics that matter for this run, such as outages or etcd, for use as ``Answer.about``.

    They select the assumed values on which the answer depends. Node topics are included only if a node failed.
    """
    of_nodes = (ABOUT_NODE_FAILURE, ABOUT_CONTROL_PLANE_NODES) if len(result.tables["node_losses"]) else ()
    return *ABOUT_OUTAGES, ABOUT_ETCD, *of_nodes


def _choose_next_step(summary: RunSummary) -> NextStep | None:
    """Suggest tracing a Service of the first risk, if the run can be repeated from the input options alone."""
    result = summary.result
    if not summary.services_down or result.command[1:2] != ("run",) or "--seed" in result.command:
        return None
    keys = summary.risks[0].keys if summary.risks else frozenset()
    worst = next((impact for impact in summary.services_down if impact.name in keys), summary.services_down[0])
    assert worst.outage is not None
    longest = max(worst.outage.intervals, key=lambda interval: interval.to_s - interval.from_s)
    service, time_s = f"{worst.object.namespace}/svc/{worst.object.name}", math.floor(longest.from_s) + 1
    # A time of day means its first occurrence.
    time = human_time((result.case.scenario.clock_s + time_s) % DAY_S) if time_s < DAY_S else f"{time_s}s"
    return NextStep(f"See why {worst.name} is down", gxsim_command("explain", service, Option("--at", time)))


def _list_unchecked(result: Result) -> Iterator[str]:
    yield from horizon_caveats(result.case)
    if result.case.scenario.incident and result.case.scenario.incident.differs:
        yield "The recorded incident differs from this simulation."
    yield from expectation_caveats(result)
    if result.runs > 1:
        yield f"Durations are from the first of {result.runs} runs."


def result_document(result: Result, headline: str, facts: Sequence[str]) -> dict[str, Any]:
    """Return *result* and the sentences of its answer as plain values for JSON."""
    case = result.case
    return to_json_types(
        {
            "apiVersion": API_VERSION,
            "kind": "Result",
            "schemaVersion": SCHEMA_VERSION,
            "metadata": {"name": case.scenario.name},
            "provenance": {**result.provenance, "seed": result.seed, "digests": dict(sorted(case.digests.items()))},
            "answer": [headline, *facts],
            **({"recorded": recorded_lines(case.scenario)} if case.scenario.incident else {}),
            "passed": result.passed,
            **({"runs": result.runs, "failedSeeds": result.failed_seeds} if result.runs > 1 else {}),
            "scenario": _scenario(case),
            "verdicts": [_verdict(verdict) for verdict in result.verdicts],
            **({"namespace": result.namespace, "notJudged": result.not_judged} if result.namespace else {}),
            "assumptions": result.assumptions,
            "notModelled": _not_modelled(case),
            **(input_summary_document(result.beginning) if result.beginning is not None else {}),
            "tables": {name: TableDocument(table) for name, table in sorted(result.tables.items())},
        }
    )


def _verdict(verdict: ExpectationResult) -> dict[str, Any]:
    remarks = {"whyUnknown": verdict.why_unknown, "mayFailSeconds": dict(verdict.may_fail_s)}
    remarks["source"] = verdict.expectation.source
    entry = {"expectation": verdict.expectation.text, "observed": verdict.observed, "holds": verdict.holds}
    return entry | {key: remark for key, remark in remarks.items() if remark}


def _scenario(case: Case) -> dict[str, Any]:
    """Return the scenario. One that another command built names its input as the user did."""
    manifests = case.scenario.manifests
    if case.document is None:
        manifests = tuple(case.file_names.get(name, name) for name in manifests)
    return dataclasses.asdict(dataclasses.replace(case.scenario, manifests=manifests))


def _not_modelled(case: Case) -> list[dict[str, Any]]:
    """List the parts of the input that gxsim does not simulate, for JSON."""
    objects = (
        dataclasses.replace(item, source=portable_source(item.source, case.file_names))
        for item in case.cluster.unmodelled
    )
    ordered = sorted(objects, key=lambda item: (item.kind, item.name, item.source))
    return [{name: value for name, value in dataclasses.asdict(item).items() if name != "field"} for item in ordered]
