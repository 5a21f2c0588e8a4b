"""Choose the points of a study, and compute the sensitivity of a metric to each axis, using SALib."""

import json
import math
import warnings
from collections.abc import Iterator, Sequence
from itertools import combinations, cycle, islice, product
from typing import Any, NamedTuple

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray
from SALib.analyze import morris, sobol
from SALib.sample import morris as morris_sample
from SALib.sample import sobol as sobol_sample

from gxsim.commands.studies.sweep.axes import ResolvedAxis
from gxsim.model.spec.study import GRID, MORRIS, SOBOL, Study

SAMPLES = {MORRIS: 10, SOBOL: 64}
GRID_SAMPLES = 8192  # looked up in the grid, so they cost no runs
LEVELS = 4  # Morris levels, as in SALib
DESIGN_SEED = 1  # fixed, so that point numbers do not depend on the seeds of the runs
ROUNDING_NOISE = 1e-9  # relative difference that summing in another order can cause


class Sensitivity(NamedTuple):
    """The sensitivity of a metric to one axis. The fields are columns of the ``sensitivity`` table."""

    effect: float | None
    effect_error: float | None = None
    alone_percent: float | None = None
    total_percent: float | None = None
    total_error_percent: float | None = None


class Design(Struct, frozen=True, kw_only=True):
    """The ``points`` of a study, each with a value for every axis.

    ``shares`` is SALib's sample of the unit cube, with the shape (blocks, rows, axes). A block is a Morris trajectory
    or a Sobol' base sample, and can be dropped on its own. ``sampled`` holds the index of the point for each (block,
    row).
    """

    name: str
    points: list[tuple[Any, ...]]
    shares: NDArray[np.float64]
    sampled: NDArray[np.intp]
    shape: tuple[int, ...]  # number of values of each axis


def max_point_count(study: Study, dimensions: Sequence[ResolvedAxis]) -> int:
    """Return the number of points (combinations of axis values) that *study* samples, counting duplicates."""
    if study.design == GRID:
        return math.prod(len(axis.values) for axis in dimensions)
    return _block_count(study, dimensions) * (len(dimensions) + (1 if study.design == MORRIS else 2))


def build_design(study: Study, dimensions: Sequence[ResolvedAxis]) -> Design:
    """Generate the points of *study*. In a grid the last axis changes fastest."""
    shape, problem = tuple(len(axis.values) for axis in dimensions), _salib_problem(len(dimensions))
    blocks = _block_count(study, dimensions)
    if study.design == MORRIS:
        shares = morris_sample.sample(problem, blocks, num_levels=LEVELS, seed=DESIGN_SEED).round(12)
    else:
        shares = sobol_sample.sample(problem, blocks, calc_second_order=False, seed=DESIGN_SEED)
    if study.design == GRID:
        points = list(product(*(axis.values for axis in dimensions)))
        sampled = np.ravel_multi_index(tuple((shares * shape).astype(np.intp).T), shape)
    else:
        drawn = (tuple(map(ResolvedAxis.value_at, dimensions, row, strict=True)) for row in shares.tolist())
        rows = [*(_trajectories(dimensions, shares) if study.design == MORRIS else drawn)]
        numbers = dict[str, int]()
        sampled = np.array([numbers.setdefault(json.dumps(row, default=str), len(numbers)) for row in rows])
        points = [*dict(zip(sampled.tolist(), rows, strict=True)).values()]
    shares, sampled = shares.reshape(blocks, -1, len(shape)), sampled.reshape(blocks, -1)
    return Design(name=study.design, points=points, shares=shares, sampled=sampled, shape=shape)


def _block_count(study: Study, dimensions: Sequence[ResolvedAxis]) -> int:
    """Return the number of Morris trajectories, or of base samples for other designs.

    By default, Morris gets enough trajectories to cover every listed value.
    """
    for_values = max(math.ceil(len(axis.values) / 2) for axis in dimensions) if study.design == MORRIS else 0
    return study.samples or max(SAMPLES.get(study.design, GRID_SAMPLES), for_values)


def _trajectories(dimensions: Sequence[ResolvedAxis], shares: NDArray[np.float64]) -> Iterator[tuple[Any, ...]]:
    """Yield the points of the Morris trajectories. *shares* determines when each axis steps, and in which direction.

    The value pairs of the steps are distributed evenly, because random ones would leave some values untested.
    """
    blocks, rng = shares.reshape(-1, len(dimensions) + 1, len(dimensions)), np.random.default_rng(DESIGN_SEED)
    steps = [[*islice(cycle(_steps(axis)), len(blocks))] for axis in dimensions]
    orders = [rng.permutation(len(blocks)) for _ in dimensions]
    for number, block in enumerate(blocks):
        for are_up in (block > block.min(axis=0)).tolist():
            yield tuple(
                axis_steps[order[number]][is_up] for axis_steps, order, is_up in zip(steps, orders, are_up, strict=True)
            )


def _steps(axis: ResolvedAxis) -> Iterator[tuple[Any, ...]]:
    """Yield the pairs of values that a Morris step on *axis* can connect.

    Pairs that are half the list apart come first, and cover all values. A non-numeric axis then yields all other pairs.
    """
    values = [axis.value_at(level / (LEVELS - 1)) for level in range(LEVELS)] if axis.is_range else [*axis.values]
    if axis.notation:
        values = sorted(values, key=axis.notation.read)
    half = len(values) // 2
    yield from zip(values, values[half:], strict=False)
    if axis.notation is None:
        yield from ((values[i], values[j]) for i, j in combinations(range(len(values)), 2) if j - i != half)


