// Package certs creates X.509 certificates and loads them for TLS.
//
// An Authority is a certificate authority that is stored in a directory. It issues node certificates and client
// certificates. A node certificate proves the node's name to other nodes and its host name to clients. A client
// certificate proves a user name and cannot be used to impersonate a node.
//
//	ca, err := certs.CreateAuthority("certs", time.Now().AddDate(10, 0, 0))
//	err = ca.IssueNode("n1", []string{"db1.example.com", "10.0.0.1"}, time.Now().AddDate(2, 0, 0))
//	err = ca.IssueClient("ada", time.Now().AddDate(1, 0, 0))
//
// A Reloader holds a certificate, its key and the CA that must have signed the certificates of peers. It reloads
// the files when they change, so that renewing a certificate needs no restart.
//
//	reloader, err := certs.Load(certs.Files{CA: "ca.crt", Certificate: "n1.crt", Key: "n1.key"}, logger)
//	config := reloader.ServerConfig(tls.VerifyClientCertIfGiven)
package certs
