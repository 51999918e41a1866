package usage

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestUsesCrossAMeter(t *testing.T) {
	uses := []Use{{Sessions, "x" + strings.Repeat("é", 200), "", 3, 4}, {Nodes, "", "shop", 5, 0}, {Sessions, "", "", 1, 2}}
	metrics := Metrics(uses)
	for name, value := range metrics[0].Labels {
		if len(value) > maxLabelBytes || !utf8.ValidString(value) {
			t.Errorf("the server would refuse the label %s=%q", name, value)
		}
	}
	if got := FromMetrics(metrics); !slices.Equal(got, uses) {
		t.Errorf("got %v", got)
	}
}

func TestManyUsersLeaveTheFullestOfEachResource(t *testing.T) {
	uses := []Use{{Tokens, "bob", "", 1, 1000}}
	for i := range int64(1000) {
		uses = append(uses, Use{Sessions, fmt.Sprint(i), "", i, 1000})
	}
	got := FromMetrics(Metrics(uses))
	if len(got) > maxReported || got[0] != uses[1000] || got[len(got)-1] != uses[0] {
		t.Errorf("%d uses, from %v to %v", len(got), got[0], got[len(got)-1])
	}
}

func TestFullestCountsAnOwnerOnce(t *testing.T) {
	uses := []Use{{Leases, "ann", "", 8, 10}, {Leases, "cat", "", 99, 0}, {Leases, "bob", "", 20, 100}, {Leases, "ann", "", 9, 10}}
	if got := Fullest(uses, 2); !slices.Equal(got, []Use{uses[3], uses[2]}) {
		t.Errorf("got %v", got)
	}
}
