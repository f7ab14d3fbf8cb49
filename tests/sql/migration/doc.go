// Package migration tests "ssmr-server migrate" between a real PostgreSQL and a cluster. Package applications migrates
// running programs while servers fail.
package migration
