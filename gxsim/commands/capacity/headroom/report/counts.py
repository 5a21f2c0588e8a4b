"""Word how many more pods, replicas or tenants fit."""

from collections.abc import Iterator

from gxsim.analysis.capacity.load.load_basis import UsageSource
from gxsim.analysis.edits.percentile_requests import P95
from gxsim.analysis.placement.blocker_labels import resource_label
from gxsim.analysis.placement.resource_measures import USAGE, VOLUMES
from gxsim.commands.capacity.headroom.fits import FitCount, Fits
from gxsim.commands.capacity.headroom.pool_limits import Bound
from gxsim.commands.capacity.headroom.report.headroom import limit_text
from gxsim.commands.capacity.headroom.result import POOL_LIMITS, PREEMPTION, QUOTA, Headroom
from gxsim.loader.node_pools.membership import WORKERS
from gxsim.model.k8s.metrics import MIN_P95_SAMPLES
from gxsim.report.capacity.load import format_coverage
from gxsim.report.common.answer import Essential
from gxsim.report.text.formatting import counted, plural
from gxsim.util.sentences import NamedNode, Option, Sentence

FULL_SHARE = 0.9  # of a resource that is requested; chosen
MAX_LIMIT = Option("--max-limit")


def is_full(result: Headroom) -> bool:
    """Return True if the cluster is so full that this matters more than the number of pods that fit.

    That is so if at least ``FULL_SHARE`` of a resource is requested and a node failure leaves pods Pending. It applies
    only to headroom for the default pod, by requests.
    """
    is_asked_in_general = result.is_default_pod and result.p95 is None and not result.may_grow
    return is_asked_in_general and result.requested.share >= FULL_SHARE and result.main_fits.pending > 0


def describe_counts(result: Headroom) -> str:
    """Say how many copies fit now, and what a node failure or a new node changes."""
    fits = result.main_fits
    if result.has_unknown_nodes:
        return f"It is unknown how many {result.nouns[1]} fit."
    if result.p95 is not None and result.fits_by(USAGE) is None:
        return f"Headroom by usage is unknown: no pod usage was measured. By requests, {_count_by_requests(result)}."
    if result.may_grow and result.p95 is None:
        return _describe_with_pools(result, fits)
    now = _count_phrase(result, fits.now)
    if is_full(result):
        requested = result.requested
        nodes = "worker" if requested.pool == WORKERS else requested.pool
        resource = f"{nodes} {resource_label(requested.resource)}".strip()
        link = "but" if fits.now.count else "and"
        return f"{requested.share:.0%} of {resource} is requested. {now}, {link} a node failure leaves pods Pending."
    if not fits.now.count:
        limit = f", limited by {limit_text(fits.now).rstrip('.')}" if limit_text(fits.now) else ""
        return f"{now}{limit}."
    if fits.pending and fits.n_minus_1 and fits.n_minus_1.count and not fits.fatal_failure:
        pending = counted(fits.pending, "pod")
        return f"{now}, or {fits.n_minus_1} with one node down. A node failure already leaves {pending} Pending."
    if fits.pending:
        return f"{now}, but a node failure leaves {counted(fits.pending, 'pod')} Pending."
    if fits.fatal_failure:
        return Sentence(f"{now}, but none if ", NamedNode(fits.fatal_failure["worst_loss"]), " fails.")
    if fits.n_minus_1 is None:
        return f"{now}, but the cluster has only one node."
    return f"{now}, or {fits.n_minus_1} with one node down."


def _describe_with_pools(result: Headroom, fits: Fits) -> str:
    pools = result.at_pool_limits
    assert pools is not None
    ends = {
        Bound.EXACT: f"{pools.fits} with new nodes",
        Bound.SEARCH_LIMIT: f"at least {pools.fits} with new nodes",
        Bound.UNLIMITED: "any number with new nodes",
        Bound.UNKNOWN: f"at least {pools.fits} with new nodes"
        if pools.new_nodes
        else "an unknown number with new nodes",
    }
    return f"{_count_phrase(result, fits.now)} now, and {ends[pools.bound]}."


def _count_phrase(result: Headroom, capacity: FitCount) -> str:
    """Phrase *capacity* as the start of a sentence, such as "12 more pods fit" or "No more copies fit by usage"."""
    singular, several = result.nouns
    count = str(capacity).capitalize() if capacity.count else "No"
    measure = f" by {_name_usage(result, 'usage')}" if result.p95 is not None else ""
    return f"{count} more {plural(capacity.count, f'{singular} fits', f'{several} fit')}{measure}"


def _name_usage(result: Headroom, measured: str) -> str:
    """Return "assumed usage" or "partly assumed usage", or else the words for *measured* usage."""
    source = result.load.basis.source if result.load else UsageSource.NONE
    if source is UsageSource.NONE and result.beginning and result.beginning.assumed.has_usage:
        source = UsageSource.ASSUMED
    return f"{source} usage" if source in (UsageSource.ASSUMED, UsageSource.MIXED) else measured


def _count_by_requests(result: Headroom) -> str:
    fits = result.by_requests
    now = f"{fits.now} more {plural(fits.now.count, f'{result.nouns[0]} fits', f'{result.nouns[1]} fit')}"
    return now if fits.n_minus_1 is None else f"{now}, or {fits.n_minus_1} with one node down"


def _fit_phrase(capacity: FitCount) -> str:
    return f"{capacity} {'fits' if capacity.count < 2 else 'fit'}"


