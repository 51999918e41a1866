{{- $survivor := .Values.survivor | default dict }}
{{- $member := $survivor.inspect | default $survivor.rescue }}
{{- if and (include "grove.isEnabled" .) $member }}
{{- $name := include "grove.clusterName" . }}
{{- if and $survivor.inspect $survivor.rescue }}
  {{- fail "survivor.inspect and survivor.rescue are separate steps: set only one" }}
{{- end }}
{{- if not (regexMatch (print "^" $name "-[0-4]$") $member) }}
  {{- fail (printf "survivor.inspect and survivor.rescue must name a member, from %s-0 to %s-4" $name $name) }}
{{- end }}
{{- /* In a release, a rollback would repeat the rescue. Under 'helm template', lookup finds nothing. */}}
{{- if or .Release.IsUpgrade (lookup "v1" "ServiceAccount" .Release.Namespace "default") }}
  {{- fail "survivor is for 'helm template' alone, as README.md shows" }}
{{- end }}
# Reads the volume of a stopped member, or makes that member a new cluster.
apiVersion: batch/v1
kind: Job
metadata:
  {{- /* All rescues have the same name, so Kubernetes refuses a second rescue while the first job exists. */}}
  {{- include "grove.metadata" (list . "survivor" (empty $survivor.inspect | ternary "-survivor" "-inspect")) | nindent 2 }}
spec:
  backoffLimit: 0
  template:
    metadata:
      labels:
        {{- include "grove.labelsOfPod" (list . "survivor") | nindent 8 }}
      {{- /* The pod has its own copy of the settings, so that it needs no ConfigMap of the installed release. */}}
      annotations: {grove/config: {{ include "grove.config" . | toJson }}}
    spec:
      automountServiceAccountToken: false
      restartPolicy: Never
      {{- include "grove.pod" . | nindent 6 }}
      containers:
        - name: survivor
          {{- include "grove.jobContainer" . | nindent 10 }}
          env:
            - {name: POD_NAME, value: {{ $member }}}
            - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: GROVE_NODE__ID, value: {{ $member }}}
            {{- include "grove.items" (list (include "grove.secureEnv" . | fromYamlArray) 12) }}
            {{- include "grove.items" (list .Values.extraEnv 12) }}
          {{- if $survivor.inspect }}
          args: [backup, verify, /var/lib/grove, --config=/etc/grove/koanf.yaml]
          {{- else }}
          args: [backup, rescue, --config=/etc/grove/koanf.yaml{{ if $survivor.salvage }}, --salvage{{ end }}{{ if $survivor.retired }}, --retired{{ end }}
            {{- range $survivor.stopped }}, {{ print "--stopped=" . | quote }}{{ end }}]
          {{- end }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/grove}
            - {name: config, mountPath: /etc/grove, readOnly: true}
            - {name: tls, mountPath: /etc/grove-tls, readOnly: true}
            - {name: admin, mountPath: /etc/grove-admin, readOnly: true}
            - {name: super, mountPath: /etc/grove-super, readOnly: true}
            {{- include "grove.items" (list .Values.extraVolumeMounts 12) }}
      volumes:
        - {name: data, persistentVolumeClaim: {claimName: data-{{ $member }}}}
        - name: config
          downwardAPI: {items: [{path: koanf.yaml, fieldRef: {fieldPath: "metadata.annotations['grove/config']"}}]}
        - {name: tls, secret: {secretName: {{ include "grove.tlsSecret" . }}, defaultMode: 0440}}
        - {name: admin, secret: {secretName: {{ include "grove.adminSecret" . }}, defaultMode: 0440}}
        - {name: super, secret: {secretName: {{ $name }}-super, defaultMode: 0440}}
        {{- include "grove.items" (list .Values.extraVolumes 8) }}
{{- end }}
