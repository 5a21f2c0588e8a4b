"""The rules of ``check``, and one run of them on a cluster. A trial of a fix repeats only some of them."""

from collections.abc import Callable, Collection, Iterable, Sequence

from gxsim.analysis.failures.targets.suite import Suite
from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.inputs.gaps.assumed_cluster import on_assumed_nodes
from gxsim.commands.changes.check.rules import (
    access_rules,
    condition_rules,
    datastore_rules,
    drain_rules,
    health_rules,
    hpa_rules,
    image_rules,
    manifest_rules,
    network_rules,
    node_failure_rules,
    peak_rules,
    pod_security_rules,
    quota_rules,
    reference_rules,
    restart_rules,
    route_rules,
    selector_rules,
    single_point_rules,
    startup_rules,
    volume_space_rules,
    warning_sign_rules,
    workload_rules,
)
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.finding_stakes import with_ratings
from gxsim.commands.changes.review.findings import (
    CONDITION,
    CONNECTION,
    EXPECTATION,
    NO_ENDPOINT,
    NOT_JUDGED,
    NOT_READY,
    PEAK,
    SEVERITIES,
    STARTUP_CYCLE,
    UNRENDERED,
    WARNING,
    Finding,
)
from gxsim.commands.changes.review.suite.acceptance import Acceptance
from gxsim.commands.changes.review.suite.expectation_rules import check_expectations, notes_on_cases, with_target_fixes
from gxsim.kube.state import ClusterState
from gxsim.loader.case import Case
from gxsim.loader.source_locations import ObjectField
from gxsim.model.spec.suite import DATA_LOSS
from gxsim.simulation.dependencies.graph import Vertex

Rule = Callable[[Inspection], Iterable[Finding]]
RULES: list[Rule] = [
    health_rules.health_findings,
    condition_rules.condition_findings,
    hpa_rules.hpa_findings,
    warning_sign_rules.warning_sign_findings,
    manifest_rules.manifest_findings,
    route_rules.route_findings,
    route_rules.dns_name_findings,
    reference_rules.reference_findings,
    network_rules.network_findings,
    workload_rules.workload_findings,
    node_failure_rules.node_failure_findings,
    node_failure_rules.side_effect_findings,
    node_failure_rules.spare_capacity_findings,
    peak_rules.peak_findings,
    datastore_rules.database_findings,
    datastore_rules.datastore_findings,
    network_rules.denied_dependency_findings,
    network_rules.partitioned_group_findings,
    restart_rules.restart_findings,
    image_rules.image_findings,
    volume_space_rules.volume_space_findings,
    startup_rules.startup_cycle_findings,
    access_rules.open_grant_findings,
    access_rules.escalation_findings,
    access_rules.privilege_findings,
    pod_security_rules.pod_security_findings,
    pod_security_rules.rejected_pod_findings,
    selector_rules.selector_findings,
    single_point_rules.single_point_findings,
    quota_rules.quota_findings,
    drain_rules.drain_findings,
    drain_rules.node_replacement_findings,
]
# These rules need scheduled pods. Without nodes in the input they run on assumed ones, which the others never see.
RESILIENCE_RULES = (
    health_rules.health_findings,
    workload_rules.workload_findings,
    single_point_rules.single_point_findings,
    node_failure_rules.node_failure_findings,
    node_failure_rules.side_effect_findings,
)
# Order within one severity and verdict: what is broken, single points of failure, latent faults, security, hygiene.
RULE_ORDER = (
    health_rules.NO_QUORUM,
    NO_ENDPOINT,
    datastore_rules.SEPARATE_DATABASES,
    CONNECTION,
    manifest_rules.RULE,
    health_rules.NODE_NOT_READY,
    NOT_READY,
    volume_space_rules.RULE,
    CONDITION,
    *warning_sign_rules.NAMES,
    STARTUP_CYCLE,
    DATA_LOSS,
    EXPECTATION,
    single_point_rules.RULE,
    node_failure_rules.NODE_LOSS,
    "zone-loss",
    "overload",
    PEAK,
    node_failure_rules.CAPACITY,
    restart_rules.RULE,
    access_rules.OPEN_GRANT,
    access_rules.ESCALATION,
    access_rules.PRIVILEGE,
    pod_security_rules.RULE,
    *selector_rules.NAMES,
    quota_rules.RULE,
    drain_rules.RULE,
    workload_rules.PINNED,
    workload_rules.STRATEGY,
    workload_rules.PROBE,
    "priority",
    NOT_JUDGED,
    UNRENDERED,
)
# Warnings of these rules come last: they take nothing else down, or only once a pod is compromised.
LAST_WARNINGS = (restart_rules.RULE, *selector_rules.NAMES, access_rules.PRIVILEGE, pod_security_rules.RULE)


