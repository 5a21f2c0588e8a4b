# Where does everything lie, how well, and what does it survive? Compared with baseline.json by `gxsim bench`.
apiVersion: gxsim/v1alpha1
kind: BenchSuite
metadata: {name: gxsim}
spec:
  speedPercent: 150          # runners share their cores; a change of algorithm shows as a multiple
  cases:
    - {name: documented, files: [../scenarios/node-loss.yaml], clock: true}
    - name: improved
      files: [../scenarios/improved.yaml]
      clock: true
      expect:
        - unavailable(backend-mainnet/svc-identity) < 2m
        - unavailable(backend-mainnet/svc-wallet) < 2m
        - unavailable(backend-mainnet/svc-tokenomics) < 2m
        - unavailable(fabric/gateway-org1) < 2m
        - unavailable(fabric/chaincode) < 2m
        - tolerates_nodes(orderers) >= 1
    - {name: from scratch, files: [../scenarios/from-scratch.yaml], clock: true}
    - {name: without srv1089618, files: [../scenarios/from-scratch.yaml], removeNodes: [srv1089618]}
    - {name: without srv1089624, files: [../scenarios/from-scratch.yaml], removeNodes: [srv1089624]}
    - {name: without srv1092158, files: [../scenarios/from-scratch.yaml], removeNodes: [srv1092158]}
    - {name: without srv1117946, files: [../scenarios/from-scratch.yaml], removeNodes: [srv1117946]}
    - {name: testnet and devnet, files: [../scenarios/testnet-devnet.yaml]}
    - {name: grown x2, files: [../scenarios/from-scratch.yaml], grow: 2, losses: 16}
    - {name: grown x5, files: [../scenarios/from-scratch.yaml], grow: 5, losses: 16}
    - {name: grown x10, files: [../scenarios/from-scratch.yaml], grow: 10, losses: 16}
    # Other people's files are used where they lie; where they are not there, the case is left out, and the output says so.
    - name: microservices
      files: [../../shared/manifests/third_party/GoogleCloudPlatform+microservices-demo/release]
      nodeShapes: ["count=3,cpu=4,memory=16Gi"]
      optional: true
    - name: open-simulator
      files: [../../shared/manifests/third_party/alibaba+open-simulator/example/application/complicate]
      nodeShapes: ["count=3,cpu=16,memory=64Gi,zone=a"]
      optional: true
    - name: openb
      traceNodes: ../../shared/traces/alibaba-openb-gpu-v2023/csv/openb_node_list_all_node.csv
      tracePods: ../../shared/traces/alibaba-openb-gpu-v2023/csv/openb_pod_list_default.csv
      losses: 4
      optional: true
