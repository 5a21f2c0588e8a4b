"""Volume claims: how much they ask for, and of which kind of storage."""

from fnmatch import fnmatchcase

from gxsim.loader.fields import unknown_name
from gxsim.state import Owner
from gxsim.statements.measure import Measure, Measured, not_measured
from gxsim.statements.quantities import BYTES
from gxsim.statements.subject import Subject
from gxsim.storage.places import AskedClaim, asked_claims, places
from gxsim.storage.statements import counted_claims
from gxsim.units import human_bytes, listed


def _asked(subject: Subject) -> dict[str, AskedClaim]:
    return asked_claims(subject.placed.state)


def _workloads(subject: Subject) -> set[str]:
    """As ``namespace/name``; a claim that no pod uses is of a workload without a name."""
    state = subject.placed.state
    owners = (*map(Owner.of, state.cluster.workloads), *state.owners)
    users = {f"{claim.namespace}/{claim.workload}" for claim in subject.once(_asked).values()}
    return users | {f"{owner.namespace}/{owner.name}" for owner in owners}


def workloads_of(subject: Subject, patterns: str) -> set[str]:
    """The workloads that match any of the *patterns*; raises ValueError for one that matches none."""
    known, found = subject.once(_workloads), set()
    for pattern in patterns.split():
        if not (own := {name for name in known if fnmatchcase(name, pattern)}) and pattern != "*":
            raise ValueError(f"no workload matches {pattern!r}; {unknown_name(pattern, sorted(known))}")
        found |= own
    return found


def claims_of(subject: Subject, patterns: str, node: str = "") -> dict[str, AskedClaim]:
    """The claims that these workloads ask for, by their keys; with a *node*, those on its disk."""
    state, workloads = subject.placed.state, workloads_of(subject, patterns)
    claims = {key: own for key, own in subject.once(_asked).items() if f"{own.namespace}/{own.workload}" in workloads}
    if not node:
        return claims
    if node not in (names := [own.name for own in state.nodes]):
        raise ValueError(f"no node is named {node!r}; {unknown_name(node, names)}")
    held = {place.claim for place in places(state) if place.node_name(state) == node}
    return {key: own for key, own in claims.items() if key in held}


def _without_size(claims: dict[str, AskedClaim]) -> Measured | None:
    keys = sorted(key for key, claim in claims.items() if not claim.size_bytes)
    return not_measured(f"The input has no size for {listed(keys, 2)}.", lacking="the claims' sizes") if keys else None


def _claimed(subject: Subject, patterns: str, node: str = "") -> Measured:
    claims = claims_of(subject, patterns, node)
    total, where = sum(claim.size_bytes for claim in claims.values()), f" on {node}" * bool(node)
    refused = sum(key not in subject.placed.state.storage.claims for key in claims)
    evidence = f"The claims{where} are {counted_claims([*claims.values()])} = {human_bytes(total)}"
    evidence += f"; {refused} of them are asked for and not made." if refused else "."
    return _without_size(claims) or Measured(
        value=total,
        evidence=evidence if claims else f"No volume claim of {patterns} is in the input{where}.",
        command=subject.command("forecast"),
    )


def _claim_size(subject: Subject, patterns: str) -> Measured:
    claims = claims_of(subject, patterns)
    sizes = [claim.size_bytes for claim in claims.values()] or [0]
    return _without_size(claims) or Measured(
        value=(min(sizes), max(sizes)),
        of_each=True,
        evidence=f"The claims of {patterns} are {counted_claims([*claims.values()]) or 'none'}.",
        command=subject.command("forecast"),
    )


MEASURES = {
    "claimed": Measure(
        BYTES,
        ("PODS", "[NODE]"),
        "Sum of the volume claims that these workloads ask for, admitted or not; with NODE, of those on its disk",
        _claimed,
    ),
    "claim_size": Measure(BYTES, ("PODS",), "Size of each volume claim of these workloads", _claim_size),
}
