"""Catalogue entries for the software that other pods run on: network, DNS, ingress, mesh, storage and registries."""

from functools import partial

from gxsim.model.catalogue import remedies
from gxsim.model.catalogue.software import (
    Category,
    MeshProxy,
    NetworkPlugin,
    Scaling,
    SecondReplica,
    Software,
    redundant,
)

KUBESPRAY = "kubernetes-sigs/kubespray: roles/kubespray_defaults/defaults/main/download.yml"
KOPS = "kubernetes/kops: upup/models/cloudup/resources/addons"
ANTREA = "antrea-io/antrea: build/yamls/antrea.yml"
RKE2 = "rancher/rke2: scripts/build-images"

_network = partial(Software, category=Category.NETWORK)
_dns = partial(Software, category=Category.DNS)
_ingress = partial(Software, category=Category.INGRESS)
_storage = partial(Software, category=Category.STORAGE)
_sidecar = partial(Software, category=Category.SIDECAR, is_sidecar=True)

_NETWORK = (
    NetworkPlugin(name="Calico node", images=("calico/node", "hardened-calico"), source=f"{KUBESPRAY}; {RKE2}"),
    _network(name="Calico", images=("calico/*",), source=KUBESPRAY),
    _network(
        name="Calico controllers",
        images=("calico/kube-controllers", "tigera/operator"),
        source=KUBESPRAY,
        is_background=True,
    ),
    NetworkPlugin(name="Cilium", images=("cilium",), source=KUBESPRAY, needs_agent=True),
    _network(name="Cilium Envoy", images=("cilium-envoy",), source=KUBESPRAY),
    _network(
        name="Cilium operator",
        images=("cilium/operator*", "cilium-operator"),
        source=KUBESPRAY,
        is_background=True,
        scaling=redundant(KOPS),
    ),
    NetworkPlugin(name="Flannel", images=("flannel",), source=KUBESPRAY),
    NetworkPlugin(
        name="Amazon VPC CNI",
        images=("amazon-k8s-cni",),
        source="aws/amazon-vpc-cni-k8s: config/master/aws-k8s-cni.yaml",
        uses_vpc_addresses=True,
        needs_agent=True,
    ),
    NetworkPlugin(name="kube-router", images=("kube-router",), source=KUBESPRAY),
    _network(name="Multus", images=("multus-cni",), source=KUBESPRAY),
    NetworkPlugin(name="Antrea agent", images=("antrea/antrea-agent-*",), source=ANTREA, needs_agent=True),
    _network(name="Antrea", images=("antrea/antrea-*",), source=ANTREA),
    NetworkPlugin(name="kindnet", images=("kindnet", "kindnetd"), source=KOPS),
    NetworkPlugin(name="Weave Net", images=("weave-kube",), source="weaveworks/weave: prog/weave-kube"),
    _dns(name="CoreDNS", images=("coredns", "*-coredns"), source=KUBESPRAY, scaling=redundant(KOPS)),
    _dns(name="kube-dns", images=("k8s-dns-kube-dns",), source=KOPS, scaling=redundant(KOPS)),
    _dns(name="NodeLocal DNSCache", images=("k8s-dns-node-cache",), source=KUBESPRAY),
)

_INGRESS = (
    _ingress(
        name="NGINX ingress controller",
        images=("*ingress-nginx/controller*", "*nginx-ingress*/controller*", "*nginx-ingress*"),
        source="kubernetes/ingress-nginx; bitnami/charts: nginx-ingress-controller",
        ingress_class="nginx",
        privileges=("secrets",),
        scaling=redundant("bitnami/charts: nginx-ingress-controller/values.yaml"),
    ),
    _ingress(
        name="Traefik",
        images=("traefik", "*-traefik"),
        source=f"docker-library/official-images; {RKE2}",
        ingress_class="traefik",
        scaling=redundant("traefik/traefik-helm-chart: deployment.replicas"),
    ),
    _ingress(
        name="HAProxy ingress controller",
        images=("*haproxy-ingress*", "*haproxytech/kubernetes-ingress*"),
        source="helm/charts: incubator/haproxy-ingress; haproxytech/helm-charts",
        ingress_class="haproxy",
        scaling=redundant("haproxytech/helm-charts: kubernetes-ingress/values.yaml"),
    ),
    _ingress(
        name="Kong",
        images=("kong", "kong-gateway"),
        source="bitnami/charts: kong",
        ingress_class="kong",
        scaling=redundant("bitnami/charts: kong/values.yaml"),
    ),
    Software(
        name="MetalLB speaker",
        category=Category.LOAD_BALANCER,
        images=("metallb/speaker", "metallb-speaker"),
        announces_addresses=True,
        source="metallb/metallb: charts/metallb",
    ),
    Software(
        name="MetalLB controller",
        category=Category.CONTROLLER,
        images=("metallb/controller", "metallb-controller"),
        source="metallb/metallb: charts/metallb",
        is_background=True,
    ),
    # It is not background software: with IP targets, a replacement pod gets no traffic until it is registered.
    Software(
        name="AWS Load Balancer Controller",
        category=Category.LOAD_BALANCER,
        images=("aws-load-balancer-controller", "aws-alb-ingress-controller"),
        source=KOPS,
    ),
)

