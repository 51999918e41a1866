package main

import data.lib.kubernetes

deny_network contains kubernetes.message("network") if {
	some pod in kubernetes.pods
	pod.spec.hostNetwork
}

deny_pid contains kubernetes.message("pid") if {
	some pod in kubernetes.pods
	pod.spec.hostPID
}

deny_ipc contains kubernetes.message("ipc") if {
	some pod in kubernetes.pods
	pod.spec.hostIPC
}

deny_account contains kubernetes.message("account") if {
	some pod in kubernetes.pods
	object.get(pod.spec, "serviceAccountName", "default") == "default"
}

deny_sysctl contains kubernetes.message("sysctl") if {
	some pod in kubernetes.pods
	some sysctl in pod.spec.securityContext.sysctls
	not startswith(sysctl.name, "net.")
}

deny_hostpath contains kubernetes.message("hostpath") if {
	some volume in kubernetes.volumes
	volume.hostPath
}

deny_volume contains kubernetes.message("volume") if {
	some volume in kubernetes.volumes
	count(object.keys(volume) - {"name", "emptyDir", "configMap", "secret"}) > 0
}
