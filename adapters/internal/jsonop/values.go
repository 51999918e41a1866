package jsonop

import (
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// Content is the data of a node in a request: text as data, anything else as data_base64.
type Content struct {
	Data   *string `json:"data"`
	Base64 []byte  `json:"data_base64"`
}

// Bytes returns the data in a request. Without data, and with null, the node has no data.
func (c *Content) Bytes() ([]byte, error) {
	switch {
	case c.Data != nil && c.Base64 != nil:
		return nil, invalid("data and data_base64 cannot be used together")
	case c.Data != nil:
		return []byte(*c.Data), nil
	}
	return c.Base64, nil
}

// Entry is one entry of an ACL. Perms has the letters of zkCli: c, d, r, w, a.
type Entry struct {
	Perms  string `json:"perms"`
	Scheme string `json:"scheme"`
	ID     string `json:"id"`
}

// letters are the permissions in the order in which zkCli writes them.
var letters = []struct {
	letter rune
	perm   sdk.Perm
}{{'c', sdk.PermCreate}, {'d', sdk.PermDelete}, {'r', sdk.PermRead}, {'w', sdk.PermWrite}, {'a', sdk.PermAdmin}}

// Entries returns the entries of an ACL.
func Entries(acl []sdk.ACL) []Entry {
	list := make([]Entry, len(acl))
	for i, a := range acl {
		var perms strings.Builder
		for _, l := range letters {
			if a.Perms&l.perm != 0 {
				perms.WriteRune(l.letter)
			}
		}
		list[i] = Entry{perms.String(), a.Scheme, a.ID}
	}
	return list
}

// ParseACL reads the entries of a request.
func ParseACL(list []Entry) ([]sdk.ACL, error) {
	acl := make([]sdk.ACL, len(list))
	for i, e := range list {
		acl[i].Identity = sdk.Identity{Scheme: e.Scheme, ID: e.ID}
		for _, letter := range e.Perms {
			perm := sdk.Perm(0)
			for _, l := range letters {
				if l.letter == letter {
					perm = l.perm
				}
			}
			if perm == 0 {
				return nil, invalid("acl[%d].perms: %q has other letters than c, d, r, w and a", i, e.Perms)
			}
			acl[i].Perms |= perm
		}
	}
	return acl, nil
}

// ParseLease reads the id of a lease.
func ParseLease(text string) (int64, error) {
	id, err := strconv.ParseInt(text, 10, 64)
	if err != nil || id <= 0 {
		return 0, invalid("lease: %q is not the id of a lease; POST /v1/lease grants one", text)
	}
	return id, nil
}

// parseAttachment reads the lease of a put. Without one, the node stays attached as it is.
func parseAttachment(text *string) (int64, error) {
	switch {
	case text == nil:
		return sdk.KeepLease, nil
	case *text == "none":
		return 0, nil
	}
	return ParseLease(*text)
}
