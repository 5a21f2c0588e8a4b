# Two Fabric peers of one organisation, and a client that names only the first.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: peer0, namespace: fabric}
spec:
  serviceName: peer0
  selector: {matchLabels: {peer: peer0}}
  template:
    metadata: {labels: {org: org1, peer: peer0}}
    spec:
      containers:
        - {name: peer, image: "hyperledger/fabric-peer:2.5", env: [{name: CORE_PEER_LOCALMSPID, value: Org1MSP}]}
---
apiVersion: v1
kind: Service
metadata: {name: peer0, namespace: fabric}
spec: {selector: {peer: peer0}, ports: [{port: 7051}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: peer1, namespace: fabric}
spec:
  serviceName: peer1
  selector: {matchLabels: {peer: peer1}}
  template:
    metadata: {labels: {org: org1, peer: peer1}}
    spec:
      containers:
        - {name: peer, image: "hyperledger/fabric-peer:2.5", env: [{name: CORE_PEER_LOCALMSPID, value: Org1MSP}]}
---
apiVersion: v1
kind: Service
metadata: {name: peer1, namespace: fabric}
spec: {selector: {peer: peer1}, ports: [{port: 7051}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: api, namespace: fabric}
spec:
  selector: {matchLabels: {app: api}}
  template:
    metadata: {labels: {app: api}}
    spec:
      containers:
        - {name: api, image: "example.com/api:1", env: [{name: PEER_ENDPOINT, value: "peer0.fabric.svc.cluster.local:7051"}]}
