// Package protocol holds, message for message, what a client of the PostgreSQL
// protocol gets. The cases were taken from PostgreSQL 15; with -postgres the same
// scripts run against a real one, which must agree where the script does not say
// "ssmr only".
package protocol
