// Package parse converts what a user typed into checked values.
package parse
