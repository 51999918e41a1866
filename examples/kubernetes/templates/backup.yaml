{{- $target := empty (include "grove.savesToBucket" .) | ternary "/backups" (.Values.backup.bucket).nightly }}
{{- if and (include "grove.isEnabled" .) .Values.backup.enabled $target }}
{{- $name := include "grove.clusterName" . }}
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "grove.metadata" (list . "backup" "-backup") | nindent 2 }}
spec:
  schedule: {{ toJson .Values.backup.schedule }}
  suspend: {{ not (empty .Values.restore) }}
  concurrencyPolicy: Forbid
  jobTemplate:
    metadata:
      labels:
        {{- include "grove.objectLabels" (list . "backup") | nindent 8 }}
    spec:
      backoffLimit: 3
      # A job that hangs, or whose pod cannot start, must not keep all later ones from running.
      activeDeadlineSeconds: 72000
      template:
        metadata:
          labels:
            {{- include "grove.labelsOfPod" (list . "backup") | nindent 12 }}
        spec:
          restartPolicy: Never
          {{- include "grove.backupPod" (list . "save" $target) | nindent 10 }}
{{- if include "grove.ownsBackupClaim" . }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ include "grove.backupClaim" . }}
  {{- /* Without the name, so that deleting the members' volumes by their selector spares the backups. */}}
  labels:
    {{- omit (include "grove.objectLabels" (list . "backup") | fromYaml) "app.kubernetes.io/name" | toYaml | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
spec:
  {{- include "grove.claim" (list . .Values.backup.storage "PersistentVolumeClaim" (print $name "-backups")) | nindent 2 }}
{{- end }}
{{- end }}
