{{- /* Refuses what values.schema.json cannot see. */}}
{{- if include "grove.isEnabled" . }}
{{- $name := include "grove.clusterName" . }}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$" $name) }}
  {{- fail (printf "the cluster's name %q must begin with a letter, and have at most 40 small letters, digits and dashes: change the name of the release, or set fullnameOverride" $name) }}
{{- end }}
{{- /* The charts of a release share .Release, so each alias marks its name there. */}}
{{- $mark := print "grove/" $name }}
{{- with get .Release $mark }}
  {{- fail (printf "%s and %s would both make the cluster %s: give each its own fullnameOverride" . $.Chart.Name $name) }}
{{- end }}
{{- $_ := set .Release $mark .Chart.Name }}
{{- range $label, $_ := include "grove.componentLabels" (list . "member") | fromJson }}
  {{- if hasKey ($.Values.podLabels | default dict) $label }}
    {{- fail (print "podLabels cannot have " $label ", because the chart selects its pods by that label") }}
  {{- end }}
{{- end }}
{{- range $label, $_ := .Values.commonLabels }}
  {{- if regexMatch "^(app[.]kubernetes[.]io/(name|instance|component|managed-by)|helm[.]sh/chart)$" $label }}
    {{- fail (print "commonLabels cannot have " $label ", because the chart sets that label") }}
  {{- end }}
{{- end }}
{{- /* Without plaintext, the members still listen on 2181, on loopback. */}}
{{- $ports := dict "2181" "client" "2888" "peer" "9180" "admin" }}
{{- range without (include "grove.clientPorts" . | fromJsonArray) (dict "name" "client" "port" 2181.0) }}
  {{- if or (hasKey $ports (toString .port)) (has .name (values $ports)) }}
    {{- fail (printf "the port %s (%v) has the name or the number of another port: change it in frontends or service.extraPorts" .name .port) }}
  {{- end }}
  {{- $_ := set $ports (toString .port) .name }}
{{- end }}
{{- if and (.Values.service).loadBalancerSourceRanges (ne (toString .Values.service.type) "LoadBalancer") }}
  {{- fail "service.loadBalancerSourceRanges needs the service.type LoadBalancer" }}
{{- end }}
{{- if and .Values.tls.existingSecret .Values.tls.issuerRef }}
  {{- fail "tls.existingSecret and tls.issuerRef are two sources of the certificate: set only one" }}
{{- end }}
{{- include "grove.checkChoice" . }}
{{- include "grove.checkExtraNames" . }}
{{- if include "grove.isSecure" . }}{{ include "grove.checkSecure" . }}{{ end }}
{{- if and (.Values.networkPolicy).enabled .Values.monitoring.serviceMonitor (not .Values.networkPolicy.monitoring) }}
  {{- fail "networkPolicy would block the scrapes of monitoring.serviceMonitor: name the pods of Prometheus in networkPolicy.monitoring" }}
{{- end }}
{{- if and .Values.monitoring.alerts (not .Values.monitoring.serviceMonitor) }}
  {{- fail "monitoring.alerts needs monitoring.serviceMonitor, which collects the metrics for them" }}
{{- end }}
{{- if and .Values.restoreKeepLeases (not .Values.restore) }}
  {{- fail "restoreKeepLeases is safe only for one backup, so give it with --set beside restore: to upgrade, set it to false" }}
{{- end }}
{{- if and .Values.restore .Release.IsUpgrade }}
  {{- fail "restore is for 'helm install' alone, as README.md shows: to upgrade, add --set restore=" }}
{{- end }}
{{- range $key := list "node.id" "data.dir" "cluster.members" "cluster.join" "listen.zookeeper_tls" "listen.peer" "listen.admin" "sasl.users_file" "tls.admin" }}
  {{- $section := get ($.Values.config | default dict) (first (splitList "." $key)) }}
  {{- if and (kindIs "map" $section) (hasKey $section (last (splitList "." $key))) }}
    {{- fail (print "config." $key " cannot be set, because the pods, probes and jobs of the chart depend on it") }}
  {{- end }}
{{- end }}
{{- end }}
