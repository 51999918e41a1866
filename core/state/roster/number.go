package roster

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/core/state/feature"
)

// numbered is a name that ends with a number: n1, grove-0, 7.
var numbered = regexp.MustCompile(`[0-9]+$`)

// SetLevel tells the roster the feature level of the cluster, and reports whether the text changes by that. At level 1 a
// number has the last nine digits of the name, because feature level 1 has that format.
func (r *Roster) SetLevel(level uint64) bool {
	before := r.Text(0)
	r.level = feature.Level(level)
	return r.Text(0) != before
}

// numberOf is the number with which a name ends. ZooKeeper's servers have numbers of up to 63 bits; of a longer one it is
// the last 18 digits.
func (r *Roster) numberOf(id string) (int64, error) {
	digits := numbered.FindString(id)
	if !r.level.Has(feature.NumberedMembers) {
		return strconv.ParseInt(digits[max(0, len(digits)-9):], 10, 64)
	}
	number, err := strconv.ParseInt(digits, 10, 64)
	if errors.Is(err, strconv.ErrRange) {
		return strconv.ParseInt(digits[len(digits)-18:], 10, 64)
	}
	return number, err
}

// numbers are what the members are called in the text, each by the place it has among them: ZooKeeper's have numbers for
// names, and Java clients read no others. They are the numbers with which the names end, when all do and no two with the
// same; otherwise a member is called by its name.
func (r *Roster) numbers() []string {
	list, taken := make([]string, len(r.members)), make(map[int64]bool)
	for i, m := range r.members {
		number, err := r.numberOf(m.ID)
		if err != nil || taken[number] {
			return r.names()
		}
		taken[number], list[i] = true, strconv.FormatInt(number, 10)
	}
	return list
}

// Numbered reports whether the text calls all members by numbers, as Java clients need it.
func (r *Roster) Numbered() bool {
	numbers := r.numbers()
	return !slices.ContainsFunc(numbers, func(number string) bool {
		_, err := strconv.ParseInt(number, 10, 64)
		return err != nil
	})
}

func (r *Roster) names() []string {
	list := make([]string, len(r.members))
	for i, m := range r.members {
		list[i] = m.ID
	}
	return list
}

// named is the name of the member that a reconfiguration means: it may say the name, or the number.
func (r *Roster) named(id string) string {
	if r.find(id) != nil {
		return id
	}
	for i, number := range r.numbers() {
		if number == id {
			return r.members[i].ID
		}
	}
	return id
}

// appendNames writes a line for each member whose number is not its name. ZooKeeper's clients pass over it.
func (r *Roster) appendNames(text *strings.Builder, numbers []string) {
	for i, m := range r.members {
		if numbers[i] != m.ID {
			fmt.Fprintf(text, "%s%s=%s\n", nameKey, numbers[i], m.ID)
		}
	}
}

// nameKey begins a line that says the name of a member.
const nameKey = "name."

// namesIn are the names by number that stand in a text.
func namesIn(text string) map[string]string {
	names := make(map[string]string)
	for line := range strings.Lines(text) {
		if rest, ok := strings.CutPrefix(strings.TrimSpace(line), nameKey); ok {
			number, name, _ := strings.Cut(rest, "=")
			names[number] = name
		}
	}
	return names
}
