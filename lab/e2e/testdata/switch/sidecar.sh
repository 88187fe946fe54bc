#!/bin/sh
# Runs the lab's csi-resizer without a feature gate that it no longer knows, and that ceph-csi-operator sets.
for arg; do
	shift
	[ "$arg" = --feature-gates=RecoverVolumeExpansionFailure=true ] || set -- "$@" "$arg"
done
exec /csi-resizer "$@"
