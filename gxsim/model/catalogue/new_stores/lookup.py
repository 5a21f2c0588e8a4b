"""Find the store that the field ``becomes`` of a remedy stands for."""

from functools import partial

from gxsim.model.catalogue.new_stores import operated, redis_ha
from gxsim.model.catalogue.new_stores.base import (
    RESTRICTED_CONTAINER,
    RESTRICTED_POD,
    SIDECAR_RESOURCES,
    NewStore,
    StoreOrder,
    StoreProduct,
    build_workload,
    without_empty,
)
from gxsim.model.k8s import remedy_entry as entries
from gxsim.model.k8s.remedy_entry import RemedyEntry, RemedyStandIn

PRODUCTS = {  # by the resource or the chart
    entries.POSTGRES_CLUSTER: operated.POSTGRES,
    entries.MARIADB_RESOURCE: operated.MARIADB,
    entries.MONGODB_RESOURCE: operated.MONGODB,
    entries.RABBITMQ_CLUSTER: operated.RABBITMQ,
    entries.REDIS_CHART: redis_ha.REDIS,
}
OLD_PORT = 0  # of a product that clients call on the same port as the old store


def find_product(entry: RemedyEntry) -> StoreProduct | None:
    """Return the store that *entry* installs beside the old one, or None if it keeps the old pods."""
    stand_in = entry.becomes
    if stand_in is None or not stand_in.replaces_pods:
        return None
    product = PRODUCTS.get(stand_in.resource or stand_in.chart)
    return product or StoreProduct(partial(_build_preview, stand_in), OLD_PORT)


def _build_preview(stand_in: RemedyStandIn, order: StoreOrder) -> NewStore:
    """Return a store of which gxsim knows only the images. The remedy's action says how to install it."""
    labels = {"app.kubernetes.io/instance": order.name}
    env = [{"name": name, "value": value} for name, value in stand_in.env.items()]
    containers = []
    for index, image in enumerate(stand_in.images):
        container = {"name": f"container-{index}", "image": image, "env": env, "securityContext": RESTRICTED_CONTAINER}
        containers.append(without_empty(container | {"resources": SIDECAR_RESOURCES if index else order.resources}))
    claims = [order.build_claim_template("data")] if order.size else []
    if claims:
        containers[0]["volumeMounts"] = [{"name": "data", "mountPath": "/data"}]
    pod = order.build_placement(labels) | {"securityContext": RESTRICTED_POD, "containers": containers}
    spec = {"serviceName": order.name, "podManagementPolicy": "Parallel", "volumeClaimTemplates": claims}
    return NewStore(
        title=f"the store {order.name}",
        preview=(build_workload(order, "StatefulSet", order.name, labels, pod, **spec),),
        pods={order.name: labels},
        selector=labels,
        writers=labels,
        readers=labels,
        assumes=("its pods are like those in preview.yaml, and have their labels",),
    )
