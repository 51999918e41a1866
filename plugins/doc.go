// Package plugins runs the plugin processes of a server. It starts them, restarts them with increasing pauses when they end,
// reports their state, and stops them. It allows each plugin only the operations that its section of the configuration
// grants. A built-in frontend gets the same treatment in the server's process; see Spec.Builtin.
//
// Restart and Reload change the running plugins for an operator.
//
// Status returns the state, the restarts and the traffic of each plugin. The metrics have the same, with the plugin's name
// as a label.
//
// Package plugin in the sdk starts the processes and talks to them. For this package a plugin is a frontend whose Serve
// returns when the process ends. Each plugin has one goroutine, which ends with the context of Run or when the plugin
// is replaced.
package plugins
