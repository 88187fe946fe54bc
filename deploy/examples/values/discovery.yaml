# Values of the chart rook-ceph, to scan a node as soon as a disk is plugged in.
enableDiscoveryDaemon: true
