package resume

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/base64"
	"slices"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/sdk"
)

// ListReadable holds the read lock, so a page ends after pageBytes. A visited node counts its path and pageNodeBytes.
const (
	pageBytes     = 256 << 10
	pageNodeBytes = 256
)

// ListReadable returns one page of the topmost nodes below root that a client may read, in the form that package watchext
// describes. The caller holds the state.
func ListReadable(state *fsm.State, who []sdk.Identity, root, cursor string) sdk.Result {
	var paths []string
	parent, after := decodeCursor(root, cursor)
	more := mayReadBelow(state, who, root)
	for spent := 0; more && spent < pageBytes; spent += pageNodeBytes + len(parent) + len(after) {
		names := state.Tree.Children(parent)
		next, found := slices.BinarySearch(names, after)
		if found {
			next++
		}
		if next == len(names) {
			more = parent != root
			parent, after = sdk.SplitPath(parent)
			continue
		}
		after = names[next]
		path := sdk.JoinPath(parent, after)
		_, acl, stat, _ := state.Tree.Get(path)
		if state.Accounts.Permits(acl, who, path, sdk.PermRead) {
			paths = append(paths, path)
		} else if stat.NumChildren > 0 && mayReadBelow(state, who, path) {
			parent, after = path, ""
		}
	}
	results := []sdk.OpResult{{Kind: sdk.OpGetChildren, Children: paths}, {Kind: sdk.OpGetData}}
	if more {
		results[1].Data = encodeCursor(root, parent, after)
	}
	return sdk.Result{Multi: results}
}

// mayReadBelow returns false if roles hide a whole subtree from a client.
func mayReadBelow(state *fsm.State, who []sdk.Identity, path string) bool {
	most, _ := state.Accounts.Rights(who, path)
	return most&sdk.PermRead != 0 || state.Accounts.LeadsTo(who, path)
}

// cursorCipher encrypts cursors, because a page can end at a node whose name the client must not learn.
var cursorCipher = sync.OnceValue(func() cipher.AEAD {
	key := make([]byte, 32)
	_, _ = rand.Read(key)                          // never fails
	block, _ := aes.NewCipher(key)                 // fails only for another length of the key
	aead, _ := cipher.NewGCMWithRandomNonce(block) // fails only for another cipher
	return aead
})

// encodeCursor returns the cursor for a search below root that continues with the children of parent after a name.
func encodeCursor(root, parent, after string) []byte {
	return base64.RawURLEncoding.AppendEncode(nil, cursorCipher().Seal(nil, nil, []byte(after+"/"+parent), []byte(root)))
}

// decodeCursor returns the arguments of encodeCursor. The cursor of another process or root starts the search again.
func decodeCursor(root, cursor string) (parent, after string) {
	sealed, _ := base64.RawURLEncoding.DecodeString(cursor) // Open refuses a damaged cursor
	plain, err := cursorCipher().Open(nil, nil, sealed, []byte(root))
	if err != nil {
		return root, ""
	}
	after, parent, _ = strings.Cut(string(plain), "/")
	return parent, after
}
