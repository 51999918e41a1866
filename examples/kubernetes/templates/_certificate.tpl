{{/*
The job never changes the Secret with the certificate, and the key of its CA is not kept. So a name that is added to tls.extraNames
needs a new CA, which all clients must get. The chart leaves that decision to the operator. 'helm template' cannot look up the Secret.
*/}}

{{/* The names in tls.extraNames that the existing, generated certificate lacks, as a list in JSON. */}}
{{- define "grove.uncertifiedNames" }}
  {{- $missing := list }}
  {{- if and .Values.tls.extraNames (not (or .Values.tls.existingSecret .Values.tls.issuerRef)) }}
    {{- with lookup "v1" "Secret" .Release.Namespace (print (include "grove.clusterName" .) "-tls") | dig "data" "tls.crt" "" | b64dec }}
      {{- /* Helm cannot parse a certificate. In DER, a name follows its length, and an IPv4 address follows the bytes 87 04. */}}
      {{- $der := regexReplaceAll `(?s)^.*?-----BEGIN CERTIFICATE-----|-----END.*|\s` . "" | b64dec | printf "% x" }}
      {{- range $name := $.Values.tls.extraNames }}
        {{- $bytes := printf "%02x % x" (len $name) $name }}
        {{- if regexMatch `^[0-9]+([.][0-9]+){3}$` $name }}
          {{- $bytes = "87 04" }}
          {{- range splitList "." $name }}{{ $bytes = printf "%s %02x" $bytes (atoi .) }}{{ end }}
        {{- end }}
        {{- if not (contains $bytes $der) }}{{ $missing = append $missing $name }}{{ end }}
      {{- end }}
    {{- end }}
  {{- end }}
  {{- toJson $missing }}
{{- end }}

{{/* Says what to do about names that the certificate lacks. Takes the list: chart, names. */}}
{{- define "grove.certificateAdvice" }}
  {{- $secret := print (include "grove.clusterName" (first .)) "-tls" -}}
tls.extraNames has {{ join ", " (last .) }}, which the existing certificate lacks: to get a new certificate and a new CA, run 'kubectl -n {{ (first .).Release.Namespace }} delete secret {{ $secret }}', upgrade again, and give every client the new ca.crt
{{- end }}

{{/*
Refuses an upgrade that adds a name which the certificate lacks. The job of the previous revision shows which names are new.
Unchanged values must keep working, so NOTES.txt only warns about other names. It also only warns if HTTP has no TLS, because the
names then take effect as http.hosts.
*/}}
{{- define "grove.checkExtraNames" }}
  {{- $added := include "grove.uncertifiedNames" . | fromJsonArray }}
  {{- if and $added .Release.IsUpgrade (or .Values.http.tls (not .Values.http.enabled)) }}
    {{- $previous := list }}
    {{- range (lookup "batch/v1" "Job" .Release.Namespace "").items }}
      {{- $args := (first .spec.template.spec.containers).args | default list }}
      {{- if has (print "--certificate=" (include "grove.clusterName" $) "-tls") $args }}
        {{- $previous = concat $previous (last $args | splitList ",") }}
      {{- end }}
    {{- end }}
    {{- range $previous }}{{ $added = without $added . }}{{ end }}
    {{- if and $previous $added }}{{ fail (include "grove.certificateAdvice" (list . $added)) }}{{ end }}
  {{- end }}
{{- end }}
