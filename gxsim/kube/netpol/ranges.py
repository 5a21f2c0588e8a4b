"""Sets of ports and IP addresses, stored as the boundaries of their ranges."""

import ipaddress
import socket
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import lru_cache
from typing import Self

from gxsim.model.k8s.network_policy import LAST_PORT, PROTOCOLS

Edges = tuple[int, ...]

_PER_PROTOCOL = LAST_PORT + 1  # Port 0 is unused, so the ranges of two protocols never touch.
_FIRST_IPV6 = 2**33  # Offset above all IPv4 addresses.


@dataclass(frozen=True, slots=True)
class RangeSet:
    """A set of integers stored as sorted ``edges``, where each consecutive pair is a half-open range.

    It supports the set operators ``|``, ``&``, ``-``, ``<=`` and ``==``, and is falsy if empty.
    """

    edges: Edges = ()

    def __or__(self, other: Self) -> Self:
        return type(self)(_combined(self.edges, other.edges, (False, True, True, True)))

    def __and__(self, other: Self) -> Self:
        return type(self)(_combined(self.edges, other.edges, (False, False, False, True)))

    def __sub__(self, other: Self) -> Self:
        return type(self)(_combined(self.edges, other.edges, (False, True, False, False)))

    def __le__(self, other: Self) -> bool:
        return not self - other

    def __bool__(self) -> bool:
        return bool(self.edges)

    @classmethod
    def union(cls, parts: Iterable[Self]) -> Self:
        """Return the union of *parts*."""
        edges: list[int] = []
        for start, stop in sorted(span for part in parts for span in part.spans()):
            if edges and start <= edges[-1]:
                edges[-1] = max(edges[-1], stop)
            else:
                edges += start, stop
        return cls(tuple(edges))

    def spans(self) -> Iterator[tuple[int, int]]:
        """Return an iterator over the (start, exclusive end) of each range."""
        return zip(self.edges[::2], self.edges[1::2], strict=True)


@lru_cache(maxsize=16_384)
def _combined(left: Edges, right: Edges, keeps: tuple[bool, bool, bool, bool]) -> Edges:
    """Combine two edge lists. *keeps* says whether to keep values in neither, only *left*, only *right*, and both."""
    edges: list[int] = []
    for edge in sorted({*left, *right}):
        if keeps[bisect_right(left, edge) % 2 + 2 * (bisect_right(right, edge) % 2)] != len(edges) % 2:
            edges.append(edge)
    return tuple(edges)


class PortSet(RangeSet):
    """A set of TCP, UDP and SCTP ports, printed as ``TCP 80,443,8000-8080; UDP 53``, ``all`` or ``none``."""

    __slots__ = ()

    @classmethod
    def of(cls, protocol: str, first: int | None = None, last: int | None = None) -> PortSet:
        """Create the set of ports from *first* to *last*, of only *first*, or of all ports by default.

        An empty *protocol* means all three protocols.
        """
        if not protocol:
            return cls.union(cls.of(name, first, last) for name in PROTOCOLS)
        base = PROTOCOLS.index(protocol) * _PER_PROTOCOL
        return cls((base + (first or 1), base + (last or first or LAST_PORT) + 1))

    def has(self, port: int | None, protocol: str = "TCP") -> bool:
        """Return True if the set contains *port*, or any port of *protocol* if *port* is None."""
        if port and protocol:
            return bisect_right(self.edges, PROTOCOLS.index(protocol) * _PER_PROTOCOL + port) % 2 == 1
        return bool(self & PortSet.of(protocol, port))

    def ranges(self) -> list[tuple[str, int, int]]:
        """Return the (protocol, first port, last port) of each range."""
        return [
            (PROTOCOLS[start // _PER_PROTOCOL], start % _PER_PROTOCOL, (stop - 1) % _PER_PROTOCOL)
            for start, stop in self.spans()
        ]

    def __str__(self) -> str:
        if self == ALL_PORTS:
            return "all"
        written: dict[str, list[str]] = {}
        for protocol, first, last in self.ranges():
            written.setdefault(protocol, []).append(str(first) if first == last else f"{first}-{last}")
        return "; ".join(f"{protocol} {','.join(ports)}" for protocol, ports in written.items()) or "none"


NO_PORTS, ALL_PORTS = PortSet(), PortSet.of("")


class Addresses(RangeSet):
    """A set of IPv4 and IPv6 addresses."""

    __slots__ = ()

    @classmethod
    def parse(cls, written: str) -> Addresses:
        """Parse an IP, a CIDR or a ``first-last`` range. Any other text, such as a host name, gives an empty set."""
        with suppress(OSError, ValueError):  # A fast path for single IPv4 addresses, ten times quicker than ipaddress.
            number = int.from_bytes(socket.inet_pton(socket.AF_INET, written))
            return cls((number, number + 1))
        first, _, last = written.partition("-")
        try:
            low, high = (ipaddress.ip_network(part, strict=False) for part in (first, last or first))
        except ValueError:
            return cls()
        base = _FIRST_IPV6 if low.version == 6 else 0
        edges = base + int(low.network_address), base + int(high.broadcast_address) + 1
        return cls(edges if low.version == high.version and edges[0] < edges[1] else ())

    def widened(self, cuts: Sequence[int]) -> Addresses:
        """Extend each range outward to the nearest of the sorted *cuts*, which must enclose all ranges."""
        spans = ((cuts[bisect_right(cuts, start) - 1], cuts[bisect_left(cuts, stop)]) for start, stop in self.spans())
        return Addresses.union(map(Addresses, spans))

    def texts(self) -> list[str]:
        """Format each range as ``first-last``."""
        return [f"{_address(start)}-{_address(stop - 1)}" for start, stop in self.spans()]


def _address(number: int) -> ipaddress.IPv4Address | ipaddress.IPv6Address:
    """Convert a member of an ``Addresses`` set, in which IPv6 is offset above IPv4, to an IP address."""
    return ipaddress.IPv4Address(number) if number < _FIRST_IPV6 else ipaddress.IPv6Address(number - _FIRST_IPV6)


IPV4, IPV6 = Addresses.parse("0.0.0.0/0"), Addresses.parse("::/0")
