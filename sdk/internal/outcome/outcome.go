// Package outcome declares the error that sdk/client and sdk/access share, so that the server need not import the client.
package outcome

import "errors"

// ErrUnknown is client.ErrUnknownOutcome.
var ErrUnknown = errors.New("the outcome is unknown")
