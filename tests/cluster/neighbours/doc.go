// Package neighbours tests that a role or database cannot harm others through the resources that they share.
package neighbours
