// Package timefn implements the functions, operators and casts of dates, times and intervals. Functions returns their
// definitions. The exported calendar helpers count timestamps in microseconds and dates in days, both from 2000-01-01.
// Formatting by template is in formatfn.
package timefn
