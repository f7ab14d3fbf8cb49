// Package checktable implements ssmr.check_table. It compares a table with the directory, its indexes, its parent tables and its copies.
package checktable
