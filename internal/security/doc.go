// Package security groups the packages that establish the identity of clients and nodes.
//
//	auth   client authentication
//	certs  certificates
package security
