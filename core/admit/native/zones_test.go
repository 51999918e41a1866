package native

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/admit/native/expression"
)

// oddZone is a zone file for five hours east of UTC, and six in summer.
func oddZone() []byte {
	block := "TZif2" + strings.Repeat("\x00", 31) + "\x00\x00\x00\x01\x00\x00\x00\x04" + "\x00\x00\x46\x50\x00\x00ODD\x00"
	return []byte(block + block + "\nODD-5SUM,M3.5.0,M10.5.0\n")
}

func TestTheZonesOfTheMachineChangeNoVerdict(t *testing.T) {
	folder := t.TempDir()
	for _, name := range []string{"Japan", "Odd"} {
		if err := os.WriteFile(filepath.Join(folder, name), oddZone(), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("ZONEINFO", folder)
	odd, err := time.LoadLocationFromTZData("Odd", oddZone())
	if err != nil {
		t.Fatal(err)
	}
	defer func(own *time.Location) { time.Local = own }(time.Local)
	time.Local = odd

	write := create(`{"at": "2020-01-01T02:00:00+05:00", "zone": "Local"}`)
	for _, text := range []string{
		`timestamp(new.at).getHours("Japan") == 6`,
		`dyn(timestamp(new.at)).getFullYear("Japan") == 2020 && timestamp(new.at).getFullYear("Europe/Berlin") == 2019`,
		`(timestamp(new.at) + duration("4800h")).getHours("Europe/Berlin") == 23`,
		`timestamp(new.at).getHours(new.zone) == 21 && timestamp(new.at).getHours() == 21`,
		`timestamp(new.at).getMinutes("-01:15") == 45`,
		`string(timestamp(new.at) + duration("4800h")).endsWith("+05:00")`,
		`string(timestamp(new.at) - duration("4800h")).endsWith("+05:00")`,
	} {
		got := verdict(t, Rule{CEL: text}, write)
		if got != "" {
			t.Error(got)
		}
	}
	got := verdict(t, Rule{CEL: `timestamp(new.at).getHours("Odd") >= 0`}, write)
	if !strings.Contains(got, "unknown time zone Odd") {
		t.Errorf("a zone that only the machine has: %q", got)
	}
}

func TestANewRuleNamesOnlyKnownZones(t *testing.T) {
	for zone, known := range map[string]bool{`"Europe/Berlin"`: true, `"+01:00"`: true, `new.zone`: true, `"Local"`: false, `"europe/berlin"`: false} {
		text := "timestamp(new.at).getHours(" + zone + ") < 6"
		for _, r := range []Rule{{CEL: text}, {Checks: []expression.Check{{CEL: text}}}} {
			if err := CheckNew(r); (err == nil) != known {
				t.Errorf("%s: %v", zone, err)
			}
		}
	}
}
