"""The costs of a peer of Fabric 2 as fitted to published measurements; ``benchmarks/fit_ledger.py`` gives them."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class Fitted:
    """Seconds of one logical CPU for a transaction, unless the name says block; bytes are those of the transaction.

    The spreads are factors by which the costs of a network may be higher or lower: of one that is like those measured,
    and of one that is not.
    """

    endorse_s: float
    endorse_s_per_byte: float
    validate_s: float
    validate_s_per_endorsement: float
    validate_s_per_byte: float
    commit_s: float
    commit_s_per_key: float
    commit_s_per_byte: float
    couchdb_s: float  # what CouchDB takes longer than goleveldb
    couchdb_s_per_key: float
    couchdb_s_per_byte: float
    couchdb_block_s: float
    block_s: float  # with an SSD
    cached_block_s: float  # with a write cache before it
    near_spread: float
    far_spread: float


FITTED = Fitted(
    endorse_s=1.5e-3,
    endorse_s_per_byte=5e-8,
    validate_s=6e-4,
    validate_s_per_endorsement=4e-4,
    validate_s_per_byte=3e-8,
    commit_s=1.5e-4,
    commit_s_per_key=3e-5,
    commit_s_per_byte=2e-8,
    couchdb_s=3e-4,
    couchdb_s_per_key=4e-4,
    couchdb_s_per_byte=6e-8,
    couchdb_block_s=2e-2,
    block_s=6e-3,
    cached_block_s=1e-3,
    near_spread=1.3,
    far_spread=2.0,
)
