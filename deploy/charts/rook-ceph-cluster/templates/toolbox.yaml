{{- include "castellan.prepare" . -}}
{{- if (.Values.toolbox).enabled }}
{{- $v := .Values.toolbox }}
{{- $ceph := include "rook-ceph-cluster.cephImage" . | fromYaml }}
{{- $image := $v.image | default $ceph.image }}
{{- if or $v.repository $v.tag }}
{{- $image = include "castellan.image" (list ($v.repository | default $ceph.repository) ($v.tag | default $ceph.tag)) }}
{{- end }}
{{- $security := $v.containerSecurityContext | default dict }}
{{- if $security.privileged }}{{ $security = omit $security "allowPrivilegeEscalation" }}{{ end }}
{{- $container := include "castellan.nonEmpty" (dict "resources" $v.resources "securityContext" $security "imagePullPolicy" ((.Values.cephImage).imagePullPolicy | default "IfNotPresent")) }}
{{- $labels := merge (dict "app" "rook-ceph-tools") ($v.labels | default dict) | toYaml }}
{{- $tolerations := $v.tolerations | default list }}
{{- $unreachable := "node.kubernetes.io/unreachable" }}
{{- if not (contains $unreachable (toJson $tolerations)) }}
{{- $tolerations = prepend $tolerations (dict "key" $unreachable "operator" "Exists" "effect" "NoExecute" "tolerationSeconds" 5) }}
{{- end }}
{{- $network := (.Values.cephClusterSpec).network | default dict -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: rook-ceph-tools
  namespace: {{ .Release.Namespace }} # namespace:cluster
  labels: {{- $labels | nindent 4 }}
spec:
  replicas: 1
  {{- if not (has (toString .Values.revisionHistoryLimit) (list "" "<nil>")) }}
  revisionHistoryLimit: {{ .Values.revisionHistoryLimit }}
  {{- end }}
  selector:
    matchLabels:
      app: rook-ceph-tools
  template:
    metadata:
      annotations:
        kubectl.kubernetes.io/default-container: rook-ceph-tools
        {{- with and (eq (toString $network.provider) "multus") ($network.selectors).public }}
        k8s.v1.cni.cncf.io/networks: {{ ternary (printf "[%s]" .) . (hasPrefix "{" (trim .)) | quote }}
        {{- end }}
      labels: {{- $labels | nindent 8 }}
    spec:
      serviceAccountName: rook-ceph-default
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 1
      {{- include "castellan.nonEmpty" (set (pick $v "affinity" "priorityClassName") "tolerations" $tolerations) | nindent 6 }}
      {{- if or $network.hostNetwork (eq (toString $network.provider) "host") }}
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      {{- end }}
      securityContext:
        fsGroup: 2016
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: rook-ceph-tools
          image: {{ $image }}
          command:
            - python3
            - -c
            - | {{- .Files.Get "toolbox.py" | trim | nindent 14 }}
          workingDir: /tmp
          env:
            - {name: HOME, value: /tmp}
          {{- $container | nindent 10 }}
          volumeMounts:
            - {name: ceph-config, mountPath: /etc/ceph}
            - {name: mon-endpoint-volume, mountPath: /etc/rook, readOnly: true}
            - {name: ceph-admin-secret, mountPath: /var/lib/rook-ceph-mon, readOnly: true}
            - {name: rook-config-override, mountPath: /etc/castellan/override, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: ceph-config
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        - name: tmp
          emptyDir: {}
        - name: ceph-admin-secret
          secret:
            secretName: rook-ceph-mon
            # Without the mons' own key, which no tool needs.
            items:
              - {key: fsid, path: fsid}
              - {key: ceph-username, path: ceph-username}
              - {key: ceph-secret, path: ceph-secret}
              - {key: ceph-secret, path: secret.keyring}
        - name: mon-endpoint-volume
          configMap:
            name: rook-ceph-mon-endpoints
            items:
              - {key: data, path: mon-endpoints}
        - name: rook-config-override
          configMap:
            name: rook-config-override
            optional: true
            items:
              - {key: config, path: ceph.conf}
{{- end }}
