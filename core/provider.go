package core

import "github.com/grove-coordination/grove/core/internal/login"

// ErrNoProvider is for Config.VerifyToken to wrap if none of its providers has issued a token. If the client has sent a name
// too, the node then takes the text for a password.
var ErrNoProvider = login.ErrNoProvider
