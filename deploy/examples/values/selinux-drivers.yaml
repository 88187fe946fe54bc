# Values of the chart ceph-csi-drivers for OpenShift and other hosts that enforce SELinux.
operatorConfig:
  driverSpecDefaults:
    controllerPlugin:
      # Its log files are on the host.
      privileged: true
    nodePlugin:
      # For volumes that are mounted with an SELinux context.
      enableSeLinuxHostMount: true
