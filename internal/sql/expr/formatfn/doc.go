// Package formatfn implements the data type formatting functions to_char, to_number, to_date and to_timestamp.
// Functions returns their definitions. Each call caches its parsed template.
package formatfn
