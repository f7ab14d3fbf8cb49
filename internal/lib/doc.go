// Package lib groups the packages that know nothing about databases.
//
//	backoff     retry delays
//	batch       the batching of concurrent calls
//	broadcast   waiting for the next change of some state
//	elapsed     the clock of leases
//	fanout      the combining of concurrent messages to one destination
//	inflect     the naming conventions of ORMs
//	persistent  a map whose copies share memory
//	quantity    numbers with units, such as 10GB
//	sleeplock   locks whose holders may wait
//	socket      the state of a TCP connection
//	spelling    suggestions for misspelled names
//	textfile    text files that any editor may have saved
//	weakmap     a map that keeps no value alive
//	wire        binary encoding
package lib
