"""Define the data of the event loop: the ``World`` and the calls in flight in it.

``compiled`` derives C structs from these dataclasses, so every field needs a type that it supports.
"""

from dataclasses import dataclass, fields

from gxsim.util.kernels.arrays import Counts3, Flags, Flags2, Flags3, Floats, Floats2, Floats3, Ints, Ints2, Ints3
from gxsim.util.kernels.upstream import Balancer, UpstreamPeers

# The events of a call, in order: it leaves its caller, reaches a pod, passes the pod's rate limit, is served, has all
# downstream responses, and is back at its caller. TIMEOUT means that the caller stops waiting.
SEND, ARRIVE, ENTER, SERVED, DONE, BACK, TIMEOUT = range(7)
CHANGE, WAKE = 7, 8  # events of a replica: its servers change; a pause ends
CPU_EVENT = 9  # the event of a cgroup
ABANDONED = -1


@dataclass(slots=True, eq=False, kw_only=True)
class LoopEvent:
    """An event due at ``at_s`` for a ``call``, ``replica`` or ``cgroup``. While scheduled, it is in a pairing heap."""

    kind: int
    at_s: float
    call: LoopCall
    replica: LoopReplica
    cgroup: LoopCgroup
    is_scheduled: bool
    number: int  # insertion order, which breaks ties
    child: LoopEvent | None
    sibling: LoopEvent | None
    before: LoopEvent | None  # its parent if it is the first child, else its previous sibling


@dataclass(slots=True, eq=False, kw_only=True)
class EventQueue:
    """A heap of events by time. ``count`` is the number of events ever added."""

    first: LoopEvent | None = None
    count: int = 0


@dataclass(slots=True, eq=False, kw_only=True)
class LoopCall:
    """One try of a call to a step, from sending to response.

    A user's request is a call to the route's ``user`` step.
    """

    event: LoopEvent
    timer: LoopEvent
    step: LoopStep
    parent: LoopCall | None
    turn: int  # incremented whenever this object stops waiting, so that late responses are ignored
    parent_turn: int  # the parent's `turn` when this call was sent, or ABANDONED
    origin: LoopReplica  # the replica of the caller
    replica: LoopReplica
    is_inside: bool  # in the linked list of its replica
    is_holding: bool  # holds a server while it waits for downstream calls
    is_computing: bool  # its event is in the heap of its cgroup
    is_bypassing: bool  # its caller makes its downstream calls, because a cache has failed
    cause: int  # ANSWERED, or the cause of failure
    fails_itself: bool  # the failure is at this step, not downstream
    next_step: int  # the next step of the route to call
    responses_required: int  # parallel calls: responses still required
    failures_tolerated: int  # parallel calls: failures still tolerated
    # The user request that it belongs to.
    population: LoopPopulation
    client: int
    key: int
    ident: int  # seeds its random draws
    trace: int  # which of its route's traces it follows
    born_s: float
    # Times.
    first_sent_s: float  # of the first try
    left_s: float  # when the request last left a server
    arrived_s: float
    begun_s: float
    service_s: float
    cpu_s: float  # the remaining service time on the CPU
    waiting_s: float  # the remaining service time after that
    excused_s: float  # the time that the request has lost to other timeouts, which does not count towards its own
    latest_timeout_s: float  # how far such time can postpone ``timer``
    # Retries.
    tries: int  # earlier tries
    worker: int  # the caller's worker process
    balancer: Balancer
    peer: int  # chosen by the balancer, or NO_PEER
    tried: LoopCall | None  # a record of the previous try, with its own ``peer`` and ``tried``
    # The cold cache that missed, and the page that it gains once the steps before ``page_end`` succeed.
    cache: LoopReplica | None
    page: int
    page_end: int
    # Links in the list of a replica or in the free list, and in the list of all allocated calls.
    earlier: LoopCall | None
    later: LoopCall | None
    previous_allocated: LoopCall | None


