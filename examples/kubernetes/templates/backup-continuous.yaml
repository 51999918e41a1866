{{- if and (include "grove.isEnabled" .) .Values.backup.enabled (.Values.backup.bucket).continuous (not .Values.restore) }}
{{- $selector := dict "grove/backup-of" (include "grove.clusterName" .) }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "grove.metadata" (list . "backup" "-backup") | nindent 2 }}
spec:
  # A prefix has one writer. Unlike a StatefulSet, a Deployment replaces the pod of a lost machine, and the new pod takes over.
  replicas: 1
  strategy: {type: Recreate}
  # The command exits if the bucket refuses its first write. The rollout must not succeed before that.
  minReadySeconds: 10
  selector:
    matchLabels: {{ toJson $selector }}
  template:
    metadata:
      labels:
        {{- mergeOverwrite (include "grove.labelsOfPod" (list . "backup") | fromYaml) $selector | toYaml | nindent 8 }}
    spec:
      {{- include "grove.backupPod" (list . "follow" .Values.backup.bucket.continuous) | nindent 6 }}
{{- end }}
