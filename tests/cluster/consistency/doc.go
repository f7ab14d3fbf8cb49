// Package consistency tests clusters of server processes under load and failures, and checks the results that clients
// observed.
package consistency
