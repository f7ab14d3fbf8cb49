// Package drivers holds that people can come with the driver that they have: pgx,
// lib/pq, libpq (psql, pgbench, psycopg2), node-postgres, postgres.js, JDBC, ODBC, tokio-postgres and others, each in the ways in
// which it speaks the protocol, and the ORMs above them. A driver whose runtime is not installed is skipped.
package drivers
