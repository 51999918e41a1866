// Package python embeds the Python library for frontends, and the code that reads its
// messages. "grove frontend new" copies these files into a new frontend. None of them runs in the Go program.
package python

import "embed"

// Files are grove_frontend.py, and frontend.binpb, which describes the messages of package pluginpb to it.
//
//go:embed grove_frontend.py frontend.binpb
var Files embed.FS
