{{- /* The spec of the members' pods after the upgrade, in JSON. */}}
{{- define "grove.memberSpec" }}
  {{- (include (print .Template.BasePath "/servers.yaml") . | splitList "\n---\n" | last | fromYaml).spec.template.spec | toJson }}
{{- end }}

{{- /*
The members' environment, as a list in JSON. It refers to no Secret or ConfigMap, which the upgrade may create or correct.
'grove config check' understands <unknown>.
*/}}
{{- define "grove.checkedEnv" }}
  {{- $known := dict "metadata.name" (print (include "grove.clusterName" .) "-0") "metadata.namespace" .Release.Namespace }}
  {{- $env := list }}
  {{- range (first (include "grove.memberSpec" . | fromJson).containers).env }}
    {{- if .valueFrom }}
      {{- $env = append $env (dict "name" .name "value" (dig "fieldRef" "fieldPath" "" .valueFrom | get $known | default "<unknown>")) }}
    {{- else }}
      {{- $env = append $env . }}
    {{- end }}
  {{- end }}
  {{- toJson $env }}
{{- end }}

{{- /*
The files of a volume, as a list in JSON, which is empty if they are unknown. Takes the list: chart, volume.
A parent chart may add keys to its Secret or ConfigMap in the same upgrade.
*/}}
{{- define "grove.filesOfVolume" }}
  {{- $ := first . }}
  {{- $volume := last . }}
  {{- $files := list }}
  {{- with or $volume.secret $volume.configMap }}
    {{- range .items }}{{ $files = append $files .path }}{{ end }}
    {{- if and (not .items) $.Chart.IsRoot }}
      {{- $object := lookup "v1" (empty $volume.secret | ternary "ConfigMap" "Secret") $.Release.Namespace (or .secretName .name) }}
      {{- $files = keys ($object.data | default dict) ($object.binaryData | default dict) | sortAlpha }}
    {{- end }}
  {{- end }}
  {{- toJson $files }}
{{- end }}

{{- /*
The command 'config check', as a list in JSON. The job mounts none of the members' volumes, so --assume names their files.
Only an existing pod shows the volumes that a webhook or a patch adds. Without that pod, the job checks no files.
*/}}
{{- define "grove.checkArguments" }}
  {{- $arguments := list "config" "check" "/etc/grove/koanf.yaml" }}
  {{- with and .Release.IsUpgrade (lookup "v1" "Pod" .Release.Namespace (print (include "grove.clusterName" .) "-0")) }}
    {{- $mounts := dict }}
    {{- range .spec.containers }}
      {{- if eq .name "grove" }}{{ range .volumeMounts }}{{ $_ := set $mounts .mountPath list }}{{ end }}{{ end }}
    {{- end }}
    {{- range dig "annotations" "grove/extra-volume-mounts" "[]" .metadata | fromJsonArray }}{{ $_ := unset $mounts .mountPath }}{{ end }}
    {{- $spec := include "grove.memberSpec" $ | fromJson }}
    {{- range $mount := (first $spec.containers).volumeMounts }}
      {{- $_ := set $mounts .mountPath list }}
      {{- range $spec.volumes }}
        {{- if and (eq .name $mount.name) (not (or $mount.subPath $mount.subPathExpr)) }}
          {{- $_ := set $mounts $mount.mountPath (include "grove.filesOfVolume" (list $ .) | fromJsonArray) }}
        {{- end }}
      {{- end }}
    {{- end }}
    {{- /* A new ConfigMap has the files that the job mounts itself. */}}
    {{- if not (get $mounts "/etc/grove") }}{{ $_ := unset $mounts "/etc/grove" }}{{ end }}
    {{- $arguments = append $arguments "--local" }}
    {{- range $directory, $files := $mounts }}
      {{- range $files | default (list "") }}{{ $arguments = append $arguments (print "--assume=" $directory "/" .) }}{{ end }}
    {{- end }}
  {{- end }}
  {{- toJson $arguments }}
{{- end }}

{{- /* Is not empty if the hook runs. With auto it does not if its pull secret may be a part of the upgrade. */}}
{{- define "grove.checksConfig" }}
  {{- $mode := toString .Values.configCheck }}
  {{- $canPull := true }}
  {{- if not (has $mode (list "true" "false")) }}
    {{- range (include "grove.pod" . | fromYaml).imagePullSecrets }}
      {{- if not (and $.Release.IsUpgrade (lookup "v1" "Secret" $.Release.Namespace .name)) }}{{ $canPull = false }}{{ end }}
    {{- end }}
  {{- end }}
  {{- if and $canPull (ne $mode "false") }}true{{ end }}
{{- end }}

{{- define "grove.checkPod" }}
{{- $env := include "grove.checkedEnv" . | fromJsonArray -}}
metadata:
  {{- /* The proxy of a service mesh would keep the job from ending. */}}
  labels:
    {{- include "grove.labelsOfPod" (list . "check") | fromYaml | merge (dict "sidecar.istio.io/inject" "false") | toYaml | nindent 4 }}
  annotations: {linkerd.io/inject: disabled, checksum/config: {{ include "grove.config" . | sha256sum | quote }}}
spec:
  automountServiceAccountToken: false
  restartPolicy: Never
  {{- /* For an image that cannot be pulled. A deadline of the job would delete the pod, which shows the cause. */}}
  activeDeadlineSeconds: 180
  {{- omit (include "grove.pod" . | fromYaml) "priorityClassName" | toYaml | nindent 2 }}
  {{- if .Values.frontends }}
  {{- /* A wrong image or command of a frontend would keep a member from starting. */}}
  {{- $resources := (include "grove.jobContainer" . | fromYaml).resources }}
  initContainers:
    {{- include "grove.frontendCopiers" (dict "Values" (set (omit .Values "resources") "resources" $resources)) | trim | nindent 4 }}
  {{- end }}
  containers:
    - name: check
      {{- include "grove.jobContainer" . | nindent 6 }}
      args: {{ include "grove.checkArguments" . }}
      env:
        {{- include "grove.items" (list $env 8) }}
      terminationMessagePolicy: FallbackToLogsOnError
      volumeMounts:
        - {name: config, mountPath: /etc/grove, readOnly: true}
  volumes:
    - {name: config, configMap: {name: {{ include "grove.clusterName" . }}-check-config}}
    {{- if .Values.frontends }}
    - {name: grove-frontends, emptyDir: {}}
    {{- end }}
{{- end }}

{{- if and (include "grove.isEnabled" .) (include "grove.checksConfig" .) }}
{{- $pod := include "grove.checkPod" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "grove.metadata" (list . "check" "-check-config") | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-weight: "99"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
data:
  {{- include "grove.configFiles" . | fromJson | toYaml | nindent 2 }}
---
# Checks the new settings with the new image before any member gets them. A failed job stays for a day, and its log names the cause.
apiVersion: batch/v1
kind: Job
metadata:
  {{- /* kubectl applies the output of 'helm template' without regard to hooks, and cannot change a job. */}}
  {{- $version := .Release.IsUpgrade | ternary "" (print "-" (sha256sum $pod | trunc 8)) }}
  {{- include "grove.metadata" (list . "check" (print "-check-config" $version)) | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-weight: "100"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 86400
  template:
    {{- $pod | nindent 4 }}
{{- end }}
