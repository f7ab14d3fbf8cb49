// Package publications tests logical replication on a cluster, with PostgreSQL's subscriber, pg_recvlogical and pglogrepl as
// consumers. It compares messages and catalogs with PostgreSQL's, so its tests have the build tag integration. Package
// tests/sql/drivers runs a JavaScript consumer, and tests/fault runs a subscriber under failures.
package publications
