package native

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/internal/native/document"
	"github.com/grove-coordination/grove/core/internal/native/expression"
	"github.com/grove-coordination/grove/sdk"
)

// parsesData matches an expression that reads the written data as a value, and not only as text or bytes.
var parsesData = regexp.MustCompile(`(^|[^.\w'"/])(new|params|after\.data)\b`)

// maxSearched limits the bytes that are parsed again to find the line that changes a verdict.
const maxSearched = 4 << 20

type (
	parseFunc = func(data []byte) (any, error)
	judgeFunc = func(write *sdk.Write) (fuel uint64, err error)
)

// compareReaders makes a validator refuse a write whose verdict depends on the program that reads the data.
func (v *validator) compareReaders(r *Rule) {
	if r.Schema == nil && !parsesData.MatchString(r.CEL) &&
		!slices.ContainsFunc(r.Checks, func(c expression.Check) bool { return parsesData.MatchString(c.CEL) }) {
		return
	}
	own, format, parse := v.judge, r.format(), r.parse
	v.judge = func(write *sdk.Write) (uint64, error) {
		c := comparison{validator: v, write: write, parse: parse}
		for i := range write.Ops {
			if err := c.compare(format, i); err != nil {
				return c.fuel, err
			}
		}
		fuel, err := own(write) // last, because the checks that only warn must follow all others
		return c.fuel + fuel, err
	}
}

// comparison judges one write as several readers see it.
type comparison struct {
	*validator
	write *sdk.Write
	parse parseFunc // the format's own
	fuel  uint64
}

// compare returns a refusal if another reader of an operation's data would get another verdict.
func (c *comparison) compare(format document.Format, at int) error {
	op := &c.write.Ops[at]
	refusal := func(reason string) error {
		return &sdk.Rejection{Op: at, Code: sdk.CodeBadArguments, Reason: op.Path + ": " + reason}
	}
	readers, err := format.OtherReaders(op.Data)
	if err != nil {
		return refusal(err.Error())
	}
	var own *error
	for _, read := range readers {
		_, suspects, err := read(op.Data, document.Everywhere)
		if err != nil || len(suspects) == 0 {
			continue
		}
		if own == nil {
			own = new(c.verdict(at, nil, 0))
		}
		other := c.verdict(at, read, document.Everywhere)
		if c.fuel > maxFuel {
			return refusal(fmt.Sprintf("checking it for all readers takes more than %d fuel: %s", maxFuel, suspects[0].Text))
		}
		if (other == nil) == (*own == nil) {
			continue
		}
		slices.SortStableFunc(suspects, func(a, b document.Difference) int { return cmp.Compare(a.Place, b.Place) })
		for searched := 0; len(suspects) > 1 && searched < maxSearched && c.fuel <= maxFuel; searched += len(op.Data) {
			if half := len(suspects) / 2; (c.verdict(at, read, suspects[half-1].Place) == nil) == (other == nil) {
				suspects = suspects[:half]
			} else {
				suspects = suspects[half:]
			}
		}
		line := suspects[0].Text
		if len(suspects) > 1 {
			line += fmt.Sprintf(" (or one of the next %d places of this kind)", len(suspects)-1)
		}
		rejection, _ := errors.AsType[*sdk.Rejection](cmp.Or(*own, other))
		if *own != nil {
			rejection.Reason += "; readers differ on " + line
			return rejection
		}
		return refusal("readers differ on " + line + "; for some, " + strings.TrimPrefix(rejection.Reason, op.Path+": "))
	}
	return nil
}

// verdict judges one operation, with another reader for its new and old data unless that is nil.
func (c *comparison) verdict(at int, read document.Reader, last int64) error {
	alone, op := *c.write, &c.write.Ops[at]
	alone.Ops = alone.Ops[at : at+1]
	parse := func(data []byte) (any, error) {
		value, err := c.parse(data)
		if err == nil && read != nil && (bytes.Equal(data, op.Data) || op.Old != nil && bytes.Equal(data, op.Old.Data)) {
			value, _, err = read(data, last)
		}
		return value, err
	}
	for _, judgeWith := range c.judgesWith {
		fuel, err := judgeWith(parse)(&alone)
		c.fuel += fuel
		if err != nil {
			if rejection, ok := errors.AsType[*sdk.Rejection](err); ok {
				rejection.Op = at
			}
			return err
		}
	}
	return nil
}
