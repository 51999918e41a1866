package asyncapi

import (
	"bytes"
	_ "embed"
	"strconv"
	"strings"
	"text/template"
)

// Config holds the settings on which the description depends.
type Config struct {
	Prefix    string // of the subjects of changes
	Body      string // one of message.Bodies
	Service   string // the prefix of the subjects of requests; "" for none
	Snapshots bool   // the service answers requests for snapshots
	Requests  bool   // the service answers get, list, set, delete and multi
}

//go:embed asyncapi.yaml.tmpl
var text string

// Describe returns the description as YAML.
func Describe(c Config) ([]byte, error) {
	t, err := template.New("asyncapi").Funcs(template.FuncMap{
		"subject": func(tokens ...string) string { return strconv.Quote(strings.Join(tokens, ".")) },
		"words":   strings.Fields,
	}).Parse(text)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	err = t.Execute(&out, struct {
		Config
		Endpoints []string
	}{c, c.endpoints()})
	return out.Bytes(), err
}

// endpoints returns the names of the requests that the service answers.
func (c Config) endpoints() (names []string) {
	if c.Service == "" {
		return nil
	}
	names = []string{"status", "next", "follow", "report", "consumers", "consumer.list", "consumer.remove", "consumer.seek"}
	if c.Snapshots {
		names = append(names, "snapshot")
	}
	if c.Requests {
		names = append(names, "get", "list", "set", "delete", "multi")
	}
	return names
}
