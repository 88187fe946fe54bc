# Values of the chart rook-ceph, to let it keep the volumes of deleted PVCs.
enableUndelete: true
