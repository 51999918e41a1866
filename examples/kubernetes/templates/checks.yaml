{{- /* Refuses what values.schema.json cannot see. */}}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$" .Release.Name) }}
  {{- fail "the name of the release must begin with a letter, and have at most 40 small letters, digits and dashes" }}
{{- end }}
{{- if and .Values.tls.existingSecret .Values.tls.issuerRef }}
  {{- fail "tls.existingSecret and tls.issuerRef are two sources of the certificate: set only one" }}
{{- end }}
{{- if and .Values.monitoring.alerts (not .Values.monitoring.serviceMonitor) }}
  {{- fail "monitoring.alerts needs monitoring.serviceMonitor, which collects the metrics for them" }}
{{- end }}
{{- if and .Values.restore .Release.IsUpgrade }}
  {{- fail "restore is for 'helm install' alone, as README.md shows: to upgrade, add --set restore=" }}
{{- end }}
{{- if and .Values.rescue (not (regexMatch (print "^" .Release.Name "-[0-4]$") .Values.rescue)) }}
  {{- fail (printf "rescue must name a member, from %s-0 to %s-4" .Release.Name .Release.Name) }}
{{- end }}
{{- range $key := list "node.id" "data.dir" "cluster.members" "cluster.join" "listen.zookeeper_tls" "listen.peer" "listen.admin" "sasl.users_file" "tls.admin" }}
  {{- $section := get ($.Values.config | default dict) (first (splitList "." $key)) }}
  {{- if and (kindIs "map" $section) (hasKey $section (last (splitList "." $key))) }}
    {{- fail (print "config." $key " cannot be set, because the pods, probes and jobs of the chart depend on it") }}
  {{- end }}
{{- end }}
