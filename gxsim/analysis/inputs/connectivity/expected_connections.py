"""Check a file of expected connections, one per line, against the network policies."""

import re
from collections.abc import Iterator, Sequence
from itertools import chain, product
from pathlib import Path
from typing import Annotated, NamedTuple

import numpy as np

from gxsim.analysis.inputs.connectivity.connection import (
    ALLOWED,
    DENIED,
    NOT_IN_SNAPSHOT,
    evaluate_connection,
    lacks_policies,
    parse_ports,
    port_verdict,
    to_service_ports,
)
from gxsim.analysis.inputs.connectivity.open_ports import ConnectionEvaluator, is_proxied, pod_port_matrix
from gxsim.analysis.inputs.connectivity.peers import ConnectionPeer, ConnectionPeers
from gxsim.errors import ScenarioError
from gxsim.kube.netpol.connections import PortSet
from gxsim.loader.files.files import read_text_file
from gxsim.loader.source_locations import SourceLocations
from gxsim.model.base.notes import UNKNOWN
from gxsim.model.base.table import Joined, Row, Table, TableSchema
from gxsim.util.units import listed

HOLDS, FAILS = "holds", "fails"


class ExpectedConnectionRow(Row, frozen=True):
    """Result of each line in the --expect file."""

    line: Annotated[int, "Line number", "Line"]
    expectation: Annotated[str, "The line without its comment", "Expectation"]
    comment: Annotated[str, "Text after # on the line", "Comment"]
    verdict: Annotated[str, "holds, fails or unknown", "Verdict"]
    pairs: Annotated[int, "Number of source and target pairs that it covers", "Pairs"]
    failing: Annotated[int, "Number of pairs that fail or are unknown"]
    why: Annotated[str, "First such pair, and the reason", "Why"]
    lacking: Annotated[Joined, "Namespaces on the line that have no workload in the input"]


EXPECTED_CONNECTIONS = TableSchema.of(ExpectedConnectionRow, "expected_connections", given_by=("gxsim reach --expect",))
_NAMES = r"[^\s,]+(?:,\s*[^\s,]+)*"
_LINE = re.compile(rf"({_NAMES})\s+(<?->)\s+({_NAMES})(?:\s+on\s+(.+?))?\s+({ALLOWED}|{DENIED})")
_EXAMPLES = "'shop/web -> shop/cart on 8080 allowed' or 'shop/* <-> test/* denied'"


class _LineOutcome(NamedTuple):
    verdict: str
    pairs: int
    failing: int
    why: str
    lacking: Joined = Joined()


def check_expected_connections(
    connections: ConnectionEvaluator, locations: SourceLocations, file: Path
) -> Table[ExpectedConnectionRow]:
    """Evaluate each line of *file*. Raises ScenarioError, with the line number, for invalid lines."""
    lines = ((number, *line.partition("#")[::2]) for number, line in enumerate(read_text_file(file).splitlines(), 1))
    rows = [
        ExpectedConnectionRow(
            line=number,
            expectation=" ".join(text.split()),
            comment=comment.strip(),
            **_check_line(connections, locations, text.strip(), f"{file}:{number}")._asdict(),
        )
        for number, text, comment in lines
        if text.strip()
    ]
    if not rows:
        raise ScenarioError(str(file), f"expected lines such as {_EXAMPLES}, found none")
    return EXPECTED_CONNECTIONS.build(rows)


def _check_line(connections: ConnectionEvaluator, locations: SourceLocations, text: str, where: str) -> _LineOutcome:
    """Parse and evaluate one line, and return its result cells. *where* is its location, for errors."""
    if not (match := _LINE.fullmatch(text)):
        raise ScenarioError(where, f"expected a line such as {_EXAMPLES}, got {text!r:.80}")
    try:
        asked = parse_ports(match[4]) if match[4] else None
    except ValueError as error:
        raise ScenarioError(where, str(error)) from None
    parties, patterns = connections.parties, [[name.strip() for name in match[side].split(",")] for side in (1, 3)]
    lacking = [*dict.fromkeys(filter(None, map(parties.lacking_namespace, chain(*patterns))))]
    left, right = (match_peers(parties, side_patterns, where) for side_patterns in patterns)
    directions = [(left, right), (right, left)] if match[2] == "<->" and left != right else [(left, right)]
    outcome = _check_pairs(connections, locations, directions, expected=match[5], asked=asked, where=where)
    if lacking and outcome.verdict == HOLDS:
        outcome = outcome._replace(verdict=UNKNOWN, why=f"the input has no workload in {listed(lacking, len(lacking))}")
    return outcome._replace(lacking=Joined(tuple(lacking)))


