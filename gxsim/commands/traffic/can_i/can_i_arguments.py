"""Parse the verb, resource and subject of ``can-i``, which are written as for ``kubectl auth can-i``.

Source: Complete and resourceFor in k8s.io/kubectl pkg/cmd/auth/cani.go.
"""

import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field

from gxsim.analysis.rbac.accounts import known_accounts
from gxsim.analysis.rbac.authorizer import Permissions, service_account_for
from gxsim.analysis.rbac.resources import URL_VERBS, VERBS, ApiResource, list_resources, list_subresources
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.files.fields import nearest_name, suggest_name
from gxsim.loader.files.problems import raise_if_left_out
from gxsim.loader.scenario.targets import ObjectTarget, match_one, matches_target
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.rbac import ACCOUNT, ANY, GROUP, AccessRequest, RbacRule, RbacSubject, parse_user_name

_VERSION = re.compile(r"v\d+((alpha|beta)\d+)?(\.|$)")
_ACCOUNT_WORDS = ("sa", "serviceaccount", "serviceaccounts")
_VERB_HINTS = {  # the RBAC equivalents of kubectl commands and everyday words
    "exec": "create pods --subresource exec",
    "logs": "get pods --subresource log",
    "read": "get, list or watch",
    "describe": "get",
    **dict.fromkeys(("write", "apply", "edit"), "create, update or patch"),
}


