// Package consistency tests clusters under load and failures, and checks the results that clients observed.
package consistency
