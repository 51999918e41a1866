package nats

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/cmd/internal/cli"
)

// finding names a consumer that gets nothing, or not all that it has asked for.
type finding struct {
	Stream   int64  `json:"stream,omitempty"` // the ID of an account's stream; 0 for the shared one
	Account  string `json:"account,omitempty"`
	Consumer string `json:"consumer,omitempty"`
	Problem  string `json:"problem"`
}

// progress says how far the stream of an account has come.
type progress struct {
	Stream      int64     `json:"stream"`
	Account     string    `json:"account"`
	Messages    uint64    `json:"messages"`
	Bytes       uint64    `json:"bytes"`
	Consumers   int       `json:"consumers"`
	LastMessage time.Time `json:"last_message,omitzero"`
}

// fetchFindings asks the service with a prefix for its findings, and for the progress of the user's streams. It returns
// none if the server has no such request, or if the user may not send it.
func fetchFindings(ctx context.Context, conn *nats.Conn, service string, timeout time.Duration) ([]finding, []progress) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn.SetErrorHandler(func(*nats.Conn, *nats.Subscription, error) { cancel() })
	msg, err := conn.RequestWithContext(ctx, service+".consumers", nil)
	if errors.Is(err, context.Canceled) || errors.Is(err, nats.ErrNoResponders) {
		return nil, nil
	}
	var reply struct {
		Findings []finding
		Streams  []progress
		Error    *struct{ Text string }
	}
	if err == nil {
		err = json.Unmarshal(msg.Data, &reply)
	}
	if reply.Error != nil {
		err = errors.New(reply.Error.Text)
	}
	if err != nil {
		return []finding{{Problem: "the consumers cannot be read now: " + err.Error()}}, nil
	}
	return reply.Findings, reply.Streams
}

func printProgress(out *cli.Output, streams []progress) error {
	if len(streams) == 0 {
		return nil
	}
	fmt.Fprintln(out.Stdout, "\nThe table above counts no messages of these streams of accounts:")
	return out.PrintTable("STREAM\tMESSAGES\tBYTES\tCONSUMERS\tLAST MESSAGE", func(row func(...any)) {
		for _, s := range streams {
			last := "-"
			if !s.LastMessage.IsZero() {
				last = s.LastMessage.UTC().Format(time.RFC3339)
			}
			row(fmt.Sprintf("%d of %s", s.Stream, s.Account), s.Messages, s.Bytes, s.Consumers, last)
		}
	})
}

func printFindings(out *cli.Output, findings []finding) error {
	if len(findings) == 0 {
		return nil
	}
	fmt.Fprintln(out.Stdout)
	return out.PrintTable("STREAM\tCONSUMER\tPROBLEM", func(row func(...any)) {
		for _, f := range findings {
			stream := "shared"
			if f.Stream != 0 {
				stream = fmt.Sprintf("%d of %s", f.Stream, f.Account)
			}
			row(stream, cmp.Or(f.Consumer, "-"), f.Problem)
		}
	})
}
