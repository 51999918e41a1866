{{/*
Names and labels. All charts of a release share their templates, so none here has a name that 'helm create grove' uses.
*/}}

{{/* The name of the StatefulSet, with which the names of all other objects begin. The context keeps it, which saves requests. */}}
{{- define "grove.clusterName" }}
  {{- if not (hasKey . "groveClusterName") }}{{ $_ := set . "groveClusterName" (include "grove.chooseName" .) }}{{ end }}
  {{- .groveClusterName }}
{{- end }}

{{- define "grove.chooseName" }}
  {{- $own := .Values.nameOverride | default .Chart.Name | lower | replace "_" "-" }}
  {{- $long := print .Release.Name "-" $own }}
  {{- if .Values.fullnameOverride }}
    {{- .Values.fullnameOverride }}
  {{- else if eq $own .Release.Name }}
    {{- .Release.Name }}
  {{- else if and (not .Values.nameOverride) (or .Chart.IsRoot (include "grove.runsUnderReleaseName" .)) }}
    {{- .Release.Name }}
  {{- else if gt (len $long) 40 }}
    {{- /* The hash keeps two aliases apart. */}}
    {{- trunc 31 $long | trimSuffix "-" }}-{{ sha256sum $long | trunc 8 }}
  {{- else }}
    {{- $long }}
  {{- end }}
{{- end }}

{{/* Is not empty if Helm upgrades a dependency whose cluster has the name of the release. It may lack the label helm.sh/chart. */}}
{{- define "grove.runsUnderReleaseName" }}
  {{- if .Release.IsUpgrade }}
    {{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
    {{- $chart := dig "metadata" "labels" "helm.sh/chart" "" $set }}
    {{- if and (eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $set) .Release.Name)
        (eq (dig "spec" "serviceName" "" $set) (print .Release.Name "-servers"))
        (eq (first $set.spec.template.spec.containers).name "grove")
        (or (not $chart) (regexMatch (print "^" .Chart.Name "-[0-9]+[.]") $chart)) }}true{{ end }}
  {{- end }}
{{- end }}

{{/*
The labels that select the members. Kubernetes cannot change them, so a cluster with the name of its release has only one label.
That label has the cluster's name and not the chart's, or a release called grove would select the members of all others.
*/}}
{{- define "grove.selector" }}
  {{- $name := include "grove.clusterName" . -}}
{app.kubernetes.io/name: {{ quote $name }}
  {{- if ne $name .Release.Name }}, app.kubernetes.io/instance: {{ quote .Release.Name }}, app.kubernetes.io/component: member{{ end -}}
}
{{- end }}

{{/* The labels of a component, as a map in JSON. Takes the list: chart, component. */}}
{{- define "grove.componentLabels" }}
  {{- $ := first . }}
  {{- dict "app.kubernetes.io/name" (include "grove.clusterName" $) "app.kubernetes.io/instance" $.Release.Name
      "app.kubernetes.io/component" (last .) | toJson }}
{{- end }}

{{/* The labels of an object. Takes the list: chart, component. */}}
{{- define "grove.objectLabels" }}
  {{- $ := first . }}
  {{- $chart := print $.Chart.Name "-" $.Chart.Version | replace "+" "_" | trunc 63 | trimAll "-_." }}
  {{- $helm := dict "app.kubernetes.io/managed-by" $.Release.Service "helm.sh/chart" $chart }}
  {{- merge $helm (include "grove.componentLabels" . | fromJson) ($.Values.commonLabels | default dict) | toYaml }}
{{- end }}

{{/* The name and the labels of an object. Takes the list: chart, component, end of the name. */}}
{{- define "grove.metadata" -}}
name: {{ print (include "grove.clusterName" (first .)) (last .) | quote }}
labels:
  {{- include "grove.objectLabels" (initial .) | nindent 2 }}
{{- end }}

{{/*
The labels of a pod. Takes the list: chart, component. They lack the chart's version, whose change alone must restart no member.
The pods of jobs also lack the name, which may be the whole selector of the members.
Members with the name of the release lack the instance: with both labels, the service of an application of that name would select them.
*/}}
{{- define "grove.labelsOfPod" }}
  {{- $labels := merge (include "grove.componentLabels" . | fromJson) ((first .).Values.podLabels | default dict) ((first .).Values.commonLabels | default dict) }}
  {{- if ne (last .) "member" }}
    {{- $labels = omit $labels "app.kubernetes.io/name" }}
    {{- if ((first .).Values.networkPolicy).enabled }}{{ $_ := set $labels "grove-job" (include "grove.clusterName" (first .)) }}{{ end }}
  {{- else if eq (include "grove.clusterName" (first .)) (first .).Release.Name }}
    {{- $labels = omit $labels "app.kubernetes.io/instance" }}
  {{- end }}
  {{- toYaml $labels }}
{{- end }}
