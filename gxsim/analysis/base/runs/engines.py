"""Send runs to a Dask cluster. Dask is optional and slow to import, so only ``dask_cluster`` imports it."""

import pickle
import threading
import zlib
from collections.abc import Callable, Generator, Sequence
from contextlib import closing
from functools import lru_cache
from typing import TYPE_CHECKING, Any

from gxsim.analysis.base.runs.remote_tasks import check_build
from gxsim.errors import Argument, ScenarioError
from gxsim.util.lost_result import Arrival, Lost
lazy from gxsim.util.process_pool import pack_function, unpack_function

if TYPE_CHECKING:
    from gxsim.analysis.base.runs.dask_cluster import DaskCluster

_RUN_LOCK = threading.Lock()  # the threads of a worker share one function, and its caches


def connect_dask(payload: bytes, dask: str) -> DaskCluster:
    """Return a ``DaskCluster`` for the scheduler at the address *dask*. Raise ScenarioError if Dask is missing."""
    try:
        from gxsim.analysis.base.runs.dask_cluster import DaskCluster
    except ModuleNotFoundError:
        raise ScenarioError(Argument("dask", dask), "requires the Dask client: pip install distributed") from None
    return DaskCluster(payload, dask, call_in_worker)


def check_dask(address: str) -> None:
    """Raise ScenarioError unless a Dask scheduler answers at *address*."""
    connect_dask(b"", address).close()


def map_on_dask[Item, Result](
    function: Callable[[Item], Result], items: Sequence[Item], address: str
) -> Generator[Arrival[Result]]:
    """Yield ``function(item)`` for each item as it arrives. Each worker at *address* unpickles *function* once."""
    payload = zlib.compress(pack_function(function), level=1)
    packed = list(map(pickle.dumps, items))  # the scheduler may lack gxsim
    with closing(connect_dask(payload, address)) as cluster, closing(cluster.call(packed)) as outcomes:
        for index, outcome in outcomes:
            yield index, Lost.RESULT if outcome is None else pickle.loads(outcome)


def call_in_worker(code: str, payload: bytes, item: bytes) -> bytes | None:
    """Return the pickled result of the function in *payload* for *item*, or None if it meets an error."""
    check_build(code)
    with _RUN_LOCK:
        function = _unpack(payload)
        try:
            result = function(pickle.loads(item))
        except Exception:
            return None
    return pickle.dumps(result)


@lru_cache(maxsize=1)
def _unpack(payload: bytes) -> Callable[[Any], Any]:
    return unpack_function(zlib.decompress(payload))
