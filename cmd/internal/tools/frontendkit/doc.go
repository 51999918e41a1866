// Package frontendkit writes the files of a small frontend that builds, passes its tests and runs, for its author to change.
// The files are templates in the folders go and python, with NAME in place of the frontend's name.
package frontendkit
