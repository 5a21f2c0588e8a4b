"""One-way network delays between nodes, and between users and nodes, derived from their locations."""

from collections.abc import Sequence

import numpy as np
from numpy.typing import NDArray

from gxsim.errors import ScenarioError
from gxsim.model.k8s.node import Node
from gxsim.model.spec.model import Network, Region
from gxsim.model.spec.users import Population
from gxsim.util.kernels.pairs import GroupedMatrix, submatrix

EARTH_RADIUS_KM = 6371.0088


def great_circle_km(latitudes: NDArray, longitudes: NDArray) -> NDArray:
    """Return the matrix of pairwise great-circle distances (haversine) for coordinates in degrees."""
    phi, lam = np.radians(latitudes), np.radians(longitudes)
    half_north = np.sin((phi[:, None] - phi) / 2) ** 2
    half_east = np.sin((lam[:, None] - lam) / 2) ** 2
    inside = half_north + np.cos(phi)[:, None] * np.cos(phi) * half_east
    return 2 * EARTH_RADIUS_KM * np.arcsin(np.sqrt(inside.clip(0.0, 1.0)))


def region_delays(network: Network) -> NDArray:
    """Return the (regions, regions) one-way delays in seconds.

    Delays follow from distance. If ``network.delays`` is ``links``, a configured link overrides the distance.
    """
    delays = _delays_from_distance(network, network.regions)
    np.fill_diagonal(delays, network.same_region_delay_s)
    index = {region.name: i for i, region in enumerate(network.regions)}
    for link in network.links if network.delays == "links" else ():
        first, second = (index[name] for name in link.between)
        delays[first, second] = delays[second, first] = link.delay_s
    return delays


def delays_by_region(network: Network | None, nodes: list[Node]) -> GroupedMatrix:
    """Return the one-way delays between *nodes* in seconds, stored by region; all 0 without a network.

    Raise ScenarioError for a node without a known region.
    """
    if network is None:
        return GroupedMatrix(np.zeros(len(nodes), np.intp), np.zeros((1, 1)), 0.0)
    region_indices = np.array([_find_region(network, node)[0] for node in nodes], np.intp)
    return GroupedMatrix(region_indices, region_delays(network), network.same_node_delay_s)


def node_delays(network: Network | None, nodes: list[Node]) -> NDArray:
    """Return the (nodes, nodes) one-way delays in seconds as a dense array; all 0 without a network."""
    if network is None:
        return np.zeros((len(nodes), len(nodes)))
    return submatrix(delays_by_region(network, nodes), np.arange(len(nodes)))


def user_delays(network: Network | None, populations: tuple[Population, ...], nodes: list[Node]) -> NDArray:
    """Return the (populations, nodes) one-way delays in seconds. They follow from distance, as users have no links."""
    if network is None:
        return np.zeros((len(populations), len(nodes)))
    regions = [_find_region(network, node)[1] for node in nodes]
    delays = _delays_from_distance(network, [*populations, *regions])[: len(populations), len(populations) :]
    return np.maximum(delays, network.same_region_delay_s)


def _delays_from_distance(network: Network, places: Sequence[Population | Region]) -> NDArray:
    """Return the pairwise one-way delays in seconds. A place without coordinates is as near as the same region."""
    degrees = np.array([(place.latitude, place.longitude) for place in places], float).reshape(-1, 2)
    delays = great_circle_km(degrees[:, 0], degrees[:, 1]) * network.route_factor / network.fibre_speed_km_per_s
    return np.where(np.isnan(delays), network.same_region_delay_s, delays)


def _find_region(network: Network, node: Node) -> tuple[int, Region]:
    """Return the index and entry in ``network.regions`` for the label of *node*, or raise ScenarioError."""
    name = node.labels.get(network.region_label, "")
    for index, region in enumerate(network.regions):
        if region.name == name:
            return index, region
    problem = f"node {node.name} has the label {network.region_label}={name}; add that region to this list"
    if not name:
        problem = (
            f"node {node.name} has no label {network.region_label}; add the label, or set regionLabel to another one"
        )
    raise ScenarioError("network.regions", problem)
