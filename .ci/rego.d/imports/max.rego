package main

import data.lib.prod.limits

deny contains "max" if limits.exceeds(input.max)

warn contains "most" if not input.max == limits.most
