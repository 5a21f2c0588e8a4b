"""The costs of a Fabric 2 peer, fitted to published benchmarks, and the work that they imply for a ledger.

``benchmarks/fit_ledger.py`` produces the constants. ``near_spread`` is the 95% quantile of the fit's error in capacity.
``far_spread`` is the same quantile for a source that is held out of the fit.

The fit has these weaknesses:

- Most rows come from one machine, and the form of the model was chosen with all sources in view.
- Latencies at light load, measured on Fabric 1.0 only, are 20 to 33% too low.
- Throughput for peers with few CPUs rests on one laptop whose CPU count is assumed.
- For 64 kB values, capacity is uncertain by a factor of 1.7, because those rows shared a machine with the load
  generator.
- The CPU use of CouchDB is weakly determined, which matters if it has a low limit.
"""

from dataclasses import dataclass

from gxsim.model.spec.ledger import CACHED, COUCHDB, Ledger


@dataclass(frozen=True, slots=True, kw_only=True)
class FittedCosts:
    """Peer costs in seconds of one logical CPU, per transaction unless the name says block.

    Per-byte costs apply to the whole transaction, and for CouchDB to its values only. The spreads are factors by which
    a network's costs may differ: ``near_spread`` if it resembles the benchmarks, otherwise ``far_spread``.
    """

    endorse_s: float
    endorse_s_per_byte: float
    validate_s: float
    validate_s_per_endorsement: float
    validate_s_per_byte: float
    commit_s: float
    commit_s_per_key: float
    commit_s_per_byte: float
    couchdb_s: float  # in addition to goleveldb
    couchdb_s_per_key: float
    couchdb_s_per_byte: float
    couchdb_block_s: float
    couchdb_cpus: float  # CPUs that CouchDB keeps busy; with fewer it is slower
    block_s: float  # with an SSD
    cached_block_s: float  # with a write cache in front of the disk
    near_spread: float
    far_spread: float


FITTED = FittedCosts(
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


ENVELOPE_BYTES = 4096  # a transaction without values: certificates and signatures, which CouchDB does not store


@dataclass(frozen=True, slots=True, kw_only=True)
class PeerWork:
    """A peer's time per transaction to endorse, validate (in parallel), commit (serially) and write to CouchDB.

    ``configured_s`` is a serial time from the Model that replaces the last three. ``block_s`` is the time per block.
    """

    endorse_s: float
    validate_s: float = 0.0
    commit_s: float = 0.0
    database_s: float = 0.0
    configured_s: float = 0.0
    block_s: float


def compute_peer_work(ledger: Ledger, fitted: FittedCosts, scale: float) -> PeerWork:
    """Compute a peer's work for *ledger* from its configured costs, or else from the *fitted* costs times *scale*."""
    costs, size_bytes, keys = ledger.costs, ledger.costs.transaction_bytes, ledger.keys_written
    has_couchdb = ledger.state_database == COUCHDB
    endorse_s = scale * (fitted.endorse_s + fitted.endorse_s_per_byte * size_bytes)
    if costs.block_s is None:
        disk_s = fitted.cached_block_s if ledger.peer_disk == CACHED else fitted.block_s
        block_s = scale * (disk_s + fitted.couchdb_block_s if has_couchdb else disk_s)
    else:
        block_s = costs.block_s
    if costs.commit_s is not None:
        return PeerWork(endorse_s=endorse_s, configured_s=costs.commit_s, block_s=block_s)
    signatures_s = fitted.validate_s + fitted.validate_s_per_endorsement * ledger.endorsements
    value_bytes = max(0, size_bytes - ENVELOPE_BYTES)
    couchdb_s = fitted.couchdb_s + fitted.couchdb_s_per_key * keys + fitted.couchdb_s_per_byte * value_bytes
    return PeerWork(
        endorse_s=endorse_s,
        validate_s=scale * (signatures_s + fitted.validate_s_per_byte * size_bytes),
        commit_s=scale * (fitted.commit_s + fitted.commit_s_per_key * keys + fitted.commit_s_per_byte * size_bytes),
        database_s=scale * couchdb_s if has_couchdb else 0.0,
        block_s=block_s,
    )
