# Which requests, scrapes and consensus links fail when a bad sync leaves only the default-deny policies for ten minutes?
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: default-deny}
spec:
  question: Which requests, scrapes and consensus links fail when a bad sync leaves only the default-deny policies for ten minutes?
  manifests: [gx/cluster, gx/fabric, gx/backend, gx/monitoring]
  model: gx/model.yaml
  placement: gx/placement/documented.yaml
  clock: "14:00"
  horizon: 30m
  faults:
    - name: bad-sync
      kind: Operation
      action: apply
      parameters: {file: gx/changes/empty-policies.yaml}        # in fabric and backend-mainnet
      at: 5m
      duration: 10m                                             # then the sync is reverted
  expect:
    - quorum(orderers) == lost                                  # no orderer may connect to another
    - quorum(etcd) == kept                                      # it runs on the hosts, where no policy applies
    - write_gap(orderers) >= 9m
    - write_gap(orderers) < 11m
    - stuck == 0
    - pending == 0
