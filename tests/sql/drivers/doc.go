// Package drivers tests that existing PostgreSQL drivers work with ssmr: pgx, lib/pq, libpq (psql, pgbench,
// psycopg2), node-postgres, postgres.js, JDBC, ODBC, tokio-postgres and others. Each driver is tested in each of
// its protocol modes, along with ORMs built on it. The tests need PostgreSQL's programs, psycopg2, SQLAlchemy,
// Django and Alembic. Any other driver is skipped if its runtime is not installed.
package drivers
