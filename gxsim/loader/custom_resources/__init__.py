"""Translate custom resources that stand for built-in objects, such as Argo Rollouts and external Secrets."""
