"""The interface of plugin data that is updated incrementally as pods are bound and removed."""

from abc import ABC, abstractmethod
from collections.abc import Iterable


class PodCounts(ABC):
    """Plugin data that is updated incrementally as pods are bound and removed."""

    __slots__ = ()

    @property
    @abstractmethod
    def inert(self) -> bool:
        """True if no known pod affects the counts."""

    @property
    def filters(self) -> bool:
        """True if some pod can affect which nodes pass, rather than only their scores."""
        return not self.inert

    @abstractmethod
    def catch_up(self) -> None:
        """Count the pods that were bound or removed since the last call."""

    @abstractmethod
    def counted_signatures(self) -> Iterable[int]:
        """Return the signatures whose pods affect the counts."""

    @abstractmethod
    def suppose(self, signature: int, node: int, sign: int) -> None:
        """Hypothetically add (*sign* +1) or remove (-1) a pod on *node*. Undo it with the opposite sign."""
