"""Applications that keep their data in a database inside the pod, such as SQLite. Each replica would have its own."""

import re
from typing import NamedTuple


class EmbeddedDefault(NamedTuple):
    """Software that uses the embedded *database* unless it is given a shared one.

    With the word *development_command*, its replicas share no sessions, whatever their database. Software that
    *runs_alone* supports no second replica even with a shared database.
    """

    name: str
    images: tuple[str, ...]
    database: str
    source: str
    development_command: str = ""
    runs_alone: bool = False


EMBEDDED_DEFAULTS = (
    EmbeddedDefault(
        "Keycloak", ("keycloak", "keycloak-rhel*"), "H2", "keycloak.org/server/all-config: db, cache", "start-dev"
    ),
    EmbeddedDefault("Metabase", ("metabase",), "H2", "metabase/metabase: configuring-application-database.md"),
    EmbeddedDefault("n8n", ("n8n",), "SQLite", "docs.n8n.io: Choose n8n's database"),
    EmbeddedDefault("SonarQube", ("sonarqube",), "H2", "docker-library/docs: sonarqube/content.md", runs_alone=True),
    EmbeddedDefault(
        "Vaultwarden",
        ("vaultwarden/server",),
        "SQLite",
        "dani-garcia/vaultwarden: .env.template, issue 6305",
        runs_alone=True,
    ),
    EmbeddedDefault("Open WebUI", ("open-webui",), "SQLite", "open-webui/open-webui: backend/open_webui/env.py"),
    EmbeddedDefault(
        "Uptime Kuma",
        ("uptime-kuma",),
        "SQLite",
        "louislam/uptime-kuma: server/database.js, issues 1397 and 3164",
        runs_alone=True,
    ),
)
# The settings of any software that choose such a database. Each matches a command, or a variable as NAME=value.
_CHOICE = r"(?:db|database|dialect|driver|engine|storage)\w*[= ]"
EMBEDDED_SETTINGS = {
    "SQLite": re.compile(rf"\bsqlite3?(\+\w+)?:|\.sqlite3?\b|{_CHOICE}(\S*\.)?sqlite3?\b", re.IGNORECASE),
    "H2": re.compile(rf"jdbc:h2:(?!tcp|ssl)|{_CHOICE}(h2|dev-file|dev-mem)(?!\S)", re.IGNORECASE),
    "HSQLDB": re.compile(r"jdbc:hsqldb:(file|mem):"),
    "Derby": re.compile(r"jdbc:derby:(?!//)"),
}
# The name of a database server, or of a setting for its address.
SHARED_DATABASE = re.compile(
    r"postgres|mysql|mariadb|mssql|sqlserver|oracle|(db|database|jdbc)[\w.-]*(url|uri|host|addr)", re.IGNORECASE
)
