"""Interpret a preStop command: how long it sleeps, and whether the server keeps listening meanwhile."""

import re
from collections.abc import Iterable
from typing import Any

from gxsim.model.k8s.pod import PreStop

# Excludes a sleep inside a loop.
SLEEP = re.compile(r"(?<!\bdo )\bsleep\s+(\d+(?:\.\d+)?)s?\s*(?:$|&&|;(?!\s*done\b))")
_SHELL = re.compile(r"^(?:\S*/(?:env|busybox)\s+)?\S*sh\s+(?:-\w+\s+)*-\w*c\s+")
_SEPARATOR = re.compile(r"&&|\|\||[;\n]")
# Heuristics for commands that stop a server from accepting connections, and for commands that do not affect it.
_STOPS = re.compile(
    r"(?:^|[\s/])(?:(?:nginx|openresty)\s.*-s\s+(?:quit|stop)"
    r"|(?:apache2?ctl|httpd|pg_ctl|caddy|catalina\.sh|kong)\s(?:.*\s)?(?:stop|graceful-stop|quit)"
    r"|(?:redis-cli|valkey-cli|mysqladmin)\s.*shutdown|quitquitquit)\b"
    r"|^(?:\S*/)?(?:kill|pkill|killall)\s+(?:-(?:s\s+)?(?:SIG)?(?:TERM|QUIT|INT|KILL|2|3|9|15)\s|(?!-))"
)
_HARMLESS = re.compile(r"(?:\S*/)?(?:echo|printf|date|logger|touch|rm|set|true)(?:\s|$)|#")


def pre_stop_of(command: Iterable[Any]) -> PreStop:
    """Interpret a preStop *command*. The hook lasts as long as its first sleep; other commands take no time."""
    text = " ".join(map(str, command))
    slept = SLEEP.search(text)
    if slept is None:
        return PreStop()
    *earlier, _ = _SEPARATOR.split(_SHELL.sub("", text[: slept.start()]))
    commands = [statement for statement in map(str.strip, earlier) if statement and not _HARMLESS.match(statement)]
    if any(map(_STOPS.search, commands)):
        return PreStop(float(slept[1]), stops_first=True)
    return PreStop(float(slept[1]), unknown_first=commands[0].split()[0] if commands else "")
