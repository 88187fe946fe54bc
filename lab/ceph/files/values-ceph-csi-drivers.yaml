operatorConfig:
  driverSpecDefaults:
    controllerPlugin: {replicas: 1}
drivers:
  cephfs: {enabled: false}
