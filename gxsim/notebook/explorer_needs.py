"""What the explorer says if a view lacks its input. Each sentence ends in code to paste, with examples to replace."""

from gxsim.util.sentences import Code, Sentence

USAGE = "usage+={namespace: NS, workload: NAME, cpu: 200m, memory: 300Mi}"
GROWTH = "growth+={name: data, namespace: NS, workload: NAME, perDay: [100Mi, 500Mi]}"
USERS = "populations+={name: users, rate: 50}"
PATH = "paths+={name: browse, steps: [NS/SERVICE], share: 1}"
STATION = "stations+={step: NS/SERVICE, serviceTime: 20ms, servers: 4}"


def _explore_with(*assignments: str) -> Code:
    """Return the code that opens another explorer after *assignments* to the Model."""
    calls = "".join(f'.set("model:{assignment}")' for assignment in assignments)
    return Code(f"explorer.cluster{calls}.explore()")


NEEDS_USAGE = Sentence(
    "Load factor needs usage. Pass usage= or prometheus= to gxsim.cluster, or estimate it: ", _explore_with(USAGE)
)
NEEDS_GROWTH = Sentence(
    "Storage needs the growth of data. Pass prometheus= to gxsim.cluster, or estimate it: ", _explore_with(GROWTH)
)
NEEDS_REQUESTS = Sentence(
    "Latency needs requests. Pass traces to gxsim.cluster, or describe them: ", _explore_with(USERS, PATH, STATION)
)
NEEDS_CAPACITY = Sentence(
    "The capacity of the Services is unknown. With traces, pass usage= or prometheus= to gxsim.cluster. "
    "Otherwise give each Service its time per request and the concurrent requests of a pod: ",
    _explore_with(STATION),
)
