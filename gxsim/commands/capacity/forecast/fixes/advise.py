"""Join the advice on the plan, the measured trends and the storage of a forecast."""

from gxsim.analysis.base.fix_table import Fix
from gxsim.commands.capacity.forecast.fixes.plan import advise_on_capacity
from gxsim.commands.capacity.forecast.fixes.storage import StorageAdviser
from gxsim.commands.capacity.forecast.fixes.subjects import disk_key, trend_key
from gxsim.commands.capacity.forecast.fixes.trends import advise_on_trends
from gxsim.commands.capacity.forecast.result import StorageForecast
from gxsim.loader.case import Case
from gxsim.model.k8s.cluster import Cluster
from gxsim.simulation.storage.measured_growth import MEASURED_DATA


def advise_on_forecast(result: StorageForecast, case: Case, cluster: Cluster) -> list[Fix]:
    """Return the advice of *result*, which is the forecast for *case* with the objects of *cluster*.

    A disk gets advice once: from its trend, unless it also has growth in the Model.
    """
    fixes = list(advise_on_capacity(result.capacity)) if result.capacity else []
    adviser = StorageAdviser(result, case, cluster)
    if result.trends is None:
        return [*fixes, *adviser.advise(())]
    measured = {disk_key(disk) for disk in result.levels.rows if set(disk.holds) <= {MEASURED_DATA}}
    fixes += adviser.advise(measured.intersection(map(trend_key, result.trends.warned)))
    needed_bytes = {disk_key(purchase.row): purchase.needed_bytes for purchase in result.purchases}
    advised = {subject for fix in fixes for subject in fix.subjects}
    return [*fixes, *advise_on_trends(result.trends, needed_bytes, advised)]
