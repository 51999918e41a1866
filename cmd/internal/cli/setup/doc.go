// Package setup has the command 'grove init' and those below it. They work on the files that package clusterdir describes,
// and never connect to a server of Grove. 'grove init secrets' writes to Kubernetes instead.
package setup
