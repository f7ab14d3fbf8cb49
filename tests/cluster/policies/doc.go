// Package policies tests placement plugins end to end. It runs whole clusters with real plugin processes that fail
// in many different ways while clients insert, update and read.
package policies