def compute_sensitivities(design: Design, means: NDArray[np.float64]) -> list[Sensitivity] | None:
    """Compute the sensitivity to each axis from the *means* of the points. Return None if too few are finite.

    An axis that makes the means infinite has an infinite effect. One that only makes them NaN has an unknown effect.
    """
    finite_effects = _finite_sensitivities(design, means)
    if np.isfinite(means).all():
        return finite_effects
    unknown = [Sensitivity(None)] * len(design.shape)
    infinity_effects = _finite_sensitivities(design, np.where(np.isnan(means), np.nan, np.isinf(means))) or unknown
    nan_effects = _finite_sensitivities(design, np.isnan(means).astype(float)) or unknown
    by_axis = []
    for on_finite, on_infinity, on_nan in zip(finite_effects or unknown, infinity_effects, nan_effects, strict=True):
        if on_infinity.effect:
            by_axis.append(Sensitivity(math.inf))
        elif on_nan.effect and not on_finite.effect:
            by_axis.append(Sensitivity(None))
        else:
            by_axis.append(on_finite)
    return None if by_axis == unknown else by_axis


def compared_points(design: Design, means: NDArray[np.float64], axis: int) -> NDArray[np.intp]:
    """Return the pairs of points whose differences make up the effect of *axis*, with the shape (2, pairs).

    Pairs in which a point has no finite mean are omitted.
    """
    is_finite, blocks = np.isfinite(means), np.arange(len(design.sampled))
    if design.name == GRID:
        lines = np.moveaxis(np.arange(len(means)).reshape(design.shape), axis, -1).reshape(-1, design.shape[axis])
        ends = [np.where(is_finite, sign * means, np.inf)[lines].argmin(axis=1) for sign in (1, -1)]
        pairs = lines[np.arange(len(lines)), ends]
    elif design.name == MORRIS:
        steps = np.abs(np.diff(design.shares[..., axis])).argmax(axis=1)
        pairs = design.sampled[blocks, [steps, steps + 1]]
    else:
        pairs = design.sampled[:, [0, 1 + axis]].T
    return pairs[:, is_finite[pairs].all(axis=0)]


def _finite_sensitivities(design: Design, means: NDArray[np.float64]) -> list[Sensitivity] | None:
    """Compute the sensitivity to each axis from the trajectories or base samples whose *means* are all finite.

    Return None if fewer than two remain, or if only the omitted ones show any variation.
    """
    is_complete = np.isfinite(means[design.sampled]).all(axis=1)
    if is_complete.sum() < 2:
        return None
    values, problem = means[design.sampled[is_complete]], _salib_problem(len(design.shape))
    finite = means[np.isfinite(means)]
    noise = ROUNDING_NOISE * np.abs(finite).max()
    if np.ptp(values) <= noise:
        return [Sensitivity(0.0)] * len(design.shape) if np.ptp(finite) <= noise else None
    with warnings.catch_warnings(action="ignore"):  # resamples and grid lines may have no two distinct values
        if design.name == MORRIS:
            by_axis = _morris_effects(problem, design.shares[is_complete], values)
        else:
            by_axis = _sobol_effects(problem, design, values, np.where(np.isfinite(means), means, np.nan))
    return [
        sensitivity if (sensitivity.effect or 0.0) > noise else sensitivity._replace(effect=0.0)
        for sensitivity in by_axis
    ]


def _morris_effects(problem: dict[str, Any], shares: NDArray, values: NDArray) -> list[Sensitivity]:
    """Compute each axis's mean absolute effect on a metric, with its error, by the Morris method.

    *problem* is the SALib problem, *shares* holds the sampled axis positions from 0 to 1, and *values* the metric at
    each. SALib's mu* refers to the whole range, so it is scaled to the simulated step.
    """
    indices = morris.analyze(problem, np.concatenate(shares), values.ravel(), num_levels=LEVELS, seed=DESIGN_SEED)
    step = LEVELS / (2 * (LEVELS - 1))
    pairs = zip(indices["mu_star"], indices["mu_star_conf"], strict=True)
    return [Sensitivity(float(mean * step), float(error * step)) for mean, error in pairs]


def _sobol_effects(problem: dict[str, Any], design: Design, values: NDArray, means: NDArray) -> list[Sensitivity]:
    """Compute Sobol' indices and the mean effect of each axis.

    Each block of *values* has a base point, then that point with each axis resampled in turn, then with all resampled.
    """
    is_grid, by_axis = design.name == GRID, []
    indices = sobol.analyze(
        problem, values.ravel(), calc_second_order=False, num_resamples=2 if is_grid else 100, seed=DESIGN_SEED
    )
    for axis in range(len(design.shape)):
        alone, total, error = (
            round(100 * float(np.clip(indices[key][axis], 0, 1)), 1) for key in ("S1", "ST", "ST_conf")
        )
        if is_grid:
            grid = means.reshape(design.shape)
            effect = np.nanmean(np.nanmax(grid, axis) - np.nanmin(grid, axis))
        else:
            effect = np.abs(values[:, 1 + axis] - values[:, 0]).mean()
        by_axis.append(Sensitivity(float(effect), None, min(alone, total), total, None if is_grid else error))
    return by_axis


def _salib_problem(axes: int) -> dict[str, Any]:
    """Describe the unit cube with *axes* dimensions as a SALib problem."""
    return {"num_vars": axes, "names": [*map(str, range(axes))], "bounds": [[0.0, 1.0]] * axes}
