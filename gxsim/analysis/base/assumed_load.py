"""Find the value of the Model that a result rests on, if that usage or rate was not measured.

A value counts as measured if its ``source`` starts with "measured", as it does for metrics and traces.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import NamedTuple

from gxsim.model.k8s.metrics import MEASURED, Usage
from gxsim.model.spec.ledger import Ledger
from gxsim.model.spec.model import Model, find_usage
from gxsim.model.spec.rates import write_rate
from gxsim.simulation.results.overloads import Basis, Resource, Shortage


class AssumedUnit(Enum):
    """The unit of the value of an ``Assumption``."""

    CPU_MILLI = auto()
    MEMORY_BYTES = auto()
    REQUESTS_PER_S = auto()
    WRITES_PER_S = auto()
    USERS = auto()


class Assumption(NamedTuple):
    """An unmeasured ``value``, its ``source``, and the ``assignment`` to a field of the Model that it comes from.

    ``subject`` is the workload or channel that the Model's entry names. It is empty for the total of all users.
    """

    quantity: AssumedUnit
    value: float
    assignment: str
    source: str
    subject: str = ""

    @property
    def basis(self) -> Basis:
        is_usage = self.quantity in (AssumedUnit.CPU_MILLI, AssumedUnit.MEMORY_BYTES)
        return Basis.ASSUMED_USAGE if is_usage else Basis.ASSUMED_RATE


@dataclass(frozen=True, slots=True)
class AssumedLoad:
    """The assumptions behind the ``requests``, the ``writes`` of each channel, and the usage. None means measured."""

    requests: Assumption | None = None
    writes: Mapping[str, Assumption | None] = field(default_factory=dict)
    usage: Sequence[Usage] = ()

    @property
    def has_usage(self) -> bool:
        """True if any usage is assumed."""
        return not all(usage.source.startswith(MEASURED) for usage in self.usage)

    def find_for_workload(self, workload: str, *, is_memory: bool = False) -> Assumption | None:
        """Return the assumed CPU or memory usage of *workload* (``namespace/name``)."""
        namespace, _, name = workload.partition("/")
        usage = find_usage(self.usage, namespace, name)
        if usage is None or usage.source.startswith(MEASURED):
            return None
        subject, entry = f"{namespace}/{usage.workload}", f"usage[{self.usage.index(usage)}]"
        if is_memory:
            assignment = f"{entry}.memory={usage.memory_bytes // 2**20}Mi"
            return Assumption(AssumedUnit.MEMORY_BYTES, usage.memory_bytes, assignment, usage.source, subject)
        assignment = f"{entry}.cpu={usage.cpu_milli}m"
        return Assumption(AssumedUnit.CPU_MILLI, usage.cpu_milli, assignment, usage.source, subject)

    def find_for_shortage(self, shortage: Shortage) -> Assumption | None:
        """Return the assumption behind the demand of an overload or a limit."""
        if shortage.resource is Resource.LEDGER:
            return self.writes.get(shortage.object.name)
        if shortage.basis in (Basis.ASSUMED_RATE, Basis.MEASURED_RATE):
            return self.requests
        return self.find_for_workload(str(shortage.subject), is_memory=shortage.resource.is_memory)


def find_assumed_load(model: Model) -> AssumedLoad:
    """Collect the unmeasured usage and rates of *model*."""
    requests = _find_assumed_requests(model)
    writes = {ledger.name: _find_assumed_writes(model, ledger, requests) for ledger in model.ledgers}
    return AssumedLoad(requests, writes, model.usage)


def _find_assumed_writes(model: Model, ledger: Ledger, requests: Assumption | None) -> Assumption | None:
    rate = write_rate(model, ledger)
    assignment = f"ledgers[{ledger.name}].rate={rate:g}"
    if ledger.rate is None:
        return Assumption(AssumedUnit.WRITES_PER_S, rate, assignment, requests.source) if requests else None
    if ledger.source.startswith(MEASURED):
        return None
    return Assumption(AssumedUnit.WRITES_PER_S, rate, assignment, ledger.source, ledger.name)


def _find_assumed_requests(model: Model) -> Assumption | None:
    assumed = [users for users in model.populations if users.trace is None and not users.source.startswith(MEASURED)]
    if not assumed:
        return None
    largest = max(assumed, key=lambda population: (population.rate, population.users))
    entry = f"populations[{largest.name}]"
    if largest.users:
        count = sum(users.users for users in assumed)
        return Assumption(AssumedUnit.USERS, count, f"{entry}.users={largest.users}", largest.source)
    rate = sum(users.rate for users in assumed)
    return Assumption(AssumedUnit.REQUESTS_PER_S, rate, f"{entry}.rate={largest.rate:g}", largest.source)
