{{/* Is not empty if the chart makes objects. After 'helm upgrade --reuse-values', this value and others can be missing. */}}
{{- define "grove.isEnabled" }}{{ if ne (toString .Values.enabled) "false" }}true{{ end }}{{ end }}

{{- define "grove.tlsSecret" }}{{ .Values.tls.existingSecret | default (print (include "grove.clusterName" .) "-tls") | quote }}{{ end }}
{{- define "grove.adminSecret" }}{{ .Values.admin.existingSecret | default (print (include "grove.clusterName" .) "-admin") | quote }}{{ end }}
{{- define "grove.backupClaim" }}{{ .Values.backup.existingClaim | default (print (include "grove.clusterName" .) "-backups") | quote }}{{ end }}

{{/* The ports for clients, as a list in JSON. */}}
{{- define "grove.clientPorts" }}
  {{- $ports := list }}
  {{- if and .Values.zookeeper.plaintext (not (include "grove.isSecure" .)) }}{{ $ports = append $ports (dict "name" "client" "port" 2181) }}{{ end }}
  {{- $ports = append $ports (dict "name" "client-tls" "port" 2281) }}
  {{- range $name, $port := dict "etcd" 2379 "nats" 4222 "http" 4768 }}
    {{- if (get $.Values $name).enabled }}{{ $ports = append $ports (dict "name" $name "port" $port) }}{{ end }}
  {{- end }}
  {{- range concat (.Values.frontends | default list) ((.Values.service).extraPorts | default list) }}
    {{- if .port }}{{ $ports = append $ports (pick . "name" "port") }}{{ end }}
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
  {{- $name := include "grove.clusterName" $ }}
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
{{- $secrets := .Values.imagePullSecrets | default list }}
{{- range (.Values.global).imagePullSecrets }}
  {{- $secrets = append $secrets (kindIs "map" . | ternary . (dict "name" (toString .))) }}
{{- end }}
{{- with $secrets }}
imagePullSecrets: {{ uniq . | toJson }}
{{- end }}
{{- range $key := list "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $key }}
{{ $key }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{/* global.imageRegistry replaces the image's registry: a first part that is localhost, or has a dot or a port. */}}
{{- define "grove.container" }}
{{- $image := .Values.image }}
{{- with (.Values.global).imageRegistry }}
  {{- $registry := print (trimSuffix "/" .) "/" }}
  {{- $image = print $registry (regexReplaceAll "^(localhost|[^/]*[.:][^/]*)/" (trimPrefix $registry $image) "") }}
{{- end -}}
image: {{ quote $image }}
{{- with .Values.imagePullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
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

{{/* The flags and the volume with which a job logs in. It is the user super, so that a new password of admin breaks no job. */}}
{{- define "grove.loginArgs" -}}
- --server={{ include "grove.clusterName" . }}:2281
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
      - secret: {name: {{ include "grove.clusterName" . }}-super}
{{- end }}

{{/*
The spec of a volume claim. Takes the list: chart, size and class, and the kind and name of the object that has the claim.
Kubernetes cannot change a class, so an object that exists keeps its own in place of the global one.
*/}}
{{- define "grove.claim" }}
{{- $ := first . }}
{{- $storage := index . 1 }}
{{- $class := $storage.class }}
{{- $global := ($.Values.global).storageClass | default ($.Values.global).defaultStorageClass }}
{{- if and $global (not $class) }}
  {{- $class = $global }}
  {{- $kind := index . 2 }}
  {{- with lookup (eq $kind "StatefulSet" | ternary "apps/v1" "v1") $kind $.Release.Namespace (last .) }}
    {{- $class = (.spec.volumeClaimTemplates | default (list .) | first).spec.storageClassName }}
    {{- if kindIs "string" $class }}{{ $class = $class | default "-" }}{{ end }}
  {{- end }}
{{- end -}}
accessModes: [ReadWriteOnce]
{{- if $class }}
storageClassName: {{ eq $class "-" | ternary "" $class | quote }}
{{- end }}
resources:
  requests: {storage: {{ $storage.size }}}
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
      "kubernetes" (dict "service" (print (include "grove.clusterName" .) "-servers") "api" "https://kubernetes.default.svc"
        "account" "/var/run/secrets/kubernetes.io/serviceaccount")
      "auth" (dict "first_admin" "/etc/grove-admin/login")
      "sasl" (dict "users_file" "/etc/grove-super/login")
      "tls" (dict "certificate" $certificate "key" $key "peer_certificate" $certificate "peer_key" $key "peer_ca" "/etc/grove-tls/ca.crt") }}
  {{- if $v.etcd.enabled }}{{ $_ = set $config "etcd" (dict "listen" "0.0.0.0:2379" "tls" (ternary "on" "off" $v.etcd.tls)) }}{{ end }}
  {{- $config = mergeOverwrite $config ($v.config | default dict) }}
  {{- include "grove.addFrontends" (list . $config) }}
  {{- toYaml $config }}
{{- end }}
