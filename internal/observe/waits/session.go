package waits

import (
	"context"
	"sync/atomic"
)

type sessionKey struct{}

type session struct {
	pid    uint32
	status *Status
}

// WithSession returns a context whose lock waits are attributed to the session with the given process ID. Requests carry
// the ID to other nodes.
func WithSession(ctx context.Context, pid uint32) context.Context { return WithStatus(ctx, pid, nil) }

// WithStatus is like WithSession, and also shows the context's waits on this node in status.
func WithStatus(ctx context.Context, pid uint32, status *Status) context.Context {
	return context.WithValue(ctx, sessionKey{}, session{pid, status})
}

// Session returns the process ID that was passed to WithSession, or 0.
func Session(ctx context.Context) uint32 { return sessionOf(ctx).pid }

func sessionOf(ctx context.Context) session {
	s, _ := ctx.Value(sessionKey{}).(session)
	return s
}

// Name describes a wait as pg_stat_activity does.
type Name struct{ Type, Event string }

// names has the events that a Status shows. It omits locks, which the lock tables report, and the events that ordinary
// statements always wait for.
var names = [running]Name{
	RateLimit: {"Timeout", "RateLimit"},
	Admission: {"IPC", "Admission"},
	Memory:    {"IPC", "Memory"},
	Move:      {"IPC", "Move"},
	Leader:    {"IPC", "LeaderElection"},
	Retry:     {"Timeout", "RetryBackoff"},
	Placement: {"IPC", "PlacementPolicy"},
	Sleep:     {"Timeout", "PgSleep"},
}

// Status shows what a session is waiting for. The zero value is ready to use. It is safe for concurrent use.
type Status struct{ active [running]atomic.Int32 }

// Current returns the most specific wait that is in progress, or the zero Name if there is none.
func (s *Status) Current() Name {
	for event := range s.active {
		if s.active[event].Load() > 0 {
			return names[event]
		}
	}
	return Name{}
}
