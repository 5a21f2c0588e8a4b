"""Translate the defaults of ingress-nginx and the annotations of an Ingress into timeouts, retries and rate limits."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import replace

from gxsim.loader.objects import ingress_annotations as names
from gxsim.loader.objects.ingresses import F5_CONTROLLER
from gxsim.model.base.notes import ABOUT_PATHS, ASSUMED, NO_EFFECT, NOT_MODELLED, NamedAssumption, Note
from gxsim.model.spec.request_paths import CallRetries, Path, PodRateLimit, Station, Upstream
from gxsim.simulation.dependencies.entry_points import EntryPoint
from gxsim.util.kernels.choices import ERROR, HTTP_500, NON_IDEMPOTENT, TIMEOUT
from gxsim.util.units import listed

# NewDefault in ingress-nginx internal/ingress/controller/config/config.go, and defBurst in
# internal/ingress/annotations/ratelimit/main.go. They also apply if a value is not an integer (GetIntAnnotation).
DEFAULTS = {
    names.CONNECT_TIMEOUT: 5,
    names.READ_TIMEOUT: 60,
    names.TRIES: 3,
    names.TRY_FOR: 0,
    names.RPS: 0,
    names.RPM: 0,
    names.BURST_MULTIPLIER: 5,
}
DEFAULT_CONDITIONS = "error timeout"
STATION_ANNOTATIONS = (names.NEXT_UPSTREAM, names.TRIES, names.TRY_FOR, names.READ_TIMEOUT, names.SERVICE_UPSTREAM)
TRUE = ("1", "t", "T", "true", "True", "TRUE")  # strconv.ParseBool
MAX_BURST, MAX_ATTEMPTS = 1_000_000_000, 100  # the limits of these Model fields
WHOLE_NUMBER = re.compile("[0-9]{1,9}")


class IngressProxy:
    """How the ingress controller of *entry* limits and forwards requests.

    *is_shared* means that other Services call the same backend.
    """

    def __init__(self, entry: EntryPoint, *, is_shared: bool):
        self.entry, self.is_shared, self.is_nginx = entry, is_shared, entry.product == "nginx"
        self.ingress = entry.route.name if entry.route else ""
        self.annotations = dict(entry.route.annotations) if entry.route else {}
        is_ingress_nginx = self.is_nginx and entry.route is not None and entry.route.controller != F5_CONTROLLER
        # A canary inherits these from its main Ingress ("Canary" in annotations.md).
        is_read = is_ingress_nginx and self.annotations.get(_key(names.CANARY)) not in TRUE
        self.values: Mapping[str, str] = {
            name: self.annotations[_key(name)] for name in names.NAMES if is_read and _key(name) in self.annotations
        }
        self.conditions = (self.values.get(names.NEXT_UPSTREAM) or DEFAULT_CONDITIONS).split()
        self.next_upstream = names.parse_conditions(self.conditions)
        tries_again = self.is_nginx and not is_shared and self.next_upstream
        self.tries = self._number(names.TRIES) if tries_again else 1
        self.calls_service = self.values.get(names.SERVICE_UPSTREAM) in TRUE

    def configure_path(self, path: Path, *, client_address: bool | None) -> Path:
        """Return *path* with the proxy's connect timeout and rate limits.

        *client_address* says whether the proxy sees the clients' own addresses; None leaves that to the traffic policy.
        """
        if not self.is_nginx:
            return path
        limits = []
        for name, period_s in ((names.RPS, 1), (names.RPM, 60)):
            if count := self._number(name):
                # One zone for each Ingress and period, with nodelay (buildRateLimit in template.go).
                burst = min(count * self._positive(names.BURST_MULTIPLIER), MAX_BURST)
                limit = PodRateLimit(
                    rate=count * 1000 // period_s / 1000,  # nginx counts in thousandths of a request
                    burst=burst,
                    delay=burst,
                    client_address=client_address,
                    zone=f"{self.ingress} {name}",
                    source=f"{name} of Ingress {self.ingress}",
                )
                limits.append(limit)
        return replace(path, connect_timeout_s=float(self._positive(names.CONNECT_TIMEOUT)), rate_limits=tuple(limits))

    def configure_station(self, station: Station) -> Station:
        """Return *station*, the queueing model of the backend Service, with the proxy's retry policy.

        The policy then applies to all its callers. A backend that other Services also call gets no retries.
        """
        source = f"{self.entry.proxy} calls its {'Service' if self.calls_service else 'pods'}"
        if self.is_shared:
            return replace(
                station, upstream=None if self.calls_service else Upstream(max_fails=0, tries=1, source=source)
            )
        read_timeout_s = float(self._positive(names.READ_TIMEOUT))
        if self.calls_service:
            # The documentation says that nothing is retried, but balance() in balancer.lua allows another try for any
            # peer. It goes to the cluster IP again, and kube-proxy picks a pod afresh.
            retries = CallRetries(
                attempts=min(self.tries - 1, MAX_ATTEMPTS) if self.tries else MAX_ATTEMPTS,
                timeout_s=read_timeout_s,
                after_errors=HTTP_500 in self.next_upstream,
                writes=NON_IDEMPOTENT in self.next_upstream,
                source=source,
            )
            return replace(station, retries=retries)
        upstream = Upstream(
            max_fails=0,
            next_upstream=self.next_upstream or (ERROR, TIMEOUT),
            tries=self.tries,
            try_for_s=float(self._number(names.TRY_FOR)),
            read_timeout_s=read_timeout_s,
            source=source,
        )
        return replace(station, upstream=upstream)

    def notes(self, *, has_station: bool) -> Iterator[Note]:
        """Yield notes on assumed retries and ignored annotations.

        *has_station* means that the Model configures the backend.
        """
        service = self.entry.service
        if self.tries != 1 and not has_station:
            is_configured = names.TRIES in self.values
            origin = f"configured in Ingress {self.ingress}" if is_configured else "the default of ingress-nginx"
            yield _note(ASSUMED, f"a proxy tries {self.tries or 'all'} pods of {service}", origin)
        elif self.is_nginx and self.is_shared and not has_station:
            yield _note(ASSUMED, f"a proxy tries one pod of {service}", "other Services also call it")
        for name, value in self.values.items():
            if name in DEFAULTS and not WHOLE_NUMBER.fullmatch(value):
                reason = "ingress-nginx ignores values that are not plain integers"
                yield _note(NO_EFFECT, f"{name} of Ingress {self.ingress}", reason)
        followed = {_key(name) for name in self.values}
        others = [key.partition("/")[2] for key in self.annotations if key not in followed]
        reason = "may change which requests fail" if self.entry.proxy else "the input has no Service of its controller"
        for left_out, why in ((others, reason), self._ignored_settings(has_station=has_station)):
            if left_out:
                yield _note(NOT_MODELLED, f"{listed(left_out, 4)} of Ingress {self.ingress}", why)

    def _ignored_settings(self, *, has_station: bool) -> tuple[list[str], str]:
        """Return the annotations or retry conditions of the Ingress that are not simulated, and the reason.

        *has_station* means that the Model has a ``stations`` entry for the backend Service, which takes precedence.
        """
        configured = [name for name in STATION_ANNOTATIONS if name in self.values]
        if has_station:
            return configured, f"the Model configures the station of {self.entry.service}"
        if self.is_shared:
            configured = [name for name in configured if name != names.SERVICE_UPSTREAM]
            return configured, f"other Services also call {self.entry.service}, and all callers share one setting"
        if self.tries == 1:
            return [], ""
        if self.calls_service and (self._number(names.TRY_FOR) or not {ERROR, TIMEOUT} <= set(self.next_upstream)):
            configured = [name for name in configured if name in (names.NEXT_UPSTREAM, names.TRY_FOR)]
            return configured, "with service-upstream every error and timeout is retried"
        unsupported = [word for word in self.conditions if word not in names.SIMULATED_CONDITIONS]
        return unsupported, f"in {names.NEXT_UPSTREAM}; failing pods are assumed to return 500 or 503"

    def _number(self, name: str) -> int:
        """Return the annotation *name* as an integer, or its default if it is missing or malformed."""
        value = self.values.get(name, "")
        return int(value) if WHOLE_NUMBER.fullmatch(value) else DEFAULTS[name]

    def _positive(self, name: str) -> int:
        """Return the annotation *name* as an integer, using its default for 0 as well."""
        return self._number(name) or DEFAULTS[name]


def _key(name: str) -> str:
    """Return the full key of the ingress-nginx annotation *name*."""
    return f"{names.NGINX}/{name}"


def _note(category: str, subject: str, reason: str) -> Note:
    return Note(
        category=category,
        subject=subject,
        reason=reason,
        about=ABOUT_PATHS,
        first=category != ASSUMED,
        no_gap=NamedAssumption.DEFAULT_SETTINGS,
    )
