// Package auth implements client authentication: access rules in the style of PostgreSQL's pg_hba.conf, and
// SCRAM-SHA-256 passwords. The first rule that matches a connection determines its authentication method.
//
//	rules, err := auth.Parse([]string{
//	    "host    all all 127.0.0.1/32 trust",
//	    "hostssl all all all          scram-sha-256",
//	})
//	rule := rules.Match(&auth.Client{User: "ada", Database: "app", Address: address, Encrypted: true})
//
// The fields of a rule are the connection type (host, hostssl or hostnossl), databases, users, addresses, the
// method and any options. Lists are separated by commas without spaces. A name must be double-quoted if it contains
// a comma or a space, or if it is a keyword.
package auth
