"""The blocks of ``gxsim paths`` on requests: failures, overloads and other problems of the steps, and missing input."""

from collections.abc import Collection, Iterator, Sequence

from gxsim.analysis.base.fix_table import Fix, select_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.scenario.traffic_problems import Problem, ProblemKind, step_name
from gxsim.commands.traffic.paths import fixes as subjects
from gxsim.commands.traffic.paths.failure_groups import FailureGroup
from gxsim.commands.traffic.paths.report.request_failures import describe_cause
from gxsim.commands.traffic.paths.report.traced_latency import describe_mismatch
from gxsim.commands.traffic.paths.simulate import PathsAnswer
from gxsim.report.common.answer import verdict_tone
from gxsim.report.common.block import Block
from gxsim.report.text.formatting import listed, plural
from gxsim.util.sentences import capitalise

OUTCOMES = {
    ProblemKind.OVERLOAD: "overloaded",
    ProblemKind.RETRY_STORM: "overloaded by retries",
    ProblemKind.GROWING_QUEUE: "its queue grows",
    ProblemKind.NEAR_SATURATION: "close to its capacity",
    ProblemKind.CACHE_DEPENDENCE: "overloaded if its cache is empty",
    ProblemKind.CONNECTION_LIMIT: "runs out of connections",
    ProblemKind.STALE_ENDPOINTS: "stopping pods still get requests",
    ProblemKind.UNREADY_ENDPOINTS: "unready pods get requests",
    ProblemKind.NO_LOCAL_ENDPOINT: "nodes without a pod drop requests",
    ProblemKind.IDLE_PODS: "some pods get no requests",
    ProblemKind.COLD_CACHE: "restarts with an empty cache",
    ProblemKind.RETRY_AMPLIFICATION: "retries multiply its load",
}


def needs_block(problem: Problem) -> bool:
    """Return False for a mere observation, which has no fix and does no harm."""
    return bool(problem.fix) or problem.verdict >= Verdict.DEGRADED


def empty_service_blocks(result: PathsAnswer, fixes: Sequence[Fix]) -> Iterator[Block]:
    """Yield a block on the Services that select no pod, if there are any."""
    if names := result.empty_services:
        why = "The selector matches no pod, so every request to it fails."
        selected = select_fixes(fixes, [subjects.EMPTY_SERVICES])
        yield Block(title=capitalise(f"{listed(names, 2)}: has no pod"), why=why, fixes=selected, tone="bad")


def problem_blocks(problems: Sequence[Problem], fixes: Sequence[Fix]) -> Iterator[Block]:
    """Yield a block for each of *problems*."""
    for problem in problems:
        yield Block(
            title=f"{step_name(problem.step)}: {OUTCOMES[problem.kind]}",
            why=problem.text,
            fixes=select_fixes(fixes, [subjects.identify_problem(problem)]),
            tone=verdict_tone(problem.verdict),
        )


def failure_blocks(
    result: PathsAnswer, failures: Sequence[FailureGroup], fixes: Sequence[Fix], explained: Collection[str]
) -> Iterator[Block]:
    """Yield a block for each step whose failed requests have a fix. Steps that share their fixes share a block.

    The step with the most failures gets one in any case, unless another block has *explained* it.
    """
    shown: set[Fix] = set()
    for group in failures:
        subject = subjects.ENTRY_POINT if group.cause == "edge_down" else group.step
        keys = [subject]
        if group.cause == "rate_limited":  # the limit may be that of the proxy in front of the step
            keys += (stop.name for stop in result.traffic.plan.stops if stop.edge and stop.edge.rate_limit)
        new_fixes = [fix for fix in select_fixes(fixes, keys) if fix not in shown]
        if new_fixes or (group is failures[0] and subject not in explained):
            shown.update(new_fixes)
            name = "Entry point" if subject == subjects.ENTRY_POINT else step_name(group.step) or "Users"
            verb = plural(group.failed, "fails", "fail") if group.is_certain else "may fail"
            yield Block(
                title=f"{name}: {group.failed:,} {plural(group.failed, 'request', 'requests')} {verb}",
                why=f"Main cause: {describe_cause(result, group)}.",
                fixes=new_fixes,
                tone="bad" if group.is_certain else "warn",
            )
    yield from _other_step_blocks([fix for fix in fixes if fix not in shown], result)


def _other_step_blocks(fixes: Sequence[Fix], result: PathsAnswer) -> Iterator[Block]:
    """Yield a block for each fix of a Service at which no request ends, such as cluster DNS."""
    services = {service.key for service in result.case.cluster.services}
    for fix in fixes:
        if fix.subjects and fix.subjects[0] in services and not fix.findings:
            why = "Requests depend on it while its pods stop or do not answer."
            yield Block(title=f"{listed(fix.subjects, 2)}: can make requests fail", why=why, fixes=[fix])


def missing_input_blocks(result: PathsAnswer, fixes: Sequence[Fix]) -> Iterator[Block]:
    """Yield a block on each input that would settle what the traces leave open."""
    traced = result.traced
    if traced and (needs := select_fixes(fixes, [subjects.TRACES])):
        if traced.untraced_queues:
            why = f"Requests may wait at {traced.untraced_queues[0]} for longer than the traces show."
        elif traced.mismatch:
            why = describe_mismatch(traced)
        else:
            why = f"{traced.error_share:.0%} of the traces are errors, whose times say little about other requests."
        yield Block(title="Traces: do not confirm the simulated latency", why=why, fixes=needs)
    if needs := select_fixes(fixes, [subjects.UNKNOWN_WORKERS]):
        steps = result.unproven_steps
        why = (
            f"It may run out of workers: the traces show only {max(steps.values())} per pod, and this load needs more."
        )
        yield Block(title=f"{listed(list(steps), 2)}: number of workers unknown", why=why, fixes=needs)
    if needs := select_fixes(fixes, [subjects.UNMEASURED_CPU]):
        why = "It may run out of CPU, because it has a CPU limit or few processes."
        yield Block(title=f"{listed(result.unchecked_cpu_limits, 2)}: CPU usage unknown", why=why, fixes=needs)
