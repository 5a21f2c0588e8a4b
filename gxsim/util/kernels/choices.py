"""The names by which a Model selects the behaviour of the traffic kernels."""

# What happens to the requests in service at a disruption. See ``disruption``.
FINISHED, RESUMED, RESTARTED, LOST = "finished", "resumed", "restarted", "lost"

# The load-balancing policies of ``upstream``, and the failures after which it tries the next peer.
POLICIES = ("roundRobin", "leastConn", "ipHash", "random", "randomTwo")
ERROR, TIMEOUT, HTTP_500, HTTP_503 = "error", "timeout", "http500", "http503"
NON_IDEMPOTENT = "nonIdempotent"  # not a failure type: it allows retrying writes that were already sent
NEXT = (ERROR, TIMEOUT, HTTP_500, HTTP_503, NON_IDEMPOTENT)
