{{/* The label that selects the members. The pods of jobs and the volume of the backups must not have it. */}}
{{- define "grove.selector" -}}
{app.kubernetes.io/name: {{ quote .Release.Name }}}
{{- end }}

{{- define "grove.tlsSecret" }}{{ .Values.tls.existingSecret | default (print .Release.Name "-tls") | quote }}{{ end }}
{{- define "grove.adminSecret" }}{{ .Values.admin.existingSecret | default (print .Release.Name "-admin") | quote }}{{ end }}
{{- define "grove.backupClaim" }}{{ .Values.backup.existingClaim | default (print .Release.Name "-backups") | quote }}{{ end }}

{{/* The ports for clients, as a list in JSON. */}}
{{- define "grove.clientPorts" }}
  {{- $ports := list }}
  {{- if .Values.zookeeper.plaintext }}{{ $ports = append $ports (dict "name" "client" "port" 2181) }}{{ end }}
  {{- $ports = append $ports (dict "name" "client-tls" "port" 2281) }}
  {{- range $name, $port := dict "etcd" 2379 "nats" 4222 "http" 4768 }}
    {{- if (get $.Values $name).enabled }}{{ $ports = append $ports (dict "name" $name "port" $port) }}{{ end }}
  {{- end }}
  {{- toJson $ports }}
{{- end }}

{{/* All names of a host in a namespace, with commas. Takes the list: chart, host, namespace. */}}
{{- define "grove.names" }}
  {{- $inNamespace := print (index . 1) "." (index . 2) }}
  {{- index . 1 }},{{ $inNamespace }},{{ $inNamespace }}.svc,{{ $inNamespace }}.svc.{{ (first .).Values.clusterDomain }}
{{- end }}

{{/*
The names in the certificate, with commas, also those of members that come later. Takes the list: chart, namespace.
OpenSSL ignores a wildcard before a single label, so the short names of the pods are spelled out.
*/}}
{{- define "grove.certifiedNames" }}
  {{- $ := first . }}
  {{- $name := $.Release.Name }}
  {{- include "grove.names" (list $ $name (last .)) }},{{ include "grove.names" (list $ (print "*." $name "-servers") (last .)) }}
  {{- range until 5 }},{{ $name }}-{{ . }}.{{ $name }}-servers{{ end }},localhost
  {{- range $.Values.tls.extraNames }},{{ . }}{{ end }}
{{- end }}

{{/* What all pods share. With grove.container, it meets the restricted Pod Security Standard. */}}
{{- define "grove.pod" -}}
enableServiceLinks: false
securityContext:
  {{- $context := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
  {{- range $key, $value := .Values.podSecurityContext }}
    {{- if not (kindIs "invalid" $value) }}{{ $_ := set $context $key $value }}{{ end }}
  {{- end }}
  {{- toYaml $context | nindent 2 }}
{{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" }}
{{- with get $.Values $key }}
{{ $key }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{- define "grove.container" -}}
image: {{ quote .Values.image }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* A job requests little, and may take as much memory as a member. */}}
{{- define "grove.jobContainer" -}}
{{ include "grove.container" . }}
resources:
  requests: {cpu: 100m, memory: 64Mi}
  {{- with (.Values.resources).limits }}
  limits: {{ toJson . }}
  {{- end }}
{{- end }}

{{/* Continues a list with the items of a value such as extraEnv. Takes the list: value, indentation. */}}
{{- define "grove.items" }}
  {{- range first . }}{{ print "- " (toJson .) | nindent (last $) }}{{ end }}
{{- end }}

{{/* The labels of a job and its pods. Takes the list: chart, task. */}}
{{- define "grove.jobLabels" -}}
{app.kubernetes.io/instance: {{ quote (first .).Release.Name }}, app.kubernetes.io/component: {{ last . }}}
{{- end }}

{{/* The flags and the volume with which a job logs in. It is the user super, so that a new password of admin breaks no job. */}}
{{- define "grove.loginArgs" -}}
- --server={{ .Release.Name }}:2281
- --tls-ca=/etc/grove-login/ca.crt
- --sasl=@/etc/grove-login/login
- --retry
- --timeout=4m
{{- end }}

{{- define "grove.loginVolume" -}}
- name: login
  projected:
    defaultMode: 0440
    sources:
      - secret: {name: {{ include "grove.tlsSecret" . }}, items: [{key: ca.crt, path: ca.crt}]}
      - secret: {name: {{ .Release.Name }}-super}
{{- end }}

{{/* The spec of a volume claim. Takes a size and a class. */}}
{{- define "grove.claim" -}}
accessModes: [ReadWriteOnce]
{{- with .class }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests: {storage: {{ .size }}}
{{- end }}

{{/* The servers' koanf.yaml. It does not depend on replicas, so that scaling restarts no member. */}}
{{- define "grove.config" }}
  {{- $v := .Values }}
  {{- $certificate := "/etc/grove-tls/tls.crt" }}
  {{- $key := "/etc/grove-tls/tls.key" }}
  {{- $listen := dict "zookeeper_tls" "0.0.0.0:2281" "peer" "0.0.0.0:2888" "admin" "0.0.0.0:9180" "http" "off" }}
  {{- $_ := set $listen "zookeeper" (ternary "0.0.0.0:2181" "127.0.0.1:2181" $v.zookeeper.plaintext) }}
  {{- if $v.http.enabled }}{{ $_ = set $listen (ternary "http_tls" "http" $v.http.tls) "0.0.0.0:4768" }}{{ end }}
  {{- $nats := dict "enabled" $v.nats.enabled "listen" "0.0.0.0:4222" }}
  {{- if $v.nats.tls }}{{ $_ = merge $nats (dict "tls_cert" $certificate "tls_key" $key) }}{{ end }}
  {{- $config := dict "listen" $listen "nats" $nats
      "kubernetes" (dict "service" (print .Release.Name "-servers") "api" "https://kubernetes.default.svc"
        "account" "/var/run/secrets/kubernetes.io/serviceaccount")
      "auth" (dict "first_admin" "/etc/grove-admin/login")
      "sasl" (dict "users_file" "/etc/grove-super/login")
      "tls" (dict "certificate" $certificate "key" $key "peer_certificate" $certificate "peer_key" $key "peer_ca" "/etc/grove-tls/ca.crt") }}
  {{- if $v.etcd.enabled }}{{ $_ = set $config "etcd" (dict "listen" "0.0.0.0:2379" "tls" (ternary "on" "off" $v.etcd.tls)) }}{{ end }}
  {{- toYaml (mergeOverwrite $config ($v.config | default dict)) }}
{{- end }}