_MESH = (
    Software(
        name="istiod",
        category=Category.MESH,
        images=("istio*/pilot",),
        source="istio/istio: manifests/charts/istio-control",
        scaling=redundant("istio/istio: istio-discovery/values.yaml, autoscaleMax"),
    ),
    Software(
        name="Linkerd control plane",
        category=Category.MESH,
        images=("linkerd/controller", "linkerd/policy-controller"),
        source="linkerd/linkerd2: charts/linkerd-control-plane",
        scaling=redundant("linkerd/linkerd2: charts/linkerd-control-plane/values-ha.yaml"),
    ),
)

LINKERD_COMPONENT = "linkerd.io/control-plane-component"
MESH_PROXIES = (
    MeshProxy(
        name="Istio proxy",
        images=("proxyv2",),
        source="istio/istio: manifests/charts/istio-control/istio-discovery, templates/mutatingwebhook.yaml",
        control_plane=(("app", "istiod"),),
        injector=("app", "istiod"),
        fails_open=False,
    ),
    MeshProxy(
        name="Linkerd proxy",
        images=("linkerd/proxy",),
        source="linkerd/linkerd2: charts/partials/templates/_proxy.tpl, charts/linkerd-control-plane/values.yaml",
        control_plane=((LINKERD_COMPONENT, "identity"), (LINKERD_COMPONENT, "destination")),
        injector=(LINKERD_COMPONENT, "proxy-injector"),
        fails_open=True,
    ),
)

_STORAGE = (
    _storage(
        name="CSI driver",
        images=(
            *("*node-driver-registrar", "csi-provisioner", "csi-attacher", "csi-resizer", "csi-snapshotter"),
            "*-csi-driver",
        ),
        source="kubernetes-csi.github.io/docs/sidecar-containers.html",
    ),
    _storage(
        name="Ceph",
        images=("cephcsi", "rook/ceph", "ceph/ceph"),
        source="rook/rook",
        background_pods=(("app", "rook-ceph-tools"),),
    ),
    _storage(
        name="Longhorn",
        images=("longhornio/*",),
        source="longhorn/longhorn: deploy/longhorn.yaml",
        background_pods=(("app", "longhorn-driver-deployer"),),
    ),
    Software(
        name="Longhorn UI",
        category=Category.APPLICATION,
        images=("longhornio/longhorn-ui",),
        source="longhorn/longhorn: chart/templates/deployment-ui.yaml",
        scaling=redundant("longhorn/longhorn: chart/values.yaml, longhornUI.replicas"),
    ),
)

_REGISTRIES = (
    Software(
        name="Harbor",
        category=Category.REGISTRY,
        images=(
            *("nginx-photon", "harbor-core", "registry-photon", "harbor-registry"),
            *("harbor-db", "redis-photon", "valkey-photon"),
        ),
        source="goharbor/harbor-helm: values.yaml",
        needs_all_images=True,
        remedies=remedies.HARBOR,
    ),
)

_ADMISSION = (
    Software(
        name="Kyverno",
        category=Category.ADMISSION,
        images=("kyverno/kyverno",),
        source="kyverno/kyverno: charts/kyverno",
        scaling=redundant("kyverno/kyverno: charts/kyverno, 'High availability'"),
    ),
    Software(
        name="Gatekeeper",
        category=Category.ADMISSION,
        images=("openpolicyagent/gatekeeper", "open-policy-agent/gatekeeper"),
        source="open-policy-agent/gatekeeper: charts/gatekeeper",
        background_pods=(("control-plane", "audit-controller"),),
        scaling=(
            Scaling(SecondReplica.REDUNDANT, "open-policy-agent/gatekeeper: charts/gatekeeper", "--operation=webhook"),
        ),
        remedies=remedies.GATEKEEPER,
    ),
)

_SIDECARS = (
    _sidecar(
        name="configuration reloader",
        images=("*config-reloader", "configmap-reload", "k8s-sidecar"),
        source="prometheus-community/helm-charts; prometheus-operator/kube-prometheus",
    ),
    _sidecar(name="addon-resizer", images=("*addon-resizer",), source=RKE2),
    _sidecar(name="kube-rbac-proxy", images=("kube-rbac-proxy",), source="prometheus-operator/kube-prometheus"),
)

INFRASTRUCTURE = (*_NETWORK, *_INGRESS, *_MESH, *MESH_PROXIES, *_STORAGE, *_REGISTRIES, *_ADMISSION, *_SIDECARS)
