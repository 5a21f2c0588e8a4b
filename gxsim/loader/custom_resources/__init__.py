"""Translate custom resources that stand for built-in objects: Argo Rollouts, and encrypted or external Secrets."""
