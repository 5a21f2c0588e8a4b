"""Read the environment, flags and version of the program at an endpoint from its pod manifest."""

import re

from gxsim.kube.datastores.container_settings import ContainerSettings, SettingsReader, objects_in
from gxsim.model.k8s.pod import Container
from gxsim.monitoring.base.exporter import NONE, ScrapeEndpoint
from gxsim.monitoring.base.run import MonitoredRun

NO_SETTINGS = ContainerSettings({}, "", {}, "")


def endpoint_settings(run: MonitoredRun, endpoint: ScrapeEndpoint) -> ContainerSettings:
    """Return the settings of the container behind *endpoint*, or NO_SETTINGS if it has none."""
    if endpoint.pod == NONE:
        return NO_SETTINGS
    return container_settings(run, endpoint.pod).get(endpoint.container, NO_SETTINGS)


def container_settings(run: MonitoredRun, pod: int) -> dict[str, ContainerSettings]:
    """Return the settings of each container of *pod*, by name."""
    return run.cached(_read_container_settings, pod)


def _read_container_settings(run: MonitoredRun, pod: int) -> dict[str, ContainerSettings]:
    template, reader = run.state.template_of(pod), SettingsReader(run.state.cluster.configurations)
    spec = template.manifest.get("spec") or {}
    return {
        str(container.get("name")): reader.read(container, spec, template.namespace)
        for container in objects_in(spec.get("containers"))
    }


def flag_value(settings: ContainerSettings, name: str) -> str:
    """Return the value of ``--name=value`` or ``--name value``, or "". Repeated values are joined by commas."""
    return ",".join(re.findall(rf"(?<!\S)--?{re.escape(name)}[= ]([^-\s]\S*)", settings.command))


def image_name(endpoint: ScrapeEndpoint) -> str:
    """Return the last path segment of the image without its tag, with underscores replaced by hyphens."""
    return Container(name="", image=endpoint.image).image_name.replace("_", "-")


def image_version(endpoint: ScrapeEndpoint) -> tuple[int, int] | None:
    """Return the major and minor version in the image tag, or None if it has none."""
    match = re.search(r":v?(\d+)\.(\d+)[^/]*$", endpoint.image.partition("@")[0])
    return (int(match[1]), int(match[2])) if match else None
