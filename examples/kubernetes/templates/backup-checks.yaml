{{- /* Refuses values that endanger the backups or a restore. */}}
{{- if include "grove.isEnabled" . }}
{{- $name := include "grove.clusterName" . }}
{{- $backup := .Values.backup }}
{{- $bucket := $backup.bucket | default dict }}
{{- if and $backup.enabled (include "grove.savesToBucket" .) }}
  {{- if lt (int $backup.keep) 2 }}
    {{- fail "backup.keep must be at least 2 for a bucket, so that a new backup never replaces all earlier backups" }}
  {{- end }}
  {{- /* The charts of a release share .Release, so each alias marks its prefixes there. */}}
  {{- range $key := list "nightly" "continuous" }}
    {{- with $url := get $bucket $key }}
      {{- $mark := print "grove/" ($bucket.endpoint | default "") (trimSuffix "/" $url) }}
      {{- $writer := printf "backup.bucket.%s of %s" $key $name }}
      {{- with get $.Release $mark }}{{ fail (printf "%s and %s both write to %s: give each its own prefix" . $writer $url) }}{{ end }}
      {{- $_ := set $.Release $mark $writer }}
    {{- end }}
  {{- end }}
{{- end }}
{{- range $key := list "restoreUntil" "restoreCluster" }}
  {{- if and (get $.Values $key) (not $.Values.restore) }}
    {{- fail (print $key " needs restore: give both with --set, and neither in an upgrade") }}
  {{- end }}
{{- end }}
{{- if and .Values.restoreUntil .Values.restoreKeepLeases }}
  {{- fail "restoreKeepLeases needs every write, and restoreUntil omits the later writes: set only one" }}
{{- end }}
{{- if and .Values.restore .Release.IsInstall }}
  {{- range untilStep 1 5 1 }}
    {{- with lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-%d" $name .) }}
      {{- fail (printf "the claim %s still exists, so the old cluster could serve beside the restored cluster: delete the claims data-%s-0 to data-%s-4 first" .metadata.name $name $name) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- if and .Release.IsUpgrade (not (dig "spec" "replicas" 0 (lookup "apps/v1" "StatefulSet" .Release.Namespace $name))) }}
  {{- $job := lookup "batch/v1" "Job" .Release.Namespace (print $name "-restore") }}
  {{- if and $job (not (dig "status" "succeeded" 0 $job)) }}
    {{- fail (printf "the job %s-restore has not succeeded, so the members would start empty: wait for the job, or read its log and repeat the restore" $name) }}
  {{- end }}
{{- end }}
{{- end }}
