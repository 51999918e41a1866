{{- if and (include "grove.isEnabled" .) .Values.rescue }}
# Saves the volume of a stopped member among the backups.
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "grove.metadata" (list . "rescue" "-rescue") | nindent 2 }}
spec:
  backoffLimit: 0
  template:
    metadata:
      labels:
        {{- include "grove.labelsOfPod" (list . "rescue") | nindent 8 }}
    spec:
      automountServiceAccountToken: false
      restartPolicy: Never
      {{- include "grove.pod" . | nindent 6 }}
      containers:
        - name: rescue
          {{- include "grove.jobContainer" . | nindent 10 }}
          {{- with include "grove.dataEnv" . | fromJsonArray }}
          env: {{ toJson . }}
          {{- end }}
          args:
            - backup
            - save
            - /backups/{{ dateInZone "2006-01-02T150405" now "UTC" }}Z.grove
            - --data=/var/lib/grove
          volumeMounts:
            - {name: backups, mountPath: /backups}
            - {name: data, mountPath: /var/lib/grove}
            {{- include "grove.items" (list .Values.extraVolumeMounts 12) }}
      volumes:
        - {name: backups, persistentVolumeClaim: {claimName: {{ include "grove.backupClaim" . }}}}
        - {name: data, persistentVolumeClaim: {claimName: data-{{ .Values.rescue }}}}
        {{- include "grove.items" (list .Values.extraVolumes 8) }}
{{- end }}
