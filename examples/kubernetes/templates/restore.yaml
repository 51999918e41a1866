{{- if and (include "grove.isEnabled" .) .Values.restore }}
{{- $name := include "grove.clusterName" . }}
{{- $first := print $name "-0" }}
# The volume of the first member. The others copy its data when they start.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-{{ $first }}
  labels: {{ include "grove.selector" . }}
  annotations: {helm.sh/resource-policy: keep}
spec:
  {{- include "grove.claim" (list . .Values.storage "StatefulSet" $name) | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "grove.metadata" (list . "restore" "-restore") | nindent 2 }}
spec:
  backoffLimit: 0
  template:
    metadata:
      labels:
        {{- include "grove.labelsOfPod" (list . "restore") | nindent 8 }}
    spec:
      automountServiceAccountToken: false
      restartPolicy: Never
      {{- include "grove.pod" . | nindent 6 }}
      containers:
        - name: restore
          {{- include "grove.jobContainer" . | nindent 10 }}
          {{- with .Values.extraEnv }}
          env: {{ toJson . }}
          {{- end }}
          args:
            - backup
            - restore
            - /backups/{{ .Values.restore }}
            - --data=/var/lib/grove
            - --node={{ $first }}
            - --members={{ $first }}={{ $first }}.{{ $name }}-servers:2888
            {{- if .Values.restoreKeepLeases }}
            - --keep-leases
            {{- end }}
            {{- with .Values.restoreAbove }}
            - --above={{ . }}
            {{- end }}
          volumeMounts:
            - {name: backups, mountPath: /backups, readOnly: true}
            - {name: data, mountPath: /var/lib/grove}
            {{- include "grove.items" (list .Values.extraVolumeMounts 12) }}
      volumes:
        - {name: backups, persistentVolumeClaim: {claimName: {{ include "grove.backupClaim" . }}}}
        - {name: data, persistentVolumeClaim: {claimName: data-{{ $first }}}}
        {{- include "grove.items" (list .Values.extraVolumes 8) }}
{{- end }}
