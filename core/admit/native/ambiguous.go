package native

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/admit/native/document"
	"github.com/grove-coordination/grove/core/admit/native/expression"
	"github.com/grove-coordination/grove/sdk"
)

// parsesData matches an expression that reads the written data as a value, and not only as text or bytes.
var parsesData = regexp.MustCompile(`(^|[^.\w'"/])(new|params|after\.data)\b`)

// maxSearched limits the fuel for finding the line that changes a verdict.
const maxSearched = 10_000_000

type (
	parseFunc = func(data []byte) (any, error)
	judgeFunc = func(write *sdk.Write) (fuel uint64, err error)
)

// compareReaders makes a validator refuse a write whose verdict depends on the program that reads the data.
func (v *validator) compareReaders(r *Rule) {
	if r.Schema != nil || parsesData.MatchString(r.CEL) ||
		slices.ContainsFunc(r.Checks, func(c expression.Check) bool { return parsesData.MatchString(c.CEL) }) {
		v.format, v.parse = r.format(), r.parse
	}
}

// reading is a write as one kind of program sees it. It lists the operations whose data that program reads differently.
type reading []readOp

type readOp struct {
	document.Reader
	at int
}

func (r reading) places() (count int) {
	for _, op := range r {
		count += len(op.Places)
	}
	return count
}

func (r reading) equal(other reading) bool {
	return slices.EqualFunc(r, other, func(a, b readOp) bool { return a.at == b.at && slices.Equal(a.Places, b.Places) })
}

// comparison judges one write as several readers see it.
type comparison struct {
	*validator
	write *sdk.Write
	fuel  uint64
	err   error // why the comparison has stopped
}

// compare judges the whole write once for each reading, and refuses it unless all of them pass.
func (c *comparison) compare(ctx context.Context) error {
	readings, err := c.readings(ctx)
	if err != nil {
		return err
	}
	var accepted reading
	var refused bool // by the format's own parser
	for i, r := range readings {
		if slices.ContainsFunc(readings[:i], r.equal) || r == nil {
			continue
		}
		other := c.verdict(ctx, r, r.places())
		if other == nil {
			accepted = r
		} else if !refused {
			refused = c.verdict(ctx, nil, 0) != nil
		}
		switch rejection, _ := errors.AsType[*sdk.Rejection](other); {
		case ctx.Err() != nil:
			return ctx.Err()
		case c.err != nil:
			return c.refusal(r[0].at, c.err.Error()+": "+r[0].Describe(r[0].Places[0]))
		case other != nil && !refused:
			reason := strings.TrimPrefix(rejection.Reason, c.write.Ops[rejection.Op].Path+": ")
			return c.refusal(rejection.Op, c.search(ctx, r, false, rejection.Op)+"; for some, "+reason)
		}
	}
	fuel, err := c.judge(c.write) // last, because the checks that only warn must follow all others
	if rejection, ok := errors.AsType[*sdk.Rejection](err); ok && accepted != nil {
		rejection.Reason += "; " + c.search(ctx, accepted, true, rejection.Op)
	}
	c.fuel += fuel
	return err
}

func (c *comparison) refusal(at int, reason string) error {
	return &sdk.Rejection{Op: at, Code: sdk.CodeBadArguments, Reason: c.write.Ops[at].Path + ": " + reason}
}

// readings joins the first readers of all operations, the second readers, and so on.
func (c *comparison) readings(ctx context.Context) (all []reading, err error) {
	survey := document.Survey{Format: c.format}
	for at := range c.write.Ops {
		readers, err := survey.OtherReaders(c.write.Ops[at].Data)
		if err != nil {
			return nil, c.refusal(at, err.Error())
		}
		for i, reader := range readers {
			if i == len(all) {
				all = append(all, nil)
			}
			if len(reader.Places) > 0 {
				all[i] = append(all[i], readOp{reader, at})
			}
		}
		if readers != nil && ctx.Err() != nil {
			return nil, ctx.Err()
		}
	}
	return all, nil
}

// search names the place at which a reading changes the verdict about an operation.
func (c *comparison) search(ctx context.Context, r reading, accepts bool, at int) string {
	first, end := 0, r.places()
	for limit := c.fuel + maxSearched; end-first > 1 && c.fuel < limit; {
		half := (first + end) / 2
		if err := c.verdict(ctx, r, half); c.err != nil {
			break
		} else if (err == nil) == accepts {
			end = half
		} else {
			first = half
		}
	}
	more := end - first - 1
	for ; first >= len(r[0].Places); r = r[1:] {
		first -= len(r[0].Places)
	}
	line := r[0].Describe(r[0].Places[first])
	if r[0].at != at {
		line = c.write.Ops[r[0].at].Path + ", " + line
	}
	if more > 0 {
		line += fmt.Sprintf(" (or one of the next %d places of this kind)", more)
	}
	return "readers differ on " + line
}

// verdict judges the write, and follows a reading in its first count places.
func (c *comparison) verdict(ctx context.Context, r reading, count int) error {
	parsers := map[[sha256.Size]byte]parseFunc{} // by the hash of the new or old data
	for ; count > 0; r = r[1:] {
		reader, op, last := r[0], &c.write.Ops[r[0].at], int64(document.Everywhere)
		if count < len(reader.Places) {
			last = reader.Places[count-1]
		}
		count -= len(reader.Places)
		parse := func(data []byte) (any, error) { return reader.Read(data, last) }
		parsers[sha256.Sum256(op.Data)] = parse
		if op.Old != nil {
			if old := sha256.Sum256(op.Old.Data); parsers[old] == nil {
				parsers[old] = parse
			}
		}
	}
	parse := func(data []byte) (any, error) {
		c.fuel += uint64(len(data))
		c.err = ctx.Err()
		if c.fuel > maxFuel {
			c.err = fmt.Errorf("checking it for all readers takes more than %d fuel", maxFuel)
		}
		if c.err != nil {
			return nil, c.err
		}
		if other := parsers[sha256.Sum256(data)]; other != nil {
			return other(data)
		}
		return c.parse(data)
	}
	for _, judgeWith := range c.judgesWith {
		fuel, err := judgeWith(parse)(c.write)
		c.fuel += fuel
		if err != nil {
			return err
		}
	}
	return nil
}
