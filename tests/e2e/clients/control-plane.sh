#!/bin/bash
# PID 1 of the sandbox. Start a bridge with no way out, a control plane with default timers and three nodes. Then run
# the arguments as a command. When that ends, the kernel ends every other process of the sandbox.
set -eu
[ $$ = 1 ] || { echo "Run make e2e-clients instead of this script." >&2; exit 2; }
here=$(dirname "$0")
cd "$LAB"
while read -r cgroup; do echo $$ >"$cgroup/cgroup.procs"; done <control-plane.cgroups

mount -t tmpfs run /run
ip link set lo up
ip link add lan address 02:00:00:00:00:01 type bridge
ip address add 10.50.0.1/24 dev lan
ip link set lan up

token=$(openssl rand -hex 16)
echo "$token,admin,admin,system:masters" >tokens.csv
openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=lab -keyout api.key -out api.crt \
    -addext subjectAltName=IP:127.0.0.1,IP:10.50.0.1,IP:10.96.0.1 2>openssl.log
cat >kubeconfig <<END
apiVersion: v1
kind: Config
current-context: lab
clusters: [{name: lab, cluster: {server: "https://10.50.0.1:6443", certificate-authority: $LAB/api.crt}}]
users: [{name: admin, user: {token: "$token"}}]
contexts: [{name: lab, context: {cluster: lab, user: admin}}]
END

etcd --data-dir=etcd --unsafe-no-fsync &>etcd.log &
kube-apiserver --etcd-servers=http://127.0.0.1:2379 --advertise-address=10.50.0.1 \
    --tls-cert-file=api.crt --tls-private-key-file=api.key --token-auth-file=tokens.csv --authorization-mode=RBAC \
    --service-cluster-ip-range=10.96.0.0/16 --service-account-issuer=lab --service-account-key-file=api.key \
    --service-account-signing-key-file=api.key --kubelet-preferred-address-types=InternalIP &>apiserver.log &
{
    for _ in {1..300}; do
        kubectl get --raw /readyz && break
        sleep 2
    done
    flags=(--kubeconfig=kubeconfig --secure-port=0 --leader-elect=false)
    kube-controller-manager "${flags[@]}" --root-ca-file=api.crt --flex-volume-plugin-dir=flex &>controllers.log &
    kube-scheduler "${flags[@]}" &>scheduler.log &
    for number in 1 2 3; do
        "$here/node.sh" $number &>"node-$number.log" &
    done
} &>start.log &

"$@"
exit  # without this line, bash could replace itself with the command, which would not reap orphans
