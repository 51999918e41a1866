# A policy for Conftest in Rego v0.
package network

deny[msg] {
	host := input.hosts[_]
	not any([re_match(`^localhost$`, host), glob.match("*.shop.example", ["."], host)])
	msg := sprintf("%q is not our host", [host])
}

violation[{"msg": msg}] {
	not net.cidr_contains("10.0.0.0/8", object.get(input, "address", "10.0.0.1"))
	msg := "the address is public"
}

warn[msg] {
	semver.compare(input.version, "2.0.0") < 0
	msg := sprintf("%v is old", [input.version])
}

deny_role["unknown role"] {
	role := input.role
	not glob.match("{shop,mail}:[!0-9]*", [":"], role)
}
