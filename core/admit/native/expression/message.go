package expression

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/interpreter"
)

const (
	maxMessage  = 1024      // bytes of the message of a check
	maxQuote    = 200       // bytes of a quoted value
	messageFuel = 1_000_000 // of all messages for one write
)

// message is a text in which values are quoted.
type message []piece

// piece is a text, and then the value of an expression unless that is nil.
type piece struct {
	text  string
	value cel.Program
}

// hashPattern matches the hash of a digest login: after its name, or whole at the end of a string.
var hashPattern = regexp.MustCompile(strings.ReplaceAll(`(digest:[^:'"]*:)B+=*|(['":])(?:B{22,}=+|B{64})(\$?['"])`, "B", `[A-Za-z0-9+/]`))

// defaultMessage returns the message of a check that has none. Every writer gets it, so it hides the hashes of passwords.
func defaultMessage(expression string, readsCaller bool) message {
	if readsCaller {
		expression = hashPattern.ReplaceAllString(expression, "${1}${2}…${3}")
	}
	return message{{text: "must satisfy " + oneLine(expression)}}
}

// compileMessage compiles a text with {{ EXPRESSION }} in it. It calls visit with each expression.
func compileMessage(text string, visit func(*source) error) (m message, err error) {
	if len(text) > maxMessage {
		return nil, fmt.Errorf("it has more than %d bytes", maxMessage)
	}
	for {
		fixed, rest, quotes := strings.Cut(text, "{{")
		if !quotes {
			return append(m, piece{text: text}), nil
		}
		quoted, rest, closed := strings.Cut(rest, "}}")
		if !closed {
			return nil, errors.New("{{ has no }}; write {{ '{{' }} for the brackets themselves")
		}
		var value cel.Program
		s, err := level4.check(strings.TrimSpace(quoted), nil)
		if err == nil {
			err = visit(s)
		}
		if err == nil {
			value, err = s.plan(messageFuel, nil)
		}
		if err != nil {
			return nil, fmt.Errorf("{{%.60s}}: %w", quoted, err)
		}
		m, text = append(m, piece{fixed, value}), rest
	}
}

// render returns the message for the current operation. A value that cannot be computed is a question mark.
func (m message) render(v *variables) string {
	if len(m) == 1 {
		return m[0].text
	}
	others := v.others()
	others.quoting = true
	defer func() { others.quoting = false }()
	var text strings.Builder
	for _, p := range m {
		if text.WriteString(p.text); p.value == nil {
			continue
		}
		value, ok := others.messages.quote(p.value, v)
		if !ok {
			value = "?"
		} else if len(value) > maxQuote {
			value = strings.ToValidUTF8(value[:maxQuote], "") + "…"
		}
		text.WriteString(value)
	}
	return text.String()
}

// quote returns the value of an expression as a text. It reports false if the expression fails, or the fuel is used up.
func (t *tank) quote(program cel.Program, values interpreter.Activation) (string, bool) {
	if t.empty() {
		return "", false
	}
	result, err := t.evaluate(program, values)
	if err != nil {
		return "", false
	}
	if (meter{t.limit}).weigh(result, &t.used); t.empty() {
		return "", false
	}
	if text, ok := result.ConvertToType(types.StringType).(types.String); ok {
		return string(text), true
	}
	return types.Format(result), true
}
