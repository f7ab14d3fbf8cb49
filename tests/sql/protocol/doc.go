// Package protocol tests the exact sequence of messages that a client of the PostgreSQL protocol receives. The
// expected messages were taken from PostgreSQL 15. With the flag -postgres, the same scripts run against a real
// PostgreSQL server, which must send the same messages except where a script is marked "ssmr only".
package protocol