@dataclass(slots=True)
class ArgumentResolver:
    """Resolves arguments against a cluster. ``notes`` collects the assumptions made in interpreting them."""

    cluster: Cluster
    permissions: Permissions
    workloads: Mapping[RbacSubject, Sequence[ObjectTarget]]
    notes: list[Note] = field(default_factory=list)

    def request(self, verb: str, text: str, subresource: str | None, namespace: str) -> tuple[AccessRequest, bool]:
        """Build the request for *verb* on *text*, a URL or ``RESOURCE[/NAME]``, and say whether it is namespaced.

        Unlike kubectl, this reads ``pods/exec`` as a subresource, and asks for a cluster-scoped resource in no
        namespace, as a real request does. Raises ScenarioError, with a suggestion, for an unknown verb, resource or
        subresource.
        """
        rules = list(dict.fromkeys(rule for role in self.permissions.roles.values() for rule in role.rules))
        if text.startswith("/"):
            if subresource:
                raise ScenarioError(Argument("subresource", subresource), "a URL has no subresources")
            return AccessRequest(
                verb=_check_verb(verb, URL_VERBS, [rule for rule in rules if rule.urls]), url=text
            ), False
        verb = _check_verb(verb, VERBS, [rule for rule in rules if not rule.urls])
        written, _, name = text.partition("/")
        resource = self._resource(written, list_resources(self.cluster.access_objects, rules))
        parts = list_subresources(resource.plural, rules)
        if subresource is None and name in parts:
            reason = f"read as subresource {name}; for an object of that name, add"
            self._assume(text, f"{reason} --subresource ''")
            name, subresource = "", name
        elif subresource and subresource not in parts and resource.is_served:
            problem = f"{resource} have no such subresource; {suggest_name(subresource, parts)}"
            raise ScenarioError(Argument("subresource", subresource), problem)
        if "/" in name and resource.plural != "signers":
            raise ScenarioError(
                text, "expected RESOURCE or RESOURCE/NAME; pass a subresource with ", Argument("subresource")
            )
        # A role is bound within a namespace, and a Namespace counts as inside itself (k8s.io/apiserver
        # pkg/endpoints/request).
        namespaced = resource.namespaced or verb == "bind"
        if not namespaced:
            namespace = name if (resource.plural, resource.group) == ("namespaces", "") else ""
        names = {"resource": resource.plural, "group": resource.group, "name": name, "namespace": namespace}
        return AccessRequest(verb=verb, subresource=subresource or "", **names), namespaced

    def _resource(self, text: str, known: Sequence[ApiResource]) -> ApiResource:
        """Resolve text such as ``deploy``, ``deployments.apps`` or ``deployments.v1.apps`` to a resource."""
        name, dot, group = text.lower().partition(".")
        group = _VERSION.sub("", group, count=1) if _VERSION.match(group) else group
        if name == ANY:
            return ApiResource(ANY, group)
        named = [resource for resource in known if name == resource.plural] + [
            resource for resource in known if name in resource.names
        ]
        if group == ANY and named:
            return ApiResource(named[0].plural, ANY, named[0].namespaced)
        matches = [resource for resource in named if not dot or resource.group == group]
        matches = matches or [resource for resource in named if resource.group.startswith(f"{group}.")]
        if served := [resource for resource in matches if resource.is_served]:
            return served[0]
        if len(groups := dict.fromkeys(matches)) > 1:
            raise ScenarioError(text, f"several groups have this resource; write {' or '.join(map(str, groups))}")
        if matches:
            return matches[0]
        if "." in group and not any(resource.is_served and resource.group == group for resource in known):
            near = nearest_name(text, [str(resource) for resource in known if resource.group])
            hint = f"; did you mean {near!r}?" if near else ""
            self._assume(text, f"a namespaced resource; not defined in the input{hint}")
            return ApiResource(name, group, is_served=False)
        by_name = {word: resource for resource in reversed(known) for word in (resource.plural, *resource.names)}
        suggestion = named[0] if named else by_name.get(nearest_name(name, by_name))
        hint = f"did you mean {str(suggestion)!r}?" if suggestion else "write custom resources as PLURAL.GROUP"
        raise ScenarioError(text, f"unknown resource; {hint}")

    def subject(self, text: str, namespace: str) -> RbacSubject:
        """Resolve *text* to a user, a ServiceAccount, or the ServiceAccount of a workload, preferring *namespace*.

        Raises ScenarioError for a ServiceAccount or workload that the input lacks, and for an ambiguous name.
        """
        bound = [parse_user_name(subject.user) for subject in self.permissions.subjects if subject.user]
        accounts = {
            *known_accounts(self.cluster),
            *self.workloads,
            *(subject for subject in bound if subject.kind == ACCOUNT),
        }
        user = parse_user_name(text)
        if user in bound or user in accounts:
            return user
        if ":" not in text and (account := self._account(text, namespace, sorted(accounts))):
            return account
        targets = [target for targets in self.workloads.values() for target in targets]
        if "/" in text and ":" not in text:
            raise_if_left_out(self.cluster.notes, text)
            names = [account.key for account in accounts] + [f"sa/{account.name}" for account in accounts]
            names += [f"{account.namespace}/sa/{account.name}" for account in accounts]
            for target in targets:
                names += [target.key, target.qualified_name, target.qualified_name.partition("/")[2]]
            hint = suggest_name(text, sorted(set(names)))
            raise ScenarioError(Argument("as_user", text), f"the input has no such ServiceAccount or workload; {hint}")
        if user.kind == ACCOUNT:
            near = nearest_name(user.key, keys := {account.key: account.user for account in sorted(accounts)})
            self._note_not_found(user, keys.get(near, ""))
        elif not text.startswith("system:"):
            names = [*(subject.name for subject in (*bound, *accounts)), *(target.name for target in targets)]
            self._note_not_found(user, nearest_name(text, sorted(set(names))))
        return user

    def group(self, name: str) -> RbacSubject:
        """Return the group *name*, adding a note if no binding names it."""
        group = RbacSubject(GROUP, name)
        bound = [subject.name for subject in self.permissions.subjects if subject.kind == GROUP]
        if name not in bound:
            self._note_not_found(group, nearest_name(name, bound))
        return group

    def _account(self, text: str, namespace: str, accounts: Sequence[RbacSubject]) -> RbacSubject | None:
        """Return the ServiceAccount that *text* names, or that of the workload or pod it names; else None."""
        words = text.split("/")
        if len(words) > 1 and words[-2].lower() in _ACCOUNT_WORDS:
            del words[-2]
        named = [account for account in accounts if words in ([account.name], [account.namespace, account.name])]
        named = [account for account in named if account.namespace == namespace] or named
        if len(named) > 1:
            ways = " or ".join(account.key for account in named[:6])
            raise ScenarioError(Argument("as_user", text), f"{len(named)} ServiceAccounts have this name; write {ways}")
        running = [(target, account) for account, targets in self.workloads.items() for target in targets]
        running = [pair for pair in running if matches_target(text, pair[0])] or self._pods(text)
        running = [pair for pair in running if pair[0].namespace == namespace] or running
        if named:
            if others := [(target, account) for target, account in running if account != named[0]]:
                reason = f"read as ServiceAccount {named[0].key}; {others[0][0].qualified_name} uses {others[0][1].key}"
                self._assume(text, reason)
            return named[0]
        target = match_one(text, dict(running), Argument("as_user", text))
        if len(running) > 1:
            ways = " or ".join(account.key for _, account in running)
            raise ScenarioError(Argument("as_user", text), f"its pods use several ServiceAccounts; write {ways}")
        return running[0][1] if target else None

    def _pods(self, text: str) -> list[tuple[ObjectTarget, RbacSubject]]:
        """List the pods that *text* names, each with its ServiceAccount."""
        pods = (pod for pod in self.cluster.pods if text.endswith(pod.name))
        named = (
            (ObjectTarget(kind="Pod", name=pod.name, namespace=pod.template.namespace), pod.template) for pod in pods
        )
        return [(target, service_account_for(template)) for target, template in named if matches_target(text, target)]

    def _note_not_found(self, subject: RbacSubject, near: str) -> None:
        """Note that the input lacks *subject*, suggesting the similar name *near* unless it is empty."""
        reason = "not found in the input" + (f"; did you mean {near!r}?" if near else "")
        self._assume(str(subject), reason)

    def _assume(self, subject: str, reason: str) -> None:
        self.notes.append(Note(category=ASSUMED, subject=subject, reason=reason, first=True))


def _check_verb(text: str, known: Collection[str], rules: Sequence[RbacRule]) -> str:
    """Return *text* if it is a *known* verb or one of *rules* names it, and otherwise raise ScenarioError."""
    verbs = list(dict.fromkeys((*known, *(verb for rule in rules for verb in rule.verbs))))
    if text not in verbs:
        hint = f"ask for {_VERB_HINTS[text]}" if text in _VERB_HINTS else suggest_name(text.lower(), verbs)
        raise ScenarioError(text, f"unknown verb; {hint}")
    return text
