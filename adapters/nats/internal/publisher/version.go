package publisher

import "fmt"

// HidesGaps is in the error of CheckServerVersion. Commands search a member's report for it.
const HidesGaps = "can hide a gap"

// CheckServerVersion refuses the versions of nats-server that can skip a gap: 2.10.26 to 2.11.9, and 2.12.0. In a backlog,
// they ignore a consumer's filter grove.gap if another filter of that consumer begins with grove.*, as most do.
func CheckServerVersion(version string) error {
	var major, minor, patch int
	_, err := fmt.Sscanf(version, "%d.%d.%d", &major, &minor, &patch)
	skips := minor == 10 && patch >= 26 || minor == 11 && patch <= 9 || minor == 12 && patch == 0
	if err != nil || major != 2 || !skips {
		return nil
	}
	return fmt.Errorf("nats-server %s %s from the consumers of a stream: upgrade it to 2.12.1 or later, "+
		"or set nats.jetstream to false", version, HidesGaps)
}
