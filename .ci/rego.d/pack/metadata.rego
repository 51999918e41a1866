package main

import data.lib.kubernetes

deny_labels contains kubernetes.message("labels") if {
	count({"app", "team"} - {key | kubernetes.object.metadata.labels[key]}) > 0
}

deny_value contains kubernetes.message("value") if {
	some value in kubernetes.object.metadata.labels
	not regex.match(`^[\w.-]{1,63}$`, value)
}

deny_namespace contains kubernetes.message("namespace") if {
	kubernetes.object.metadata.namespace in {"default", "kube-system"}
}

deny_replicas contains kubernetes.message("replicas") if {
	kubernetes.kind == "Deployment"
	not kubernetes.object.spec.replicas >= 2
}
