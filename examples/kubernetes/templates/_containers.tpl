{{/* The containers of a value such as sidecars, as items of a list. Their default meets the restricted Pod Security Standard. */}}
{{- define "grove.extraContainers" }}
  {{- $restricted := dict "allowPrivilegeEscalation" false "capabilities" (dict "drop" (list "ALL")) }}
  {{- range . }}
- {{ set (deepCopy .) "securityContext" (.securityContext | default $restricted) | toJson }}
  {{- end }}
{{- end }}

{{/* The timing of a probe. Takes the list: value, default period, timeout and failure threshold. */}}
{{- define "grove.probeTiming" }}
  {{- $timing := dict "periodSeconds" (index . 1) "timeoutSeconds" (index . 2) "failureThreshold" (index . 3) }}
  {{- mergeOverwrite $timing (first . | default dict) | toYaml }}
{{- end }}
