{{- if and (include "grove.isEnabled" .) (kindIs "map" .Values.rules) (not .Values.restore) }}
{{- $name := include "grove.clusterName" . }}
{{- $job := .Values.rulesJob | default dict }}
{{- /*
Helm and Argo CD delete the previous job, because it is a hook. kubectl ignores hooks, and neither repeats nor changes a job.
So with secretsJobTTL, the value for kubectl, each manifest has its own job, which Kubernetes deletes when it has finished.
The name is random: with a hash, a return to earlier rules could find their finished job, and would install nothing.
*/}}
{{- $ttl := and (not .Release.IsUpgrade) .Values.secretsJobTTL }}
{{- $suffix := empty $ttl | ternary "-rules" (print "-rules-" (randAlphaNum 8 | lower)) }}
{{- /*
If the Secret is missing, the upgrade makes a new CA. The job gets that CA at once, and the members up to two minutes later.
Kubernetes waits 30 seconds in all for two retries, and 150 for four. With kubectl, the chart cannot look for the Secret.
*/}}
{{- $newCA := or $ttl (and .Release.IsUpgrade (not (lookup "v1" "Secret" .Release.Namespace (include "grove.tlsSecret" . | trimAll "\"")))) }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "grove.metadata" (list . "rules" "-rules") | nindent 2 }}
{{ include "grove.ruleFiles" . }}
---
# Helm waits for this job, and fails if it does. Helm keeps a failed job, so that its log can name the cause.
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "grove.metadata" (list . "rules" $suffix) | nindent 2 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: {{ if $newCA }}4{{ else }}2{{ end }}
  {{- with $ttl }}
  ttlSecondsAfterFinished: {{ . }}
  {{- end }}
  template:
    metadata:
      labels:
        {{- include "grove.labelsOfPod" (list . "rules") | nindent 8 }}
      {{- /* Without secretsJobTTL, the checksum makes kubectl refuse changed rules, which no job would install. */}}
      annotations: {checksum/rules: {{ include "grove.ruleFiles" . | sha256sum | quote }}}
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
