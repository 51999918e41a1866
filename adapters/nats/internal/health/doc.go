// Package health finds out whether changes reach the stream, and whether all copies of the stream keep up.
//
// Every member runs a [Monitor], whether it publishes or stands by. The monitor does not ask the publisher: it compares
// the end of the stream with the change log, and the copies with the stream's leader. So it notices a publisher that hangs.
//
// The monitor repairs nothing. Package nats starts it, and passes its [Report] on to the Grove server and to the status
// requests. Plain NATS has no stream, and no monitor.
package health
