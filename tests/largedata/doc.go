// Package largedata has statements over much data, and loads more than the server may hold in memory.
package largedata
