package lib

web := {"frozen": false}
