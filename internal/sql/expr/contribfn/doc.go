// Package contribfn implements the functions of the PostgreSQL extensions pgcrypto, uuid-ossp, pg_uuidv7, pg_trgm
// and pg_stat_statements. Functions returns their definitions. The citext functions are in textfn.
package contribfn
