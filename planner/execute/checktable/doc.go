// Package checktable implements ssmr.check_table. It compares a table with its indexes, its parent tables and its copies.
package checktable
