# The values of TestRecipes with ceph-csi, after values-rook.yaml. Its node plugins can run only on the kernel nodes.
operatorConfig:
  driverSpecDefaults:
    controllerPlugin: {replicas: 1}
    nodePlugin:
      tolerations: [{key: lab.castellan.ceph.io/kernel, operator: Exists}]
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions: [{key: lab.castellan.ceph.io/kernel, operator: Exists}]
