{{/* Adds the value frontends to the servers' settings, after the entries of config.frontends. Takes the list: chart, settings. */}}
{{- define "grove.addFrontends" }}
  {{- $ := first . }}
  {{- $config := last . }}
  {{- with $.Values.frontends }}
    {{- $entries := $config.frontends | default list }}
    {{- if not (kindIs "slice" $entries) }}{{ fail "beside the value frontends, config.frontends must be a list" }}{{ end }}
    {{- range $.Values.extraEnv }}
      {{- if eq .name "GROVE_FRONTENDS" }}
        {{- fail "GROVE_FRONTENDS in extraEnv would replace the value frontends: move its entries to config.frontends" }}
      {{- end }}
    {{- end }}
    {{- range . }}
      {{- $entry := set (omit . "image" "port") "command" (print "/grove-frontends/" .name) }}
      {{- range $entries }}
        {{- if eq (toString .name) $entry.name }}{{ fail (print "two frontends are called " .name) }}{{ end }}
      {{- end }}
      {{- if .port }}
        {{- $_ := set $entry "listen" (print "0.0.0.0:" (int .port)) }}
        {{- if include "grove.isSecure" $ }}
          {{- if eq (toString .tls) "false" }}{{ fail (print "secure needs TLS at every port: remove 'tls: false' from the frontend " .name ", or set secure to false") }}{{ end }}
          {{- $_ := set $entry "tls" true }}
        {{- end }}
      {{- end }}
      {{- $entries = append $entries $entry }}
    {{- end }}
    {{- $_ := set $config "frontends" $entries }}
  {{- end }}
{{- end }}

{{/*
The init containers that copy the frontends to a volume, as items of a list. An image may have no cp, so Grove first copies its own
program to the volume, and that copy then runs in the image of each frontend.
*/}}
{{- define "grove.frontendCopiers" }}
  {{- with .Values.frontends }}
    {{- $grove := "/grove-frontends/.grove" }}
    {{- include "grove.copier" (list $ "frontends" $.Values.image) }}
  args: [frontend, copy, /proc/self/exe, {{ $grove }}]
    {{- range . }}
      {{- include "grove.copier" (list $ (print "frontend-" .name) .image) }}
  command: [{{ $grove }}, frontend, copy, {{ toJson .command }}, /grove-frontends/{{ .name }}]
    {{- end }}
  {{- end }}
{{- end }}

{{/* Takes the list: chart, name, image. With the resources of a member, the pod keeps its requests and its QoS class. */}}
{{- define "grove.copier" }}
{{- $ := first . }}
- name: {{ index . 1 }}
  {{- include "grove.container" (dict "Values" (merge (dict "image" (last .)) (omit $.Values "image"))) | nindent 2 }}
  resources: {{ $.Values.resources | default dict | toJson }}
  terminationMessagePolicy: FallbackToLogsOnError
  volumeMounts: [{name: grove-frontends, mountPath: /grove-frontends}]
{{- end }}

{{/* Not empty if the members have frontends. Their temporary directories then lie in /var/tmp, so that they can use /tmp. */}}
{{- define "grove.hasFrontends" }}
  {{- if or .Values.frontends (.Values.config).frontends }}true{{ end }}
{{- end }}
