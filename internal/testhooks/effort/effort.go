// Package effort sizes tests that are quick by default, and exhaustive with the build tag "long".
//
//	for seed := range effort.Pick(10, 150) {
//
// "make long" runs the tests of every file that calls Pick.
package effort

// Pick returns exhaustive in a build with the tag "long", and quick otherwise.
func Pick[T any](quick, exhaustive T) T {
	if long {
		return exhaustive
	}
	return quick
}
