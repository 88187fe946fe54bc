# Values of the chart rook-ceph for hosts that enforce SELinux.
hostpathRequiresPrivileged: true
