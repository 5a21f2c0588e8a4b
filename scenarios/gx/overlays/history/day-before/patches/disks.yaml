# The disks after the clean-up: gx-protocol-backend docs/reports/disk-cleanup-report-2025-11-23.md, 23 Nov 2025.
# According to df, they held 233, 174, 143 and 44 Gi. srv1089618 had 102 GB in containerd, and 85 images in Docker, of
# which 76 were unused. It had filled 301 Gi in the 25 days since the cluster was created, or 12 Gi per day.
# Assumed: the unused share in Docker also applies to containerd, whose images are the only ones that a kubelet removes. All
# growth is images. The other disks keep their average growth. Volumes are as in gx/operated and are subtracted from "the rest".
apiVersion: gxsim/v1alpha1
kind: Model
metadata: {name: disks}
spec:
  hostGrowth:
    - {name: images, nodeSelector: {kubernetes.io/hostname: srv1089618}, level: [102Gi, 102Gi], unusedShare: [0.894, 0.894],
       perDay: [12Gi, 12Gi], source: &record "gx-protocol-backend: docs/reports/disk-cleanup-report-2025-11-23.md, 23 Nov 2025"}
    - {name: the rest, nodeSelector: {kubernetes.io/hostname: srv1089618}, level: [124Gi, 124Gi], source: *record}
    - {name: today, nodeSelector: {kubernetes.io/hostname: srv1089624}, level: [174Gi, 174Gi], source: *record}
    - {name: images, nodeSelector: {kubernetes.io/hostname: srv1089624}, perDay: [7Gi, 7Gi], unusedShare: [0.72, 0.72],
       source: &later "chosen: the growth since the start, and the unused share of gx/operated"}
    - {name: today, nodeSelector: {kubernetes.io/hostname: srv1092158}, level: [143Gi, 143Gi], source: *record}
    - {name: images, nodeSelector: {kubernetes.io/hostname: srv1092158}, perDay: [5.7Gi, 5.7Gi], unusedShare: [0.78, 0.78],
       source: *later}
    - {name: today, nodeSelector: {kubernetes.io/hostname: srv1117946}, level: [44Gi, 44Gi], source: *record}
    - {name: images, nodeSelector: {kubernetes.io/hostname: srv1117946}, perDay: [1.8Gi, 1.8Gi], unusedShare: [0.7, 0.7],
       source: *later}
