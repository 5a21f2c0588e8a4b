"""The costs of a peer of Fabric 2 as fitted to published measurements; ``benchmarks/fit_ledger.py`` gives them."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class Fitted:
    """Seconds of one logical CPU for a transaction, unless the name says block; bytes are those of the transaction.

    For CouchDB they are those of its values alone. The spreads are factors by which the costs of a network may be
    higher or lower: of one that is like those measured, and of one that is not.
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
    couchdb_cpus: float  # that it keeps busy meanwhile; with fewer it takes longer
    block_s: float  # with an SSD
    cached_block_s: float  # with a write cache before it
    near_spread: float
    far_spread: float


FITTED = Fitted(
    endorse_s=0.00141,
    endorse_s_per_byte=5.11e-08,
    validate_s=0.000489,
    validate_s_per_endorsement=0.000411,
    validate_s_per_byte=2.73e-08,
    commit_s=0.000217,
    commit_s_per_key=3.23e-05,
    commit_s_per_byte=1.59e-08,
    couchdb_s=0.000364,
    couchdb_s_per_key=0.000694,
    couchdb_s_per_byte=4.15e-08,
    couchdb_block_s=0.0236,
    couchdb_cpus=3.53,
    block_s=0.00476,
    cached_block_s=0.000869,
    near_spread=1.5,
    far_spread=2.1,
)
