package sdk

// DenialCounts says whose writes the rules in audit mode would have refused, on all members of a cluster.
type DenialCounts struct {
	Counts []DenialCount `json:"counts"` // sorted by rule and writer

	// The counts are incomplete unless both maps are empty.
	Missing  map[string]string `json:"missing,omitempty"`  // for each member whose counts are missing, the cause
	Overflow map[string]int64  `json:"overflow,omitempty"` // for each rule, the number of writes whose writers found no room
}

// DenialCount counts the writes of one writer that a rule would have refused at one path for one reason.
type DenialCount struct {
	Validator string     `json:"validator"`
	Who       []Identity `json:"who"`
	Frontend  string     `json:"frontend,omitempty"`
	Path      string     `json:"path"`
	Reason    string     `json:"reason"`
	Others    bool       `json:"others,omitempty"` // the count includes other paths and reasons of the writer

	Count int64 `json:"count"`
	First int64 `json:"first"` // milliseconds since the Unix epoch
	Last  int64 `json:"last"`
}
