// Package bucket reads and writes the objects under a prefix of an S3 bucket.
//
// It takes the endpoint, the region and the credentials from the variables and files of the AWS command line.
package bucket
