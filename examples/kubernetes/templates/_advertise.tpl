{{/*
The address that NATS clients learn for a pod, whose name outlives its IP address. Is empty if the operator has chosen
an address or an external NATS server.
*/}}
{{- define "grove.advertisedNATS" }}
  {{- $nats := (include "grove.config" . | fromYaml).nats | default dict }}
  {{- $chosen := or (hasKey $nats "advertise") $nats.url }}
  {{- range .Values.extraEnv }}
    {{- $chosen = or $chosen (has .name (list "GROVE_NATS__ADVERTISE" "GROVE_NATS__URL" "GROVE_NATS__LISTEN")) }}
  {{- end }}
  {{- $listen := toString $nats.listen }}
  {{- if and $nats.enabled (not $chosen) (regexMatch `^(0\.0\.0\.0|\[::\])?:[1-9]` $listen) -}}
    $(POD_NAME).{{ include "grove.clusterName" . }}-servers.$(POD_NAMESPACE).svc:{{ splitList ":" $listen | last }}
  {{- end }}
{{- end }}
