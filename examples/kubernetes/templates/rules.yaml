{{- if and (include "grove.isEnabled" .) (kindIs "map" .Values.rules) (not .Values.restore) }}
{{- $name := include "grove.clusterName" . }}
{{- $job := .Values.rulesJob | default dict }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "grove.metadata" (list . "rules" "-rules") | nindent 2 }}
{{ include "grove.ruleFiles" . }}
---
# Helm waits for this job, and fails if it does. A failed job stays, so that its log can name the cause.
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "grove.metadata" (list . "rules" "-rules") | nindent 2 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 2
  template:
    metadata:
      labels:
        {{- include "grove.labelsOfPod" (list . "rules") | nindent 8 }}
    spec:
      automountServiceAccountToken: false
      restartPolicy: Never
      {{- include "grove.pod" . | nindent 6 }}
      containers:
        - name: rules
          {{- include "grove.jobContainer" (dict "Values" (merge (dict "image" ($job.image | default .Values.image)) (omit .Values "image"))) | nindent 10 }}
          {{- with $job.env }}
          env: {{ toJson . }}
          {{- end }}
          args:
            - validator
            - apply
            - --folder=/rules
            - --force
            {{- include "grove.loginArgs" . | nindent 12 }}
          volumeMounts:
            - {name: rules, mountPath: /rules, readOnly: true}
            - {name: login, mountPath: /etc/grove-login, readOnly: true}
            {{- include "grove.items" (list $job.volumeMounts 12) }}
      volumes:
        - {name: rules, configMap: {name: {{ $name }}-rules}}
        {{- include "grove.loginVolume" . | nindent 8 }}
        {{- include "grove.items" (list $job.volumes 8) }}
{{- end }}