def _check_pairs(
    connections: ConnectionEvaluator,
    locations: SourceLocations,
    directions: Sequence[tuple[Sequence[ConnectionPeer], Sequence[ConnectionPeer]]],
    *,
    expected: str,
    asked: PortSet | None,
    where: str,
) -> _LineOutcome:
    """Check that every pair of source and target has the *expected* verdict, and return the result cells.

    *directions* is a list of (sources, targets). *asked* holds the ports to test, or None for any port. *where* locates
    the line in errors.
    """
    pairs = sum(len(sources) * len(targets) for sources, targets in directions)
    if pairs and lacks_policies(connections.parties.state.cluster, [*chain(*directions[0])]):
        return _LineOutcome(UNKNOWN, pairs, failing=pairs, why=NOT_IN_SNAPSHOT)
    groups = (*pairs_by_verdict(connections, locations, sides, asked=asked, where=where) for sides in directions)
    wrong = sorted((group for group in groups if group.verdict != expected), key=lambda group: group.verdict == UNKNOWN)
    if not wrong:
        return _LineOutcome(HOLDS, pairs, failing=0, why="")
    _, source, target, ports, _ = wrong[0]
    first = evaluate_connection(connections, locations, source=source, target=target, asked=ports)
    return _LineOutcome(
        verdict=UNKNOWN if first.verdict == UNKNOWN else FAILS,
        pairs=pairs,
        failing=sum(group.pairs for group in wrong),
        why=f"{source.key} → {target.key} is {first.verdict}: {first.why}",
    )


def match_peers(parties: ConnectionPeers, patterns: Sequence[str], where: str) -> list[ConnectionPeer]:
    """List the distinct peers that *patterns* match, skipping patterns for namespaces that the input lacks.

    *where* locates the patterns in errors.
    """
    matches = (*parties.matching(pattern, where) for pattern in patterns if not parties.lacking_namespace(pattern))
    return list({party.vertex: party for party in matches}.values())


class PairGroup(NamedTuple):
    """A number of *pairs* that share a *verdict*. *source*, *target* and the ports *asked* are those of the first."""

    verdict: str
    source: ConnectionPeer
    target: ConnectionPeer
    asked: PortSet | None
    pairs: int


def pairs_by_verdict(
    connections: ConnectionEvaluator,
    locations: SourceLocations,
    sides: tuple[Sequence[ConnectionPeer], Sequence[ConnectionPeer]],
    *,
    asked: PortSet | None,
    where: str,
) -> Iterator[PairGroup]:
    """Evaluate all pairs of *sides* (sources, targets), grouped by verdict.

    Pod-to-pod pairs are evaluated as one matrix. Pairs that involve a Service or an external host are evaluated singly.
    """
    sources, targets = sides
    inside = [party for party in sources if not party.is_outside]
    direct = [party for party in targets if not is_proxied(party)]
    if inside and direct:
        codes, ports = pod_port_matrix(connections.policies, inside, direct)
        for code, first, count in zip(*np.unique(codes, return_index=True, return_counts=True), strict=True):
            row, column = divmod(int(first), len(direct))
            yield PairGroup(port_verdict(ports[code], asked), inside[row], direct[column], asked, int(count))
    from_outside = product((party for party in sources if party.is_outside), direct)
    for source, target in (*from_outside, *product(sources, filter(is_proxied, targets))):
        target_ports = to_service_ports(target, asked, locations, where)
        yield PairGroup(
            port_verdict(connections.between(source, target), target_ports), source, target, target_ports, 1
        )
