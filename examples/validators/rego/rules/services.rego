# A policy that reads the write, the old value and other nodes.
package main

deny contains "grows too fast" if input.replicas > grove.old().replicas + grove.params().step

pool := sprintf("/shop/pools/%s", [input.pool])

deny contains sprintf("choose a pool from %v", [grove.childrenAfter("/shop/pools")]) if {
	input.pool
	not grove.existsAfter(pool)
}

deny contains "the pool is too small" if input.replicas > grove.getAfter(pool).size

deny contains "must not be ephemeral" if grove.write().ephemeral

deny contains sprintf("only the deployer may delete %s", [grove.write().path]) if {
	grove.operation() == "delete"
	not "ip:10.0.0.1" in grove.write().identities
}

deny contains sprintf("the service %s uses this pool", [name]) if {
	grove.operation() == "delete"
	not grove.existsAfter(grove.write().path)
	some name in grove.childrenAfter("/shop/services")
	grove.write().path == sprintf("/shop/pools/%s", [grove.getAfter(sprintf("/shop/services/%s", [name])).pool])
}
