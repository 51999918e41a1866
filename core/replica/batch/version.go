package batch

import "errors"

// ErrNewerVersion means that a record or a snapshot has a format that this release does not know.
var ErrNewerVersion = errors.New("a newer version of Grove wrote it: start that version with this data folder")
