// Package core holds the state that all layers of the optimizer share. It makes no decision.
package core
