"""The remedies that gxsim no longer offers, and the software for which it knows none. Each reason follows "because"."""

# bitnami/charts, issue 35164. Sealed Secrets is published on its own: bitnami/sealed-secrets, issue 1785.
WITHDRAWN_IMAGES = ("bitnami/*", "*docker.io/bitnami/*")
WITHDRAWN_UNIX_S = 1_759_104_000.0  # 29 September 2025
STILL_PUBLISHED_IMAGES = ("sealed-secrets-controller",)
PULL_STEP = "make sure that new pods can pull its images, which Bitnami has moved to bitnamilegacy"
_NO_IMAGES = "Bitnami withdrew the public images that its chart needs"
# minio/minio 7aac2a2: README.md
_MINIO_ENDED = "MinIO is no longer maintained"

WITHDRAWN = {  # by the name in --with remedy=NAME:OBJECT
    "galera": f"{_NO_IMAGES}, and it would have moved MySQL's data to MariaDB",
    "sentinel": "that upgrade deletes the master's StatefulSet, resets its memory and disk size, and adds an image "
    "that Bitnami withdrew",
    "replica-set": "that upgrade deletes the PVC with the only copy of the data",
    "new-replica-set": _NO_IMAGES,
    "distributed": f"{_NO_IMAGES}, and {_MINIO_ENDED}",
    "stateful-set": "that upgrade deletes the PVC with Prometheus's history",
}
NO_KNOWN_FIX = {  # by the name of the image in the catalogue
    "minio": _MINIO_ENDED,
    # valkey-io/valkey-helm dbcf6a6 has no Sentinel, and its operator's API is v1alpha1.
    "valkey": "Valkey's own chart has no failover, and Bitnami withdrew its public images",
}
