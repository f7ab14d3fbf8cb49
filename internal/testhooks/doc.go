// Package testhooks groups the hooks through which tests steer the server, and the tools that unit tests share.
//
//	inject      injected errors and tiny limits; they need a build tag
//	planted     deliberate bugs; they need a build tag
//	crashpoint  the points between durable steps
//	bubble      virtual time
//	effort      the sizes of randomized and exhaustive tests
//	interleave  random pauses
//	memnet      an in-memory network
//	poll        the wait for a condition
//	stopwatch   the longest time that code runs without checking for cancellation
//	testrand    seeds
package testhooks
