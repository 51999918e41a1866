# The name limits means another package here than in max.rego.
package main

import data.lib.test.limits
import data.lib.test.limits.exceeds

deny contains "min" if not exceeds(input.min) == false

warn contains "least" if input.min < limits.most
