"""Cell values in the tables of ``gxsim alerts``: the verdicts on a rule, and the reasons why it does not fire."""

VERDICTS = FIRES, WITHOUT_NEED, NEVER, UNKNOWN, ALWAYS = "fires", "without need", "never", "unknown", "always"
# Ordered from closest to firing to farthest.
CAUSES = (
    ERROR,
    PENDING,
    FOR_TOO_LONG,
    VALUE,
    SERIES_ENDS,
    NO_MATCH,
    NO_SERIES,
    API_SERVER_DOWN,
    PROMETHEUS_DOWN,
    FIRING,
) = (
    "error",
    "still pending",
    "for too long",
    "value",
    "series ends",
    "no match",
    "no series",
    "API server away",
    "Prometheus away",
    "fires already",
)
# A rule that stays silent for one of these reasons misses the failure. With any other, it sees nothing wrong.
MISSES = (ERROR, PENDING, FOR_TOO_LONG, SERIES_ENDS, API_SERVER_DOWN, PROMETHEUS_DOWN)
