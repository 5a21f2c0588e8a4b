# What shop.yaml does not say. The shop is made up, and so are these figures; docs/guides/model.md explains each part.
apiVersion: gxsim/v1alpha1
kind: Model
metadata: {name: shop}
spec:
  needs:
    - {from: Deployment/web, to: Service/postgres}
    - {from: Deployment/web, to: Service/cart, kind: degrades}
    - {from: Deployment/cart, to: Service/postgres}

  podTimings:
    - {labels: {app: postgres}, ready: 40s}

  failureDomains:
    - {name: rack-1, nodes: [worker-1, worker-2]}

  usage:
    - {namespace: shop, workload: web, cpu: 200m, memory: 600Mi}
    - {namespace: shop, workload: cart, cpu: 100m, memory: 300Mi}
    - {namespace: shop, workload: postgres, cpu: 800m, memory: 3Gi}

  growth:
    - {name: orders, namespace: shop, workload: postgres, level: [20Gi, 20Gi], perDay: [100Mi, 200Mi]}

  populations:
    - {name: customers, rate: 50}

  paths:
    - {name: browse, steps: [shop/web, shop/postgres], share: 0.8}
    - {name: buy, steps: [shop/web, shop/cart, shop/postgres], share: 0.2, writes: true}

  stations:
    - {step: shop/web, serviceTime: 20ms, servers: 4}
    - {step: shop/cart, serviceTime: 10ms, servers: 4}
    - {step: shop/postgres, serviceTime: 8ms, servers: 2}
