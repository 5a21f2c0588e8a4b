"""The words for each kind of gap: what it hides, and how to close it."""

from typing import NamedTuple

from gxsim.model.base.model_options import ADD_GROUP, ADD_PROCESSES, ADD_QUOTA, ADD_REPLICAS
from gxsim.model.base.notes import GapReason
from gxsim.util.sentences import Code, Command, Option, Sentence, gxsim_command, set_in_model

ADD_USAGE = Sentence(
    "Run ",
    Code("kubectl top pods -A > top.txt"),
    " and add ",
    Option("-f", "top.txt"),
    ", or use ",
    Option("--prometheus", "URL"),
    ".",
)
CORRECT_MANIFEST = "Correct {detail}"
ASK_WHATIF = Sentence("Run ", gxsim_command("whatif"), " with the same change to see what blocks it.")


class GapText(NamedTuple):
    """The templates for one kind of gap. They may use ``{objects}``, ``{names}`` (without kinds) and ``{cause}``.

    ``{detail}`` ends a sentence with the place and the reason of its first note. ``{exclusion}`` says how to leave its
    files out. Without a remedy, the user is told how to export the missing kind.
    """

    problem: str
    remedy: str


TEXTS = {
    GapReason.PODS_NOT_IN_INPUT: GapText(
        "The pods of {objects} are not in the input.",
        Sentence(
            "Add these pods to the input: use ",
            gxsim_command("snapshot"),
            ", or replace the object by a Deployment with its requests.",
        ),
    ),
    GapReason.UNRENDERED: GapText(
        "The pods of {objects} are not counted: not rendered.", "To render {names}, {cause}."
    ),
    GapReason.SKIPPED_WORKLOAD: GapText(
        "The pods of {objects} are not simulated: the manifest is invalid.", CORRECT_MANIFEST
    ),
    GapReason.UNKNOWN_CONTROLLER: GapText(
        "How the operator of {cause} replaces the pods of {names} is not simulated.",
        Sentence(
            "To simulate that operator, describe {cause} in an OperatorProfile file, and add it with ",
            Option("-f"),
            ".",
        ),
    ),
    GapReason.OPERATOR_OWNED: GapText(
        "The operator of {cause} may revert the change to {objects}.", "Make the change in the {cause} object instead."
    ),
    GapReason.EVICTION_WEBHOOK: GapText(
        "Webhook {cause} may deny the evictions; it is not simulated.",
        Sentence("Ask the webhook: ", Command("kubectl", ("drain", "NODE", "--dry-run=server")), "."),
    ),
    GapReason.WEBHOOK_DOWN: GapText(
        "Webhook {cause}.",
        "Restore the webhook's Service, or delete its configuration if the software is uninstalled.",
    ),
    GapReason.UNKNOWN_MIGRATION: GapText(
        "The input does not show whether the VM of {names} can migrate live.",
        Sentence("Export the objects of kind {cause} with their status, and add them with ", Option("-f"), "."),
    ),
    GapReason.UNKNOWN_QUORUM: GapText(
        "{objects} may need a quorum, and would have no majority of its pods up.",
        Sentence("If it needs a quorum, spread its pods, and declare it: ", ADD_GROUP),
    ),
    GapReason.UNKNOWN_CONSENSUS: GapText(
        "The quorum of {objects} is undecided: there are signs of {cause}.",
        Sentence("If the orderers use Raft, declare each group: ", ADD_GROUP),
    ),
    GapReason.SPLIT_DATA: GapText(
        "The replicas behind {cause} do not appear to share their data.",
        Sentence("Select one pod. If they do replicate, declare that instead: ", ADD_REPLICAS),
    ),
    GapReason.DEVICE_CLAIMS: GapText(
        "The devices of {objects} are not simulated: {cause}.",
        "Take a full snapshot, and use only DRA features that are stable in Kubernetes 1.34.",
    ),
    GapReason.GANG_SCHEDULING: GapText(
        "Gang scheduling of {objects} is not simulated.",
        Sentence("Check that all its pods fit at once with ", gxsim_command("headroom", Option("--mix")), "."),
    ),
    GapReason.UNKNOWN_SCHEDULER: GapText(
        "New pods of {objects} stay Pending unless scheduler {cause} is running.",
        "Check the schedulerName. If it is right, add a snapshot in which that scheduler has placed a pod.",
    ),
    GapReason.SCHEDULER_EXTENDER: GapText(
        "A scheduler extender may rule out nodes for {objects}; it is not simulated.",
        "If it passes every node for these pods, accept scheduler-extender in a Suite.",
    ),
    GapReason.OTHER_OS: GapText(
        "New pods of {objects} need {cause}, but can be scheduled on nodes with another OS.",
        "Add the nodeSelector kubernetes.io/os: {cause} to {names}, or taint the other nodes.",
    ),
    GapReason.POD_ADDRESSES: GapText(
        "Pod IP addresses run out on {cause}; a pod that is scheduled there stays in ContainerCreating.",
        "Lower maxPods on {cause} to the number of pod addresses, or provide more addresses.",
    ),
    GapReason.FAILED_PULL: GapText(
        "New pods of {objects} may not start: {cause} cannot pull its image.",
        "Read the events of {cause}, and check that the registry still serves the image.",
    ),
    GapReason.INLINE_DISK: GapText(
        "A new pod of {objects} may wait for a disk that is still attached to another node.",
        "Mount the disk through a PersistentVolume and a PVC, whose attachment is simulated.",
    ),
    GapReason.UNCERTAIN_LAUNCH: GapText(
        "The answer relies on a new node, but {cause}.",
        Sentence(
            "Check that limit, or repeat with ", Option("--no-autoscaling"), " to see what happens without the node."
        ),
    ),
    GapReason.UNLOCATED_COPY: GapText(
        "The only replica of PVC {cause} may be on {names}; the input does not show where it is.",
        Sentence(
            "Give the volume a second replica. For Longhorn, ",
            gxsim_command("snapshot"),
            " records where the replicas are.",
        ),
    ),
    GapReason.OVERCOMMITTED_NODE: GapText(
        "The pods on {names} request more {cause} than it has, so its kubelet rejects some of them.",
        "Move pods off {names} first, or give it more {cause}.",
    ),
    GapReason.UNKNOWN_VOLUME: GapText("Data loss is unknown: the input lacks the PVs of {names}.", ""),
    GapReason.UNKNOWN_PLACEMENT: GapText("The snapshot does not show whether pods of {objects} run on {cause}.", ""),
    GapReason.LOCAL_TRAFFIC: GapText(
        "Pods of {objects} end up on a node without an endpoint of {cause}, whose internalTrafficPolicy is Local.",
        "Serve {cause} from a DaemonSet on all nodes of its callers, or set internalTrafficPolicy: Cluster.",
    ),
    GapReason.RETAINED_WAL: GapText(
        "WAL for the failed standby fills {cause}; what follows is not simulated.",
        Sentence("Set max_slot_wal_keep_size, or ask about a shorter failure with ", Option("--for"), "."),
    ),
    GapReason.UNMEASURED_LIMIT: GapText(
        "The memory limit of {names} falls to {cause}, and no usage is known.", ADD_USAGE
    ),
    GapReason.VPA_RECOMMENDATION: GapText(
        "A VPA gives new pods of {objects} {cause}, which may not fit.",
        "Set the requests of {names} to {cause} in the input, so that the recommendation is simulated.",
    ),
    GapReason.UNKNOWN_INJECTION: GapText(
        "The pods of {objects} may need more, or fit fewer nodes, because of {cause}.",
        "Add a snapshot that shows what these pods get, or accept unknown-injection in a Suite.",
    ),
    GapReason.NO_REQUESTS: GapText(
        "Growth in CPU and memory is unknown: the pods that should grow have no requests.",
        Sentence(
            "Set requests on the workloads that grow; ",
            gxsim_command("size", Option("--usage")),
            " derives them from measured usage.",
        ),
    ),
    GapReason.NO_USAGE: GapText("No CPU usage is known for {names}.", ADD_USAGE),
    GapReason.PARTIAL_USAGE: GapText(
        "The usage of {names} is incomplete: {cause}.",
        Sentence(
            "Supply CPU usage for all pods of this one cluster; check the names and any ",
            Option("--prometheus-selector"),
            ".",
        ),
    ),
    GapReason.SHORT_USAGE: GapText(
        "The usage of {names} may miss the peak: {cause}.",
        Sentence("Supply at least a day of usage, or accept a shorter period with ", Option("--since"), "."),
    ),
    GapReason.INVALID_PATH: GapText(
        "The load of requests is unknown: a path of the Model cannot be simulated.", "Correct the path {cause}."
    ),
    GapReason.DROPPED_TRACES: GapText(
        "Much of the traced work belongs to no request and is not simulated, mostly that of {cause}.",
        Sentence(
            "Export the traces of the producers too, or describe all paths in a Model (start with ",
            gxsim_command("paths", Option("-o", "model")),
            ").",
        ),
    ),
    GapReason.UNREAD_FILE: GapText(
        "{names} could not be read.", "Check {detail} If no workload needs what was not read, {exclusion}"
    ),
    GapReason.EMPTY_FILE: GapText(
        "There is nothing in {names}; the command that should write it may have failed.",
        "Write it again. If it is meant to be empty, put a comment in it.",
    ),
    GapReason.TRUNCATED_FILE: GapText(
        "{cause} has no final newline, and may be truncated.", "Save it again. If it is complete, add the newline."
    ),
    GapReason.SKIPPED_OBJECT: GapText("The manifest of {objects} is invalid.", CORRECT_MANIFEST),
    GapReason.CONFLICTING_DEFINITIONS: GapText(
        "The input has conflicting definitions of {objects}.", "Choose one. {detail}"
    ),
    GapReason.NEWER_VALUE: GapText(
        "gxsim is older than the cluster, and does not know the setting {cause}.",
        "Upgrade gxsim, or correct the setting if it is misspelt.",
    ),
    GapReason.UNREAD_VALUE: GapText("A value of {objects} is not in the input, and is guessed.", "Supply it. {detail}"),
    GapReason.UNKNOWN_KIND: GapText(
        "It is unknown whether an operator of {cause} starts pods for {objects}.",
        "Add a snapshot with these pods, or accept the API group in a Suite (rule unknown-kind, object {cause}).",
    ),
    GapReason.UNREAD_INPUT: GapText(
        "gxsim did not take into account {cause}.",
        "Supply or correct it, or accept unread-input with an exception in a Suite.",
    ),
    GapReason.DAMAGED_OBJECT: GapText(
        "{cause} is corrupt in the snapshot, and is left out.", "Save the snapshot again."
    ),
    GapReason.UNSIMULATED_FAULT: GapText(
        "Fault {cause} is not simulated in the ledger, whose channels ignore packet loss and bandwidth limits.",
        "Use a delay or a partition instead.",
    ),
    GapReason.UNSIMULATED_CHANGE: GapText(
        "The Scenario applies {cause}, which takes no effect during a run.",
        "Add the object to the cluster's input instead, so that it exists from the start.",
    ),
    GapReason.UNCERTAIN_CONNECTION: GapText(
        "Network policies may deny the connection from {cause}.",
        Sentence(
            "See why with ",
            gxsim_command("reach"),
            ". If the connection works, accept uncertain-connection in a Suite.",
        ),
    ),
    GapReason.UNKNOWN_PEER_PORT: GapText(
        "Network policies allow only some ports between the members of {cause}, whose peer port is unknown.",
        Sentence("Give the port: ", set_in_model("consensusGroups[NAME].peerPort=PORT")),
    ),
    GapReason.UNKNOWN_DEPENDENCIES: GapText(
        "The change closes connections of {names}, whose dependencies are unknown.",
        "To judge the dependencies, {cause}.",
    ),
    GapReason.MISSING_IMAGE: GapText(
        "The capacity of all nodes is counted, although {cause}.",
        "Push the image to a registry, or keep its pods off these nodes with a nodeSelector.",
    ),
    GapReason.UNREAD_QUOTA: GapText(
        "The quota of etcd {names} cannot be read, and may be reached first.",
        Sentence("Add the object that sets --quota-backend-bytes, or give the quota: ", ADD_QUOTA),
    ),
    GapReason.UNREAD_DISKS: GapText(
        "It is unknown how full the disks are: {cause}.",
        "Supply kubelet_volume_stats_used_bytes for the PVCs of this one cluster.",
    ),
    GapReason.HPA_METRIC: GapText(
        "The HPA of {names} follows {cause}, which cannot be derived from CPU load.",
        Sentence(
            "Set the replicas that you expect with ", Option("--scale"), ", or use ", Option("--grow"), " instead."
        ),
    ),
    GapReason.UNKNOWN_PROCESSES: GapText(
        "{names} may run out of CPU: a process uses one core, and their number is unknown.",
        Sentence("Give the processes: ", ADD_PROCESSES),
    ),
    GapReason.UNREADY_PODS: GapText(
        "The status of {objects} reports no ready pod, and the input lacks the pods.",
        Sentence("Add the pods to the input: use ", gxsim_command("snapshot"), "."),
    ),
    GapReason.UNFINISHED_CHANGE: GapText("The change to {objects} does not finish: {cause}.", ASK_WHATIF),
    GapReason.UNSTARTED_PODS: GapText("New pods of {objects} do not start: {cause}.", ASK_WHATIF),
    GapReason.UNKNOWN_CONTROL_PLANE: GapText(
        "{names} may run the control plane, whose location is unknown.",
        Sentence(
            "Name its nodes with ",
            set_in_model("controlPlane.servers=[NODE]"),
            ", or count those outside the cluster with ",
            set_in_model("controlPlane.serversOutside=3"),
        ),
    ),
    GapReason.SKIPPED_FAILURES: GapText(
        "The failure of {names} is neither simulated nor proven harmless.",
        Sentence(
            "Simulate one with ",
            gxsim_command("lose"),
            ", or more with ",
            gxsim_command("survive", Option("--max-losses", "N")),
            ".",
        ),
    ),
    GapReason.UNCONFIRMED_LOAD: GapText(
        "The load factor with {names} down is calculated, and may be lower.", "Simulate it with {cause}."
    ),
    GapReason.UNJUDGED_OBJECTIVE: GapText(
        "The plan may not keep {cause}.",
        Sentence("Try changes with ", gxsim_command("paths"), ", at the same load and with the same Suite."),
    ),
    GapReason.REMOVED_ENTRY_NODE: GapText(
        "Users whose entry point is {names} are locked out, unless DNS sends them elsewhere.",
        Sentence("Move these users to another node first, and add ", set_in_model("populations[NAME].edge=NODE")),
    ),
    GapReason.ASSUMED_NODE: GapText(
        "The input has no nodes, so it is arbitrary which pods run on {names}.",
        Sentence(
            "Try every node with ",
            gxsim_command("survive"),
            " or ",
            gxsim_command("drain", Option("--all")),
            ", or add a snapshot.",
        ),
    ),
    GapReason.NO_NODES: GapText(
        "The input has no nodes, so capacity is unknown.",
        Sentence(
            "Use ",
            Option("--live"),
            " or a snapshot, or describe your nodes with ",
            Option("--node-shape", "TYPE,count=N"),
            ".",
        ),
    ),
    GapReason.MISSING_LABEL: GapText(
        Sentence("The pods of {objects} select {cause}, which no ", Option("--node-shape"), " has."),
        Sentence(
            "Describe their nodes with a ",
            Option("--node-shape"),
            " that has label:KEY=VALUE, or use ",
            Option("--live"),
            " or a snapshot.",
        ),
    ),
    GapReason.MISSING_NODES: GapText("The input lacks Nodes, so it is unknown whether pods can be rescheduled.", ""),
    GapReason.UNKNOWN_NODE_SIZE: GapText(
        "The capacity of {cause} is unknown, because the input lacks the status of Nodes.",
        Sentence("Run ", Code("kubectl get nodes -o json > nodes.json"), " and add ", Option("-f", "nodes.json"), "."),
    ),
    GapReason.MISSING_PODS: GapText("The input lacks other pods that run on the same nodes.", ""),
    GapReason.MISSING_PDBS: GapText("The input lacks the PDBs that could block an eviction.", ""),
    GapReason.MISSING_PVS: GapText("The input lacks the PVs whose last copy could block an eviction.", ""),
    GapReason.MISSING_SERVICES: GapText("The input lacks the Services that could go down.", ""),
}