class RuleRun:
    """Applies the rules to *case* under *suite*, and keeps the findings on *namespace*.

    ``inspection`` is the cluster as given. ``scheduled`` is the same, or has assumed nodes if the input has none.
    ``sources`` records the rules that have reported each pair of a rule ID and an object.
    """

    def __init__(self, case: Case, suite: Suite, namespace: str, known_state: ClusterState | None = None):
        self.case, self.suite, self.namespace = case, suite, namespace
        self.inspection = Inspection(place_case(case, known_state), case.objects, suite)
        [assumed] = on_assumed_nodes(case)
        self.scheduled = self.inspection if assumed is case else Inspection(place_case(assumed), case.objects, suite)
        self.acceptance = Acceptance(suite, self.failing.side)
        self.rules = tuple(RULES)
        self.sources: dict[tuple[str, str], set[Rule]] = {}

    @property
    def failing(self) -> Inspection:
        """The cluster in which nodes fail."""
        return self.scheduled.on_placeholder_nodes or self.scheduled

    def find(self, rules: Collection[Rule], others: Iterable[Finding] = ()) -> list[Finding]:
        """Return the findings of *rules* and of the suite together with *others*, worst first."""
        inspection, scheduled, acceptance = self.inspection, self.scheduled, self.acceptance
        findings = _expectation_findings(scheduled, acceptance)  # first, so that the rules see the simulated downtimes
        for rule in filter(rules.__contains__, self.rules):
            for finding in rule(scheduled if rule in RESILIENCE_RULES else inspection):
                self.sources.setdefault((finding.rule, finding.object), set()).add(rule)
                findings.append(finding)
        if inspection.has_all_nodes and len(rules) == len(self.rules):  # it reports only what no other rule does
            findings += list(single_point_rules.quorum_domain_findings(inspection, acceptance.judge, findings))
        findings = _without_diagnostics(inspection, condition_rules.with_reported_trouble(inspection, findings))
        findings = [*map(acceptance.apply, with_target_fixes([*findings, *others]))]
        findings = _limit_to_namespace(findings, scheduled, self.namespace) if self.namespace else findings
        findings = with_ratings(acceptance.judge, findings)
        return sorted(findings, key=lambda item: (SEVERITIES.index(item.severity), -item.verdict, _sort_key(item)))


def _expectation_findings(inspection: Inspection, acceptance: Acceptance) -> list[Finding]:
    """Report the expectations that fail, each at the workload or object that fails it."""
    if not acceptance.suite:
        return []
    findings = check_expectations((inspection.on_placeholder_nodes or inspection).side, acceptance.judge)
    inspection.notes += [*notes_on_cases(acceptance.judge.suite), *acceptance.judge.suite.notes_on_rollout_targets()]
    return [
        inspection.with_location(finding, map(ObjectField, filter(None, (*finding.workloads, finding.cause))))
        for finding in findings
    ]


def _without_diagnostics(inspection: Inspection, findings: list[Finding]) -> list[Finding]:
    """Drop the findings on the collector of a dump and on debug pods, which end with their session."""
    diagnostics = inspection.single_points.graph.diagnostics
    names = {vertex.key for vertex in diagnostics}

    def is_diagnostic(finding: Finding) -> bool:
        if finding.workloads:
            return all(Vertex(*workload) in diagnostics for workload in finding.workloads)
        return finding.object in names

    return [finding for finding in findings if not is_diagnostic(finding)]


def _limit_to_namespace(findings: Sequence[Finding], inspection: Inspection, namespace: str) -> list[Finding]:
    """Keep the findings on *namespace* and on the cluster, and the single points in the proxies of its hosts."""
    proxies = single_point_rules.find_proxy_workloads(inspection, namespace)

    def is_kept(finding: Finding) -> bool:
        is_on_proxy = finding.rule == single_point_rules.RULE and finding.object in proxies
        return is_on_proxy or finding.namespace in ("", namespace)

    return list(filter(is_kept, findings))


def _sort_key(finding: Finding) -> tuple[int, float]:
    """Return the sort key of *finding* within its severity: the rank of its rule, then its weight."""
    if finding.severity == WARNING and finding.rule in LAST_WARNINGS:
        return len(RULE_ORDER) + LAST_WARNINGS.index(finding.rule), -finding.weight
    if finding.rule == datastore_rules.SEPARATE_DATABASES and not finding.weight:  # the Service has no known caller
        return len(RULE_ORDER), 0.0
    rule = single_point_rules.RULE if finding.rule == node_failure_rules.NODE_LOSS else finding.rule
    return RULE_ORDER.index(rule), -finding.weight
