#!/bin/sh
# Usage: sidecar.sh PROGRAM ARG...
# Runs one of the lab's CSI sidecars without the feature gates that Rook or ceph-csi-operator sets, and that it no longer knows.
for arg; do
	shift
	case $arg in
	--feature-gates=RecoverVolumeExpansionFailure=true | --feature-gates=HonorPVReclaimPolicy=true) ;;
	*) set -- "$@" "$arg" ;;
	esac
done
exec "$@"
