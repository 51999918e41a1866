{{/* What the value secure changes. */}}

{{/* The scheme of the admin port, as a probe spells it. */}}
{{- define "grove.adminScheme" }}{{ if .Values.secure }}HTTPS{{ else }}HTTP{{ end }}{{ end }}

{{/*
The members' variables. The settings are not in the ConfigMap, because a pod that restarts before it is replaced reads the new
ConfigMap with its old probes and its old image. A key in the value config takes the place of its variable.
*/}}
{{- define "grove.secureEnv" }}
{{- if .Values.secure }}
  {{- $settings := dict "auth.require_login" "true" "auth.close_root" "true" "listen.zookeeper" "off" "tls.admin" "on" "etcd.private" "true" }}
  {{- $env := list (dict "name" "GROVE_PROFILE" "value" "/etc/grove/profile.yaml") }}
  {{- range $key, $value := $settings }}
    {{- if not (include "grove.configured" (list $ $key)) }}
      {{- $env = append $env (dict "name" (print "GROVE_" (replace "." "__" $key | upper)) "value" $value) }}
    {{- end }}
  {{- end }}
  {{- toYaml $env }}
{{- end }}
{{- end }}

{{/* The text of a key in the value config, or nothing. Takes the list: chart, SECTION.KEY. */}}
{{- define "grove.configured" }}
  {{- $path := splitList "." (last .) }}
  {{- $section := get ((first .).Values.config | default dict) (first $path) }}
  {{- if and (kindIs "map" $section) (not (kindIs "invalid" (get $section (last $path)))) }}{{ get $section (last $path) }}{{ end }}
{{- end }}

{{/* The profile for 'kubectl exec'. It logs in as super, so that it still works after the password of admin has changed. */}}
{{- define "grove.profile" -}}
server: localhost:2281
tls-ca: /etc/grove-tls/ca.crt
tls-name: {{ include "grove.clusterName" . | quote }}
sasl: "@/etc/grove-super/login"
nats-url: tls://localhost:4222
{{ end }}

{{/* Refuses values that would undo a part of secure. */}}
{{- define "grove.checkSecure" }}
  {{- range list "etcd" "nats" "http" }}
    {{- if and (get $.Values .).enabled (not (get $.Values .).tls) }}
      {{- fail (printf "secure needs TLS at every port: set %s.tls to true, or %s.enabled to false" . .) }}
    {{- end }}
  {{- end }}
  {{- /* Helm turns an unquoted off into false. */}}
  {{- range $key, $allowed := dict "auth.require_login" "true" "auth.close_root" "true" "listen.zookeeper" "off|false"
      "listen.http" "off|false" "etcd.tls" "on|want|need" "etcd.private" "true" }}
    {{- $value := include "grove.configured" (list $ $key) }}
    {{- if and $value (not (has $value (splitList "|" $allowed))) }}
      {{- fail (printf "config.%s is %s, which contradicts secure: remove that key" $key $value) }}
    {{- end }}
    {{- range $.Values.extraEnv }}
      {{- if has .name (list "GROVE_TLS__ADMIN" (print "GROVE_" (replace "." "__" $key | upper))) }}
        {{- fail (printf "extraEnv has %s, which would override secure: remove that variable" .name) }}
      {{- end }}
    {{- end }}
  {{- end }}
  {{- $config := include "grove.config" . | fromYaml }}
  {{- if not ($config.tls).peer_certificate }}
    {{- fail "config.tls.peer_certificate is empty, which contradicts secure: remove that key" }}
  {{- end }}
  {{- if and ($config.nats).enabled (not $config.nats.url) (not $config.nats.tls_cert) }}
    {{- fail "config.nats.tls_cert is empty, which contradicts secure: remove that key" }}
  {{- end }}
  {{- if eq (include "grove.configured" (list . "tls.client_auth")) "need" }}
    {{- fail "config.tls.client_auth is need, but the jobs and 'kubectl exec' log in with a password: set it to want" }}
  {{- end }}
{{- end }}
