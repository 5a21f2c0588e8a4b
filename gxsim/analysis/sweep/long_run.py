"""The measure ``yearly_downtime`` of a study: what ``gxsim availability`` says of a point."""

from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple

from gxsim.analysis.availability.availability import Availability, availability
from gxsim.analysis.availability.fault_tree.histories import YEAR_S
from gxsim.analysis.availability.subjects import PRODUCT, Subject
from gxsim.analysis.core.parallel import without_workers
from gxsim.loader.case import Case
from gxsim.loader.files.fields import unknown_name
from gxsim.util.units import listed


class Basis(NamedTuple):
    """What a yearly downtime rests on: its unmeasured *rates*, and workloads with a known or unknown restore."""

    rates: str = ""
    restored: Sequence[str] = ()
    unrestored: Sequence[str] = ()

    @classmethod
    def of(cls, answer: Availability) -> "Basis":
        restored = [workload for workload, is_known in answer.restores.items() if is_known]
        return cls(answer.unmeasured_rates, restored, sorted(answer.restores.keys() - restored))

    @property
    def rates_text(self) -> str:
        return self.rates or "only configured failure rates"


def long_run(case: Case, left_out: Collection[str]) -> Availability:
    """That of *case*, in this process alone: the study has a worker on each processor.

    What is *left out* is not part of the product, also where it works: all points have to measure the same.
    """
    subjects = set(left_out).difference(service.key for service in case.cluster.services)  # those are for runs
    with case.located(), without_workers():
        return availability(case, not_in_product=subjects)


def notes_on_long_run(answer: Availability) -> Iterator[str]:
    """What may differ from point to point beside the figures."""
    yield f"yearly downtime uses {Basis.of(answer).rates_text}"
    down = listed(answer.failing, 3) if answer.failing else "nothing"
    yield f"{down} {'are' if answer.failing[1:] else 'is'} already down"
    if answer.product:
        yield f"overall downtime covers {listed([one.key for one in answer.product], 3)}"


def yearly_downtime_s(answer: Availability, name: str) -> tuple[float, str]:
    """The time a year that the subject *name* is down, and why it may be more. Raises LookupError.

    What fails without a fault is down all year, and the product with it.
    """
    rows = {Subject(row["kind"], row["subject"]).key: row for row in answer.availability.rows()}
    key = _key(name, [*rows, *answer.failing])
    if key not in rows or rows[key]["left_out"]:
        return YEAR_S, ""
    minutes, remarks = rows[key]["down_minutes"], [*answer.doubts]
    if key == PRODUCT and answer.not_in_product:
        remarks.insert(0, f"overall downtime excludes {listed(answer.not_in_product, 3)} (down in the baseline)")
    if (rows[key]["may_be_down_minutes"] or 0.0) > minutes:
        remarks.append("inferred dependencies may add downtime")
    return 60 * minutes, "; ".join(remarks)


def _key(name: str, keys: Collection[str]) -> str:
    """A subject needs its kind only where another has the same name: ``shop/cart``, ``path checkout``."""
    named = [name] if name in keys else [key for key in keys if key.endswith(f" {name}")]
    if not named:
        names = sorted({PRODUCT, *(key.rpartition(" ")[2] for key in keys)})
        raise LookupError(f"{name!r} is not a Service, path, consensus group or channel; {unknown_name(name, names)}")
    if named[1:]:
        raise LookupError(f"{name!r} is ambiguous; write {' or '.join(named)}")
    return named[0]
