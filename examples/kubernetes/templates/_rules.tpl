{{/* The content of the rules' ConfigMap. It refuses files that would not arrive unchanged. */}}
{{- define "grove.ruleFiles" }}
  {{- $advice := "Put the file into the image rulesJob.image, and give the rule its absolute path. A module can also have an address, such as oci://REPOSITORY@sha256:DIGEST" }}
  {{- $size := 0 }}
  {{- $encoded := dict -}}
data:
  {{- range $file, $content := .Values.rules }}
    {{- if not (kindIs "string" $content) }}{{ $content = toPrettyJson $content }}{{ end }}
    {{- /* Helm stores values as JSON, which replaces invalid UTF-8 by U+FFFD. --reuse-values can bring back a file in that state. */}}
    {{- $stored := list $content | toJson | fromJsonArray | first }}
    {{- if or (ne $stored $content) (and (contains "\uFFFD" $content) (regexMatch `[\x00-\x08]` $content)) }}
      {{- fail (printf "rules: %s is not UTF-8 text, and Helm damages binary values. %s" $file $advice) }}
    {{- end }}
    {{- $size = add $size (len $content) }}
    {{- if gt $size 1048576 }}
      {{- fail (printf "rules: with %s, the files exceed the 1 MiB of a ConfigMap. %s" $file $advice) }}
    {{- end }}
    {{- /* JSON does not escape these characters, and YAML refuses or changes them. */}}
    {{- if regexMatch `[\x7f-\x9f\x{fffe}\x{ffff}]` $content }}
      {{- $_ := set $encoded $file (b64enc $content) }}
    {{- else }}
  {{ toJson $file }}: {{ toJson $content }}
    {{- end }}
  {{- end }}
  {{- with $encoded }}
binaryData: {{ toJson . }}
  {{- end }}
{{- end }}
