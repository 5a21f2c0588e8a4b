"""The runtimes and application servers that limit how many cores a pod uses, and how many requests it handles."""

import re
from dataclasses import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class Runtime:
    """A runtime in which a process computes on one core at a time.

    ``language`` is its value of ``telemetry.sdk.language``, and ``image`` the name of its official image. ``command``
    is a pattern for the programs that run in it, besides its servers.
    """

    language: str
    image: str
    command: str
    source: str
    is_event_loop: bool = False


CPYTHON = Runtime(
    language="python",
    image="python",
    command=r"python[\d.]*|flask|fastapi|daphne|hypercorn|waitress-serve|celery",
    source="python/cpython: Doc/library/threading.rst",
)
RUBY = Runtime(
    language="ruby", image="ruby", command="ruby|rackup|unicorn|sidekiq", source="puma/puma: README.md, on MRI's GVL"
)
NODE_JS = Runtime(
    language="nodejs",
    image="node",
    command="node|nodejs|npm|yarn|pnpm|next|pm2-runtime",
    source="Node.js's documentation of the cluster module",
    is_event_loop=True,
)
RUNTIMES = {runtime.language: runtime for runtime in (CPYTHON, RUBY, NODE_JS)}
# A goroutine serves each request, so no number of workers limits them. GOMAXPROCS threads run Go code at once, and
# these count as its processes. Without that variable, only the CPU limit bounds it.
GO = Runtime(language="go", image="", command="", source="golang/go: the runtime package", is_event_loop=True)
GO_CORES_VARIABLE = "GOMAXPROCS"
# Only sidekiqswarm forks: sidekiq/sidekiq, the wiki page "Ent Multi Process". A Node.js program may use ``cluster``.
SINGLE_PROCESS_PROGRAMS = ("node", "nodejs", "sidekiq")
NODE_JS_FORK_VARIABLES = r".*(?:WEB_CONCURRENCY|WORKERS|CLUSTER_NUM)"  # assumed: the usual names for their number
# Words that may precede the program in a command line.
WRAPPERS = r"(?:ba|da|a)?sh -\w*c|exec|bundle|(?:tini|dumb-init)(?: --)?|opentelemetry-instrument|ddtrace-run"


