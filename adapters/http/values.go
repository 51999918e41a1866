package http

import (
	"encoding/json"
	"fmt"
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
