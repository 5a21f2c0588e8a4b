"""Compute the ``yearly_downtime`` metric of a Study by running the availability analysis at each point."""

from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple

from gxsim.commands.failures.availability.availability import Availability, availability
from gxsim.commands.failures.availability.fault_tree.histories import YEAR_S
from gxsim.commands.failures.availability.subjects import PRODUCT, AvailabilitySubject
from gxsim.loader.case import Case
from gxsim.loader.files.fields import suggest_name
from gxsim.util.units import listed


class DowntimeBasis(NamedTuple):
    """The assumptions behind a yearly downtime: unmeasured *rates*, and workloads with and without a restore time."""

    rates: str = ""
    restored: Sequence[str] = ()
    unrestored: Sequence[str] = ()

    @classmethod
    def from_result(cls, answer: Availability) -> DowntimeBasis:
        """Extract the unmeasured failure rates, and which restore times are known, from an availability result."""
        restored = [workload for workload, is_known in answer.restores.items() if is_known]
        return cls(answer.unmeasured_rates, restored, sorted(answer.restores.keys() - restored))

    @property
    def rates_text(self) -> str:
        return self.rates or "only configured failure rates"


def compute_availability(case: Case, excluded: Collection[str]) -> Availability:
    """Run the availability analysis of *case* in this process, because the study has a worker on every CPU.

    The subjects in *excluded* are removed from the product even if they work here, so that all points measure the same
    thing.
    """
    # bare Service names apply to simulated runs only
    subjects = set(excluded).difference(service.key for service in case.cluster.services)
    with case.located():
        return availability(case, not_in_product=subjects)


def availability_notes(result: Availability) -> Iterator[str]:
    """Yield the assumptions of an availability *result* that may differ between points."""
    yield f"yearly downtime uses {DowntimeBasis.from_result(result).rates_text}"
    down = listed(result.failing, 3) if result.failing else "nothing"
    yield f"{down} {'are' if result.failing[1:] else 'is'} already down"
    if result.product:
        yield f"overall downtime covers {listed([subject.key for subject in result.product], 3)}"


def yearly_downtime_s(result: Availability, name: str) -> tuple[float, str]:
    """Return the yearly downtime of the subject *name*, and a remark on why it may be longer.

    A subject that is down without any fault is down all year, and so is the product that includes it. Raises
    LookupError for an unknown or ambiguous name.
    """
    rows = {AvailabilitySubject(row.kind, row.subject).key: row for row in result.availability.records()}
    key = _resolve_subject(name, [*rows, *result.failing])
    if key not in rows or rows[key].left_out:
        return YEAR_S, ""
    minutes, remarks = rows[key].down_minutes, [*result.doubts]
    if key == PRODUCT and result.not_in_product:
        remarks.insert(0, f"overall downtime excludes {listed(result.not_in_product, 3)} (down in the baseline)")
    if (rows[key].may_be_down_minutes or 0.0) > minutes:
        remarks.append("inferred dependencies may add downtime")
    return 60 * minutes, "; ".join(remarks)


def _resolve_subject(name: str, keys: Collection[str]) -> str:
    """Resolve *name* to one of the subject *keys*. The kind, as in ``path checkout``, is needed only if ambiguous."""
    named = [name] if name in keys else [key for key in keys if key.endswith(f" {name}")]
    if not named:
        names = sorted({PRODUCT, *(key.rpartition(" ")[2] for key in keys)})
        raise LookupError(f"{name!r} is not a Service, path, consensus group or channel; {suggest_name(name, names)}")
    if named[1:]:
        raise LookupError(f"{name!r} is ambiguous; write {' or '.join(named)}")
    return named[0]
