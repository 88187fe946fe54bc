image: {repository: localhost/castellan, tag: dev}
allowLoopDevices: true
csi:
  cephcsi: {repository: localhost/csi-standin, tag: dev}
  csiAddons: {repository: localhost/csi-standin, tag: dev}
  attacher: {repository: localhost/csi-attacher, tag: lab}
  provisioner: {repository: localhost/csi-provisioner, tag: lab}
  registrar: {repository: localhost/csi-node-driver-registrar, tag: lab}
  resizer: {repository: localhost/csi-resizer, tag: lab}
  snapshotter: {repository: localhost/csi-snapshotter, tag: lab}
