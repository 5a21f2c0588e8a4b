"""A class name means one thing. Private classes are exempt, because only their module sees them."""

from collections import defaultdict

from tests.support.source_files import Source, read_sources

# Each of these is defined twice, in modules that no command imports together. Remove names, but add none.
DEFINED_TWICE = set(
    """
    Bound Box CSIDriver CSINode CSIStorageCapacity Cause Cgroup Changes ClaimSpec
    Cluster Colocation ConfiguredLoad Container ContainerStatus Decision DemandCache DiskContents
    Drawing EndpointAddress EndpointSlice FailureKey FieldChange FieldSetting Finding Frame
    Fullness Increment Kubelet LabelSelector Level Levels Link LoadBalancer Member Node NodeAffinity
    NodeCpu NodeLoad NodeSelector NodeSelectorTerm ObjectChange Observations Obstacle Origin
    OwnerReference PDBStatus Pause PeerWork Peers Plugin Pod PodAffinity PodAffinityTerm PodDisruptionBudget
    PodStatus PriorityClass Probe Prometheus Recommendation Rejection Release Replay Replicas Replication
    Reply Resize Resized RunSummary Score ScoringStrategy Screen Server Service ServicePort Situation Skew
    Stage Status StorageClass StoredFile SuccessRule Taint TemplateAction Term Timeout Toleration
    TopologySpreadConstraint Trial Visits VolumeBinding Voters Votes Webhook
    """.split()
)


def module_name(source):
    return source.path.removesuffix(".py").removesuffix("/__init__").replace("/", ".")


def find_clashes(sources):
    """Return the modules that define each public class name, if there are several."""
    modules = defaultdict(set)
    for source in sources:
        for name in source.classes:
            if not name.startswith("_"):
                modules[name].add(module_name(source))
    return {name: defining for name, defining in modules.items() if len(defining) > 1}


def list_modules_by_command(sources):
    """Return the modules of each command's package, and those that they import directly."""
    modules = defaultdict(set)
    for source in sources:
        parts = source.path.split("/")  # such as gxsim/commands/capacity/size/size.py
        if parts[1] == "commands" and len(parts) > 4:
            modules[parts[3]].update([module_name(source), *source.imports])
    return modules


def test_two_public_classes_of_one_name_clash():
    text = "class Step: ...\nclass _Row: ..."
    sources = [Source("gxsim/a.py", text), Source("gxsim/b/__init__.py", text), Source("gxsim/c.py", "class Plan: ...")]
    assert find_clashes(sources) == {"Step": {"gxsim.a", "gxsim.b"}}


def test_a_new_class_has_a_name_of_its_own():
    counts = {name: len(modules) for name, modules in find_clashes(read_sources()).items()}
    assert counts == dict.fromkeys(DEFINED_TWICE, 2)


def test_no_command_sees_two_classes_of_one_name():
    clashes = find_clashes(read_sources())
    confusable = []
    for command, imported in list_modules_by_command(read_sources()).items():
        for name, defining in clashes.items():
            if defining <= imported:
                confusable.append(f"{command}: {name}")
    assert confusable == []
