operatorConfig:
  driverSpecDefaults:
    log:
      rotation: {enabled: false}
    controllerPlugin: {replicas: 1}
    # A replacement pod would otherwise wait 137 s for the lease.
    leaderElection: {leaseDuration: 40, renewDeadline: 30, retryPeriod: 5}
drivers:
  cephfs: {enabled: false}