@dataclass(frozen=True, slots=True, kw_only=True)
class ServerOption:
    """A setting by its ``flags``, the pattern of its value ``in_file``, and its ``variables``, in order of precedence.

    ``default`` is empty if it varies between versions or images.
    """

    flags: tuple[str, ...] = ()
    in_file: str = ""
    variables: tuple[str, ...] = ()
    default: str = ""

    def for_name(self, name: str) -> ServerOption:
        """Return this setting with *name* in place of each ``{}``. A variable has it in upper case, without dashes."""
        return ServerOption(
            flags=tuple(flag.replace("{}", name) for flag in self.flags),
            in_file=self.in_file.replace("{}", re.escape(name)),
            variables=tuple(variable.replace("{}", name.upper().replace("-", "")) for variable in self.variables),
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class AppServer:
    """A server that handles ``processes`` times ``threads`` requests at once.

    Attributes
    ----------
    command, file_name
        Patterns for the word that starts it, and for the names of its configuration files.
    signs
        The prefixes of variables that identify it where the image has the command.
    flag_variables
        Variables with further flags, which the command line overrides.
    config_flags
        Flags that name a configuration file.
    mode, blocking_modes
        Unless ``mode`` has one of these values, a waiting request occupies no thread.
    event_loop_modes
        A pattern for the modes in which only ``connections`` limits the requests of a process, if it is set.
    needs_mode
        The image may choose another mode. Where that has the command, a count therefore needs ``mode`` to be set.
    profiles
        The active profiles. A file that has another one in the first group of ``file_name`` is not loaded.
    included_profiles, profile_group
        The profiles that any source adds to those, and the members of a group, whose name replaces ``{}``.
    ambiguity
        A pattern for a file in which ``threads`` may not apply to all requests.
    has_own_defaults
        The default of ``processes`` applies even if nothing is set, because it reads no file from the image.
    """

    name: str
    source: str
    command: str
    file_name: str
    signs: tuple[str, ...]
    runtime: Runtime | None = None
    flag_variables: tuple[str, ...] = ()
    config_flags: tuple[str, ...] = ()
    processes: ServerOption = ServerOption(default="1")
    threads: ServerOption = ServerOption(default="1")
    variables_override_files: bool = False
    mode: ServerOption = ServerOption()
    blocking_modes: tuple[str, ...] = ()
    connections: ServerOption = ServerOption()
    event_loop_modes: str | None = None
    needs_mode: bool = False
    profiles: ServerOption = ServerOption()
    included_profiles: ServerOption = ServerOption()
    profile_group: ServerOption = ServerOption()
    ambiguity: str = ""
    has_own_defaults: bool = False


def _assignment(key: str) -> str:
    return rf"^[ \t]*(?:{key})[ \t]*[=:](.*)"


APP_SERVERS = (
    AppServer(
        name="gunicorn",
        source="benoitc/gunicorn: docs/source/settings.rst",
        command="gunicorn",
        file_name=r"gunicorn\.conf\.py",
        signs=("GUNICORN_CMD_ARGS",),
        runtime=CPYTHON,
        flag_variables=("GUNICORN_CMD_ARGS",),
        config_flags=("-c", "--config"),
        processes=ServerOption(
            flags=("-w", "--workers"), in_file=_assignment("workers"), variables=("WEB_CONCURRENCY",), default="1"
        ),
        threads=ServerOption(flags=("--threads",), in_file=_assignment("threads"), default="1"),
        mode=ServerOption(flags=("-k", "--worker-class"), in_file=_assignment("worker_class")),
        blocking_modes=("sync", "gthread"),  # with several threads, sync becomes gthread
        connections=ServerOption(flags=("--worker-connections",), in_file=_assignment("worker_connections")),
        event_loop_modes=".*(?:gevent|eventlet|uvicorn|aiohttp|tornado).*",
        needs_mode=True,
    ),
    AppServer(
        name="Uvicorn",
        source="encode/uvicorn: docs/settings.md",
        command="uvicorn",
        file_name="",
        signs=("UVICORN_",),
        runtime=CPYTHON,
        processes=ServerOption(flags=("--workers",), variables=("UVICORN_WORKERS", "WEB_CONCURRENCY"), default="1"),
        connections=ServerOption(flags=("--limit-concurrency",), variables=("UVICORN_LIMIT_CONCURRENCY",)),
        event_loop_modes="",
        has_own_defaults=True,
    ),
    AppServer(
        name="uWSGI",
        source="uWSGI's reference of options",
        command="uwsgi",
        file_name=r".*uwsgi.*\.(?:ini|ya?ml)",
        signs=("UWSGI_",),
        runtime=CPYTHON,
        config_flags=("--ini", "--yaml", "--xml", "--json", "--emperor"),
        processes=ServerOption(
            flags=("-p", "--processes", "--workers"),
            in_file=_assignment("processes|workers"),
            variables=("UWSGI_PROCESSES", "UWSGI_WORKERS"),
            default="1",
        ),
        threads=ServerOption(
            flags=("--threads",), in_file=_assignment("threads"), variables=("UWSGI_THREADS",), default="1"
        ),
        mode=ServerOption(
            flags=("--async", "--gevent", "--asyncio"),
            in_file=_assignment("async|gevent|asyncio"),
            variables=("UWSGI_ASYNC", "UWSGI_GEVENT", "UWSGI_ASYNCIO"),
        ),
    ),
    AppServer(
        name="Puma",
        source="puma/puma: README.md",
        command="puma|rails(?= s)",
        file_name=r"puma.*\.rb",
        signs=("PUMA_", "RAILS_MAX_THREADS"),
        runtime=RUBY,
        config_flags=("-C", "--config"),
        processes=ServerOption(
            flags=("-w", "--workers"), in_file=r"^[ \t]*workers[ (](.*)", variables=("WEB_CONCURRENCY",), default="1"
        ),
        threads=ServerOption(
            flags=("-t", "--threads"),
            in_file=r"^[ \t]*threads[ (](.*)",
            variables=("RAILS_MAX_THREADS", "PUMA_MAX_THREADS", "MAX_THREADS"),
        ),
    ),
    AppServer(
        name="PHP-FPM",
        source="the comment on pm.max_children in PHP's www.conf",
        command=r"php-fpm[\d.]*",
        file_name=r".*\.conf",
        signs=(),
        processes=ServerOption(in_file=_assignment(r"pm\.max_children")),
    ),
    AppServer(
        name="Tomcat",
        source="Spring Boot's server properties",
        command=r"java|catalina\.sh",
        file_name=r"server\.xml|application(?:-(.+))?\.(?:properties|ya?ml)",
        signs=("SERVER_TOMCAT_", "JAVA_", "JDK_JAVA_OPTIONS"),
        flag_variables=("JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "JAVA_OPTS"),
        threads=ServerOption(
            flags=("--server.tomcat.threads.max", "-Dserver.tomcat.threads.max", "--server.tomcat.max-threads"),
            in_file=r"(?:\bmaxThreads|^server\.tomcat\.(?:threads\.max|max-threads))[ \t]*[=:][ \t]*([^\s/>]*)",
            variables=("SERVER_TOMCAT_THREADS_MAX", "SERVER_TOMCAT_MAX_THREADS"),
        ),
        variables_override_files=True,
        mode=ServerOption(
            flags=("--spring.threads.virtual.enabled", "-Dspring.threads.virtual.enabled"),
            in_file=r"(?:\buseVirtualThreads|^spring\.threads\.virtual\.enabled)[ \t]*[=:][ \t]*([^\s/>]*)",
            variables=("SPRING_THREADS_VIRTUAL_ENABLED",),
        ),
        blocking_modes=("false",),
        connections=ServerOption(
            flags=("--server.tomcat.max-connections", "-Dserver.tomcat.max-connections"),
            in_file=r"(?:\bmaxConnections|^server\.tomcat\.max-connections)[ \t]*[=:][ \t]*([^\s/>]*)",
            variables=("SERVER_TOMCAT_MAX_CONNECTIONS", "SERVER_TOMCAT_MAXCONNECTIONS"),
        ),
        profiles=ServerOption(
            flags=("--spring.profiles.active", "-Dspring.profiles.active"),
            in_file=_assignment(r"spring\.profiles\.active"),
            variables=("SPRING_PROFILES_ACTIVE",),
        ),
        # Spring Boot's reference, "Profiles".
        included_profiles=ServerOption(
            flags=("--spring.profiles.include", "-Dspring.profiles.include"),
            in_file=_assignment(r"spring\.profiles\.include(?:\[\d+\])?"),
            variables=("SPRING_PROFILES_INCLUDE",),
        ),
        profile_group=ServerOption(
            flags=("--spring.profiles.group.{}", "-Dspring.profiles.group.{}"),
            in_file=_assignment(r"spring\.profiles\.group\.{}(?:\[\d+\])?"),
            variables=("SPRING_PROFILES_GROUP_{}",),
        ),
        ambiguity=r"<Executor\b|\A(?:[\s\S]*?<Connector\b){2}|\.activate\.on-|^spring\.profiles=[ \t]*\S",
    ),
)
