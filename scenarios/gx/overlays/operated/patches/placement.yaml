# Where pods ran: I audit-outputs/vps2-* to vps5-*, 13 Dec. Pods that are not listed here ran where gx places them.
# The only CoreDNS pod: I WORK_RECORD_20251214.md, 14 Dec. Assumed: the rest of kube-system, which no audit lists, is on its node.
# B is the repository gx-protocol-backend, and I is gx-infra-arch. Dates are in 2025.
apiVersion: gxsim/v1alpha1
kind: Placement
metadata: {name: operated}
spec:
  pods:
    # fabric: orderers and peers ran where the report says. ca-postgres is `postgres` in the record.
    - {namespace: fabric, pod: couchdb-peer0-org1-0, node: srv1089624}
    - {namespace: fabric, pod: couchdb-peer1-org1-0, node: srv1089618}
    - {namespace: fabric, pod: couchdb-peer0-org2-0, node: srv1092158}
    - {namespace: fabric, pod: couchdb-peer1-org2-0, node: srv1089624}
    - {namespace: fabric, pod: ca-root-0, node: srv1092158}
    - {namespace: fabric, pod: ca-org1-0, node: srv1089624}
    - {namespace: fabric, pod: ca-org2-0, node: srv1092158}
    - {namespace: fabric, pod: ca-tls-0, node: srv1089624}
    - {namespace: fabric, pod: ca-orderer-0, node: srv1089624}
    - {namespace: fabric, pod: ca-postgres-0, node: srv1092158}
    - {namespace: fabric, pod: gxtv3-chaincode-0, node: srv1089618}
    - {namespace: fabric, deployment: chaincode, $patch: delete}

    - {namespace: backend-mainnet, pod: postgres-0, node: srv1117946}
    - {namespace: backend-mainnet, pod: postgres-1, node: srv1117946}
    - {namespace: backend-mainnet, pod: postgres-2, node: srv1089624}
    - {namespace: backend-mainnet, pod: redis-0, node: srv1117946}
    - {namespace: backend-mainnet, pod: redis-1, node: srv1117946}
    - {namespace: backend-mainnet, pod: redis-2, node: srv1089618}
    - {namespace: backend-mainnet, deployment: outbox-submitter, nodes: [srv1089618]}
    - {namespace: backend-mainnet, deployment: projector, nodes: [srv1089618]}
    # Each API service has three pods (vps2-*). The audits list those on srv1089618 (vps3-*) and srv1092158 (vps5-*),
    # and none on srv1117946 (vps4-*). So the rest ran on srv1089624, whose audit does not list its pods.
    - {namespace: backend-mainnet, deployment: svc-identity, nodes: [srv1089618, srv1089624, srv1092158]}
    - {namespace: backend-mainnet, deployment: svc-admin, nodes: [srv1089618, srv1089624, srv1092158]}
    - {namespace: backend-mainnet, deployment: svc-organization, nodes: [srv1089624, srv1092158, srv1092158]}
    - {namespace: backend-mainnet, deployment: svc-loanpool, nodes: [srv1089624, srv1092158, srv1092158]}
    - {namespace: backend-mainnet, deployment: svc-governance, nodes: [srv1089624, srv1092158, srv1092158]}
    - {namespace: backend-mainnet, deployment: svc-tax, nodes: [srv1089624, srv1089624, srv1092158]}
    - {namespace: backend-mainnet, deployment: svc-tokenomics, nodes: [srv1089624, srv1089624, srv1092158]}
    - {namespace: backend-mainnet, deployment: svc-wallet, $patch: delete}
    - {namespace: backend-mainnet, deployment: api-gateway, $patch: delete}

    # testnet
    - {namespace: fabric-testnet, pod: orderer0-ordererorg-0, node: srv1117946}
    - {namespace: fabric-testnet, pod: orderer1-ordererorg-0, node: srv1117946}
    - {namespace: fabric-testnet, pod: orderer2-ordererorg-0, node: srv1117946}
    - {namespace: fabric-testnet, pod: peer0-org1-0, node: srv1117946}
    - {namespace: fabric-testnet, pod: peer0-org2-0, node: srv1117946}
    - {namespace: fabric-testnet, pod: couchdb0-org1-0, node: srv1117946}
    - {namespace: fabric-testnet, pod: couchdb0-org2-0, node: srv1117946}
    - {namespace: fabric-testnet, pod: gxtv3-chaincode-0, node: srv1117946}
    - {namespace: backend-testnet, pod: postgres-0, node: srv1117946}
    - {namespace: backend-testnet, pod: redis-0, node: srv1117946}
    - {namespace: backend-testnet, deployment: svc-identity, nodes: [srv1117946]}
    - {namespace: backend-testnet, deployment: outbox-submitter, nodes: [srv1117946]}
    - {namespace: backend-testnet, deployment: projector, nodes: [srv1117946]}

    - {namespace: monitoring, deployment: loki, nodes: [srv1089618]}
    - {namespace: monitoring, deployment: couchdb-exporter, $patch: delete}
    - {namespace: cert-manager, deployment: cert-manager, nodes: [srv1117946]}
    - {namespace: cert-manager, deployment: cert-manager-cainjector, nodes: [srv1117946]}
    - {namespace: cert-manager, deployment: cert-manager-webhook, nodes: [srv1117946]}
    # They were running (vps2-*) but are not listed on the other three nodes. The same holds for the rest of monitoring, which gx puts here.
    - {namespace: ingress-nginx, deployment: ingress-nginx-controller, nodes: [srv1089624]}
    - {namespace: metallb-system, deployment: controller, nodes: [srv1089624]}
    # The node's audit omits these two, but the list of all pods made before the reinstallation shows them there:
    # I commands-reference/MIGRATION_COMMANDS_LOG_PHASE3_ONWARDS.md, part 4.1, 13 Dec
    - {namespace: monitoring, pod: prometheus-0, node: srv1117946}
    - {namespace: registry, deployment: registry, nodes: [srv1117946]}
