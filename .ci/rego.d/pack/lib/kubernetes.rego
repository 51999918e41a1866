# The rules that all checks of the pack share.
package lib.kubernetes

default is_review := false

is_review if input.request.object

object := input.request.object if is_review

object := input if not is_review

name := object.metadata.name

kind := object.kind

workloads := {"Deployment", "StatefulSet", "DaemonSet", "ReplicaSet", "Job"}

pods contains object if kind == "Pod"

pods contains object.spec.template if kind in workloads

pods contains object.spec.jobTemplate.spec.template if kind == "CronJob"

containers contains container if {
	some pod in pods
	some key in ["containers", "initContainers", "ephemeralContainers"]
	some container in pod.spec[key]
}

volumes contains volume if volume := pods[_].spec.volumes[_]

tag(image) := parts[count(parts) - 1] if {
	parts := split(image, ":")
	count(parts) > 1
} else := "latest"

millicores(cpu) := cpu * 1000 if is_number(cpu)

millicores(cpu) := to_number(trim_suffix(cpu, "m")) if endswith(cpu, "m")

millicores(cpu) := to_number(cpu) * 1000 if regex.match(`^[0-9]{1,4}(\.[0-9]{1,3})?$`, cpu)

message(text) := sprintf("%s %s: %s", [kind, name, text])
