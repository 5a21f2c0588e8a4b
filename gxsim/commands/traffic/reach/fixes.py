"""The advice of ``gxsim reach``."""

import json
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.analysis.inputs.connectivity.connection import ConnectionResult
from gxsim.analysis.inputs.connectivity.expected_connections import FAILS, ExpectedConnectionRow
from gxsim.model.base.table import Table
from gxsim.util.sentences import Command, Option, Sentence, gxsim_command
from gxsim.util.units import listed, plural

# The subjects of the fixes.
CONNECTION, DNS_LOOKUPS, MISSING_POLICIES, MISSING_OBJECTS = "connection", "dns", "policies", "objects"
EXPECTATIONS = "expectations"


def find_fixes(
    connection: ConnectionResult | None,
    expected: Table[ExpectedConnectionRow] | None,
    without_dns: Sequence[str],
    *,
    is_known: bool,
) -> Iterator[Fix]:
    """Yield the input that is missing, and what would allow a denied connection or DNS lookup.

    The arguments are the attributes of a ``ReachResult``.
    """
    if expected is not None and (names := list_missing_objects(expected)):
        text = Sentence(f"Add the manifests of {listed(names)} with ", Option("-f"), ".")
        yield Fix(Label.NEEDS, text, (MISSING_OBJECTS,))
    if expected is not None and any(line.verdict == FAILS for line in expected.records()):
        action = "Change the NetworkPolicies so that the expectation holds, or correct it if it is out of date."
        yield Fix(Label.TO_DO, action, (EXPECTATIONS,))
    if not is_known:
        text = Sentence("Run ", gxsim_command("snapshot"), " with permission to list NetworkPolicies.")
        yield Fix(Label.NEEDS, text, (MISSING_POLICIES,))
    if connection and connection.patch:
        yield _allow_connection(connection.patch)
    if without_dns:
        action = f"Allow egress from {listed(without_dns, 3)} to the cluster DNS pods on port 53, for UDP and TCP."
        yield Fix(Label.TO_DO, action, (DNS_LOOKUPS,))


def list_missing_objects(expected: Table[ExpectedConnectionRow]) -> list[str]:
    """Return the names in the table ``expected_connections`` that the input lacks."""
    return list(dict.fromkeys(name for line in expected.records() for name in line.lacking.items))


def _allow_connection(policies: Sequence[Mapping[str, Any]]) -> Fix:
    noun = plural(len(policies), "NetworkPolicy", "NetworkPolicies")
    names = listed([policy["metadata"]["name"] for policy in policies])
    commands = tuple(Command("kubectl", ("apply", "-f", "-"), stdin=json.dumps(policy)) for policy in policies)
    text = f"If this connection is intended, apply the new {noun} {names}."
    return Fix(Label.TO_DO, text, (CONNECTION,), commands=commands)
