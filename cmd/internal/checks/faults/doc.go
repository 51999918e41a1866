// Package faults tests the program grove with short runs of package soak. It has only tests. They take long, so they have a
// package, and with it a timeout, of their own.
package faults
