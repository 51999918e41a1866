package session

// OpenGate lets the Core of a test implement only a part of the gate.
type OpenGate = openGate
