# A pod that meets the restricted Pod Security Standard. run_pod in clients.sh sets the variables.
{
  apiVersion: "v1",
  kind: "Pod",
  metadata: {name: $name, labels: {run: $name}},
  spec: {
    restartPolicy: "Never",
    terminationGracePeriodSeconds: 1,
    enableServiceLinks: false,
    securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, seccompProfile: {type: "RuntimeDefault"}},
    containers: [{
      name: $name,
      image: $image,
      imagePullPolicy: "Never",
      command: $command,
      resources: {requests: {cpu: "20m"}},
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: ["ALL"]}},
      volumeMounts: [
        {name: "tmp", mountPath: "/tmp"},
        {name: "work", mountPath: $work},
        (select($claim != "") | {name: "volume", mountPath: "/volume"})
      ]
    }],
    volumes: [
      {name: "tmp", emptyDir: {}},
      {name: "work", emptyDir: {}},
      (select($claim != "") | {name: "volume", persistentVolumeClaim: {claimName: $claim}})
    ]
  }
}
