"""Check a file of expected connections, one per line, against the network policies."""

import re
from collections.abc import Iterator, Sequence
from itertools import chain, product
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from gxsim.analysis.connectivity.one_connection import (
    ALLOWED,
    DENIED,
    NOT_IN_SNAPSHOT,
    Written,
    connection_of,
    in_terms_of,
    lacks_policies,
    read_ports,
    verdict_on,
)
from gxsim.analysis.connectivity.open_ports import Connections, is_proxied, matrix_of
from gxsim.analysis.connectivity.peers import Parties, Party
from gxsim.errors import ScenarioError
from gxsim.kube.netpol.connections import PortSet
from gxsim.loader.files.files import text_of
from gxsim.model.base.notes import UNKNOWN
from gxsim.model.base.table import Column, Joined, Table, TableSchema
from gxsim.util.units import listed

HOLDS, FAILS = "holds", "fails"
EXPECTED_CONNECTIONS = TableSchema(
    "expected_connections",
    "Result of each line in the --expect file",
    (
        Column("line", int, "Line number", "Line"),
        Column("expectation", str, "The line without its comment", "Expectation"),
        Column("comment", str, "Text after # on the line", "Comment"),
        Column("verdict", str, "holds, fails or unknown", "Verdict"),
        Column("pairs", int, "Number of source and target pairs that it covers", "Pairs"),
        Column("failing", int, "Number of pairs that fail or are unknown"),
        Column("why", str, "First such pair, and the reason", "Why"),
        Column("lacking", str, "Namespaces on the line that have no workload in the input"),
    ),
    given_by=("gxsim reach --expect",),
)
_NAMES = r"[^\s,]+(?:,\s*[^\s,]+)*"
_LINE = re.compile(rf"({_NAMES})\s+(<?->)\s+({_NAMES})(?:\s+on\s+(.+?))?\s+({ALLOWED}|{DENIED})")
_EXAMPLES = "'shop/web -> shop/cart on 8080 allowed' or 'shop/* <-> test/* denied'"


def expected_connections(connections: Connections, locations: Written, file: Path) -> Table:
    """Evaluate each line of *file*. Raises ScenarioError, with the line number, for invalid lines."""
    lines = ((number, *line.partition("#")[::2]) for number, line in enumerate(text_of(file).splitlines(), 1))
    rows = [
        {"line": number, "expectation": " ".join(text.split()), "comment": comment.strip()}
        | _verdict(connections, locations, text.strip(), f"{file}:{number}")
        for number, text, comment in lines
        if text.strip()
    ]
    if not rows:
        raise ScenarioError(str(file), f"expected lines such as {_EXAMPLES}, found none")
    return EXPECTED_CONNECTIONS.table(rows)


def _verdict(connections: Connections, locations: Written, text: str, where: str) -> dict[str, Any]:
    """Parse and evaluate one line, and return its result cells. *where* is its location, for errors."""
    if not (match := _LINE.fullmatch(text)):
        raise ScenarioError(where, f"expected a line such as {_EXAMPLES}, got {text!r:.80}")
    try:
        asked = read_ports(match[4]) if match[4] else None
    except ValueError as error:
        raise ScenarioError(where, str(error)) from None
    parties, patterns = connections.parties, [[name.strip() for name in match[side].split(",")] for side in (1, 3)]
    lacking = [*dict.fromkeys(filter(None, map(parties.lacking_namespace, chain(*patterns))))]
    left, right = (parties_matching(parties, side_patterns, where) for side_patterns in patterns)
    directions = [(left, right), (right, left)] if match[2] == "<->" and left != right else [(left, right)]
    row = _judged(connections, locations, directions, expected=match[5], asked=asked, where=where)
    if lacking and row["verdict"] == HOLDS:
        row |= {"verdict": UNKNOWN, "why": f"the input has no workload in {listed(lacking, len(lacking))}"}
    return row | {"lacking": Joined(tuple(lacking))}


def _judged(
    connections: Connections,
    locations: Written,
    directions: Sequence[tuple[Sequence[Party], Sequence[Party]]],
    *,
    expected: str,
    asked: PortSet | None,
    where: str,
) -> dict[str, Any]:
    """Check that every pair in *directions*, a list of (sources, targets), has the *expected* verdict."""
    pairs = sum(len(sources) * len(targets) for sources, targets in directions)
    if pairs and lacks_policies(connections.parties.state.cluster, [*chain(*directions[0])]):
        return {"verdict": UNKNOWN, "pairs": pairs, "failing": pairs, "why": NOT_IN_SNAPSHOT}
    groups = (
        group
        for sides in directions
        for group in pairs_by_verdict(connections, locations, sides, asked=asked, where=where)
    )
    wrong = sorted((group for group in groups if group.verdict != expected), key=lambda group: group.verdict == UNKNOWN)
    if not wrong:
        return {"verdict": HOLDS, "pairs": pairs, "failing": 0, "why": ""}
    _, source, target, ports, _ = wrong[0]
    first = connection_of(connections, locations, source=source, target=target, asked=ports)
    return {
        "verdict": UNKNOWN if first.verdict == UNKNOWN else FAILS,
        "pairs": pairs,
        "failing": sum(group.pairs for group in wrong),
        "why": f"{source.key} → {target.key} is {first.verdict}: {first.why}",
    }


def parties_matching(parties: Parties, patterns: Sequence[str], where: str) -> list[Party]:
    """List the distinct parties that *patterns* match, skipping patterns for namespaces that the input lacks."""
    matches = (
        party
        for pattern in patterns
        if not parties.lacking_namespace(pattern)
        for party in parties.matching(pattern, where)
    )
    return list({party.vertex: party for party in matches}.values())


class AlikePairs(NamedTuple):
    """A number of *pairs* that share a *verdict*. *source*, *target* and the ports *asked* are those of the first."""

    verdict: str
    source: Party
    target: Party
    asked: PortSet | None
    pairs: int


def pairs_by_verdict(
    connections: Connections,
    locations: Written,
    sides: tuple[Sequence[Party], Sequence[Party]],
    *,
    asked: PortSet | None,
    where: str,
) -> Iterator[AlikePairs]:
    """Evaluate all pairs of *sides* (sources, targets), grouped by verdict.

    Pod-to-pod pairs are evaluated as one matrix. Pairs that involve a Service or an external host are evaluated singly.
    """
    sources, targets = sides
    inside, direct = (
        [party for party in sources if not party.is_outside],
        [party for party in targets if not is_proxied(party)],
    )
    if inside and direct:
        codes, ports = matrix_of(connections.policies, inside, direct)
        for code, first, count in zip(*np.unique(codes, return_index=True, return_counts=True), strict=True):
            row, column = divmod(int(first), len(direct))
            yield AlikePairs(verdict_on(ports[code], asked), inside[row], direct[column], asked, int(count))
    from_outside = product((party for party in sources if party.is_outside), direct)
    for source, target in (*from_outside, *product(sources, filter(is_proxied, targets))):
        target_ports = in_terms_of(target, asked, locations, where)
        yield AlikePairs(verdict_on(connections.between(source, target), target_ports), source, target, target_ports, 1)
