package http

import (
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// query has the parameters in the address of a request.
type query struct{ url.Values }

// read parses a query. It refuses other names than these, and a name that is repeated.
func (q *query) read(text string, names []string) (err error) {
	if q.Values, err = url.ParseQuery(text); err != nil {
		return bad("the query of the address cannot be read: %v", err)
	}
	for name, values := range q.Values {
		switch {
		case len(names) == 0:
			return bad("the parameter %q is not known here; this request has no parameters in its address", name)
		case !slices.Contains(names, name):
			return bad("the parameter %q is not known here; known are: %s", name, strings.Join(names, ", "))
		case len(values) > 1 && name != "pattern":
			return bad("the parameter %q appears %d times", name, len(values))
		}
	}
	_, err = q.flag("sync")
	return err
}

// flag reads a parameter that is true or false; without it, false.
func (q query) flag(name string) (bool, error) {
	value := q.Get(name)
	if q.Has(name) && value != "true" && value != "false" {
		return false, bad("%s: %q is neither true nor false", name, value)
	}
	return value == "true", nil
}

// required reads a parameter that must be there, and must not be empty.
func (q query) required(name string) (string, error) {
	if !q.Has(name) {
		return "", bad("the parameter %s is missing", name)
	}
	return q.optional(name)
}

// optional reads a parameter that may be left out. It refuses an empty one, which a script sends for an unset variable.
func (q query) optional(name string) (string, error) {
	if q.Has(name) && q.Get(name) == "" {
		return "", bad("the parameter %s is empty", name)
	}
	return q.Get(name), nil
}

func validPath(path string) error {
	if err := sdk.ValidatePath(path); err != nil {
		return bad("%v", err)
	}
	return nil
}

// number reads a parameter that is a number from least to most; without it, the number is initial.
func (q query) number(name string, initial, least, most int64) (int64, error) {
	if !q.Has(name) {
		return initial, nil
	}
	digits, base := q.Get(name), 10
	if rest, ok := strings.CutPrefix(digits, "0x"); ok { // as the commands and the logs print a zxid
		digits, base = rest, 16
	}
	n, err := strconv.ParseInt(digits, base, 64)
	if err != nil || n < least || n > most {
		return 0, bad("%s: %q is not a number from %d to %d", name, q.Get(name), least, most)
	}
	return n, nil
}

// version reads a parameter that is a version; without it, sdk.AnyVersion. After 2^31 writes, a version is negative.
func (q query) version(name string) (int32, error) {
	version, err := q.number(name, int64(sdk.AnyVersion), math.MinInt32, math.MaxInt32)
	return int32(version), err
}
