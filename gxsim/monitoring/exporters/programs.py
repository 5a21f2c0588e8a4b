"""Read the environment, flags and version of the program at an endpoint from its pod manifest."""

import re

from gxsim.monitoring.base.addresses import template_of
from gxsim.monitoring.base.exporter import NONE, Endpoint
from gxsim.monitoring.base.run import Run
from gxsim.simulation.dependencies.settings import Settings, SettingsReader, objects_in

NO_SETTINGS = Settings({}, "", {})


def settings_of(run: Run, endpoint: Endpoint) -> Settings:
    """Return the settings of the container behind *endpoint*, or NO_SETTINGS if it has none."""
    if endpoint.pod == NONE:
        return NO_SETTINGS
    return containers_of(run, endpoint.pod).get(endpoint.container, NO_SETTINGS)


def containers_of(run: Run, pod: int) -> dict[str, Settings]:
    """Return the settings of each container of *pod*, by name."""
    return run.once(_containers_of, pod)


def _containers_of(run: Run, pod: int) -> dict[str, Settings]:
    template, reader = template_of(run, pod), SettingsReader(run.state.cluster.configurations)
    spec = template.manifest.get("spec") or {}
    return {
        str(container.get("name")): reader.settings(container, spec, template.namespace)
        for container in objects_in(spec.get("containers"))
    }


def flag(settings: Settings, name: str) -> str:
    """Return the value of ``--name=value`` or ``--name value``, or "". Repeated values are joined by commas."""
    return ",".join(re.findall(rf"(?<!\S)--?{re.escape(name)}[= ]([^-\s]\S*)", settings.command))


def image_name(endpoint: Endpoint) -> str:
    """Return the last path segment of the image without its tag, with underscores replaced by hyphens."""
    return endpoint.image.rsplit("/", 1)[-1].split("@")[0].split(":")[0].replace("_", "-")


def release(endpoint: Endpoint) -> tuple[int, int] | None:
    """Return the major and minor version in the image tag, or None if it has none."""
    match = re.search(r":v?(\d+)\.(\d+)[^/]*$", endpoint.image.partition("@")[0])
    return (int(match[1]), int(match[2])) if match else None
