{{/* The default of the value secure, and what keeps that default from locking out the clients of an open cluster. */}}

{{- define "grove.isSecure" }}{{ if ne (toString .Values.secure) "false" }}true{{ end }}{{ end }}
{{- define "grove.hasChosen" }}{{ if kindIs "bool" .Values.secure }}true{{ end }}{{ end }}

{{/* Is empty under 'helm template' and Argo CD. Elsewhere, even a list without items has keys. */}}
{{- define "grove.seesKubernetes" }}{{ if lookup "v1" "ServiceAccount" .Release.Namespace "" }}true{{ end }}{{ end }}

{{/* Stops Helm at an existing cluster that may be open, until the operator has chosen. */}}
{{- define "grove.checkChoice" }}
  {{- $name := include "grove.clusterName" . }}
  {{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
  {{- $claim := lookup "v1" "PersistentVolumeClaim" .Release.Namespace (print "data-" $name "-0") }}
  {{- $mayBeOpen := and .Release.IsUpgrade (not (include "grove.seesKubernetes" .)) }}
  {{- if $set }}
    {{- $mayBeOpen = not (contains "/etc/grove/profile.yaml" (toJson $set.spec.template.spec.containers)) }}
  {{- else if $claim }}
    {{- $mayBeOpen = not (dig "metadata" "annotations" "grove/secured-by-default" "" $claim) }}
  {{- end }}
  {{- $key := .Chart.IsRoot | ternary "" (print .Chart.Name ".") }}
  {{- $advice := printf "choose whether the existing cluster %s requires TLS and a login: set %ssecure=true after the steps of \"Secure an existing cluster\" in the chart's README.md, or leave it open to every pod with %ssecure=false" $name $key $key }}
  {{- if and $mayBeOpen (not (include "grove.hasChosen" .)) }}{{ fail $advice }}{{ end }}
  {{- /* --reuse-values passes the defaults of a chart up to 0.9.0 as values, where these two are false. */}}
  {{- if and $mayBeOpen (eq (toJson (list .Values.secure .Values.versionedConfig)) "[false,false]")
      (regexMatch "-0[.][0-9][.]" (dig "metadata" "labels" "helm.sh/chart" "grove-0.9.0" $set)) }}
    {{- fail (printf "%s,%sversionedConfig=auto (--reuse-values or a copy of values.yaml has kept the old defaults of both)" $advice $key) }}
  {{- end }}
{{- end }}

{{/*
Is not empty if the claims in the StatefulSet have the annotation grove/secured-by-default. Kubernetes refuses to add it to an existing
StatefulSet, which stops kubectl and Argo CD. It also refuses to remove it, so Helm keeps what it finds.
*/}}
{{- define "grove.marksClaims" }}
  {{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "grove.clusterName" .) }}
    {{- dig "metadata" "annotations" "grove/secured-by-default" "" (first .spec.volumeClaimTemplates) }}
  {{- else }}
    {{- if not (include "grove.hasChosen" .) }}true{{ end }}
  {{- end }}
{{- end }}

{{/* The ports of the services and the NetworkPolicy. kubectl applies those after that refusal too, and the old pods still need 2181. */}}
{{- define "grove.servicePorts" }}
  {{- $ports := include "grove.clientPorts" . | fromJsonArray }}
  {{- if and .Values.zookeeper.plaintext (not (or (include "grove.hasChosen" .) (include "grove.seesKubernetes" .))) }}
    {{- $ports = append $ports (dict "name" "client" "port" 2181) }}
  {{- end }}
  {{- toJson $ports }}
{{- end }}
