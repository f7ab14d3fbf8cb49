// Package publications tests logical replication on a cluster. The consumers are PostgreSQL's subscriber, pg_recvlogical, pglogrepl,
// the JDBC driver and pg-logical-replication. It compares messages and catalogs with PostgreSQL's, so its tests have the build tag
// integration. Package tests/fault runs a subscriber under failures.
package publications
