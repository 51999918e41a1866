package pluginpb

import _ "embed"

// Source is the text of frontend.proto.
//
//go:embed frontend.proto
var Source string
