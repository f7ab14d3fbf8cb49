// Package docexamples runs the examples of the README and the documentation as printed.
package docexamples
