"""Draw random numbers for a single call, identical to those that ``kernels.keyed`` draws for arrays."""

import math

from gxsim.traffic.loop.structs import LoopCall, ServiceTime
from gxsim.util.kernels.keyed import uniform
from gxsim.util.kernels.service_times import DISTRIBUTIONS

DETERMINISTIC, EXPONENTIAL, ERLANG, LOGNORMAL, HYPEREXPONENTIAL = (
    DISTRIBUTIONS.index(name) for name in ("deterministic", "exponential", "erlang", "lognormal", "hyperexponential")
)
VISIT_SHIFT = 48  # request IDs stay below this bit
TRY_FACTOR, IDENT_MASK = 0x2545F4914F6CDD1D, 2**62 - 1  # any odd number; the mask makes overflow well defined


def draw_key(call: LoopCall) -> int:
    """Return the key that seeds the random draws of *call*. It differs each time a request calls the same Service."""
    return call.ident + (call.step.visit << VISIT_SHIFT)


def retry_ident(call: LoopCall) -> int:
    """Return the ID for a retry of *call*, so that the retry and all its downstream calls get new random draws."""
    return ((call.ident + call.step.number + 1) * TRY_FACTOR) & IDENT_MASK


def exponential(salt: int, ident: int, draw: int) -> float:
    """Draw an exponentially distributed number with mean 1. Equal arguments give the same number.

    *salt* identifies the random stream, *ident* the request, and *draw* numbers the draws for that request.
    """
    return -math.log(1.0 - uniform(salt, ident, draw))


def service_time_s(service: ServiceTime, ident: int) -> float:
    """Draw a service time from the distribution *service*, for the call whose ``draw_key`` is *ident*."""
    salt, mean_s = service.salt, service.mean_s
    if service.kind == DETERMINISTIC:
        return mean_s
    if service.kind in (EXPONENTIAL, ERLANG):
        total = 0.0
        for phase in range(service.phases):
            total += exponential(salt, ident, phase)
        return total * (mean_s / service.phases)
    if service.kind == LOGNORMAL:
        normal = math.sqrt(2 * exponential(salt, ident, 0)) * math.cos(2 * math.pi * uniform(salt, ident, 1))
        return math.exp(normal * service.shape + (math.log(mean_s) - service.shape * service.shape / 2))
    if service.kind == HYPEREXPONENTIAL:
        share = service.shape if uniform(salt, ident, 1) < service.shape else 1 - service.shape
        return exponential(salt, ident, 0) * (mean_s / (2 * share))
    return service.samples_s[int(uniform(salt, ident, 0) * len(service.samples_s))]
