package expression

import (
	"archive/zip"
	_ "embed" // for the time zones
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"time"

	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/overloads"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
)

// zoneArchive holds release 2025c of IANA's time zones, which are in the public domain. It is a copy of Go's
// lib/time/zoneinfo.zip. Package time/tzdata would not do, because time.LoadLocation prefers the files of the machine.
//
//go:embed zoneinfo.zip
var zoneArchive string

// zones returns a function for each name of a zone, which loads it once.
var zones = sync.OnceValue(func() map[string]func() (*time.Location, error) {
	archive, err := zip.NewReader(strings.NewReader(zoneArchive), int64(len(zoneArchive)))
	if err != nil {
		panic(err) // the archive is a part of the program
	}
	all := map[string]func() (*time.Location, error){}
	for _, file := range archive.File {
		all[file.Name] = sync.OnceValues(func() (*time.Location, error) {
			data, err := fs.ReadFile(archive, file.Name)
			if err != nil {
				return nil, err
			}
			return time.LoadLocationFromTZData(file.Name, data)
		})
	}
	all[""], all[localZone] = all["UTC"], all["UTC"]
	return all
})

// localZone is Go's name for the zone of the machine. A new rule cannot name it, and elsewhere it is UTC.
const localZone = "Local"

// zonedFunctions are the methods of a timestamp that can take a zone.
var zonedFunctions = []string{
	overloads.TimeGetFullYear, overloads.TimeGetMonth, overloads.TimeGetDayOfYear, overloads.TimeGetDate, overloads.TimeGetDayOfMonth,
	overloads.TimeGetDayOfWeek, overloads.TimeGetHours, overloads.TimeGetMinutes, overloads.TimeGetSeconds, overloads.TimeGetMilliseconds,
}

func isOffset(zone string) bool { return strings.Contains(zone, ":") }

// inZone returns one of the zonedFunctions, with the zones of the archive.
func inZone(function string) operator {
	return func(a, b ref.Val) ref.Val {
		t, isTime := a.(types.Timestamp)
		name, isText := b.(types.String)
		load := zones()[string(name)]
		switch {
		case !isTime || !isText:
			return nil
		case isOffset(string(name)):
			return t.Receive(function, "", []ref.Val{name})
		case load == nil:
			return types.NewErr("unknown time zone %.60s", string(name))
		}
		zone, err := load()
		if err != nil {
			return types.WrapErr(err)
		}
		_, offset := t.In(zone).Zone()
		wall := types.Timestamp{Time: t.UTC().Add(time.Duration(offset) * time.Second)}
		return wall.Receive(function, "", nil)
	}
}

// withFixedOffset returns a timestamp that keeps its offset in a sum, and any other value as it is. If a text has the offset
// of the machine's zone, time.Parse takes that zone, and with it its summer time.
func withFixedOffset(value ref.Val) ref.Val {
	t, isTime := value.(types.Timestamp)
	if !isTime {
		return value
	}
	_, offset := t.Zone()
	return types.Timestamp{Time: t.In(time.FixedZone("", offset))}
}

// ErrZone marks the error of [CheckZones] for a wrong zone.
var ErrZone = errors.New("no time zone that all members know")

// CheckZones refuses an expression that names an unknown time zone, or that of the machine. It leaves other mistakes to
// [Compile].
func CheckZones(text string) error {
	if !slices.ContainsFunc(zonedFunctions, func(name string) bool { return strings.Contains(text, name) }) {
		return nil
	}
	env, err := level4.env()
	if err == nil {
		err = checkTypes(env, text) // limits the size of the tree
	}
	if err != nil {
		return err
	}
	parsed, issues := env.Parse(text)
	if len(issues.Errors()) > 0 {
		return nil
	}
	for _, e := range ast.MatchDescendants(ast.NavigateAST(parsed.NativeRep()), ast.KindMatcher(ast.CallKind)) {
		call := e.AsCall()
		if len(call.Args()) != 1 || !slices.Contains(zonedFunctions, call.FunctionName()) {
			continue
		}
		name, isText := call.Args()[0].AsLiteral().(types.String)
		if isText && !isOffset(string(name)) && (name == localZone || zones()[string(name)] == nil) {
			return fmt.Errorf("%.60q is %w: name one such as UTC, Europe/Berlin or +01:00", string(name), ErrZone)
		}
	}
	return nil
}