@dataclass(slots=True, eq=False, kw_only=True)
class ServerChange:
    """From ``time_s`` on, a pod has this many ``servers``. It starts no work until ``until_s``."""

    time_s: float
    until_s: float
    servers: float
    work: int  # what happens to work in progress, as an index of ``WORK``
    keeps_queue: bool


@dataclass(slots=True, eq=False, kw_only=True)
class RateLimitState:
    """The state of nginx's limit_req. ``excess`` and ``last_ms`` are (zones, addresses), and 0 for a new address."""

    rate_milli: int
    burst: int
    delay: int
    excess: Ints2
    last_ms: Ints2


@dataclass(slots=True, eq=False, kw_only=True)
class TimeWindows:
    """Alternating start and end times of the windows in which a condition holds. If empty, it always holds."""

    edges_s: Floats


@dataclass(slots=True, eq=False, kw_only=True)
class LoopNode:
    """The cores of a node, as in ``NodeCpu``. ``idle`` is what the other ``demands`` leave to its ``cgroups``."""

    cgroups: list[LoopCgroup]
    capacity: float
    times_s: Floats
    demands: Floats2
    weights: Floats
    idle: Floats
    epoch: int = -1  # the index into ``times_s`` for which ``level`` holds
    demand: float = 0.0  # of all cgroups
    level: float = 0.0  # the most cores that a cgroup gets per unit of weight


@dataclass(slots=True, eq=False, kw_only=True)
class LoopCgroup:
    """The CPU of a container, as in ``Cgroup``, and its state at ``updated_s``. Amounts without a unit are cores."""

    node: LoopNode
    limit: float
    max_cores: float
    weight: float
    bases: Floats
    smoothing_s: float
    event: LoopEvent
    updated_s: float = 0.0
    backlog_s: float  # background work that is yet to be done
    # The current period: what work outside calls asks for, and the CPU time that is left for calls.
    period_end_s: float
    base: float = 0.0
    background: float = 0.0
    quota_s: float = 0.0
    # What it asks of its node, and what its calls and its background work get.
    demand: float = 0.0
    cores: float = 0.0
    background_cores: float = 0.0
    # The calls on the CPU, by the ``virtual_s`` at which they are done. That clock counts CPU time per thread.
    computing: EventQueue
    threads: int = 0
    virtual_s: float = 0.0


@dataclass(slots=True, eq=False, kw_only=True)
class LoopReplica:
    """One uninterrupted lifetime of a pod, with the index ``number`` in its ``LoopStop``.

    It also represents an entry node or the users.
    """

    number: int
    node: int
    pod: int
    end_s: float
    stop: LoopStop
    writable: TimeWindows
    dependencies_up: TimeWindows
    servers: float
    changes: list[ServerChange]
    changed: int = 0
    change: LoopEvent
    wake: LoopEvent
    paused_until_s: float = 0.0
    busy: int = 0
    ends_s: Floats  # at a plain stop, a heap of the times at which its ``busy`` servers become free
    inside: int = 0  # at other stops, the length of the list from ``first`` to ``last``, in arrival order
    first: LoopCall | None = None
    last: LoopCall | None = None
    waiting: LoopCall | None = None  # the first call in that list without a server
    holding: int = 0  # calls that have left that list, but keep their servers
    cgroup: LoopCgroup | None = None  # None if calls never wait for CPU
    # A cold cache: the pages that it holds, and their share of all hits.
    pages: Flags
    warmth: float = 0.0
    hung_until_s: Floats  # for a pool, until when a call hangs on each connection


@dataclass(slots=True, eq=False, kw_only=True)
class ServiceTime:
    """A distribution of service times, with the same draws as the vectorized engine."""

    salt: int
    kind: int  # an index of ``DISTRIBUTIONS``
    mean_s: float
    phases: int
    shape: float  # lognormal: sigma; hyperexponential: the probability of the fast branch
    samples_s: Floats


@dataclass(slots=True, eq=False, kw_only=True)
class RetryPolicy:
    """How callers retry a step. ``repeated`` (causes,) marks the failures of the called pod itself that are retried."""

    max_tries: int  # including the first; 0 means unlimited
    for_s: float
    timeout_s: float
    backoff_s: float
    factor: float
    jitter: float
    repeated: Flags
    after_errors: bool  # also retry if the pod returns a downstream error
    repeats_writes: bool


