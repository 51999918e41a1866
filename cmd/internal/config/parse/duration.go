package parse

import (
	"fmt"
	"time"
)

// Duration returns a positive duration.
func Duration(value any) (time.Duration, error) {
	s, err := Text(value)
	if err != nil {
		return 0, err
	}
	d, err := time.ParseDuration(s)
	if err != nil || d <= 0 {
		return 0, fmt.Errorf("%q is not a time such as 500ms, 4s or 1h", s)
	}
	return d, nil
}

// DurationOrZero returns a positive duration or 0, with which a user turns something off.
func DurationOrZero(value any) (time.Duration, error) {
	if s, err := Text(value); err == nil {
		if d, err := time.ParseDuration(s); err == nil && d == 0 {
			return 0, nil
		}
	}
	return Duration(value)
}

// AtLeast returns a parser that refuses a result of read that is shorter than least.
func AtLeast(least time.Duration, read func(any) (time.Duration, error)) func(any) (time.Duration, error) {
	return func(value any) (time.Duration, error) {
		d, err := read(value)
		if err == nil && d < least {
			err = fmt.Errorf("%v is less than the minimum, %v", d, least)
		}
		return d, err
	}
}
