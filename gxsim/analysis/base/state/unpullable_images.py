"""List the images that no registry serves: those that a Model declares, and those that their vendor has withdrawn."""

from functools import lru_cache

from gxsim.model.catalogue.lookup import is_withdrawn_image
from gxsim.model.catalogue.withdrawn_remedies import WITHDRAWN_UNIX_S
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.image_names import full_image_name, image_matches, registry_host
from gxsim.model.spec.model import LocalImage, Model


def list_unpullable_images(cluster: Cluster, model: Model) -> tuple[LocalImage, ...]:
    """Return the images that pods of *cluster* get only from the cache of their node."""
    withdrawn = []
    for image in sorted(_find_withdrawn_images(cluster)):
        if not any(image_matches(image, pattern) for pattern in model.mirrored_images):
            withdrawn.append(LocalImage(image=image))
    return (*model.local_images, *withdrawn)


def _find_withdrawn_images(cluster: Cluster) -> set[str]:
    """Return the withdrawn images that a snapshot shows in a node's cache, unless it shows a later pull."""
    if (cluster.taken_unix_s or 0.0) < WITHDRAWN_UNIX_S:
        return set()
    listing_nodes = {node.name for node in cluster.nodes if node.images}
    cached = {name for node in cluster.nodes for image in node.images for name in image.names}
    pulled = set[str]()
    for pod in cluster.pods:
        if pod.node_name not in listing_nodes or pod.phase != "Running":
            continue
        for container in (*pod.template.init_containers, *pod.template.containers):
            cached.add(container.image)  # the list of a node has only its largest images
            if container.image_pull_policy == "Always" and (pod.started_unix_s or 0.0) >= WITHDRAWN_UNIX_S:
                pulled.add(full_image_name(container.image))
    return {image for image in map(full_image_name, cached) if _is_gone(image)} - pulled


@lru_cache(maxsize=1 << 14)
def _is_gone(image: str) -> bool:
    """Return True if the withdrawal surely applies. A proxy, a digest or the tag ``latest`` may still work."""
    is_from_hub = registry_host(image).endswith("docker.io")
    return is_from_hub and "@" not in image and not image.endswith(":latest") and is_withdrawn_image(image)
