{{- include "castellan.prepare" . -}}
{{- if not .castellan.foreignImageSet -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: rook-csi-operator-image-set-configmap
  namespace: {{ .Release.Namespace }}
  {{ include "castellan.labels" . }}
data:
  {{- range $value, $key := include "rook-ceph.csiImages" . | fromYaml }}
  {{- $image := get $.Values.csi $value | default dict }}
  {{- if and $image.repository $image.tag }}
  {{ $key }}: {{ include "castellan.image" (list $image.repository $image.tag) | quote }}
  {{- end }}
  {{- end }}
{{- end }}
{{- if and (.Values.monitoring).enabled (.Values.csi.serviceMonitor).enabled }}
{{- with .Values.csi.serviceMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: csi-metrics
  namespace: {{ .namespace | default $.Release.Namespace }}
  labels: {{- merge dict (.labels | default dict) (include "castellan.labels" $ | fromYaml).labels | toYaml | nindent 4 }}
spec:
  namespaceSelector:
    matchNames: [{{ quote $.Release.Namespace }}]
  # The port name identifies the drivers' Services.
  selector: {}
  endpoints:
    - {port: csi-http-metrics, path: /metrics, interval: {{ .interval | default "5s" }}}
{{- end }}
{{- end }}
