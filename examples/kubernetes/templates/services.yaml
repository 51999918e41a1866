{{- $ports := include "grove.clientPorts" . | fromJsonArray -}}
# The address for clients. Only servers that serve clients are behind it.
apiVersion: v1
kind: Service
metadata:
  name: {{ quote .Release.Name }}
  labels: {{ include "grove.selector" . }}
spec:
  selector: {{ include "grove.selector" . }}
  ports:
    {{- range $ports }}
    - {name: {{ .name }}, port: {{ .port }}}
    {{- end }}
---
# The names of the single servers. They need each other's names before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-servers
  labels: {{ include "grove.selector" . }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ include "grove.selector" . }}
  ports:
    {{- range $ports }}
    - {name: {{ .name }}, port: {{ .port }}}
    {{- end }}
    - {name: peer, port: 2888}
    - {name: admin, port: 9180}
