"""Cloud machine types, with their allocatable resources and list prices.

The allocatable resources in ``machine_types.csv`` are those of these platforms:

- AWS: EKS with Amazon Linux (awslabs/amazon-eks-ami). Only AWS has GPU types.
- Google Cloud: GKE Standard, with pools up to 1.36 (the GKE documentation and kubernetes/autoscaler).
- Azure: AKS 1.29 or later (MicrosoftDocs/azure-aks-docs).
- Hetzner: K3s, which reserves nothing (k3s-io/k3s).
- DigitalOcean: DOKS (its published node sizes).

Prices are on-demand list prices for Linux in one region, without discounts, disks and traffic. They come from
aws/karpenter-provider-aws, Azure/karpenter-provider-azure, kubernetes/autoscaler, mitja/hcloud-pricetag and
sergeykuzmich/terraform-digitalocean-variables.
"""

import csv
from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import NamedTuple

TYPE_LABELS = ("node.kubernetes.io/instance-type", "beta.kubernetes.io/instance-type")
NO_TYPES = ("", "k3s", "rke2")  # their built-in cloud provider sets its own name (k3s pkg/cloudprovider/instances.go)
PLATFORMS = {"aws": "EKS", "gcp": "GKE", "azure": "AKS", "hetzner": "K3s", "digitalocean": "DOKS"}


class MachineType(NamedTuple):
    """One row of the table. All values are strings, and unknown ones are empty."""

    provider: str
    type: str
    arch: str
    vcpu: str
    memory_mib: str
    max_pods: str
    attach_limit: str
    allocatable_cpu_milli: str
    allocatable_memory_mib: str
    allocatable_basis: str
    price_per_hour: str
    currency: str
    region: str  # of the price
    price_date: str
    gpus: str  # all are from NVIDIA
    gpu_name: str
    gpu_memory_mib: str


@cache
def machine_types() -> dict[str, MachineType]:
    """Return all machine types, keyed by lower-case name."""
    with Path(__file__).with_suffix(".csv").open(encoding="utf-8", newline="") as file:
        rows = (MachineType(*(row[name] for name in MachineType._fields)) for row in csv.DictReader(file))
        return {row.type.lower(): row for row in rows}


def machine_type_of(labels: Mapping[str, str]) -> str:
    """Return the machine type in a node's *labels*, or ""."""
    return next((str(labels[key]) for key in TYPE_LABELS if labels.get(key, "") not in NO_TYPES), "")
