// Package builtin provides the placement policies that ship with ssmr. They implement the same interfaces as
// plugins do.
//
//	hash          spreads rows evenly by a hash of the primary key (their home
//	              partition); needs no directory entries
//	column        keeps rows with equal values in the named columns together
//	              ('placement.columns' = 'tenant'); needs no directory entries
//	              if those columns are part of the primary key
//	list          maps the values of a column to partitions
//	              ('list.column' = 'region', 'list.map' = 'eu:1,us:2', 'list.default' = '3')
//	range         maps ranges of a column's values to partitions
//	              ('range.column' = 'year', 'range.bounds' = '2000,2010,2020')
//	least_loaded  chooses the partition that holds the fewest bytes
//	colocate      starts like hash, and then moves placement groups that are
//	              used together into one partition (package colocate)
package builtin
