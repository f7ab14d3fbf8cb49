package client

import (
	"context"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

// A few slow commands do not keep a client session from sending others.
func TestSlowCommandsDoNotBlockClientSession(t *testing.T) {
	bubble.Test(t, testSlowCommandsDoNotBlockClientSession)
}

func testSlowCommandsDoNotBlockClientSession(t *testing.T) {
	l := newClientSession(16)
	ctx := context.Background()
	stuck := make([]uint64, 3)
	for i := range stuck {
		stuck[i], _, _ = l.begin(ctx)
	}
	last, lastAcknowledged := uint64(0), uint64(0)
	for range 100 {
		sequence, acknowledged, err := l.begin(ctx)
		if err != nil || sequence <= last || acknowledged < lastAcknowledged || acknowledged > sequence {
			t.Fatalf("%v: %d after %d, acknowledged %d after %d", err, sequence, last, acknowledged, lastAcknowledged)
		}
		last, lastAcknowledged = sequence, acknowledged
		l.end(sequence)
	}
	for _, sequence := range stuck {
		l.end(sequence)
	}
	if _, acknowledged, _ := l.begin(ctx); acknowledged != last+1 {
		t.Errorf("acknowledged is %d after %d", acknowledged, last)
	}
	// If the session is full of unanswered commands, the next command waits.
	l = newClientSession(16)
	for range 16 {
		if _, _, err := l.begin(ctx); err != nil {
			t.Fatal(err)
		}
	}
	over, cancel := context.WithTimeout(ctx, time.Millisecond)
	defer cancel()
	if _, _, err := l.begin(over); err == nil {
		t.Error("a full client session accepted another command")
	}
}
