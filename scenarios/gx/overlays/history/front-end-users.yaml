# Users request pages from the front end. Assumed: all requests are for these pages, and the cost of a page.
# B is the repository gx-protocol-backend, and I is gx-infra-arch. Dates are in 2025.
apiVersion: gxsim/v1alpha1
kind: Model
metadata: {name: front-end-users}
spec:
  paths:
    - {name: pages, steps: [ingress-nginx/ingress-nginx-controller, backend-mainnet/gx-wallet-frontend], share: 1,
       source: "I WORK_RECORD_2025-12-25.md, 25 Dec; chosen: the share"}
  stations:
    - {$patch: merge}
    - {step: backend-mainnet/gx-wallet-frontend, serviceTime: 10ms, servers: 1, source: chosen}
