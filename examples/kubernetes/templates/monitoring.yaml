{{- /* The alerts group the servers by job, so each cluster has its own. */}}
{{- $job := print .Release.Namespace "/" .Release.Name }}
{{- if .Values.monitoring.serviceMonitor -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ quote .Release.Name }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  selector:
    matchLabels: {{ include "grove.selector" . }}
  endpoints:
    # Only the service of the single servers has this port. It also lists those that are not ready.
    - port: admin
      path: /metrics
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ quote $job }}}
{{- end }}
{{- if .Values.monitoring.alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ quote .Release.Name }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  {{- .Files.Get "alerts.yaml" | replace `job="grove"` (printf "job=%q" $job)
    | replace "'journalctl -u grove', and start it with 'systemctl start grove'" "'kubectl logs {{ $labels.pod }}', and at 'kubectl describe pod {{ $labels.pod }}'"
    | fromYaml | toYaml | nindent 2 }}
{{- end }}
