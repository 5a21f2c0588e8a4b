#!/bin/bash
# Boot node N in namespaces of its own, with its own /var and /run. Killing the process in node-N/pid ends them all.
set -eu
number=$1 name=node-$1

if [ $$ != 1 ]; then
    ip link show lan >/dev/null  # exists only inside the sandbox
    mkdir "$LAB/$name"
    flock "$LAB" ip netns add "$name"  # the first call sets up /run/netns
    ip link add "$name" up master lan type veth peer eth0 address "02:00:00:00:01:0$number" netns "$name"
    ip route add "10.244.$number.0/24" via "10.50.0.1$number"
    while read -r cgroup; do echo $$ >"$cgroup/cgroup.procs"; done <"$LAB/$name.cgroups"
    echo $$ >"$LAB/$name/pid"
    exec nsenter --net="/run/netns/$name" \
        unshare --mount --uts --ipc --cgroup --pid --kill-child --mount-proc "$0" "$number"
fi

cd "${LAB:?}/$name"
hostname "$name"
mkdir -p var/{lib,log} cni stand-ins
ln -s /run var/run
mount --bind var /var
mount -t tmpfs run /run
mount -t sysfs -o ro sysfs /sys
mount -t tmpfs cgroups /sys/fs/cgroup
for controller in $(cut -d: -f2 /proc/self/cgroup); do
    mkdir "/sys/fs/cgroup/${controller#name=}"
    mount -t cgroup -o "${controller/name=/none,name=}" cgroup "/sys/fs/cgroup/${controller#name=}"
done

# Host-wide sysctls are read-only here. The kubelet finds the values that it wants in stand-in files.
for folder in kernel vm fs; do mount --bind -o ro /proc/sys/$folder /proc/sys/$folder; done
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000 \
    "kernel/random/boot_id=$(cat /proc/sys/kernel/random/uuid)"; do
    file=stand-ins/$(basename "${setting%=*}")
    echo "${setting#*=}" >"$file"
    mount --bind "$file" "/proc/sys/${setting%=*}"
done
mount --bind /dev/null /dev/kmsg
mount --make-rshared /  # unshare made the mounts private first, so nothing propagates out

ip link set lo up
ip address add "10.50.0.1$number/24" dev eth0
ip link set eth0 up
ip route add 10.96.0.0/16 dev eth0
for peer in 1 2 3; do
    [ $peer = "$number" ] || ip route add "10.244.$peer.0/24" via "10.50.0.1$peer"
done
sysctl -q net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=1  # both belong to this network namespace

oom_score_adj=$(cat /proc/self/oom_score_adj)
cat >cni/10-lab.conflist <<END
{"cniVersion": "0.4.0", "name": "lab", "plugins": [{"type": "bridge", "isDefaultGateway": true, "hairpinMode": true,
  "ipam": {"type": "host-local", "subnet": "10.244.$number.0/24"}}]}
END
cat >containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "lab.test/pause:1"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {bin_dir = "$TOOLS/debian/usr/lib/cni", conf_dir = "$PWD/cni"}
END
cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
clusterDNS: [10.96.0.10]
clusterDomain: cluster.local
resolvConf: ""
protectKernelDefaults: true
oomScoreAdj: $oom_score_adj
volumePluginDir: /var/lib/flex
evictionHard: {memory.available: 100Mi}
imageGCHighThresholdPercent: 100
localStorageCapacityIsolation: false
END

export PATH=$TOOLS/debian/usr/bin:$TOOLS/debian/usr/sbin:$PATH
export LD_LIBRARY_PATH=$TOOLS/debian/usr/lib/x86_64-linux-gnu
export XTABLES_LIBDIR=$LD_LIBRARY_PATH/xtables
containerd --config containerd.toml &>"$LAB/$name-containerd.log" &
for _ in {1..600}; do
    [ ! -S /run/containerd/containerd.sock ] || break
    sleep 0.2
done
for image in "$TOOLS"/images/*.tar; do ctr --namespace k8s.io images import "$image"; done
kube-proxy --kubeconfig="$KUBECONFIG" --cluster-cidr=10.244.0.0/16 --oom-score-adj="$oom_score_adj" \
    --conntrack-max-per-core=0 --conntrack-tcp-timeout-established=0 --conntrack-tcp-timeout-close-wait=0 \
    &>"$LAB/$name-proxy.log" &
kubelet --config=kubelet.yaml --kubeconfig="$KUBECONFIG" --node-ip="10.50.0.1$number" &>"$LAB/$name-kubelet.log" &
wait
