# Rook's probes start Python, and time out on a busy machine. The kubelet then restarts a daemon that the test expects to keep running.
cephClusterSpec:
  healthCheck:
    livenessProbe:
      mon: &patient {probe: {periodSeconds: 60, timeoutSeconds: 50}}
      mgr: *patient
      osd: *patient
