package main

import (
	"errors"
	"slices"
	"time"
)

// sampleEvery is how often the benchmark reads the processor time of servers under load.
const sampleEvery = 50 * time.Millisecond

// sample is the processor time that all servers of a cluster have used until some moment.
type sample struct {
	at    time.Time
	spent time.Duration
}

// usage is samples in the order of their times.
type usage []sample

// usageDuring samples the processor time of the servers from before work begins until it has returned. A load generator
// also opens sessions and creates nodes, and tells only afterwards when the load itself ran.
func (c *cluster) usageDuring(work func() error) (u usage, err error) {
	var pids []string
	for _, s := range c.servers {
		pids = append(pids, s.processes()...)
	}
	take := func() {
		sum, failed := spent(pids)
		if err == nil {
			err = failed
		}
		u = append(u, sample{time.Now(), sum})
	}
	take()
	done := make(chan error)
	go func() { done <- work() }() // ends before this function returns
	tick := time.NewTicker(sampleEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			take()
		case failed := <-done:
			take()
			return u, errors.Join(failed, err)
		}
	}
}

// until is the processor time until a moment, interpolated between the samples around it.
func (u usage) until(t time.Time) time.Duration {
	i, _ := slices.BinarySearchFunc(u, t, func(s sample, t time.Time) int { return s.at.Compare(t) })
	if i == 0 || i == len(u) {
		return u[max(i-1, 0)].spent
	}
	a, b := u[i-1], u[i]
	return a.spent + time.Duration(float64(b.spent-a.spent)*float64(t.Sub(a.at))/float64(b.at.Sub(a.at)))
}

// rates are the operations of a load per second, and per second of processor time if the servers have used any.
func (u usage) rates(m measured) map[string]float64 {
	numbers := map[string]float64{rate: m.rate}
	if spent := u.until(m.start.Add(m.took)) - u.until(m.start); spent > 0 {
		numbers[perProcessor] = m.rate * m.took.Seconds() / spent.Seconds()
	}
	return numbers
}

// timed does work that consists of so many operations, and returns their rates.
func (c *cluster) timed(operations int, work func() error) (map[string]float64, error) {
	start := time.Now()
	u, err := c.usageDuring(work)
	took := time.Since(start)
	return u.rates(measured{rate: float64(operations) / took.Seconds(), start: start, took: took}), err
}
