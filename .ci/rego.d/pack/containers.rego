package main

import data.lib.kubernetes

deny_latest contains kubernetes.message("latest") if {
	some container in kubernetes.containers
	kubernetes.tag(container.image) == "latest"
}

deny_registry contains kubernetes.message("registry") if {
	some container in kubernetes.containers
	not startswith(container.image, "registry.example.com/")
}

deny_name contains kubernetes.message("name") if {
	some container in kubernetes.containers
	not regex.match(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`, container.name)
}

deny_privileged contains kubernetes.message("privileged") if {
	some container in kubernetes.containers
	container.securityContext.privileged == true
}

deny_escalation contains kubernetes.message("escalation") if {
	some container in kubernetes.containers
	container.securityContext.allowPrivilegeEscalation
}

deny_root contains kubernetes.message("root") if {
	some container in kubernetes.containers
	container.securityContext.runAsUser < 1000
}

deny_drop contains kubernetes.message("drop") if {
	some container in kubernetes.containers
	not "ALL" in container.securityContext.capabilities.drop
}

deny_add contains kubernetes.message("add") if {
	some container in kubernetes.containers
	some capability in container.securityContext.capabilities.add
	not capability in {"NET_BIND_SERVICE"}
}

deny_mount contains kubernetes.message("mount") if {
	some container in kubernetes.containers
	container.securityContext.procMount != "Default"
}

deny_memory contains kubernetes.message("memory") if {
	some container in kubernetes.containers
	not container.resources.limits.memory
}

deny_bytes contains kubernetes.message("bytes") if {
	some container in kubernetes.containers
	units.parse_bytes(container.resources.limits.memory) > units.parse_bytes("4Gi")
}

deny_cpu contains kubernetes.message("cpu") if {
	some container in kubernetes.containers
	kubernetes.millicores(container.resources.limits.cpu) > 4000
}

deny_port contains kubernetes.message("port") if {
	some container in kubernetes.containers
	container.ports[_].containerPort < 1024
}

deny_hostport contains kubernetes.message("hostport") if {
	some container in kubernetes.containers
	some port in container.ports
	port.hostPort
}

deny_secret contains kubernetes.message("secret") if {
	some container in kubernetes.containers
	some variable in container.env
	regex.match(`(?i)password|token`, variable.name)
	variable.value
}

deny_probe contains kubernetes.message("probe") if {
	some container in kubernetes.containers
	count([probe | some probe in ["readinessProbe", "livenessProbe"]; container[probe]]) == 0
}