@dataclass(slots=True, eq=False, kw_only=True)
class LoopStop:
    """The pods of a Service, edge proxy or connection pool, with their queueing parameters and counters."""

    replicas: list[LoopReplica]
    service: ServiceTime
    is_plain: bool  # unbounded FIFO, so the end of a visit is known on arrival
    is_pool: bool
    is_edge: bool
    holds: bool
    places: int
    max_backlog: float  # calls per pod, beyond which new ones time out without being kept
    wait_timeout_s: float
    request_bytes: int
    answer_bytes: int
    # Endpoint selection.
    times_s: Floats
    column: Ints
    turns: Ints  # round-robin counters by node; empty for random balancing
    balancers: list[Balancer]  # for an nginx upstream, ``workers`` per node
    workers: int
    tries: RetryPolicy | None
    pick_salt: int
    connection_salt: int
    # Caches.
    hit_ratio: float
    hit_salt: int
    page_shares: Floats  # cumulative
    warm_s: Floats
    # Counters, as in ``RequestCounts``. ``worked_s`` (replicas, slots + 1) is work by the slot in which it is done.
    sums: Floats3
    held_s: Floats2
    busy_s: Floats
    last_s: Floats
    worked_s: Floats2
    moved_visits: Floats2
    unserved: Ints
    unlisted: Ints


@dataclass(slots=True, eq=False, kw_only=True)
class EndpointView:
    """The endpoints that a group of nodes sees, with one row per period without changes, as in ``EndpointHistory``."""

    count: Ints
    target: Ints2
    pinned: Ints3  # as in ``PinnedConnections``; empty without persistent connections
    pinned_s: Floats
    peers: list[UpstreamPeers]  # by epoch, for an nginx upstream


@dataclass(slots=True, eq=False, kw_only=True)
class PolicyFilter:
    """The calls and DNS lookups of a step that NetworkPolicies deny, as in ``HopDenials``."""

    times_s: Floats
    nodes: int
    rows: Ints
    calls: Flags3
    lookups: Flags2


@dataclass(slots=True, eq=False, kw_only=True)
class LoopSamples:
    """A call in each trace of its route, as in ``CallSamples``. ``cpu_scale`` is a factor on the step's CPU share."""

    is_made: Flags
    delay_s: Floats
    service_s: Floats
    cpu_scale: Floats


@dataclass(slots=True, eq=False, kw_only=True)
class LoopStep:
    """One step of a request path. ``number`` is its index, and ``caller`` is that of the calling step or ``USER``."""

    number: int
    route: LoopRoute
    stop: LoopStop
    caller: int
    visit: int  # earlier visits of the route to the same stop
    end: int  # the step after its downstream calls
    hit_end: int  # the step after a cache hit
    probability: float
    is_awaited: bool
    is_bypassed: bool  # a failure counts as a cache miss
    writes: bool
    time_scale: float  # on the service times of its stop
    delay_s: float
    samples: LoopSamples | None  # they replace the probability, the delay and the service times
    cpu_share: Floats  # by replica, the share of its service time; 0 if it never waits for CPU
    background_s: Floats  # by replica, the CPU time beyond its service time
    is_parallel: bool  # called in parallel with its siblings before ``past``, of which ``required`` must succeed
    past: int
    required: int
    workers: int  # calling processes per node, each with its own balancer
    limits: list[RateLimitState]  # the rate limits of its stop and its path
    sees_client: bool  # the rate limits see the user's own IP address
    views: list[EndpointView]  # by the caller's node
    resolves: list[TimeWindows]  # by calling replica, when it can resolve the name; empty means always
    filter: PolicyFilter | None
    in_order: int  # a bit for each event kind that affects other calls, and so cannot run ahead of time
    sums: Floats2


