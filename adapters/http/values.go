package http

import (
	"encoding/json"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/grove-coordination/grove/adapters/internal/jsonsize"
	"github.com/grove-coordination/grove/sdk"
)

// stat has ZooKeeper's names for the fields of a Stat. The owner is a text, because JavaScript rounds numbers of that size.
type stat struct {
	Czxid          int64  `json:"czxid"`
	Mzxid          int64  `json:"mzxid"`
	Ctime          int64  `json:"ctime"`
	Mtime          int64  `json:"mtime"`
	Version        int32  `json:"version"`
	Cversion       int32  `json:"cversion"`
	Aversion       int32  `json:"aversion"`
	EphemeralOwner string `json:"ephemeralOwner"`
	DataLength     int32  `json:"dataLength"`
	NumChildren    int32  `json:"numChildren"`
	Pzxid          int64  `json:"pzxid"`
}

func statOf(s *sdk.Stat) stat {
	return stat{
		s.Czxid, s.Mzxid, s.Ctime, s.Mtime, s.Version, s.Cversion, s.Aversion, sessionID(s.EphemeralOwner),
		s.DataLength, s.NumChildren, s.Pzxid,
	}
}

// sessionID writes the id of a session as ZooKeeper's tools do.
func sessionID(id int64) string { return fmt.Sprintf("%#x", uint64(id)) }

// content is the data of a node in a request: text as data, anything else as data_base64.
type content struct {
	Data   *string `json:"data"`
	Base64 []byte  `json:"data_base64"`
}

// shown is the data of a node in an answer, which has exactly one of these two keys.
type shown struct {
	Data   any `json:"data,omitempty"`
	Base64 any `json:"data_base64,omitempty"`
}

// null is the data of a node that has none, which differs from empty data.
var null = json.RawMessage("null")

// show puts data into an answer: as text if all of it is text, unless the caller wants base64.
func show(data []byte, base64 bool) shown {
	switch {
	case data == nil:
		return shown{Data: null}
	case base64 || !utf8.Valid(data):
		return shown{Base64: data}
	}
	return shown{Data: jsonsize.Text(data)}
}

// bytes is the data in a request. Without data, and with null, the node has no data.
func (c *content) bytes() ([]byte, error) {
	switch {
	case c.Data != nil && c.Base64 != nil:
		return nil, bad("data and data_base64 cannot be used together")
	case c.Data != nil:
		return []byte(*c.Data), nil
	}
	return c.Base64, nil
}

// entry is one entry of an ACL. Perms has the letters of zkCli: c, d, r, w, a.
type entry struct {
	Perms  string `json:"perms"`
	Scheme string `json:"scheme"`
	ID     string `json:"id"`
}

// letters are the permissions in the order in which zkCli writes them.
var letters = []struct {
	letter rune
	perm   sdk.Perm
}{{'c', sdk.PermCreate}, {'d', sdk.PermDelete}, {'r', sdk.PermRead}, {'w', sdk.PermWrite}, {'a', sdk.PermAdmin}}

func entriesOf(acl []sdk.ACL) []entry {
	list := make([]entry, len(acl))
	for i, a := range acl {
		var perms strings.Builder
		for _, l := range letters {
			if a.Perms&l.perm != 0 {
				perms.WriteRune(l.letter)
			}
		}
		list[i] = entry{perms.String(), a.Scheme, a.ID}
	}
	return list
}

// aclOf reads the entries of a request.
func aclOf(list []entry) ([]sdk.ACL, error) {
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
				return nil, bad("acl[%d].perms: %q has other letters than c, d, r, w and a", i, e.Perms)
			}
			acl[i].Perms |= perm
		}
	}
	return acl, nil
}
