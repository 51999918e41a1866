package sdk

import "context"

// Frontend turns some protocol into sessions and operations.
type Frontend interface {
	// Name is a short word for logs, metrics and status.
	Name() string
	// Serve runs until ctx ends and then closes everything it opened. It returns nil when ctx ended it, and the
	// fault otherwise.
	Serve(ctx context.Context, host Host) error
}

// Configurer is a Frontend that takes settings; the host calls Configure once, before Serve.
type Configurer interface {
	// Configure takes the settings of the frontend's section as JSON. The error names the key at fault.
	Configure(settings []byte) error
}

// Readier is a Frontend that can say what it listens on once it does. Ready may be called at any time.
type Readier interface {
	// Ready is nil once the frontend serves; Where is an address to show people, such as "nats://127.0.0.1:4222".
	Ready() (where string, err error)
}

// Warner is a Frontend that can report a fault that does not stop it from serving. The server shows the warning in its
// status and its metrics, and to 'grove doctor'.
type Warner interface {
	// Warning returns one line for an operator, or "" if all is well. It may be called at any time, and must not block.
	Warning() string
}

// HealthChecker is a Frontend that can check whether it still answers its clients. The server asks a plugin every 2 seconds
// while it is ready, and shows the error as a warning. It restarts the plugin when 10 checks in a row have failed or have
// not returned. A fault that a restart does not mend belongs to [Warner].
type HealthChecker interface {
	// CheckHealth returns nil if the frontend's handlers work. The next call begins only after this one has returned.
	CheckHealth(ctx context.Context) error
}

// Meter is a Frontend that has metrics of its own. The server reads those of a plugin every 2 seconds, and exports each as
// grove_frontend_NAME with the label plugin.
type Meter interface {
	// Metrics returns the current values, at most 1,000. It may be called at any time, and must not block.
	Metrics() []Metric
}

// Metric is one value of a [Meter]. It is a counter if its name ends with _total, and otherwise a gauge.
type Metric struct {
	Name   string            // letters, digits and underscores, at most 128 bytes
	Labels map[string]string // at most 8, with names as above and values of at most 128 bytes; not "plugin"
	Value  float64
}
