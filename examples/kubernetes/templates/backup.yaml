{{- if .Values.backup.enabled -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ .Release.Name }}-backup
  labels: {{ include "grove.jobLabels" (list . "backup") }}
spec:
  schedule: {{ toJson .Values.backup.schedule }}
  suspend: {{ not (empty .Values.restore) }}
  concurrencyPolicy: Forbid
  jobTemplate:
    metadata:
      labels: {{ include "grove.jobLabels" (list . "backup") }}
    spec:
      backoffLimit: 3
      # A job that hangs, or whose pod cannot start, must not keep all later ones from running.
      activeDeadlineSeconds: 72000
      template:
        metadata:
          labels: {{ include "grove.jobLabels" (list . "backup") }}
        spec:
          automountServiceAccountToken: false
          restartPolicy: Never
          {{- include "grove.pod" . | nindent 10 }}
          containers:
            - name: backup
              {{- include "grove.jobContainer" . | nindent 14 }}
              {{- with .Values.extraEnv }}
              env: {{ toJson . }}
              {{- end }}
              args:
                - backup
                - save
                - /backups
                - --keep={{ .Values.backup.keep }}
                {{- include "grove.loginArgs" . | nindent 16 }}
              volumeMounts:
                - {name: backups, mountPath: /backups}
                - {name: login, mountPath: /etc/grove-login, readOnly: true}
                {{- include "grove.items" (list .Values.extraVolumeMounts 16) }}
          volumes:
            - {name: backups, persistentVolumeClaim: {claimName: {{ include "grove.backupClaim" . }}}}
            {{- include "grove.loginVolume" . | nindent 12 }}
            {{- include "grove.items" (list .Values.extraVolumes 12) }}
{{- if not .Values.backup.existingClaim }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ include "grove.backupClaim" . }}
  annotations: {helm.sh/resource-policy: keep}
spec:
  {{- include "grove.claim" .Values.backup.storage | nindent 2 }}
{{- end }}
{{- end }}
