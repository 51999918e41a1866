package txn

import (
	"errors"

	"github.com/grove-coordination/grove/core/base/varint"
	"github.com/grove-coordination/grove/sdk"
)

// Errors of Decode.
var (
	// ErrFormat is returned when the bytes are not one whole record: cut short, too long, or not as Append writes it.
	ErrFormat = errors.New("the record of a transaction is damaged")
	// ErrVersion is returned when the record was written by a version of Grove that this one does not know.
	ErrVersion = errors.New("the record of a transaction has an unknown version")
)

// reader reads one record. Decode looks at its error once, at the end; Count bounds the loops.
type reader struct {
	varint.Reader

	identities *lastList[sdk.Identity] // nil without a Decoder
	acl        *lastList[sdk.ACL]      // likewise
}
