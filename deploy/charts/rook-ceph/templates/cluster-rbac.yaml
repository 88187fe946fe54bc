{{ include "castellan.clusterRBAC" . }}
