"""The process in which the explorer confirms a verdict while the notebook stays responsive.

A thread would share the caches of the cluster and the settings of matplotlib with other cells, and cannot be stopped.
"""

import os
import pickle
from concurrent.futures import Future
from functools import cached_property, lru_cache, partial

from joblib.externals.loky import ProcessPoolExecutor
from joblib.externals.loky.backend.reduction import dumps

from gxsim.notebook.explorer_variants import Settings, Variants, Verdicts
from gxsim.notebook.explorer_views import ExplorerPage, build_page
from gxsim.util.process_pool import exit_with_parent, without_ctrl_c
lazy from gxsim import Cluster

IDLE_TIMEOUT_S = 600  # after which the process ends and frees its memory; the next page starts another


class ExplorerWorker:
    """Builds one page at a time on its own copy of *cluster*, and remembers the answers behind them."""

    def __init__(self, cluster: Cluster):
        self._cluster = cluster
        self._pool: ProcessPoolExecutor | None = None
        self._last: Future[ExplorerPage] | None = None

    def start(self, view: str, settings: Settings, verdicts: Verdicts) -> Future[ExplorerPage]:
        """Start on the page of *view*, and give up any earlier one. The known *verdicts* are not computed again."""
        self.cancel()
        build = partial(_build_page, os.getpid(), self._packed, view, settings, dict(verdicts))
        with without_ctrl_c():
            self._pool = self._pool or ProcessPoolExecutor(1, timeout=IDLE_TIMEOUT_S)
            future: Future[ExplorerPage] = self._pool.submit(build)
        self._last = future
        return future

    def cancel(self) -> None:
        """End the process unless it has finished its page, so that it takes no time from the next move."""
        if self._pool and self._last and (not self._last.done() or self._last.exception()):
            self._pool.shutdown(wait=False, kill_workers=True)
            self._pool = self._last = None

    @cached_property
    def _packed(self) -> bytes:
        return bytes(dumps(self._cluster))


def _build_page(parent: int, packed: bytes, view: str, settings: Settings, verdicts: Verdicts) -> ExplorerPage:
    exit_with_parent(parent)
    variants = _unpack(packed)
    variants.verdicts |= verdicts
    return build_page(variants, view, settings)._replace(verdicts=variants.verdicts)


@lru_cache(maxsize=1)
def _unpack(packed: bytes) -> Variants:
    return Variants(pickle.loads(packed))  # from the parent process