def _summarise(fits: Fits) -> str:
    """Phrase the headroom as in "12 fit, or 4 with one node down"."""
    now = _fit_phrase(fits.now)
    return now if fits.n_minus_1 is None else f"{now}, or {fits.n_minus_1} with one node down"


def qualify_counts(result: Headroom) -> Iterator[str]:
    """Yield what limits the counts, and the counts under other conditions. They belong under ``Checked``."""
    fits = result.main_fits
    if result.has_unknown_nodes:
        return
    if result.at_pool_limits and (result.may_grow or not fits.now.is_quota):
        yield _describe_pool_limit(result)
    if result.may_grow and result.p95 is None and fits.n_minus_1 and fits.now.count and not result.is_about_load:
        yield f"With one node down and no new one, {_fit_phrase(fits.n_minus_1)}."
    elif fits.fatal_failure and fits.n_minus_1:
        yield f"After a node failure that leaves scheduling intact, {_fit_phrase(fits.n_minus_1)}."
    if fits.now.is_lower_bound:
        yield Sentence("The count stopped at its limit. Raise ", MAX_LIMIT, " to count further.")
    elif fits.now.count and limit_text(fits.now):
        is_plain = result.is_default_pod and result.p95 is None and not (result.load or result.may_grow)
        if fits.now.is_quota or is_plain:
            yield f"The number of new pods that fit is limited by {limit_text(fits.now)}."
    if (count := fits.pending_with_pinned) > fits.pending:
        if fits.pending:
            yield f"Counting the pods that cannot leave their node, a node failure leaves up to {count} Pending."
        else:
            yield f"Up to {counted(count, 'pod')} cannot leave a failed node, whatever the capacity."
    yield from _describe_other_measures(result, fits)


def _describe_pool_limit(result: Headroom) -> str:
    """Say how many nodes the pools add for the copies, and what stops them."""
    pools = result.at_pool_limits
    assert pools is not None
    why = next(str(row["binds"]) for row in result.main_rows if row["situation"] == POOL_LIMITS)
    if pools.bound is Bound.UNLIMITED:
        return "Autoscalers add nodes for more pods, and only the cloud's quotas limit their number."
    if pools.bound is Bound.UNKNOWN:
        return f"More pods may fit on new nodes: {why}."
    if pools.bound is Bound.SEARCH_LIMIT:
        return Sentence("The count with new nodes stopped at its limit. Raise ", MAX_LIMIT, " to count further.")
    if pools.fits <= result.by_requests.now.count:
        return f"No autoscaler adds a node for more pods: {why}."
    measure = " by requests" if result.p95 else ""
    return f"Autoscalers can add {counted(pools.new_nodes, 'new node')}, so that {pools.fits} fit{measure}; then {why}."


def _describe_other_measures(result: Headroom, fits: Fits) -> Iterator[str]:
    """Yield a sentence wherever usage, disk space, preemption or p95 requests qualify the count by requests."""
    for measure, label in ((USAGE, _name_usage(result, "actual usage")), (VOLUMES, "disk space")):
        if (other := result.fits_by(measure)) and 0 < other.now.count < fits.now.count:
            yield f"By {label}, only {_summarise(other)}."
    preempting = result.fits_by(PREEMPTION)
    if preempting and result.p95 is None and _summarise(preempting) != _summarise(fits):
        yield f"By preempting lower-priority pods, {_summarise(preempting)}."
    if (at_p95 := result.fits_by(P95)) and at_p95.pending:
        pending = counted(at_p95.pending, "pod")
        yield f"With requests at the 95th percentile of usage, the worst node failure would leave {pending} Pending."


def list_count_gaps(result: Headroom) -> Iterator[str]:
    """Yield the usage and the failures that the counts leave out. They belong under ``Not checked``."""
    usage = result.usage
    if result.load_coverage and not result.load:
        covered = f"Usage covers only {format_coverage(result.load_coverage)} of the requested CPU"
        yield Sentence(f"{covered}, so the largest load is left out. ", Option("--usage"), " shows it.")
    if usage.is_unknown and (count := result.pods_without_requests):
        pods = f"{count} of {counted(usage.pods, 'pod')} {plural(count, 'has', 'have')}"
        yield f"{pods} no requests, so actual usage may be higher."
    if result.p95 is not None and not usage.is_unknown:
        if usage.is_partial:
            yield f"Usage is known for {usage.known} of {usage.pods} pods; the others count by requests."
        if any(row["counting"] == QUOTA for row in result.main_rows):
            yield "Headroom by usage ignores quotas, so fewer pods may be admitted."
        if result.p95.is_unknown:
            yield f"The 95th percentile of usage needs at least {MIN_P95_SAMPLES} samples, such as from Prometheus."
        elif result.p95.is_partial:
            yield f"The 95th percentile of usage is known for {result.p95.known} of {result.p95.pods} pods."
    for row in result.main_rows:
        if (row["counting"], row["situation"]) != ("requests", "n-1"):
            continue
        if (checked := row["losses_asked"] + row["losses_bounded"]) < row["losses"] and row["fits"] != 0:
            yield Essential(f"Only {checked} of {row['losses']} node failures were checked, so fewer pods may fit.")
        if row["losses_bounded"] and row["bound_fits"] < row["fits"]:
            simulated = f"{row['losses_asked']} node failures were simulated"
            yield f"{simulated}. After any other, at least {row['bound_fits']} more pods fit."
