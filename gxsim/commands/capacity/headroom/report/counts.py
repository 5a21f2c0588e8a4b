"""Word how many more pods, replicas or tenants fit."""

from collections.abc import Iterator

from gxsim.analysis.placement.resource_measures import USAGE, VOLUMES
from gxsim.commands.capacity.headroom.pool_limits import Bound, PoolHeadroom
from gxsim.commands.capacity.headroom.report.headroom import limit_text
from gxsim.commands.capacity.headroom.result import POOL_LIMITS, QUOTA, Headroom
from gxsim.report.capacity.load import format_uncovered
from gxsim.report.common.answer import Essential
from gxsim.report.common.block import Foot
from gxsim.report.text.formatting import counted, plural
from gxsim.util.sentences import Option, Sentence

FULL_SHARE = 0.9  # of a resource that is requested; chosen


def is_full(result: Headroom) -> bool:
    """Return True if the cluster is so full that this matters more than the number of pods that fit.

    That is so if at least ``FULL_SHARE`` of a resource is requested and a node failure leaves pods Pending. It applies
    only to headroom for the default pod, by requests.
    """
    is_asked_in_general = result.is_default_pod and result.p95 is None and not result.may_grow
    return is_asked_in_general and result.requested.share >= FULL_SHARE and result.main_fits.pending > 0


def describe_counts(result: Headroom) -> str:
    """Say how many copies fit now, and what a node failure or a new node changes."""
    fits, (singular, several) = result.main_fits, result.nouns
    if result.has_unknown_nodes:
        return f"It is unknown how many {several} fit."
    count = str(fits.now).capitalize() if fits.now.count else "No"
    now = f"{count} more {plural(fits.now.count, f'{singular} fits', f'{several} fit')}"
    if result.p95 is not None:
        now += f" by {_name_measure(result)}"
    elif result.may_grow and (pools := result.at_pool_limits):
        return f"{now} now, and {_count_with_new_nodes(pools)} with new nodes."
    if not fits.now.count:
        return f"{now}."
    if fits.fatal_failure or fits.n_minus_1 is None:
        return f"{now} while no node fails."
    if fits.pending and not result.stranded:  # by usage, for which no block speaks
        return f"{now}, but a node failure leaves {counted(fits.pending, 'pod')} Pending."
    return f"{now}, or {fits.n_minus_1} with one node down."


def _count_with_new_nodes(pools: PoolHeadroom) -> str:
    if pools.bound is Bound.EXACT:
        return str(pools.fits)
    if pools.bound is Bound.UNLIMITED:
        return "any number"
    return f"at least {pools.fits}" if pools.new_nodes else "an unknown number"


def _name_measure(result: Headroom) -> str:
    """Name what ``--usage`` counts by, which is the requests if no usage is known."""
    if result.fits_by(USAGE) is None:
        return "requests"
    return "assumed usage" if result.beginning and result.beginning.assumed.has_usage else "usage"


def qualify_counts(result: Headroom) -> Foot:
    """Say what stops the count, and which usage and failures it leaves out."""
    if result.has_unknown_nodes:
        return Foot()
    fits, checked, findings, more = result.main_fits, [], [], []
    pools = result.at_pool_limits
    if pools and pools.bound in (Bound.EXACT, Bound.UNKNOWN) and not (result.is_about_load or fits.now.is_quota):
        why = next(str(row.binds) for row in result.main_rows if row.situation == POOL_LIMITS)
        checked.append(f"Autoscalers can add {counted(pools.new_nodes, 'node')}; then {why}.")
    if fits.now.is_lower_bound or (pools and pools.bound is Bound.SEARCH_LIMIT):
        more.append(Sentence("Raise ", Option("--max-limit"), " to count further."))
    elif limit_text(fits.now) and (result.is_default_pod or fits.now.is_quota) and not result.is_about_load:
        checked.append(f"The number of new pods is limited by {limit_text(fits.now).rstrip('.')}.")
    for measure, label in ((USAGE, "usage"), (VOLUMES, "disk space")):
        other = None if result.is_about_load else result.fits_by(measure)
        if other and 0 < other.now.count < fits.now.count:
            findings.append(f"Counted by {label} instead of requests, the number of new pods is only {other.now}.")
    return Foot(findings=findings, checked=checked, not_checked=[*_list_gaps(result)], more=more)


def _list_gaps(result: Headroom) -> Iterator[str]:
    usage = result.usage
    if result.load_coverage and not result.load:
        share = format_uncovered(result.load_coverage)
        yield f"The load that fits is unknown, because pods with {share} of the CPU requests have no metrics."
    if usage.is_unknown and (count := result.pods_without_requests):
        pods = f"{count} of {counted(usage.pods, 'pod')} {plural(count, 'has', 'have')}"
        yield f"{pods} no requests, so actual usage may be higher."
    if result.p95 is not None and not usage.is_unknown:
        if usage.is_partial:
            yield f"Usage is known for {usage.known} of {usage.pods} pods; the others count by requests."
        if any(row.counting == QUOTA for row in result.main_rows):
            yield "The count by usage ignores quotas, so fewer pods may be admitted."
    for row in result.main_rows:
        if (row.counting, row.situation) != ("requests", "n-1") or row.fits == 0:
            continue
        is_covered = row.losses_asked + row.losses_bounded >= row.losses
        if not is_covered or (row.bound_fits is not None and row.bound_fits < (row.fits or 0)):
            simulated = f"{row.losses_asked} of {row.losses} node failures"
            yield Essential(f"Only {simulated} were simulated, so fewer pods may fit after another.")
