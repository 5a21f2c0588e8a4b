# Suggested by gxsim.
# To simulate these steps, pass this file or its folder to any gxsim command with --apply.
# Delete the steps that you will not take, and those that need them. This file is not for the cluster.
apiVersion: gxsim/v1alpha1
kind: Plan
metadata:
  name: plan
spec:
  steps:
  - name: shop-team-quota
    text: Raise the ResourceQuota shop/team to at least requests.cpu=5500m.
    effort: Setting
    changes:
    - set: shop/quota/team:spec.hard[requests.cpu]=5500m
  - name: nodes-like-n1
    text: Add a node like n1.
    effort: Setting
    totalNodes: 4
    nodeLabels:
      node.kubernetes.io/instance-type: m5.large
    changes:
    - with: node=n1
  - name: postgres-prepare
    needs:
    - shop-team-quota
    - nodes-like-n1
    text: Add the NetworkPolicies postgres-ha and copy-to-postgres-ha, to allow the connections of the
      CloudNativePG Cluster postgres-ha. Writes must stop for the import. The CloudNativePG operator must
      be installed. The new pods need NetworkPolicies of their own. Checked with CloudNativePG 1.31.0.
    effort: Migration
    changes:
    - apply: steps/postgres-prepare
  - name: postgres-install
    needs:
    - postgres-prepare
    text: First install the CloudNativePG operator (https://cloudnative-pg.io/docs/current/installation_upgrade).
      Create the Secret postgres-ha-password, with the password of the old superuser in its key password.
      Stop all writes to shop/postgres until the switch, and install the CloudNativePG Cluster postgres-ha
      beside it. It imports all databases and roles once, except those called postgres (https://cloudnative-pg.io/docs/current/database_import).
    effort: Migration
    assumes:
    - for shop/postgres, you install the CloudNativePG operator
    - for shop/postgres, no client needs a superuser, or the role or database postgres, which the import
      omits
    - for shop/postgres, the new disk holds a dump beside the data
    - for shop/postgres, you carry over the settings of the old server
    changes:
    - apply: steps/postgres-install
  - name: postgres-switch
    needs:
    - postgres-install
    text: Once the new store has all data, point the Service shop/postgres at it. Restart the clients,
      and resume writes.
    effort: Migration
    changes:
    - apply: steps/postgres-switch
  - name: postgres-retire
    needs:
    - postgres-switch
    text: 'Once the new store works and has backups, delete StatefulSet postgres, NetworkPolicy postgres
      and NetworkPolicy copy-to-postgres-ha in shop. Keep the old PVCs. Gain: cuts the downtime to ~65s
      (shop/postgres).'
    effort: Migration
    changes:
    - apply: steps/postgres-retire
