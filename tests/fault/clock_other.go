//go:build !linux || !amd64

package main

import (
	"errors"
	"time"
)

// errNoClocks reports that this platform does not support clock jumps.
var errNoClocks = errors.New("clock jumps are supported only on linux/amd64")

// clock is the wall clock of a process.
type clock struct{}

func newClock(int) (*clock, error) { return nil, errNoClocks }

func (*clock) set(time.Duration) error { return errNoClocks }
