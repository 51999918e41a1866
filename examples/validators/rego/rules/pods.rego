# A policy for Conftest in Rego v1, followed by its library.
package main

import data.lib.images

deny contains msg if {
	some container in input.containers
	not images.pinned(container.image)
	msg := sprintf("pin the version of %s", [container.image])
}

deny_unnamed contains "the name must have 3 to 20 letters" if not named

named if regex.match(`^\w{3,20}$`, input.name)

violation_privileged contains {"msg": "must not be privileged"} if input.privileged == true

deny_mode contains msg if {
	bits.and(input.mode, 2) != 0
	msg := "the file is writable by all"
}

exception contains ["privileged"] if input.name == "agent"

warn_memory contains "needs much memory" if units.parse_bytes(input.memory) > units.parse_bytes("1Gi")

tier := "small" if input.small

tier := "large" if input.large

warn_tier contains "is large" if tier == "large"

package lib.images

pinned(image) if regex.match(`(?i):v?\d+\.\d+\b`, image)