@dataclass(slots=True, eq=False, kw_only=True)
class LoopRoute:
    """A request path with its steps and timeouts. ``number`` is its index in the counters."""

    user: LoopStep
    steps: list[LoopStep]
    trace_count: int
    retries: int
    connect_timeout_s: float
    answer_timeout_s: float
    lookup_timeout_s: float
    timeout_s: float  # of a whole request
    patience_s: float
    writes: bool
    number: int


@dataclass(slots=True, eq=False, kw_only=True)
class LoopSpread:
    """The nodes that a load balancer uses, as in ``NodeSpread``."""

    times_s: Floats
    count: Ints
    nodes: Ints2


@dataclass(slots=True, eq=False, kw_only=True)
class LoopPopulation:
    """The users of one population, as in ``RequestSource``. Closed-loop ``users`` pause for a mean of ``think_s``."""

    number: int
    delay_s: Floats
    clients: int
    first_address: int
    client_salt: int
    client_shares: Floats  # cumulative; empty if all are equal
    needs_client: bool
    answers_s: Floats
    answers: Ints
    phases: Floats
    ttl_s: Floats
    spreads: list[LoopSpread]  # by route; empty if users have an edge
    limits: list[RateLimitState]  # by route; the rate is 0 if there is no limit
    tries: RetryPolicy
    connect_timeout_s: float  # 0 means the route's timeout
    users: int  # closed-loop users, who wait for each response
    think_s: float
    sent: int = 0


@dataclass(slots=True, eq=False, kw_only=True)
class LinkFault:
    """A network fault, as in ``Degradation``. The last element of each mask stands for ``OUTSIDE``."""

    action: int  # an index of ``LINK_ACTIONS``
    severs: bool
    amount: float
    spread: float
    begin_s: float
    end_s: float
    near_nodes: Flags
    near_pods: Flags
    far_nodes: Flags
    far_pods: Flags
    far_is_rest: bool
    in_pods: bool
    acts_out: bool
    acts_back: bool


@dataclass(slots=True, eq=False, kw_only=True)
class World:
    """The complete state of the event loop, including its counters."""

    agenda: EventQueue
    now_s: float = 0.0
    routes: list[LoopRoute]
    route_shares: Floats  # cumulative
    stops: list[LoopStop]
    populations: list[LoopPopulation]
    entries: list[LoopReplica]  # by node
    outside: LoopReplica  # the origin of user requests
    node_s: Floats2
    down_s: Floats
    down: Flags2
    links: list[LinkFault]
    link_salt: int
    route_salt: int
    retry_salt: int
    think_salt: int
    edges_s: Floats
    slot: int = 0  # the last result of ``slot_at``
    # Counters, as in ``RequestCounts``.
    sent: Ints2
    attempts: Ints
    outcomes: Ints3
    histograms: Counts3
    latency_s: Floats2
    answers: Floats2
    # The times and routes of completed writes. ``counts`` holds their number and that of the calls in flight.
    keeps_writes: bool
    written_s: Floats
    written_by: Ints
    counts: Ints
    most_calls: int
    spare: LoopCall | None = None
    made: LoopCall | None = None


WRITTEN, IN_FLIGHT = range(2)  # indices of ``World.counts``
WORK = ("finished", "resumed", "restarted", "lost")
FINISHED, RESUMED, RESTARTED, LOSES = range(4)
ZEROS: dict[object, float] = {int: 0, float: 0.0, bool: False}


def blank[Struct](struct: type[Struct]) -> Struct:
    """Create a *struct* with zero numbers and None references, like freshly zeroed memory."""
    return struct(**{field.name: ZEROS.get(field.type) for field in fields(struct)})  # type: ignore[arg-type]


def new_call() -> LoopCall:
    """Allocate a blank call. Compiled code replaces this with calloc."""
    return blank(LoopCall)


def new_event() -> LoopEvent:
    """Allocate a blank event. Compiled code replaces this with calloc."""
    return blank(LoopEvent)


def dispose(struct: LoopCall | LoopEvent) -> None:
    """Free a call or event. This does nothing in Python; compiled code replaces it with free."""
