"""Options to paste that give gxsim a fact which manifests lack. The user replaces the examples in them."""

from gxsim.util.sentences import Option, Sentence, gxsim_command, set_in_model

ADD_GROUP = set_in_model("consensusGroups+={name: NAME, namespace: NS, podSelector: {app: APP}}")
ADD_GROWTH = set_in_model("growth+={name: data, namespace: NS, workload: NAME, perDay: [100Mi, 500Mi]}")
ADD_MIRROR = set_in_model("mirroredImages+=bitnami/*")
ADD_NODE_FAILURES = set_in_model("failureRates+={target: node, mtbf: 180d, mttr: [4h, 8h]}")
ADD_POOL = set_in_model("nodePools+={name: POOL, maxNodes: 6, shapes: [m6i.xlarge]}")
ADD_PROCESSES = set_in_model("software+={name: NAME, images: [IMAGE], processes: 4}")
ADD_QUOTA = set_in_model("stores+={name: NAME, namespace: NS, workload: NAME, quota: 8Gi}")
ADD_REPLICAS = set_in_model("stores+={name: NAME, namespace: NS, workload: NAME, replicas: 2}")
ADD_RUN_TIME = set_in_model("podTimings+={labels: {app: APP}, run: 5m}")
ADD_START_TIME = set_in_model("podTimings+={labels: {app: APP}, ready: 20s}")
ADD_STOP_TIME = set_in_model("podTimings+={labels: {app: APP}, stop: 5s}")
CORRECT_GRAPH = Sentence(
    "Save the output of ", gxsim_command("graph", Option("-o", "yaml")), ", correct it, and add it with ", Option("-f")
)
