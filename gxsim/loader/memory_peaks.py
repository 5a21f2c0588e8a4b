"""The most memory that a pod of each workload had in the series of usage."""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from gxsim.loader.documents import Document
from gxsim.loader.pod_workloads import PodNames
from gxsim.loader.usage_series import MEMORY, USAGE_SERIES, Series, UsageFile, joined
from gxsim.loader.workload_usage import sampled_usage
from gxsim.model.cluster import Cluster


def memory_peaks(cluster: Cluster, documents: Sequence[Document]) -> dict[str, int]:
    """Bytes by ``namespace/name`` of the workload; pods that are gone count, and each container at its own peak."""
    files = (one for one in documents if one.kind == USAGE_SERIES and isinstance(one.value.get("usage"), UsageFile))
    usage = sampled_usage(cluster, [*map(_at_peaks, files)], [])
    names, found = PodNames(cluster), defaultdict[str, list[float]](list)
    for workload, amounts in usage.workloads.items():
        found[workload].append(amounts[MEMORY])
    for key, amounts in usage.pods.items():
        namespace, _, pod = key.partition("/")
        for workload in names.of_pod(pod)[namespace]:
            found[workload].append(amounts[MEMORY])
    return {workload: round(max(peaks)) for workload, peaks in found.items()}


def _at_peaks(document: Document) -> Document:
    """*document* with only its series of memory, each at its peak all the time."""

    def at_peak(series: Series) -> Series:
        times_s, values = joined([series])
        return series._replace(times_s=times_s, values=np.full_like(values, values.max(initial=0)))

    file: UsageFile = document.value["usage"]
    series = [at_peak(one) for one in file.series if one.resource == MEMORY]
    return Document({**document.value, "usage": replace(file, series=series)}, document.file)
