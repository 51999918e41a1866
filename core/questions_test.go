package core

import (
	"os"
	"regexp"
	"testing"

	"github.com/grove-coordination/grove/core/internal/question"
)

// Every question that package question names has a handler, and no two have the same name.
func TestEveryQuestionHasAHandler(t *testing.T) {
	source, err := os.ReadFile("internal/question/question.go")
	if err != nil {
		t.Fatal(err)
	}
	handlers := questions(wired(t, Config{}, nil))
	declared := regexp.MustCompile(`(?m)^\t(\w+) +Name = "(.*?)"`).FindAllSubmatch(source, -1)
	for _, d := range declared {
		if handlers[question.Name(d[2])] == nil {
			t.Errorf("question.%s has no handler in core/questions.go", d[1])
		}
	}
	if !t.Failed() && len(declared) != len(handlers) {
		t.Errorf("%d constants in core/internal/question/question.go have %d names", len(declared), len(handlers))
	}
}
