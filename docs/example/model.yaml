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
    - {name: rack-1, nodes: [worker-1, worker-2], source: example}

  usage:
    - {namespace: shop, workload: web, cpu: 200m, memory: 600Mi, source: example}
    - {namespace: shop, workload: cart, cpu: 100m, memory: 300Mi, source: example}
    - {namespace: shop, workload: postgres, cpu: 800m, memory: 3Gi, source: example}

  growth:
    - {name: orders, namespace: shop, workload: postgres, level: [20Gi, 20Gi], perDay: [100Mi, 200Mi], source: example}

  populations:
    - {name: customers, latitude: 50, longitude: 9, rate: 50, source: example}

  paths:
    - {name: browse, steps: [shop/web, shop/postgres], share: 0.8, source: example}
    - {name: buy, steps: [shop/web, shop/cart, shop/postgres], share: 0.2, writes: true, source: example}

  stations:
    - {step: shop/web, serviceTime: 20ms, servers: 4, source: example}
    - {step: shop/cart, serviceTime: 10ms, servers: 4, source: example}
    - {step: shop/postgres, serviceTime: 8ms, servers: 2, source: example}
