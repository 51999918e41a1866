package jsonop

import (
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// Zxid is the JSON text of a zxid in a check, or "" without the key. Unlike other values it must not be null, which is what
// a script gets from a failed request: the check would then pass.
type Zxid string

// UnmarshalJSON implements json.Unmarshaler.
func (z *Zxid) UnmarshalJSON(text []byte) error {
	*z = Zxid(text)
	return nil
}

// Parse accepts a number, or a string with the hexadecimal form that the commands print.
func (z Zxid) Parse() (int64, error) {
	if digits, isHex := strings.CutPrefix(string(z), `"0x`); isHex {
		zxid, err := strconv.ParseUint(strings.TrimSuffix(digits, `"`), 16, 63)
		return int64(zxid), err
	}
	return strconv.ParseInt(string(z), 10, 64)
}

// condition has the keys of an exact check. A check has at most one of them, or a version.
type condition struct {
	Mzxid  Zxid `json:"mzxid"`
	Absent bool `json:"absent"`
	Since  Zxid `json:"unchanged_since"`
	Token  Zxid `json:"token"`
}

// apply turns a check of the version into the exact check that the condition asks for, if any.
func (c *condition) apply(op *sdk.Op, hasVersion bool) error {
	const onlyOne = "a check has only one of version, mzxid, absent, unchanged_since and token"
	switch {
	case *c == condition{}:
		return nil
	case op.Kind != sdk.OpCheck:
		return invalidAt(op.Path, "mzxid, absent, unchanged_since and token are for a check in a multi")
	case hasVersion:
		return invalidAt(op.Path, onlyOne)
	}
	set := func(kind sdk.OpKind, key string, text Zxid) error {
		zxid, err := text.Parse()
		if err != nil {
			return invalid("%s must be a whole number", key)
		}
		op.Kind, op.Zxid = kind, zxid
		return nil
	}
	switch *c {
	case condition{Absent: true}:
		op.Kind = sdk.OpCheckAbsent
		return nil
	case condition{Mzxid: c.Mzxid}:
		return set(sdk.OpCheckZxid, "mzxid", c.Mzxid)
	case condition{Since: c.Since}:
		return set(sdk.OpCheckBelow, "unchanged_since", c.Since)
	case condition{Token: c.Token}: // the holder's node exists and is no newer than the token, whatever data it has by now
		return set(sdk.OpCheckBelow, "token", c.Token)
	}
	return invalidAt(op.Path, onlyOne)
}
